//! Deletes the files that a table does not use: those of expired snapshots and of failed commits.
//!
//! A file is deleted only if all of this holds:
//! - Its name shows that a broker wrote it for this table, and too long ago for any commit.
//! - The catalog's current metadata does not lead to it, and every manifest could be read.
//! - An earlier sweep found the same, at least the delay ago. Running queries have this time.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use ailurus_iceberg::TableMetadata;
use ailurus_rt as rt;

use super::manifests::{read_manifest, read_manifest_list};
use super::notices::{self, UnusedFiles};
use crate::error::TableError;
use crate::pool::WorkPool;
use crate::store::{TableStore, created_ms, file_id};
use crate::table::CREATED_PROPERTY;

/// The memory for reading a table: enough for one manifest and the ids of 500,000 files.
const SWEEP_BYTES: u64 = 24 << 20;

/// One pass over the folder of a table.
pub(super) struct OrphanSweep<'a> {
    pub store: &'a TableStore,
    pub pool: &'a WorkPool,
    /// The table, as the catalog has returned it after `begun_ms`.
    pub metadata: &'a TableMetadata,
    pub metadata_location: &'a str,
    pub begun_ms: i64,
    /// The age up to which a file may be committed.
    pub file_age_max: Duration,
    /// The time for which an unused file stays.
    pub delay_ms: i64,
}

impl OrphanSweep<'_> {
    /// Deletes the files whose delay has passed, and writes a notice of the other unused files.
    pub(super) async fn run(&self) -> Result<(), TableError> {
        let period = self.period()?;
        if period.is_empty() || !self.metadata.allows_deletion() {
            return Ok(());
        }
        let unused = self.unused_files(period.end).await?;
        let due_notices =
            notices::list(self.store, self.location(), self.begun_ms.saturating_sub(self.delay_ms)).await?;
        let due = match due_notices.last() {
            Some(uri) => UnusedFiles::read(self.store, uri).await.map(Some),
            None => Ok(None),
        };
        let mut needs_notice = false;
        let mut select = |uri: &str| {
            let is_unused = created_ms(uri) >= Some(period.start) && unused.contains(uri);
            let is_due = matches!(&due, Ok(Some(due)) if due.contains(uri));
            needs_notice |= is_unused && !is_due;
            is_unused && is_due
        };
        // Neither a damaged notice nor a file that cannot be deleted may hold up the other files.
        let cleared = self.clear("data", &mut select).await.and(self.clear("metadata", &mut select).await);
        if needs_notice {
            unused.write(self.store, self.location()).await?;
        }
        // After a failure, the next sweep needs the newest due notice again.
        let result = due.and(cleared);
        self.store.delete(due_notices.into_iter().rev().skip(result.is_err().into()).collect()).await?;
        result
    }

    fn location(&self) -> &str {
        self.metadata.location.trim_end_matches('/')
    }

    /// Returns the creation times of the files that may be deleted. The age limit counts twice, to
    /// allow for clocks that differ and for a commit that is still on its way to the catalog.
    fn period(&self) -> Result<Range<i64>, TableError> {
        let created_ms = self.metadata.properties.get(CREATED_PROPERTY).and_then(|ms| ms.parse().ok());
        let missing =
            || TableError::Stopped(format!("no file is deleted without the table property {CREATED_PROPERTY}"));
        Ok(created_ms.ok_or_else(missing)?..self.begun_ms - 2 * self.file_age_max.as_millis() as i64)
    }

    /// Returns the files to which the metadata does not lead. They are compared by their ids,
    /// because engines spell URIs differently.
    async fn unused_files(&self, before_ms: i64) -> Result<UnusedFiles, TableError> {
        let _memory = self.pool.reserve(SWEEP_BYTES).await;
        let versions = self.metadata.metadata_log.iter().map(|(_, uri)| uri.as_str()).chain([self.metadata_location]);
        let (mut used, mut visited) = (BTreeSet::from_iter(versions.filter_map(file_id)), BTreeSet::new());
        for snapshot in &self.metadata.snapshots {
            used.extend(file_id(&snapshot.manifest_list));
            for manifest in read_manifest_list(self.store, self.pool, snapshot).await? {
                if visited.insert(manifest.path.clone())
                    && !(manifest.has_deletes && rt::planted!("sweep delete files"))
                {
                    used.extend(file_id(&manifest.path));
                    let entries = read_manifest(self.store, self.pool, &manifest, &[]).await?;
                    let add = move || {
                        used.extend(entries.iter().filter_map(|entry| file_id(&entry.file.path)));
                        used
                    };
                    used = self.pool.run(add).await;
                }
            }
        }
        Ok(self.pool.run(move || UnusedFiles::new(before_ms, used)).await)
    }

    /// Deletes the files directly in `folder` that `select` accepts. A subfolder may be another
    /// table.
    async fn clear(&self, folder: &str, select: &mut dyn FnMut(&str) -> bool) -> Result<(), TableError> {
        let folder = &format!("{}/{folder}/", self.location());
        let (mut page, mut result) = (None, Ok(()));
        loop {
            let mut listing = self.store.list(folder, page).await?;
            listing.names.retain(|uri| uri.strip_prefix(folder).is_some_and(|name| !name.contains('/')) && select(uri));
            if !listing.names.is_empty() {
                rt::rare!("tables: a sweep deletes files");
                result = result.and(self.store.delete(listing.names).await);
            }
            page = listing.next;
            if page.is_none() {
                return result;
            }
        }
    }
}
