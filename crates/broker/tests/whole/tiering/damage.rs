//! Missing and damaged objects: how they are found, repaired, and given up.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_model::Offset;
use ailurus_partition::CheckDepth;
use ailurus_tier::{ObjectSizes, TierDamage, TierError, UploadKind};

use super::compaction::{COMPACTED, put, read_all, table};
use super::inspection::verify_all;
use super::*;
use crate::trio::on_three;

/// A topic that keeps everything, also on the disk.
const ON_BOTH: Settings = &[("remote.storage.enable", "true"), ("retention.ms", "-1")];
/// Brokers whose sweeps leave retired objects in the store.
const NO_SWEEPS: (&str, &str) = ("remote.storage.sweep.interval.ms", "86400000");
/// The size of a batch of [`fill`].
const BATCH_BYTES: usize = 279;

type Damage = fn(Bytes) -> Option<Bytes>;

const REMOVED: Damage = |_| None;
/// A changed bit in the records of the second batch.
const FLIPPED: Damage = |sound| Some(flipped(&sound, BATCH_BYTES + 100));
/// Only the first batch is left.
const CUT: Damage = |sound| Some(sound.slice(..BATCH_BYTES + 100));

fn flipped(sound: &[u8], position: usize) -> Bytes {
    sound.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == position)).collect()
}

fn with_settings(more: &'static [(&'static str, &'static str)], test: impl AsyncFn(Broker) + Copy + 'static) {
    let main = async move || {
        set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() });
        let settings: BTreeMap<_, _> = STORE.iter().chain(more).copied().collect();
        test(Broker::start(Vec::from_iter(settings).leak()).await).await;
    };
    Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(main).finished();
}

/// Returns the names of the partition's own objects, each with its first offset, in order.
fn own_objects() -> Vec<(String, i64)> {
    let with_base = |name: String| match ObjectName::parse(&name)? {
        ObjectName::Own { base, .. } => Some((name, base.0)),
        ObjectName::Shared(_) => None,
    };
    objects().into_iter().filter_map(with_base).collect()
}

/// Damages an object, and returns its sound content.
fn spoil(name: &str, damage: impl FnOnce(Bytes) -> Option<Bytes>) -> Bytes {
    let sound = with_store(|store| store.objects().remove(name)).unwrap();
    let damaged = damage(sound.clone()).map(|bytes| (name.to_owned(), bytes));
    with_store(|store| store.objects().extend(damaged));
    sound
}

/// Creates `t`, and waits until its 200 records are in objects of their own.
async fn fill_own(broker: Broker, settings: Settings) {
    broker.create("t", 1, settings).await;
    alter("t", &[("remote.log.copy.disable", "true")]).await.unwrap();
    fill(100).await;
    alter("t", &[("remote.log.copy.disable", "false")]).await.unwrap();
    until("all records are uploaded", async || offsets(broker).await[3] == 200).await;
}

/// Like [`fill_own`], and waits until the records have left the disk.
pub(super) async fn fill_remote(broker: Broker) {
    fill_own(broker, ON_BOTH).await;
    leave_disk(broker, 200).await;
}

async fn leave_disk(broker: Broker, end: i64) {
    alter("t", &[("local.retention.bytes", "0")]).await.unwrap();
    until_only_remote(broker, end).await;
}

/// Returns the problems in the cluster's health, each with its cause and its remedy.
async fn problems(client: &Client) -> Vec<String> {
    let findings = client.describe_health(None).await.unwrap().unwrap().findings;
    findings.iter().filter(|it| it.is_problem).map(|it| format!("{}: {}; {}", it.what, it.why, it.next)).collect()
}

async fn until_lost() {
    until("no copy is found", async || problems(&client()).await.iter().any(|it| it.contains("are lost"))).await;
}

async fn until_sound() {
    until("the store is sound", async || verify_all(&client()).await.problems.is_empty()).await;
    assert_eq!(problems(&client()).await, [""; 0]);
}

async fn skip(is_plan: bool) -> Vec<Range<i64>> {
    client().skip_damage("t", 0, None, is_plan).await.unwrap().iter().map(|it| it.from..it.to).collect()
}

