//! The map: each broker with its shards, and each shard with its most important replicas.
//!
//! The placement is this broker's view, so the map also works without a controller. Its size does
//! not depend on the number of partitions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::balancing::report::{self, Loads};
use ailurus_cluster::metadata::state::Topic;
use ailurus_cluster::planner::FULL_LOAD;
use ailurus_cluster::shard::status::Presence;
use ailurus_model::{NodeId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use serde::{Deserialize, Serialize};

use super::leadership::{all_partitions, presence};
use super::rights;
use crate::http::{ApiCaller, ApiError, Json, Query};
use crate::shard::WorkContext;

/// The number of named replicas that all shards share. A browser animates so many with ease.
const NAMED_MAX: usize = 2400;
/// Maximum number of named replicas of one shard.
const NAMED_PER_SHARD_MAX: usize = 120;
/// Maximum length of a search, which is that of a topic's name.
const SEARCH_BYTES_MAX: usize = 249;

/// The choice of the replicas that a map names.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct MapFilter {
    /// Only topics whose name contains this text, in any case.
    #[cfg_attr(test, param(max_length = 249))]
    #[serde(default)]
    search: String,
    /// Also internal topics like `__consumer_offsets`.
    #[serde(default)]
    internal: bool,
}

/// The brokers, their shards, and the replicas on them.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct CoreMap {
    controller: Option<i32>,
    /// Whether the user has the right Alter on the cluster.
    may_change: bool,
    brokers: Vec<MapBroker>,
}

/// A broker with its shards.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MapBroker {
    id: i32,
    rack: Option<String>,
    /// `starting`, `serving`, `out of disk space`, `stopping` or `unreachable`.
    state: String,
    /// `drained` or `decommissioning`.
    mode: Option<String>,
    /// Null if the broker has not reported its load.
    active_shards: Option<u16>,
    /// The share of the usable disk space that is in use.
    disk_percent: Option<u64>,
    /// All known shards, including the spare ones.
    shards: Vec<MapShard>,
}

/// A shard with its replicas.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MapShard {
    /// Null for the replicas of the broker that are not open on any shard.
    id: Option<u16>,
    /// The CPU time of the shard, as a percentage of one core.
    cpu_percent: Option<f64>,
    /// The number of all replicas, whether they match the filter or not.
    replica_count: usize,
    /// The number of them that lead.
    leader_count: usize,
    /// The number of replicas that match the filter.
    matching_count: usize,
    /// Matching replicas by name: first those that move or lack a leader, then the busiest. A shard
    /// names at most 120, and all shards together about 2,400.
    replicas: Vec<MapReplica>,
}

/// One replica of a partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MapReplica {
    topic: String,
    partition: i32,
    role: MapRole,
    /// The load by CPU time or by bytes, as a percentage of one core.
    load_percent: f64,
    /// Null unless the partition moves between brokers, and this replica is added or removed.
    motion: Option<ReplicaMotion>,
}

/// The part that a replica has in its partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum MapRole {
    Leader,
    Follower,
    Behind,
    Leaderless,
    Offline,
}

/// The part that a replica has in a move.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum ReplicaMotion {
    Arriving,
    Leaving,
}

/// A replica that may be named. A lesser one is named first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RankedReplica {
    /// Whether the replica needs attention, and the magnitude of its load. Small changes of the
    /// load do not change the choice.
    importance: Reverse<(bool, u32)>,
    /// Each topic gets its first partitions named before one topic gets all.
    partition: i32,
    topic: Rc<str>,
    role: MapRole,
    load: u64,
    motion: Option<ReplicaMotion>,
}

/// The replicas of one shard that were seen so far.
#[derive(Default)]
struct Tally {
    replicas: usize,
    leaders: usize,
    matching: usize,
    named: BinaryHeap<RankedReplica>,
}

