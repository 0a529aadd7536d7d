//! Tests the sweep on a table in the simulated store.

use std::sync::Arc;
use std::time::Duration;

use ailurus_iceberg::*;
use ailurus_rt::sim::{Sim, SimConfig, StoreFaults, with_store};
use ailurus_rt::{self as rt, ObjectStore};
use bytes::Bytes;

use super::manifests::{read_manifest, read_manifest_list, write_snapshot};
use super::notices::{self, UnusedFiles};
use super::policy::idle_expiry;
use super::sweep::OrphanSweep;
use crate::error::TableError;
use crate::pool::WorkPool;
use crate::progress::copy_of;
use crate::store::TableStore;
use crate::table::CREATED_PROPERTY;

const LOCATION: &str = "s3://lake/t";
const FILE_AGE_MAX: Duration = Duration::from_secs(1);
const DELAY_SECONDS: u64 = 10;

struct SweptTable {
    store: TableStore,
    pool: WorkPool,
    metadata: Arc<TableMetadata>,
    metadata_location: String,
}

fn run(test: impl AsyncFnOnce(SweptTable) + 'static) {
    let main = async move || {
        let (schema, spec, properties) = Default::default();
        let metadata = TableMetadata::new(uuid_text(1), LOCATION.into(), schema, spec, properties, 0).into();
        let (store, pool) = (TableStore::new(ObjectStore::simulated(), "s3://lake"), WorkPool::new(8 << 20));
        let mut table = SweptTable { store, pool, metadata, metadata_location: String::new() };
        table.set(CREATED_PROPERTY, &rt::unix_ms().to_string()).await;
        table.set(METADATA_LOG_PROPERTY, "1").await;
        test(table).await;
    };
    Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(main).finished();
}

impl SweptTable {
    async fn create(&self, folder: &str) -> String {
        self.store.create(LOCATION, folder, "bin", Bytes::from_static(b"x")).await.unwrap()
    }

    /// Applies `commit`, and then expires all snapshots without a reference.
    async fn commit(&mut self, commit: TableCommit) {
        let (changed, mut expiry) =
            (commit.apply(&self.metadata, Some(&self.metadata_location), 0).unwrap(), TableCommit::default());
        expiry.expire(&changed, &SnapshotRetention { age_ms: 0, count_max: 1 }, i64::MAX);
        self.metadata = expiry.apply(&changed, None, 0).unwrap().into();
        self.metadata_location = self.create("metadata").await;
    }

    async fn update(&mut self, update: TableUpdate) {
        self.commit(TableCommit { requirements: Vec::new(), updates: vec![update] }).await;
    }

    async fn set(&mut self, name: &str, value: &str) {
        self.update(TableUpdate::SetProperties([(name.into(), value.into())].into())).await;
    }

    async fn manifests(&self) -> Vec<ManifestFile> {
        let Some(snapshot) = self.metadata.current_snapshot() else { return Vec::new() };
        read_manifest_list(&self.store, &self.pool, snapshot).await.unwrap()
    }

    /// Makes a new file the only one, with its URI spelled as another engine would.
    async fn overwrite(&mut self) -> String {
        let (uri, mut commit) = (self.create("data").await, TableCommit::default());
        let added = vec![DataFile { path: uri.replace("s3:", "s3a:"), ..DataFile::default() }];
        let mut change = SnapshotChange { operation: SnapshotOperation::Overwrite, added, ..Default::default() };
        for manifest in self.manifests().await {
            change.removed.extend(read_manifest(&self.store, &self.pool, &manifest, &[]).await.unwrap());
        }
        commit.add_snapshot(
            &self.metadata,
            write_snapshot(&self.store, &self.pool, &self.metadata, change, true).await.unwrap(),
        );
        self.commit(commit).await;
        uri
    }

    async fn sweep_after(&self, seconds: u64) -> Result<(), TableError> {
        rt::sleep(Duration::from_secs(seconds)).await;
        let SweptTable { store, pool, metadata, metadata_location } = self;
        let (begun_ms, delay_ms) = (rt::unix_ms(), DELAY_SECONDS as i64 * 1000);
        OrphanSweep { store, pool, metadata, metadata_location, begun_ms, file_age_max: FILE_AGE_MAX, delay_ms }
            .run()
            .await
    }

