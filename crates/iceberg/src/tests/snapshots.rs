//! Tests the construction of snapshots, and the merging of manifests.

use super::scratch::{ScratchTable, file, schema_of};
use crate::manifest::merging::plan_merges;
use crate::*;

fn in_partition(path: &str, value: Option<Datum>) -> DataFile {
    DataFile { partition: vec![value], ..file(path) }
}

fn overwrite(removed: Vec<FileEntry>, added: Vec<DataFile>) -> SnapshotChange {
    SnapshotChange { operation: SnapshotOperation::Overwrite, added, removed, ..SnapshotChange::default() }
}

#[test]
fn partitions_of_each_type_are_read_back() {
    let cases = [
        (PrimitiveType::Boolean, Datum::Boolean(true)),
        (PrimitiveType::Date, Datum::Int(i32::MIN)),
        (PrimitiveType::Timestamptz, Datum::Long(i64::MIN)),
        (PrimitiveType::Float, Datum::Float(-0.0)),
        (PrimitiveType::Double, Datum::Double(f64::NAN)),
        (PrimitiveType::Decimal { precision: 20, scale: 2 }, Datum::Decimal(-1)),
        (PrimitiveType::String, Datum::String("ä/=".into())),
        (PrimitiveType::Uuid, Datum::Bytes(vec![7; 16])),
        (PrimitiveType::Fixed(2), Datum::Bytes(vec![1, 2])),
        (PrimitiveType::Binary, Datum::Bytes(Vec::new())),
    ];
    for (kind, value) in cases {
        let (mut table, files) =
            (ScratchTable::new(&[kind], "c1"), vec![in_partition("a", Some(value)), in_partition("b", None)]);
        table.append(files.clone());
        assert_eq!(Vec::from_iter(table.entries().into_values().map(|entry| entry.file)), files);
    }
}

#[test]
fn a_file_with_the_wrong_partition_is_refused() {
    for file in [file("a"), in_partition("a", Some(Datum::Long(1))), DataFile { spec_id: 3, ..file("a") }] {
        let result = ScratchTable::new(&[PrimitiveType::Int], "c1").change(overwrite(Vec::new(), vec![file]));
        assert!(matches!(result, Err(IcebergError::Invalid(_))));
    }
}

#[test]
fn a_rewritten_manifest_has_the_range_of_its_widened_partitions() {
    let mut table = ScratchTable::new(&[PrimitiveType::Float], "c1");
    let values = [Some(1.0), Some(f32::NAN), Some(-2.0), None, Some(3.0)];
    table.append(values.map(|value| in_partition(&format!("{value:?}"), value.map(Datum::Float))).into());
    table.commit(|commit, base| commit.set_schema(base, schema_of(&[PrimitiveType::Double])));
    table.change(overwrite(vec![table.entries()["Some(1.0)"].clone()], Vec::new())).unwrap();
    let [lower_bound, upper_bound] = [-2.0, 3.0].map(|bound| Some(Datum::Double(bound).to_bytes()));
    let expected = FieldSummary { contains_null: true, contains_nan: Some(true), lower_bound, upper_bound };
    assert_eq!(table.manifests()[0].partitions, Some(vec![expected]));
}

#[test]
fn a_replacement_records_its_removals() {
    let mut table = ScratchTable::plain();
    table.append(vec![file("a"), file("b")]);
    let deletes =
        DataFile { content: FileContent::PositionDeletes, referenced_data_file: Some("a".into()), ..file("d") };
    table.change(overwrite(Vec::new(), vec![deletes])).unwrap();
    let change = overwrite(["a", "d"].map(|path| table.entries()[path].clone()).into(), vec![file("c")]);
    let change = SnapshotChange { operation: SnapshotOperation::Replace, ..change };
    table.change(change.clone()).unwrap();

    let found = table
        .entries()
        .into_values()
        .map(|it| (it.status, [it.snapshot_id, it.sequence_number, it.file_sequence_number]));
    let expected = [
        (EntryStatus::Deleted, [3, 1, 1]),
        (EntryStatus::Existing, [1, 1, 1]),
        (EntryStatus::Added, [3, 3, 3]),
        (EntryStatus::Deleted, [3, 2, 2]),
    ];
    assert_eq!(Vec::from_iter(found), expected);
    let counters = ["total-records", "deleted-data-files", "total-delete-files", "removed-position-deletes"];
    assert_eq!(counters.map(|name| table.metadata.current_snapshot().unwrap().total(name)), [20, 1, 0, 10].map(Some));

    assert!(matches!(table.change(change), Err(IcebergError::Conflict(_))));
    table.append(Vec::new());
    assert_eq!(Vec::from_iter(table.manifests().iter().map(|it| it.min_sequence_number)), [3, 1]);
}

