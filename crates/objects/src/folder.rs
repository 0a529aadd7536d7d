//! A store in a folder, with one file for each object. All functions block.
//!
//! An object is written to a temporary file, flushed and renamed. Then each directory up to the
//! root is flushed. Several brokers may share the folder, so a directory may disappear at any time.
//!
//! The library's store for files is not used, because it cannot list in pages.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "runs on the store's threads, not on a shard")]

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ailurus_rt::ObjectStoreError;
use ailurus_rt::objects::{ObjectListing, StoreRequest, StoreResponse};
use bytes::Bytes;

use crate::names::{PAGE_NAMES_MAX, is_plain};

/// The end of the name of a temporary file. Such a name is not plain, so it is never listed.
const TEMPORARY_SUFFIX: &str = "~upload";

/// A temporary file of this age was left by a crash. A listing removes it.
const TEMPORARY_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// Attempts to create a file whose directory is removed by deletions at the same time.
const CREATE_ATTEMPTS_MAX: usize = 16;

/// Unfinished listings that are remembered. Any other one reads its directories again.
const WALKS_MAX: usize = 8;

/// The number of an I/O error on every Unix. The standard library has no kind for it.
const EIO: i32 = 5;

/// A store in a folder.
pub(crate) struct FolderStore {
    root: PathBuf,
    /// The remaining entries of unfinished listings, each with the token of its next page.
    walks: Mutex<VecDeque<(String, Vec<String>)>>,
}

impl FolderStore {
    pub(crate) fn open(root: PathBuf) -> io::Result<FolderStore> {
        create_durably(&root)
            .map_err(|error| io::Error::new(error.kind(), format!("cannot create {}: {error}", root.display())))?;
        Ok(FolderStore { root, walks: Mutex::default() })
    }

    pub(crate) fn serve(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        let is_read = matches!(request, StoreRequest::Get { .. } | StoreRequest::Size { .. });
        let served = match request {
            StoreRequest::Put { name, parts } => self.put(&name, &parts).map(|()| StoreResponse::Done),
            StoreRequest::Get { name, range } => self.get(&name, range).map(StoreResponse::Bytes),
            StoreRequest::Size { name } => {
                self.path(&name).and_then(fs::metadata).map(|metadata| StoreResponse::Size(metadata.len()))
            }
            StoreRequest::List { folder, page } => self.list(&folder, page).map(StoreResponse::Listing),
            StoreRequest::Delete { names } => self.delete_all(&names).map(|()| StoreResponse::Done),
        };
        served.map_err(|error| self.classify(&error, is_read))
    }

    fn classify(&self, error: &io::Error, is_read: bool) -> ObjectStoreError {
        let text = |why: &dyn std::fmt::Display| format!("{}: {why}", self.root.display());
        match error.kind() {
            // The file system may not be mounted, so the object may still exist.
            ErrorKind::NotFound if !self.root.is_dir() => {
                ObjectStoreError::Unavailable(text(&"the folder does not exist"))
            }
            ErrorKind::NotFound if is_read => ObjectStoreError::NotFound,
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => ObjectStoreError::Denied(text(error)),
            // A bad sector affects one file for good, like a missing right.
            _ if is_read && error.raw_os_error() == Some(EIO) => ObjectStoreError::Denied(text(error)),
            _ => ObjectStoreError::Unavailable(text(error)),
        }
    }

    fn path(&self, name: &str) -> io::Result<PathBuf> {
        is_plain(name).then(|| self.root.join(name)).ok_or_else(|| io::Error::other("the name is not valid"))
    }

