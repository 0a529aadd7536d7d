//! Tables in a simulated store, without a catalog, so that a test decides the order of all commits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ailurus_columns::mapping::{TableLayout, TopicRecord};
use ailurus_columns::{ParquetWriter, TableCell, position_delete_fields};
use ailurus_iceberg::{
    DataFile, Datum, FileContent, PartitionSpec, Partitioning, SnapshotChange, SnapshotOperation, TableCommit,
    TableMetadata, TableSchema,
};
use ailurus_rt::sim::{Sim, SimConfig, with_store};
use ailurus_rt::{self as rt, ObjectStore};
use bytes::Bytes;

use super::current::replace_rows;
use super::files::{LiveDataFile, SnapshotFiles};
use super::merge::{MergeRound, rewrite};
use super::repair::add_present;
use super::retry::{RetriedRows, plan_move};
use super::selection::{id_of, identity_fields};
use crate::convert::writer::RowWriter;
use crate::digests::UNUSED_TIME_MAX;
use crate::maintenance::write_snapshot;
use crate::pool::WorkPool;
use crate::store::TableStore;
use crate::table::TableChange;

const MEMORY_BYTES: usize = 8 << 20;

fn run(test: impl AsyncFnOnce() + 'static) {
    Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(async move || test().await).finished();
}

/// Returns an empty main table and an empty table of rejected records.
fn tables(partitioning: &str) -> [SnapshotFiles; 2] {
    let (store, pool) = (TableStore::new(ObjectStore::simulated(), "s3://lake"), WorkPool::new(MEMORY_BYTES as u64));
    [(TableLayout::Raw, partitioning), (TableLayout::Rejected, "")].map(|(layout, partitioning)| {
        let spec = Partitioning::parse(partitioning).unwrap().bind(&layout.schema(), &[]).unwrap();
        let metadata = TableMetadata::new(
            rt::random_u64().to_string(),
            "s3://lake/t".into(),
            layout.schema(),
            spec,
            BTreeMap::new(),
            0,
        );
        SnapshotFiles { store: store.clone(), pool: pool.clone(), metadata: Arc::new(metadata) }
    })
}

/// Gives the tables the empty cache of a new committer.
fn forget_digests([main, rejected]: &mut [SnapshotFiles; 2]) {
    main.pool = WorkPool::new(MEMORY_BYTES as u64);
    rejected.pool = main.pool.clone();
}

/// Returns records from `first` on. `a=1` has a value, `a=?` is rejected, and `a` is a tombstone.
fn records(first: i64, text: &str) -> Vec<TopicRecord> {
    let bytes = |text: &str| (!text.is_empty()).then(|| Bytes::from(text.to_owned()));
    let record = |(word, offset): (&str, i64)| {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        TopicRecord { partition: 0, offset, timestamp: 0, key: bytes(key), value: bytes(value), headers: Vec::new() }
    };
    text.split(' ').zip(first..).map(record).collect()
}

fn is_rejected(record: &TopicRecord) -> bool {
    record.value.as_deref() == Some(b"?")
}

async fn translate([main, rejected]: &[SnapshotFiles; 2], records: &[TopicRecord]) -> [Vec<DataFile>; 2] {
    let [mut good, mut bad] = [(TableLayout::Raw, &main.metadata), (TableLayout::Rejected, &rejected.metadata)]
        .map(|(layout, table)| RowWriter::new(layout, table.schema(), table.spec(), MEMORY_BYTES).unwrap());
    for record in records {
        match is_rejected(record) {
            true => bad.mapper.append_rejected(record, "", &mut bad.writer).unwrap(),
            false => good.mapper.append(record, &mut good.writer).unwrap(),
        };
    }
    let store = async |rows: RowWriter| rows.store(&main.store, &main.pool, &main.metadata.location).await.unwrap();
    [store(good).await, store(bad).await]
}

async fn commit(table: &mut SnapshotFiles, TableChange { operation, added, removed, .. }: TableChange) {
    let change = SnapshotChange { operation, added, removed, ..SnapshotChange::default() };
    let snapshot = write_snapshot(&table.store, &table.pool, &table.metadata, change, true).await.unwrap();
    let mut commit = TableCommit::based_on(&table.metadata);
    commit.add_snapshot(&table.metadata, snapshot);
    table.metadata = Arc::new(commit.apply(&table.metadata, None, rt::unix_ms()).unwrap());
}

async fn add(table: &mut SnapshotFiles, added: Vec<DataFile>) {
    commit(table, TableChange { operation: SnapshotOperation::Overwrite, added, ..TableChange::default() }).await;
}

