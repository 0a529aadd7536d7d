//! The names of subjects and contexts.
//!
//! A context is a separate space of subjects and ids. The *qualified* name of a subject is
//! `:.context:name`, or only the name in the default context. Everything in this crate uses
//! qualified names, and names a context by its *prefix*: `:.context:`, or the empty text.

use ailurus_rt::log_excerpt;

use crate::error::{RefusalCode, RegistryRefusal};

/// Maximum length of a qualified name in bytes. The usual strategies join the name of a topic,
/// which has at most 249 bytes, with that of a record.
pub(crate) const SUBJECT_BYTES_MAX: usize = 2048;

/// The prefix that names the default context explicitly.
pub(crate) const DEFAULT_CONTEXT: &str = ":.:";

/// Returns the prefix of the context of a qualified name.
pub(crate) fn context_of(subject: &str) -> &str {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    end.map_or("", |end| &subject[..end + 3])
}

/// Returns a qualified name without its context.
pub(crate) fn bare(subject: &str) -> &str {
    &subject[context_of(subject).len()..]
}

/// Returns the prefix of the context with this name, which may have a dot or colons around it.
pub(crate) fn prefix_of(name: &str) -> String {
    match name.trim_matches(':').trim_start_matches('.') {
        "" => String::new(),
        name => format!(":.{name}:"),
    }
}

/// Returns the name of the context with this prefix, as responses show it.
pub(crate) fn context_name(prefix: &str) -> &str {
    if prefix.is_empty() { "." } else { prefix.trim_matches(':') }
}

/// Returns the qualified form of `name`. If it names no context, it is in the one with `prefix`.
pub(crate) fn qualified(prefix: &str, name: &str) -> String {
    let mut name = name;
    let mut prefix = prefix;
    while let Some(rest) = name.strip_prefix(DEFAULT_CONTEXT) {
        (name, prefix) = (rest, "");
    }
    match (name.starts_with(":."), context_of(name)) {
        (true, "") => prefix_of(name),
        (true, _) => name.to_owned(),
        (false, _) => format!("{prefix}{name}"),
    }
}

/// Checks a qualified name that is to be stored. It may be that of a whole context.
pub(crate) fn check(subject: &str) -> Result<(), RegistryRefusal> {
    let problem = if subject.len() > SUBJECT_BYTES_MAX {
        format!("has more than {SUBJECT_BYTES_MAX} bytes")
    } else if subject.contains(char::is_control) {
        "contains a control character".to_owned()
    } else if subject == "*" || subject.starts_with(":*:") || matches!(bare(subject), "__GLOBAL" | "__EMPTY") {
        "is reserved".to_owned()
    } else {
        return Ok(());
    };
    Err(RefusalCode::InvalidSubject.because(format_args!("The subject {:?} {problem}.", log_excerpt(subject))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_subject_has_one_qualified_name() {
        let cases = [
            ("", "a", "a", ""),
            ("", ":.:a", "a", ""),
            (":.x:", ":.::.:a", "a", ""),
            (":.x:", "a:b", ":.x:a:b", ":.x:"),
            (":.x:", ":.y:a", ":.y:a", ":.y:"),
            ("", ":.y", ":.y:", ":.y:"),
            ("", ":a:b", ":a:b", ""),
        ];
        for (prefix, name, expected, context) in cases {
            assert_eq!((&*qualified(prefix, name), context_of(expected)), (expected, context), "{name}");
        }
    }
}
