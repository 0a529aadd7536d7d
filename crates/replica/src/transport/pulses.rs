//! Pulses replace the heartbeats of all quiescent logs between two shards. Pure.
//!
//! Both shards keep the set of quiescent pairs of a leader and a follower. In each round, the
//! leaders' shard sends a checksum of its set. If the followers' shard has the same checksum, the
//! pulse counts as a heartbeat for every pair, and the next pulse in the other direction confirms
//! it. A set that is not confirmed for a while expires: its replicas resume and exchange their own
//! heartbeats again, except for leaders that have a majority in other sets. So lost memos and
//! restarts need no further handling.

use std::collections::BTreeSet;

use ailurus_model::{ReplicaId, ShardId, Term};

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

    /// Takes a pulse of the other shard.
    pub(crate) fn on_pulse(&mut self, pulse: Pulse, now: u64) {
        if pulse.checksum == self.following.checksum {
            (self.following.confirmed_at, self.confirmed) = (now, pulse.sent_at);
        }
        // A time after `now` is from before a reboot of this machine. Like the answer to a
        // heartbeat, a confirmation counts from its arrival, so that a delay alone resumes no
        // replica.
        if (self.answered + 1..=now).contains(&pulse.confirmed) {
            (self.leading.confirmed_at, self.answered) = (now, pulse.confirmed);
            self.delay = self.delay.max(now - pulse.confirmed);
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