    async fn sweep_twice(&self) {
        self.sweep_after(DELAY_SECONDS).await.unwrap();
        self.sweep_after(DELAY_SECONDS).await.unwrap();
    }

    fn has(&self, uri: &str) -> bool {
        with_store(|store| store.objects().contains_key(&self.store.name_of(uri).unwrap()))
    }

    /// Shortens an Avro file, whose header and blocks each end with the same marker.
    async fn remove_last_block(&self, uri: &str) {
        let bytes = self.store.read(uri).await.unwrap();
        let (start, marker) = bytes.split_last_chunk::<16>().unwrap();
        let end = start.windows(marker.len()).rposition(|it| it == marker).unwrap() + marker.len();
        with_store(|store| store.objects().insert(self.store.name_of(uri).unwrap(), bytes.slice(..end)));
    }

    fn damage(&self, uri: &str) {
        with_store(|store| store.objects().insert(self.store.name_of(uri).unwrap(), Bytes::from_static(b"?")));
    }
}

#[test]
fn no_snapshot_expires_while_the_current_one_is_from_another_engine() {
    run(async |mut table| {
        table.overwrite().await;
        let first = table.metadata.current_snapshot().unwrap().clone();
        table.overwrite().await;
        let mut metadata = TableMetadata::clone(&table.metadata);
        metadata.snapshots.insert(0, first);
        for (own, is_due) in [(0, false), (1, true)] {
            metadata.snapshots[own].summary.insert(crate::progress::PROGRESS_KEY.into(), String::new());
            metadata.properties.extend(copy_of(&metadata.snapshots[own]));
            let retention = SnapshotRetention { age_ms: 0, count_max: 1 };
            assert_eq!(idle_expiry(&metadata, &retention, i64::MAX).is_some(), is_due);
        }
    });
}

#[test]
fn only_the_files_of_the_table_remain() {
    run(async |mut table| {
        for _ in 0..30 {
            table.overwrite().await;
        }
        let live = table.overwrite().await;
        table.sweep_twice().await;
        let mut expected = vec![live, table.metadata_location.clone(), table.metadata.metadata_log[0].1.clone()];
        expected.push(table.metadata.snapshots[0].manifest_list.clone());
        expected.extend(table.manifests().await.into_iter().map(|manifest| manifest.path));
        assert!(expected.iter().all(|uri| table.has(uri)));
        assert_eq!(with_store(|store| store.objects().len()), expected.len());
    });
}

#[test]
fn the_delay_begins_when_the_last_snapshot_with_a_file_has_expired() {
    run(async |mut table| {
        let tagged = table.overwrite().await;
        let reference = SnapshotRef { is_tag: true, ..table.metadata.refs[MAIN_BRANCH].clone() };
        table.update(TableUpdate::SetRef { name: "audit".into(), reference }).await;
        table.overwrite().await;
        table.sweep_twice().await;
        table.update(TableUpdate::RemoveRef("audit".into())).await;
        for (seconds, stays) in [(0, true), (DELAY_SECONDS - 1, true), (1, false)] {
            table.sweep_after(seconds).await.unwrap();
            assert_eq!(table.has(&tagged), stays);
        }
    });
}

#[test]
fn a_file_that_may_still_be_committed_gets_no_notice() {
    run(async |table| {
        table.sweep_twice().await;
        let orphan = table.create("data").await;
        for (seconds, stays) in [(1, true), (DELAY_SECONDS, true), (DELAY_SECONDS, false)] {
            table.sweep_after(seconds).await.unwrap();
            assert_eq!(table.has(&orphan), stays);
        }
    });
}

#[test]
fn the_files_of_other_engines_and_other_tables_stay() {
    run(async |mut table| {
        let (of_predecessor, foreign) = (table.create("data").await, format!("{LOCATION}/data/00000-0-a.parquet"));
        table.store.write(&foreign, vec![Bytes::from_static(b"x")]).await.unwrap();
        rt::sleep(FILE_AGE_MAX).await;
        table.set(CREATED_PROPERTY, &rt::unix_ms().to_string()).await;
        let uris = [of_predecessor, foreign, table.create("data/other/data").await, table.create("data").await];
        table.sweep_twice().await;
        assert_eq!(uris.map(|uri| table.has(&uri)), [true, true, true, false]);
    });
}

