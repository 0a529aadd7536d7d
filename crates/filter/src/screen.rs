//! Rules out JSON documents without parsing them, which is several times as fast.

use memchr::memmem::Finder;

use crate::json::PathStep;
use crate::predicate::{FilterOperand, Predicate, finder};

/// A quick test of a document. A document whose field fulfils the condition always passes.
#[derive(Clone, Debug)]
pub(crate) enum DocumentScreen {
    /// The document contains this text.
    Text(Box<Finder<'static>>),
    /// The value of a member with this quoted name fulfils the comparison, at any depth.
    Member(Box<Finder<'static>>),
    /// All documents pass.
    Open,
}

impl DocumentScreen {
    pub(crate) fn new(path: &[PathStep], predicate: &Predicate) -> DocumentScreen {
        match (predicate.required_text(), path.last(), predicate) {
            (Some(text), ..) => DocumentScreen::Text(finder(text)),
            // With quotes in the name, the search would not take linear time.
            (_, Some(PathStep::Member(name)), Predicate::Compare(..) | Predicate::Exists) if !name.contains('"') => {
                DocumentScreen::Member(finder(format!("\"{name}\"").as_bytes()))
            }
            _ => DocumentScreen::Open,
        }
    }

    /// Returns whether `document` must be parsed. An escape can hide a text or a name.
    pub(crate) fn passes(&self, document: &[u8], predicate: &Predicate) -> bool {
        let is_found = match self {
            DocumentScreen::Text(text) => text.find(document).is_some(),
            DocumentScreen::Member(name) => has_member(document, name, predicate),
            DocumentScreen::Open => true,
        };
        is_found || memchr::memchr(b'\\', document).is_some()
    }
}

fn has_member(mut document: &[u8], name: &Finder<'_>, predicate: &Predicate) -> bool {
    while let Some(start) = name.find(document) {
        let after_name = document[start + name.needle().len()..].trim_ascii_start();
        if let Some(value) = after_name.strip_prefix(b":")
            && scalar(value.trim_ascii_start()).is_none_or(|text| predicate.accepts(FilterOperand::of_json(text)))
        {
            return true;
        }
        // The last quote of a match can be the first one of the next match, as in `"x",",":1`.
        document = &document[start + 1..];
    }
    false
}

/// Returns the string, number or word with which `text` begins, assuming that it has no escapes.
fn scalar(text: &[u8]) -> Option<&str> {
    let length = match text {
        [b'"', rest @ ..] => memchr::memchr(b'"', rest)? + 2,
        _ => text.iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte)).count(),
    };
    str::from_utf8(&text[..length]).ok().filter(|scalar| !scalar.is_empty())
}
