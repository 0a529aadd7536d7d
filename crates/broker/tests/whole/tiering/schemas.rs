//! The schema registry while the store is down.

use std::collections::BTreeMap;

use serde_json::Value;

use super::restore::{all, live, restore, step};
use super::*;
use crate::registry::{call, get, record, register};
use crate::trio::{Trio, on_three};

const REGISTRY: Settings = &[
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "200"),
    ("log.retention.check.interval.ms", "200"),
    ("log.cleaner.backoff.ms", "200"),
    ("log.local.retention.bytes", "0"),
    ("registry.listener", "localhost:8081"),
];

fn trio_client() -> Client {
    Client::new(ClientConfig { bootstrap: (1..=3).map(|id| format!("b{id}:{PORT}")).collect(), ..Default::default() })
}

/// Registers the ids 1 to 12 in so many uploads that the store compacts some. Then deletes the
/// subject of id 1 softly, and that of id 12 for good.
async fn fill_registry(client: &Client) {
    for id in 1..=12 {
        assert_eq!(register(client, &format!("s{id}"), &record(&format!("f{id}"))).await, id);
        rt::sleep(Duration::from_millis(500)).await;
    }
    for target in ["s1", "s12", "s12?permanent=true"] {
        assert_eq!(call(client, &format!("DELETE /subjects/{target}"), &Value::Null).await.0, 200);
    }
}

/// Checks that a new leader has the state of [`fill_registry`] while the store is down.
async fn check_failover(trio: &Trio, client: &Client) {
    let partition = async || {
        client.metadata(Some(&["_schemas".into()]), false).await.unwrap().topics.remove(0).partitions.remove(0)
    };
    until("three replicas are in sync", async || partition().await.isr.len() == 3).await;
    rt::sleep(Duration::from_secs(5)).await;
    set_faults(StoreFaults { outage: Some(ObjectStoreError::Unavailable("down".into())), ..Default::default() });
    trio.kill(partition().await.leader);
    rt::sleep(Duration::from_secs(1)).await;
    for id in 1..=11 {
        assert_eq!(get(client, &format!("/schemas/ids/{id}")).await["schema"], record(&format!("f{id}")));
    }
    assert_eq!(get(client, "/subjects").await.as_array().unwrap().len(), 10);
    assert_eq!(register(client, "new", &record("new")).await, 13);
}

#[test]
fn the_registry_loads_without_the_store() {
    on_three(REGISTRY, async |trio| {
        let client = trio_client();
        fill_registry(&client).await;
        check_failover(&trio, &client).await;
    });
}

/// The disks of an older cluster may lack the first schemas in the same way.
#[test]
fn a_restored_registry_returns_to_the_disks() {
    let ((), bucket) = live(1, &REGISTRY[1..], &BTreeMap::new(), async |_| {
        fill_registry(&client()).await;
        assert_eq!(client().upload_store(None, &|_, _| {}).await.unwrap().problems, [""; 0]);
    });
    let bucket = &*Box::leak(Box::new(bucket));
    on_three(REGISTRY, async move |trio| {
        with_store(|store| store.objects().extend(bucket.clone()));
        let client = trio_client();
        restore(&client, all()).await;
        step(&client, all(), "finish").await.unwrap();
        check_failover(&trio, &client).await;
    });
}

#[test]
fn a_removed_schema_leaves_the_disks_after_the_others_are_copied() {
    on_three(REGISTRY, async |trio| {
        let client = trio_client();
        fill_registry(&client).await;
        let end = trio.look_at(1, "_schemas", |it| it.replica().next_offset()).await;
        let setting = |name: &str, value: &str| [ConfigUpdate::Set(name.into(), value.into())];
        let topic = Resource::Topic("_schemas".into());
        assert!(client.alter_configs(&topic, &setting("local.retention.ms", "1"), false).await.is_err());
        client.alter_configs(&topic, &setting("max.compaction.lag.ms", "1000"), false).await.unwrap();
        until("the tombstone has left", async || trio.look_at(1, "_schemas", |it| it.local_start()).await >= end).await;
        check_failover(&trio, &client).await;
    });
}