/// Checks that a consumer gets all records of [`fill`] before `end` except the `skipped` ones.
async fn check_all_except(broker: Broker, end: i64, skipped: &Range<i64>) {
    let (mut next, mut found) = (0, Vec::new());
    while next < end {
        let data = fetch_one(broker, &fetch(&[(0, next)], 1)).await;
        assert_eq!(data.error_code, ErrorCode::None, "at {next}");
        for (header, _) in Batches::new(&data.records.unwrap().to_bytes()).map(Result::unwrap) {
            found.extend((header.records_count > 0).then_some(header.base_offset));
            next = header.next_offset().0;
        }
    }
    assert_eq!(found, Vec::from_iter((0..end).step_by(2).filter(|offset| !skipped.contains(offset))));
}

#[test]
fn damage_that_a_fetch_meets_shows_in_health_until_the_object_is_back_or_expired() {
    with_one_broker(async |broker| {
        fill_remote(broker).await;
        for (place, is_put_back) in [(0, true), (1, false)] {
            let [(name, base), (_, end)] = own_objects()[place..place + 2].to_owned().try_into().unwrap();
            let sound = spoil(&name, REMOVED);
            assert_eq!(fetch_one(broker, &fetch(&[(0, base)], 1)).await.error_code, ErrorCode::CorruptMessage);
            let found = problems(&client()).await;
            assert!(found.len() == 1 && found[0].contains(&name) && found[0].contains("skip-damage"), "{found:?}");
            until_lost().await;
            match is_put_back {
                true => _ = with_store(|store| store.objects().insert(name, sound)),
                false => delete_before("t", end).await,
            }
            until("the cluster is healthy", async || problems(&client()).await.is_empty()).await;
        }
    });
}

#[test]
fn the_scrubber_finds_damage_that_nobody_reads() {
    const SCRUBS: (&str, &str) = ("remote.storage.scrub.interval.ms", "5000");
    let cases: [(Settings, Damage); 2] =
        [(&[SCRUBS], FLIPPED), (&[SCRUBS, ("remote.storage.scrub.bytes.per.second", "0")], REMOVED)];
    for (settings, damage) in cases {
        with_settings(settings, async move |broker| {
            fill_remote(broker).await;
            let spoiled = [0, 4].map(|place| own_objects()[place].0.clone());
            spoiled.iter().for_each(|name| _ = spoil(name, damage));
            until("both are found", async || broker.at_owner("t", 0, |it| it.remote().damage().len()).await == 2).await;
            let stats = broker.tiering().stats().unwrap();
            assert_eq!(stats.scrubbed_bytes == 0, settings.len() == 2);
        });
    }
}

#[test]
fn the_scrubber_keeps_its_rate() {
    let settings = &[("storage.scrub.interval.ms", "1000"), ("remote.storage.scrub.bytes.per.second", "1024")];
    with_settings(settings, async |broker| {
        fill_own(broker, ON_BOTH).await;
        rt::sleep(Duration::from_secs(100)).await;
        let stats = broker.tiering().stats().unwrap();
        assert!(stats.scrub_passes >= 2 && stats.scrubbed_bytes < 110 << 10, "{stats:?}");
    });
}

#[test]
fn records_do_not_leave_the_disk_before_their_damaged_objects_are_repaired() {
    for damage in [REMOVED, FLIPPED, CUT] {
        with_one_broker(async move |broker| {
            fill_own(broker, ON_BOTH).await;
            fill(2).await;
            until("all records are uploaded", async || offsets(broker).await[3] == 204).await;
            objects().iter().for_each(|name| _ = spoil(name, damage));
            leave_disk(broker, 204).await;
            check_readable(broker, 0..204).await;
            until_sound().await;
        });
    }
}