#[test]
fn merges_keep_each_live_file_with_its_sequence_number() {
    let (mut table, mut expected) = (ScratchTable::plain(), Vec::<FileEntry>::new());
    for number in 1..=150 {
        let content = [FileContent::Data, FileContent::EqualityDeletes][usize::from(number % 5 == 0)];
        let file = DataFile {
            content,
            equality_ids: vec![1],
            other_format: Some("ORC".into()),
            ..file(&format!("{number:03}"))
        };
        let removed = (number % 3 == 0).then(|| expected.remove(number as usize * 7 % expected.len()));
        table.change(overwrite(Vec::from_iter(removed), vec![file.clone()])).unwrap();
        let status = EntryStatus::Added;
        expected.push(FileEntry {
            status,
            snapshot_id: number,
            sequence_number: number,
            file_sequence_number: number,
            file,
        });
    }
    let live = table.entries().into_values().filter(FileEntry::is_live);
    assert_eq!(Vec::from_iter(live.map(|entry| FileEntry { status: EntryStatus::Added, ..entry })), expected);
    assert!(table.manifests().len() < 30);
}

#[test]
fn merging_can_be_off_and_catches_up() {
    let mut table = ScratchTable { merges_manifests: false, ..ScratchTable::plain() };
    (0..40).for_each(|number| table.append(vec![file(&number.to_string())]));
    assert_eq!(table.manifests().len(), 40);
    table.merges_manifests = true;
    (0..2).for_each(|_| table.append(Vec::new()));
    assert_eq!((table.manifests().len(), table.entries().len()), (2, 40));
}

#[test]
fn ten_thousand_commits_leave_few_manifests_with_little_work() {
    let manifest = |files, has_deletes| ManifestFile {
        length: 6000 + 300 * files,
        has_deletes,
        added: EntryCounts { files, rows: files },
        ..Default::default()
    };
    for files_max in [1, 40] {
        let (mut manifests, mut added, mut copied) = (Vec::new(), 0, 0);
        for commit in 0..10_000 {
            let groups;
            (groups, manifests) = plan_merges(manifests, 0);
            for group in groups {
                let files = group.iter().map(ManifestFile::live_files).sum();
                manifests.insert(0, manifest(files, group[0].has_deletes));
                copied += files;
            }
            for (files, has_deletes) in [(1 + commit * 7 % files_max, false), (1, true)] {
                manifests.insert(0, manifest(files, has_deletes));
                added += files;
            }
            assert!(manifests.len() <= 100, "{} manifests after {commit} commits", manifests.len());
        }
        assert_eq!(manifests.iter().map(ManifestFile::live_files).sum::<u64>(), added);
        assert!(copied <= 4 * added, "{copied} copies of {added} entries");
    }
}

#[test]
fn many_added_files_fill_several_manifests() {
    let mut table = ScratchTable::plain();
    table.append((0..5000).map(|number| file(&number.to_string())).collect());
    assert_eq!((table.manifests().len(), table.entries().len()), (2, 5000));
}

#[test]
fn the_metrics_of_twenty_thousand_columns_are_read_back() {
    let column = |field_id| {
        let [size_bytes, value_count, null_count, nan_count] = [1, 2, 3, 4].map(Some);
        let (lower_bound, upper_bound) = (Some(vec![5]), Some(vec![6]));
        ColumnMetrics { field_id, size_bytes, value_count, null_count, nan_count, lower_bound, upper_bound }
    };
    let (mut table, file) =
        (ScratchTable::plain(), DataFile { columns: (0..20_000).map(column).collect(), ..file("a") });
    table.append(vec![file.clone()]);
    assert!(table.entries()["a"].file == file);
}