/// Appends records with memory for only three keys at a time.
async fn upsert(tables: &mut [SnapshotFiles; 2], records: &[TopicRecord]) {
    upsert_within(tables, records, 400).await;
}

async fn upsert_within(tables: &mut [SnapshotFiles; 2], records: &[TopicRecord], memory_bytes: u64) {
    let changes = replace_rows(tables, translate(tables, records).await, &[], memory_bytes).await.unwrap();
    for (table, change) in [0, 1, 1].into_iter().zip(changes) {
        commit(&mut tables[table], change).await;
    }
}

async fn live_files(table: &SnapshotFiles) -> Vec<LiveDataFile> {
    let (mut listing, mut files) = (table.list(Vec::new()).await.unwrap(), Vec::new());
    while let Some(live) = listing.next().await.unwrap() {
        files.push(live);
    }
    files
}

async fn offsets(table: &SnapshotFiles) -> Vec<i64> {
    let mut offsets = Vec::new();
    for live in live_files(table).await {
        let mut scan = table.scan(&live.entry.file, &identity_fields(table.metadata.schema()).unwrap()).await.unwrap();
        let read = scan.fold((offsets, table.deleted(&live).await.unwrap()), |(offsets, deleted), position, cells| {
            offsets.extend(id_of(cells).filter(|_| !deleted.contains(position)).map(|(_, offset)| offset));
            Ok(true)
        });
        offsets = read.await.unwrap().0;
    }
    offsets.sort_unstable();
    offsets
}

fn file_counts(table: &SnapshotFiles) -> [u64; 2] {
    ["total-data-files", "total-delete-files"]
        .map(|name| table.metadata.current_snapshot().unwrap().total(name).unwrap())
}

async fn copy_all(table: &SnapshotFiles) -> Vec<rewrite::MergedFile> {
    vec![rewrite::copy(table, live_files(table).await, MEMORY_BYTES).await.unwrap()]
}

async fn plan_merges(table: &SnapshotFiles) -> Vec<rewrite::MergedFile> {
    let mut failed = BTreeMap::new();
    let round = MergeRound::run(table, &(0, Vec::new()), 1 << 20, Duration::MAX, &mut failed).await.unwrap();
    assert!(failed.is_empty());
    assert_eq!((round.failure, round.next), (None, None));
    round.merges
}

async fn commit_merges(table: &mut SnapshotFiles, merges: Vec<rewrite::MergedFile>) {
    let change = rewrite::replacement(table, merges).await.unwrap();
    commit(table, change).await;
}

#[test]
fn random_records_and_overlapping_merges_leave_the_newest_record_of_each_key() {
    run(async || {
        let (mut tables, mut newest) = (tables("value"), BTreeMap::new());
        let (mut pending, mut merged) = (VecDeque::new(), 0);
        for round in 0..40 {
            let word = |_| {
                format!("k{}{}", rt::random_u64() % 20, ["", "=?", "=1", "=1", "=2"][rt::random_u64() as usize % 5])
            };
            let mut batch = records(10 * round, &Vec::from_iter((0..10).map(word)).join(" "));
            batch.iter_mut().for_each(|record| record.partition = (rt::random_u64() % 2) as i32);
            if round % 10 == 9 {
                forget_digests(&mut tables);
            }
            upsert(&mut tables, &batch).await;
            newest.extend(batch.into_iter().map(|record| ((record.partition, record.key.clone()), record)));
            for (table, has_rejected) in tables.iter_mut().zip([false, true]) {
                // Each merge is committed two rounds late, after another one with the same inputs.
                pending.push_back(plan_merges(table).await);
                if round >= 2 {
                    merged += pending[0].len();
                    commit_merges(table, pending.pop_front().unwrap()).await;
                }
                let rows = newest.values().filter(|it| it.value.is_some() && is_rejected(it) == has_rejected);
                let mut expected = Vec::from_iter(rows.map(|record| record.offset));
                expected.sort_unstable();
                assert_eq!(offsets(table).await, expected, "round {round}");
                assert!(live_files(table).await.iter().all(|live| live.deletes().len() <= 1));
            }
        }
        assert!(merged > 10, "{merged} merges");
    });
}

#[test]
fn rows_without_a_key_stay_and_a_file_without_rows_leaves() {
    run(async || {
        let mut tables = tables("");
        for (first, text) in [(0, "=1 =2"), (2, "a=1 a=2 b=1"), (5, "a b c")] {
            upsert(&mut tables, &records(first, text)).await;
        }
        assert_eq!((offsets(&tables[0]).await, file_counts(&tables[0])), (vec![0, 1], [1, 0]));
    });
}

