//! Objects that are deleted during a slow read. A retired object is not damage.

use super::compaction::put;
use super::logged::warnings_of;
use super::*;

const RECORDS: i64 = 300;

#[derive(Clone, Copy, Debug)]
enum Reader {
    Compaction,
    Retention,
    Fetch,
    Search,
    Verification,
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
        }
    }
}

/// Runs `change` and removes all objects while `reader` waits for the store. Returns the warnings
/// about missing objects.
fn alarms(reader: Reader, change: impl AsyncFn() + Copy + 'static) -> Vec<String> {
    let test = async move |broker: Broker| {
        broker.create("t", 1, &TIERED[..2]).await;
        let client = client();
        for key in 0..RECORDS {
            put(&client, &key.to_string(), Some("v")).await;
        }
        until("all records are uploaded", async || offsets(broker).await[3] == RECORDS).await;
        // The check of records that leave the disk would put the pages into retention's cache.
        if matches!(reader, Reader::Fetch | Reader::Search) {
            alter("t", &TIERED[2..]).await.unwrap();
            until_only_remote(broker, RECORDS).await;
        }
        set_faults(StoreFaults { latency: Duration::from_secs(6), ..Default::default() });
        reader.begin(broker).await;
        rt::sleep(Duration::from_secs(1)).await;
        change().await;
        // The test deletes the objects, because the latency would also delay a sweep.
        with_store(|store| store.objects().retain(|name, _| ObjectName::parse(name).is_none()));
        set_faults(StoreFaults::default());
        rt::sleep(Duration::from_secs(12)).await;
    };
    warnings_of(|| with_one_broker(test)).into_iter().filter(|line| line.contains("is missing")).collect()
}

fn check(reader: Reader) {
    let after_records = alarms(reader, async || delete_before("t", RECORDS).await);
    let after_topic = alarms(reader, async || drop(client().delete_topics(&["t".into()]).await.unwrap()));
    assert_eq!((after_records, after_topic), (vec![], vec![]));
    assert!(!alarms(reader, async || ()).is_empty(), "the loss of a listed object is reported");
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