#[test]
fn a_long_backlog_of_checks_is_read_whole() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        spoil(&own_objects().pop().unwrap().0, |sound| Some(flipped(&sound, 100)));
        set_faults(StoreFaults { latency: Duration::from_secs(2), ..Default::default() });
        alter("t", &[("local.retention.bytes", "0")]).await.unwrap();
        rt::sleep(Duration::from_secs(45)).await;
        assert!(offsets(broker).await[1] < 200, "the checks take longer than one round");
        rt::sleep(Duration::from_secs(300)).await;
        set_faults(StoreFaults::default());
        until_only_remote(broker, 200).await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn the_excess_of_a_backlog_that_has_doubled_is_checked_only_for_its_size() {
    with_settings(&[], async |broker| {
        broker
            .create("t", 1, &[ON_BOTH, &[("remote.log.copy.disable", "true"), ("segment.bytes", "1000")]].concat())
            .await;
        fill(400).await;
        alter("t", &[("remote.log.copy.disable", "false")]).await.unwrap();
        until("all records are uploaded", async || offsets(broker).await[3] == 800).await;
        let own = own_objects();
        let (changed, cut, after_cut) = (&own[6], &own[7], own[8].1);
        spoil(&changed.0, FLIPPED);
        spoil(&cut.0, CUT);
        spoil(&own[own.len() - 2].0, FLIPPED);

        set_faults(StoreFaults { latency: Duration::from_secs(5), ..Default::default() });
        let backlog_with = async |local_bytes: usize| {
            alter("t", &[("local.retention.bytes", &local_bytes.to_string())]).await.unwrap();
            rt::sleep(Duration::from_secs(2)).await;
            broker.at_owner("t", 0, |it| it.remote().awaited_checks().unwrap()).await
        };
        let first = backlog_with(120_000).await;
        rt::sleep(Duration::from_secs(32)).await;
        let grown = backlog_with(0).await;
        let excess = grown.start.0..grown.end.0 - 2 * first.end.since(first.start);
        assert!(excess.contains(&changed.1) && excess.contains(&after_cut), "{first:?}, then {grown:?}");

        set_faults(StoreFaults::default());
        until_only_remote(broker, 800).await;
        assert_eq!(broker.tiering().stats().unwrap().repairs, 2);
        check_readable(broker, cut.1..800).await;
        let unnoticed = verify_all(&client()).await.problems;
        assert!(unnoticed.len() == 1 && unnoticed[0].contains(&changed.0), "{unnoticed:?}");
    });
}

