//! Matches data files with the delete files that may apply to them. This is a pure computation.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_iceberg::{DELETE_PATH_FIELD_ID, DataFile, EntryStatus, FileContent, FileEntry, PartitionValues};

/// The fields whose bounds are those of the paths in a delete file. DuckDB uses the id of `_file`.
pub(super) const PATH_FIELD_IDS: [i32; 2] = [DELETE_PATH_FIELD_ID, i32::MAX - 1];

/// A table partition, with the id of its spec.
pub(crate) type PartitionOfSpec = (i32, PartitionValues);

/// A data file with its position delete files.
pub(crate) struct LiveDataFile {
    pub entry: FileEntry,
    /// The delete files that name no other data file, and leave the table with this one.
    pub own_deletes: Vec<FileEntry>,
    /// The delete files of other engines that may name several data files.
    pub shared_deletes: Vec<Rc<FileEntry>>,
    /// Whether equality deletes may apply. A copy of the file would bring their rows back.
    pub has_equality_deletes: bool,
}

/// The delete files of a snapshot.
#[derive(Default)]
pub(crate) struct DeleteIndex {
    by_data_file: BTreeMap<String, Vec<FileEntry>>,
    /// The other position delete files, each with whether a data file has matched.
    shared: BTreeMap<PartitionOfSpec, Vec<(Rc<FileEntry>, bool)>>,
    /// The highest sequence number of equality deletes.
    newest_equality: Option<i64>,
}

impl LiveDataFile {
    /// Returns a file that no snapshot has yet.
    pub(crate) fn uncommitted(file: DataFile) -> LiveDataFile {
        let entry =
            FileEntry { status: EntryStatus::Added, snapshot_id: 0, sequence_number: 0, file_sequence_number: 0, file };
        DeleteIndex::default().attach(entry)
    }

    pub(crate) fn deletes(&self) -> Vec<&DataFile> {
        self.own_deletes.iter().chain(self.shared_deletes.iter().map(Rc::as_ref)).map(|entry| &entry.file).collect()
    }
}

impl DeleteIndex {
    pub(crate) fn insert(&mut self, mut entry: FileEntry) {
        if entry.file.content == FileContent::EqualityDeletes {
            self.newest_equality = self.newest_equality.max(Some(entry.sequence_number));
        } else if let Some(path) = only_data_file(&entry.file).map(str::to_owned) {
            entry.file.columns = Vec::new();
            self.by_data_file.entry(path).or_insert_with(|| Vec::with_capacity(1)).push(entry);
        } else {
            self.shared.entry(partition_of(&entry.file)).or_default().push((Rc::new(entry), false));
        }
    }

    pub(crate) fn has_positions(&self) -> bool {
        !self.by_data_file.is_empty() || !self.shared.is_empty()
    }

    /// Returns a data file with its delete files. Each data file is passed at most once.
    pub(crate) fn attach(&mut self, entry: FileEntry) -> LiveDataFile {
        let applies = |deletes: &FileEntry| deletes.sequence_number >= entry.sequence_number;
        let mut own_deletes = self.by_data_file.remove(&entry.file.path).unwrap_or_default();
        own_deletes.retain(applies);
        let mut shared_deletes = Vec::new();
        for (deletes, is_used) in self.shared.get_mut(&partition_of(&entry.file)).into_iter().flatten() {
            let path = entry.file.path.as_bytes();
            if applies(deletes)
                && path_bounds(&deletes.file).is_none_or(|(lower, upper)| lower <= path && path <= upper)
            {
                shared_deletes.push(deletes.clone());
                *is_used = true;
            }
        }
        let has_equality_deletes = self.newest_equality > Some(entry.sequence_number);
        LiveDataFile { entry, own_deletes, shared_deletes, has_equality_deletes }
    }

    /// Returns the position delete files that match none of the attached data files.
    pub(crate) fn into_unused(self) -> Vec<FileEntry> {
        let shared = self.shared.into_values().flatten().filter(|(_, is_used)| !is_used);
        self.by_data_file.into_values().flatten().chain(shared.map(|(entry, _)| Rc::unwrap_or_clone(entry))).collect()
    }
}

pub(crate) fn partition_of(file: &DataFile) -> PartitionOfSpec {
    (file.spec_id, file.partition.clone())
}

/// Returns the lower and the upper bound of a column, if the manifest has both.
pub(crate) fn bounds(file: &DataFile, field_id: i32) -> Option<(&[u8], &[u8])> {
    let column = file.column(field_id)?;
    column.lower_bound.as_deref().zip(column.upper_bound.as_deref())
}

fn path_bounds(deletes: &DataFile) -> Option<(&[u8], &[u8])> {
    PATH_FIELD_IDS.into_iter().find_map(|field_id| bounds(deletes, field_id))
}

fn only_data_file(deletes: &DataFile) -> Option<&str> {
    let from_bounds = || str::from_utf8(path_bounds(deletes).filter(|(lower, upper)| lower == upper)?.0).ok();
    deletes.referenced_data_file.as_deref().or_else(from_bounds)
}

#[cfg(test)]
mod tests {
    use ailurus_iceberg::ColumnMetrics;

    use super::*;

    /// Returns the own, shared and unused delete files, for the data file `b` with the number 5.
    fn matches(field_id: i32, [lower, upper]: [&str; 2], sequence_number: i64) -> [usize; 3] {
        let entry = |file, sequence_number| FileEntry { sequence_number, ..LiveDataFile::uncommitted(file).entry };
        let (lower_bound, upper_bound) = (Some(lower.into()), Some(upper.into()));
        let columns = vec![ColumnMetrics { field_id, lower_bound, upper_bound, ..ColumnMetrics::default() }];
        let mut index = DeleteIndex::default();
        index.insert(entry(
            DataFile { content: FileContent::PositionDeletes, columns, ..DataFile::default() },
            sequence_number,
        ));
        let live = index.attach(entry(DataFile { path: "b".into(), ..DataFile::default() }, 5));
        [live.own_deletes.len(), live.shared_deletes.len(), index.into_unused().len()]
    }

    #[test]
    fn a_delete_file_matches_by_its_bounds_and_its_age() {
        for field_id in [2_147_483_546, 2_147_483_646] {
            assert_eq!(matches(field_id, ["b", "b"], 5), [1, 0, 0]);
            assert_eq!(matches(field_id, ["a", "b"], 5), [0, 1, 0]);
            for (bounds, sequence_number) in [(["a", "a"], 6), (["c", "d"], 6), (["a", "c"], 4)] {
                assert_eq!(matches(field_id, bounds, sequence_number), [0, 0, 1]);
            }
        }
    }
}
