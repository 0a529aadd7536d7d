//! Restores from the objects that an earlier simulation has left.

use std::collections::BTreeMap;

use ailurus_client::ClientError;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::deleted::DeletedTopicChange;
use ailurus_security::acl::{Acl, AclAlteration, Operation, ResourceType};
use ailurus_security::{SecurityCommand, users};
use ailurus_tiering::manifests::format::ManifestName;
use ailurus_tiering::restore::{RestoreRequest, RestoreStep, run};
use ailurus_wire::restore_store::{RestoreStoreRequest, RestoreStoreResponse};

use super::compaction::{COMPACTED, keyed, read_all};
use super::inspection::verify_all;
use super::*;
use crate::trio::on_three;

pub(super) type Bucket = BTreeMap<String, Bytes>;

/// Settings with which the store keeps all objects with records.
pub(super) const NO_SWEEPS: Settings = &[("remote.storage.sweep.interval.ms", "3600000")];
const READ_ONLY: Settings = &[("remote.storage.read.only", "true")];

/// Runs `life` on a broker whose store begins with `bucket`. Returns its result, and the objects at
/// that moment.
pub(super) fn live<T: 'static>(
    seed: u64,
    settings: Settings,
    bucket: &Bucket,
    life: impl AsyncFnOnce(Broker) -> T + 'static,
) -> (T, Bucket) {
    let bucket = bucket.clone();
    let main = async move || {
        with_store(|store| store.objects().extend(bucket));
        set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() });
        let result = life(Broker::start(&[STORE, settings].concat()).await).await;
        (result, with_store(|store| store.objects().clone()))
    };
    Sim::new(seed, SimConfig { shards: 1 + seed as u16 % 2, ..SimConfig::default() }).run(main).finished()
}

pub(super) fn all() -> RestoreStoreRequest {
    RestoreStoreRequest { is_forced: true, ..Default::default() }
}

pub(super) fn only(topic: &str, until_ms: i64) -> RestoreStoreRequest {
    RestoreStoreRequest { topics: Some(vec![topic.into()]), until_ms, ..all() }
}

pub(super) async fn step(
    client: &Client,
    request: RestoreStoreRequest,
    step: &str,
) -> Result<RestoreStoreResponse, ClientError> {
    client.restore_store(&RestoreStoreRequest { step: step.into(), ..request }).await
}

/// Restores topics with their offsets, as the command does.
pub(super) async fn restore(client: &Client, request: RestoreStoreRequest) -> RestoreStoreResponse {
    let done = step(client, request, "topics").await.unwrap();
    assert!(done.problems.is_empty() && done.topics.iter().all(|topic| topic.failure.is_none()), "{done:?}");
    for offsets in done.offsets.chunk_by(|one, next| one.group_id == next.group_id) {
        client.restore_offsets(&offsets[0].group_id, offsets).await.unwrap();
    }
    done
}

async fn committed(client: &Client) -> Vec<i64> {
    client.committed("g").await.unwrap().values().map(|it| it.offset).collect()
}

fn acl() -> Acl {
    let (name, principal, host) = ("t".into(), "User:alice".into(), "*".into());
    Acl {
        resource_type: ResourceType::Topic,
        name,
        is_prefix: false,
        principal,
        host,
        operation: Operation::Read,
        allows: true,
    }
}

/// Returns the bucket of a cluster whose topic `t` has the offsets 30 to 399 in its first
/// partition. Record N has the timestamp 1000 + N, and group `g` has committed offset 300.
pub(super) fn lost_cluster() -> Bucket {
    let life = async |broker: Broker| {
        let tiered = [("remote.storage.enable", "true"), ("local.retention.bytes", "0"), ("max.message.bytes", "5000")];
        let configs = tiered.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let (name, partitions, replication_factor) = ("t".to_owned(), Some(2), Some(3));
        let topic = NewTopic {
            name,
            partitions,
            replication_factor,
            allows_fewer_replicas: true,
            configs,
            ..Default::default()
        };
        broker.cluster.local().submit(Command::CreateTopics(vec![topic])).await.unwrap();
        broker.create("u", 1, TIERED).await;
        broker.create("local", 3, &[("cleanup.policy", "compact")]).await;
        broker.produce("u", 0, &[(None, b"v")]).await;
        let client = client();
        for number in 0..200 {
            client.produce("t", 0, batch(&[1000 + 2 * number, 1001 + 2 * number]).build(), Acks::All).await.unwrap();
            rt::sleep(Duration::from_millis(if number < 195 { 0 } else { 1000 })).await;
        }
        delete_before("t", 30).await;
        client.commit("g", &[(("t".to_owned(), 0), 300), (("local".to_owned(), 0), 5)].into()).await.unwrap();
        let set = vec![users::Credential::new(users::ScramHash::Sha256, 4096, b"salt", &[1; 32])];
        let user = users::UserAlteration {
            user: "alice".into(),
            set,
            remove: vec![],
            only_as_first: false,
            decoy_key: users::DecoyKey([1; 32]),
        };
        let rules = vec![SecurityCommand::Acl(AclAlteration::Create(acl())), SecurityCommand::User(user)];
        broker.cluster.local().submit(Command::Security(rules)).await.unwrap();
        until_only_remote(broker, 400).await;
        rt::sleep(Duration::from_secs(5)).await;
    };
    live(1, &[("log.retention.ms", "-1")], &Bucket::new(), life).1
}

