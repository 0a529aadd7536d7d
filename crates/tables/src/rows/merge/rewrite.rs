//! Copies the rows of some files into one, and commits the copy on a later snapshot.
//!
//! The copy keeps the order of the rows. Deletes that arrive in the meantime are therefore carried
//! over by their positions, and even constant updates cannot make a merge fail.

use std::collections::BTreeMap;

use ailurus_columns::{ParquetReader, ParquetWriter};
use ailurus_iceberg::{DataFile, PartitionSpec, SnapshotOperation};
use ailurus_rt as rt;

use crate::error::TableError;
use crate::rows::files::{LiveDataFile, RowPositions, SnapshotFiles, partition_of};
use crate::store::created_ms;
use crate::table::TableChange;

/// The stored bytes of the tiny files that one job on the thread pool copies. Each job waits for
/// one of translation, so a job for each file could not keep up with frequent commits.
const BATCH_BYTES_MAX: u64 = 256 << 10;

/// A merge that waits for its commit.
pub(crate) struct MergedFile {
    /// The inputs in the order of their rows, each with the rows that were left out.
    inputs: Vec<(LiveDataFile, RowPositions)>,
    /// `None` if all rows were deleted.
    output: Option<DataFile>,
}

/// The reason why a merge has failed.
#[derive(Debug)]
pub(crate) enum MergeFailure {
    /// The input with this path cannot be copied. A merge without it may succeed.
    Input(String, TableError),
    Output(TableError),
}

impl From<TableError> for MergeFailure {
    fn from(error: TableError) -> Self {
        MergeFailure::Output(error)
    }
}

/// Copies the live rows of `group`, which has at least one file and only one table partition.
pub(crate) async fn copy(
    files: &SnapshotFiles,
    group: Vec<LiveDataFile>,
    memory_bytes: usize,
) -> Result<MergedFile, MergeFailure> {
    // The output inherits the table partition, whose source columns may have been dropped since.
    let (metadata, spec) = (files.metadata.clone(), PartitionSpec::default());
    let mut writer = files
        .pool
        .run(move || ParquetWriter::new(metadata.schema(), &spec, memory_bytes))
        .await
        .map_err(TableError::from)?;
    let (mut inputs, mut group) = (Vec::new(), group.into_iter());
    // The rows may take more space than in their old files.
    while !writer.is_full() || inputs.len() < 2 {
        if let batch @ 1.. = batch_length(group.as_slice()) {
            writer = copy_batch(files, &group.as_slice()[..batch], writer).await?;
            inputs.extend(group.by_ref().take(batch).map(|live| (live, RowPositions::default())));
            continue;
        }
        let Some(live) = group.next() else { break };
        let failed = |error| MergeFailure::Input(live.entry.file.path.clone(), error);
        let mut deleted = files.deleted(&live).await.map_err(failed)?;
        let mut scan = files.scan(&live.entry.file, &files.metadata.schema().fields).await.map_err(failed)?;
        let read = scan.fold((writer, deleted), |(writer, deleted), position, cells| {
            if !deleted.contains(position) {
                writer.append(cells)?;
            }
            Ok(true)
        });
        (writer, deleted) = read.await.map_err(failed)?;
        inputs.push((live, deleted));
    }
    let listed: u64 = inputs.iter().map(|(live, deleted)| live.entry.file.record_count - deleted.count()).sum();
    if writer.rows() != listed {
        let problem = format!("files have {} rows, and their manifests say {listed}", writer.rows());
        return Err(TableError::Stopped(problem).into());
    }
    let Some(mut encoded) = files.pool.run(move || writer.finish()).await.map_err(TableError::from)?.pop() else {
        return Ok(MergedFile { inputs, output: None });
    };
    (encoded.file.spec_id, encoded.file.partition) = partition_of(&inputs[0].0.entry.file);
    Ok(MergedFile { inputs, output: Some(files.write(encoded).await?) })
}

/// Returns the number of files at the start of `group` that [`copy_batch`] takes.
fn batch_length(group: &[LiveDataFile]) -> usize {
    let mut bytes = 0;
    let fits = |live: &&LiveDataFile| {
        bytes += live.entry.file.size_bytes;
        bytes <= BATCH_BYTES_MAX && live.deletes().is_empty() && created_ms(&live.entry.file.path).is_some()
    };
    group.iter().take_while(fits).count()
}

