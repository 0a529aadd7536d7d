//! Decides when a connection moves to the shard that owns all of its partitions.
//!
//! Under a small load, the wake-ups for a call between two shards cost as much as the request
//! itself. Under a large load, both shards are awake, and the connection's shard takes the work for
//! the socket off the owner. So a connection moves to its owner only while the owner has little
//! load, and leaves a shard that has much.
//!
//! This module is pure. `connection_moves` supplies the times, and `connection` moves connections.

use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::Instant;

/// Number of produce and fetch requests after which the place of a connection is reviewed.
pub(crate) const REVIEW_REQUESTS: u32 = 32;
/// Time after a move before the connection may move to an owner. A move costs about as much as ten
/// requests, and a producer may change its partition often.
pub(crate) const STAY_MIN: Duration = Duration::from_secs(10);

/// A shard takes further connections while it uses less of its CPU than this, in percent.
const ADMITS_BELOW_PERCENT: u128 = 50;
/// Connections leave a shard that uses at least this share of its CPU, in percent.
const SHEDS_FROM_PERCENT: u128 = 75;
const _: () = assert!(ADMITS_BELOW_PERCENT < SHEDS_FROM_PERCENT, "connections would move back and forth");
/// The shortest and the longest time over which the load of a shard is measured. A longer time
/// could hide a load that has just begun. A single client with fewer requests than one review in
/// this time does not move, and has little to gain.
const SAMPLE_TIMES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));
/// Connections that a shard takes per measurement, so that it notices their load before it takes
/// more.
const ADMITTED_PER_SAMPLE: u32 = 4;

/// The owners that the latest requests of one connection have used.
#[derive(Clone, Copy, Default)]
pub(crate) struct Affinity {
    /// Number of requests since the last review.
    requests: u32,
    /// The owner of all partitions of these requests, if there is such a shard.
    sole_owner: Option<ShardId>,
    stays_until: Instant,
    /// Whether the connection has moved to its shard as the owner of its partitions.
    is_at_owner: bool,
}

/// A move that a review suggests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Suggestion {
    /// Move to this shard, if it admits the connection.
    Join(ShardId),
    /// Move to a shard with fewer connections, if this shard is overloaded.
    LeaveIfOverloaded,
}

impl Affinity {
    /// Records a request for partitions of these shards.
    pub(crate) fn on_request(&mut self, mut owners: impl Iterator<Item = ShardId>) {
        let Some(first) = owners.next() else { return };
        let continues = self.requests == 0 || self.sole_owner == Some(first);
        self.sole_owner = (continues && owners.all(|owner| owner == first)).then_some(first);
        self.requests = self.requests.saturating_add(1);
    }

    /// Returns whether there were enough requests for a review.
    pub(crate) fn is_due(&self) -> bool {
        self.requests >= REVIEW_REQUESTS
    }

    /// Reviews the place of a connection on the shard `here`, and begins to count anew.
    pub(crate) fn review(&mut self, here: ShardId, now: Instant) -> Option<Suggestion> {
        self.requests = 0;
        match self.sole_owner {
            Some(owner) if owner != here && now >= self.stays_until => Some(Suggestion::Join(owner)),
            _ => self.is_at_owner.then_some(Suggestion::LeaveIfOverloaded),
        }
    }

    /// Records that the connection moves to the shard `to`.
    pub(crate) fn on_move(&mut self, to: ShardId, now: Instant) {
        *self =
            Affinity { stays_until: now + STAY_MIN, is_at_owner: self.sole_owner == Some(to), ..Affinity::default() };
    }
}

/// The recent CPU load of one shard.
#[derive(Default)]
pub(crate) struct ShardCpuLoad {
    /// The time of the last sample, and the shard's CPU time then.
    sample: Option<(Instant, Duration)>,
    /// The load before that sample in percent, if it is known.
    percent: Option<u128>,
    /// Number of connections admitted since that sample.
    admitted: u32,
}

