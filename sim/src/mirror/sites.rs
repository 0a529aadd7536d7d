//! The state that the script, its tasks and the run share, and the way to each cluster.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientError, TopicPartition};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::alter_mirror::AlterMirrorRequest;

use super::logs::RecordsByOffset;
use super::plan::MirrorRunPlan;
use crate::actor::Context;

/// Time after the end of the faults within which each step must succeed.
const RECOVERY_MAX: Duration = Duration::from_secs(90);
/// Time after which an attempt is given up, because its broker may have lost power.
const ATTEMPT_MAX: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// The name of the mirror in either direction.
pub(super) const MIRROR: &str = "other";

/// A fault that the script asks for.
#[derive(Clone, Copy, Debug)]
pub(super) enum AimedFault {
    /// The clusters cannot reach each other for this time.
    Separation(Duration),
    /// The disks of the source become so slow that nothing is flushed.
    SlowSource,
    /// All brokers of the source lose power, and their disks are fast again.
    SourceBlackout,
    /// A broker of the target loses power.
    TargetCrash,
}

/// The state that is shared between the script and the run outside the machines.
#[derive(Default)]
pub(super) struct RunBoard {
    /// Set by the script: the time until which random faults occur.
    pub(super) faults_until: Cell<Option<Instant>>,
    /// Set by the script: faults with their times.
    pub(super) aimed: RefCell<Vec<(Instant, AimedFault)>>,
    /// Set by the run: all faults have ended, and all brokers serve clients.
    pub(super) is_calm: Cell<bool>,
    /// Set by a task: a sentence about a violation.
    pub(super) violation: RefCell<Option<String>>,
    /// The number of acknowledged records.
    pub(super) stored: Cell<usize>,
    /// The number of confirmed commits of transactions.
    pub(super) committed: Cell<usize>,
}

impl RunBoard {
    /// Lets random faults occur for this time from now on.
    pub(super) fn disturb_for(&self, duration: Duration) {
        self.faults_until.set(Some(rt::now() + duration));
        self.is_calm.set(false);
    }

    /// Asks for a fault after this time. It ends with the random faults at the latest.
    pub(super) fn aim(&self, after: Duration, fault: AimedFault) {
        self.aimed.borrow_mut().push((rt::now() + after, fault));
    }

    /// Ends the faults, and waits until the brokers are back.
    pub(super) async fn heal(&self) {
        tracing::info!("the script ends the faults");
        self.faults_until.set(None);
        while !self.is_calm.get() {
            rt::sleep(RETRY_PAUSE).await;
        }
        // A leader that was cut off needs a moment to learn that it leads no longer.
        rt::sleep(RETRY_PAUSE).await;
    }

    /// Ends the run with a violation.
    pub(super) fn report(&self, violation: String) {
        self.violation.borrow_mut().get_or_insert(violation);
    }

    /// Repeats `attempt` until it succeeds. Returns a violation if it does not in time.
    pub(super) async fn persist<T, E: Display>(
        &self,
        what: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, E>,
    ) -> Result<T, String> {
        let mut calm_since = rt::now();
        loop {
            let error = match rt::timeout(ATTEMPT_MAX, Box::pin(attempt())).await {
                Ok(Ok(value)) => return Ok(value),
                Ok(Err(error)) => error.to_string(),
                Err(_) => "no answer".to_owned(),
            };
            tracing::info!(what, error, "an attempt has failed");
            calm_since = calm_since.max(self.faults_until.get().unwrap_or(calm_since));
            if rt::now() >= calm_since + RECOVERY_MAX {
                return Err(format!("violated: progress: not in time: {what}: {error}"));
            }
            rt::sleep(RETRY_PAUSE).await;
        }
    }
}

