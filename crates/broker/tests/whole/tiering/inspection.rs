//! The verification of the store, and the tiers in the cluster's health.

use ailurus_partition::PartitionUpload;
use ailurus_wire::verify_store::VerifyStoreRequest;

use super::*;

#[derive(Default, Debug)]
pub(super) struct Verified {
    pub(super) bytes: i64,
    pub(super) problems: Vec<String>,
    pub(super) unneeded: Vec<String>,
}

/// Verifies the first partition of `t`, and the listing.
pub(super) async fn verify_all(client: &Client) -> Verified {
    let (mut found, mut next) =
        (Verified::default(), Some(VerifyStoreRequest { topic: Some("t".into()), ..Default::default() }));
    while let Some(request) = next {
        let part = client.verify_store(&request).await.unwrap();
        found.bytes += part.size_bytes;
        found.problems.extend(part.problems.iter().map(ToString::to_string));
        found.unneeded.extend(part.unneeded.iter().map(ToString::to_string));
        next = match (request.topic.is_some(), part.next_offset) {
            (true, -1) => Some(VerifyStoreRequest::default()),
            (true, from_offset) => Some(VerifyStoreRequest { from_offset, ..request }),
            (false, _) => part.next_page.map(|page| VerifyStoreRequest { page: Some(page), ..request }),
        };
    }
    found
}

/// Leaves 110 records in objects of their own, in pages, and in a shared object.
async fn fill_store(broker: Broker) {
    broker.create("t", 1, TIERED).await;
    for (batches, end) in [(50, 100), (3, 106), (2, 110)] {
        fill(batches).await;
        until_only_remote(broker, end).await;
    }
    until("no object is unneeded", async || verify_all(&client()).await.unneeded.is_empty()).await;
    until_saved(broker).await;
    rt::sleep(Duration::from_secs(3)).await;
}

#[test]
fn each_missing_or_changed_object_is_found_although_the_cache_has_it() {
    with_one_broker(async |broker| {
        fill_store(broker).await;
        check_readable(broker, 0..110).await;
        set_faults(StoreFaults::default());
        let sound = verify_all(&client()).await;
        assert_eq!((sound.bytes, sound.problems), (55 * batch(&[0; 2]).build().len() as i64, vec![]));
        assert!(objects().iter().any(|name| name.starts_with("shared/")));
        // An upload that never ends keeps repairs from replacing the objects.
        let target = broker.target("t", 0);
        let hold = move |owner: &Rc<ClusterShard>| {
            std::mem::forget(PartitionUpload::begin(&owner.partition(target).unwrap()).unwrap())
        };
        broker.cluster.on(broker.cluster.local().shard_of(target).unwrap(), Lane::Cluster, hold).await;
        for name in objects() {
            let sound = with_store(|store| store.objects()[&name].clone());
            let flipped =
                |position: usize| sound.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == position)).collect();
            let ends = [1, 17, 120].map(|back| sound.len() - back);
            let places = [0, rt::random_below(sound.len() as u64) as usize].into_iter().chain(ends);
            for damaged in places.map(flipped).map(Some).chain([
                None,
                Some(sound.slice(..sound.len() - 1)),
                Some(sound.slice(..50)),
            ]) {
                with_store(|store| {
                    store.objects().remove(&name);
                    store.objects().extend(damaged.map(|bytes| (name.clone(), bytes)));
                });
                let found = verify_all(&client()).await.problems;
                assert!(!found.is_empty() && found.iter().all(|it| it.contains(&name)), "{name}: {found:?}");
            }
            with_store(|store| store.objects().insert(name, sound));
        }
    });
}

#[test]
fn orphans_and_foreign_objects_are_found() {
    with_broker(async |broker| {
        fill_store(broker).await;
        let orphan =
            ObjectName::Own { partition: broker.target("t", 0), base: ailurus_model::Offset(4), id: 1 }.to_string();
        let add = |name: &str| with_store(|store| store.objects().insert(name.to_owned(), Bytes::from("x")));
        set_faults(StoreFaults::default());
        add(&orphan);
        let request = VerifyStoreRequest { page: Some("3:".into()), ..Default::default() };
        assert_eq!(*client().verify_store(&request).await.unwrap().unneeded[0], *orphan);
        let foreign = ["manifests/0-0000000000000000000000000000000a", "owner/b", "shared/copy", "topics/a/b"];
        foreign.iter().for_each(|name| _ = add(name));
        let found = verify_all(&client()).await.problems;
        assert!(found.len() == 4 && foreign.iter().all(|name| found.iter().any(|it| it.contains(name))), "{found:?}");
        let request = VerifyStoreRequest { page: Some("9:".into()), ..Default::default() };
        assert_eq!(client().verify_store(&request).await.unwrap_err().code(), Some(ErrorCode::InvalidRequest));
    });
}