#[test]
fn a_cluster_comes_back_from_its_bucket_twice() {
    let bucket = lost_cluster();
    let planned = bucket.clone();
    let ((), second) = live(2, &[], &bucket, async move |broker| {
        let client = client();
        let plan = step(&client, all(), "plan").await.unwrap();
        let topics: Vec<_> =
            plan.topics.iter().map(|it| (&*it.name, it.partitions, it.is_tiered, it.records)).collect();
        assert_eq!(topics, [("local", 3, false, 0), ("t", 2, true, 370), ("u", 1, true, 1)]);
        assert_eq!((plan.groups, plan.users, plan.acls, plan.is_open), (1, 1, 1, false));
        let unforced = step(&client, RestoreStoreRequest::default(), "topics").await;
        assert_eq!(unforced.unwrap_err().code(), Some(ErrorCode::PolicyViolation));
        assert!(with_store(|store| *store.objects() == planned) && broker.cluster.local().state().is_unused());

        restore(&client, all()).await;
        assert!(step(&client, all(), "rules").await.unwrap().problems.is_empty());
        assert!(
            restore(&client, all()).await.topics.iter().all(|topic| topic.is_present),
            "a repetition changes nothing"
        );
        step(&client, all(), "finish").await.unwrap();
        step(&client, all(), "finish").await.unwrap();
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        assert_eq!((offsets(broker).await, committed(&client).await), ([30, 400, 399, 400], vec![300]));
        let configs = broker.cluster.local().state().topic("t").unwrap().configs.clone();
        assert_eq!((&*configs["max.message.bytes"], &*configs["retention.ms"]), ("5000", "-1"));
        assert!(broker.cluster.local().state().next_producer_id() >= 1 << 32);
        fill(50).await;
        until_only_remote(broker, 500).await;
        check_readable(broker, 30..500).await;
        let consumer = ailurus_wire::fetch::FetchPartition {
            last_fetched_epoch: find(broker, "t", 1399).await.2,
            ..fetch(&[(0, 400)], 1).topics[0].partitions[0].clone()
        };
        let mut continued = fetch(&[(0, 400)], 1);
        continued.topics[0].partitions[0] = consumer;
        assert_eq!(base_offsets(&fetch_one(broker, &continued).await)[0], 400, "a consumer sees no truncation");
        until("the former manifests are deleted", async || {
            with_store(|store| !store.objects().keys().any(|name| name.starts_with("manifests/0-")))
        })
        .await;
        until_saved(broker).await;
        assert_eq!(verify_all(&client).await.problems, [""; 0]);
        assert!(step(&client, all(), "plan").await.unwrap_err().to_string().contains("owns the object store"));
    });
    live(3, &[], &second, async |broker| {
        let client = client();
        restore(&client, all()).await;
        step(&client, all(), "rules").await.unwrap();
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 30..500).await;
        assert_eq!(committed(&client).await, [300]);
        let security = broker.cluster.local().state().security().clone();
        assert!(security.acls().all().contains(&acl()) && security.users().credentials("alice").len() == 1);
    });
}

