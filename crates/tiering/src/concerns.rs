//! The reasons for which brokers leave the store alone, collected for health and for restores.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::{ITEMS_MAX, StoreQuery, call};
use ailurus_model::{FormatLevel, NodeId, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Lane};
use serde::{Deserialize, Serialize};

use super::admission::rules::LedList;
use super::ownership;
use crate::shard::TieringShard;
pub use crate::shard::standing::UnknownObjects;

/// Time within which another broker must answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);

/// A broker's response to [`StoreQuery::StoreConcerns`].
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct BrokerConcerns {
    refusal: Option<String>,
    behind: Vec<TopicIdPartition>,
    unknown: UnknownObjects,
    /// Whether the broker is the controller, and has no comparison with the store left to do.
    has_compared: bool,
}

/// The concerns of all brokers that answer.
#[derive(Default, Debug)]
pub struct StoreConcerns {
    /// Why the store is not the cluster's, with the brokers that give this reason.
    pub refusals: BTreeMap<String, Vec<NodeId>>,
    /// The partitions whose lists are behind the saved ones.
    pub behind: BTreeSet<TopicIdPartition>,
    /// The objects that the controller's last sweep has left for lack of evidence.
    pub unknown: UnknownObjects,
}

/// Asks all brokers.
pub fn of_cluster(cluster: &TieringShard) -> rt::BorrowingFuture<'_, StoreConcerns> {
    let ask_all = async |first: Rc<TieringShard>| {
        let mut all = StoreConcerns::default();
        if first.state().store_owner().is_none() {
            return all;
        }
        let mut answers = vec![(first.node(), of_broker(&first).await)];
        for (broker, peer) in first.reachable_peers() {
            let answer = call(&peer, StoreQuery::StoreConcerns, ANSWER_TIME_MAX).await;
            answers.extend(answer.ok().map(|answer| (broker, answer)));
        }
        for (broker, BrokerConcerns { refusal, behind, unknown, .. }) in answers {
            refusal.into_iter().for_each(|refusal| all.refusals.entry(refusal).or_default().push(broker));
            all.behind.extend(behind);
            if first.controller_id() == Some(broker) {
                all.unknown = unknown;
            }
        }
        all
    };
    Box::pin(cluster.shards().on_async(ShardId(0), Lane::Cluster, ask_all))
}

/// Returns the concerns of this broker. Must be called on shard 0.
pub(crate) async fn of_broker(cluster: &TieringShard) -> BrokerConcerns {
    let Some(tiering) = cluster.tiering() else { return BrokerConcerns { has_compared: true, ..Default::default() } };
    let behind_on = |shard: &Rc<TieringShard>| shard.tiering().map(|it| it.standing.behind.borrow().clone());
    let behind = cluster.shards().map(Lane::Cluster, behind_on).await;
    let (standing, leading) =
        (&tiering.standing, ownership::confirmed_owner(cluster).zip(ownership::led_term(cluster)));
    BrokerConcerns {
        refusal: standing.refusal.borrow().clone(),
        behind: behind.into_iter().flatten().flatten().take(ITEMS_MAX).collect(),
        unknown: standing.unknown.borrow().clone(),
        has_compared: leading.is_some() && standing.compared.get() == leading,
    }
}

/// Returns whether another broker is the controller, and has compared its state with the store. An
/// older release never does that. Must be called on shard 0.
pub(super) async fn controller_has_compared(cluster: &ClusterShard) -> bool {
    let Some(peer) = cluster.controller_id().and_then(|id| cluster.reachable_peers().remove(&id)) else { return false };
    let is_older = peer.connection().is_some_and(|connection| connection.level_max() < FormatLevel::THIRD);
    let answer = call::<BrokerConcerns>(&peer, StoreQuery::StoreConcerns, ANSWER_TIME_MAX);
    is_older || answer.await.is_ok_and(|answer| answer.has_compared)
}

/// Returns the lists of those `partitions` whose leaders answer.
pub(super) async fn led_lists(
    cluster: &ClusterShard,
    partitions: Vec<TopicIdPartition>,
) -> BTreeMap<TopicIdPartition, LedList> {
    let ask_all = async move |first: Rc<ClusterShard>| {
        let mut all = BTreeMap::from_iter(lists_here(&first, partitions.clone()).await);
        for (broker, peer) in first.reachable_peers() {
            let is_led_there = |id: &&TopicIdPartition| first.leader(**id).is_some_and(|(leader, _)| leader == broker);
            for part in Vec::from_iter(partitions.iter().filter(is_led_there).copied()).chunks(ITEMS_MAX) {
                let request = StoreQuery::Lists(part.to_vec());
                let answer = call::<Vec<(TopicIdPartition, LedList)>>(&peer, request, ANSWER_TIME_MAX);
                all.extend(answer.await.unwrap_or_default());
            }
        }
        all
    };
    cluster.sharded().on_async(ShardId(0), Lane::Cluster, ask_all).await
}

/// Returns the lists of those `partitions` that this broker leads.
pub(crate) async fn lists_here(
    cluster: &ClusterShard,
    partitions: Vec<TopicIdPartition>,
) -> Vec<(TopicIdPartition, LedList)> {
    let of_shard = move |shard: &Rc<ClusterShard>| -> Vec<_> {
        partitions.iter().filter_map(|id| Some((*id, LedList::of(&*shard.partition(*id)?)?))).collect()
    };
    cluster.sharded().map(Lane::Cluster, of_shard).await.concat()
}
