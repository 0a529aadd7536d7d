//! Restores from stores whose manifests are damaged, outdated or lost.

use ailurus_tiering::manifests::format::{Manifest, ManifestName, SavedContent};
use ailurus_wire::restore_store::RestoreStoreRequest;

use super::compaction::{COMPACTED, keyed, read_all};
use super::inspection::verify_all;
use super::restore::{Bucket, NO_SWEEPS, all, live, lost_cluster, only, restore, step};
use super::*;

/// Returns whether an object is a manifest with roots.
fn has_roots(text: &str, bytes: &Bytes) -> bool {
    let is_root = |content: &SavedContent| matches!(content, SavedContent::Root(_));
    ManifestName::parse(text)
        .is_some_and(|name| Manifest::decode(name, bytes).unwrap().0.iter().any(|entry| is_root(&entry.content)))
}

fn without_roots(mut bucket: Bucket) -> Bucket {
    bucket.retain(|text, bytes| !has_roots(text, bytes));
    bucket
}

async fn until_led(broker: Broker) {
    assert!(broker.cluster.local().until_led("t", Duration::from_secs(20)).await);
}

#[test]
fn no_damage_to_the_saved_roots_costs_a_record() {
    let damages: [fn(&mut Vec<u8>); 4] = [
        |bytes| bytes[30] ^= 1,
        |bytes| bytes.truncate(bytes.len() / 2),
        |bytes| bytes.clear(),
        |bytes| *bytes.iter_mut().nth_back(7).unwrap() ^= 1,
    ];
    let intact = lost_cluster();
    let damaged = damages.map(|damage| {
        let mut bucket = intact.clone();
        for (_, bytes) in bucket.iter_mut().filter(|(text, bytes)| has_roots(text, bytes)) {
            let mut changed = bytes.to_vec();
            damage(&mut changed);
            *bytes = changed.into();
        }
        bucket
    });
    for (seed, bucket) in damaged.into_iter().chain([without_roots(intact)]).enumerate() {
        live(seed as u64, &[], &bucket, async |broker| {
            let client = client();
            let (plan, done) = (step(&client, all(), "plan").await.unwrap(), restore(&client, all()).await);
            assert_eq!((&plan.topics, &plan.warnings), (&done.topics, &done.warnings));
            assert!(done.stays_open && done.warnings.iter().any(|it| it.contains("rebuilt from the objects")));
            until_led(broker).await;
            let [start, end, ..] = offsets(broker).await;
            assert!(start <= 30 && end == 400 && done.topics[1].records == end - start, "{start} to {end}: {done:?}");
            fill(30).await;
            until_only_remote(broker, 460).await;
            check_readable(broker, start..460).await;
            step(&client, all(), "finish").await.unwrap();
            with_store(|store| store.objects().retain(|name, _| !name.starts_with("manifests/0-")));
            rt::sleep(Duration::from_secs(10)).await;
            assert_eq!(verify_all(&client).await.problems, [""; 0]);
        });
    }
}

#[test]
fn each_step_of_a_restore_to_a_time_outlasts_a_store_that_throttles() {
    // Without saved roots, the 30 deleted records may return.
    let cases = [(lost_cluster(), 71), (without_roots(lost_cluster()), 101)];
    for (seed, (bucket, records_max)) in (0..10).zip(cases.into_iter().cycle()) {
        live(seed, &[], &bucket, async move |_| {
            set_faults(StoreFaults { throttled_ppm: 50_000, ..Default::default() });
            for name in ["plan", "topics"] {
                let topic = step(&client(), only("t", 1100), name).await.unwrap().topics.remove(0);
                assert!(topic.failure.is_none() && (71..=records_max).contains(&topic.records), "{topic:?}");
            }
            for name in ["rules", "finish"] {
                step(&client(), all(), name).await.unwrap();
            }
        });
    }
}

#[test]
fn topics_that_no_manifest_names_come_back_under_generated_names() {
    let mut bucket = lost_cluster();
    bucket.retain(|name, _| !name.starts_with("manifests/"));
    live(2, &[], &bucket, async |broker| {
        let client = client();
        let mut topics = step(&client, all(), "plan").await.unwrap().topics;
        topics.sort_by_key(|topic| topic.records);
        assert!(topics.len() == 2 && topics[0].records == 1 && topics[1].name.starts_with("restored-"), "{topics:?}");
        restore(&client, RestoreStoreRequest { new_name: Some("t".into()), ..only(&topics[1].name, -1) }).await;
        let rest = restore(&client, all()).await;
        assert_eq!(rest.topics.iter().filter(|topic| topic.is_present).map(|it| &*it.name).collect::<Vec<_>>(), ["t"]);
        until_led(broker).await;
        rt::sleep(Duration::from_secs(2)).await;
        check_readable(broker, 30..400).await;
    });
}

