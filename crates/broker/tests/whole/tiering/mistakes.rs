//! States of a cluster that are older than their store or foreign to it, and the delay of
//! deletions. Each life of the broker is a simulation of its own, which hands its disk and its
//! bucket on.

use std::collections::BTreeMap;

use ailurus_rt::sim::SimDisk;
use ailurus_wire::restore_store::RestoreStoreRequest;

use super::inspection::verify_all;
use super::*;

const HOUR: Duration = Duration::from_secs(3600);

/// The state of a machine and of its store.
#[derive(Clone, Default)]
struct Site {
    disk: Option<SimDisk>,
    bucket: BTreeMap<String, Bytes>,
    /// The time that earlier lives have taken.
    age: Duration,
    level: Option<FormatLevel>,
}

impl Site {
    /// Runs a broker until `life` ends, and then cuts its power.
    fn live(&self, life: impl AsyncFnOnce(Broker) + 'static) -> Site {
        let Site { disk, bucket, age, level } = self.clone();
        let main = async move || {
            let begun = rt::now();
            rt::sleep(age).await;
            disk.into_iter().for_each(|saved| with_disk(|disk| *disk = saved));
            with_store(|store| store.objects().extend(bucket));
            set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() });
            let broker = Broker::try_start("localhost", STORE, None, level.unwrap_or(FormatLevel::NEWEST)).await;
            life(broker.unwrap()).await;
            let mut disk = with_disk(|disk| disk.clone());
            disk.crash();
            Site { disk: Some(disk), bucket: bucket_now(), age: begun.elapsed(), level }
        };
        Sim::new(age.as_millis() as u64, SimConfig { shards: 2, ..SimConfig::default() }).run(main).finished()
    }

    fn with_disk_of(&self, other: &Site) -> Site {
        Site { disk: other.disk.clone(), ..self.clone() }
    }

    fn after(&self, time: Duration) -> Site {
        Site { age: self.age + time, ..self.clone() }
    }

    fn without(&self, folder: &str) -> Site {
        let bucket = self.bucket.clone().into_iter().filter(|(name, _)| !name.starts_with(folder)).collect();
        Site { bucket, ..self.clone() }
    }
}

fn bucket_now() -> BTreeMap<String, Bytes> {
    with_store(|store| store.objects().clone())
}

async fn settle(broker: Broker, end: i64) {
    until_only_remote(broker, end).await;
    until_saved(broker).await;
    rt::sleep(Duration::from_secs(5)).await;
}

/// Returns the problems of health, each with its cause and its way out.
async fn problems() -> Vec<String> {
    let findings = client().describe_health(None).await.unwrap().unwrap().findings;
    findings.iter().filter(|it| it.is_problem).map(|it| format!("{}: {}: {}", it.what, it.why, it.next)).collect()
}

async fn until_problem(text: &str) {
    until(text, async || problems().await.iter().any(|problem| problem.contains(text))).await;
}

/// Performs a step of a restore, and returns the topics that have failed, with their reasons.
async fn restore_step(step: &str) -> Vec<String> {
    let request = RestoreStoreRequest { step: step.into(), is_forced: true, ..Default::default() };
    let topics = client().restore_store(&request).await.unwrap().topics;
    topics.iter().filter_map(|topic| Some(format!("{}: {}", topic.name, topic.failure.as_ref()?))).collect()
}

/// Returns a backup with the offsets up to 20 of `t`, and the later site with those up to 220 and
/// the topic `u`.
fn backup_and_later(level: FormatLevel, has_new_topic: bool) -> (Site, Site) {
    let backup = Site { level: Some(level), ..Site::default() }.live(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(10).await;
        settle(broker, 20).await;
    });
    let later = backup.live(async move |broker| {
        if has_new_topic {
            broker.create("u", 1, TIERED).await;
            broker.produce("u", 0, &[(None, b"v")]).await;
        }
        fill(100).await;
        settle(broker, 220).await;
    });
    (backup, later)
}

