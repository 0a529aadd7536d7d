//! Another engine, which maintains and changes the tables in the external catalog.
//!
//! Each of its actions takes no time, so it wins every race with the brokers.

use std::rc::Rc;

use ailurus_columns::ParquetWriter;
use ailurus_iceberg::{
    ColumnType, DataFile, MAIN_BRANCH, PrimitiveType, SnapshotBuilder, SnapshotChange, SnapshotOperation, SnapshotRef,
    TableCommit, TableField, TableMetadata, TableSnapshot, TableUpdate,
};
use ailurus_rt as rt;
use sim_server::table::{Objects, TableReader, object_name};

use super::board::{Phase, TablesBoard};
use super::catalog;
use super::history::{Author, PROGRESS, SeenVersion, TableHistory};
use crate::actor::{any, pause};
use crate::attempt::Attempt;

/// The name of the engine's column, property and tag, and a part of the names of its files.
pub(super) const FOREIGN: &str = "foreign";

/// Changes random tables, mostly the main ones, until the run is calm.
pub(super) async fn run(board: Rc<TablesBoard>) {
    while board.phase.get() != Phase::Calm {
        if let Some(event) = act(&board, &mut board.tables[*any(&[0, 0, 0, 1, 1, 1, 2, 3])].borrow_mut()) {
            board.note(event);
        }
        pause(1400).await;
    }
}

/// Performs a random action if the table allows it, and returns its name.
fn act(board: &TablesBoard, table: &mut TableHistory) -> Option<&'static str> {
    let base = table.versions.last().filter(|version| version.failure.is_none())?.clone();
    let (metadata, current) = (&base.metadata, base.snapshot_id()?);
    match rt::random_below(10) {
        0 | 1 => rewrite(table, &base).then_some("engine: rewrite"),
        2 => expire(table).then_some("engine: expiry"),
        3 => {
            (rewrite(table, &base) && expire(table)).then_some("engine: rewrite, and expiry of the brokers' snapshots")
        }
        4 => {
            change(table, Author::Engine, |commit| {
                commit.updates.push(TableUpdate::SetProperties([(FOREIGN.to_owned(), current.to_string())].into()));
                toggle_column(commit, metadata);
            });
            Some("engine: property set, and column added or dropped")
        }
        5 => {
            let reference = SnapshotRef { is_tag: true, ..SnapshotRef::branch(current) };
            change(table, Author::Engine, |it| {
                it.updates.push(TableUpdate::SetRef { name: FOREIGN.into(), reference })
            });
            Some("engine: tag")
        }
        _ => {
            // In a compacted topic, a retry beside such a rollback can restore a replaced record.
            let concerns_rejected = table.is_rejected || table.topic.has_schema && board.has_retried.get();
            let is_safe = table.topic.survives_rollback() && !(concerns_rejected && table.topic.is_compacted());
            let earlier: Vec<_> =
                metadata.ancestors(current).skip(1).filter(|it| it.summary.contains_key(PROGRESS)).collect();
            let reference = (is_safe && !earlier.is_empty()).then(|| SnapshotRef::branch(any(&earlier).id))?;
            change(table, Author::Rollback, |it| {
                it.updates.push(TableUpdate::SetRef { name: MAIN_BRANCH.into(), reference })
            });
            Some("engine: rollback")
        }
    }
}

fn change(table: &mut TableHistory, author: Author, fill: impl FnOnce(&mut TableCommit)) {
    let mut commit = TableCommit { requirements: Vec::new(), updates: Vec::new() };
    fill(&mut commit);
    catalog::commit(table, author, commit).expect("the engine's commit is valid");
}

/// Adds the engine's column, or drops it and thereby leaves a used id outside the schema.
fn toggle_column(commit: &mut TableCommit, metadata: &TableMetadata) {
    let mut schema = metadata.schema().clone();
    if schema.fields.extract_if(.., |field| field.name == FOREIGN).count() == 0 {
        let kind = ColumnType::Primitive(PrimitiveType::Long);
        schema.fields.push(TableField::optional(metadata.last_column_id + 1, FOREIGN, kind));
    }
    commit.set_schema(metadata, schema);
}

