//! Partitions that continue from the store after they have lost their replicas.

use ailurus_cluster::controller::topics::NewTopic;
use ailurus_model::NodeId;

use super::inspection::verify_all;
use super::*;
use crate::trio::on_three;

#[test]
fn a_partition_without_replicas_waits_for_the_store_and_continues_at_its_offsets() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        broker.create("local", 1, &[]).await;
        for end in [100, 200] {
            fill(50).await;
            until_only_remote(broker, end).await;
            set_faults(StoreFaults { outage: Some(ObjectStoreError::Denied("403".into())), ..Default::default() });
            lose_replicas(broker, "t").await;
            lose_replicas(broker, "local").await;
            let (cluster, limit) = (broker.cluster.local(), Duration::from_secs(5));
            rt::sleep(limit).await;
            assert!(cluster.until_led("local", limit).await && !cluster.until_led("t", limit).await);
            until("health names the reason", async || {
                let findings = client().describe_health(None).await.unwrap().unwrap().findings;
                findings.iter().any(|it| it.why.contains("the search for uploaded records"))
            })
            .await;
            set_faults(StoreFaults::default());
            assert!(cluster.until_led("t", Duration::from_secs(60)).await);
            assert_eq!(offsets(broker).await, [0, end, end - 1, end]);
        }
        rt::sleep(Duration::from_secs(10)).await;
        check_readable(broker, 0..200).await;
        assert_eq!(verify_all(&client()).await.problems, [""; 0]);
    });
}

#[test]
fn many_partitions_share_their_searches_and_need_no_manifest() {
    with_one_broker(async |broker| {
        broker.create("t", 100, TIERED).await;
        fill(50).await;
        until_only_remote(broker, 100).await;
        until_saved(broker).await;
        with_store(|store| store.objects().retain(|name, _| !name.starts_with("manifests/")));
        let before = with_store(|store| store.counts().gets);
        lose_replicas(broker, "t").await;
        rt::sleep(Duration::from_millis(100)).await;
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(60)).await);
        assert!(with_store(|store| store.counts().gets) - before < 100);
        check_readable(broker, 0..100).await;
    });
}

#[test]
fn a_partition_waits_while_the_object_with_its_last_offsets_is_damaged() {
    super::restore::live(1, super::restore::NO_SWEEPS, &Default::default(), async |broker| {
        super::damage::fill_remote(broker).await;
        until_saved(broker).await;
        let name = objects().pop().unwrap();
        with_store(|store| store.objects().retain(|name, _| !name.starts_with("manifests/")));
        let sound = with_store(|store| store.objects().insert(name.clone(), Bytes::from_static(b"cut"))).unwrap();
        lose_replicas(broker, "t").await;
        until("health names the object", async || {
            let findings = client().describe_health(None).await.unwrap().unwrap().findings;
            findings.iter().any(|it| it.why.contains(&format!("{name} may have the partition's last records")))
        })
        .await;
        with_store(|store| store.objects().insert(name, sound));
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(60)).await);
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn a_survivor_that_is_behind_gets_the_records_that_the_others_have_uploaded() {
    on_three(STORE, async |trio| {
        let client = |brokers: &[i32]| {
            let bootstrap = brokers.iter().map(|id| format!("b{id}:{PORT}")).collect();
            Client::new(ClientConfig { bootstrap, ..Default::default() })
        };
        let produce = async |client: &Client| client.produce("t", 0, batch(&[1; 2]).build(), Acks::All).await.unwrap();
        let configs = TIERED.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let topic = NewTopic { name: "t".into(), assignments: vec![(0, vec![1, 2, 3])], configs, ..Default::default() };
        trio.submit(1, Command::CreateTopics(vec![topic]));
        rt::sleep(Duration::from_secs(3)).await;
        produce(&client(&[1])).await;
        trio.cut(3, &[1, 2]);
        let majority = client(&[1, 2]);
        for _ in 0..29 {
            produce(&majority).await;
        }
        let uploaded = async |broker| trio.look_at(broker, "t", |it| it.remote().offsets().map(|it| it.end.0)).await;
        until("all records are uploaded", async || uploaded(1).await == Some(60)).await;
        let partition = trio.look_at(3, "t", |it| it.id()).await;
        trio.submit(1, Command::RecoverPartitions(vec![(partition, NodeId(3))]));
        rt::sleep(Duration::from_secs(3)).await;
        trio.heal();
        rt::sleep(Duration::from_secs(15)).await;
        assert_eq!(produce(&client(&[3])).await, Some(60));
        let found = verify_all(&client(&[3])).await;
        assert!(found.problems.is_empty() && found.bytes >= 30 * batch(&[1; 2]).build().len() as i64, "{found:?}");
    });
}