#[test]
fn a_notice_alone_deletes_nothing() {
    run(async |mut table| {
        let (first, older_version) = (table.overwrite().await, table.metadata.clone());
        table.overwrite().await;
        table.sweep_after(DELAY_SECONDS).await.unwrap();

        table.damage(&table.manifests().await[0].path);
        assert!(table.sweep_after(DELAY_SECONDS).await.is_err());
        table.set("gc.enabled", "false").await;
        table.sweep_twice().await;
        table.metadata = older_version;
        table.sweep_twice().await;
        assert!(table.has(&first));
    });
}

#[test]
fn a_file_that_ends_after_a_block_stops_sweeps_and_commits() {
    for (is_foreign, is_list) in [(false, false), (false, true), (true, false), (true, true)] {
        run(async move |mut table| {
            let (orphan, live) = (table.create("data").await, table.overwrite().await);
            let mut manifests = table.manifests().await;
            let removed = read_manifest(&table.store, &table.pool, &manifests[0], &[]).await.unwrap();
            let mut snapshot = table.metadata.snapshots[0].clone();
            if is_foreign {
                let content = table.store.read(&manifests[0].path).await.unwrap();
                manifests[0].path = format!("{LOCATION}/metadata/m0.avro");
                table.store.write(&manifests[0].path, vec![content]).await.unwrap();
                let builder =
                    SnapshotBuilder::new(table.metadata.clone(), manifests.clone(), Default::default(), 1, false);
                snapshot.manifest_list = format!("{LOCATION}/metadata/snap.avro");
                table.store.write(&snapshot.manifest_list, vec![builder.finish(0).unwrap().1.into()]).await.unwrap();
                Arc::make_mut(&mut table.metadata).snapshots[0] = snapshot.clone();
            }
            table.sweep_after(DELAY_SECONDS).await.unwrap();
            table.remove_last_block(if is_list { &snapshot.manifest_list } else { &manifests[0].path }).await;
            let is_noticed = |error: TableError| {
                error.to_string().contains(if is_foreign { "ends after 0 of 1 files" } else { "checksum" })
            };
            assert!(table.sweep_after(DELAY_SECONDS).await.is_err_and(is_noticed));
            assert!(table.has(&orphan) && table.has(&live));
            let change = SnapshotChange { operation: SnapshotOperation::Delete, removed, ..Default::default() };
            assert!(
                write_snapshot(&table.store, &table.pool, &table.metadata, change, true).await.is_err_and(is_noticed)
            );
        });
    }
}

#[test]
fn a_damaged_notice_is_replaced() {
    run(async |table| {
        let orphan = table.create("data").await;
        table.sweep_after(DELAY_SECONDS).await.unwrap();
        table.damage(notices::list(&table.store, LOCATION, i64::MAX).await.unwrap().first().unwrap());
        assert!(table.sweep_after(DELAY_SECONDS).await.is_err() && table.has(&orphan));
        assert!(table.sweep_after(DELAY_SECONDS).await.is_ok() && !table.has(&orphan));
    });
}

#[test]
fn a_file_that_cannot_be_deleted_holds_up_no_other() {
    run(async |table| {
        let held = vec![table.store.name_of(&table.create("data").await).unwrap()];
        with_store(|store| store.set_faults(StoreFaults { held, ..StoreFaults::default() }));
        table.sweep_after(DELAY_SECONDS).await.unwrap();
        let orphan = table.create("metadata").await;
        for stays in [true, false] {
            assert!(table.sweep_after(DELAY_SECONDS).await.is_err());
            assert_eq!(table.has(&orphan), stays);
        }
    });
}

#[test]
fn only_the_first_version_of_a_notice_is_read() {
    run(async |table| {
        for (version, expected) in [(1, Some([true, false, false])), (2, None)] {
            let bytes = vec![version, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 1, 2];
            let uri = table.store.create(LOCATION, "sweeps", "notice", bytes.into()).await.unwrap();
            let names = [(8, 1), (9, 1), (8, 258)].map(|(ms, id)| format!("{ms:013}-{id:016x}-00000000.avro"));
            let unused = UnusedFiles::read(&table.store, &uri).await.ok();
            assert_eq!(unused.map(|unused| names.map(|name| unused.contains(&name))), expected);
        }
    });
}