/// Lets a broker accept records and delete a topic, and checks that its store stays as it is.
fn check_left_alone(site: &Site) -> Site {
    let after = site.live(async |broker| {
        broker.create("new", 1, TIERED).await;
        broker.produce("new", 0, &[(None, b"v")]).await;
        client().commit("g", &[(("new".to_owned(), 0), 1)].into()).await.unwrap();
        until_problem("ailurus storage restore").await;
        client().delete_topics(&["new".into()]).await.unwrap();
        rt::sleep(Duration::from_secs(20)).await;
        until_problem("nothing is written to the object store").await;
    });
    assert_eq!(Vec::from_iter(after.bucket.keys()), Vec::from_iter(site.bucket.keys()));
    after
}

#[test]
fn a_backup_that_is_put_back_changes_nothing_and_the_newer_directory_still_works() {
    for (level, has_new_topic) in [(FormatLevel::SECOND, false), (FormatLevel::NEWEST, true)] {
        let (backup, later) = backup_and_later(level, has_new_topic);
        let stale = check_left_alone(&check_left_alone(&later.with_disk_of(&backup)));
        stale.with_disk_of(&later).live(async |broker| {
            fill(10).await;
            settle(broker, 240).await;
            check_readable(broker, 0..240).await;
            assert_eq!(problems().await, [""; 0]);
        });
    }
}

/// The controller's log of the backup grows beyond the saved one while the store is down, so only
/// the list shows that the state is old.
#[test]
fn a_backup_is_recognized_after_it_has_run_without_the_store() {
    let (backup, later) = backup_and_later(FormatLevel::NEWEST, false);
    let mut stale = later.with_disk_of(&backup);
    for name in ["a", "b", "c"] {
        stale = stale.live(async move |broker| {
            let outage = Some(ObjectStoreError::Unavailable("no route".into()));
            set_faults(StoreFaults { outage, ..Default::default() });
            broker.create(name, 1, &[]).await;
            fill(50).await;
        });
    }
    let after = stale.live(async |_| {
        until_problem("ailurus storage restore").await;
        rt::sleep(Duration::from_secs(20)).await;
    });
    assert!(later.bucket.keys().all(|name| after.bucket.contains_key(name) || name.starts_with("manifests/")));
    Site { disk: None, ..after }.live(async |broker| {
        assert_eq!(restore_step("topics").await, [""; 0]);
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        check_readable(broker, 0..220).await;
    });
}

#[test]
fn a_restore_brings_a_cluster_from_a_backup_up_to_its_store() {
    let (backup, later) = backup_and_later(FormatLevel::NEWEST, true);
    later.with_disk_of(&backup).live(async |broker| {
        fill(150).await;
        until_problem("ailurus storage restore").await;
        for step in ["plan", "topics"] {
            let failed = restore_step(step).await;
            assert!(failed.len() == 1 && failed[0].starts_with("t: the cluster has an older state"), "{failed:?}");
        }
        until_problem("the store has a later state than the replicas").await;
        client().delete_topics(&["t".into()]).await.unwrap();
        assert_eq!(restore_step("topics").await, [""; 0]);
        restore_step("finish").await;
        assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
        fill(10).await;
        settle(broker, 240).await;
        check_readable(broker, 0..240).await;
        assert_eq!(find(broker, "u", LATEST_TIERED).await.0, 0);
        assert_eq!((problems().await, verify_all(&client()).await.problems.len()), (Vec::new(), 0));
    });
}

#[test]
fn a_store_without_its_owner_is_taken_only_by_a_restore() {
    let (_, later) = backup_and_later(FormatLevel::NEWEST, false);
    let orphaned = later.without("owner/");
    check_left_alone(&Site { disk: None, ..orphaned.clone() });
    check_left_alone(&Site { disk: None, ..orphaned.without("manifests/") });
    check_left_alone(&orphaned).live(async |broker| {
        fill(10).await;
        assert_eq!(restore_step("topics").await, [""; 0]);
        restore_step("finish").await;
        settle(broker, 240).await;
        check_readable(broker, 0..240).await;
        assert_eq!(problems().await, [""; 0]);
    });
}

