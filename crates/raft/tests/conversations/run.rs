//! Finds and performs the conversations.

use std::path::{Path, PathBuf};

use super::stage::Stage;

/// Returns the files of all conversations, ordered by name.
pub(crate) fn files() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/conversations");
    let mut files: Vec<PathBuf> = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "txt"));
    files.sort();
    files
}

/// Performs the commands of a conversation, and returns its text with the actual results.
pub(crate) fn perform(conversation: &str) -> String {
    let mut stage = Stage::default();
    let mut text = String::new();
    for line in conversation.lines() {
        if line.starts_with('#') || line.is_empty() {
            text += &format!("{line}\n");
        } else if let Some(command) = line.strip_prefix("> ") {
            text += &format!("{line}\n{}", stage.perform(command));
        }
    }
    text
}
