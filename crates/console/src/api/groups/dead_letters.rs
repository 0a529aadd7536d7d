//! Counts the dead letters of a share group, and sends them back.
//!
//! Each request works for a bounded time. The page repeats the request that sends, always with the
//! ends from its preview, until nothing before them is unread.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_client::admin::dead_letters::{
    GroupQueue, LetterTally, PassOptions, PassPurpose, ReadingProcess, UnsendableLetter,
};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use serde::{Deserialize, Serialize};

use super::found::{GroupId, check_possible};
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Query};
use crate::shard::WorkContext;

/// Time after which a request begins no further round.
const PASS_TIME_MAX: Duration = Duration::from_secs(2);
/// Longest wait for other requests. It leaves a request the time to end its transaction.
const TURN_WAIT_MAX: Duration = Duration::from_secs(5);

/// Lets one request at a time read a queue, which bounds their memory.
struct PassTurn(Rc<Semaphore>);

impl Default for PassTurn {
    fn default() -> Self {
        PassTurn(Semaphore::new(1))
    }
}

/// The dead-letter queue of a share group.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct QueueDetails {
    /// The queue's topic. Null if the group has no queue.
    topic: Option<String>,
    /// The reasons why the queue takes no records. Null if the user may not describe the cluster.
    blocked_by: Option<Vec<String>>,
    counts: LetterCounts,
}

/// The preview of sending dead letters back.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct SendBackPreview {
    /// The queue's topic.
    topic: String,
    /// The present end of each of its partitions.
    ends: Vec<i64>,
    counts: LetterCounts,
}

/// The dead letters to send back.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct SendBackOrder {
    /// The group's id.
    #[cfg_attr(test, schema(max_length = 32767))]
    id: String,
    /// The `topic` of the preview.
    topic: String,
    /// The `ends` of the preview.
    ends: Vec<i64>,
    /// Whether to send the copy if the original is gone. Any writer of the queue can forge it.
    #[serde(default)]
    from_copies: bool,
    /// Whether to skip dead letters that cannot be sent back, instead of stopping before them.
    #[serde(default)]
    skip_unsendable: bool,
}

/// The records of a queue that one request has read, from the first that was not sent back.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct LetterCounts {
    /// The group's dead letters, without duplicates and unsendable ones.
    letters: i64,
    /// The number of `letters` by the topic that they came from.
    topics: BTreeMap<String, i64>,
    /// The number of `letters` by cause.
    causes: BTreeMap<String, i64>,
    /// The `letters` whose original was found to be gone, so that the copy takes its place.
    from_copies: i64,
    /// The `letters` that are so old that the progress of an earlier run may have expired.
    maybe_repeated: i64,
    duplicates: i64,
    /// Records that are no dead letters of this group.
    foreign: i64,
    unsendable_count: i64,
    /// The first 20 dead letters that cannot be sent back.
    unsendable: Vec<UnsendableDetails>,
    /// The partitions of the queue whose further records wait for an open transaction.
    postponed: i64,
    /// The offsets before the end that the request has not reached.
    unread: i64,
}

/// The place in the queue of a dead letter that cannot be sent back.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UnsendableDetails {
    partition: i32,
    offset: i64,
    reason: String,
}

/// Counts the dead letters that wait in the queue of a share group, for about 2 s.
#[cfg_attr(test, utoipa::path(get, path = "/groups/dead-letters", tag = "groups",
    operation_id = "describe_dead_letters", params(GroupId), responses((status = 200, body = QueueDetails))))]
pub(super) async fn describe(caller: ApiCaller, Query(group): Query<GroupId>) -> Result<Json<QueueDetails>, ApiError> {
    let work = async move |context: WorkContext| {
        let Some(queue) = find(&context, &group.id).await? else {
            return Ok(QueueDetails {
                topic: None,
                blocked_by: Some(Vec::new()),
                counts: LetterTally::default().into(),
            });
        };
        let (counts, blocked_by) = (pass(&context, &queue, PassPurpose::Count, false).await?, queue.blockages().await?);
        Ok(QueueDetails { topic: Some(queue.topic), blocked_by, counts })
    };
    caller.run(work).await.map(Json)
}

