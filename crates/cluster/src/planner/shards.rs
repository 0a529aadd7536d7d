//! Decides which replicas of one broker are relocated to another of its shards.

use std::cmp::Reverse;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::facts::FULL_LOAD;
use super::leveling::{Bin, Freedom, Goal, Leveling, LevelingItem, LevelingRules};

/// The load from which a replica may get a shard to itself, because it delays other replicas. It
/// keeps the shard until its load falls below half of this value.
const HOT_LOAD: u64 = FULL_LOAD * 2 / 5;

/// One replica of the broker.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaFacts {
    /// A number for the replica's topic.
    pub topic: usize,
    /// Whether the topic is `__consumer_offsets`.
    pub is_internal: bool,
    /// The replica's shard.
    pub shard: usize,
    /// The replica's load; see [`FULL_LOAD`].
    pub load: u64,
    /// The cause of the last relocation, while the replica rests after it. A replica rests for as
    /// long as it is pinned to its shard.
    pub resting: Option<RelocationCause>,
}

/// The reason for a relocation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "`Display` describes each variant")]
pub enum RelocationCause {
    Spare,
    HotNeighbour,
    Load,
    Count,
    ByHand,
}

/// The result of planning.
pub struct ShardPlan {
    /// For each replica, its next shard and the cause, unless it stays.
    pub relocations: Vec<Option<(usize, RelocationCause)>>,
    /// The shards that take further replicas. Never empty.
    pub open: Vec<usize>,
}

/// Plans for `replicas`, which are ordered by topic, on the first `active` shards. With `is_off`,
/// only spare shards are emptied.
pub fn propose(replicas: &[ReplicaFacts], active: usize, is_off: bool) -> ShardPlan {
    let hot = if is_off { Vec::new() } else { hot_replicas(replicas, active) };
    let open = (0..active).filter(|shard| hot.iter().all(|at| replicas[*at].shard != *shard)).collect();
    let mut plan = ShardPlan { relocations: vec![None; replicas.len()], open };
    let (mut bins, mut items) = (vec![Bin::default(); active], Vec::new());
    plan.open.iter().for_each(|shard| bins[*shard].capacity = 1);
    let mut others: Vec<_> = replicas.iter().enumerate().filter(|(at, _)| !hot.contains(at)).collect();
    others.sort_by_key(|(_, replica)| !plan.open.contains(&replica.shard));
    for (partition, &ReplicaFacts { topic, is_internal, shard, load, resting }) in others {
        let mut item =
            LevelingItem { partition, topic, bin: shard, load, bytes: 1, freedom: Freedom::Free, is_internal };
        if !plan.open.contains(&shard) {
            let burden = |to: &usize| (if load > 0 { bins[*to].load } else { 0 }, bins[*to].count);
            (item.bin, item.bytes) = (plan.open.iter().copied().min_by_key(burden).expect("a shard is open"), 0);
            plan.relocations[partition] =
                Some((item.bin, if shard < active { RelocationCause::HotNeighbour } else { RelocationCause::Spare }));
        } else if is_off || resting.is_some_and(RelocationCause::fixes_replica) {
            item.freedom = Freedom::Fixed;
        } else if resting.is_some() {
            item.freedom = Freedom::ForCount;
        }
        bins[item.bin].load += load;
        bins[item.bin].count += 1;
        items.push(item);
    }
    items.sort_by_key(|item| item.partition);
    let mut rules = WithinBroker { replicas, plan: &mut plan };
    let mut leveling = Leveling::new(bins, items, &mut rules);
    leveling.level_counts();
    leveling.level_load();
    plan
}

/// Returns the replicas that get their shards to themselves. Each one has at least the mean load of
/// the remaining shards.
fn hot_replicas(replicas: &[ReplicaFacts], active: usize) -> Vec<usize> {
    let mut warm: Vec<usize> = (0..replicas.len()).filter(|at| replicas[*at].load >= HOT_LOAD / 2).collect();
    warm.sort_by_key(|at| Reverse(replicas[*at].load));
    let (mut hot, mut left) = (Vec::<usize>::new(), replicas.iter().map(|replica| replica.load).sum::<u64>());
    for at in warm {
        let ReplicaFacts { shard, load, .. } = replicas[at];
        let is_alone = replicas.iter().filter(|other| other.shard == shard).count() == 1;
        let is_available = shard < active && hot.iter().all(|other| replicas[*other].shard != shard);
        let open = (active - hot.len()) as u64;
        if is_available && open > 1 && (is_alone || load >= HOT_LOAD) && load * open >= left {
            hot.push(at);
            left -= load;
        }
    }
    hot
}

struct WithinBroker<'a> {
    replicas: &'a [ReplicaFacts],
    plan: &'a mut ShardPlan,
}

impl LevelingRules for WithinBroker<'_> {
    fn allows(&self, _: &LevelingItem, _: usize) -> bool {
        true
    }

    fn shift(&mut self, item: &LevelingItem, to: usize, goal: Goal) {
        let relocation = &mut self.plan.relocations[item.partition];
        let cause = relocation
            .map_or(if goal == Goal::Load { RelocationCause::Load } else { RelocationCause::Count }, |(_, first)| {
                first
            });
        *relocation = (to != self.replicas[item.partition].shard).then_some((to, cause));
    }

    fn is_exhausted(&self) -> bool {
        false
    }
}

impl RelocationCause {
    /// Returns whether a replica that rests after such a relocation stays despite uneven counts.
    fn fixes_replica(self) -> bool {
        matches!(self, RelocationCause::Load | RelocationCause::HotNeighbour | RelocationCause::ByHand)
    }
}

impl fmt::Display for RelocationCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RelocationCause::Spare => "its shard was no longer active",
            RelocationCause::HotNeighbour => "a hot partition needed its shard",
            RelocationCause::Load => "its shard had more than its share of the load",
            RelocationCause::Count => "its shard had more than its share of the replicas",
            RelocationCause::ByHand => "an operator has chosen its shard",
        })
    }
}