#[test]
fn one_topic_is_restored_to_any_time_until_the_restore_is_finished() {
    let bucket = lost_cluster();
    let former: Vec<String> = bucket.keys().filter(|name| !name.starts_with("owner/")).cloned().collect();
    let ((), open) = live(2, &[], &bucket, async move |broker| {
        let client = client();
        assert!(step(&client, only("x", -1), "topics").await.unwrap_err().to_string().contains("has no topic `x`"));
        for (until_ms, end, last_ms) in
            [(0, 30, -1), (1100, 102, 1100), (1395, 396, 1395), (9999, 400, 1399), (1201, 202, 1201)]
        {
            client.delete_topics(&["t".into()]).await.unwrap();
            let planned = step(&client, only("t", until_ms), "plan").await.unwrap().topics.remove(0);
            let (records, batch_bytes) = ((last_ms - 1029).max(0), batch(&[0, 1]).build().len() as i64);
            let bytes = records / 2 * batch_bytes + records % 2 * batch(&[0]).build().len() as i64;
            assert_eq!((planned.records, planned.size_bytes), (records, bytes));
            restore(&client, only("t", until_ms)).await;
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
            assert_eq!(
                (offsets(broker).await[..2].to_vec(), committed(&client).await),
                (vec![30, end], vec![end.min(300)])
            );
            assert_eq!(find(broker, "t", MAX_TIMESTAMP).await.1, last_ms);
            fill(30).await;
            until_only_remote(broker, end + 60).await;
            check_readable(broker, 30..end + 60).await;
            assert_eq!(verify_all(&client).await.problems, [""; 0]);
        }
        rt::sleep(Duration::from_secs(10)).await;
        assert!(with_store(|store| former.iter().all(|name| store.objects().contains_key(name))));
        assert!(broker.cluster.local().state().topic("u").is_none());
        let findings = client.describe_health(None).await.unwrap().unwrap().findings;
        assert!(findings[0].why.contains("restore is not finished"), "{findings:?}");
    });
    live(3, &[], &open, async |broker| {
        let client = client();
        let plan = step(&client, all(), "plan").await.unwrap();
        assert_eq!(
            plan.topics.iter().map(|it| it.records).collect::<Vec<_>>(),
            [0, 232, 1],
            "both former clusters count"
        );
        assert!(plan.was_restoring && plan.warnings[0].contains("--discard-unfinished"), "{plan:?}");
        let former = step(&client, RestoreStoreRequest { discards_unfinished: true, ..all() }, "plan").await.unwrap();
        assert_eq!(former.topics[1].records, 370);
        restore(&client, only("t", -1)).await;
        step(&client, all(), "finish").await.unwrap();
        let own = format!("topics/{:032x}/", broker.target("t", 0).topic.0);
        until("only needed objects are left", async || {
            let is_own = |name: &String| name.starts_with(&own) || name.starts_with("shared/");
            objects().iter().all(is_own) && verify_all(&client).await.unneeded.is_empty()
        })
        .await;
        assert!(objects().len() < 25, "the objects of the other attempts are left: {:?}", objects());
        check_readable(broker, 30..262).await;
    });
}

/// Compaction and rewrites replace objects all the time, and the store loses and delays requests.
#[test]
fn a_cluster_that_is_lost_at_any_moment_leaves_a_beginning_of_its_records() {
    for seed in 0..3 {
        let (count, bucket) = live(seed, &[], &Bucket::new(), async |broker| {
            broker.create("t", 1, COMPACTED).await;
            let (latency, lateness) = (Duration::from_millis(10), Duration::from_secs(2));
            set_faults(StoreFaults {
                latency,
                lost_reply_ppm: 20_000,
                late_ppm: 20_000,
                lateness,
                ..Default::default()
            });
            let (client, count) = (client(), 300 + rt::random_below(200) as i64);
            for number in 0..count {
                let batch = keyed(&[((number % 40).to_string(), Some(number.to_string()))]);
                client.produce("t", 0, batch.build(), Acks::All).await.unwrap();
                rt::sleep(Duration::from_millis(50)).await;
            }
            count
        });
        live(seed + 100, &[], &bucket, async move |_| {
            let client = client();
            let end = restore(&client, all()).await.topics[0].records;
            assert!((count - 200..=count).contains(&end), "{end} of {count} records");
            assert_eq!(verify_all(&client).await.problems, [""; 0]);
            let found = read_all(&client).await;
            assert!(found.iter().all(|(offset, _, value)| *value == Some(offset.to_string())));
            assert!(found.iter().rev().map(|(offset, ..)| *offset).take(40).eq((end - 40..end).rev()));
        });
    }
}