#[test]
fn records_that_leave_the_disk_before_they_expire_are_read_first() {
    with_one_broker(async |broker| {
        fill_own(broker, &[("remote.storage.enable", "true")]).await;
        spoil(&own_objects()[0].0, FLIPPED);
        let entries = broker.at_owner("t", 0, |it| it.remote().root().unwrap().rows().len()).await;
        for controls_max in (1..=entries + 16).rev() {
            broker.at_owner("t", 0, move |it| it.remote().evict_uploaded(false, controls_max)).await;
            rt::sleep(Duration::from_secs(5)).await;
        }
        assert!(offsets(broker).await[1] > 100);
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn an_object_that_the_store_refuses_is_repaired_or_reported() {
    with_settings(&[NO_SWEEPS], async |broker| {
        fill_own(broker, ON_BOTH).await;
        let refuse = |place: usize| {
            set_faults(StoreFaults { refused: vec![own_objects()[place].0.clone()], ..Default::default() });
        };
        refuse(0);
        leave_disk(broker, 200).await;
        assert_eq!(broker.tiering().stats().unwrap().repairs, 1);
        refuse(3);
        assert!(verify_all(&client()).await.problems[0].contains("is refused by the store"));
        until_lost().await;
        set_faults(StoreFaults::default());
        until_sound().await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn a_shared_object_that_the_store_refuses_is_not_given_up() {
    with_one_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(2).await;
        until_only_remote(broker, 4).await;
        let shared = objects();
        set_faults(StoreFaults { refused: shared.clone(), ..Default::default() });
        fill(100).await;
        rt::sleep(Duration::from_secs(90)).await;
        assert!(own_objects().is_empty() && objects().contains(&shared[0]), "no rewrite passes the object");
        set_faults(StoreFaults::default());
        until_only_remote(broker, 204).await;
        check_readable(broker, 0..204).await;
    });
}

#[test]
fn a_rewrite_gives_damaged_records_up_only_after_their_repair_has_failed() {
    with_settings(&[], async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(1).await;
        until_only_remote(broker, 2).await;
        let partition = broker.cluster.local().partition(broker.target("t", 0)).unwrap();
        let rewrites =
            async |upload: &PartitionUpload| upload.collect(UploadKind::Rewrite, ObjectSizes::tiny()).await.is_ok();
        // The repair waits for the end of this upload.
        let upload = PartitionUpload::begin(&partition).unwrap();
        spoil(&objects()[0], REMOVED);
        assert!(!rewrites(&upload).await);
        // This is longer than a rewrite waits for an object to return.
        rt::sleep(Duration::from_secs(90)).await;
        assert!(matches!(partition.remote().damage()[..], [(_, false)]), "the damage awaits its repair");
        assert!(!rewrites(&upload).await);
        drop(upload);
        until_lost().await;
        assert!(rewrites(&PartitionUpload::begin(&partition).unwrap()).await);
    });
}

#[test]
fn a_verification_reports_the_records_that_a_rewrite_has_given_up() {
    with_settings(&[], async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(1).await;
        until_only_remote(broker, 2).await;
        let name = objects().remove(0);
        spoil(&name, REMOVED);
        fill(100).await;
        // This is longer than a rewrite waits for an object to return.
        rt::sleep(Duration::from_secs(90)).await;
        until("the shared rows are rewritten", async || own_objects().iter().any(|(_, base)| *base == 0)).await;
        let problems = verify_all(&client()).await.problems;
        assert!(problems.iter().any(|problem| problem.contains(&name)), "{problems:?}");
    });
}

#[test]
fn the_error_of_a_read_is_outdated_once_its_object_is_repaired() {
    with_settings(&[], async |broker| {
        fill_own(broker, ON_BOTH).await;
        spoil(&own_objects()[0].0, REMOVED);
        let partition = broker.cluster.local().partition(broker.target("t", 0)).unwrap();
        partition.remote().check(Offset::ZERO, CheckDepth::Content).await.unwrap();
        let TierDamage { name, what, offsets, .. } = partition.remote().damage().remove(0).0;
        let error = TierError::Damaged { name, what, offsets };
        assert!(!partition.remote().is_outdated(&error).await);
        until_sound().await;
        assert!(partition.remote().is_outdated(&error).await);
    });
}

#[test]
fn a_repair_gets_its_turn_behind_a_backlog_of_uploads() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        spoil(&own_objects()[0].0, REMOVED);
        broker.create("busy", 30, &[("remote.storage.enable", "true"), ("remote.log.copy.disable", "true")]).await;
        for partition in (0..30).cycle().take(30 * 8) {
            client().produce("busy", partition, batch(&[rt::unix_ms(); 40]).build(), Acks::All).await.unwrap();
        }
        set_faults(StoreFaults { latency: Duration::from_secs(3), ..Default::default() });
        alter("busy", &[("remote.log.copy.disable", "false")]).await.unwrap();
        alter("t", &[("local.retention.bytes", "0")]).await.unwrap();
        rt::sleep(Duration::from_secs(150)).await;
        assert!(broker.at_owner("busy", 29, |it| it.remote().pending_upload_bytes()).await > 0);
        assert_eq!(broker.tiering().stats().unwrap().repairs, 1);
    });
}

#[test]
fn a_skip_ends_before_a_batch_that_is_partly_on_the_disk() {
    with_settings(&[NO_SWEEPS], async |broker| {
        fill_own(broker, ON_BOTH).await;
        broker.at_owner("t", 0, |it| it.replica().truncate_prefix(Offset(5)).map(drop).unwrap()).await;
        until("the disk begins within a batch", async || offsets(broker).await[1] == 5).await;
        spoil(&own_objects()[0].0, REMOVED);
        let lost = client().skip_damage("t", 0, Some(0), false).await.unwrap();
        assert_eq!(Vec::from_iter(lost.iter().map(|it| (it.from, it.to))), [(0, 5)]);
        until_sound().await;
    });
}

#[test]
fn repairs_of_many_objects_leave_a_short_root() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        let rows = async || broker.at_owner("t", 0, |it| it.remote().root().unwrap().rows().len()).await;
        let before = rows().await;
        own_objects().iter().for_each(|(name, _)| _ = spoil(name, |sound| Some(flipped(&sound, 100))));
        until_sound().await;
        assert!(rows().await <= before, "{} rows instead of {before}", rows().await);
    });
}

