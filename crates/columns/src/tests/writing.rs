//! Tests of rows, metrics, table partitions and delete files.

use ailurus_iceberg::{FileContent, Partitioning, PrimitiveType as Type};

use super::*;
use crate::cell::Scalar;
use crate::deletes::{read_position_deletes, write_deletes_of};
use crate::error::{ColumnsError, ColumnsResult};
use crate::read::read_rows;
use crate::write::{ROW_BYTES_MAX, RowBuilder};

/// Writes a null and `values` to one column, checks the rows and counts, and returns the bounds.
fn bounds(kind: Type, values: &[Datum]) -> Option<[Datum; 2]> {
    let rows: Vec<_> = values.iter().cloned().map(Value).chain([Null]).map(|cell| vec![cell]).collect();
    let encoded = write(&[field(1, kind)], &rows);
    assert_eq!(read_rows(&encoded.bytes(), &[field(1, kind)]).unwrap(), rows, "{kind}");
    let metrics = encoded.file.column(1).unwrap().clone();
    let nans = values.iter().filter(|value| **value == Datum::Double(f64::NAN)).count();
    assert_eq!((metrics.value_count, metrics.null_count), (Some(rows.len() as u64), Some(1)));
    assert_eq!(metrics.nan_count, matches!(kind, Type::Float | Type::Double).then_some(nans as u64));
    assert_eq!(metrics.lower_bound.is_some(), metrics.upper_bound.is_some());
    Some([metrics.lower_bound?, metrics.upper_bound?].map(|bound| Datum::from_bytes(kind, &bound).unwrap()))
}

#[test]
fn the_extremes_of_each_type_are_stored_and_become_bounds() {
    let mut cases = vec![
        (Type::Boolean, [false, true].map(Datum::Boolean)),
        (Type::Float, [f32::NEG_INFINITY, f32::MAX].map(Datum::Float)),
        (Type::Double, [-0.0, f64::INFINITY].map(Datum::Double)),
        (Type::String, [String::new(), "é".repeat(16)].map(Datum::String)),
        (Type::Binary, [vec![], vec![255; 64]].map(Datum::Bytes)),
        (Type::Fixed(2), [vec![1, 255], vec![128, 0]].map(Datum::Bytes)),
    ];
    cases.extend([Type::Int, Type::Date].map(|kind| (kind, [i32::MIN, i32::MAX].map(Datum::Int))));
    for kind in [Type::Long, Type::Time, Type::Timestamp, Type::Timestamptz] {
        cases.push((kind, [i64::MIN, i64::MAX].map(Datum::Long)));
    }
    for precision in 1..=38 {
        let greatest = 10i128.pow(precision.into()) - 1;
        cases.push((Type::Decimal { precision, scale: 1 }, [-greatest, greatest].map(Datum::Decimal)));
    }
    for (kind, [least, greatest]) in cases {
        assert_eq!(bounds(kind, &[greatest.clone(), least.clone()]), Some([least, greatest]));
        assert_eq!(bounds(kind, &[]), None);
    }
}

#[test]
fn bounds_hold_in_the_order_of_every_engine() {
    assert_eq!(bounds(Type::Double, &[1.0, f64::NAN, -f64::NAN].map(Datum::Double)), None);
    assert_eq!(bounds(Type::Float, &[Datum::Float(f32::NAN)]), None);
    assert_eq!(bounds(Type::Float, &[Datum::Float(-0.0)]), Some([-0.0, 0.0].map(Datum::Float)));
    assert_eq!(bounds(Type::Double, &[Datum::Double(-0.0)]), Some([-0.0, 0.0].map(Datum::Double)));
    assert_eq!(bounds(Type::Uuid, &[vec![1; 16], vec![200; 16]].map(Datum::Bytes)), None);
}

#[test]
fn truncated_bounds_enclose_their_values() {
    let ending = |end: &str| Datum::String("é".repeat(14) + end);
    for (last, upper) in [("ab", "ac"), ("a\u{d7ff}", "a\u{e000}"), ("a\u{10ffff}", "b")] {
        assert_eq!(bounds(Type::String, &[ending(&format!("{last}more"))]), Some([ending(last), ending(upper)]));
    }
    assert_eq!(bounds(Type::String, &[Datum::String("\u{10ffff}".repeat(17))]), None);
    // Each of these values fills a row group.
    let starting = |first, length| Datum::Bytes([vec![first], vec![255; length]].concat());
    let values = [5, 7, 3, 4].map(|first| starting(first, 10_000));
    assert_eq!(bounds(Type::Binary, &values), Some([starting(3, 63), starting(8, 0)]));
    assert_eq!(bounds(Type::Binary, &[starting(255, 64)]), None);
    assert_eq!(bounds(Type::Fixed(65), &[starting(1, 64)]), None);
}

#[test]
fn nested_rows_span_row_groups_and_always_give_the_same_bytes() {
    let rows: Vec<_> = nested_rows().into_iter().cycle().take(2000).collect();
    let encoded = write(&nested_fields(), &rows);
    assert_eq!(read_rows(&encoded.bytes(), &nested_fields()).unwrap(), rows);
    assert_eq!(encoded.bytes(), write(&nested_fields(), &rows).bytes());
    assert_eq!((encoded.file.record_count, encoded.file.size_bytes), (2000, encoded.bytes().len() as u64));
    assert_eq!(encoded.file.split_offsets[..2], [4, encoded.parts[0].len() as i64]);
    assert!(encoded.file.columns.iter().map(|column| column.field_id).eq([1, 10]));
}

