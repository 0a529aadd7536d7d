//! Dead-letter queues and the delay before redelivery. The group `g` reads the topic `t`, and has
//! the queue `dlq.t`.

mod blocked;
mod content;
mod failover;
mod paths;

use std::time::Duration;

use ailurus_record::{Batches, Limits, Record, records};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_health::Finding;
use ailurus_wire::fetch::FetchRequest;

use super::Broker;
use super::fetch::fetch;
use super::share_member::{Member, REJECT};

pub(super) const QUEUE: &str = "dlq.t";
pub(super) const NAME: &str = "errors.deadletterqueue.topic.name";
pub(super) const COPY: &str = "errors.deadletterqueue.copy.record.enable";
pub(super) const ENABLED: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");
const REJECTED: &str = "Offset rejected by client.";
const EXHAUSTED: &str = "Offset delivery count exceeded the threshold.";

const OK: ErrorCode = ErrorCode::None;
const SECOND: Duration = Duration::from_secs(1);
/// A partition that the balancer moves would lose its locks.
const SMALL: &[(&str, &str)] = &[("offsets.topic.num.partitions", "1"), ("balance.enable", "false")];

/// Returns a member of a group that copies records to its queue, after two deliveries at most.
pub(super) async fn join() -> Member {
    let member = Member::at("localhost", "a").await;
    configure(&member).await;
    member.join().await;
    member
}

async fn configure(member: &Member) {
    let limit = ("share.delivery.count.limit", "2");
    for (name, value) in [("share.auto.offset.reset", "earliest"), limit, (NAME, QUEUE), (COPY, "true")] {
        member.configure(name, value).await;
    }
}

/// Creates the topic with a batch of `count` records, and returns a member. There is no queue yet.
async fn begin(broker: Broker, count: usize) -> Member {
    broker.create("t", 1, &[]).await;
    broker.produce("t", 0, &vec![(Some(&b"key"[..]), &b"value"[..]); count]).await;
    join().await
}

/// Acquires and rejects the offsets from `first` to `last`.
async fn reject(member: &mut Member, first: i64, last: i64) {
    assert_eq!(member.poll((last - first + 1) as i32, SECOND).await, format!("0:{first}-{last}#1"));
    assert_eq!(member.acknowledge(&[(first, last, REJECT)]).await, OK);
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = rt::now() + 60 * SECOND;
    while !condition().await {
        assert!(rt::now() < deadline, "not in time: {what}");
        rt::sleep(SECOND / 10).await;
    }
}

/// Waits until the group has finished all records. `member` is connected to the coordinator.
pub(super) async fn until_finished(member: &Member) {
    until("the group has no lag", async || member.offsets().await.iter().all(|(_, lag)| *lag == 0)).await;
}

/// Returns the records in a partition of the queue. `member` is connected to its leader.
pub(super) async fn letters(member: &Member, partition: i32) -> Vec<Record> {
    let mut found = Vec::new();
    loop {
        let mut request = FetchRequest { max_wait_ms: 0, ..fetch(&[(partition, found.len() as i64)], 1) };
        request.topics[0].topic = QUEUE.into();
        let data = member.call(12, &request).await.responses.remove(0).partitions.remove(0);
        assert_eq!(data.error_code, OK);
        let bytes = data.records.map(|records| records.to_bytes()).unwrap_or_default();
        if bytes.is_empty() {
            return found;
        }
        for batch in Batches::new(&bytes) {
            found.extend(records(&bytes.slice_ref(batch.unwrap().1), &Limits::STORED).unwrap().map(Result::unwrap));
        }
    }
}

/// Returns the header `__dlq.errors.NAME` of each dead letter, or `-` where it is missing.
fn headers(letters: &[Record], name: &str) -> Vec<String> {
    let wanted = format!("__dlq.errors.{name}");
    let header = |letter: &Record| letter.headers.iter().find(|(name, _)| *name == wanted)?.1;
    letters.iter().map(|letter| header(letter).map_or("-".into(), |it| String::from_utf8_lossy(&it).into())).collect()
}

async fn finding(member: &Member) -> Option<Finding> {
    let health = member.client.describe_health(None).await.unwrap().unwrap();
    health.findings.into_iter().find(|finding| finding.what.contains("dead-letter queue of share group `g`"))
}

async fn until_blocked(member: &Member, why: &str) {
    until(why, async || finding(member).await.is_some_and(|it| it.is_problem && it.why.contains(why))).await;
}