    /// Returns the directories that contain `path`, from the innermost one, without the root.
    fn directories_of<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = &'a Path> {
        path.ancestors().skip(1).take_while(|directory| *directory != self.root)
    }

    fn put(&self, name: &str, parts: &[Bytes]) -> io::Result<()> {
        let path = self.path(name)?;
        let temporary = path.with_file_name(format!("{:016x}{TEMPORARY_SUFFIX}", random()));
        let mut file = self.create(&temporary)?;
        let written = parts.iter().try_for_each(|part| file.write_all(part)).and_then(|()| file.sync_all());
        if let Err(error) = written.and_then(|()| fs::rename(&temporary, &path)) {
            _ = fs::remove_file(&temporary);
            return Err(error);
        }
        // A directory that existed may have been created by a write that has not flushed it yet.
        self.directories_of(&path).chain([&*self.root]).try_for_each(flush_directory)
    }

    /// Creates a file and its directories. A root that has disappeared is not created again,
    /// because the objects would then be on another file system than the earlier ones.
    fn create(&self, path: &Path) -> io::Result<File> {
        let directories: Vec<&Path> = self.directories_of(path).collect();
        for _ in 0..CREATE_ATTEMPTS_MAX {
            match File::create_new(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                created => return created,
            }
            for directory in directories.iter().rev() {
                unless(&[ErrorKind::AlreadyExists, ErrorKind::NotFound], fs::create_dir(directory))?;
            }
        }
        File::create_new(path)
    }

    /// Reads the part of `range` that exists.
    fn get(&self, name: &str, range: Range<u64>) -> io::Result<Bytes> {
        let file = File::open(self.path(name)?)?;
        let length = range.end.min(file.metadata()?.len()).saturating_sub(range.start);
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes.into())
    }

    /// Tries each name, and returns the first failure. A crash brings no deleted object back.
    fn delete_all(&self, names: &[String]) -> io::Result<()> {
        let (mut changed, mut result) = (BTreeSet::new(), Ok(()));
        for name in names {
            result = result.and(self.delete(name).map(|directory| _ = changed.insert(directory)));
        }
        for directory in &changed {
            // A later deletion may have removed this directory, and has then changed an outer one.
            result = result.and(unless(&[ErrorKind::NotFound], flush_directory(directory)).map(drop));
        }
        result
    }

    /// Removes a file and its empty directories. Returns the innermost directory that remains.
    fn delete(&self, name: &str) -> io::Result<PathBuf> {
        let path = self.path(name)?;
        if unless(&[ErrorKind::NotFound], fs::remove_file(&path))?.is_none() {
            fs::metadata(&self.root)?;
        }
        let remaining = self.directories_of(&path).find(|directory| fs::remove_dir(directory).is_err());
        Ok(remaining.unwrap_or(&self.root).to_owned())
    }

    /// Lists in the order of the names. A token is a random number and the last name of its page.
    fn list(&self, folder: &str, page: Option<String>) -> io::Result<ObjectListing> {
        let start = if folder.is_empty() { String::new() } else { self.path(folder).map(|_| format!("{folder}/"))? };
        let after = page.as_deref().and_then(|token| token.split_once(':')).map_or("", |(_, name)| name);
        // The entries that remain, the next one last. Directories end with `/`.
        let mut pending = page.as_deref().and_then(|token| self.take_walk(token)).unwrap_or_else(|| vec![start]);
        let mut names = Vec::new();
        while names.len() < PAGE_NAMES_MAX
            && let Some(entry) = pending.pop()
        {
            match entry.is_empty() || entry.ends_with('/') {
                true => pending.extend(self.entries(&entry, after)?),
                false => names.push(entry),
            }
        }
        let next = names.last().filter(|_| !pending.is_empty()).map(|last| format!("{:x}:{last}", random()));
        if let Some(token) = &next {
            let mut walks = self.walks();
            walks.truncate(WALKS_MAX - 1);
            walks.push_front((token.clone(), pending));
        }
        Ok(ObjectListing { names, next })
    }

    /// Returns the entries of a directory that may lead to names above `after`, the highest first.
    fn entries(&self, directory: &str, after: &str) -> io::Result<Vec<String>> {
        let mut entries = Vec::new();
        let absent = [ErrorKind::NotFound, ErrorKind::NotADirectory];
        for entry in unless(&absent, fs::read_dir(self.root.join(directory)))?.into_iter().flatten() {
            let Some(entry) = unless(&absent, entry)? else { break };
            let Ok(name) = entry.file_name().into_string() else { continue };
            if name.ends_with(TEMPORARY_SUFFIX) {
                remove_if_abandoned(&entry.path());
            }
            match unless(&absent, entry.file_type())?.filter(|_| is_plain(&name)) {
                Some(kind) if kind.is_dir() => entries.push(format!("{directory}{name}/")),
                Some(kind) if kind.is_file() => entries.push(format!("{directory}{name}")),
                _ => {}
            }
        }
        entries.retain(|entry| entry.as_str() > after || entry.ends_with('/') && after.starts_with(entry));
        entries.sort_unstable_by(|a, b| b.cmp(a));
        Ok(entries)
    }

    fn take_walk(&self, token: &str) -> Option<Vec<String>> {
        let mut walks = self.walks();
        let index = walks.iter().position(|(other, _)| other == token)?;
        walks.remove(index).map(|(_, pending)| pending)
    }

    fn walks(&self) -> MutexGuard<'_, VecDeque<(String, Vec<String>)>> {
        self.walks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `None` instead of an error of the `expected` kinds.
fn unless<T>(expected: &[ErrorKind], result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if expected.contains(&error.kind()) => Ok(None),
        result => result.map(Some),
    }
}

fn create_durably(directory: &Path) -> io::Result<()> {
    let missing = directory.ancestors().take_while(|ancestor| !ancestor.is_dir()).count();
    ailurus_rt::fs::create_dir_all_blocking(directory)?;
    directory.ancestors().skip(1).take(missing).try_for_each(flush_directory)
}

fn flush_directory(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

fn remove_if_abandoned(temporary: &Path) {
    let age = fs::metadata(temporary).and_then(|metadata| metadata.modified()).ok().and_then(|at| at.elapsed().ok());
    if age.is_some_and(|age| age > TEMPORARY_AGE_MAX) {
        _ = fs::remove_file(temporary);
    }
}

/// Returns a number that differs between calls and between machines.
fn random() -> u64 {
    RandomState::new().hash_one(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Readers take an object for damaged if the store denies only this one.
    #[test]
    fn an_io_error_denies_a_read_and_is_an_outage_for_other_requests() {
        let store = FolderStore { root: "store".into(), walks: Mutex::default() };
        let bad_sector = io::Error::from_raw_os_error(EIO);
        assert!(matches!(store.classify(&bad_sector, true), ObjectStoreError::Denied(_)));
        assert!(matches!(store.classify(&bad_sector, false), ObjectStoreError::Unavailable(_)));
        assert!(matches!(store.classify(&ErrorKind::TimedOut.into(), true), ObjectStoreError::Unavailable(_)));
    }
}
