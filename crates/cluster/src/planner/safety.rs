//! The moves that are necessary: away from brokers that are gone, to the replication factor, into
//! more racks, and away from full disks.

use std::cmp::Reverse;

use super::draft::PlacementDraft;
use super::facts::{BlockedReason, Fitness};
use crate::metadata::moves::MoveReason;

/// Adds the necessary moves, the most urgent ones first.
pub(super) fn repair(draft: &mut PlacementDraft<'_>) {
    let facts = draft.facts;
    let staying = facts.brokers.iter().filter(|broker| broker.fitness != Fitness::Leaving).count();
    let can_shrink = facts.partitions.iter().all(|it| it.target.len() <= staying || facts.topics[it.topic].is_internal);
    for partition in 0..facts.partitions.len() {
        give_up_if_stuck(draft, partition);
        turn_back_if_resumed(draft, partition);
        leave_gone_brokers(draft, partition, can_shrink.then_some(staying));
    }
    let mut unbound: Vec<usize> = (0..facts.partitions.len()).filter(|at| is_unbound(draft, *at)).collect();
    unbound.iter().for_each(|partition| meet_factor(draft, *partition, staying));
    if facts.policy.is_off {
        return;
    }
    unbound.iter().for_each(|partition| spread_over_racks(draft, *partition));
    for broker in (0..facts.brokers.len()).filter(|broker| facts.brokers[*broker].fitness == Fitness::Fit) {
        if draft.disk_percent(broker, 0) >= facts.policy.disk_percent_max {
            unbound.sort_by_key(|partition| Reverse(facts.partitions[*partition].bytes));
            relieve_disk(draft, broker, &unbound);
        }
    }
}

/// Returns whether a partition is neither pinned nor moving, and no move of it was just stopped.
fn is_unbound(draft: &PlacementDraft<'_>, partition: usize) -> bool {
    let facts = &draft.facts.partitions[partition];
    !facts.is_pinned && facts.under_way.is_none() && !draft.was_stopped(partition)
}

fn give_up_if_stuck(draft: &mut PlacementDraft<'_>, partition: usize) {
    let under_way = draft.facts.partitions[partition].under_way.as_ref();
    if let Some(stuck) = under_way.filter(|it| it.is_stuck && it.reason != MoveReason::ByHand) {
        draft.set(partition, draft.places(&stuck.origin), MoveReason::Stuck);
    }
}

/// Cancels a copy for a decommission that an operator has taken back.
fn turn_back_if_resumed(draft: &mut PlacementDraft<'_>, partition: usize) {
    let facts = &draft.facts.partitions[partition];
    let Some(under_way) = facts.under_way.as_ref().filter(|it| it.bytes_left > 0) else { return };
    let origin = draft.places(&under_way.origin);
    if matches!(under_way.reason, MoveReason::Decommission(broker) if under_way.origin.contains(&broker))
        && origin.iter().all(|broker| draft.facts.brokers[*broker].fitness == Fitness::Fit)
    {
        draft.set(partition, origin, MoveReason::Cancelled);
    }
}

/// Replaces the replicas on dead and decommissioned brokers, even in pinned partitions. The
/// broker's own topics may shrink to `internal_min` replicas for a decommission.
fn leave_gone_brokers(draft: &mut PlacementDraft<'_>, partition: usize, internal_min: Option<usize>) {
    let facts = &draft.facts.partitions[partition];
    let topic = &draft.facts.topics[facts.topic];
    for place in (0..draft.brokers(partition).len()).rev() {
        let (from, count) = (draft.brokers(partition)[place], draft.brokers(partition).len());
        let (reason, may_shrink) = match draft.facts.brokers[from].fitness {
            Fitness::Leaving => (
                MoveReason::Decommission(draft.id(from)),
                topic.is_internal && internal_min.is_some_and(|min| count > min),
            ),
            Fitness::Dead if !draft.facts.policy.is_off => (MoveReason::Dead(draft.id(from)), false),
            _ => continue,
        };
        let is_surplus = topic.is_factor_set && !facts.is_pinned && count > usize::from(topic.factor);
        let is_growth = facts.under_way.as_ref().is_some_and(|it| count > it.origin.len());
        match destination(draft, partition, Some(from), reason, |_| true) {
            Err(blocked_reason @ (BlockedReason::NoLeader(_) | BlockedReason::Queued)) => {
                draft.restrain(partition, blocked_reason)
            }
            Ok(to) if !is_surplus => draft.exchange(partition, from, to, reason),
            Err(blocked_reason) if !(may_shrink || is_surplus || is_growth) => {
                draft.restrain(partition, blocked_reason)
            }
            _ => remove(draft, partition, from, reason),
        }
    }
}

