//! The difference between a snapshot and its parent, and the summary that describes it.

use std::collections::BTreeMap;

use super::entry::FileEntry;
use crate::model::data_file::{DataFile, FileContent};
use crate::table::snapshot::TableSnapshot;

/// The kind of a change. Readers of changes and other writers rely on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SnapshotOperation {
    /// Data files are added, and nothing else.
    #[default]
    Append,
    /// Rows are added and deleted.
    Overwrite,
    /// Files are replaced, and the rows stay the same.
    Replace,
    /// Rows are deleted.
    Delete,
}

/// The files that a snapshot adds and removes. The default is an append of nothing.
#[derive(Clone, Debug, Default)]
pub struct SnapshotChange {
    /// The kind of the change.
    pub operation: SnapshotOperation,
    /// New data files and delete files, of any spec.
    pub added: Vec<DataFile>,
    /// Live files of the parent, each at most once. Their metrics may be left out.
    pub removed: Vec<FileEntry>,
    /// Notes for the summary.
    pub summary: BTreeMap<String, String>,
}

impl SnapshotChange {
    /// Returns the complete summary. A total that the parent lacks stays unknown.
    pub(super) fn summarize(&self, parent: Option<&TableSnapshot>) -> BTreeMap<String, String> {
        let mut summary = self.summary.clone();
        let operation = match self.operation {
            SnapshotOperation::Append => "append",
            SnapshotOperation::Overwrite => "overwrite",
            SnapshotOperation::Replace => "replace",
            SnapshotOperation::Delete => "delete",
        };
        summary.insert("operation".to_owned(), operation.to_owned());
        let mut count = |name: &str, removal: &str, measure: fn(&DataFile) -> u64| {
            let added = self.added.iter().map(measure).fold(0, u64::saturating_add);
            let removed = self.removed.iter().map(|entry| measure(&entry.file)).fold(0, u64::saturating_add);
            let before = parent.map_or(Some(0), |parent| parent.total(&format!("total-{name}")));
            let total = before.and_then(|before| before.checked_add(added)?.checked_sub(removed));
            let changes = [("added", added), (removal, removed)].into_iter().filter(|(_, amount)| *amount > 0);
            for (prefix, amount) in changes.chain(total.map(|total| ("total", total))) {
                summary.insert(format!("{prefix}-{name}"), amount.to_string());
            }
        };
        count("data-files", "deleted", |file| (!file.has_deletes()).into());
        count("records", "deleted", |file| rows(file, FileContent::Data));
        count("delete-files", "removed", |file| file.has_deletes().into());
        count("position-deletes", "removed", |file| rows(file, FileContent::PositionDeletes));
        count("equality-deletes", "removed", |file| rows(file, FileContent::EqualityDeletes));
        count("files-size", "removed", |file| file.size_bytes);
        summary
    }
}

fn rows(file: &DataFile, content: FileContent) -> u64 {
    if file.content == content { file.record_count } else { 0 }
}
