//! The placement as the planner has decided it so far. Brokers and partitions are identified by
//! their indexes in the facts.

use std::time::Duration;

use ailurus_model::NodeId;

use super::facts::{BlockedReason, Facts, Fitness, PartitionFacts, PlannedMove, ProposedMoves};
use super::leveling::Freedom;
use crate::metadata::moves::MoveReason;

/// Maximum number of moves of replicas at a time. Each one takes the memory of one more replica.
const MOVES_MAX: usize = 2000;
/// A move that is not urgent leaves a disk this many percent below its limit, so that the replica
/// need not leave again soon.
const DISK_MARGIN_PERCENT: u64 = 5;

/// The placement of all partitions after the moves under way and the moves decided so far.
pub(super) struct PlacementDraft<'a> {
    pub(super) facts: &'a Facts,
    rows: Vec<DraftPartition>,
    /// For each broker, the first broker in its rack. A broker without a rack is alone in one.
    racks: Vec<usize>,
    used_bytes: Vec<i64>,
    replicas: Vec<u64>,
    moves: usize,
    moves_max: usize,
}

struct DraftPartition {
    brokers: Vec<usize>,
    /// The reason for the most expensive change.
    reason: Option<MoveReason>,
    /// Whether a move of replicas is under way or decided.
    is_moving: bool,
    blocked_reason: Option<BlockedReason>,
}

impl<'a> PlacementDraft<'a> {
    pub(super) fn new(facts: &'a Facts) -> Self {
        let rack = |broker: usize| {
            let rack = &facts.brokers[broker].rack;
            facts.brokers.iter().position(|other| rack.is_some() && other.rack == *rack).unwrap_or(broker)
        };
        let mut draft = PlacementDraft {
            facts,
            rows: Vec::with_capacity(facts.partitions.len()),
            racks: (0..facts.brokers.len()).map(rack).collect(),
            used_bytes: facts.brokers.iter().map(|broker| broker.used_bytes as i64).collect(),
            replicas: facts.brokers.iter().map(|broker| broker.other_replicas).collect(),
            moves: 0,
            moves_max: MOVES_MAX,
        };
        facts.partitions.iter().for_each(|partition| draft.add(partition));
        draft
    }

    /// Lifts the limit of concurrent moves.
    pub(super) fn without_queue(self) -> Self {
        PlacementDraft { moves_max: usize::MAX, ..self }
    }

    fn add(&mut self, partition: &PartitionFacts) {
        let brokers = self.places(&partition.target);
        brokers.iter().for_each(|broker| self.replicas[*broker] += 1);
        if let Some(under_way) = &partition.under_way {
            let origin = self.places(&under_way.origin);
            for added in brokers.iter().filter(|broker| !origin.contains(broker)) {
                self.used_bytes[*added] += under_way.bytes_left as i64;
            }
            for removed in origin.iter().filter(|broker| !brokers.contains(broker)) {
                self.used_bytes[*removed] -= partition.bytes as i64;
            }
            // Moves that cannot end must not keep others from beginning.
            self.moves += usize::from(!partition.in_sync.is_empty() && under_way.reason != MoveReason::ByHand);
        }
        self.rows.push(DraftPartition {
            brokers,
            reason: None,
            is_moving: partition.under_way.is_some(),
            blocked_reason: None,
        });
    }

    pub(super) fn places(&self, ids: &[NodeId]) -> Vec<usize> {
        let place = |id| self.facts.brokers.binary_search_by_key(id, |broker| broker.id);
        ids.iter().map(|id| place(id).expect("replicas are on known brokers")).collect()
    }

    pub(super) fn id(&self, broker: usize) -> NodeId {
        self.facts.brokers[broker].id
    }

    /// Returns the brokers of a partition, beginning with the preferred leader.
    pub(super) fn brokers(&self, partition: usize) -> &[usize] {
        &self.rows[partition].brokers
    }

