//! The refusals of schemas and of data. Their messages are short, whatever the input is.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The characters of a name or a value that a message quotes.
const EXCERPT_CHARS_MAX: usize = 80;

/// The characters of a library's message, and the bytes of a path, that a message includes.
const PART_CHARS_MAX: usize = 240;

/// The reason why a text is not a schema. The message says what is wrong, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SchemaError(pub(crate) InputFault);

/// The reason why data does not match a schema. The message says what is wrong, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DataError(pub(crate) InputFault);

/// A fault in a schema or in data. Its path grows while the error is passed outwards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InputFault {
    path: String,
    reason: String,
}

/// The result of reading a schema or data.
pub(crate) type Checked<T> = Result<T, InputFault>;

/// Returns from the function with an [`InputFault`] that has the formatted reason.
macro_rules! refuse {
    ($($reason:tt)+) => {
        return Err($crate::error::InputFault::new(format!($($reason)+)))
    };
}
pub(crate) use refuse;

impl InputFault {
    pub(crate) fn new(reason: String) -> Self {
        Self { path: String::new(), reason }
    }

    /// Returns the fault that a library has reported. Its message may quote much of the input.
    pub(crate) fn reported(error: impl fmt::Display) -> Self {
        Self::new(shortened(&error.to_string(), PART_CHARS_MAX))
    }

    /// Adds the field or the `[index]` in which the fault is. A long path loses its start.
    pub(crate) fn inside(mut self, step: &str) -> Self {
        if self.path.len() < PART_CHARS_MAX {
            self.path = joined(&excerpt(step), &self.path);
        } else if !self.path.starts_with("...") {
            self.path.insert_str(0, "...");
        }
        self
    }

    /// Replaces the reason if it contains `part`, and if the fault is in a field with this `name`.
    pub(crate) fn reworded(self, name: &str, part: &str, reason: &str) -> Self {
        let is_meant = self.path.rsplit('.').next() == Some(name) && self.reason.contains(part);
        if is_meant { Self { reason: reason.to_owned(), ..self } } else { self }
    }

    /// Adds the item of an array in which the fault is.
    pub(crate) fn at_index(self, index: usize) -> Self {
        self.inside(&format!("[{index}]"))
    }

    /// Names the reference in whose text the fault is.
    pub(crate) fn in_reference(self, name: &str) -> Self {
        Self::new(format!("in the reference `{}`: {self}", excerpt(name)))
    }

    /// Returns the fault as a reason why two schemas are not compatible.
    pub(crate) fn sentence(&self) -> String {
        format!("At {}, {}.", if self.path.is_empty() { "the top level" } else { &self.path }, self.reason)
    }
}

impl fmt::Display for InputFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.as_str() {
            "" => formatter.write_str(&self.reason),
            path => write!(formatter, "at {path}: {}", self.reason),
        }
    }
}

/// Runs `work`, and turns a panic into a refusal. The libraries get input from clients, which would
/// send it to one broker after the other. A schema never changes, so a panic cannot damage one.
pub(crate) fn contained<T>(work: impl FnOnce() -> Checked<T>) -> Checked<T> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| refuse!("this input has met a bug in the parser; please report it"))
}

/// Returns the path that consists of two parts, each of which may be empty.
fn joined(outer: &str, inner: &str) -> String {
    let dot = if outer.is_empty() || inner.is_empty() || inner.starts_with('[') { "" } else { "." };
    format!("{outer}{dot}{inner}")
}

/// Returns a short form of `text` without control characters, for a message.
pub(crate) fn excerpt(text: &str) -> String {
    shortened(text, EXCERPT_CHARS_MAX)
}

/// Keeps the start and the end of `text`, because the end often has the position or the reason.
fn shortened(text: &str, chars_max: usize) -> String {
    let printable = |part: &str| part.replace(char::is_control, "\u{fffd}");
    if text.chars().nth(chars_max).is_none() {
        return printable(text);
    }
    let head = text.char_indices().nth(chars_max / 2).map_or(0, |(at, _)| at);
    let tail = text.char_indices().nth_back(chars_max / 2 - 4).map_or(head, |(at, _)| at);
    format!("{}...{}", printable(&text[..head]), printable(&text[tail..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_of_a_library_becomes_a_refusal() {
        assert!(contained::<()>(|| panic!("a bug")).is_err_and(|fault| fault.to_string().contains("please report")));
    }
}