#[test]
fn a_file_is_not_read_for_keys_or_partitions_outside_of_its_bounds() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &records(0, "k=1 m=1")).await;
        forget_digests(&mut tables);
        with_store(|store| store.objects().retain(|name, _| !name.ends_with(".parquet")));
        for (partition, text, is_read) in [(0, "a z", false), (1, "k", false), (0, "k", true), (0, "m", true)] {
            let batch = Vec::from_iter(records(2, text).into_iter().map(|record| TopicRecord { partition, ..record }));
            assert_eq!(replace_rows(&tables, translate(&tables, &batch).await, &[], 400).await.is_err(), is_read);
        }
    });
}

/// Appends 100 new keys that are spread over the bounds of all files.
async fn insert_spread(tables: &mut [SnapshotFiles; 2], round: i64) {
    let text = Vec::from_iter((0..100).map(|key| format!("{key}-{round}=1"))).join(" ");
    upsert_within(tables, &records(100 * round, &text), MEMORY_BYTES as u64).await;
}

/// Returns the number of data files that a search for an absent key reads.
async fn files_read(tables: &[SnapshotFiles; 2]) -> u64 {
    let gets_for = async |text| {
        let before = with_store(|store| store.counts().gets);
        replace_rows(tables, translate(tables, &records(1 << 20, text)).await, &[], 400).await.unwrap();
        with_store(|store| store.counts().gets) - before
    };
    // The second key is outside of all bounds.
    gets_for("5=1").await - gets_for("z=1").await
}

#[test]
fn neither_a_backfill_nor_spread_updates_read_a_committed_data_file() {
    run(async || {
        let (mut tables, mut hidden) = (tables(""), Vec::new());
        for round in 0..20 {
            insert_spread(&mut tables, round).await;
            with_store(|store| hidden.extend(store.objects().extract_if(.., |name, _| name.ends_with(".parquet"))));
        }
        let text = Vec::from_iter((0..20).map(|round| format!("7-{round}=2"))).join(" ");
        upsert(&mut tables, &records(2000, &text)).await;
        with_store(|store| store.objects().extend(hidden));
        assert_eq!(offsets(&tables[0]).await, Vec::from_iter((0..2020).filter(|it| it % 100 != 7 || *it >= 2000)));
        forget_digests(&mut tables);
        assert_eq!([files_read(&tables).await, files_read(&tables).await], [20, 0]);
    });
}

#[test]
fn a_full_cache_keeps_its_files_until_they_are_merged_or_unused() {
    run(async || {
        // The cache has room for four files of 100 rows, or for one of 600.
        let (mut first, mut second, pool) = (tables(""), tables(""), WorkPool::new(8 * 12_000));
        for tables in [&mut first, &mut second] {
            tables[0].pool = pool.clone();
            for round in 0..6 {
                insert_spread(tables, round).await;
            }
        }
        let three_searches = async |it: &[_; 2]| [files_read(it).await, files_read(it).await, files_read(it).await];
        assert_eq!(three_searches(&first).await, [2, 2, 2]);
        let merges = copy_all(&first[0]).await;
        commit_merges(&mut first[0], merges).await;
        assert_eq!(three_searches(&first).await, [1, 1, 0]);
        assert_eq!(three_searches(&second).await, [6, 6, 6]);
        rt::sleep(UNUSED_TIME_MAX).await;
        assert_eq!(three_searches(&second).await, [6, 6, 2]);
    });
}

#[test]
fn a_replayed_record_replaces_only_the_older_rows_of_a_cached_file() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &[records(1, "a=1"), records(4, "b=1 c=1")].concat()).await;
        upsert(&mut tables, &records(0, "c=?")).await;
        upsert(&mut tables, &records(2, "a=? b=?")).await;
        assert_eq!(offsets(&tables[0]).await, [4, 5]);
    });
}

#[test]
fn deletes_of_another_engine_are_respected_and_leave_with_their_data_files() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &records(0, "a=1 b=1 c=1")).await;
        upsert(&mut tables, &records(3, "d=1 e=1")).await;
        let schema = TableSchema::new(position_delete_fields());
        let mut writer = ParquetWriter::new(&schema, &PartitionSpec::default(), MEMORY_BYTES).unwrap();
        for live in live_files(&tables[0]).await {
            writer.append(&[Datum::String(live.entry.file.path), Datum::Long(0)].map(TableCell::Value)).unwrap();
        }
        let file = tables[0].write(writer.finish().unwrap().remove(0)).await.unwrap();
        let added = vec![DataFile { content: FileContent::PositionDeletes, columns: Vec::new(), ..file }];
        add(&mut tables[0], added).await;
        upsert(&mut tables, &records(5, "a=2 b e")).await;
        commit_merges(&mut tables[0], Vec::new()).await;
        assert_eq!((offsets(&tables[0]).await, file_counts(&tables[0])), (vec![2, 5], [2, 3]));
        for merges in [copy_all(&tables[0]).await, Vec::new()] {
            commit_merges(&mut tables[0], merges).await;
        }
        assert_eq!((offsets(&tables[0]).await, file_counts(&tables[0])), (vec![2, 5], [1, 0]));
    });
}

