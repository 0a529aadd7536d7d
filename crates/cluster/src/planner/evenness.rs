//! The moves that spread leaders, replicas and load evenly over the brokers.

use std::time::Duration;

use super::draft::PlacementDraft;
use super::facts::Fitness;
use super::leveling::{Bin, Freedom, Goal, Leveling, LevelingItem, LevelingRules};
use crate::metadata::moves::MoveReason;

/// Time after which the smoothed load of a partition that has moved is accurate again.
const MEASURING_TIME: Duration = Duration::from_secs(45);

/// The kind of item that is spread.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SpreadKind {
    Leaders,
    Replicas,
}

struct BetweenBrokers<'a, 'b> {
    draft: &'a mut PlacementDraft<'b>,
    kind: SpreadKind,
    /// Whether no broker has spare disk space. Equally full disks then exchange replicas.
    are_disks_tight: bool,
}

/// Adds the moves for evenness. Leaders move first, because that copies no bytes, and again last,
/// because new replicas can lead, too.
pub(super) fn even_out(draft: &mut PlacementDraft<'_>) {
    let wait = MEASURING_TIME.min(draft.facts.policy.rest);
    let mut busy = draft.facts.partitions.iter().filter(|partition| partition.leader_load > 0);
    let is_measured = busy.all(|partition| partition.last_move.is_none_or(|(_, age)| age >= wait));
    if is_measured {
        level(draft, SpreadKind::Leaders, |leveling| leveling.level_load());
    }
    level(draft, SpreadKind::Replicas, |leveling| {
        leveling.level_counts();
        if is_measured {
            leveling.level_load();
        }
    });
    (0..draft.facts.partitions.len()).for_each(|partition| prefer_racks(draft, partition));
    level(draft, SpreadKind::Leaders, |leveling| leveling.level_counts());
}

fn level(draft: &mut PlacementDraft<'_>, kind: SpreadKind, run: impl FnOnce(&mut Leveling<'_>)) {
    let facts = draft.facts;
    let bins = facts.brokers.iter().map(|broker| Bin {
        capacity: if broker.fitness == Fitness::Fit { broker.shards.into() } else { 0 },
        load: 0,
        count: if kind == SpreadKind::Leaders { broker.other_leaders } else { broker.other_replicas },
    });
    let (mut bins, mut items): (Vec<Bin>, _) = (bins.collect(), Vec::new());
    for (partition, of) in facts.partitions.iter().enumerate() {
        let freedom = draft.freedom(partition);
        for (place, &bin) in draft.brokers(partition).iter().enumerate() {
            let whole = if place == 0 { of.leader_load } else { of.follower_load };
            bins[bin].load += whole;
            let (load, bytes) = match kind {
                SpreadKind::Leaders if place > 0 => continue,
                SpreadKind::Leaders => (whole - of.follower_load, 0),
                SpreadKind::Replicas if of.target.contains(&draft.id(bin)) => (whole, of.bytes + 1),
                // This replica is copied in any case.
                SpreadKind::Replicas => (whole, 0),
            };
            bins[bin].count += 1;
            items.push(LevelingItem {
                partition,
                topic: of.topic,
                bin,
                load,
                bytes,
                freedom,
                is_internal: facts.topics[of.topic].is_internal,
            });
        }
    }
    let mut fit = (0..bins.len()).filter(|broker| bins[*broker].capacity > 0);
    let are_disks_tight = fit.all(|broker| draft.is_disk_tight(broker, 0));
    run(&mut Leveling::new(bins, items, &mut BetweenBrokers { draft, kind, are_disks_tight }));
}

/// Puts the replicas in preferred racks first, so that they also lead after a failure.
fn prefer_racks(draft: &mut PlacementDraft<'_>, partition: usize) {
    let is_other = |broker: &usize| !is_preferred(draft, partition, *broker);
    if !draft.brokers(partition).iter().is_sorted_by_key(is_other) && draft.freedom(partition) != Freedom::Fixed {
        let mut brokers = draft.brokers(partition).to_vec();
        let demoted = brokers.iter().copied().find(is_other).expect("the order is wrong");
        brokers.sort_by_key(is_other);
        draft.set(partition, brokers, MoveReason::LeaderRack(draft.id(demoted)));
    }
}

fn is_preferred(draft: &PlacementDraft<'_>, partition: usize, broker: usize) -> bool {
    let racks = &draft.facts.topics[draft.facts.partitions[partition].topic].leader_racks;
    draft.facts.brokers[broker].rack.as_ref().is_some_and(|rack| racks.contains(rack))
}

impl LevelingRules for BetweenBrokers<'_, '_> {
    fn allows(&self, item: &LevelingItem, to: usize) -> bool {
        let (draft, partition) = (&*self.draft, item.partition);
        let is_possible = match (self.kind, draft.brokers(partition).contains(&to)) {
            (SpreadKind::Leaders, has_replica) => has_replica,
            (SpreadKind::Replicas, true) => false,
            (SpreadKind::Replicas, false) => {
                let is_no_fuller = || draft.disk_percent(to, item.bytes) <= draft.disk_percent(item.bin, 0) + 1;
                draft.keeps_racks(partition, item.bin, to)
                    && draft.has_room(partition, to)
                    && (draft.has_spare_disk(partition, to) || self.are_disks_tight && is_no_fuller())
            }
        };
        let leads = draft.brokers(partition)[0] == item.bin;
        is_possible && !(leads && is_preferred(draft, partition, item.bin) && !is_preferred(draft, partition, to))
    }

    fn shift(&mut self, item: &LevelingItem, to: usize, goal: Goal) {
        let reason = match (goal, self.kind) {
            (Goal::Load, _) => MoveReason::Load,
            (Goal::Count, SpreadKind::Leaders) => MoveReason::Leaders,
            (Goal::Count, SpreadKind::Replicas) => MoveReason::Replicas,
        };
        self.draft.exchange(item.partition, item.bin, to, reason(self.draft.id(item.bin)));
    }

    fn is_exhausted(&self) -> bool {
        self.kind == SpreadKind::Replicas && self.draft.is_busy()
    }
}