#[test]
fn a_restore_backs_off_while_the_store_throttles() {
    let mut bucket = lost_cluster();
    // A large cluster has a manifest for each shard.
    let saved = bucket.iter().find(|(text, _)| ManifestName::parse(text).is_some()).unwrap().1.clone();
    bucket.extend((0..60).map(|id| (ManifestName { generation: 0, id }.to_string(), saved.clone())));
    live(2, &[], &bucket, async |broker| {
        set_faults(StoreFaults { throttled_ppm: 50_000, ..Default::default() });
        restore(&client(), all()).await;
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(20)).await);
        assert!(with_store(|store| store.counts().gets) < 1000);
        set_faults(StoreFaults::default());
        check_readable(broker, 30..400).await;
    });
}

#[test]
fn an_abandoned_restore_binds_no_later_one() {
    let ((), abandoned) = live(2, &[], &lost_cluster(), async |_| {
        restore(&client(), only("t", 1100)).await;
        rt::sleep(Duration::from_secs(10)).await;
    });
    live(3, &[], &abandoned, async |broker| {
        let client = client();
        assert_eq!(restore(&client, only("t", -1)).await.topics[0].records, 370);
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 30..400).await;
        assert_eq!(committed(&client).await, [300]);
    });
}

#[test]
fn the_names_and_settings_of_an_abandoned_restore_do_not_count() {
    let ((), abandoned) = live(2, &[], &lost_cluster(), async |broker| {
        let (configs, new_name) = (vec!["max.message.bytes=6000".into()], Some("copy".into()));
        restore(&client(), RestoreStoreRequest { configs, new_name, ..only("t", -1) }).await;
        broker.create("u", 1, TIERED).await;
        broker.produce("u", 0, &[(None, b"a"), (None, b"b")]).await;
        rt::sleep(Duration::from_secs(10)).await;
    });
    live(3, &[], &abandoned, async |broker| {
        let topics = restore(&client(), all()).await.topics;
        let tiered = topics.iter().filter(|it| it.is_tiered).map(|it| (it.name.split('-').next().unwrap(), it.records));
        assert_eq!(Vec::from_iter(tiered), [("restored", 2), ("t", 370), ("u", 1)]);
        assert_eq!(broker.cluster.local().state().topic("t").unwrap().configs["max.message.bytes"], "5000");
    });
}

#[test]
fn a_deleted_topic_is_cut_only_by_force_and_an_interrupted_cut_does_not_count() {
    live(1, NO_SWEEPS, &Bucket::new(), async |broker| {
        let client = client();
        broker.create("t", 1, TIERED).await;
        client.produce("t", 0, batch(&[1000, 1001, 1002]).build(), Acks::All).await.unwrap();
        until_only_remote(broker, 3).await;
        until_saved(broker).await;
        client.delete_topics(&["t".into()]).await.unwrap();
        let unforced = step(&client, RestoreStoreRequest { is_forced: false, ..only("t", 1000) }, "topics").await;
        assert!(unforced.unwrap().topics[0].failure.as_ref().unwrap().contains("gives up its 2 later records"));

        let request = RestoreRequest {
            step: RestoreStep::Topics,
            topics: Some(vec!["t".to_owned()]),
            until_ms: Some(1000),
            is_forced: true,
            configs: BTreeMap::new(),
            new_name: None,
            discards_unfinished: false,
        };
        let (before, cluster) = (objects().len(), broker.tiering());
        assert!(run(&cluster, &request, &|_| Box::pin(async { Err(Unavailable) })).await.is_err());
        assert_eq!(objects().len(), before + 1, "the cut object was written");
        assert_eq!(restore(&client, only("t", -1)).await.topics[0].records, 3);
        assert!(cluster.until_led("t", Duration::from_secs(9)).await);
        let records = fetch_one(broker, &fetch(&[(0, 0)], 1)).await.records.unwrap().to_bytes();
        assert_eq!(Batches::new(&records).next().unwrap().unwrap().0.records_count, 3);
    });
}

