//! Places in files, and the errors that name them.

use std::fmt;
use std::sync::Arc;

/// A line of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FilePlace {
    /// The name of the file, as the user knows it.
    pub file: Arc<str>,
    /// The number of the line, from 1.
    pub line: usize,
}

/// A sentence about a line of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {message}")]
pub struct ContentError {
    /// The line that the sentence is about.
    pub place: FilePlace,
    /// The sentence, without a full stop.
    pub message: String,
}

impl FilePlace {
    /// Returns an error about this line.
    pub fn error(&self, message: impl fmt::Display) -> ContentError {
        ContentError { place: self.clone(), message: message.to_string() }
    }
}

impl fmt::Display for FilePlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}
