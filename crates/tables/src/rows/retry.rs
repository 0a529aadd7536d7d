//! Converts rejected records again, and moves them to the main table exactly once.
//!
//! The request is a mark of the table of rejected records, so any later committer continues it. A
//! portion of records is first added to the main table, and then deleted from the other one. The
//! first step leaves out each record that the main table has, so it can be repeated after a kill.
//! Both commits record the move, so that the committer notices if a rollback undoes one of them.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use ailurus_columns::mapping::{MappedRecord, TopicRecord};
use ailurus_iceberg::DataFile;
use ailurus_rt as rt;
use bytes::Bytes;

use super::current::{KeyPortions, begin_aligned, deletion_of, has_replaced_rows, is_current};
use super::deletions::RowDeletions;
use super::files::SnapshotFiles;
use super::selection::{RowId, RowSelection, id_of, identity_fields};
use crate::convert::schemas::RecordSchemas;
use crate::convert::writer::RowWriter;
use crate::error::TableError;
use crate::progress::{Revisions, TableProgress};
use crate::table::{Table, TableChange, TableTurn, TableVersion};

/// The mark of a requested retry. Its value is random, so that a request during a retry repeats it.
const RETRY_MARK: &str = "retry";
/// The memory of a retry. The records of a portion and their rows take a quarter each.
const RETRY_BYTES: u64 = 64 << 20;
/// The memory of a record or a header besides its bytes, including the sets of ids.
const OVERHEAD_BYTES: usize = 384;

/// Rejected records that are converted together.
#[derive(Default)]
struct RetryPortion {
    records: BTreeMap<RowId, TopicRecord>,
    bytes: usize,
}

/// The files of the main table for some rejected records.
#[derive(Default)]
pub(super) struct RetriedRows {
    pub tried: BTreeSet<RowId>,
    /// The records that have a row in `files`.
    pub converted: BTreeSet<RowId>,
    pub files: Vec<DataFile>,
}

/// Stores the request to convert all records of the `rejected` table again.
pub(crate) async fn request_retry(rejected: &Table) -> Result<(), TableError> {
    rejected.begin().await?.commit(retry_request()).await
}

/// Returns the change that requests a retry.
pub(crate) fn retry_request() -> TableChange {
    TableChange { marks: [(RETRY_MARK, Some(format!("{:016x}", rt::random_u64())))].into(), ..TableChange::default() }
}

pub(crate) fn is_retrying(rejected: &TableVersion) -> bool {
    rejected.progress.marks.contains_key(RETRY_MARK)
}

/// Tries each rejected record once, and removes the request.
pub(super) async fn run(main: &Table, rejected: &Table, schemas: &mut RecordSchemas) -> Result<(), TableError> {
    let request = rejected.current().await?.progress.marks.get(RETRY_MARK).cloned();
    let files = Box::pin(begin(main, rejected)).await?;
    let (fields, mut listing) = (TopicRecord::fields(files.metadata.schema())?, files.list(Vec::new()).await?);
    let mut memory = main.pool.reserve(RETRY_BYTES).await;
    let (mut portion, bytes_max) = (RetryPortion::default(), memory.count() as usize / 4);
    while let Some(live) = listing.next().await? {
        let (mut deleted, mut scan) = (files.deleted(&live).await?, files.scan(&live.entry.file, &fields).await?);
        while !scan.is_done() {
            let read = scan.fold((portion, deleted, bytes_max), |(portion, deleted, bytes_max), position, cells| {
                if !deleted.contains(position) {
                    portion.insert(TopicRecord::of_cells(cells)?);
                }
                Ok(portion.bytes < *bytes_max)
            });
            (portion, deleted, _) = read.await?;
            if portion.bytes >= bytes_max {
                Box::pin(move_portion(main, rejected, schemas, take(&mut portion), bytes_max)).await?;
                // Merges get the memory between two portions.
                drop(memory);
                memory = main.pool.reserve(RETRY_BYTES).await;
            }
        }
    }
    Box::pin(move_portion(main, rejected, schemas, portion, bytes_max)).await?;
    let turn = rejected.begin().await?;
    if turn.loaded().progress.marks.get(RETRY_MARK) != request.as_ref() {
        return Ok(());
    }
    turn.commit(TableChange { marks: [(RETRY_MARK, None)].into(), ..TableChange::default() }).await
}

/// Returns the rejected records. Their table takes over the moves of which it lacks the deletions,
/// because this retry completes them.
async fn begin(main: &Table, rejected: &Table) -> Result<SnapshotFiles, TableError> {
    let (main_turn, files) = begin_aligned(main, rejected).await?;
    let (moves, turn) = (main_turn.loaded().progress.retried.clone(), rejected.begin().await?);
    if turn.loaded().progress.retried.time() < moves.time() {
        commit_moves(turn, TableChange::default(), moves).await?;
    }
    Ok(files)
}

impl RetryPortion {
    fn insert(&mut self, record: TopicRecord) {
        // A row without a value stands for a record that could not be read, not for a tombstone.
        let Some(value) = &record.value else { return };
        let size = |first: &Bytes, second: &Option<Bytes>| {
            OVERHEAD_BYTES + first.len() + second.as_ref().map_or(0, Bytes::len)
        };
        self.bytes +=
            size(value, &record.key) + record.headers.iter().map(|(name, value)| size(name, value)).sum::<usize>();
        self.records.insert((record.partition.into(), record.offset), record);
    }