#[test]
fn a_drill_catches_up_with_many_manifests_that_are_replaced_every_second() {
    live(2, READ_ONLY, &lost_cluster(), async |_| {
        let is_manifest = |(name, _): &(String, Bytes)| ManifestName::parse(name).is_some();
        let (_, content) = with_store(|store| store.objects().clone()).into_iter().find(is_manifest).unwrap();
        let _owner = rt::spawn(rt::TaskClass::Admin, async move {
            let name = |id: u128| ManifestName { generation: 0, id }.to_string();
            for id in 50..u128::MAX {
                with_store(|store| {
                    (store.objects().insert(name(id), content.clone()), store.objects().remove(&name(id - 50)))
                });
                rt::sleep(Duration::from_millis(20)).await;
            }
        });
        rt::sleep(Duration::from_secs(2)).await;
        assert_eq!(step(&client(), only("t", -1), "plan").await.unwrap().topics[0].records, 370);
    });
}

#[test]
fn a_plan_says_what_retention_deletes_right_after_the_restore() {
    let bucket = lost_cluster();
    for setting in ["retention.ms=-1", "retention.ms=1000", "retention.bytes=20000"] {
        live(2, &[], &bucket, async move |broker| {
            let done = restore(&client(), RestoreStoreRequest { configs: vec![setting.into()], ..only("t", -1) }).await;
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
            rt::sleep(Duration::from_secs(3)).await;
            let expired = offsets(broker).await[0] - 30;
            assert_eq!((done.topics[0].expired_records, done.stays_open), (expired, expired > 0));
            assert_eq!(expired > 0, setting != "retention.ms=-1");
        });
    }
}

#[test]
fn a_deleted_topic_comes_back_into_its_cluster_until_it_expires() {
    live(1, NO_SWEEPS, &Bucket::new(), async |broker| {
        let (client, cluster) = (client(), broker.cluster.local());
        broker.create("t", 2, TIERED).await;
        let id = broker.target("t", 0).topic;
        for end in [100, 200] {
            fill(50).await;
            until_only_remote(broker, end).await;
            let epoch = find(broker, "t", EARLIEST_LOCAL).await.2;
            client.delete_topics(&["t".into()]).await.unwrap();
            let listed = step(&client, all(), "plan").await.unwrap().topics;
            assert_eq!(listed.iter().map(|it| (&*it.name, it.records)).collect::<Vec<_>>(), [("t", end)]);
            assert!(step(&client, all(), "topics").await.is_err(), "only named topics come back");
            broker.create("t", 1, &[]).await;
            assert!(step(&client, only("t", -1), "topics").await.unwrap().topics[0].failure.is_some());
            client.delete_topics(&["t".into()]).await.unwrap();
            restore(&client, only("t", -1)).await;
            assert!(restore(&client, only("t", -1)).await.topics[0].is_present && !cluster.state().is_restoring());
            assert!(cluster.until_led("t", Duration::from_secs(9)).await && broker.target("t", 1).topic == id);
            assert!(broker.at_owner("t", 0, |it| it.leader_epoch()).await.0 > epoch);
            check_readable(broker, 0..end).await;
        }
        let refoundings = cluster.state().restore_point(broker.target("t", 0)).unwrap().refoundings;
        client.delete_topics(&["t".into()]).await.unwrap();
        cluster.submit(Command::DeletedTopics(vec![DeletedTopicChange::Expired(id, refoundings)])).await.unwrap();
        let refusal = step(&client, only("t", -1), "topics").await.unwrap_err().to_string();
        assert!(refusal.contains("remote.delete.delay.ms"), "{refusal}");
    });
}

#[test]
fn a_read_only_cluster_serves_the_topics_and_sends_no_write() {
    let bucket = lost_cluster();
    let ((), after) = live(2, READ_ONLY, &bucket, async |broker| {
        let client = client();
        assert!(step(&client, only("t", 1100), "topics").await.unwrap_err().to_string().contains("--dry-run"));
        for _ in 0..2 {
            let done = restore(&client, RestoreStoreRequest::default()).await;
            assert_eq!((&*done.kind, done.silent_in_ms), ("read-only", 0));
            step(&client, all(), "rules").await.unwrap();
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
            check_readable(broker, 30..400).await;
            assert_eq!(committed(&client).await, [300]);
            fill(20).await;
            rt::sleep(Duration::from_secs(30)).await;
            let findings = client.describe_health(None).await.unwrap().unwrap().findings;
            assert!(findings.iter().all(|it| !it.is_problem && !it.what.contains("store")), "{findings:?}");
            client.delete_topics(&["t".into()]).await.unwrap();
        }
        assert!(step(&client, all(), "finish").await.is_err());
        assert!(broker.cluster.local().state().store_owner().is_none());
        assert_eq!(with_store(|store| store.counts().puts), 0);
    });
    assert!(after == bucket);
}