/// A pass over all partitions.
struct MapSurvey<'a> {
    cluster: &'a ClusterShard,
    loads: &'a Loads,
    shard_bytes_per_second: u64,
    named_max: usize,
    tallies: BTreeMap<(NodeId, Option<u16>), Tally>,
}

/// Returns the brokers, their shards, and the most important replicas of each shard.
#[cfg_attr(test, utoipa::path(get, path = "/cores", tag = "cores", operation_id = "describe_cores", params(MapFilter),
    responses((status = 200, body = CoreMap))))]
pub(super) async fn describe(caller: ApiCaller, Query(filter): Query<MapFilter>) -> Result<Json<CoreMap>, ApiError> {
    if filter.search.len() > SEARCH_BYTES_MAX {
        return Err(ApiError::invalid(format!("a search has at most {SEARCH_BYTES_MAX} bytes")));
    }
    caller.run(async move |context: WorkContext| map(&context, &filter).await).await.map(Json)
}

async fn map(context: &WorkContext, filter: &MapFilter) -> Result<CoreMap, ApiError> {
    rights::require(context, Operation::Describe).await?;
    let (cluster, search) = (context.shard.cluster(), filter.search.to_ascii_lowercase());
    let matches = |topic: &&Topic| {
        (filter.internal || !topic.is_internal())
            && (search.is_empty() || topic.name.to_ascii_lowercase().contains(&search))
            && rights::sees(context, &topic.name)
    };
    let loads = report::loads(&cluster).await;
    let mut survey = MapSurvey::new(&cluster, &loads);
    let mut topic: Option<(TopicId, Option<Rc<str>>)> = None;
    for id in all_partitions(&cluster) {
        topic.take_if(|(topic, _)| *topic != id.topic);
        let (_, name) = topic.get_or_insert_with(|| {
            (id.topic, cluster.state().topic_by_id(id.topic).filter(matches).map(|topic| topic.name.clone()))
        });
        survey.count(id, name.as_ref());
        rt::yield_if_needed().await;
    }
    let brokers = cluster.state().nodes().map(|id| survey.take_broker(id)).collect();
    let controller = cluster.controller_id().map(|id| id.0);
    Ok(CoreMap { controller, may_change: rights::may(context, Operation::Alter), brokers })
}

/// Converts a load, in millionths of a core, to a percentage with two decimals.
pub(super) fn percent(load: u64) -> f64 {
    (load * 10_000 / FULL_LOAD) as f64 / 100.0
}

