//! Finds the partitions that a request names, and asks their leaders. There is one call to each
//! shard that leads some of them, all at the same time.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::TopicIdPartition;
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Instant, Lane};
pub use ailurus_service::protocol::find_partition as find;
use ailurus_wire::ErrorCode;

/// One partition of a request and what is wanted from it, or the error if the partition cannot be
/// asked.
pub(crate) type RequestedPartition<W> = Result<(TopicIdPartition, W), ErrorCode>;

/// Asks the leader of each partition, and returns the answers in the order of `wanted`.
///
/// An owner calls `ask` for all of its partitions before it waits for the first answer. The work
/// that `ask` does before it returns its future is therefore done together and can share a flush.
/// The futures run one after the other. If an owner has not answered by `deadline`, the answer for
/// its partitions is REQUEST_TIMED_OUT. All calls are made when the returned future is first
/// polled, unless a partition is being relocated.
pub fn ask_leaders<W, R, F>(
    cluster: &ClusterShard,
    wanted: Vec<RequestedPartition<W>>,
    deadline: Option<Instant>,
    ask: impl Fn(Rc<Partition>, W) -> F + Copy + Send + 'static,
) -> impl Future<Output = Vec<Result<R, ErrorCode>>>
where
    W: Send + 'static,
    R: Send + 'static,
    F: Future<Output = Result<R, ErrorCode>> + 'static,
{
    ask_replicas(cluster, wanted, deadline, Partition::is_leader, ask)
}

/// Like [`ask_leaders`], for the replicas on this broker for which `answers_here` returns true.
pub async fn ask_replicas<W, R, F>(
    cluster: &ClusterShard,
    wanted: Vec<RequestedPartition<W>>,
    deadline: Option<Instant>,
    answers_here: fn(&Partition) -> bool,
    ask: impl Fn(Rc<Partition>, W) -> F + Copy + Send + 'static,
) -> Vec<Result<R, ErrorCode>>
where
    W: Send + 'static,
    R: Send + 'static,
    F: Future<Output = Result<R, ErrorCode>> + 'static,
{
    cluster.until_relocated(|paused| wanted.iter().flatten().any(|(target, _)| *target == paused)).await;
    let mut answers = Vec::with_capacity(wanted.len());
    let owned = wanted.into_iter().enumerate().filter_map(|(place, wanted)| {
        let owned = wanted.and_then(|(target, what)| {
            let owner = cluster.shard_of(target).ok_or(ErrorCode::NotLeaderOrFollower)?;
            Ok((owner, place, (target, what)))
        });
        answers.push(Err(owned.as_ref().err().copied().unwrap_or(ErrorCode::RequestTimedOut)));
        owned.ok()
    });
    let calls = cluster
        .sharded()
        .on_owners(Lane::Kafka, owned, move |owner, wanted| ask_here(owner, wanted, answers_here, ask));
    for (places, call) in calls {
        let answered = match deadline {
            Some(deadline) => rt::timeout_at(deadline, call).await.unwrap_or_default(),
            None => call.await,
        };
        for (place, answer) in places.into_iter().zip(answered) {
            answers[place] = answer;
        }
    }
    answers
}

async fn ask_here<W, R, F: Future<Output = Result<R, ErrorCode>>>(
    owner: Rc<ClusterShard>,
    wanted: Vec<(TopicIdPartition, W)>,
    answers_here: fn(&Partition) -> bool,
    ask: impl Fn(Rc<Partition>, W) -> F,
) -> Vec<Result<R, ErrorCode>> {
    let mut asked = Vec::with_capacity(wanted.len());
    for (target, what) in wanted {
        let partition = owner.partition(target).filter(|partition| answers_here(partition));
        asked.push(partition.ok_or(ErrorCode::NotLeaderOrFollower).map(|partition| ask(partition, what)));
        rt::yield_if_needed().await;
    }
    let mut answers = Vec::with_capacity(asked.len());
    for asked in asked {
        answers.push(match asked {
            Ok(answer) => answer.await,
            Err(error) => Err(error),
        });
        rt::yield_if_needed().await;
    }
    answers
}
