//! The merging of manifests, the expiry of snapshots, and the deletion of unused files.

use super::*;

const BRIEF: Settings = &[("iceberg.snapshot.retention.ms", "5000"), ("iceberg.delete.delay.ms", "20000")];

/// Returns the numbers of snapshots and of current manifests.
async fn counts(broker: Broker) -> (usize, usize) {
    read(&location(broker, MAIN).await, |table| (table.metadata().snapshots.len(), table.manifests().unwrap().len()))
}

#[test]
fn an_idle_table_sheds_its_history_only_with_maintenance_and_after_the_delay() {
    with_lake(async |broker| {
        broker.create("t", 1, &[RAW, BRIEF, &[("iceberg.maintenance.enable", "false")]].concat()).await;
        for _ in 0..10 {
            fill(0, 1).await;
            until_covered().await;
        }
        let queried = location(broker, MAIN).await;
        let files = read(&queried, |table| table.files().unwrap());
        rt::sleep(Duration::from_secs(45)).await;
        assert!(matches!(counts(broker).await, (10.., 10)));

        alter("t", &[("iceberg.maintenance.enable", "true")]).await.unwrap();
        until("the expiry", async || counts(broker).await == (1, 2)).await;
        rt::sleep(Duration::from_secs(19)).await;
        assert_eq!(read(&queried, |table| table.rows().unwrap().len()), 10);

        let exists = |uri: &str| with_store(|store| store.objects().contains_key(sim_server::table::object_name(uri)));
        until("the deletion", async || !files.iter().any(|entry| exists(&entry.file.path))).await;
        check_offsets(broker, 0..10).await;
    });
}