/// Checks for about 2 s which dead letters can be sent back. Changes nothing.
#[cfg_attr(test, utoipa::path(get, path = "/groups/dead-letters/preview", tag = "groups",
    operation_id = "preview_send_back", params(GroupId), responses((status = 200, body = SendBackPreview))))]
pub(super) async fn preview(
    caller: ApiCaller,
    Query(group): Query<GroupId>,
) -> Result<Json<SendBackPreview>, ApiError> {
    let work = async move |context: WorkContext| {
        let queue = find_existing(&context, &group.id).await?;
        let counts = pass(&context, &queue, PassPurpose::DryRun, false).await?;
        Ok(SendBackPreview { topic: queue.topic, ends: queue.ends, counts })
    };
    caller.run(work).await.map(Json)
}

/// Sends dead letters back for about 2 s. The same request continues with the unread ones.
#[cfg_attr(test, utoipa::path(post, path = "/groups/dead-letters/send-back", tag = "groups",
    operation_id = "send_back", request_body = SendBackOrder, responses((status = 200, body = LetterCounts))))]
pub(super) async fn send_back(
    caller: ApiCaller,
    JsonBody(order): JsonBody<SendBackOrder>,
) -> Result<Json<LetterCounts>, ApiError> {
    if order.ends.iter().any(|end| *end < 0) {
        return Err(ApiError::invalid("an end must not be negative"));
    }
    let work = async move |context: WorkContext| {
        let mut queue = find_existing(&context, &order.id).await?;
        let is_same = order.topic == queue.topic && order.ends.len() == queue.ends.len();
        if !is_same || order.ends.iter().zip(&queue.ends).any(|(seen, present)| seen > present) {
            return Err(ApiError::conflict("the group's queue is not the one of the preview"));
        }
        queue.ends = order.ends;
        pass(&context, &queue, PassPurpose::Send { skips_unsendable: order.skip_unsendable }, order.from_copies).await
    };
    caller.run(work).await.map(Json)
}

async fn find(context: &WorkContext, id: &str) -> Result<Option<GroupQueue>, ApiError> {
    check_possible(context, id)?;
    Ok(GroupQueue::find(&context.client, id).await?)
}

async fn find_existing(context: &WorkContext, id: &str) -> Result<GroupQueue, ApiError> {
    let queue = find(context, id).await?.filter(|queue| !queue.ends.is_empty());
    queue.ok_or_else(|| ApiError::conflict("the group has no dead-letter queue, or its topic does not exist"))
}

async fn pass(
    context: &WorkContext,
    queue: &GroupQueue,
    purpose: PassPurpose,
    trusts_copies: bool,
) -> Result<LetterCounts, ApiError> {
    let turn = context.shard.part::<PassTurn>().0.acquire(1);
    let busy = |_| ApiError::unavailable("other requests are reading dead letters; try again");
    let _turn = rt::timeout(TURN_WAIT_MAX, turn).await.map_err(busy)?;
    let options =
        PassOptions { purpose, trusts_copies, process: ReadingProcess::Broker, time_max: Some(PASS_TIME_MAX) };
    match queue.pass(options, &|_| ()).await {
        Err(error) if matches!(error.code(), Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch)) => {
            Err(ApiError::conflict("another run has taken over sending these dead letters back"))
        }
        tally => Ok(tally?.into()),
    }
}

impl From<LetterTally> for LetterCounts {
    fn from(tally: LetterTally) -> Self {
        let details = |UnsendableLetter { partition, offset, reason }| UnsendableDetails {
            partition,
            offset,
            reason: reason.to_string(),
        };
        LetterCounts {
            letters: tally.letters,
            topics: tally.topics,
            causes: tally.causes,
            from_copies: tally.from_copies,
            maybe_repeated: tally.maybe_repeated,
            duplicates: tally.duplicates,
            foreign: tally.foreign,
            unsendable_count: tally.unsendable_count,
            unsendable: tally.unsendable.into_iter().map(details).collect(),
            postponed: tally.postponed,
            unread: tally.unread,
        }
    }
}
