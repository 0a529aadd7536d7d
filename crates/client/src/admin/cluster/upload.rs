//! Lets the brokers upload tiered topics at once, and waits until a restore would have them.
//!
//! The upload waits for the records and commits that exist when it first sees their partition. So
//! it ends although clients keep writing.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::upload_store::{UploadPartition, UploadStoreRequest, UploadStoreResponse};

use crate::error::check;
use crate::{Client, ClientError, Target};

/// The topic with the offsets of groups.
const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The pause between two rounds of requests to all brokers.
const POLL: Duration = Duration::from_millis(250);
/// Time limit for the answer of one broker.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// Time for which an open transaction may end, once nothing else is left.
const TRANSACTION_TIME: Duration = Duration::from_secs(5);
/// Without a known failure, the upload waits this many of the client's timeouts for progress. One
/// object may take long on a slow link.
const SLOW_TIMEOUTS: u32 = 30;

/// The result of [`Client::upload_store`].
#[derive(Debug, Default)]
pub struct UploadOutcome {
    /// The tiered topics that the upload was for.
    pub topics: Vec<String>,
    /// The number of their partitions.
    pub partitions: usize,
    /// The size of the records that were uploaded meanwhile, as an estimate.
    pub bytes: u64,
    /// One sentence for each part that the store lacks. Empty if it has everything.
    pub problems: Vec<String>,
}

/// One partition, from the first answer of its leader on.
struct AwaitedPartition {
    /// The offset that the store must reach.
    goal: i64,
    latest: UploadPartition,
    /// The size of the records that awaited their upload at first.
    first_bytes: i64,
}

/// The knowledge from all answers so far.
#[derive(Default)]
struct UploadWatch {
    /// The revision of the cluster's state, from the first answer.
    revision: Option<i64>,
    topics: BTreeMap<String, Vec<Option<AwaitedPartition>>>,
    /// The topics that were deleted or made local meanwhile.
    vanished: Vec<String>,
    is_cluster_saved: bool,
    /// The failures that the latest round has shown.
    failures: Vec<String>,
}

/// The reason why the store lacks a part.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum UploadObstacle {
    Paused,
    Transaction,
    UnderWay,
    NoLeader,
}

impl Client {
    /// Uploads the `topics`, or all tiered ones, with the manifests of the cluster and of all
    /// groups. Calls `on_progress` with the bytes that are uploaded, and those of the whole upload.
    /// Ends early if something fails, and nothing has advanced for the client's timeout.
    ///
    /// # Errors
    /// A broker's refusal, or [`ClientError::Lost`] if none knows the request.
    pub async fn upload_store(
        &self,
        topics: Option<&[String]>,
        on_progress: &dyn Fn(u64, u64),
    ) -> Result<UploadOutcome, ClientError> {
        let (mut watch, timeout) = (UploadWatch::default(), self.deadline() - rt::now());
        let (mut position, mut advanced_at) = (None, rt::now());
        loop {
            let unanswered = self.poll_brokers(topics, &mut watch).await?;
            if position.replace(watch.position()) != position {
                advanced_at = rt::now();
            }
            let (done, total) = watch.bytes();
            on_progress(done, total);
            let patience = match watch.worst_obstacle() {
                None | Some(UploadObstacle::Paused) => Duration::ZERO,
                Some(UploadObstacle::Transaction) => TRANSACTION_TIME,
                Some(UploadObstacle::UnderWay) if watch.failures.is_empty() => timeout * SLOW_TIMEOUTS,
                Some(UploadObstacle::UnderWay | UploadObstacle::NoLeader) => timeout,
            };
            if advanced_at.elapsed() >= patience {
                return unanswered.filter(|_| watch.revision.is_none()).map_or_else(|| Ok(watch.outcome()), Err);
            }
            rt::sleep(POLL).await;
        }
    }

    /// Asks each broker once. Returns the error of the last one that has not answered.
    async fn poll_brokers(
        &self,
        topics: Option<&[String]>,
        watch: &mut UploadWatch,
    ) -> Result<Option<ClientError>, ClientError> {
        let mut unanswered = None;
        watch.failures.clear();
        for broker in self.metadata(Some(&[]), false).await?.brokers {
            let (request, what) = (watch.request(topics), || format!("the upload of broker {}", broker.id));
            let call = self.call_unadvertised(Target::Node(broker.id), 0, &request);
            let Ok(answer) = rt::timeout(ANSWER_TIME_MAX, call).await else {
                watch.failures.push(format!("broker {} does not answer", broker.id));
                continue;
            };
            match answer.and_then(|it| check(what, it.error_code, it.error_message.as_deref()).map(|()| it)) {
                Ok(response) => watch.add(broker.id, &request, response),
                Err(error) if error.code().is_some_and(|code| code != ErrorCode::RequestTimedOut) => return Err(error),
                Err(error) => {
                    watch.failures.push(format!("broker {}: {error}", broker.id));
                    unanswered = Some(error);
                }
            }
        }
        Ok(unanswered)
    }
}

impl UploadWatch {
    /// Returns a request for the `wanted` topics at first, and later for the incomplete ones.
    fn request(&self, wanted: Option<&[String]>) -> UploadStoreRequest {
        let topics = match self.revision {
            None => {
                wanted.map(|names| names.iter().map(|it| it.as_str().into()).chain([OFFSETS_TOPIC.into()]).collect())
            }
            Some(_) => {
                let open = self.topics.iter().filter(|(_, all)| all.iter().any(|it| obstacle(it.as_ref()).is_some()));
                Some(open.map(|(name, _)| name.as_str().into()).collect())
            }
        };
        UploadStoreRequest { topics, revision: self.revision.unwrap_or(-1) }
    }

