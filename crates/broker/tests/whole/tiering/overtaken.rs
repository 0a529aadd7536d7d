//! Objects that are deleted during a slow read. A retired object is not damage.

use ailurus_partition::CheckDepth;
use ailurus_tiering::damage::repair::{RepairMode, skip};

use super::compaction::put;
use super::logged::warnings_of;
use super::*;
use crate::cluster;
use crate::trio::{Trio, on_three};

const RECORDS: i64 = 300;

#[derive(Clone, Copy, Debug)]
enum Reader {
    Compaction,
    Retention,
    Fetch,
    Search,
    Verification,
    Scrubber,
}

impl Reader {
    async fn begin(self, broker: Broker) {
        match self {
            Reader::Compaction => alter("t", &[("cleanup.policy", "compact,delete")]).await.unwrap(),
            Reader::Retention => alter("t", &[("retention.bytes", "30000")]).await.unwrap(),
            Reader::Fetch => drop(fetch_one(broker, &FetchRequest { max_wait_ms: 0, ..fetch(&[(0, 0)], 1) }).await),
            Reader::Search => {
                let partitions = vec![ListOffsetsPartition { timestamp: 0, ..Default::default() }];
                let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
                let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
                rt::spawn(rt::TaskClass::Fetch, async move { drop(broker.call(11, &request).await) }).detach();
            }
            Reader::Verification => {
                let (cluster, id) = (broker.tiering(), broker.target("t", 0));
                let verify = async move {
                    if let Ok(found) = ailurus_tiering::verify::partition(&cluster, id, Offset::ZERO).await {
                        tracing::warn!(problems = ?found.problems);
                    }
                };
                rt::spawn(rt::TaskClass::Fetch, verify).detach();
            }
            Reader::Scrubber => {
                let id = broker.target("t", 0);
                let check = move |owner: &Rc<ClusterShard>| {
                    let partition = owner.partition(id).unwrap();
                    let check = async move { drop(partition.remote().check(Offset::ZERO, CheckDepth::Content).await) };
                    rt::spawn(rt::TaskClass::Fetch, check).detach();
                };
                broker.cluster.on(broker.cluster.local().shard_of(id).unwrap(), Lane::Cluster, check).await;
            }
        }
    }

    /// Fills the topic `t`, and returns while this reader waits for the store.
    async fn stall(self, broker: Broker) {
        alter("t", &TIERED[..2]).await.unwrap();
        let client = client();
        for key in 0..RECORDS {
            put(&client, &key.to_string(), Some("v")).await;
        }
        until("all records are uploaded", async || offsets(broker).await[3] == RECORDS).await;
        // The check of records that leave the disk would put the pages into retention's cache.
        if matches!(self, Reader::Fetch | Reader::Search) {
            alter("t", &TIERED[2..]).await.unwrap();
            until_only_remote(broker, RECORDS).await;
        }
        set_faults(StoreFaults { latency: Duration::from_secs(6), ..Default::default() });
        self.begin(broker).await;
        rt::sleep(Duration::from_secs(1)).await;
    }
}

/// Deletes the objects with records, because the store's latency would also delay a sweep.
fn remove_objects() {
    with_store(|store| store.objects().retain(|name, _| ObjectName::parse(name).is_none()));
    set_faults(StoreFaults::default());
}

/// Returns the warnings of `run` about missing objects.
fn alarms_of(run: impl FnOnce()) -> Vec<String> {
    warnings_of(run).into_iter().filter(|line| line.contains("is missing")).collect()
}

/// Runs `change` and removes all objects while `reader` waits for the store.
fn alarms(reader: Reader, change: impl AsyncFn() + Copy + 'static) -> Vec<String> {
    let test = async move |broker: Broker| {
        broker.create("t", 1, &[]).await;
        reader.stall(broker).await;
        change().await;
        remove_objects();
        rt::sleep(Duration::from_secs(12)).await;
    };
    alarms_of(|| with_one_broker(test))
}

/// Pauses a leader while `reader` waits for the store. Its successor deletes the records.
fn alarms_after_pause(reader: Reader) -> Vec<String> {
    const PAUSE: Duration = Duration::from_secs(15);
    let test = move |trio: Trio| async move {
        cluster::create("t", &[1, 2, 3]).await;
        trio.run_on(1, async move |broker| reader.stall(broker).await).await;
        // The cut lets the store's answer arrive before the news of the successor.
        trio.cut(1, &[2, 3]);
        trio.on_machine(1, |world, machine| world.pause(machine, PAUSE));
        rt::sleep(cluster::FAILOVER).await;
        trio.run_on(2, async |_| delete_before("t", RECORDS).await).await;
        remove_objects();
        rt::sleep(PAUSE + cluster::FAILOVER).await;
    };
    alarms_of(|| on_three(STORE, test))
}

fn check(reader: Reader) {
    let after_records = alarms(reader, async || delete_before("t", RECORDS).await);
    let after_topic = alarms(reader, async || drop(client().delete_topics(&["t".into()]).await.unwrap()));
    assert_eq!((after_records, after_topic), (vec![], vec![]));
    assert!(!alarms(reader, async || ()).is_empty(), "the loss of a listed object is reported");
    assert_eq!(alarms_after_pause(reader), [""; 0], "a replaced leader reports nothing");
}

#[test]
fn compaction_reports_only_objects_that_are_still_listed() {
    check(Reader::Compaction);
}

#[test]
fn retention_reports_only_objects_that_are_still_listed() {
    check(Reader::Retention);
}

#[test]
fn a_fetch_reports_only_objects_that_are_still_listed() {
    check(Reader::Fetch);
}

#[test]
fn a_search_by_time_reports_only_objects_that_are_still_listed() {
    check(Reader::Search);
}

#[test]
fn a_verification_reports_only_objects_that_are_still_listed() {
    check(Reader::Verification);
}

#[test]
fn the_scrubber_reports_only_objects_that_are_still_listed() {
    check(Reader::Scrubber);
}

#[test]
fn a_verification_that_deletions_keep_overtaking_reports_nothing() {
    let test = async |broker: Broker| {
        broker.create("t", 1, &[]).await;
        Reader::Verification.stall(broker).await;
        // Each attempt waits for several seconds, in which the first objects of its list go.
        for start in (5..=RECORDS).step_by(5) {
            delete_before("t", start).await;
            let base_of = |name: &String| match ObjectName::parse(name) {
                Some(ObjectName::Own { base, .. }) => Some(base.0),
                _ => None,
            };
            let first_kept = objects().iter().filter_map(base_of).filter(|base| *base <= start).max();
            with_store(|store| {
                store.objects().retain(|name, _| base_of(name).is_none() || base_of(name) >= first_kept)
            });
            rt::sleep(Duration::from_secs(1)).await;
        }
    };
    let mut reports = warnings_of(|| with_one_broker(test));
    reports.retain(|line| line.contains("is missing") || line.contains("problems"));
    assert!(matches!(&reports[..], [report] if report.contains("problems: []")), "{reports:?}");
}

#[test]
fn a_leader_that_is_cut_off_plans_no_skip() {
    on_three(STORE, async |trio| {
        cluster::create("t", &[1, 2, 3]).await;
        trio.run_on(1, async |broker| Reader::Scrubber.stall(broker).await).await;
        trio.cut(1, &[2, 3]);
        remove_objects();
        let plan = async |broker: Broker| {
            let lost = skip(&broker.tiering(), broker.target("t", 0), Some(Offset::ZERO), RepairMode::Plan).await;
            assert!(lost.is_err(), "{lost:?}");
        };
        trio.run_on(1, plan).await;
    });
}
