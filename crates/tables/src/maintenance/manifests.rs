//! Reads and writes the manifests of snapshots. Decoding and encoding happen on the thread pool.

use std::sync::Arc;

use ailurus_iceberg::{
    FileEntry, IcebergError, ManifestFile, SnapshotBuilder, SnapshotChange, TableMetadata, TableSnapshot,
    decode_manifest, decode_manifest_list,
};
use ailurus_rt as rt;
use bytes::Bytes;

use crate::error::TableError;
use crate::pool::WorkPool;
use crate::store::{TableStore, file_id};

/// A rewrite holds its inputs, and an output whose buffer may have twice their size.
const REWRITE_COPIES: u64 = 3;

/// Returns the manifests of `snapshot`.
pub(crate) async fn read_manifest_list(
    store: &TableStore,
    pool: &WorkPool,
    snapshot: &TableSnapshot,
) -> Result<Vec<ManifestFile>, TableError> {
    let bytes = fetch(store, pool, &snapshot.manifest_list).await?;
    let decoded = pool.run(move || decode_manifest_list(&bytes)).await;
    let manifests = decoded.map_err(|error| unusable(&snapshot.manifest_list, &error))?;
    if file_id(&snapshot.manifest_list).is_none() {
        check_complete(snapshot, &manifests)?;
    }
    Ok(manifests)
}

/// Compares a list without a checksum with the totals of its snapshot, because a file that is cut
/// off after a block is still valid Avro.
fn check_complete(snapshot: &TableSnapshot, manifests: &[ManifestFile]) -> Result<(), TableError> {
    let total = |name| snapshot.total(name).unwrap_or(0);
    let stated = total("total-data-files").saturating_add(total("total-delete-files"));
    let listed = manifests.iter().map(ManifestFile::live_files).fold(0, u64::saturating_add);
    if listed < stated {
        return Err(TableError::Stopped(format!(
            "{:?} ends after {listed} of {stated} files: restore it, or roll back and expire the snapshot {}",
            snapshot.manifest_list, snapshot.id
        )));
    }
    Ok(())
}

/// Returns the live entries of `manifest`, with the metrics of only the fields in `metrics_of`.
pub(crate) async fn read_manifest(
    store: &TableStore,
    pool: &WorkPool,
    manifest: &ManifestFile,
    metrics_of: &[i32],
) -> Result<Vec<FileEntry>, TableError> {
    let (bytes, description, field_ids) =
        (fetch(store, pool, &manifest.path).await?, manifest.clone(), metrics_of.to_vec());
    let decode = move || {
        let mut entries = Vec::new();
        let decoded = decode_manifest(&bytes, &description, &mut |mut entry| {
            entry.file.columns.retain(|column| field_ids.contains(&column.field_id));
            entry.file.columns.shrink_to_fit();
            entries.extend(Some(entry).filter(FileEntry::is_live));
            Ok(())
        });
        decoded.map(|()| entries)
    };
    pool.run(decode).await.map_err(|error| unusable(&manifest.path, &error))
}

/// Stores the manifests and the manifest list of a child of the current snapshot, and returns it.
/// The caller has the table's turn, and holds no memory from [`WorkPool::reserve_in_turn`].
pub(crate) async fn write_snapshot(
    store: &TableStore,
    pool: &WorkPool,
    metadata: &Arc<TableMetadata>,
    change: SnapshotChange,
    merges_manifests: bool,
) -> Result<TableSnapshot, TableError> {
    let manifests = match metadata.current_snapshot() {
        Some(parent) => read_manifest_list(store, pool, parent).await?,
        None => Vec::new(),
    };
    let create = |bytes: Vec<u8>| store.create(&metadata.location, "metadata", "avro", bytes.into());
    let (table, id) = (metadata.clone(), (rt::random_u64() >> 1).cast_signed());
    let mut builder = pool.run(move || SnapshotBuilder::new(table, manifests, change, id, merges_manifests)).await;
    while let Some(inputs) = builder.next_inputs() {
        let bytes = inputs.iter().map(|input| input.length).sum::<u64>().saturating_mul(REWRITE_COPIES);
        let _memory = if bytes > 0 { Some(pool.reserve_in_turn(bytes).await) } else { None };
        let mut contents = Vec::new();
        for input in &inputs {
            contents.push(fetch(store, pool, &input.path).await?);
        }
        let manifest;
        (manifest, builder) = pool.run(move || (builder.step(&contents), builder)).await;
        if let Some(manifest) = manifest? {
            builder.stored_at(create(manifest).await?);
        }
    }
    let now_ms = rt::unix_ms();
    let (snapshot, list) = pool.run(move || builder.finish(now_ms)).await?;
    Ok(TableSnapshot { manifest_list: create(list).await?, ..snapshot })
}

/// Reads a file. One wrong bit could drop a data file from the table, so the file of another
/// engine, whose name has no checksum, is read twice.
async fn fetch(store: &TableStore, pool: &WorkPool, uri: &str) -> Result<Bytes, TableError> {
    let first = store.read(uri).await?;
    if file_id(uri).is_some() {
        return Ok(first);
    }
    let second = store.read(uri).await?;
    let confirmed = pool.run(move || (first == second).then_some(first)).await;
    confirmed.ok_or_else(|| TableError::Unavailable(format!("two reads of {uri:?} differ")))
}

fn unusable(uri: &str, error: &IcebergError) -> TableError {
    TableError::Stopped(format!("cannot use {uri:?}: {error}"))
}
