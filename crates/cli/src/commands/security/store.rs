//! Writes keys, certificates and settings. Only their owner can read the keys and the directories.
#![allow(clippy::disallowed_methods, reason = "files of the user's, with modes, written without a reactor")]

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, chown};
use std::path::Path;

use ailurus_client::error::plain;

use super::layout::{FileContentKind, PlannedFile};
use crate::output::error::CommandError;

pub(super) fn read(path: &Path) -> Result<String, CommandError> {
    fs::read_to_string(path)
        .map_err(|error| CommandError::local(format!("cannot read {}: {}", path.display(), plain(&error))))
}

/// Writes all `files`, or none if one of them exists.
pub(super) fn create(files: &[PlannedFile]) -> Result<(), CommandError> {
    if let Some(file) = files.iter().find(|file| file.path.symlink_metadata().is_ok()) {
        return Err(CommandError::local(format!("{} exists already, so nothing was written", file.path.display()))
            .hint("issue-broker and issue-client use an existing CA, and with --renew replace a certificate"));
    }
    files.iter().try_for_each(|file| write_new(&file.path, file).map_err(|error| cannot_write(file, &error)))
}

/// Replaces the keys and certificates among `files`, all of which must exist.
pub(super) fn renew(files: &[PlannedFile]) -> Result<(), CommandError> {
    let mut renewed = files.iter().filter(|file| file.kind != FileContentKind::Settings);
    if let Some(file) = renewed.clone().find(|file| !file.path.exists()) {
        return Err(CommandError::local(format!("{} does not exist, so nothing was renewed", file.path.display()))
            .hint("leave out --renew to issue the first certificate"));
    }
    renewed.try_for_each(|file| replace(file).map_err(|error| cannot_write(file, &error)))
}

/// Replaces a file atomically, and keeps its owner: a running broker may read it at any time.
fn replace(file: &PlannedFile) -> io::Result<()> {
    let (old, new) = (file.path.metadata()?, file.path.with_extension(format!("new-{}", std::process::id())));
    write_new(&new, file)?;
    let replaced = chown(&new, Some(old.uid()), Some(old.gid())).and_then(|()| fs::rename(&new, &file.path));
    replaced.inspect_err(|_| _ = fs::remove_file(&new))
}

fn write_new(path: &Path, file: &PlannedFile) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.parent().expect("each file is in a directory"))?;
    let mode = if file.kind == FileContentKind::Key { 0o600 } else { 0o644 };
    let mut opened = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    opened.write_all(file.text.as_bytes())?;
    opened.sync_all()
}

fn cannot_write(file: &PlannedFile, error: &io::Error) -> CommandError {
    CommandError::local(format!("cannot write {}: {}", file.path.display(), plain(error)))
}