#[test]
fn a_deleted_topic_is_restored_only_on_request() {
    let ((), bucket) = live(1, NO_SWEEPS, &Bucket::new(), async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(50).await;
        until_only_remote(broker, 100).await;
        client().delete_topics(&["t".into()]).await.unwrap();
        rt::sleep(Duration::from_secs(5)).await;
    });
    live(2, &[], &bucket, async |_| {
        let plan = step(&client(), all(), "plan").await.unwrap();
        assert!(plan.topics.is_empty() && !plan.stays_open, "{plan:?}");
        let name = plan.warnings[0].split([' ', '`']).find(|word| word.starts_with("restored-")).unwrap();
        assert_eq!(restore(&client(), only(name, -1)).await.topics[0].records, 100);
    });
}

#[test]
fn uploads_after_the_last_manifest_are_restored() {
    let (earlier, mut bucket) = live(1, NO_SWEEPS, &Bucket::new(), async |broker| {
        broker.create("t", 1, TIERED).await;
        let mut earlier = Bucket::new();
        for (count, end) in [(40, 80), (1, 82), (40, 162), (1, 164), (1, 166)] {
            fill(count).await;
            until_only_remote(broker, end).await;
            until_saved(broker).await;
            if end == 82 {
                earlier = with_store(|store| store.objects().clone());
            }
        }
        earlier
    });
    bucket = without_roots(bucket);
    bucket.extend(earlier.into_iter().filter(|(text, bytes)| has_roots(text, bytes)));
    live(2, &[], &bucket, async |broker| {
        let done = restore(&client(), all()).await;
        assert!(done.topics[0].records == 166 && !done.stays_open, "{done:?}");
        assert!(done.topics[0].notes[0].contains("last 84 records"), "{done:?}");
        until_led(broker).await;
        check_readable(broker, 0..166).await;
    });
}

#[test]
fn a_lost_object_leaves_a_gap_that_the_plan_names() {
    let mut bucket = without_roots(lost_cluster());
    let is_own = |name: &&String| name.starts_with("topics/");
    let lost = bucket.keys().filter(is_own).nth(3).unwrap().clone();
    let Some(ObjectName::Own { base, .. }) = ObjectName::parse(&lost) else { panic!("{lost}") };
    bucket.remove(&lost);
    live(2, &[], &bucket, async move |broker| {
        let done = restore(&client(), only("t", -1)).await;
        let gap = format!("no object has the offsets {base} to");
        assert!(done.warnings.iter().any(|warning| warning.contains(&gap)), "{done:?}");
        until_led(broker).await;
        let (start, mut next) = (offsets(broker).await[0], None);
        while next.is_none() {
            next = base_offsets(&fetch_one(broker, &fetch(&[(0, base.0)], 1)).await).first().copied();
        }
        assert_eq!(done.topics[0].records, base.0 - start + 400 - next.unwrap());
        check_readable(broker, next.unwrap()..400).await;
    });
}

/// The store keeps each version that compaction has written.
#[test]
fn a_rebuilt_list_has_no_key_whose_tombstone_is_gone() {
    let (expected, bucket) = live(1, NO_SWEEPS, &Bucket::new(), async |broker| {
        broker.create("t", 1, COMPACTED).await;
        // The last upload may have a single record.
        broker.alter("t", "min.cleanable.dirty.ratio", "0").await;
        let client = client();
        for number in 0..400 {
            let pair = match number {
                0..150 => (number.to_string(), Some("v".to_owned())),
                150..170 => (((number - 150) * 3).to_string(), None),
                _ => ((1000 + number % 10).to_string(), Some("v".to_owned())),
            };
            client.produce("t", 0, keyed(&[pair]).build(), Acks::All).await.unwrap();
            rt::sleep(Duration::from_millis(100)).await;
        }
        until("only the latest values are left", async || read_all(&client).await.len() == 140).await;
        read_all(&client).await
    });
    live(2, &[], &without_roots(bucket), async move |_| {
        let client = client();
        let request = RestoreStoreRequest { configs: vec!["cleanup.policy=delete".into()], ..all() };
        restore(&client, request).await;
        assert_eq!(read_all(&client).await, expected);
    });
}

#[test]
fn a_rebuilt_list_follows_the_records_after_an_earlier_cut() {
    for appended in [0, 1, 30] {
        let ((), bucket) = live(2, NO_SWEEPS, &lost_cluster(), async move |broker| {
            restore(&client(), only("t", 1100)).await;
            until_led(broker).await;
            fill(appended).await;
            until_only_remote(broker, 102 + 2 * appended as i64).await;
        });
        live(3, &[], &without_roots(bucket), async move |broker| {
            restore(&client(), only("t", -1)).await;
            until_led(broker).await;
            // Without a later record, the cut may be that of an abandoned restore.
            let (end, after_cut) = if appended == 0 { (400, 101) } else { (102 + 2 * appended as i64, 102) };
            assert_eq!((offsets(broker).await[1], find(broker, "t", 1101).await.0), (end, after_cut));
            check_readable(broker, 30..end).await;
        });
    }
}
