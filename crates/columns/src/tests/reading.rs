//! Tests of ranges, evolved schemas, merging, and foreign or damaged files.

use ailurus_iceberg::PrimitiveType as Type;

use super::*;
use crate::error::ColumnsError;
use crate::read::{ParquetReader, footer_bytes, read_rows};

// `fixtures/make.py` writes these files with pyarrow, which pyiceberg uses too.
const VERSION_1: &[u8] = include_bytes!("fixtures/version-1.parquet");
const VERSION_2: &[u8] = include_bytes!("fixtures/version-2.parquet");
const WITHOUT_IDS: &[u8] = include_bytes!("fixtures/without-ids.parquet");
const MILLISECONDS: &[u8] = include_bytes!("fixtures/milliseconds.parquet");

#[test]
fn files_of_another_writer_are_read() {
    for file in [VERSION_1, VERSION_2] {
        assert_eq!(read_rows(&file.into(), &nested_fields()).unwrap(), nested_rows());
    }
}

#[test]
fn a_file_that_does_not_match_the_table_is_refused() {
    let cases = [
        (WITHOUT_IDS, field(1, Type::Int), "no field id"),
        (MILLISECONDS, field(1, Type::Timestamp), "another type"),
        (VERSION_1, field(1, Type::Float), "another type"),
        (VERSION_1, field(7, list(8, Type::String)), "another type"),
        (VERSION_1, field(10, Type::Decimal { precision: 5, scale: 3 }), "another type"),
        (VERSION_1, TableField::required(99, "new", Type::Int.into()), "is missing"),
    ];
    for (file, field, complaint) in cases {
        let result = read_rows(&file.into(), &[field]);
        assert!(matches!(&result, Err(ColumnsError::Schema(reason)) if reason.contains(complaint)), "{result:?}");
    }
}

#[test]
fn chosen_columns_are_read_from_their_ranges() {
    let fields = [1, 2, 3, 4].map(|id| field(id, Type::Int));
    let rows: Vec<_> = (0..3000).map(|number| vec![int(number), Null, int(7), int(-number)]).collect();
    let file = write(&fields, &rows).bytes();
    let tail = &file[file.len() - footer_bytes(&file[file.len() - 8..]).unwrap()..];
    let reader = ParquetReader::new(tail, file.len() as u64, &[4, 1, 2].map(|id| field(id, Type::Int))).unwrap();
    assert!(reader.row_groups() > 1 && reader.rows() == 3000);
    let mut found = Vec::new();
    for group in 0..reader.row_groups() {
        let mut fetched: Vec<_> =
            reader.ranges(group).iter().map(|it| file.slice(it.start as usize..it.end as usize)).collect();
        assert_eq!(fetched.len(), 2);
        found.extend(reader.read(group, &fetched).unwrap().map(Result::unwrap));
        fetched[1].truncate(10);
        assert!(reader.read(group, &fetched).is_err());
    }
    assert!(found.into_iter().eq((0..3000).map(|number| (number as u64, vec![int(-number), int(number), Null]))));
}

#[test]
fn files_are_merged_under_an_evolved_schema_without_deleted_rows() {
    let evolved = [
        field(10, Type::Decimal { precision: 30, scale: 2 }),
        field(11, list(12, Type::Int)),
        field(2, list(3, ColumnType::Struct(vec![field(13, Type::Boolean)]))),
        TableField::optional(1, "renamed", Type::Long.into()),
    ];
    let mut writer = writer(&evolved, 1 << 20);
    for (file, deleted) in [(write(&nested_fields(), &nested_rows()).bytes(), [0]), (VERSION_1.into(), [2])] {
        let reader = ParquetReader::new(&file, file.len() as u64, &evolved).unwrap();
        for group in 0..reader.row_groups() {
            let kept =
                reader.read_in(group, &file).unwrap().map(Result::unwrap).filter(|row| !deleted.contains(&row.0));
            kept.for_each(|(_, row)| writer.append(&row).unwrap());
        }
    }
    let blank = || Struct(vec![Null]);
    let rows = [
        vec![Null, Null, Null, int(0)],
        vec![Value(Datum::Decimal(-150)), Null, List(vec![blank(), Null, blank(), blank()]), int(1)],
        vec![Value(Datum::Decimal(99_999)), Null, List(vec![]), int(2)],
    ];
    let merged = only_file(writer);
    assert_eq!(read_rows(&merged.bytes(), &evolved).unwrap(), [1, 2, 0, 1].map(|index| rows[index].clone()));
    assert_eq!(merged.file.split_offsets, [4]);
    assert_eq!(merged.file.column(1).unwrap().upper_bound, Some(2i64.to_le_bytes().to_vec()));
}

/// Damages each byte of `file` in turn, and returns the rows of the versions that are not refused.
fn accepted_despite_damage(file: &[u8]) -> Vec<Vec<Vec<TableCell>>> {
    let (fields, mut accepted) = (nested_fields(), Vec::new());
    for index in 0..file.len() {
        assert!(read_rows(&file[..index].to_vec().into(), &fields).is_err());
        let mut changed = file.to_vec();
        changed[index] ^= 1 << (index % 8);
        accepted.extend(read_rows(&changed.into(), &fields).ok());
    }
    accepted
}

#[test]
fn damage_never_changes_the_rows_of_a_file_with_checksums() {
    let accepted = accepted_despite_damage(&write(&nested_fields(), &nested_rows()).bytes());
    accepted.iter().for_each(|rows| assert_eq!(*rows, nested_rows()));
}

#[test]
fn damage_never_changes_the_number_of_rows_of_a_foreign_file() {
    accepted_despite_damage(VERSION_2).iter().for_each(|rows| assert_eq!(rows.len(), 3));
}