/// Replaces all data files. Returns false if there are none.
fn rewrite(table: &mut TableHistory, base: &SeenVersion) -> bool {
    if base.rows().next().is_none() {
        return false;
    }
    let snapshot = rt::sim::with_store(|store| write_snapshot(store.objects(), base));
    let snapshot = snapshot.unwrap_or_else(|error| panic!("violated: another engine can rewrite the table: {error}"));
    change(table, Author::Engine, |commit| commit.add_snapshot(&base.metadata, snapshot));
    true
}

/// Writes the rows in a random order. Like Spark, it may leave delete files that apply to nothing.
fn write_snapshot(objects: &mut Objects, base: &SeenVersion) -> Attempt<TableSnapshot> {
    let metadata = &base.metadata;
    let store = |objects: &mut Objects, folder, extension, bytes| {
        let uri = format!("{}/{folder}/{FOREIGN}-{}.{extension}", metadata.location, rt::random_u64());
        objects.insert(object_name(&uri).to_owned(), bytes);
        uri
    };
    let (mut writer, mut rows) =
        (ParquetWriter::new(metadata.schema(), metadata.spec(), 8 << 20)?, Vec::from_iter(base.rows()));
    rows.sort_by_cached_key(|_| rt::random_u64());
    rows.into_iter().try_for_each(|row| writer.append(&row.cells))?;
    let mut change = SnapshotChange { operation: SnapshotOperation::Replace, ..SnapshotChange::default() };
    for encoded in writer.finish()? {
        change.added.push(DataFile { path: store(objects, "data", "parquet", encoded.bytes()), ..encoded.file });
    }
    let removed = base.files.iter().filter(|it| !it.entry.file.has_deletes() || rt::random_below(2) == 0);
    change.removed = removed.map(|file| (*file.entry).clone()).collect();
    let manifests = TableReader::new(objects, metadata.clone()).manifests()?.to_vec();
    let mut builder = SnapshotBuilder::new(metadata.clone(), manifests, change, (rt::random_u64() >> 1) as i64, false);
    while let Some(inputs) = builder.next_inputs() {
        let contents: Vec<_> = inputs.iter().map(|input| objects[object_name(&input.path)].clone()).collect();
        if let Some(manifest) = builder.step(&contents)? {
            builder.stored_at(store(objects, "metadata", "avro", manifest.into()));
        }
    }
    let (snapshot, list) = builder.finish(rt::unix_ms())?;
    Ok(TableSnapshot { manifest_list: store(objects, "metadata", "avro", list.into()), ..snapshot })
}

/// Expires all snapshots without a reference, and deletes their files at once, as Spark does.
///
/// Returns false after a rollback that the brokers have not followed yet. The expiry could destroy
/// the only record of the offsets, for which a table stops.
fn expire(table: &mut TableHistory) -> bool {
    let mut steps = table.versions.windows(2).rev().filter(|pair| pair[0].snapshot_id() != pair[1].snapshot_id());
    if steps.find(|pair| pair[1].author != Author::Engine).is_some_and(|pair| pair[1].author == Author::Rollback) {
        return false;
    }
    let base = table.versions.len() - 1;
    let TableMetadata { snapshots, refs, .. } = &*table.versions[base].metadata;
    let expired = snapshots.iter().map(|it| it.id).filter(|id| refs.values().all(|it| it.snapshot_id != *id)).collect();
    change(table, Author::Engine, |commit| commit.updates.push(TableUpdate::RemoveSnapshots(expired)));
    for name in table.versions[base].reachable.difference(&table.versions[base + 1].reachable) {
        table.needed.remove(name);
        rt::sim::with_store(|store| store.objects().remove(name));
    }
    true
}