#[test]
fn without_manifests_the_objects_of_a_lost_state_stay_and_are_reported() {
    let (backup, later) = backup_and_later(FormatLevel::NEWEST, true);
    let after = later.without("manifests/").with_disk_of(&backup).live(async |broker| {
        fill(150).await;
        until_problem("objects that the cluster does not know").await;
        assert!(broker.tiering().stats().unwrap().unknown_objects > 0);
        until_saved(broker).await;
        rt::sleep(Duration::from_secs(20)).await;
        assert!(verify_all(&client()).await.problems.iter().any(|problem| problem.contains("does not know")));
    });
    let lost =
        later.bucket.keys().filter(|name| ObjectName::parse(name).is_some() && !after.bucket.contains_key(*name));
    assert_eq!(Vec::from_iter(lost), [""; 0]);
}

#[test]
fn a_cluster_gives_way_to_a_copy_of_itself_that_writes_to_the_store() {
    let (_, later) = backup_and_later(FormatLevel::NEWEST, false);
    let copy = later.live(async |_| {}).live(async |_| {}).live(async |broker| settle(broker, 220).await);
    later.live(async move |broker| {
        settle(broker, 220).await;
        let is_refused = || broker.tiering().stats().unwrap().is_refused;
        assert!(!is_refused());
        with_store(|store| store.objects().extend(copy.bucket));
        until_problem("nothing is written to the object store").await;
        assert!(is_refused());
    });
}

#[test]
fn retired_objects_wait_for_the_delay_of_their_topic_through_restarts() {
    let site = Site::default().live(async |broker| {
        broker.create("t", 1, &[TIERED, &[("remote.delete.delay.ms", "7200000")]].concat()).await;
        fill(200).await;
        settle(broker, 400).await;
        let before = objects();
        delete_before("t", 200).await;
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(objects(), before);
    });
    let count = site.bucket.keys().filter(|name| ObjectName::parse(name).is_some()).count();
    let deleted = site.after(HOUR).live(async move |_| {
        client().delete_topics(&["t".into()]).await.unwrap();
        rt::sleep(Duration::from_secs(10)).await;
        assert_eq!(objects().len(), count);
    });
    let trimmed = deleted.after(HOUR).live(async move |_| {
        until("the trimmed records have left", async || objects().len() <= count / 2 + 1).await;
        rt::sleep(Duration::from_secs(10)).await;
        assert!(objects().len() >= count / 2 - 2, "the deleted topic has kept {} objects", objects().len());
    });
    let expired = trimmed.after(HOUR).live(async |_| until("the topic has left", async || objects().is_empty()).await);
    expired.after(24 * HOUR).live(async |broker| {
        let is_forgotten = || broker.cluster.local().state().deleted_topics().is_empty();
        let has_notices = || bucket_now().keys().any(|name| name.starts_with("retired/"));
        until("nothing of the topic is left", async || is_forgotten() && !has_notices()).await;
        assert_eq!(problems().await, [""; 0]);
    });
}

#[test]
fn the_second_level_has_the_delay_and_no_new_objects() {
    let main = async || {
        let settings = [STORE, &[("log.remote.delete.delay.ms", "30000")]].concat();
        let broker = Broker::try_start("localhost", &settings, None, FormatLevel::SECOND).await.unwrap();
        broker.create("t", 1, TIERED).await;
        fill(100).await;
        settle(broker, 200).await;
        let own = Vec::from_iter(objects().into_iter().filter(|name| name.starts_with("topics/")));
        client().delete_topics(&["t".into()]).await.unwrap();
        rt::sleep(Duration::from_secs(20)).await;
        assert!(!own.is_empty() && own.iter().all(|name| objects().contains(name)));
        assert!(!bucket_now().keys().any(|name| name.starts_with("retired/")));
        until("the topic has left", async || objects().is_empty()).await;
    };
    Sim::new(1, SimConfig::default()).run(main).finished();
}

/// Deletes a topic while the store refuses to delete its objects. With `is_in_snapshot`, so many
/// changes follow that the controller writes a snapshot.
fn with_deleted_topic(level: FormatLevel, is_in_snapshot: bool) -> Site {
    Site { level: Some(level), ..Site::default() }.live(async move |broker| {
        broker.create("t", 1, TIERED).await;
        fill(10).await;
        settle(broker, 20).await;
        set_faults(StoreFaults { held: objects(), ..Default::default() });
        client().delete_topics(&["t".into()]).await.unwrap();
        if is_in_snapshot {
            // The new topic is not tiered. `verify_all` needs a topic with this name.
            broker.create("t", 1, &[]).await;
            for value in 1000..1200 {
                broker.alter("t", "retention.ms", &value.to_string()).await;
            }
        }
        // The objects must outlast the sweeps in this simulated time.
        rt::sleep(Duration::from_secs(5)).await;
        assert!(!objects().is_empty());
    })
}