impl ShardCpuLoad {
    /// Returns whether the shard takes one more connection, and counts it. `cpu` is the CPU time
    /// that the shard has used.
    pub(crate) fn admit(&mut self, now: Instant, cpu: Duration) -> bool {
        let is_low = self.measure(now, cpu).is_some_and(|percent| percent < ADMITS_BELOW_PERCENT);
        let admits = is_low && self.admitted < ADMITTED_PER_SAMPLE;
        self.admitted += u32::from(admits);
        admits
    }

    /// Returns whether connections should leave the shard.
    pub(crate) fn is_overloaded(&mut self, now: Instant, cpu: Duration) -> bool {
        self.measure(now, cpu).is_some_and(|percent| percent >= SHEDS_FROM_PERCENT)
    }

    fn measure(&mut self, now: Instant, cpu: Duration) -> Option<u128> {
        let since = self.sample.map(|(then, used)| (now - then, cpu.saturating_sub(used)));
        if since.is_none_or(|(passed, _)| passed >= SAMPLE_TIMES.0) {
            let recent = since.filter(|(passed, _)| *passed <= SAMPLE_TIMES.1);
            let percent = recent.map(|(passed, used)| 100 * used.as_nanos() / passed.as_nanos());
            *self = ShardCpuLoad { sample: Some((now, cpu)), percent, admitted: 0 };
        }
        self.percent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: ShardId = ShardId(0);

    fn at(ms: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(ms)
    }

    /// Repeats `requests`, each given by its owners, until a review is due. Returns its result.
    fn review(affinity: &mut Affinity, now: Instant, requests: &[&[u16]]) -> Option<Suggestion> {
        let mut requests = requests.iter().cycle();
        while !affinity.is_due() {
            affinity.on_request(requests.next().expect("they repeat").iter().copied().map(ShardId));
        }
        affinity.review(HERE, now)
    }

    #[test]
    fn a_connection_joins_only_the_owner_of_all_its_partitions() {
        let mut affinity = Affinity::default();
        for requests in [&[&[0][..]][..], &[&[1, 2]], &[&[1], &[2], &[2]], &[&[1], &[0]]] {
            assert_eq!(review(&mut affinity, at(0), requests), None, "{requests:?}");
        }
        assert_eq!(review(&mut affinity, at(0), &[&[2, 2], &[], &[2]]), Some(Suggestion::Join(ShardId(2))));
    }

    #[test]
    fn a_connection_that_has_left_its_owner_stays_away_for_a_while() {
        let mut affinity = Affinity::default();
        review(&mut affinity, at(0), &[&[0]]);
        affinity.on_move(HERE, at(0));
        assert_eq!(review(&mut affinity, at(1), &[&[0]]), Some(Suggestion::LeaveIfOverloaded));
        affinity.on_move(ShardId(2), at(1));
        assert_eq!(review(&mut affinity, at(0) + STAY_MIN, &[&[1]]), None);
        assert_eq!(review(&mut affinity, at(1) + STAY_MIN, &[&[1]]), Some(Suggestion::Join(ShardId(1))));
    }

    #[test]
    fn a_shard_admits_a_few_connections_at_a_time_while_its_load_is_known_to_be_low() {
        let mut load = ShardCpuLoad::default();
        let mut admitted = |ms, cpu_ms| (0..10).filter(|_| load.admit(at(ms), Duration::from_millis(cpu_ms))).count();
        assert_eq!([admitted(0, 0), admitted(100, 49), admitted(120, 49)], [0, ADMITTED_PER_SAMPLE as usize, 0]);
        assert_eq!([admitted(200, 99), admitted(9000, 100)], [0, 0], "half of the CPU, and then an old sample");
        assert_eq!(admitted(9100, 100), ADMITTED_PER_SAMPLE as usize);
    }

    #[test]
    fn a_shard_is_overloaded_from_three_quarters_of_its_cpu() {
        let mut load = ShardCpuLoad::default();
        let mut is_overloaded = |ms, cpu_ms| load.is_overloaded(at(ms), Duration::from_millis(cpu_ms));
        assert_eq!([is_overloaded(0, 0), is_overloaded(100, 74), is_overloaded(200, 149)], [false, false, true]);
    }
}
