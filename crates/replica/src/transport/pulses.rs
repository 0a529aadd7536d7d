//! Pulses replace the heartbeats of all quiescent logs between two shards. Pure.
//!
//! Both shards keep the set of quiescent pairs of a leader and a follower. In each round, the
//! leaders' shard sends a checksum of its set. If the followers' shard has the same checksum, the
//! pulse counts as a heartbeat for every pair, and the next pulse in the other direction confirms
//! it. A set that is not confirmed for a while expires: its replicas resume and exchange their own
//! heartbeats again, except for leaders that have a majority in other sets. So lost memos and
//! restarts need no further handling.
//!
//! The pulses of two shards are *steady* after they have matched and arrived in time for a while.
//! Only steady pulses travel in [bundles](super::bundles).

use std::collections::BTreeSet;

use ailurus_model::{ReplicaId, ShardId, Term};

/// Number of rounds without a missing pulse after which pulses are steady.
const STEADY_ROUNDS: u64 = 16;

/// The memo that a shard sends to another one in each round while they share quiescent logs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Pulse {
    /// The receiving shard. A message may be passed on to other shards, which ignore the pulse.
    pub(crate) shard: ShardId,
    /// The checksum of the pairs whose leader is on the sending shard.
    pub(crate) checksum: u64,
    /// The time of the sender's clock, in milliseconds.
    pub(crate) sent_at: u64,
    /// `sent_at` of the receiver's last pulse that had the right checksum, or 0.
    pub(crate) confirmed: u64,
}

/// A pulse in a bundle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BundledPulse {
    /// The sending shard.
    pub(crate) from: ShardId,
    pub(crate) pulse: Pulse,
}

/// A quiescent replica of this shard, with its leader or one of its followers.
#[derive(Clone, Copy)]
pub(crate) struct Pair {
    pub(crate) own: ReplicaId,
    pub(crate) other: ReplicaId,
    pub(crate) term: Term,
}

/// The pairs between this shard and one shard of another broker.
#[derive(Default)]
pub(crate) struct Pulses {
    leading: Pairs,
    following: Pairs,
    /// See [`Pulse::confirmed`].
    confirmed: u64,
    /// The highest [`Pulse::confirmed`] that has arrived.
    answered: u64,
    /// See [`Pulses::take_delay`].
    delay: u64,
    /// The time of the last round in which a pulse or a confirmation was missing.
    missed_at: u64,
}

/// A set of pairs whose leaders are all on the same shard.
#[derive(Default)]
pub(crate) struct Pairs {
    own: BTreeSet<ReplicaId>,
    /// The exclusive or of the pairs' hashes.
    checksum: u64,
    /// The time at which the set last became non-empty.
    filled_at: u64,
    confirmed_at: u64,
}

impl Pulses {
    /// Returns the pairs in which the replica of this shard leads, or those in which it follows.
    pub(crate) fn pairs(&mut self, leads: bool) -> &mut Pairs {
        if leads { &mut self.leading } else { &mut self.following }
    }

    /// Returns the pulse of this round, unless there are no pairs.
    pub(crate) fn next(&self, shard: ShardId, now: u64) -> Option<Pulse> {
        let has_pairs = !self.leading.own.is_empty() || !self.following.own.is_empty();
        has_pairs.then_some(Pulse { shard, checksum: self.leading.checksum, sent_at: now, confirmed: self.confirmed })
    }

    /// Returns whether the pulses are steady. Must be called in each round.
    pub(crate) fn check_steady(&mut self, now: u64, interval: u64) -> bool {
        // A confirmation is one round older if the pulses of the two shards have crossed.
        if now > self.following.confirmed_at + interval * 3 / 2 || now > self.leading.confirmed_at + interval * 5 / 2 {
            self.missed_at = now;
        }
        now >= self.missed_at + STEADY_ROUNDS * interval
    }

    /// Takes a pulse of the other shard. It counts as if it had arrived `waited` milliseconds ago.
    pub(crate) fn on_pulse(&mut self, pulse: Pulse, now: u64, waited: u64) {
        let at = now.saturating_sub(waited);
        if pulse.checksum == self.following.checksum {
            (self.following.confirmed_at, self.confirmed) = (self.following.confirmed_at.max(at), pulse.sent_at);
        }
        // A time after `now` is from before a reboot of this machine. Like the answer to a
        // heartbeat, a confirmation counts from its arrival, so that a delay alone resumes no
        // replica.
        if (self.answered + 1..=now).contains(&pulse.confirmed) {
            (self.leading.confirmed_at, self.answered) = (self.leading.confirmed_at.max(at), pulse.confirmed);
            self.delay = self.delay.max(at.saturating_sub(pulse.confirmed));
        }
    }

    /// Returns the age of the oldest new confirmation that has arrived since the last call, in
    /// milliseconds. It includes the time for which memos have waited on both shards.
    pub(crate) fn take_delay(&mut self) -> u64 {
        std::mem::take(&mut self.delay)
    }

    /// Iterates over the replicas of this shard that follow a leader on the other shard.
    pub(crate) fn followers(&self) -> impl Iterator<Item = ReplicaId> {
        self.following.own.iter().copied()
    }

    /// Iterates over the replicas of the sets that were not confirmed since `time`.
    pub(crate) fn unconfirmed_since(&self, time: u64) -> impl Iterator<Item = ReplicaId> {
        let sets = [&self.leading, &self.following].into_iter();
        sets.filter(move |set| !set.is_confirmed_since(time)).flat_map(|set| set.own.iter().copied())
    }
}

impl Pairs {
    pub(crate) fn add(&mut self, pair: Pair, now: u64) {
        if self.own.is_empty() {
            self.filled_at = now;
        }
        self.own.insert(pair.own);
        self.checksum ^= pair.hash();
    }

    pub(crate) fn remove(&mut self, pair: Pair) {
        self.own.remove(&pair.own);
        self.checksum ^= pair.hash();
    }

    /// Returns whether the set was confirmed, or was still empty, at `time` or later.
    pub(crate) fn is_confirmed_since(&self, time: u64) -> bool {
        self.confirmed_at.max(self.filled_at) >= time
    }

    /// Returns when a pulse last showed that the other shard has the same set.
    pub(crate) fn confirmed_at(&self) -> u64 {
        self.confirmed_at
    }
}

impl Pair {
    /// Returns a hash that is the same for both replicas. It is part of the protocol.
    fn hash(self) -> u64 {
        let parts = [self.own.min(self.other).0, self.own.max(self.other).0, self.term.0 as u64];
        parts.into_iter().fold(0, |hash, part| {
            let product = u128::from(hash ^ part) * 0x9e37_79b9_7f4a_7c15;
            (product >> 64) as u64 ^ product as u64
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pulses_are_steady_only_long_after_one_was_missing() {
        let (mut own, mut other) = (Pulses::default(), Pulses::default());
        let pair = Pair { own: ReplicaId(1), other: ReplicaId(2), term: Term(1) };
        own.pairs(true).add(pair, 0);
        other.pairs(false).add(pair, 0);
        let is_steady = |round: &u64| {
            let now = round * 150;
            let is_steady = own.check_steady(now, 150);
            other.on_pulse(own.next(ShardId(0), now).unwrap(), now, 0);
            if *round != 130 {
                own.on_pulse(other.next(ShardId(0), now).unwrap(), now + 30, 30);
            }
            is_steady
        };
        let steady: Vec<u64> = (100..150).filter(is_steady).collect();
        assert_eq!(steady, (116..=130).chain(147..150).collect::<Vec<u64>>());
    }
}