#[test]
fn the_objects_of_a_deleted_topic_leave_after_a_restart() {
    let second = with_deleted_topic(FormatLevel::SECOND, false);
    let finalized = Site { level: None, ..second.clone() }.live(async |_| {
        set_faults(StoreFaults { held: objects(), ..Default::default() });
        client().finalize_upgrade(3, false).await.unwrap();
        assert!(!objects().is_empty());
    });
    for site in [second, finalized, with_deleted_topic(FormatLevel::NEWEST, true)] {
        site.live(async |_| {
            until("the topic has left", async || objects().is_empty()).await;
            assert_eq!(problems().await, [""; 0]);
        });
    }
}

#[test]
fn the_objects_of_a_deletion_that_the_second_level_forgets_are_reported_until_they_are_moved() {
    with_deleted_topic(FormatLevel::SECOND, true).live(async |broker| {
        let left = objects();
        assert!(broker.cluster.local().state().deleted_topics().is_empty());
        until_problem("objects that the cluster does not know").await;
        // The sweeps in this simulated time must report every object, and delete none.
        rt::sleep(Duration::from_secs(5)).await;
        let mut reported = verify_all(&client()).await.problems;
        reported.sort();
        let sentence = |name| format!("the cluster does not know the object {name}, and never deletes it");
        assert_eq!(reported, Vec::from_iter(left.iter().map(sentence)));
        assert_eq!(objects(), left);

        with_store(|store| store.objects().retain(|name, _| !left.contains(name)));
        until("the report ends", async || problems().await.is_empty()).await;
        assert_eq!(verify_all(&client()).await.problems, [""; 0]);
    });
}

#[test]
fn a_refused_deletion_blocks_no_other() {
    with_one_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(600).await;
        settle(broker, 1200).await;
        let held = objects().pop().unwrap();
        set_faults(StoreFaults { held: vec![held.clone()], ..Default::default() });
        client().delete_topics(&["t".into()]).await.unwrap();
        until("only the held object is left", async || objects() == [held.clone()]).await;
    });
}

#[test]
fn a_short_delay_erases_no_shared_object_of_a_deleted_topic() {
    with_seed(0, async |broker| {
        broker.create("kept", 1, &[TIERED, &[("remote.delete.delay.ms", "3600000")]].concat()).await;
        broker.create("erased", 1, TIERED).await;
        rt::sleep(Duration::from_secs(5)).await;
        for topic in ["kept", "erased"] {
            broker.produce(topic, 0, &[(None, format!("the value of {topic}").as_bytes())]).await;
        }
        let has = |value: &[u8]| bucket_now().values().any(|object| object.windows(value.len()).any(|it| it == value));
        until("both are uploaded", async || has(b"the value of kept") && has(b"the value of erased")).await;
        client().delete_topics(&["kept".into(), "erased".into()]).await.unwrap();
        until("one is erased", async || !has(b"the value of erased")).await;
        assert!(has(b"the value of kept"));
    });
}

#[test]
fn a_partition_that_begins_empty_in_an_old_cluster_does_not_replace_the_stored_one() {
    let (backup, later) = backup_and_later(FormatLevel::NEWEST, false);
    for batches in [0, 150] {
        later.with_disk_of(&backup).live(async move |broker| {
            until_problem("ailurus storage restore").await;
            lose_replicas(broker, "t").await;
            rt::sleep(Duration::from_secs(5)).await;
            fill(batches).await;
            let failed = restore_step("topics").await;
            assert!(failed.len() == 1 && failed[0].starts_with("t: the cluster has an older state"), "{failed:?}");
        });
    }
}