#[test]
fn a_full_disk_keeps_the_only_good_copy() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        let (name, base) = own_objects()[1].clone();
        spoil(&name, REMOVED);
        assert_eq!(verify_all(&client()).await.problems.len(), 1);
        set_faults(StoreFaults { outage: Some(ObjectStoreError::Denied("403".into())), ..Default::default() });
        with_disk(|disk| disk.set_faults(DiskFaults { space: Some(disk.used() + (128 << 10)), ..Default::default() }));
        until_only_remote(broker, base).await;
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(offsets(broker).await[1], base);
        set_faults(StoreFaults::default());
        until_only_remote(broker, 200).await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn an_object_that_is_partly_on_the_disk_keeps_that_part_and_can_still_be_put_back() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        broker.at_owner("t", 0, |it| it.replica().truncate_prefix(ailurus_model::Offset(10)).is_ok()).await;
        until_only_remote(broker, 10).await;
        let name = own_objects()[0].0.clone();
        let sound = spoil(&name, REMOVED);
        leave_disk(broker, 200).await;
        check_readable(broker, 10..200).await;
        assert_eq!(fetch_one(broker, &fetch(&[(0, 8)], 1)).await.error_code, ErrorCode::CorruptMessage);
        until_lost().await;
        with_store(|store| store.objects().insert(name, sound));
        until_sound().await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn no_sweep_deletes_an_object_that_a_partial_repair_still_lacks() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        broker.at_owner("t", 0, |it| it.replica().truncate_prefix(Offset(4)).map(drop).unwrap()).await;
        until("the first records have left the disk", async || offsets(broker).await[1] == 4).await;
        let name = own_objects()[0].0.clone();
        let sound = spoil(&name, |sound| Some(sound.slice(..100)));
        verify_all(&client()).await;
        until_lost().await;
        rt::sleep(Duration::from_secs(10)).await;
        assert!(with_store(|store| store.objects().insert(name, sound)).is_some(), "the damaged object has stayed");
        until_sound().await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn a_damaged_index_page_or_end_is_rebuilt_without_any_copy() {
    with_one_broker(async |broker| {
        fill_remote(broker).await;
        let (page, directory) = (3 * 94, 16 + 20 + 94);
        // The third object has the first page.
        for (place, from_end) in [(0, directory + 1), (1, 1), (2, directory + page / 2)] {
            spoil(&own_objects()[place].0, |sound| Some(flipped(&sound, sound.len() - from_end)));
        }
        assert_eq!(verify_all(&client()).await.problems.len(), 1, "the page hides the other two");
        until_sound().await;
        check_readable(broker, 0..200).await;
    });
}

#[test]
fn the_objects_below_a_missing_page_stay_readable() {
    with_one_broker(async |broker| {
        fill_own(broker, ON_BOTH).await;
        // No check has brought the page into the cache.
        broker.at_owner("t", 0, |it| it.remote().evict_uploaded(true, 32)).await;
        until_only_remote(broker, 200).await;
        let [(name, base), (_, end)] = own_objects()[2..4].to_owned().try_into().unwrap();
        spoil(&name, REMOVED);
        verify_all(&client()).await;
        until_lost().await;
        check_readable(broker, 0..base).await;
        assert_eq!(skip(false).await, [base..end; 1]);
        check_all_except(broker, 200, &(base..end)).await;
    });
}

/// Removes an object with five batches, of which retired shared objects have the first four. Waits
/// for the end of the repair, and returns the object's name.
async fn repair_in_part(broker: Broker) -> String {
    broker.create("t", 1, TIERED).await;
    for end in [2, 4, 6, 8, 10] {
        fill(1).await;
        until_only_remote(broker, end).await;
    }
    let [(name, _)] = own_objects().try_into().unwrap();
    spoil(&name, REMOVED);
    verify_all(&client()).await;
    until_lost().await;
    name
}

#[test]
fn retired_shared_objects_repair_the_object_that_has_replaced_them() {
    with_settings(&[NO_SWEEPS], async |broker| {
        repair_in_part(broker).await;
        check_readable(broker, 0..8).await;
        assert_eq!(skip(true).await, [8..10; 1], "only the last batch was never in a shared object");
    });
}