#[test]
fn the_last_page_of_a_listing_may_arrive_after_the_broker_has_stopped() {
    let main = async || {
        let (running, broker) =
            crate::services::start(crate::options("localhost", STORE, None, FormatLevel::NEWEST)).await;
        let last = VerifyStoreRequest { page: Some("4:".into()), ..Default::default() };
        assert_eq!(client().verify_store(&last).await.unwrap().next_page, None);
        let (latency, service) = (Duration::from_secs(60), Rc::downgrade(&broker.tiering()));
        set_faults(StoreFaults { latency, ..Default::default() });
        let request = rt::spawn(rt::TaskClass::Admin, async move { client().verify_store(&last).await });
        rt::sleep(Duration::from_secs(1)).await;
        running.stop().await;
        assert_eq!(service.strong_count(), 1, "the verification outlives the stop");
        rt::sleep(2 * latency).await;
        assert_eq!(service.strong_count(), 0, "the verification has ended");
        assert!(request.await.is_err());
    };
    Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() }).run(main).finished();
}

#[test]
fn a_verification_outlasts_a_store_that_throttles() {
    with_one_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(1000).await;
        until_only_remote(broker, 2000).await;
        let bytes = verify_all(&client()).await.bytes;
        set_faults(StoreFaults { throttled_ppm: 50_000, ..Default::default() });
        let found = verify_all(&client()).await;
        assert_eq!((found.bytes, found.problems), (bytes, vec![]));
    });
}

#[test]
fn lost_manifests_are_found_and_written_again() {
    with_one_broker(async |broker| {
        fill_store(broker).await;
        client().commit("g", &[(("t".to_owned(), 0), 7)].into()).await.unwrap();
        let count = || with_store(|store| store.objects().keys().filter(|name| name.starts_with("manifests/")).count());
        until("the roots, the offsets and the cluster are saved", async || count() == 3).await;
        // The writer of the roots checks the store ten intervals after this upload.
        fill(1).await;
        until_only_remote(broker, 112).await;
        until_saved(broker).await;
        with_store(|store| store.objects().retain(|name, _| !name.starts_with("manifests/")));
        assert!(verify_all(&client()).await.problems[0].contains("the manifests lack topic t"));
        until("all are saved again", async || count() >= 3 && verify_all(&client()).await.problems.is_empty()).await;
    });
}

#[test]
fn health_has_both_tiers_and_the_reason_for_late_uploads() {
    with_broker(async |broker| {
        broker.create("local", 1, &[]).await;
        fill_store(broker).await;
        let health = async |topic| client().describe_health(topic).await.unwrap().unwrap();
        let (all, one) = (health(None).await, health(Some("t")).await);
        let ([sum], [tier]) = (&all.tiers[..], &one.tiers[..]) else { panic!("{all:?} {one:?}") };
        assert_eq!((sum.remote_bytes, sum.pending_offsets, sum.unknown_partitions), (tier.remote_bytes, 0, 0));
        assert_eq!((tier.remote_bytes, tier.local_start_offset), (55 * batch(&[0; 2]).build().len() as i64, 110));
        assert_eq!((all.findings.len(), one.replicas[0].log_start_offset), (0, 0));

        set_faults(StoreFaults { outage: Some(ObjectStoreError::Denied("403".into())), ..Default::default() });
        fill(5).await;
        until("the cluster is unhealthy", async || health(None).await.findings.iter().any(|it| it.is_problem)).await;
        let late = health(None).await;
        assert!(late.tiers[0].pending_ms >= 20_000 && late.tiers[0].pending_offsets == 10, "{late:?}");
        assert!(late.findings[0].why.contains("denies access: 403") && *late.findings[0].partitions[0] == *"t:0");
        set_faults(StoreFaults::default());
        until("the cluster is healthy", async || !health(None).await.findings.iter().any(|it| it.is_problem)).await;
    });
}