#[test]
fn a_partition_that_loses_its_disk_during_a_restore_begins_at_its_restore_point_again() {
    live(2, &[], &lost_cluster(), async |broker| {
        restore(&client(), only("t", -1)).await;
        lose_replicas(broker, "t").await;
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 30..400).await;
    });
}

#[test]
fn a_cluster_whose_store_was_taken_over_neither_writes_nor_deletes() {
    with_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(100).await;
        until_only_remote(broker, 200).await;
        with_store(|store| {
            store.objects().retain(|name, _| !name.starts_with("owner/"));
            let theirs = ["owner/0000000000000000000000000000000a", "shared/0000000000000000000000000000000b"];
            store.objects().extend(theirs.map(|name| (name.to_owned(), Bytes::from("x"))));
        });
        // A restore waits for this time before it reads the manifests.
        rt::sleep(Duration::from_millis(5200)).await;
        let before = with_store(|store| store.objects().clone());
        assert!(before.contains_key("shared/0000000000000000000000000000000b"));
        fill(100).await;
        delete_before("t", 150).await;
        rt::sleep(Duration::from_secs(40)).await;
        assert!(with_store(|store| *store.objects() == before));
        let findings = client().describe_health(None).await.unwrap().unwrap().findings;
        assert!(findings[0].is_problem && findings[0].why.contains("has taken over"), "{findings:?}");
    });
}

#[test]
fn a_restored_partition_gets_its_replicas_and_survives_its_first_leader() {
    let bucket: &'static Bucket = Box::leak(Box::new(lost_cluster()));
    on_three(STORE, async move |trio| {
        with_store(|store| store.objects().extend(bucket.clone()));
        let client = Client::new(ClientConfig {
            bootstrap: (1..=3).map(|id| format!("b{id}:{PORT}")).collect(),
            ..Default::default()
        });
        restore(&client, all()).await;
        let first = async || {
            client
                .metadata(None, false)
                .await
                .unwrap()
                .topics
                .into_iter()
                .find(|it| it.name == "t")
                .unwrap()
                .partitions
                .remove(0)
        };
        until("three replicas are in sync", async || first().await.isr.len() == 3).await;
        rt::sleep(Duration::from_secs(3)).await;
        trio.kill(first().await.leader);
        assert_eq!(client.produce("t", 0, batch(&[1; 2]).build(), Acks::All).await.unwrap(), Some(400));
        let found = verify_all(&client).await;
        assert!(found.problems.is_empty() && found.bytes >= 185 * batch(&[0; 2]).build().len() as i64, "{found:?}");
    });
}

#[test]
fn the_schemas_of_a_lost_cluster_come_back_with_their_ids() {
    use crate::registry::{get, record, register};
    const REGISTRY: Settings = &[("registry.listener", "localhost:8081")];
    let ((), bucket) = live(1, REGISTRY, &Bucket::new(), async |broker| {
        broker.create("_schemas", 1, &[]).await;
        broker.alter("_schemas", "registry.managed", "true").await;
        let off = [("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")];
        let off = off.map(|(name, value)| ConfigUpdate::Set(name.to_owned(), value.to_owned()));
        assert!(client().alter_configs(&Resource::Topic("_schemas".to_owned()), &off, false).await.is_err());
        for field in ["a", "b"] {
            register(&client(), "s", &record(field)).await;
        }
        until("the schemas are uploaded", async || find(broker, "_schemas", LATEST_TIERED).await.0 == 1).await;
        until("their list is saved", async || !broker.at_owner("_schemas", 0, |it| it.remote().is_unsaved()).await)
            .await;
    });
    live(2, REGISTRY, &bucket, async |_| {
        let client = client();
        restore(&client, all()).await;
        assert_eq!(get(&client, "/schemas/ids/2").await["schema"], record("b"));
        assert_eq!(register(&client, "s", &record("c")).await, 3);
    });
}

#[test]
fn a_restore_brings_back_topics_that_break_the_rules() {
    let rules = &[("topic.rules.name.pattern", "other"), ("topic.rules.partitions.max", "1")];
    live(2, rules, &lost_cluster(), async |broker| {
        restore(&client(), all()).await;
        assert!(["local", "t", "u"].iter().all(|name| broker.cluster.local().state().topic(name).is_some()));
    });
}
