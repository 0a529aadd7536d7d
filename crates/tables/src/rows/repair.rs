//! The changes by which the table of rejected records follows the main one after a rollback.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use ailurus_columns::ParquetWriter;
use ailurus_iceberg::DataFile;

use super::current::deletion_of;
use super::files::{RowPositions, SnapshotFiles};
use super::retry::find_live;
use super::selection::{RowSelection, id_of, identity_fields};
use crate::error::TableError;
use crate::table::{Table, TableChange, TableVersion};

/// The memory of a copy. A file of rejected records was written with an eighth of it at most.
const COPY_BYTES: u64 = 64 << 20;
/// The memory of a record while it is searched in the main table.
const SEARCHED_BYTES: usize = 128;

/// Returns the change that deletes the rows with some partitions and offsets from `base`.
pub(crate) async fn deletion_of_ranges(
    table: &Table,
    base: &TableVersion,
    ranges: Vec<(i64, Range<i64>)>,
) -> Result<TableChange, TableError> {
    if ranges.is_empty() {
        return Ok(TableChange::default());
    }
    let mut by_partition = BTreeMap::<_, Vec<_>>::new();
    ranges.into_iter().for_each(|(partition, offsets)| by_partition.entry(partition).or_default().push(offsets));
    deletion_of(&SnapshotFiles::of(table, base), &Arc::new(RowSelection::Ranges(by_partition))).await
}

/// Returns new files with the records of which the `main` table has no row in its version `base`.
/// `added` has the uncommitted data files and delete files of the `rejected` table.
pub(crate) async fn copy_missing(
    main: &Table,
    base: &TableVersion,
    rejected: &Table,
    added: &[DataFile],
) -> Result<Vec<DataFile>, TableError> {
    let (main, rejected) = (SnapshotFiles::of(main, base), SnapshotFiles::of(rejected, &*rejected.current().await?));
    let mut copies = Vec::new();
    for file in added.iter().filter(|file| !file.has_deletes()) {
        // The turns of other tables get the memory between two files.
        let memory = main.pool.reserve_in_turn(COPY_BYTES).await;
        let (metadata, bytes) = (rejected.metadata.clone(), memory.count() as usize);
        let deletes = added.iter().filter(|it| it.referenced_data_file.as_ref() == Some(&file.path)).collect();
        let omitted = add_present(&main, &rejected, file, rejected.deleted_by(file, deletes).await?, bytes).await?;
        let writer = main.pool.run(move || ParquetWriter::new(metadata.schema(), metadata.spec(), bytes)).await?;
        let mut scan = rejected.scan(file, &rejected.metadata.schema().fields).await?;
        let read = scan.fold((writer, omitted), |(writer, omitted), position, cells| {
            if !omitted.contains(position) {
                writer.append(cells)?;
            }
            Ok(true)
        });
        let (writer, _) = read.await?;
        for encoded in main.pool.run(move || writer.finish()).await? {
            copies.push(rejected.write(encoded).await?);
        }
    }
    Ok(copies)
}

/// Adds the rows of a `file` of rejected records to `positions` if the main table has them.
pub(super) async fn add_present(
    main: &SnapshotFiles,
    rejected: &SnapshotFiles,
    file: &DataFile,
    mut positions: RowPositions,
    bytes_max: usize,
) -> Result<RowPositions, TableError> {
    let mut scan = rejected.scan(file, &identity_fields(rejected.metadata.schema())?[..2]).await?;
    while !scan.is_done() {
        let read = scan.fold((BTreeSet::new(), Vec::new(), bytes_max), |(ids, rows, bytes_max), position, cells| {
            ids.extend(id_of(cells));
            rows.extend(id_of(cells).map(|id| (id, position)));
            Ok(rows.len() * SEARCHED_BYTES < *bytes_max)
        });
        let (ids, rows, _) = read.await?;
        let present = find_live(main, &Arc::new(RowSelection::Records(ids))).await?;
        let add = move || {
            rows.iter().filter(|(id, _)| present.contains(id)).for_each(|(_, position)| positions.insert(*position));
            positions
        };
        positions = main.pool.run(add).await;
    }
    Ok(positions)
}