#[test]
fn an_object_is_not_replaced_for_the_records_that_its_repair_could_not_copy() {
    with_settings(&[NO_SWEEPS], async |broker| {
        let name = repair_in_part(broker).await;
        assert!(!listed_objects(broker).await.contains(&name), "the repair has written another object");
        let partition = broker.cluster.local().partition(broker.target("t", 0)).unwrap();
        let [(lost, true)] = &partition.remote().damage()[..] else { panic!("expected one damage beyond repair") };
        assert_eq!((&lost.name, lost.offsets.clone()), (&name, Offset(8)..Offset(10)));
        assert!(!partition.remote().may_be_replaced(lost).await);
        let copied = TierDamage { offsets: Offset(0)..Offset(8), ..lost.clone() };
        assert!(partition.remote().may_be_replaced(&copied).await);
    });
}

#[test]
fn only_lost_batches_are_skipped_and_only_after_the_plan() {
    for (damage, kept_before, kept_after) in [(REMOVED, 0, false), (FLIPPED, 2, true), (CUT, 2, false)] {
        with_one_broker(async move |broker| {
            fill_remote(broker).await;
            let (name, base) = own_objects().pop().unwrap();
            let own_end = broker.at_owner("t", 0, |it| it.remote().root().unwrap().own_end().0).await;
            let lost = base + kept_before..if kept_after { base + 4 } else { own_end };
            spoil(&name, damage);
            assert_eq!(skip(true).await, [], "nothing has met the damage");
            let plan = client().skip_damage("t", 0, Some(base), true).await.unwrap();
            assert!(
                plan.len() == 1 && (plan[0].from..plan[0].to) == lost && plan[0].reason.contains(&name),
                "{plan:?}"
            );
            until_lost().await;
            assert_eq!(fetch_one(broker, &fetch(&[(0, lost.start)], 1)).await.error_code, ErrorCode::CorruptMessage);
            assert_eq!(skip(false).await, std::slice::from_ref(&lost));
            assert_eq!((problems(&client()).await, skip(true).await), (vec![], vec![]));
            check_all_except(broker, 200, &lost).await;
            until_sound().await;
        });
    }
}

#[test]
fn a_skipped_abort_marker_hides_no_committed_record() {
    with_one_broker(async |broker| {
        broker.create("t", 1, ON_BOTH).await;
        alter("t", &[("remote.log.copy.disable", "true")]).await.unwrap();
        let config =
            TransactionalConfig { id: "p".into(), timeout: Duration::from_secs(60), version: TransactionProtocol::V2 };
        let mut producer = TransactionalProducer::start(client(), config).await.unwrap();
        let record = |key: &str| compaction::keyed(&[(key.to_owned(), Some("v".to_owned()))]);
        producer.send(&("t".to_owned(), 0), record("a")).await.unwrap();
        producer.abort().await.unwrap();
        producer.send(&("t".to_owned(), 0), record("b")).await.unwrap();
        producer.commit().await.unwrap();
        alter("t", &[("remote.log.copy.disable", "false")]).await.unwrap();
        leave_disk(broker, 4).await;
        spoil(&objects()[0], |sound| Some(flipped(&sound, record("a").build().len() + 65)));
        verify_all(&client()).await;
        assert_eq!(skip(false).await, [1..2; 1]);
        assert_eq!(read_all(&client()).await, [(2, "b".to_owned(), Some("v".to_owned()))]);
    });
}

async fn until_compacted(broker: Broker, end: i64) {
    let clean_below =
        |it: &ailurus_partition::Partition| it.remote().root().map(|root| root.compaction().clean_below.0);
    until("all records are compacted", async || broker.at_owner("t", 0, clean_below).await == Some(end)).await;
    until_only_remote(broker, end).await;
}

/// Returns the names of the objects in the leader's list, in the order of their offsets.
async fn listed_objects(broker: Broker) -> Vec<String> {
    let root = broker.at_owner("t", 0, |it| it.remote().root().unwrap()).await;
    let cache = ailurus_tier::SectionCache::new(rt::ObjectStore::simulated(), 1 << 20);
    let (mut names, mut next) = (Vec::new(), root.start());
    while let Some(row) = ailurus_tier::TierTree::new(&root, &cache).find_segment(next, &|_| true).await.unwrap() {
        names.push(row.object().to_string());
        next = row.end;
    }
    names
}