#[test]
fn a_refused_row_leaves_no_trace() {
    type Steps<'a> = &'a dyn Fn(&mut RowBuilder<'_>) -> ColumnsResult<()>;
    let mut writer = writer(&nested_fields(), 0);
    let [id, map, key, decimal] = [1, 7, 8, 10].map(|id| writer.slot(id).unwrap());
    let cases: [(Steps, &str); 9] = [
        (&|_| Ok(()), r#""f1" must not be null"#),
        (&|row| row.value(id, Scalar::Long(1)), "has the type int"),
        (&|row| row.value(decimal, Scalar::Decimal(-100_000)), "has the type decimal(5, 2)"),
        (&|row| row.null(map).and(row.null(map)), "has two values"),
        (&|row| row.begin(map), "is not complete"),
        (&|row| row.begin(map).and(row.value(key, Scalar::String(""))), "is outside"),
        (&|row| row.begin(map).and(row.item()).and(row.end()), r#""f7.key" must not be null"#),
        (&|row| row.begin(map).and(row.item()).and(row.value(key, Scalar::Bytes(&[255]))), "has the type string"),
        (&|row| row.value(id, Scalar::Bytes(&vec![0; ROW_BYTES_MAX])), "larger than"),
    ];
    for (steps, complaint) in cases {
        let mut row = writer.row();
        let result = steps(&mut row).and_then(|()| row.finish());
        assert!(matches!(&result, Err(ColumnsError::Row(reason)) if reason.contains(complaint)), "{result:?}");
        let mut row = writer.row();
        row.cell(map, &Map(vec![(text("k"), Null)])).unwrap();
        row.value(id, Scalar::Int(7)).unwrap();
        row.finish().unwrap();
    }
    let expected = vec![vec![int(7), Null, Map(vec![(text("k"), Null)]), Null]; cases.len()];
    assert_eq!(read_rows(&only_file(writer).bytes(), &nested_fields()).unwrap(), expected);
}

#[test]
fn empty_types_are_refused() {
    for kind in [ColumnType::Struct(vec![]), Type::Fixed(0).into()] {
        let writer = ParquetWriter::new(&TableSchema::new(vec![field(1, kind)]), &PartitionSpec::default(), 0);
        assert!(matches!(writer, Err(ColumnsError::Schema(_))));
    }
}

fn partitioned(fields: &[TableField], terms: &str, memory_max: usize) -> ParquetWriter {
    let schema = TableSchema::new(fields.to_vec());
    let spec = Partitioning::parse(terms).unwrap().bind(&schema, &[]).unwrap();
    ParquetWriter::new(&schema, &spec, memory_max).unwrap()
}

#[test]
fn each_table_partition_gets_a_file() {
    let fields = [field(1, ColumnType::Struct(vec![field(2, Type::Int)]))];
    let mut writer = partitioned(&fields, "truncate(10, f1.f2)", 1 << 20);
    let row = |cell| vec![Struct(vec![cell])];
    for cells in [row(int(19)), vec![Null], row(int(-1)), row(Null), row(int(10))] {
        writer.append(&cells).unwrap();
    }
    let content = |it: &EncodedFile| (it.file.partition.clone(), read_rows(&it.bytes(), &fields).unwrap());
    let expected = [
        (vec![None], vec![vec![Null], row(Null)]),
        (vec![Some(Datum::Int(-10))], vec![row(int(-1))]),
        (vec![Some(Datum::Int(10))], vec![row(int(19)), row(int(10))]),
    ];
    assert_eq!(writer.finish().unwrap().iter().map(content).collect::<Vec<_>>(), expected);
}

#[test]
fn many_table_partitions_fill_the_writer() {
    const MEMORY_MAX: usize = 256 << 10;
    let mut writer = partitioned(&[field(1, Type::String)], "f1", MEMORY_MAX);
    assert!(matches!(writer.append(&[text(&"x".repeat(20_000))]), Err(ColumnsError::Row(_))));
    while !writer.is_full() {
        writer.append(&[text(&writer.rows().to_string())]).unwrap();
    }
    let (rows, files) = (writer.rows(), writer.finish().unwrap());
    assert_eq!(files.len() as u64, rows);
    assert!(files.iter().map(|file| file.bytes().len()).sum::<usize>() < MEMORY_MAX);
}

#[test]
fn the_metadata_of_a_wide_table_leaves_room_for_rows() {
    let mut writer = writer(&Vec::from_iter((1..=200).map(|id| field(id, Type::Int))), 64 << 10);
    (0..100).for_each(|_| writer.row().finish().unwrap());
    assert!(!writer.is_full());
}

#[test]
fn a_column_spans_pages_after_its_dictionary_is_full() {
    let fields = [field(1, list(2, Type::String))];
    let rows = Vec::from_iter((0..200).map(|number| vec![List(vec![text(&format!("{number:2000}")); number % 4])]));
    let mut writer = writer(&fields, 8 << 20);
    rows.iter().for_each(|row| writer.append(row).unwrap());
    assert_eq!(read_rows(&only_file(writer).bytes(), &fields).unwrap(), rows);
}

#[test]
fn position_deletes_have_the_whole_path_as_their_bounds() {
    let path = format!("s3://bucket/{}data.parquet", "folder/".repeat(20));
    let encoded = write_deletes_of(&path, &mut [0, 5, 1 << 40].into_iter()).unwrap();
    assert_eq!(read_position_deletes(&encoded.bytes()).unwrap(), [(path.clone(), vec![0, 5, 1 << 40])].into());
    assert_eq!(encoded.file.columns[0].lower_bound.as_deref(), Some(path.as_bytes()));
    assert_eq!(encoded.file.columns[0].upper_bound.as_deref(), Some(path.as_bytes()));
    assert_eq!((encoded.file.content, encoded.file.referenced_data_file), (FileContent::PositionDeletes, Some(path)));
    assert!(write_deletes_of("data.parquet", &mut std::iter::empty()).is_err());
}