    /// Converts records until the writer is full. Returns the need of a record that must wait.
    fn convert(&mut self, rows: &mut RowWriter, retried: &mut RetriedRows) -> Result<Option<MappedRecord>, TableError> {
        while !rows.writer.is_full()
            && let Some(next) = self.records.first_entry()
        {
            match rows.mapper.append(next.get(), &mut rows.writer)? {
                MappedRecord::Written => _ = retried.converted.insert(*next.key()),
                MappedRecord::Rejected(_) => {}
                need => return Ok(Some(need)),
            }
            retried.tried.insert(next.remove_entry().0);
        }
        Ok(None)
    }
}

async fn move_portion(
    main: &Table,
    rejected: &Table,
    schemas: &mut RecordSchemas,
    mut portion: RetryPortion,
    bytes_max: usize,
) -> Result<(), TableError> {
    while !portion.records.is_empty() {
        let metadata = main.current().await?.metadata.clone();
        let (layout, shape, mut retried) = (main.layout, metadata.clone(), RetriedRows::default());
        let mut rows = main.pool.run(move || RowWriter::new(layout, shape.schema(), shape.spec(), bytes_max)).await?;
        let mut found = None;
        loop {
            let convert = move || {
                if let Some((key, schema)) = found {
                    rows.mapper.add_schema(key, schema);
                }
                (portion.convert(&mut rows, &mut retried), portion, rows, retried)
            };
            let need;
            (need, portion, rows, retried) = main.pool.run(convert).await;
            match need? {
                Some(MappedRecord::NeedsSchema(key)) => found = Some((key, schemas.find(&main.config(), key).await?)),
                Some(MappedRecord::NeedsColumns(wanted)) => break main.begin().await?.evolve(wanted).await?,
                _ => break,
            }
        }
        if !retried.tried.is_empty() {
            retried.files = rows.store(&main.store, &main.pool, &metadata.location).await?;
            Box::pin(commit(main, rejected, retried)).await?;
        } else if main.current().await?.metadata.current_schema_id == metadata.current_schema_id {
            return Err(TableError::Unavailable("the table has not got the columns of a rejected record".to_owned()));
        }
    }
    Ok(())
}

async fn commit(main: &Table, rejected: &Table, retried: RetriedRows) -> Result<(), TableError> {
    let (turn, rejected_files) = begin_aligned(main, rejected).await?;
    let before = turn.loaded().progress.retried.clone();
    if has_replaced_rows(main, &turn.loaded()) || rejected.current().await?.progress.retried != before {
        return Err(TableError::Conflict);
    }
    let files = [SnapshotFiles::of(main, &turn.loaded()), rejected_files];
    let (change, moved) = plan_move(&files, retried, is_current(&turn.loaded())).await?;
    if moved.is_empty() {
        return Ok(());
    }
    let mut moves = before.clone();
    moves.add(moved.iter().copied(), rt::unix_ms());
    commit_moves(turn, change, moves.clone()).await?;
    let turn = rejected.begin().await?;
    if turn.loaded().progress.retried != before {
        return Err(TableError::Conflict);
    }
    let moved = Arc::new(RowSelection::Records(moved));
    let change = deletion_of(&SnapshotFiles::of(rejected, &turn.loaded()), &moved).await?;
    commit_moves(turn, change, moves).await
}

async fn commit_moves(turn: TableTurn<'_>, change: TableChange, retried: Revisions) -> Result<(), TableError> {
    let progress = Some(TableProgress { retried, ..turn.loaded().progress.clone() });
    turn.commit(TableChange { progress, ..change }).await
}

/// Returns the change of the main table, and the rejected records that it has afterwards. Records
/// that are no longer rejected are left out, because a newer record has replaced them.
pub(super) async fn plan_move(
    [main, rejected]: &[SnapshotFiles; 2],
    RetriedRows { tried, converted, files }: RetriedRows,
    has_current_rows: bool,
) -> Result<(TableChange, BTreeSet<RowId>), TableError> {
    let tried = Arc::new(RowSelection::Records(tried));
    let (present, waiting) = (find_live(main, &tried).await?, find_live(rejected, &tried).await?);
    let compare = move || {
        let surplus = converted.iter().filter(|id| present.contains(id) || !waiting.contains(id)).copied().collect();
        (Arc::new(RowSelection::Records(surplus)), &present | &converted)
    };
    let (surplus, moved) = main.pool.run(compare).await;
    let mut deletions = RowDeletions::new(main)?;
    deletions.delete_added(&files, &surplus).await?;
    // A value can turn out to be a tombstone, as Debezium's delete events do.
    let mut keys = KeyPortions::new(&[(main, &files)]);
    while has_current_rows && let Some(tombstones) = keys.next(RETRY_BYTES).await? {
        deletions.delete_added(&files, &tombstones).await?;
    }
    Ok((deletions.finish(files), moved))
}

/// Returns the selected records whose rows are not deleted.
pub(super) async fn find_live(
    files: &SnapshotFiles,
    selection: &Arc<RowSelection>,
) -> Result<BTreeSet<RowId>, TableError> {
    let fields = &identity_fields(files.metadata.schema())?[..2];
    let mut listing = files.list(fields.iter().map(|field| field.id).collect()).await?;
    let mut found = BTreeSet::new();
    while let Some(live) = listing.next().await? {
        if selection.may_be_in(&live.entry.file, fields) {
            let state = (found, files.deleted(&live).await?, selection.clone());
            let mut scan = files.scan(&live.entry.file, fields).await?;
            let read = scan.fold(state, |(found, deleted, selection), position, cells| {
                found.extend(id_of(cells).filter(|_| !deleted.contains(position) && selection.contains(cells)));
                Ok(true)
            });
            found = read.await?.0;
        }
    }
    Ok(found)
}
