//! Fuzzes the files that other engines write into an Iceberg table, and a user's partitioning.
#![no_main]

use ailurus_iceberg::{
    ManifestFile, Partitioning, SnapshotRetention, TableCommit, TableMetadata, decode_manifest, decode_manifest_list,
};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    _ = decode_manifest_list(data);
    _ = decode_manifest(data, &ManifestFile::default(), &mut |_| Ok(()));
    _ = str::from_utf8(data).map(Partitioning::parse);
    let Ok(table) = TableMetadata::parse(data) else { return };
    _ = table.partition_types(table.default_spec_id);
    let mut commit = TableCommit::based_on(&table);
    commit.expire(&table, &SnapshotRetention { age_ms: 0, count_max: 1 }, i64::MAX);
    let Ok(expired) = commit.apply(&table, None, 0) else { return };
    assert_eq!(expired.current_snapshot(), table.current_snapshot());
    assert_eq!(TableMetadata::parse(&expired.to_bytes()).expect("written metadata is valid").schemas, table.schemas);
});