    fn add(&mut self, broker: i32, request: &UploadStoreRequest, response: UploadStoreResponse) {
        let answered: BTreeMap<&str, _> = response.topics.iter().map(|topic| (&*topic.name, topic)).collect();
        if self.revision.replace(response.revision).is_none() {
            let unknown = |count| (0..count).map(|_| None).collect();
            self.topics =
                answered.iter().map(|(name, it)| ((*name).to_owned(), unknown(it.partitions_count))).collect();
        }
        for name in request.topics.iter().flatten().filter(|name| !answered.contains_key(&***name)) {
            self.vanished.extend(self.topics.remove_entry(&**name).map(|(name, _)| name));
        }
        for (name, topic) in answered {
            for latest in &topic.partitions {
                let place = self.topics.get_mut(name).and_then(|all| all.get_mut(latest.partition_index as usize));
                // A complete partition stays so, although a new leader has saved nothing yet.
                let Some(place) = place.filter(|known| obstacle(known.as_ref()).is_some()) else { continue };
                let (goal, first_bytes) =
                    place.as_ref().map_or((latest.end_offset, latest.pending_bytes), |it| (it.goal, it.first_bytes));
                *place = Some(AwaitedPartition { goal, latest: latest.clone(), first_bytes });
            }
        }
        self.is_cluster_saved |= response.is_cluster_saved;
        self.failures.extend(response.failure.map(|failure| format!("broker {broker}: {failure}")));
    }

    fn known(&self) -> impl Iterator<Item = &AwaitedPartition> {
        self.topics.values().flatten().flatten()
    }

    /// Returns a value that changes whenever the store gains something that the upload waits for.
    fn position(&self) -> (i128, bool) {
        (self.known().map(|it| i128::from(it.latest.saved_offset.min(it.goal)) + 2).sum(), self.is_cluster_saved)
    }

    /// Returns the bytes that are uploaded, and those that were pending at first.
    fn bytes(&self) -> (u64, u64) {
        let done = |it: &AwaitedPartition| match obstacle(Some(it)) {
            None => it.first_bytes,
            Some(_) => it.first_bytes.saturating_sub(it.latest.pending_bytes).max(0),
        };
        (
            self.known().map(|it| done(it).unsigned_abs()).sum(),
            self.known().map(|it| it.first_bytes.unsigned_abs()).sum(),
        )
    }

    /// Returns the obstacle that is worth the longest wait.
    fn worst_obstacle(&self) -> Option<UploadObstacle> {
        let has_tiers = self.revision.is_none() || self.topics.keys().any(|name| name != OFFSETS_TOPIC);
        let of_cluster = (!self.is_cluster_saved).then_some(UploadObstacle::UnderWay);
        self.topics
            .values()
            .flatten()
            .map(|it| obstacle(it.as_ref()))
            .fold(of_cluster, Option::max)
            .filter(|_| has_tiers)
    }

    fn outcome(self) -> UploadOutcome {
        let mut problems: Vec<_> =
            self.vanished.iter().map(|name| format!("{name} was deleted, or is no longer tiered")).collect();
        for (name, partitions) in &self.topics {
            let named = partitions.iter().enumerate().filter_map(|(number, it)| Some((number, problem(it.as_ref())?)));
            problems.extend(named.map(|(number, problem)| format!("{name}:{number}: {problem}")));
        }
        problems.extend(
            (!self.is_cluster_saved).then(|| "the topics and settings of the cluster are not saved".to_owned()),
        );
        if self.worst_obstacle() >= Some(UploadObstacle::UnderWay) {
            problems.extend(self.failures.iter().cloned());
        }
        let tiered = || self.topics.iter().filter(|(name, _)| *name != OFFSETS_TOPIC);
        let (topics, partitions) =
            (tiered().map(|(name, _)| name.clone()).collect(), tiered().map(|(_, all)| all.len()).sum());
        UploadOutcome { topics, partitions, bytes: self.bytes().0, problems }
    }
}

fn obstacle(partition: Option<&AwaitedPartition>) -> Option<UploadObstacle> {
    let Some(AwaitedPartition { goal, latest, .. }) = partition else { return Some(UploadObstacle::NoLeader) };
    match latest.saved_offset {
        saved if saved >= *goal => None,
        0.. if latest.is_paused => Some(UploadObstacle::Paused),
        saved if saved >= latest.stable_offset => Some(UploadObstacle::Transaction),
        _ => Some(UploadObstacle::UnderWay),
    }
}

fn problem(partition: Option<&AwaitedPartition>) -> Option<String> {
    let reason = match obstacle(partition)? {
        UploadObstacle::Paused => "remote.log.copy.disable pauses uploads",
        UploadObstacle::Transaction => "an open transaction holds uploads back; see `ailurus transaction list`",
        UploadObstacle::UnderWay => "the upload does not advance",
        UploadObstacle::NoLeader => "no leader has answered",
    };
    Some(match partition.filter(|it| it.latest.saved_offset >= 0) {
        Some(it) => format!("the store lacks the offsets {} to {}: {reason}", it.latest.saved_offset, it.goal - 1),
        None => format!("it is not known to be saved: {reason}"),
    })
}
