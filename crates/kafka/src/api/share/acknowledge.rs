//! Handles ShareAcknowledge, and the acknowledgements in a ShareFetch.
//!
//! The acknowledgements of one partition are applied together or not at all. They are answered when
//! the group's coordinator has committed them.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_coordinator::share::{AcknowledgeType, Acknowledgement, LockHolder};
use ailurus_model::{ShardId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::share_acknowledge::{
    AcknowledgementBatch, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse,
};

use super::leaders::{Hints, Owners, check_count};
use super::partition_id;
use super::session::{ShareSessionHandle, key_of};
use super::table::{CLOSE, OPEN};
use crate::api::fetch::calls::OwnerCall;
use crate::errors::{self, Explained};
use crate::request::RequestContext;
use crate::routing::brokers::Node;
use crate::shard::KafkaShard;

/// The acknowledge types in the order of their numbers in the protocol.
const ACKNOWLEDGE_TYPES: [AcknowledgeType; 5] = [
    AcknowledgeType::Gap,
    AcknowledgeType::Accept,
    AcknowledgeType::Release,
    AcknowledgeType::Reject,
    AcknowledgeType::Renew,
];

/// The result of the acknowledgements of each partition.
pub(super) type Outcomes = BTreeMap<TopicIdPartition, Result<(), Explained>>;

/// The acknowledgements of a request, checked for their form.
pub(super) struct Acknowledgements {
    may_renew: bool,
    partitions: BTreeMap<TopicIdPartition, Result<Vec<Acknowledgement>, &'static str>>,
}

impl Acknowledgements {
    /// `may_renew` says whether the request has announced renewals.
    pub(super) fn new(may_renew: bool) -> Self {
        Acknowledgements { may_renew, partitions: BTreeMap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub(super) fn partitions_count(&self) -> usize {
        self.partitions.len()
    }

    /// Adds the next acknowledgement of a partition.
    pub(super) fn push(&mut self, id: TopicIdPartition, first: i64, last: i64, types: &[i8]) {
        let next = parse(first, last, types, self.may_renew);
        let entry = self.partitions.entry(id).or_insert(Ok(Vec::new()));
        let Ok(earlier) = entry else { return };
        match next {
            Ok(next) if earlier.last().is_none_or(|it| it.offsets().end <= next.offsets().start) => earlier.push(next),
            Ok(_) => *entry = Err("the acknowledgements overlap, or are not in the order of their offsets"),
            Err(defect) => *entry = Err(defect),
        }
    }

    /// Sends the acknowledgements to the owners of their partitions. Later calls of this shard
    /// arrive behind them. The returned future waits for their commit.
    pub(super) fn send(
        self,
        request: &RequestContext,
        session: &ShareSessionHandle,
    ) -> impl Future<Output = Outcomes> + use<> {
        let (mut owners, mut outcomes) = (Owners::new(request), Outcomes::new());
        let owned = self.partitions.into_iter().filter_map(|(id, parsed)| {
            let parsed = parsed.map_err(|defect| (ErrorCode::InvalidRequest, defect.to_owned()));
            let owned = parsed.and_then(|parsed| Ok((owners.of(id)?, id, (id, parsed))));
            owned.map_err(|error| outcomes.insert(id, Err(error))).ok()
        });
        let call = |(owner, owned): (ShardId, rt::Share<_, _>)| {
            let (group_id, holder) = (session.group_id().clone(), session.holder());
            let apply = async move |owner: Rc<KafkaShard>, _| apply(&owner, &group_id, holder, owned.items).await;
            (owned.places, OwnerCall::start(request.shard(), owner, apply))
        };
        let calls: Vec<_> = rt::by_owner(owned).into_iter().map(call).collect();
        async move {
            for (ids, mut call) in calls {
                outcomes.extend(ids.into_iter().zip(call.answer().await));
            }
            outcomes
        }
    }
}

fn parse(first: i64, last: i64, types: &[i8], may_renew: bool) -> Result<Acknowledgement, &'static str> {
    let ack_type = |number: &i8| ACKNOWLEDGE_TYPES.get(usize::try_from(*number).ok()?).copied();
    let ack_types =
        types.iter().map(ack_type).collect::<Option<_>>().ok_or("an acknowledgement has an unknown type")?;
    match Acknowledgement::new(first, last, ack_types) {
        None => Err("an acknowledgement needs a range of offsets, with one type for all or one for each"),
        Some(parsed) if parsed.renews() && !may_renew => Err("a lock is renewed, but IsRenewAck is not set"),
        Some(parsed) => Ok(parsed),
    }
}

/// Applies all acknowledgements at their owner first, so that they are stored at the same time.
async fn apply(
    owner: &KafkaShard,
    group_id: &str,
    holder: LockHolder,
    partitions: Vec<(TopicIdPartition, Vec<Acknowledgement>)>,
) -> Vec<Result<(), Explained>> {
    let mut commits = Vec::with_capacity(partitions.len());
    for (id, acknowledgements) in partitions {
        commits.push(owner.share_partitions().acknowledge(group_id, id, holder, &acknowledgements));
        rt::yield_if_needed().await;
    }
    let mut outcomes = Vec::with_capacity(commits.len());
    for commit in commits {
        outcomes.push(async { commit?.await }.await.map_err(errors::of_share));
    }
    outcomes
}

/// Returns the partitions whose acknowledgements have failed, with the error codes.
pub(super) fn failures(outcomes: &Outcomes) -> impl Iterator<Item = (TopicIdPartition, ErrorCode)> {
    outcomes.iter().filter_map(|(id, outcome)| Some((*id, outcome.as_ref().err()?.0)))
}

pub(crate) async fn share_acknowledge(
    request: &mut RequestContext,
    body: ShareAcknowledgeRequest,
) -> ShareAcknowledgeResponse {
    acknowledge(request, body).await.unwrap_or_else(|(error_code, message)| ShareAcknowledgeResponse {
        error_code,
        error_message: Some(message.into()),
        ..Default::default()
    })
}

async fn acknowledge(
    request: &mut RequestContext,
    body: ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, Explained> {
    let (key, epoch) = (key_of(request, body.group_id.as_ref(), body.member_id.as_ref())?, body.share_session_epoch);
    if epoch == OPEN {
        return Err((ErrorCode::InvalidShareSessionEpoch, "only ShareFetch opens a share session".to_owned()));
    }
    check_count(request.cluster(), body.topics.iter().map(|topic| topic.partitions.len()).sum())?;
    let (mut acknowledgements, mut outcomes) = (Acknowledgements::new(body.is_renew_ack), Outcomes::new());
    for topic in body.topics {
        for partition in topic.partitions {
            let id = partition_id(topic.topic_id, partition.partition_index);
            outcomes.insert(id, Ok(()));
            for AcknowledgementBatch { first_offset, last_offset, acknowledge_types } in
                partition.acknowledgement_batches
            {
                acknowledgements.push(id, first_offset, last_offset, &acknowledge_types);
            }
        }
    }
    let (session, _) = ShareSessionHandle::enter(request, key, epoch, None).await?;
    outcomes.extend(acknowledgements.send(request, &session).await);
    if epoch == CLOSE {
        session.close().await;
    }
    let hints = Hints::find(request, failures(&outcomes)).await;
    let lock_ms = request.cluster().group_config(session.group_id()).share_record_lock_duration_ms;
    Ok(ShareAcknowledgeResponse { acquisition_lock_timeout_ms: lock_ms, ..response(outcomes, hints) })
}

fn response(outcomes: Outcomes, hints: Hints) -> ShareAcknowledgeResponse {
    let mut topics: BTreeMap<TopicId, Vec<PartitionData>> = BTreeMap::new();
    for (id, outcome) in outcomes {
        let ((error_code, error_message), (leader_id, leader_epoch)) =
            (errors::fields(outcome.err()), hints.leader(id));
        let current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        let data = PartitionData { partition_index: id.partition.0, error_code, error_message, current_leader };
        topics.entry(id.topic).or_default().push(data);
    }
    let topic = |(topic_id, partitions)| ShareAcknowledgeTopicResponse { topic_id, partitions };
    let endpoint = |node: Node| NodeEndpoint { node_id: node.id, host: node.host, port: node.port, rack: node.rack };
    ShareAcknowledgeResponse {
        responses: topics.into_iter().map(topic).collect(),
        node_endpoints: hints.nodes.into_iter().map(endpoint).collect(),
        ..Default::default()
    }
}
