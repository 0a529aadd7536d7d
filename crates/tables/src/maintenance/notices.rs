//! The files in which sweeps record the unused files of a table.
//!
//! A notice proves which files were unused at the time in its name. The delay of a deletion
//! therefore lasts through restarts and moves of the committer. A lost notice only prolongs it.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::error::TableError;
use crate::store::{TableStore, created_ms, file_id};

/// The folder of a table's notices.
const FOLDER: &str = "sweeps";

/// The first byte of a notice. Big-endian numbers follow: a time, and ids in ascending order.
const VERSION: u8 = 1;

/// The brokers' files from before a time, except the used ones. Only the exceptions are stored, so
/// the size does not depend on the amount of garbage.
pub(super) struct UnusedFiles {
    before_ms: i64,
    encoded: Bytes,
}

impl UnusedFiles {
    pub(super) fn new(before_ms: i64, used_ids: BTreeSet<u64>) -> UnusedFiles {
        let mut encoded = vec![VERSION];
        encoded.extend(before_ms.to_be_bytes());
        encoded.extend(used_ids.into_iter().flat_map(u64::to_be_bytes));
        UnusedFiles { before_ms, encoded: encoded.into() }
    }

    /// Reads the notice at `uri`.
    pub(super) async fn read(store: &TableStore, uri: &str) -> Result<UnusedFiles, TableError> {
        let encoded = store.read(uri).await?;
        let Some(([before_ms, ..], [])) = encoded.strip_prefix(&[VERSION]).map(<[u8]>::as_chunks::<8>) else {
            return Err(TableError::Unavailable(format!("{uri} has an unknown format")));
        };
        Ok(UnusedFiles { before_ms: i64::from_be_bytes(*before_ms), encoded })
    }

    /// Writes a notice for the table at `location`.
    pub(super) async fn write(self, store: &TableStore, location: &str) -> Result<(), TableError> {
        store.create(location, FOLDER, "notice", self.encoded).await.map(drop)
    }

    pub(super) fn contains(&self, uri: &str) -> bool {
        let (used_ids, _) = self.encoded[size_of::<u8>() + size_of::<i64>()..].as_chunks::<8>();
        created_ms(uri).is_some_and(|ms| ms < self.before_ms)
            && file_id(uri).is_some_and(|id| used_ids.binary_search(&id.to_be_bytes()).is_err())
    }
}

/// Returns the URIs of the notices that were written until `until_ms`, oldest first.
pub(super) async fn list(store: &TableStore, location: &str, until_ms: i64) -> Result<BTreeSet<String>, TableError> {
    let (mut uris, mut page) = (BTreeSet::new(), None);
    loop {
        let listing = store.list(&format!("{location}/{FOLDER}"), page).await?;
        uris.extend(listing.names.into_iter().filter(|uri| created_ms(uri).is_some_and(|ms| ms <= until_ms)));
        page = listing.next;
        if page.is_none() {
            return Ok(uris);
        }
    }
}