fn meet_factor(draft: &mut PlacementDraft<'_>, partition: usize, staying: usize) {
    let facts = &draft.facts.partitions[partition];
    let topic = &draft.facts.topics[facts.topic];
    let (factor, reason) = (usize::from(topic.factor), MoveReason::Factor(topic.factor));
    let least = if topic.is_factor_set { factor } else { factor.min(staying) };
    while draft.brokers(partition).len() < least {
        match destination(draft, partition, None, reason, |_| true) {
            Ok(to) => draft.set(partition, [draft.brokers(partition), &[to]].concat(), reason),
            Err(blocked_reason) => return draft.restrain(partition, blocked_reason),
        }
    }
    while topic.is_factor_set && draft.brokers(partition).len() > factor {
        if let Err(blocked_reason) = check_movable(draft, partition, reason) {
            return draft.restrain(partition, blocked_reason);
        }
        let dispensability = |broker: &usize| {
            (
                !facts.in_sync.contains(&draft.id(*broker)),
                draft.facts.brokers[*broker].fitness != Fitness::Fit,
                draft.rack_mates(partition, *broker, None),
                draft.density(*broker),
            )
        };
        let from = draft.brokers(partition).iter().copied().max_by_key(dispensability).expect("there are replicas");
        remove(draft, partition, from, reason);
    }
}

fn spread_over_racks(draft: &mut PlacementDraft<'_>, partition: usize) {
    for place in (0..draft.brokers(partition).len()).rev() {
        let from = draft.brokers(partition)[place];
        let (mates, reason) = (draft.rack_mates(partition, from, Some(from)), MoveReason::Rack(draft.id(from)));
        let is_emptier = |to| draft.rack_mates(partition, to, Some(from)) < mates;
        if mates > 0 && candidates(draft, partition).any(is_emptier) {
            match destination(draft, partition, Some(from), reason, is_emptier) {
                Ok(to) => draft.exchange(partition, from, to, reason),
                Err(blocked_reason) => draft.restrain(partition, blocked_reason),
            }
        }
    }
}

/// Moves `partitions` in their order away from a broker, until its disk is well below the limit.
fn relieve_disk(draft: &mut PlacementDraft<'_>, from: usize, partitions: &[usize]) {
    let reason = MoveReason::Disk(draft.id(from));
    for &partition in partitions {
        if !draft.is_disk_tight(from, 0) || draft.facts.partitions[partition].bytes == 0 {
            return;
        }
        if draft.brokers(partition).contains(&from)
            && draft.facts.partitions[partition].target.contains(&draft.id(from))
        {
            let suits = |to| draft.has_spare_disk(partition, to) && draft.keeps_racks(partition, from, to);
            match destination(draft, partition, Some(from), reason, suits) {
                Ok(to) => draft.exchange(partition, from, to, reason),
                Err(blocked_reason) => draft.restrain(partition, blocked_reason),
            }
        }
    }
}

fn remove(draft: &mut PlacementDraft<'_>, partition: usize, from: usize, reason: MoveReason) {
    draft.set(partition, draft.brokers(partition).iter().copied().filter(|broker| *broker != from).collect(), reason);
}

fn check_movable(draft: &PlacementDraft<'_>, partition: usize, reason: MoveReason) -> Result<(), BlockedReason> {
    let facts = &draft.facts.partitions[partition];
    if facts.in_sync.is_empty() {
        return Err(BlockedReason::NoLeader(reason));
    }
    if draft.is_exhausted() && facts.under_way.is_none() { Err(BlockedReason::Queued) } else { Ok(()) }
}

/// Iterates over the fit brokers that have no replica of a partition.
fn candidates(draft: &PlacementDraft<'_>, partition: usize) -> impl Iterator<Item = usize> {
    let is_free =
        move |to: &usize| draft.facts.brokers[*to].fitness == Fitness::Fit && !draft.brokers(partition).contains(to);
    (0..draft.facts.brokers.len()).filter(is_free)
}

/// Returns the best broker for one more replica, or for the replica on `from`.
fn destination(
    draft: &PlacementDraft<'_>,
    partition: usize,
    from: Option<usize>,
    reason: MoveReason,
    suits: impl Fn(usize) -> bool,
) -> Result<usize, BlockedReason> {
    check_movable(draft, partition, reason)?;
    candidates(draft, partition).next().ok_or(BlockedReason::NoBroker(reason))?;
    let facts = &draft.facts.partitions[partition];
    let has_failed = |to| match &facts.under_way {
        Some(it) => it.is_stuck && facts.target.contains(&draft.id(to)) || it.abandoned.contains(&draft.id(to)),
        None => matches!(facts.last_move, Some((MoveReason::Stuck, _))) && draft.was_stopped(partition),
    };
    let cost = |to: &usize| {
        let must_copy = !facts.in_sync.contains(&draft.id(*to));
        (draft.rack_mates(partition, *to, from), !draft.has_spare_disk(partition, *to), must_copy, draft.density(*to))
    };
    let suitable =
        candidates(draft, partition).filter(|to| draft.has_room(partition, *to) && suits(*to) && !has_failed(*to));
    suitable.min_by_key(cost).ok_or(BlockedReason::NoRoom(reason))
}
