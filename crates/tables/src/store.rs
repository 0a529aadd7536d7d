//! The files of tables, addressed by the URIs that their metadata contains.
//!
//! The brokers name a file `<creation time>-<random>-<CRC-32C>.<extension>`. The time tells a sweep
//! that an unlisted file can no longer be committed. The checksum protects each read of the whole
//! file.

use std::ops::Range;
use std::sync::Arc;

use ailurus_base::crc::crc32c_append;
use ailurus_rt::objects::ObjectListing;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use bytes::Bytes;

use crate::error::TableError;

/// Maximum size in bytes of a file that is read as a whole.
const WHOLE_BYTES_MAX: u64 = 1 << 30;
/// The checksum of a larger file is computed on the thread pool.
const INLINE_BYTES_MAX: usize = 256 << 10;

/// The object store of `iceberg.storage.url`.
#[derive(Clone)]
pub(crate) struct TableStore {
    objects: ObjectStore,
    root: Arc<str>,
}

impl TableStore {
    pub(crate) fn new(objects: ObjectStore, url: &str) -> Self {
        TableStore { objects, root: root_of(url).into() }
    }

    /// Returns the URI under which readers find the store, without a final `/`.
    pub(crate) fn root(&self) -> &str {
        &self.root
    }

    /// Returns the name of the object at `uri`, which must be inside the store.
    pub(crate) fn name_of(&self, uri: &str) -> Result<String, TableError> {
        let name = path_of(uri).strip_prefix(path_of(&self.root)).and_then(|rest| rest.strip_prefix('/'));
        let outside = || TableError::Stopped(format!("{uri} is outside of iceberg.storage.url ({})", self.root));
        name.filter(|name| name.split('/').all(|part| part != "..")).map(str::to_owned).ok_or_else(outside)
    }

    /// Writes a new file into a `folder` of the table at `location`, and returns its URI.
    pub(crate) async fn create(
        &self,
        location: &str,
        folder: &str,
        extension: &str,
        bytes: Bytes,
    ) -> Result<String, TableError> {
        self.create_from(location, folder, extension, vec![bytes]).await
    }

    /// Like [`TableStore::create`], for a content in several parts.
    pub(crate) async fn create_from(
        &self,
        location: &str,
        folder: &str,
        extension: &str,
        parts: Vec<Bytes>,
    ) -> Result<String, TableError> {
        self.create_after(&format!("{}/{folder}/", location.trim_end_matches('/')), extension, parts).await
    }

    /// Writes a new file whose URI begins with `prefix`, which ends with `/` or `-`.
    pub(crate) async fn create_after(
        &self,
        prefix: &str,
        extension: &str,
        parts: Vec<Bytes>,
    ) -> Result<String, TableError> {
        let crc = checksum(parts.clone()).await;
        let uri = format!("{prefix}{:013}-{:016x}-{crc:08x}.{extension}", rt::unix_ms(), rt::random_u64());
        self.write(&uri, parts).await?;
        Ok(uri)
    }

    /// Writes a file whose URI was never used with another content.
    pub(crate) async fn write(&self, uri: &str, parts: Vec<Bytes>) -> Result<(), TableError> {
        Ok(self.objects.put(self.name_of(uri)?, parts).await?)
    }

    /// Returns whether a file exists.
    pub(crate) async fn has(&self, uri: &str) -> Result<bool, TableError> {
        match self.objects.size(self.name_of(uri)?).await {
            Err(ObjectStoreError::NotFound) => Ok(false),
            found => found.map(|_| true).map_err(|error| unreadable(uri, &error)),
        }
    }

    /// Reads a whole file, and verifies it if its name has a checksum.
    pub(crate) async fn read(&self, uri: &str) -> Result<Bytes, TableError> {
        let size = self.objects.size(self.name_of(uri)?).await.map_err(|error| unreadable(uri, &error))?;
        if size > WHOLE_BYTES_MAX {
            return Err(TableError::Stopped(format!("{uri} has {size} bytes, and the limit is {WHOLE_BYTES_MAX}")));
        }
        let bytes = self.read_range(uri, 0..size).await?;
        match parse_name(uri) {
            Some((_, _, crc)) if crc != checksum(vec![bytes.clone()]).await => {
                Err(TableError::Unavailable(format!("{uri} does not match the checksum in its name")))
            }
            _ => Ok(bytes),
        }
    }

