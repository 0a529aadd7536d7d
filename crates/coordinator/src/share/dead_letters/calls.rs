//! Sends the requests about dead letters. Each one is sent once.

use std::rc::Rc;

use ailurus_model::TopicIdPartition;
use ailurus_rt::Sharded;
use ailurus_service::routing;
use bytes::Bytes;

use super::fault::QueueFault;
use super::messages::DeadLetterVerb;
use crate::group::coordinator::GroupCoordinator;
use crate::group::format::share::Claim;
use crate::share::request::{LeaderReply, LeaderRequest, LeaderVerb};

/// Number of requests that travel together. They reserve a quarter of a connection's memory.
const TOGETHER_MAX: usize = 64;

/// Returns when `batch` is committed in `queue`. After an error, it may be committed nevertheless.
pub(super) async fn append(
    coordinators: Sharded<GroupCoordinator>,
    group_id: &str,
    queue: TopicIdPartition,
    round: u64,
    batch: Bytes,
) -> Result<(), QueueFault> {
    let request = request(group_id, queue, DeadLetterVerb::Append { round, batch: batch.into() });
    match routing::ask_leader(coordinators, queue, request).await {
        Some(Ok(LeaderReply::Done)) => Ok(()),
        Some(Ok(LeaderReply::Blocked(blockage))) => Err(blockage.fault),
        _ => Err(QueueFault::Uncommitted),
    }
}

/// Sends `verb` for each group to the leader of its partition, and passes each reply to `on_reply`.
/// A leader that does not answer is left out.
pub(super) async fn ask_each(
    coordinators: Sharded<GroupCoordinator>,
    targets: &[(Rc<str>, TopicIdPartition)],
    verb: DeadLetterVerb,
    mut on_reply: impl FnMut(&Rc<str>, TopicIdPartition, LeaderReply),
) {
    for targets in targets.chunks(TOGETHER_MAX) {
        let requests = targets.iter().map(|(group_id, to)| (*to, request(group_id, *to, verb.clone()))).collect();
        for ((group_id, to), reply) in targets.iter().zip(routing::ask_leaders(coordinators, requests).await) {
            if let Some(Ok(reply)) = reply {
                on_reply(group_id, *to, reply);
            }
        }
    }
}

fn request(group_id: &str, partition: TopicIdPartition, verb: DeadLetterVerb) -> LeaderRequest {
    let (group_id, verb) = (group_id.to_owned(), LeaderVerb::DeadLetters(verb));
    LeaderRequest { group_id, partition, claim: Claim(0), state_epoch: 0, verb }
}
