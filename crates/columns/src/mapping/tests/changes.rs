//! Fixed columns, framings, limits, and tables that others have changed.

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField};
use ailurus_schema::limits::{TYPED_FIELDS_MAX, TYPED_LEVELS_MAX};
use ailurus_schema::{Schema, SchemaFormat, SchemaKey, framing};
use bytes::Bytes;

use super::super::mapper::CACHED_SCHEMAS_MAX;
use super::super::wanted::TABLE_FIELDS_MAX;
use super::super::{FixedColumn, MappedRecord, RecordMapper, TableLayout, TopicRecord, WantedColumns};
use super::{Table, joined, show_fields};
use crate::{ParquetWriter, read_rows};

fn parse(format: SchemaFormat, text: &str) -> Schema {
    Schema::parse(format, text, &[]).unwrap()
}

/// Appends a record whose fields have these names, and the values 1, 2 and so on.
fn append_ints(table: &mut Table, names: &[&str]) {
    let fields = joined(names.iter().map(|name| format!(r#"{{"name":"{name}","type":"int"}}"#)));
    let schema = parse(SchemaFormat::Avro, &format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#));
    table.append_payload(&schema, &(1..=names.len() as u8).map(|it| 2 * it).collect::<Vec<_>>()).unwrap();
}

fn record() -> TopicRecord {
    let headers = vec![("h".into(), Some("1".into())), ("h".into(), None)];
    TopicRecord { partition: 3, offset: 4, timestamp: 5, key: Some("".into()), value: Some("v".into()), headers }
}

#[test]
fn version_1_has_these_fixed_columns() {
    let mut table = Table::new(TableLayout::Raw);
    for record in [record(), TopicRecord { timestamp: -1, ..TopicRecord::default() }] {
        table.append(None, &record).unwrap();
    }
    let fields = &table.schema.fields;
    let columns = "partition int, offset long, timestamp timestamptz, key binary, \
        headers list<struct<key string, value binary>>, tombstone boolean, value binary";
    assert_eq!(show_fields(fields), columns);
    assert!(fields.iter().all(|field| field.doc == Some(format!("Kafka: {}", field.name))));
    let full = "(partition=3, offset=4, timestamp=5000, key=b'', headers=[(key='h', value=b'1'), (key='h')], \
        tombstone=false, value=b'v')";
    assert_eq!(table.rows(fields), [full, "(partition=0, offset=0, headers=[], tombstone=true)"]);
}

#[test]
fn a_rejected_record_is_read_back_whatever_names_and_ids_the_columns_have() {
    fn disguise(field: &mut TableField) {
        (field.id, field.name) = (100 - field.id, format!("c{}", field.id));
        if let ColumnType::List(header) = &mut field.kind
            && let ColumnType::Struct(parts) = &mut header.kind
        {
            parts.reverse();
            parts.iter_mut().for_each(disguise);
        }
    }
    let mut table = Table::new(TableLayout::Rejected);
    table.schema.fields.iter_mut().for_each(disguise);
    table.append(None, &record()).unwrap();
    assert_eq!(table.columns(), []);
    let rows = read_rows(&table.files[0], &TopicRecord::fields(&table.schema).unwrap()).unwrap();
    assert_eq!(TopicRecord::of_cells(&rows[0]), Ok(record()));
    assert_eq!(table.rows(&[FixedColumn::Reason.find(&table.schema).unwrap().clone()]), ["(c8='why')"]);
    table.schema.fields.remove(3);
    assert_eq!(TopicRecord::fields(&table.schema).unwrap_err().to_string(), "the table lacks the column \"key\"");
}

#[test]
fn each_framing_names_the_schema() {
    let schema = parse(SchemaFormat::Protobuf, "syntax = 'proto3'; message A {} message B { int32 b = 1; }");
    let mut table = Table::new(TableLayout::Schema);
    let mut append = |header: Option<&[u8]>, value: &[u8]| {
        let headers = vec![(framing::VALUE_HEADER.into(), header.map(Bytes::copy_from_slice))];
        table.append(Some(&schema), &TopicRecord { value: Some(Bytes::copy_from_slice(value)), headers, ..record() })
    };
    for prefix in [&[0, 0, 0, 0, 1][..], &[1; 17]] {
        append(None, &[prefix, &[2, 2, 8, 7]].concat()).unwrap();
        append(Some(&[prefix, &[2, 2]].concat()), &[8, 7]).unwrap();
    }
    assert_eq!(append(None, &[0, 0, 0, 0, 2, 0]).unwrap_err(), "unknown");
    assert!(append(None, b"").unwrap_err().starts_with("the value names no schema"));
    assert_eq!(table.rows(table.columns()), ["(b=7)"; 4]);
}

#[test]
fn null_values_and_the_deletions_of_debezium_are_tombstones() {
    let text = "syntax = 'proto3'; message E { V before = 1; V after = 2; V source = 3; string op = 4; } message V {}";
    let (schema, mut table) = (parse(SchemaFormat::Protobuf, text), Table::new(TableLayout::Schema));
    for event in [r#"{"after":{},"op":"c"}"#, r#"{"before":{},"op":"d"}"#] {
        table.append_payload(&schema, &schema.encode(event, None).unwrap()).unwrap();
    }
    table.append(None, &TopicRecord::default()).unwrap();
    let column = FixedColumn::Tombstone.find(&table.schema).unwrap().clone();
    assert_eq!(table.rows(&[column]), ["(tombstone=false)", "(tombstone=true)", "(tombstone=true)"]);
}

#[test]
fn a_renamed_column_keeps_its_field_and_a_dropped_one_returns_with_a_new_id() {
    let mut table = Table::new(TableLayout::Schema);
    append_ints(&mut table, &["a", "b", "c"]);
    let dropped = table.schema.fields.pop().unwrap();
    table.schema.fields[6].name = "renamed".to_owned();
    table.schema.fields[7].doc = Some("a user's comment".to_owned());
    append_ints(&mut table, &["a", "b", "c", "renamed"]);
    assert!(table.columns()[2].id > dropped.id);
    assert_eq!(table.rows(table.columns()), ["(renamed=1, b=2)", "(renamed=1, b=2, c=3, renamed_2=4)"]);
}

#[test]
fn the_columns_of_another_engine_are_used_if_they_fit_and_become_optional() {
    let mut table = Table::new(TableLayout::Schema);
    let added = [(20, "a", PrimitiveType::Long), (21, "b", PrimitiveType::Date), (22, "own", PrimitiveType::Int)];
    table.schema.fields.extend(added.map(|(id, name, kind)| TableField::required(id, name, kind.into())));
    table.schema.identifier_field_ids = vec![22];
    append_ints(&mut table, &["A", "a", "b"]);
    assert_eq!(table.rows(table.columns()), ["(a=1, a_2=2, b_int=3)"]);
    assert!(table.schema.identifier_field_ids.is_empty());
}

#[test]
fn a_table_can_change_its_layout() {
    let mut table = Table { layout: TableLayout::Schema, ..Table::new(TableLayout::Raw) };
    append_ints(&mut table, &["value"]);
    table.layout = TableLayout::Raw;
    table.append(None, &record()).unwrap();
    assert_eq!(table.rows(&table.schema.fields[6..]), ["(value_2=1)", "(value=b'v')"]);
}

#[test]
fn deep_and_exponentially_large_schemas_get_fewer_levels() {
    let levels = |fields: &str| {
        let message =
            |level: usize| format!("message M{level} {{ {} }}", fields.replace('T', &format!("M{}", level + 1)));
        let text = format!("syntax = 'proto3'; {} message M40 {{}}", (0..40).map(message).collect::<String>());
        let mut table = Table::new(TableLayout::Schema);
        table.append_payload(&parse(SchemaFormat::Protobuf, &text), &[0]).unwrap();
        assert!(table.schema.all_fields().len() < TYPED_FIELDS_MAX);
        1 + show_fields(table.columns()).split("string").next().unwrap().matches("struct").count()
    };
    assert_eq!(levels("repeated T a = 1;"), TYPED_LEVELS_MAX);
    assert_eq!(levels("T a = 1; T b = 2; T c = 3; T d = 4;"), 5);
}

#[test]
fn limits_refuse_endless_values_and_columns() {
    let mut table = Table::new(TableLayout::Schema);
    let nulls = parse(SchemaFormat::Avro, r#"{"type":"array","items":"null"}"#);
    assert!(
        table.append_payload(&nulls, &[0xfe, 0xff, 0xff, 0xff, 0x7f, 0]).unwrap_err().contains("values in a record")
    );
    let wanted = WantedColumns::fixed(TableLayout::Raw);
    assert!(wanted.evolve(&table.schema, i32::MAX, &[]).unwrap_err().to_string().contains("no field ids"));
    let filler = |id| TableField::optional(id, &format!("c{id}"), PrimitiveType::Int.into());
    table.schema.fields.extend((20..).take(TABLE_FIELDS_MAX).map(filler));
    assert!(wanted.evolve(&table.schema, 0, &[]).unwrap_err().to_string().contains("the limit is 20000"));
}

#[test]
fn a_mapper_forgets_schemas_beyond_its_limit() {
    let table = TableLayout::Schema.schema();
    let mut mapper = RecordMapper::new(TableLayout::Schema, &table);
    let mut writer = ParquetWriter::new(&table, &Default::default(), 1 << 20).unwrap();
    let last = CACHED_SCHEMAS_MAX as i32 + 1;
    (1..=last).for_each(|id| mapper.add_schema(SchemaKey::Id(id), Err("unknown".to_owned())));
    let mut append =
        |id| mapper.append(&TopicRecord { value: Some(framing::join(id, b"").into()), ..record() }, &mut writer);
    assert_eq!(append(last), Ok(MappedRecord::Rejected("unknown".to_owned())));
    assert_eq!(append(1), Ok(MappedRecord::NeedsSchema(SchemaKey::Id(1))));
}