    /// Gives a partition other brokers, or another order of them.
    pub(super) fn set(&mut self, partition: usize, brokers: Vec<usize>, reason: MoveReason) {
        let (facts, row) = (&self.facts.partitions[partition], &mut self.rows[partition]);
        for (brokers, sign) in [(&row.brokers, -1), (&brokers, 1)] {
            for broker in brokers {
                self.used_bytes[*broker] += sign * facts.bytes as i64;
                self.replicas[*broker] = self.replicas[*broker].strict_add_signed(sign);
            }
        }
        let ids = || brokers.iter().map(|broker| self.facts.brokers[*broker].id);
        let is_moving = facts.under_way.is_some()
            || brokers.len() != facts.target.len()
            || !ids().all(|id| facts.target.contains(&id));
        let earlier = row.reason.filter(|_| row.is_moving == is_moving);
        row.reason = earlier.or(Some(reason)).filter(|_| ids().ne(facts.target.iter().copied()));
        self.moves = self.moves + usize::from(is_moving) - usize::from(row.is_moving);
        (row.brokers, row.is_moving) = (brokers, is_moving);
    }

    /// Puts `to` in the place of `from`. If both have a replica, they exchange their places.
    pub(super) fn exchange(&mut self, partition: usize, from: usize, to: usize, reason: MoveReason) {
        let other = |broker: &usize| match *broker {
            broker if broker == from => to,
            broker if broker == to => from,
            broker => broker,
        };
        self.set(partition, self.brokers(partition).iter().map(other).collect(), reason);
    }

    /// Records why a partition cannot make a necessary move.
    pub(super) fn restrain(&mut self, partition: usize, blocked_reason: BlockedReason) {
        self.rows[partition].blocked_reason.get_or_insert(blocked_reason);
    }

    /// Returns whether the limit of concurrent moves is reached.
    pub(super) fn is_exhausted(&self) -> bool {
        self.moves >= self.moves_max
    }

    /// Returns whether half the limit of concurrent moves is reached. The other half is reserved
    /// for repairs.
    pub(super) fn is_busy(&self) -> bool {
        self.moves >= self.moves_max / 2
    }

    /// Returns the number of replicas of a partition in the rack of `broker`, without the replica
    /// on `except`.
    pub(super) fn rack_mates(&self, partition: usize, broker: usize, except: Option<usize>) -> usize {
        let is_mate = |other: &&usize| Some(**other) != except && self.racks[**other] == self.racks[broker];
        self.brokers(partition).iter().filter(is_mate).count()
    }

    /// Returns whether a move of one replica leaves a partition spread over racks at least as
    /// evenly as before.
    pub(super) fn keeps_racks(&self, partition: usize, from: usize, to: usize) -> bool {
        self.rack_mates(partition, to, Some(from)) <= self.rack_mates(partition, from, Some(from))
    }

    /// Returns how full the disk of a broker is with `more` bytes.
    pub(super) fn disk_percent(&self, broker: usize, more: u64) -> u64 {
        let used = more.saturating_add_signed(self.used_bytes[broker]);
        self.facts.brokers[broker].disk_bytes.map_or(0, |all| used / (all / 100).max(1))
    }

    /// Returns whether a disk is well below its limit with a replica of `partition`.
    pub(super) fn has_spare_disk(&self, partition: usize, broker: usize) -> bool {
        !self.is_disk_tight(broker, self.facts.partitions[partition].bytes)
    }

    /// Returns whether a disk is near or above its limit with `more` bytes.
    pub(super) fn is_disk_tight(&self, broker: usize, more: u64) -> bool {
        self.disk_percent(broker, more) + DISK_MARGIN_PERCENT >= self.facts.policy.disk_percent_max
    }

    /// Returns whether a broker has the disk space and the memory for a replica of `partition`.
    pub(super) fn has_room(&self, partition: usize, broker: usize) -> bool {
        self.facts.brokers[broker].replicas_max.is_none_or(|most| self.replicas[broker] < most)
            && self.disk_percent(broker, self.facts.partitions[partition].bytes) + DISK_MARGIN_PERCENT < 100
    }

