//! Tests requirements, updates and expiry.

use serde_json::json;

use super::scratch::{ScratchTable, schema_of};
use crate::*;

const DAY_MS: i64 = 86_400_000;

/// Returns a table with the snapshots 1 to 10, one second apart.
fn history() -> ScratchTable {
    let mut table = ScratchTable::plain();
    (0..10).for_each(|_| table.append(Vec::new()));
    table
}

/// Expires snapshots, and returns the remaining ones.
fn expire(table: &mut ScratchTable, age_ms: i64, count_max: usize) -> Vec<i64> {
    let now_ms = table.now_ms;
    table.commit(|commit, base| commit.expire(base, &SnapshotRetention { age_ms, count_max }, now_ms));
    table.metadata.snapshots.iter().map(|snapshot| snapshot.id).collect()
}

fn set_ref(name: &str, reference: SnapshotRef) -> TableUpdate {
    TableUpdate::SetRef { name: name.to_owned(), reference }
}

fn set_property(name: &str, value: &str) -> TableUpdate {
    TableUpdate::SetProperties([(name.to_owned(), value.to_owned())].into())
}

#[test]
fn a_commit_takes_effect_only_once() {
    let changes: [fn(&mut TableCommit, &TableMetadata); 3] = [
        |commit, base| commit.set_schema(base, schema_of(&[PrimitiveType::Long])),
        |commit, base| {
            commit.set_spec(base, Partitioning::parse("c1").unwrap().bind(base.schema(), &base.specs).unwrap())
        },
        |commit, base| commit.add_snapshot(base, TableSnapshot { sequence_number: 1, ..TableSnapshot::default() }),
    ];
    for change in changes {
        let mut table = ScratchTable::plain();
        let mut repeated = TableCommit::based_on(&table.metadata);
        change(&mut repeated, &table.metadata);
        let namesake = TableMetadata { uuid: uuid_text(2), ..(*table.metadata).clone() };
        table.commit(change);
        for other in [&namesake, &table.metadata] {
            assert!(matches!(repeated.apply(other, None, 0), Err(IcebergError::Conflict(_))));
        }
        assert_eq!(TableMetadata::parse(&table.metadata.to_bytes()).unwrap(), *table.metadata);
    }
}

#[test]
fn updates_that_would_break_the_table_are_refused() {
    let table = history();
    let updates = [
        TableUpdate::SetCurrentSchema(-1),
        TableUpdate::SetDefaultSpec(7),
        TableUpdate::AddSnapshot(TableSnapshot { id: 99, sequence_number: 10, ..TableSnapshot::default() }),
        set_ref("other", SnapshotRef::branch(99)),
        set_ref(MAIN_BRANCH, SnapshotRef { is_tag: true, ..SnapshotRef::branch(1) }),
    ];
    for update in updates {
        let commit = TableCommit { requirements: Vec::new(), updates: vec![update] };
        assert!(commit.apply(&table.metadata, None, 0).is_err(), "{commit:?}");
    }
}

#[test]
fn a_known_schema_keeps_its_id_and_field_ids_are_not_given_back() {
    let mut table = ScratchTable::plain();
    table.commit(|commit, base| commit.set_schema(base, schema_of(&[PrimitiveType::Int; 2])));
    table.commit(|commit, base| commit.set_schema(base, schema_of(&[PrimitiveType::Int])));
    assert_eq!(
        (table.metadata.current_schema_id, table.metadata.schemas.len(), table.metadata.last_column_id),
        (0, 2, 2)
    );
}

#[test]
fn times_ascend_although_the_clock_goes_back() {
    let mut table = history();
    table.now_ms = 0;
    table.append(Vec::new());
    assert_eq!(table.metadata.snapshot_log[9..], [(10_000, 10), (10_001, 11)]);
}

#[test]
fn history_is_limited_by_count_and_by_age() {
    let mut table = history();
    table.update(set_property(METADATA_LOG_PROPERTY, "3"));
    assert_eq!(expire(&mut table, DAY_MS, 4), [7, 8, 9, 10]);
    assert_eq!(expire(&mut table, 1500, 4), [9, 10]);
    table.now_ms += DAY_MS;
    assert_eq!(expire(&mut table, 0, 0), [10]);
    assert_eq!((table.metadata.snapshot_log.len(), table.metadata.metadata_log.len()), (1, 3));
}

#[test]
fn large_summaries_shorten_the_history() {
    let mut table = ScratchTable::plain();
    let change = SnapshotChange { summary: [("offsets".into(), "7".repeat(100_000))].into(), ..Default::default() };
    (0..4).for_each(|_| table.change(change.clone()).unwrap());
    assert_eq!(expire(&mut table, DAY_MS, 100), [3, 4]);
}

#[test]
fn the_wishes_of_other_engines_win() {
    let cases: [(TableUpdate, &[i64]); 9] = [
        (set_ref("audit", SnapshotRef { is_tag: true, ..SnapshotRef::branch(3) }), &[3, 10]),
        (set_ref("trial", SnapshotRef::branch(3)), &[1, 2, 3, 10]),
        (set_ref("trial", SnapshotRef { max_snapshot_age_ms: Some(8500), ..SnapshotRef::branch(3) }), &[2, 3, 10]),
        (set_ref("old", SnapshotRef { max_ref_age_ms: Some(1), ..SnapshotRef::branch(3) }), &[10]),
        (set_ref(MAIN_BRANCH, SnapshotRef { max_ref_age_ms: Some(1), ..SnapshotRef::branch(9) }), &[9, 10]),
        (set_property("history.expire.min-snapshots-to-keep", "3"), &[8, 9, 10]),
        (set_property("history.expire.max-snapshot-age-ms", "1500"), &[9, 10]),
        (set_property("gc.enabled", "false"), &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]),
        (TableUpdate::SetStatistics(json!({"snapshot-id": 4})), &[4, 10]),
    ];
    for (update, expected) in cases {
        let mut table = history();
        table.update(update.clone());
        expire(&mut table, 0, 1);
        assert_eq!(expire(&mut table, 0, 1), expected, "{update:?}");
    }
}

#[test]
fn statistics_expire_with_their_snapshot() {
    let mut table = history();
    table.update(TableUpdate::SetStatistics(json!({"snapshot-id": 4})));
    table.now_ms += 6 * DAY_MS;
    assert_eq!(expire(&mut table, 0, 1), [10]);
    assert_eq!(table.metadata.other["statistics"], json!([]));
}

#[test]
fn the_main_branch_keeps_its_retention_when_it_moves() {
    let mut table = history();
    table.update(set_ref(MAIN_BRANCH, SnapshotRef { min_snapshots_to_keep: Some(2), ..SnapshotRef::branch(10) }));
    table.append(Vec::new());
    assert_eq!(expire(&mut table, 0, 1), [10, 11]);
}

#[test]
fn expiry_fails_if_a_tag_has_moved() {
    let (mut table, mut expiry) = (history(), TableCommit::default());
    let tag = |id| set_ref("audit", SnapshotRef { is_tag: true, ..SnapshotRef::branch(id) });
    table.update(tag(3));
    expiry.expire(&table.metadata, &SnapshotRetention { age_ms: 0, count_max: 1 }, table.now_ms);
    table.update(tag(4));
    assert!(matches!(expiry.apply(&table.metadata, None, 0), Err(IcebergError::Conflict(_))));
}
