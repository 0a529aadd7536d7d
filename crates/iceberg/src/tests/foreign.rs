//! Tests files of other engines, and files that are made to exhaust a reader.
//!
//! For `files/`, Iceberg's Java library 1.12.0 (deflate), pyiceberg 0.12.0 (Zstandard) and DuckDB
//! 1.5.5 (no codec) each appended a file with the ids 1 and 2 and the price -14.20. The first two
//! tables are partitioned by the price. DuckDB then deleted a row.

use serde_json::{Value, json};

use super::scratch::{ScratchTable, entries_of};
use crate::avro::container::read_container;
use crate::avro::output::AvroSink;
use crate::*;

const METADATA: &[u8] = include_bytes!("files/java.json");
/// A manifest list and its first manifest.
const JAVA: [&[u8]; 2] = [include_bytes!("files/java-list.avro"), include_bytes!("files/java.avro")];
const PYICEBERG: [&[u8]; 2] = [include_bytes!("files/pyiceberg-list.avro"), include_bytes!("files/pyiceberg.avro")];
const DUCKDB: [&[u8]; 2] = [include_bytes!("files/duckdb-list.avro"), include_bytes!("files/duckdb.avro")];

#[test]
fn manifests_of_three_engines_are_read_with_inheritance() {
    let price = [Some(Datum::Decimal(-1420))];
    for ([list, content], partition) in [(JAVA, &price[..]), (PYICEBERG, &price), (DUCKDB, &[])] {
        let manifest = ManifestFile { sequence_number: 7, ..decode_manifest_list(list).unwrap().remove(0) };
        assert_eq!((manifest.length, manifest.added), (content.len() as u64, EntryCounts { files: 1, rows: 2 }));
        let [entry] = entries_of(content, &manifest).unwrap().try_into().unwrap();
        assert_eq!(
            [entry.snapshot_id, entry.sequence_number, entry.file_sequence_number],
            [manifest.added_snapshot_id, 7, 7]
        );
        assert_eq!(
            (&entry.file.partition[..], entry.file.record_count, &entry.file.other_format),
            (partition, 2, &None)
        );
        assert_eq!(entry.file.column(1).unwrap().upper_bound, Some(Datum::Long(2).to_bytes()));
    }
    let manifest = &decode_manifest_list(DUCKDB[0]).unwrap()[1];
    let deletes = &entries_of(include_bytes!("files/duckdb-deletes.avro"), manifest).unwrap()[0];
    assert_eq!((deletes.file.content, deletes.sequence_number), (FileContent::PositionDeletes, 2));
}

#[test]
fn a_merge_keeps_the_entry_of_another_engine() {
    let mut table = ScratchTable { metadata: TableMetadata::parse(METADATA).unwrap().into(), ..ScratchTable::plain() };
    table.files.insert(table.metadata.snapshots[0].manifest_list.clone(), JAVA[0].into());
    table.files.insert(table.manifests()[0].path.clone(), JAVA[1].into());
    let (path, entry) = table.entries().pop_first().unwrap();
    (0..8).for_each(|number| table.append(vec![DataFile { path: number.to_string(), ..entry.file.clone() }]));
    assert_eq!(table.entries()[&path], FileEntry { status: EntryStatus::Existing, ..entry });
    assert_eq!(table.metadata.current_snapshot().unwrap().total("total-records"), Some(18));
}

#[test]
fn metadata_keeps_all_members() {
    let mut json: Value = serde_json::from_slice(METADATA).unwrap();
    json["unknown"] = json!([1]);
    json["snapshots"][0]["unknown"] = json!({"a": null});
    assert_eq!(TableMetadata::from_json(&json).unwrap().to_json(), json);
}

#[test]
fn inconsistent_metadata_is_refused() {
    let cases = [
        ("/format-version", json!(3), "version 3 of the table format is not supported"),
        ("/current-schema-id", json!(9), "lacks its current schema"),
        ("/current-snapshot-id", json!(9), "not that of the main branch"),
        ("/snapshots", json!([]), "lacks the snapshot"),
        ("/schemas/0/fields/0/id", json!(2), "two fields"),
        ("/schemas/0/fields/0/type", json!("decimal(39, 0)"), "not supported"),
        ("/location", json!(1), "\"location\" must be a string"),
    ];
    for (pointer, value, reason) in cases {
        let mut json: Value = serde_json::from_slice(METADATA).unwrap();
        *json.pointer_mut(pointer).unwrap() = value;
        assert!(TableMetadata::from_json(&json).unwrap_err().to_string().contains(reason), "{pointer}");
    }
}

#[test]
fn a_manifest_that_is_cut_off_is_refused() {
    let manifest = &decode_manifest_list(DUCKDB[0]).unwrap()[0];
    for length in 0..DUCKDB[1].len() {
        assert!(entries_of(&DUCKDB[1][..length], manifest).is_err(), "{length}");
    }
}

/// Reads a container with one block, and returns the records that are numbers.
fn read_block(schema: &str, codec: &str, records: u64, block: &[u8]) -> Result<Vec<i64>, IcebergError> {
    let (mut file, mut numbers) = (AvroSink(b"Obj\x01".to_vec()), Vec::new());
    file.array(&[["avro.schema", schema], ["avro.codec", codec]], |out, pair| {
        pair.iter().for_each(|it| out.bytes(it.as_bytes()))
    });
    file.fixed(&[7; 16]);
    file.count(records);
    file.bytes(block);
    file.fixed(&[7; 16]);
    read_container(&file.0, &mut |record| {
        numbers.extend(record.as_long());
        Ok(())
    })?;
    Ok(numbers)
}

#[test]
fn a_snappy_block_is_verified() {
    assert_eq!(read_block(r#""long""#, "snappy", 1, b"\x01\x00a\xe8\xb7\xbe\x43"), Ok(vec![-49]));
    assert!(read_block(r#""long""#, "snappy", 1, b"\x01\x00b\xe8\xb7\xbe\x43").is_err());
}

#[test]
fn small_files_cause_no_endless_work() {
    let huge = b"\xfe\xff\xff\xff\xff\xff\xff\x7f";
    let zeros = zstd::encode_all(&vec![0; 1 << 20][..], 1).unwrap().repeat(1000);
    let cases: [(&str, &str, &[u8], &str); 7] = [
        (r#""null""#, "null", b"", "too many values"),
        (r#"{"type":"array","items":"null"}"#, "null", huge, "too many values"),
        (r#""bytes""#, "null", huge, "do not match"),
        (r#"{"type":"record","name":"r","fields":[{"name":"f","type":"r"}]}"#, "null", b"", "not valid"),
        (r#""long""#, "zstandard", &zeros, "more than 67108864 bytes"),
        (r#""long""#, "snappy", b"\xff\xff\xff\xff\x0f0000", "more than 67108864 bytes"),
        (r#""long""#, "bzip2", b"", "not supported"),
    ];
    for (schema, codec, block, reason) in cases {
        assert!(
            read_block(schema, codec, u64::MAX, block).unwrap_err().to_string().contains(reason),
            "{schema} {codec}"
        );
    }
}