    /// Returns the number of replicas per shard of a broker, in thousandths.
    pub(super) fn density(&self, broker: usize) -> u64 {
        1000 * self.replicas[broker] / u64::from(self.facts.brokers[broker].shards.max(1))
    }

    /// Returns the reason why moves for evenness are paused, if they are. They wait for a broker
    /// that is away, because its return would undo them.
    pub(super) fn pause(&self) -> Option<BlockedReason> {
        let away = self.facts.brokers.iter().filter_map(|broker| match broker.fitness {
            Fitness::Away(absence) => Some((absence, broker.id)),
            _ => None,
        });
        let away = away.min().map(|(absence, broker)| BlockedReason::Waiting(broker, absence));
        self.facts.policy.is_off.then_some(BlockedReason::Off).or(away)
    }

    /// Returns the goals of evenness for which a partition may move.
    pub(super) fn freedom(&self, partition: usize) -> Freedom {
        let facts = &self.facts.partitions[partition];
        match facts.last_move.filter(|_| self.rest_left(partition).is_some()) {
            _ if facts.is_pinned || facts.under_way.is_some() || !self.is_in_sync(partition) => Freedom::Fixed,
            // A move that evens out counts could undo these moves. After other moves it is allowed,
            // because counts change only when an operator acts.
            Some((MoveReason::Load(_) | MoveReason::Disk(_) | MoveReason::Cancelled | MoveReason::Stuck, _)) => {
                Freedom::Fixed
            }
            Some(_) => Freedom::ForCount,
            None => Freedom::Free,
        }
    }

    /// Returns the time for which a partition still rests after its last move.
    pub(super) fn rest_left(&self, partition: usize) -> Option<Duration> {
        let (_, age) = self.facts.partitions[partition].last_move?;
        self.facts.policy.rest.checked_sub(age).filter(|left| !left.is_zero())
    }

    /// Returns whether a partition rests after a move that was cancelled or given up.
    pub(super) fn was_stopped(&self, partition: usize) -> bool {
        matches!(self.facts.partitions[partition].last_move, Some((MoveReason::Stuck | MoveReason::Cancelled, _)))
            && self.rest_left(partition).is_some()
    }

    /// Returns whether the partition has a leader, and its replicas on fit brokers are in sync.
    fn is_in_sync(&self, partition: usize) -> bool {
        let facts = &self.facts.partitions[partition];
        let is_fit = |id: &NodeId| self.facts.brokers.iter().any(|it| it.id == *id && it.fitness == Fitness::Fit);
        !facts.in_sync.is_empty() && facts.target.iter().all(|id| facts.in_sync.contains(id) || !is_fit(id))
    }

    pub(super) fn finish(self) -> ProposedMoves {
        let step = |(row, facts): (&DraftPartition, &PartitionFacts)| {
            let (reason, target) = (row.reason?, row.brokers.iter().map(|broker| self.id(*broker)).collect());
            Some(PlannedMove { partition: facts.id, revision: facts.revision, target, reason })
        };
        let pause = self.pause();
        let blocked_reason = |(partition, row): (usize, &DraftPartition)| {
            row.blocked_reason
                .or_else(|| (!row.is_moving && row.reason.is_none()).then(|| self.why_unmoved(partition, pause)))
        };
        ProposedMoves {
            steps: self.rows.iter().zip(&self.facts.partitions).filter_map(step).collect(),
            blocked_reasons: self.rows.iter().enumerate().map(blocked_reason).collect(),
            pause,
        }
    }

    fn why_unmoved(&self, partition: usize, pause: Option<BlockedReason>) -> BlockedReason {
        match (pause, self.rest_left(partition)) {
            _ if self.facts.partitions[partition].is_pinned => BlockedReason::Pinned,
            (Some(pause), _) => pause,
            _ if !self.is_in_sync(partition) => BlockedReason::OutOfSync,
            (_, Some(left)) => BlockedReason::Resting(left),
            _ if self.is_busy() => BlockedReason::Queued,
            _ => BlockedReason::Even,
        }
    }
}