/// Copies tiny files of the brokers that have no deletes.
async fn copy_batch(
    files: &SnapshotFiles,
    batch: &[LiveDataFile],
    mut writer: ParquetWriter,
) -> Result<ParquetWriter, MergeFailure> {
    let (metadata, mut contents) = (files.metadata.clone(), Vec::new());
    for file in batch.iter().map(|live| &live.entry.file) {
        let content = files.store.read_range(&file.path, 0..file.size_bytes).await;
        contents.push((file.path.clone(), content.map_err(|error| MergeFailure::Input(file.path.clone(), error))?));
    }
    let copy = move || {
        for (path, content) in contents {
            let copied =
                ParquetReader::new(&content, content.len() as u64, &metadata.schema().fields).and_then(|reader| {
                    (0..reader.row_groups()).try_for_each(|group| {
                        reader.read_in(group, &content)?.try_for_each(|row| writer.append(&row?.1))
                    })
                });
            copied.map_err(|error| {
                MergeFailure::Input(path.clone(), TableError::Unavailable(format!("{path:?}: {error}")))
            })?;
        }
        Ok(writer)
    };
    files.pool.run(copy).await
}

/// Returns the change of the current `files` by the merges that are still valid. The change also
/// removes delete files without data files.
pub(crate) async fn replacement(files: &SnapshotFiles, merges: Vec<MergedFile>) -> Result<TableChange, TableError> {
    let inputs = merges.iter().flat_map(|merge| &merge.inputs);
    let mut current = BTreeMap::from_iter(inputs.clone().map(|(live, _)| (live.entry.file.path.clone(), None)));
    let mut listing = files.list(Vec::new()).await?;
    listing.may_skip_before(inputs.map(|(live, _)| live.entry.sequence_number).min().unwrap_or(i64::MAX));
    while let Some(live) = listing.next().await? {
        if let Some(slot) = current.get_mut(&live.entry.file.path) {
            *slot = Some(live);
        }
    }
    let (operation, removed) = (SnapshotOperation::Replace, listing.into_dangling());
    let mut change = TableChange { operation, removed, ..TableChange::default() };
    for MergedFile { inputs, output } in merges {
        let now = Vec::from_iter(inputs.iter().map(|(live, _)| current.remove(&live.entry.file.path).flatten()));
        let Some(deleted) = carry_deletes(files, inputs, &now).await? else { continue };
        if let Some(output) = output.filter(|output| deleted.count() < output.record_count) {
            if deleted.count() > 0 && !rt::planted!("lose the deletes that arrive during a merge") {
                rt::rare!("tables: rows were deleted during their merge");
                change.added.push(files.write_deletes(&output, deleted).await?);
            }
            change.added.push(output);
        }
        change
            .removed
            .extend(now.into_iter().flatten().flat_map(|live| live.own_deletes.into_iter().chain([live.entry])));
    }
    // Iceberg's rule for this operation is that it adds no more rows than it removes.
    let rows = |file: &DataFile| if file.has_deletes() { 0 } else { file.record_count };
    if change.added.iter().map(rows).sum::<u64>() > change.removed.iter().map(|entry| rows(&entry.file)).sum() {
        change.operation = SnapshotOperation::Overwrite;
    }
    Ok(change)
}

/// Returns the rows of the output that its `inputs` have lost since the copy. An input that has
/// left the table has lost all rows, whether they were deleted or have moved to another file.
///
/// Returns `None` if the output cannot stand for the inputs as they are `now`.
async fn carry_deletes(
    files: &SnapshotFiles,
    inputs: Vec<(LiveDataFile, RowPositions)>,
    now: &[Option<LiveDataFile>],
) -> Result<Option<RowPositions>, TableError> {
    let (mut carried, mut end) = (RowPositions::default(), 0);
    for ((before, omitted), now) in inputs.into_iter().zip(now) {
        let (start, rows) = (end, before.entry.file.record_count);
        end += rows - omitted.count();
        let deleted = match now {
            Some(now) if now.has_equality_deletes => return Ok(None),
            Some(now) if now.deletes() == before.deletes() => continue,
            Some(now) => Some(files.deleted(now).await?),
            None => None,
        };
        let carry = move || {
            let is_deleted = |row| deleted.as_ref().is_none_or(|deleted| deleted.contains(row));
            let copied = (0..rows).filter(|row| !omitted.contains(*row)).zip(start..);
            copied.filter(|(row, _)| is_deleted(*row)).for_each(|(_, position)| carried.insert(position));
            // A rollback may have brought back rows that the output lacks.
            omitted.iter().all(is_deleted).then_some(carried)
        };
        let Some(extended) = files.pool.run(carry).await else { return Ok(None) };
        carried = extended;
    }
    Ok(Some(carried))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiny_files_of_the_brokers_share_a_job() {
        const OWN: &str = "0000000001234-00000000000000ff-0000abcd.parquet";
        let file = |path: &str| {
            LiveDataFile::uncommitted(DataFile { path: path.into(), size_bytes: 4096, ..DataFile::default() })
        };
        assert_eq!(batch_length(&[OWN; 100].map(file)), 64);
        assert_eq!(batch_length(&[OWN, "foreign.parquet", OWN].map(file)), 1);
    }
}
