//! Each checker must notice a damage to the history of a correct run.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_iceberg::{ColumnType, DataFile, FileContent, PrimitiveType, TableField, TableMetadata};
use sim_server::table::{Objects, ScannedFile, object_name};

use super::{CHECKERS, maintenance_is_done, violations};
use crate::tables::board::TablesBoard;
use crate::tables::history::{Author, PROGRESS, SeenVersion, TableHistory};
use crate::tables::{TablesRunPlan, run_board};

/// A change of the last version, which begins as a copy of the one before it.
type Damage = fn(&mut TableHistory);

const DAMAGES: [(&str, Damage); 18] = [
    ("no file is committed twice", |table| last(table).files.extend_from_within(..1)),
    ("offsets never move back", |table| last(table).covered[0] -= 1),
    ("no commit is repeated", |table| {
        last(table).files.extend_from_within(..1);
        entry(table).path.push('2');
    }),
    ("no needed file is deleted", |table| table.deleted_early = last(table).reachable.first().cloned()),
    ("offsets survive foreign expiry", |table| {
        table.versions.drain(1..table.versions.len() - 1);
        metadata(table).properties.remove(PROGRESS);
    }),
    ("offsets change only with a snapshot", |table| {
        _ = metadata(table).properties.insert(PROGRESS.into(), "{}".into())
    }),
    ("each commit can be read", |table| {
        let metadata = metadata(table).clone();
        table.add(&Objects::new(), Author::Brokers, String::new(), metadata);
    }),
    ("no field id is used again", |table| column(table).name = "extra".into()),
    ("filters find all rows", |table| entry(table).partition[0] = None),
    ("filters find all rows", |table| entry(table).columns[1].upper_bound = Some((-1i64).to_le_bytes().into())),
    ("filters find all rows", |table| entry(table).columns[1].null_count = Some(1)),
    ("types are mapped as in version 1", |table| column(table).kind = ColumnType::Primitive(PrimitiveType::Long)),
    ("names match without case", |table| column(table).name = "Offset".into()),
    ("there are no equality deletes", |table| entry(table).content = FileContent::EqualityDeletes),
    ("each record has its row", |table| _ = file(table).deleted.insert(0)),
    ("each row has its record", |table| _ = table.records.as_mut().unwrap().pop_last()),
    ("each row has its record", |table| table.topic.cleanup = crate::tables::plan::Cleanup::Compaction),
    ("rows have the values of their records", |table| Rc::make_mut(&mut file(table).rows)[0].json["key"] = "x".into()),
];

fn last(table: &mut TableHistory) -> &mut SeenVersion {
    table.versions.last_mut().unwrap()
}

fn metadata(table: &mut TableHistory) -> &mut TableMetadata {
    Arc::make_mut(&mut last(table).metadata)
}

fn column(table: &mut TableHistory) -> &mut TableField {
    &mut metadata(table).schemas[0].fields[0]
}

fn file(table: &mut TableHistory) -> &mut ScannedFile {
    &mut last(table).files[0]
}

fn entry(table: &mut TableHistory) -> &mut DataFile {
    &mut Rc::make_mut(&mut file(table).entry).file
}

/// Returns the history of a raw table that is partitioned by day.
fn correct_history() -> TableHistory {
    let mut plan = TablesRunPlan::draw(0);
    (plan.topics[0].has_schema, plan.topics[0].partitionings) = (false, ["day(timestamp)"; 2]);
    let board = Rc::new(TablesBoard::new(plan));
    assert_eq!(run_board(&board, None).violations, [""; 0]);
    let mut table = board.tables[0].borrow().clone();
    table.versions.extend_from_within(table.versions.len() - 1..);
    table
}

#[test]
fn each_checker_notices_its_damage() {
    let correct = correct_history();
    assert_eq!(violations(&correct), [""; 0]);
    assert!(CHECKERS.iter().all(|(property, _)| DAMAGES.iter().any(|(damaged, _)| damaged == property)));
    for (property, damage) in DAMAGES {
        let mut table = correct.clone();
        damage(&mut table);
        let found = violations(&table);
        assert!(found.iter().any(|violation| violation.contains(property)), "{property}: {found:#?}");
    }
}

#[test]
fn unfinished_maintenance_is_noticed() {
    let mut table = correct_history();
    let orphan = format!("{}/data/left.parquet", object_name(&metadata(&mut table).location));
    let objects = Objects::from([(orphan, "".into())]);
    let failure = |table: &TableHistory| maintenance_is_done(table, &objects).unwrap_err().to_string();
    assert!(failure(&table).contains("orphan"));
    metadata(&mut table).snapshots.extend_from_within(..);
    assert!(failure(&table).contains("snapshots"));
    last(&mut table).files = vec![file(&mut table).clone(); 11];
    assert!(failure(&table).contains("the files"));
}