#[test]
fn objects_do_not_inherit_the_time_of_an_earlier_tier() {
    with_one_broker(async |broker| {
        broker.create("t", 1, &[&TIERED[..2], &[("remote.delete.delay.ms", "20000")]].concat()).await;
        fill(100).await;
        let off = [("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")];
        for is_first in [true, false] {
            until("all records are uploaded", async || offsets(broker).await[2] == 199).await;
            rt::sleep(Duration::from_secs(if is_first { 5 } else { 40 })).await;
            let own = Vec::from_iter(objects().into_iter().filter(|name| name.starts_with("topics/")));
            alter("t", &off).await.unwrap();
            rt::sleep(Duration::from_secs(10)).await;
            assert!(!own.is_empty() && own.iter().all(|name| objects().contains(name)));
            alter("t", &TIERED[..1]).await.unwrap();
        }
    });
}

#[test]
fn a_damaged_shared_object_stays_although_uploads_pass_it() {
    with_one_broker(async |broker| {
        broker.create("t", 1, TIERED).await;
        fill(2).await;
        settle(broker, 4).await;
        let name = objects().remove(0);
        let mut bytes = bucket_now()[&name].to_vec();
        bytes[100] ^= 1;
        with_store(|store| store.objects().insert(name.clone(), bytes.into()));
        fill(100).await;
        rt::sleep(Duration::from_secs(90)).await;
        assert_eq!(offsets(broker).await[2], 203);
        assert!(name.starts_with("shared/") && objects().contains(&name));
    });
}

#[test]
fn known_damage_is_known_after_a_restart_and_its_marks_leave_with_it() {
    let has_marks = || bucket_now().keys().any(|name| name.starts_with("damaged/"));
    let site = Site::default().live(async move |broker| {
        broker.create("t", 1, TIERED).await;
        fill(100).await;
        settle(broker, 200).await;
        let name = objects().into_iter().find(|name| name.starts_with("topics/")).unwrap();
        let mut bytes = bucket_now()[&name].to_vec();
        bytes[100] ^= 1;
        with_store(|store| store.objects().insert(name, bytes.into()));
        assert!(!verify_all(&client()).await.problems.is_empty());
        until_problem("are lost").await;
        settle(broker, 200).await;
    });
    for is_deleted in [false, true] {
        site.live(async move |_| {
            until_problem("are lost").await;
            match is_deleted {
                true => drop(client().delete_topics(&["t".into()]).await.unwrap()),
                false => assert_eq!(client().skip_damage("t", 0, None, false).await.unwrap().len(), 1),
            }
            until("nothing of the damage is left", async || !has_marks() && problems().await.is_empty()).await;
        });
    }
}

#[test]
fn a_skip_works_right_after_a_start() {
    let (_, mut site) = backup_and_later(FormatLevel::NEWEST, false);
    site.bucket.remove(&site.bucket.keys().find(|name| name.starts_with("topics/")).unwrap().clone());
    for pause_ms in [0, 300, 600] {
        site.live(async move |_| {
            rt::sleep(Duration::from_millis(pause_ms)).await;
            assert_eq!(client().skip_damage("t", 0, Some(0), false).await.unwrap().len(), 1);
        });
    }
}

#[test]
fn the_list_of_a_former_owner_is_continued_or_rebuilt_if_the_later_one_is_lost() {
    use ailurus_tiering::manifests::format::{Manifest, ManifestName, SavedContent};
    let (_, first) = backup_and_later(FormatLevel::NEWEST, false);
    for start in [0, 260] {
        let mut second = Site { disk: None, ..first.clone() }.live(async move |broker| {
            assert_eq!(restore_step("topics").await, [""; 0]);
            restore_step("finish").await;
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
            fill(50).await;
            delete_before("t", start).await;
            settle(broker, 320).await;
        });
        second.bucket.retain(|text, bytes| {
            let Some(name) = ManifestName::parse(text) else { return true };
            !Manifest::decode(name, bytes).unwrap().0.iter().any(|entry| matches!(entry.content, SavedContent::Root(_)))
        });
        second.bucket.extend(first.bucket.clone().into_iter().filter(|(name, _)| name.starts_with("manifests/")));
        Site { disk: None, ..second }.live(async move |broker| {
            let request = RestoreStoreRequest { step: "topics".into(), is_forced: true, ..Default::default() };
            let done = client().restore_store(&request).await.unwrap();
            assert_eq!(done.warnings.iter().any(|it| it.contains("rebuilt from the objects")), start > 0, "{done:?}");
            assert!(broker.cluster.local().until_led("t", Duration::from_secs(9)).await);
            check_readable(broker, start..320).await;
        });
    }
}