impl<'a> MapSurvey<'a> {
    fn new(cluster: &'a ClusterShard, loads: &'a Loads) -> MapSurvey<'a> {
        let state = cluster.state();
        let active = |id| loads.get(&id).map(|it| it.broker.active_shards).or(state.plan().shards.get(&id).copied());
        let shards: usize = state.nodes().map(|id| usize::from(active(id).unwrap_or(1))).sum();
        MapSurvey {
            cluster,
            loads,
            shard_bytes_per_second: cluster.settings().balance_shard_bytes_per_second as u64,
            named_max: (NAMED_MAX / shards.max(1)).clamp(1, NAMED_PER_SHARD_MAX),
            tallies: BTreeMap::new(),
        }
    }

    /// Counts the replicas of a partition. They may be named if the name of their `topic` is given.
    fn count(&mut self, id: TopicIdPartition, topic: Option<&Rc<str>>) {
        let (state, status) = (self.cluster.state(), self.cluster.status(id));
        let (leader, under_way) = (self.cluster.leader(id).map(|(leader, _)| leader), state.plan().moves.get(&id));
        for broker in state.partition(id).into_iter().flat_map(|placed| placed.brokers()) {
            let shard = status.as_ref().and_then(|status| status.shard_on(broker));
            let tally = self.tallies.entry((broker, shard.map(|shard| shard.0))).or_default();
            tally.replicas += 1;
            tally.leaders += usize::from(leader == Some(broker));
            let Some(topic) = topic else { continue };
            let role = match leader {
                _ if shard.is_none() || presence(self.cluster, broker) == Presence::Unreachable => MapRole::Offline,
                None => MapRole::Leaderless,
                Some(leader) if leader == broker => MapRole::Leader,
                _ if status.as_ref().is_some_and(|status| status.in_sync().contains(&broker)) => MapRole::Follower,
                _ => MapRole::Behind,
            };
            let motion = under_way.and_then(|it| match (it.origin.contains(&broker), it.target.contains(&broker)) {
                (true, true) => None,
                (false, true) => Some(ReplicaMotion::Arriving),
                (_, false) => Some(ReplicaMotion::Leaving),
            });
            let measured = self.loads.get(&broker).and_then(|load| load.replica(id));
            let load = measured.map_or(0, |replica| replica.load(self.shard_bytes_per_second));
            let importance = Reverse((motion.is_some() || leader.is_none(), (load + 1).ilog10()));
            let candidate =
                RankedReplica { importance, partition: id.partition.0, topic: topic.clone(), role, load, motion };
            tally.offer(candidate, self.named_max);
        }
    }

    fn take_broker(&mut self, id: NodeId) -> MapBroker {
        let (state, load) = (self.cluster.state(), self.loads.get(&id).map(|load| &load.broker));
        let measured = load.map_or(&[][..], |load| &load.shards);
        for shard in 0..measured.len() as u16 {
            self.tallies.entry((id, Some(shard))).or_default();
        }
        let mut keys: Vec<_> = self.tallies.range((id, None)..=(id, Some(u16::MAX))).map(|(key, _)| *key).collect();
        keys.sort_by_key(|(_, shard)| shard.is_none());
        let cpu = |shard: Option<u16>| measured.get(usize::from(shard?)).map(|shard| percent(shard.cpu));
        let shards = keys.iter().filter_map(|key| Some(self.tallies.remove(key)?.into_shard(key.1, cpu(key.1))));
        MapBroker {
            id: id.0,
            shards: shards.collect(),
            rack: state.broker(id).and_then(|broker| broker.rack.clone()),
            state: presence(self.cluster, id).to_string(),
            mode: state.plan().modes.get(&id).map(ToString::to_string),
            active_shards: load.map(|load| load.active_shards),
            disk_percent: load.and_then(|load| Some((load.used_bytes / (load.disk_bytes? / 100).max(1)).min(100))),
        }
    }
}

impl Tally {
    /// Counts a matching replica, and keeps it if it is among the `named_max` most important ones.
    fn offer(&mut self, candidate: RankedReplica, named_max: usize) {
        self.matching += 1;
        if self.named.len() < named_max {
            self.named.push(candidate);
        } else if let Some(mut last) = self.named.peek_mut().filter(|last| candidate < **last) {
            *last = candidate;
        }
    }

    fn into_shard(self, id: Option<u16>, cpu_percent: Option<f64>) -> MapShard {
        let mut named = self.named.into_vec();
        named.sort_unstable_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
        let replica = |RankedReplica { partition, topic, role, load, motion, .. }| MapReplica {
            topic: String::from(&*topic),
            partition,
            role,
            load_percent: percent(load),
            motion,
        };
        MapShard {
            id,
            cpu_percent,
            replica_count: self.replicas,
            leader_count: self.leaders,
            matching_count: self.matching,
            replicas: named.into_iter().map(replica).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crowded_shard_names_what_moves_and_what_is_busy() {
        let mut tally = Tally::default();
        for partition in (0..50_000).rev() {
            let importance = Reverse((partition == 30_000, if partition == 40_000 { 4 } else { 0 }));
            let (topic, role) = ("orders".into(), MapRole::Leader);
            tally.offer(RankedReplica { importance, partition, topic, role, load: 0, motion: None }, 4);
        }
        let shard = tally.into_shard(Some(0), None);
        assert_eq!(shard.matching_count, 50_000);
        assert_eq!(shard.replicas.iter().map(|it| it.partition).collect::<Vec<_>>(), [0, 1, 30_000, 40_000]);
    }
}
