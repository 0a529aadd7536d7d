//! The manifests and the restore points that a sweep deletes after a restore, and those that it
//! keeps.

use std::collections::BTreeSet;

use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_cluster::store::restore_point;
use ailurus_model::TopicIdPartition;
use ailurus_tiering::manifests::format::{Manifest, ManifestName};
use ailurus_wire::restore_store::RestoreStoreRequest;

use super::restore::{all, live, lost_cluster, only, restore, step};
use super::*;

/// Longer than a sweep keeps a former owner's manifest, or an unused restore point.
const GRACE: Duration = Duration::from_secs(45);
/// The time for which a deleted topic can be restored.
const DELETE_DELAY: Duration = Duration::from_secs(120);

fn restore_points() -> Vec<u128> {
    with_store(|store| store.objects().keys().filter_map(|name| restore_point::id_of(name)).collect())
}

/// Returns the generations of the manifests that have an entry for `partition`.
fn generations_of(partition: TopicIdPartition) -> BTreeSet<u32> {
    let generation = |(text, bytes): (&String, &Bytes)| {
        let name = ManifestName::parse(text)?;
        let entries = Manifest::decode(name, bytes).unwrap().0;
        entries.iter().any(|entry| entry.partition == partition).then_some(name.generation)
    };
    with_store(|store| store.objects().iter().filter_map(generation).collect())
}

/// Restores `t` with [`DELETE_DELAY`].
async fn restore_with_delay(client: &Client) {
    let configs = vec![format!("remote.delete.delay.ms={}", DELETE_DELAY.as_millis()).into()];
    restore(client, RestoreStoreRequest { configs, ..only("t", -1) }).await;
}

#[test]
fn only_the_restore_points_of_an_abandoned_restore_are_deleted() {
    let (abandoned, bucket) = live(2, &[], &lost_cluster(), async |_| {
        restore(&client(), only("t", 1100)).await;
        restore_points()
    });
    assert_eq!(abandoned.len(), 1);
    live(3, &[], &bucket, async move |broker| {
        let client = client();
        restore(&client, all()).await;
        let used = Vec::from_iter(restore_points().into_iter().filter(|id| !abandoned.contains(id)));
        assert!(!used.is_empty());
        step(&client, all(), "finish").await.unwrap();
        rt::sleep(Duration::from_secs(20)).await;
        assert!(restore_points().contains(&abandoned[0]), "a restore may be about to name it");

        rt::sleep(GRACE).await;
        assert_eq!(restore_points(), used);
        lose_replicas(broker, "t").await;
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 30..400).await;
    });
}

#[test]
fn a_restore_point_stays_while_its_deleted_topic_can_be_restored() {
    live(2, &[], &lost_cluster(), async |broker| {
        let client = client();
        restore_with_delay(&client).await;
        step(&client, all(), "finish").await.unwrap();
        let topic = broker.target("t", 0).topic;
        client.delete_topics(&["t".into()]).await.unwrap();
        // A slow restore has written `pending`, and the controller does not know it yet. The upper
        // half of an id names the topic, so `foreign` belongs to another one.
        let [pending, foreign] = [restore_point::new_id(topic), restore_point::new_id(topic) ^ 1 << 64];
        with_store(|store| {
            store.objects().extend([pending, foreign].map(|id| (restore_point::name_of(id), "x".into())))
        });

        rt::sleep(GRACE).await;
        assert_eq!([pending, foreign].map(|id| restore_points().contains(&id)), [true, false]);

        rt::sleep(DELETE_DELAY).await;
        assert!(!restore_points().contains(&pending), "the topic has expired");
    });
}

#[test]
fn a_topic_that_is_deleted_right_after_its_restore_outlives_the_handover() {
    live(2, &[], &lost_cluster(), async |broker| {
        let client = client();
        restore_with_delay(&client).await;
        let deleted = broker.target("t", 0);
        client.delete_topics(&["t".into()]).await.unwrap();
        step(&client, all(), "finish").await.unwrap();
        assert!(generations_of(CONTROLLER).contains(&0));
        rt::sleep(GRACE).await;
        assert_eq!(generations_of(CONTROLLER), [1].into(), "the handover is over");
        assert_eq!(generations_of(deleted), [0].into(), "only the former owner has saved the topic");

        let done = restore(&client, only("t", -1)).await;
        assert_eq!((done.topics[0].records, done.warnings), (370, Vec::new()));
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 30..400).await;
    });
}