#[test]
fn a_merge_is_dropped_after_a_rollback_or_equality_deletes() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &records(0, "a=1 b=1")).await;
        let rolled_back = tables[0].clone();
        upsert(&mut tables, &records(2, "a")).await;
        let mut with_equality = tables[0].clone();
        let added =
            vec![DataFile { content: FileContent::EqualityDeletes, equality_ids: vec![1], ..DataFile::default() }];
        add(&mut with_equality, added).await;
        for (table, is_dropped) in [(&rolled_back, true), (&with_equality, true), (&tables[0], false)] {
            let change = rewrite::replacement(table, copy_all(&tables[0]).await).await.unwrap();
            assert_eq!([change.added.is_empty(), change.removed.is_empty()], [is_dropped; 2]);
        }
    });
}

#[test]
fn a_damaged_file_does_not_keep_the_other_ones_from_being_merged() {
    run(async || {
        let (mut tables, mut failed) = (tables(""), BTreeMap::new());
        for offset in 0..10 {
            let [added, _] = translate(&tables, &records(offset, "a=1")).await;
            add(&mut tables[0], added).await;
        }
        let damaged = live_files(&tables[0]).await.remove(4).entry.file;
        let name = tables[0].store.name_of(&damaged.path).unwrap();
        with_store(|store| store.objects().insert(name, vec![0; damaged.size_bytes as usize].into()));
        for _ in 0..2 {
            let round = MergeRound::run(&tables[0], &(0, Vec::new()), 1 << 20, Duration::MAX, &mut failed).await;
            commit_merges(&mut tables[0], round.unwrap().merges).await;
        }
        assert_eq!((Vec::from_iter(failed.into_keys()), file_counts(&tables[0])), (vec![damaged.path], [2, 0]));
    });
}

#[test]
fn rounds_that_reach_their_limits_cover_all_table_partitions() {
    run(async || {
        let mut tables = tables("key");
        let text = Vec::from_iter((0..32).map(|key| format!("{key}=1"))).join(" ");
        for round in 0..9 {
            let [added, _] = translate(&tables, &records(32 * round, &text)).await;
            add(&mut tables[0], added).await;
        }
        let (mut next, mut merged) = (Some((0, Vec::new())), Vec::new());
        for time_max in [Duration::ZERO, Duration::MAX, Duration::MAX] {
            let round =
                MergeRound::run(&tables[0], &next.unwrap(), 1 << 20, time_max, &mut BTreeMap::new()).await.unwrap();
            merged.push(round.merges.len());
            next = round.next;
        }
        assert_eq!((merged, next), (vec![1, 28, 3], None));
    });
}

#[test]
fn a_retry_adds_no_record_twice_and_none_that_was_replaced_during_its_conversion() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &records(0, "a=? b=? c=? d=?")).await;
        upsert(&mut tables, &records(4, "a=2 b")).await;
        for _ in 0..2 {
            let [files, _] = translate(&tables, &records(0, "a=1 b=1 c=1 d")).await;
            let ids = || (0..4).map(|offset| (0, offset)).collect();
            let (change, _) =
                plan_move(&tables, RetriedRows { tried: ids(), converted: ids(), files }, true).await.unwrap();
            commit(&mut tables[0], change).await;
            assert_eq!(offsets(&tables[0]).await, [2, 4]);
        }
    });
}

#[test]
fn a_replay_finds_the_rows_of_the_main_table_with_any_memory() {
    run(async || {
        let mut tables = tables("");
        upsert(&mut tables, &records(0, "a=1 b=? c=1 d=? e=1")).await;
        let [_, replayed] = translate(&tables, &records(0, "a=? b=? c=? d=? e=?")).await;
        for bytes in [0, 256, MEMORY_BYTES] {
            let found = add_present(&tables[0], &tables[1], &replayed[0], Default::default(), bytes).await.unwrap();
            assert_eq!(Vec::from_iter((0..5).filter(|position| found.contains(*position))), [0, 2, 4]);
        }
    });
}
