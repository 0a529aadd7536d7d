//! The versions of a table that a reader has seen, with the rows that it has read at that moment.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use ailurus_iceberg::{TableMetadata, TableSnapshot};
use ailurus_rt::{self as rt, Instant};
use serde_json::Value;
use sim_server::table::{FileCache, Objects, ScannedFile, StoredRow, TableReader};

use super::plan::{DELETE_DELAY, TablePlan};
use super::records::TopicRecords;

/// The key of the offsets, in the summary of a snapshot and in the properties.
pub(super) const PROGRESS: &str = "ailurus.progress";

/// The facts about one table.
#[derive(Clone)]
pub(super) struct TableHistory {
    pub(super) topic: TablePlan,
    pub(super) is_rejected: bool,
    /// Each version in an external catalog, or a sample of those in the built-in one.
    pub(super) versions: Vec<SeenVersion>,
    /// The committed records of the topic, once the producers have stopped.
    pub(super) records: Option<TopicRecords>,
    /// Whether the brokers report that the table is complete.
    pub(super) is_settled: bool,
    /// The objects that a reader may still need, each with the time until which it must stay.
    pub(super) needed: BTreeMap<String, Instant>,
    /// An object that was deleted before that time.
    pub(super) deleted_early: Option<String>,
    cache: Rc<FileCache>,
}

/// One version of a table.
#[derive(Clone)]
pub(super) struct SeenVersion {
    pub(super) author: Author,
    pub(super) location: String,
    pub(super) metadata: Arc<TableMetadata>,
    /// The next offset of each partition, as the brokers' latest ancestor snapshot states it.
    pub(super) covered: Vec<i64>,
    pub(super) files: Vec<ScannedFile>,
    pub(super) manifests: usize,
    /// The objects that the snapshots need.
    pub(super) reachable: BTreeSet<String>,
    /// The reason why the version could not be read.
    pub(super) failure: Option<String>,
}

/// The origin of a version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Author {
    Brokers,
    Engine,
    /// The other engine, which has returned to an earlier snapshot.
    Rollback,
}

impl TableHistory {
    pub(super) fn new(topic: TablePlan, is_rejected: bool) -> TableHistory {
        let (versions, records, is_settled, needed, deleted_early, cache) = Default::default();
        TableHistory { topic, is_rejected, versions, records, is_settled, needed, deleted_early, cache }
    }

    pub(super) fn namespace(&self) -> &'static str {
        if self.is_rejected { "kafka_rejected" } else { "kafka" }
    }

    /// Reads a new version.
    pub(super) fn add(&mut self, objects: &Objects, author: Author, location: String, metadata: TableMetadata) {
        let stated = metadata.current_snapshot().and_then(offsets_of);
        let covered = stated.or_else(|| Some(self.versions.last()?.covered.clone())).unwrap_or_default();
        let metadata = Arc::new(metadata);
        let reader = TableReader::new(objects, metadata.clone()).with_cache(&self.cache);
        let read = reader.scan().and_then(|files| Ok((files, reader.manifests()?.len(), reader.reachable()?)));
        let failure = read.as_ref().err().cloned();
        let (files, manifests, reachable) = read.unwrap_or_default();
        let version = SeenVersion { author, location, metadata, covered, files, manifests, reachable, failure };
        tracing::info!(
            table = format!("{}.{}", self.namespace(), self.topic.name),
            number = self.versions.len(),
            ?author,
            covered = ?version.covered,
            files = version.files.len(),
            rows = version.rows().count(),
            "a version of a table"
        );
        self.versions.push(version);
    }

    /// Iterates over the files of a version whose entry or rows the previous version does not have.
    pub(super) fn new_files(&self, index: usize) -> impl Iterator<Item = &ScannedFile> {
        let known = self.versions[..index].last().map_or(&[][..], |version| &version.files);
        let is_same = |a: &ScannedFile, b: &ScannedFile| Rc::ptr_eq(&a.entry, &b.entry) && Rc::ptr_eq(&a.rows, &b.rows);
        self.versions[index].files.iter().filter(move |file| !known.iter().any(|other| is_same(file, other)))
    }

    /// Notes that the last version was current at `time` or later, and looks for deleted files.
    pub(super) fn confirm(&mut self, objects: &Objects, time: Instant) {
        let reachable = self.versions.last().into_iter().flat_map(|version| &version.reachable);
        self.needed.extend(reachable.map(|name| (name.clone(), time + DELETE_DELAY)));
        self.needed.retain(|_, until| *until > rt::now());
        if let Some(name) = self.needed.keys().find(|name| !objects.contains_key(*name)) {
            self.deleted_early.get_or_insert_with(|| name.clone());
        }
    }
}

impl SeenVersion {
    pub(super) fn rows(&self) -> impl Iterator<Item = &StoredRow> {
        self.files.iter().flat_map(ScannedFile::live_rows)
    }

    pub(super) fn covers(&self, (partition, offset): (i64, i64)) -> bool {
        offset < self.covered.get(partition as usize).copied().unwrap_or(0)
    }

    pub(super) fn snapshot_id(&self) -> Option<i64> {
        self.metadata.current_snapshot().map(|snapshot| snapshot.id)
    }
}

/// Returns the next offsets that a snapshot of the brokers states (docs/formats/tables.md).
fn offsets_of(snapshot: &TableSnapshot) -> Option<Vec<i64>> {
    let progress: Value = serde_json::from_str(snapshot.summary.get(PROGRESS)?).expect("the progress is JSON");
    let partitions = progress["partitions"].as_array().expect("the progress has partitions");
    Some(partitions.iter().map(|numbers| numbers[0].as_i64().unwrap_or(0)).collect())
}