/// One of the two clusters, as the script sees it.
pub(super) struct MirrorSite {
    /// 0 for the first source, and 1 for its target. The keys of its clients begin with this byte.
    pub(super) place: u8,
    pub(super) plan: MirrorRunPlan,
    pub(super) board: Rc<RunBoard>,
    pub(super) context: Context,
    /// The client of the operator.
    pub(super) client: Client,
    /// The records that this cluster has acknowledged.
    pub(super) acknowledged: RefCell<BTreeMap<TopicPartition, RecordsByOffset>>,
    /// The id of the latest idempotent producer of each partition.
    pub(super) producer_ids: RefCell<BTreeMap<TopicPartition, i64>>,
    /// The ends of the source that the mirror in this cluster must remember at its promotion.
    pub(super) source_ends: RefCell<BTreeMap<TopicPartition, i64>>,
}

impl MirrorSite {
    pub(super) fn new(place: u8, plan: MirrorRunPlan, context: Context, board: Rc<RunBoard>) -> Rc<MirrorSite> {
        let (client, acknowledged, producer_ids) = (context.client(), RefCell::default(), RefCell::default());
        Rc::new(MirrorSite {
            place,
            plan,
            board,
            context,
            client,
            acknowledged,
            producer_ids,
            source_ends: RefCell::default(),
        })
    }

    /// Returns the offset after the last acknowledged record of a partition.
    pub(super) fn acknowledged_end(&self, partition: &TopicPartition) -> Option<i64> {
        Some(self.acknowledged.borrow().get(partition)?.last_key_value()?.0 + 1)
    }

    /// Creates the mirror of `source` in this cluster.
    pub(super) async fn create_mirror(&self, source: &MirrorSite, adopts: bool) -> Result<(), String> {
        let addresses = Some(source.context.bootstrap.iter().map(Into::into).collect());
        let request = AlterMirrorRequest { addresses, adopts, ..action("create") };
        let attempt = async || {
            // An earlier attempt may have succeeded without an answer.
            if self.client.describe_mirrors(Some(MIRROR), false).await?.is_empty() {
                self.client.alter_mirror(&request).await?;
            }
            Ok::<(), ClientError>(())
        };
        self.board.persist("the mirror is created", attempt).await
    }

    /// Repeats a request about the mirror until the cluster has carried it out.
    pub(super) async fn alter_mirror(&self, request: AlterMirrorRequest) -> Result<(), String> {
        tracing::info!(action = &*request.action, request.bytes_per_second, "the operator alters the mirror");
        let attempt = async || {
            let response = self.client.alter_mirror(&request).await.map_err(|error| error.to_string())?;
            response.obstacle.map_or(Ok(()), |obstacle| Err(obstacle.to_string()))
        };
        self.board.persist(&format!("the mirror takes `{}`", request.action), attempt).await
    }

    /// Returns the reason for which a partition is stopped.
    pub(super) async fn fault(&self, (name, index): &TopicPartition) -> Result<Option<String>, String> {
        let mirrors = self.client.describe_mirrors(Some(MIRROR), true).await.map_err(|error| error.to_string())?;
        let topics = mirrors.iter().flat_map(|mirror| &mirror.topics).filter(|topic| *topic.name == **name);
        let described = topics.flat_map(|topic| &topic.partitions).find(|it| it.partition_index == *index);
        Ok(described.ok_or("the mirror does not describe it")?.fault.as_ref().map(ToString::to_string))
    }

    /// Returns the committed offsets of the group.
    pub(super) async fn group_offsets(&self) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
        let committed = self.client.committed(super::plan::GROUP).await?;
        Ok(committed.into_iter().map(|(partition, committed)| (partition, committed.offset)).collect())
    }
}

/// Returns the request for an action without arguments.
pub(super) fn action(name: &str) -> AlterMirrorRequest {
    AlterMirrorRequest { action: name.into(), name: MIRROR.into(), ..AlterMirrorRequest::default() }
}

/// Returns a random time of up to `most_ms` milliseconds.
pub(super) fn up_to(most_ms: u64) -> Duration {
    Duration::from_micros(rt::random_below(1000 * most_ms))
}

/// Returns true in one of `cases` cases.
pub(super) fn one_in(cases: u64) -> bool {
    rt::random_below(cases) == 0
}