#[test]
fn an_object_from_before_compaction_repairs_its_successor_unless_a_tombstone_has_expired() {
    with_settings(&[NO_SWEEPS, ("log.cleaner.backoff.ms", "200")], async |broker| {
        broker.create("t", 1, COMPACTED).await;
        let client = client();
        for (key, value) in [("a", Some("1")), ("b", Some("1")), ("a", None), ("c", Some("1"))] {
            put(&client, key, value).await;
        }
        until_compacted(broker, 4).await;
        let expected = table(&read_all(&client).await);
        spoil(&listed_objects(broker).await[0], REMOVED);
        until_sound().await;
        until("the copy is compacted, and the tombstone expires", async || read_all(&client).await.len() == 2).await;
        assert_eq!(table(&read_all(&client).await), expected);

        spoil(&listed_objects(broker).await[0], REMOVED);
        verify_all(&client).await;
        // The cache has the records, and only the objects with the deleted value are left.
        until("the repair has ended", async || !problems(&client).await.iter().any(|it| it.contains("leaders"))).await;
        skip(false).await;
        assert!(!table(&read_all(&client).await).contains_key("a"));
    });
}

#[test]
fn compaction_continues_after_a_skip() {
    with_one_broker(async |broker| {
        broker.create("t", 1, COMPACTED).await;
        alter("t", &[("remote.delete.delay.ms", "0")]).await.unwrap();
        let client = client();
        for key in 0..100 {
            put(&client, &key.to_string(), Some("1")).await;
        }
        until_compacted(broker, 100).await;
        // A manifest may still list the objects from before the compaction, which could repair.
        until("no copy is left", async || own_objects().len() == listed_objects(broker).await.len()).await;
        let [(name, base), (_, end)] = own_objects()[1..3].to_owned().try_into().unwrap();
        spoil(&name, REMOVED);
        let pairs = Vec::from_iter((95..100).map(|key: i32| (key.to_string(), Some("2".to_owned()))));
        client.produce("t", 0, compaction::keyed(&pairs).build(), Acks::All).await.unwrap();
        until_lost().await;
        // With the object's index in its cache, the leader names each block.
        assert_eq!(Vec::from_iter(skip(false).await.into_iter().flatten()), Vec::from_iter(base..end));
        until_compacted(broker, 105).await;
        let kept: Vec<_> = read_all(&client).await.iter().map(|(offset, ..)| *offset).collect();
        assert_eq!(kept, Vec::from_iter((0..base).chain(end..95).chain(100..105)));
    });
}

#[test]
fn each_broker_reports_the_damage_that_the_leader_knows() {
    on_three(STORE, async |trio| {
        let client = Client::new(ClientConfig { bootstrap: vec![format!("b1:{PORT}")], ..Default::default() });
        let configs = TIERED.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let topic = ailurus_client::admin::TopicSpec { name: "t".into(), partitions: 1, replicas: 3, configs };
        client.create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap();
        client.produce("t", 0, batch(&[rt::unix_ms(); 2]).build(), Acks::All).await.unwrap();
        until("the disks have no record", async || trio.look_at(1, "t", |it| it.local_start().0).await == 2).await;
        spoil(&objects()[0], REMOVED);
        assert_eq!(client.skip_damage("t", 0, Some(0), true).await.unwrap().len(), 1);
        let reports = async |broker: i32| {
            let bootstrap = vec![format!("b{broker}:{PORT}")];
            let client = Client::new(ClientConfig { bootstrap, ..Default::default() });
            let health = client.describe_health(None).await.unwrap().unwrap();
            assert_eq!(health.broker_id, broker);
            health
                .findings
                .iter()
                .any(|it| it.is_problem && it.why.contains("is missing") && *it.partitions[0] == *"t:0")
        };
        assert_eq!([reports(1).await, reports(2).await, reports(3).await], [true; 3]);
        client.skip_damage("t", 0, None, false).await.unwrap();
        assert_eq!([reports(1).await, reports(2).await, reports(3).await], [false; 3]);
    });
}