    /// Reads a part of a file.
    pub(crate) async fn read_range(&self, uri: &str, range: Range<u64>) -> Result<Bytes, TableError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        self.objects.get(self.name_of(uri)?, range).await.map_err(|error| unreadable(uri, &error))
    }

    /// Returns a page of the URIs in `folder` and its subfolders. Each one begins with `folder`.
    pub(crate) async fn list(&self, folder: &str, page: Option<String>) -> Result<ObjectListing, TableError> {
        let folder = folder.trim_end_matches('/');
        let prefix = self.name_of(folder)?;
        let ObjectListing { names, next } = self.objects.list(&prefix, page).await?;
        let names = names.iter().filter_map(|name| Some(format!("{folder}{}", name.strip_prefix(&prefix)?)));
        Ok(ObjectListing { names: names.collect(), next })
    }

    /// Deletes files. Missing files count as deleted.
    pub(crate) async fn delete(&self, uris: Vec<String>) -> Result<(), TableError> {
        let names = uris.iter().map(|uri| self.name_of(uri)).collect::<Result<_, _>>()?;
        Ok(self.objects.delete(names).await?)
    }
}

/// Returns when [`TableStore::create`] wrote the file at `uri`, or `None` for any other file.
pub(crate) fn created_ms(uri: &str) -> Option<i64> {
    parse_name(uri).map(|(created_ms, ..)| created_ms)
}

/// Returns the random part of a name from [`TableStore::create`], or `None` for any other file.
pub(crate) fn file_id(uri: &str) -> Option<u64> {
    parse_name(uri).map(|(_, id, _)| id)
}

fn parse_name(uri: &str) -> Option<(i64, u64, u32)> {
    let mut parts = uri.rsplit('/').next()?.split_once('.')?.0.rsplit('-');
    let mut part = |length| parts.next().filter(|part| part.len() == length);
    let (crc, id, time) = (part(8)?, part(16)?, part(13)?);
    Some((time.parse().ok()?, u64::from_str_radix(id, 16).ok()?, u32::from_str_radix(crc, 16).ok()?))
}

async fn checksum(parts: Vec<Bytes>) -> u32 {
    let is_small = parts.iter().map(Bytes::len).sum::<usize>() <= INLINE_BYTES_MAX;
    let compute = move || parts.iter().fold(0, |crc, part| crc32c_append(crc, part));
    if is_small { compute() } else { rt::run_blocking(compute).await }
}

fn unreadable(uri: &str, error: &ObjectStoreError) -> TableError {
    TableError::Unavailable(format!("cannot read {uri}: {error}"))
}

/// Returns the URL of a store as readers spell it.
fn root_of(url: &str) -> String {
    let (place, options) = url.split_once('?').unwrap_or((url, ""));
    let place = place.trim_end_matches('/');
    let account = options.split('&').find_map(|option| option.strip_prefix("account_name="));
    match place.strip_prefix("az://").zip(account) {
        Some((path, account)) => {
            let (container, prefix) = path.split_at(path.find('/').unwrap_or(path.len()));
            format!("abfss://{container}@{account}.dfs.core.windows.net{prefix}")
        }
        None => place.to_owned(),
    }
}

/// Returns `uri` without its scheme, which engines spell differently: `s3a://`, `file:/` or none.
fn path_of(uri: &str) -> &str {
    uri.split_once(":/").map_or(uri, |(_, path)| path).trim_start_matches('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_get_a_url_without_options() {
        assert_eq!(root_of("s3://lake/a/?region=x"), "s3://lake/a");
        assert_eq!(root_of("az://lake/a?account_name=me"), "abfss://lake@me.dfs.core.windows.net/a");
    }

    #[test]
    fn only_files_inside_the_store_have_names() {
        let store = TableStore::new(ObjectStore::simulated(), "file:///lake/");
        for uri in ["file:///lake/t/x", "file:/lake/t/x", "/lake/t/x"] {
            assert_eq!(store.name_of(uri).as_deref(), Ok("t/x"));
        }
        assert!(store.name_of("file:///lakes/t/x").is_err());
    }

    #[test]
    fn foreign_files_have_no_creation_time() {
        assert_eq!(created_ms("s3://a.b/data/0000000001234-00000000000000ff-0000abcd.parquet"), Some(1234));
        assert_eq!(created_ms("t/metadata/00007-0000000001234-00000000000000ff-0000abcd.metadata.json"), Some(1234));
        assert_eq!(created_ms("s3://a.b/data/00000-0-7d2f0c1e-00001.parquet"), None);
    }
}
