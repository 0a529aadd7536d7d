//! Decides whether a disk or a follower is the steady cause of slow requests. Pure; `delay_reports`
//! exchanges the results between brokers.
//!
//! All findings are risks, because a slow cluster still serves its clients, and a restart of
//! another broker need not wait for it.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::Instant;
use ailurus_storage::{EventSum, RecentSums};
use serde::{Deserialize, Serialize};

/// The least delay that health reports, however low the threshold for slow requests is. Sound disks
/// and links come close to it.
pub const STEADY_DELAY_MIN: Duration = Duration::from_millis(50);
/// The number of followers that one shard observes at a time.
const FOLLOWERS_MAX: usize = 64;
/// A follower is named if at least one of this many produce requests is slow because of it.
const SHARE_DIVISOR: u64 = 5;
/// A report counts for this long. Its broker repeats it sooner.
const REPORT_LIFETIME: Duration = Duration::from_secs(12);

/// The steady delays that one broker observes.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct DelayReport {
    /// The mean time of a journal commit, if the broker's disk is slow.
    pub commit_time: Option<Duration>,
    /// Whether the disk has been slow lately, steadily or not. Leaders may notice this before and
    /// after the broker reports a `commit_time`, and must not blame the network then.
    pub was_disk_slow: bool,
    /// The followers for which its produce requests wait, in ascending order.
    pub awaited: Vec<NodeId>,
}

/// The recent produce requests of one shard, for each follower that has delayed some of them.
#[derive(Default)]
pub struct FollowerDelays {
    /// The amount of a request is 1 if the follower has made it slow.
    followers: Vec<(NodeId, RecentSums)>,
}

/// The latest reports of all brokers that have something to report.
#[derive(Default)]
pub(crate) struct KnownDelays {
    /// Each report, with the ages at its arrival, and the time of its arrival.
    reports: BTreeMap<NodeId, (DelayReport, DelayAges, Instant)>,
}

/// The times for which a broker has reported each kind of delay without a break.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DelayAges {
    disk: Duration,
    followers: Duration,
}

impl DelayAges {
    fn after(self, time: Duration) -> Self {
        DelayAges { disk: self.disk + time, followers: self.followers + time }
    }
}

impl DelayReport {
    /// Returns the report of one shard. `commits` has the times of its journal in nanoseconds.
    pub(crate) fn of_shard(now: Instant, threshold: Duration, commits: &RecentSums, delays: &FollowerDelays) -> Self {
        // A request waits for the rest of the current commit, and then for its own.
        let is_slow =
            |sum: EventSum| 2 * Duration::from_nanos(sum.amount / sum.count) >= threshold.max(STEADY_DELAY_MIN);
        let slow = commits.steady(now, is_slow);
        let is_awaited = |sums: &RecentSums| sums.steady(now, |sum| SHARE_DIVISOR * sum.amount >= sum.count).is_some();
        DelayReport {
            commit_time: slow.map(|sum| Duration::from_nanos(sum.amount / sum.count)),
            was_disk_slow: slow.is_some() || commits.has_held(now, is_slow),
            awaited: delays.followers.iter().filter(|(_, sums)| is_awaited(sums)).map(|(id, _)| *id).collect(),
        }
    }

    /// Returns the report of a broker whose shards have these reports.
    pub(crate) fn of_broker(shards: Vec<DelayReport>) -> Self {
        let commit_time = shards.iter().filter_map(|report| report.commit_time).max();
        let was_disk_slow = shards.iter().any(|report| report.was_disk_slow);
        let mut awaited: Vec<_> = shards.into_iter().flat_map(|report| report.awaited).collect();
        awaited.sort_unstable();
        awaited.dedup();
        DelayReport { commit_time, was_disk_slow, awaited }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.was_disk_slow && self.awaited.is_empty()
    }
}

impl FollowerDelays {
    /// Counts a produce request. `awaited` has the followers that have made it slow, if any.
    #[inline]
    pub fn count(&mut self, now: Instant, awaited: &[Option<NodeId>]) {
        for follower in awaited.iter().flatten() {
            if self.followers.len() < FOLLOWERS_MAX && self.followers.iter().all(|(known, _)| known != follower) {
                self.followers.push((*follower, RecentSums::default()));
            }
        }
        for (follower, sums) in &mut self.followers {
            sums.add(now, awaited.contains(&Some(*follower)).into());
        }
    }

    /// Forgets the followers that have not delayed a request recently.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.followers.retain(|(_, sums)| sums.has_amount(now));
    }
}

impl KnownDelays {
    /// Replaces the report of `broker`, and forgets the outdated ones.
    pub(crate) fn insert(&mut self, now: Instant, broker: NodeId, report: DelayReport) {
        self.reports.retain(|_, (_, _, latest)| now - *latest < REPORT_LIFETIME);
        let mut ages = DelayAges::default();
        if let Some((earlier, earlier_ages, latest)) = self.reports.remove(&broker) {
            let continued = earlier_ages.after(now - latest);
            if earlier.commit_time.is_some() {
                ages.disk = continued.disk;
            }
            if earlier.awaited.iter().any(|follower| report.awaited.contains(follower)) {
                ages.followers = continued.followers;
            }
        }
        if !report.is_empty() {
            self.reports.insert(broker, (report, ages, now));
        }
    }

    /// Returns the reports that still count, each with the ages of its delays.
    pub(crate) fn current(&self, now: Instant) -> BTreeMap<NodeId, (DelayReport, DelayAges)> {
        let current = self.reports.iter().filter(|(_, (_, _, latest))| now - *latest < REPORT_LIFETIME);
        current.map(|(broker, (report, ages, latest))| (*broker, (report.clone(), ages.after(now - *latest)))).collect()
    }
}

/// A steady cause of slow requests, in words for an operator.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct SlowPart {
    pub(super) what: String,
    pub(super) why: String,
    pub(super) next: &'static str,
    pub(super) age: Duration,
}

/// Returns the slow disks, and then the followers that are slow for another reason. Brokers that do
/// not serve are left out, because they have their own finding.
pub(super) fn slow_parts(
    reports: &BTreeMap<NodeId, (DelayReport, DelayAges)>,
    serves: impl Fn(NodeId) -> bool,
) -> Vec<SlowPart> {
    let serving = || reports.iter().filter(|(broker, _)| serves(**broker));
    let disks = serving().filter_map(|(broker, (report, ages))| {
        let leaders = serving().filter(|(_, (other, _))| other.awaited.contains(broker)).map(|(leader, _)| *leader);
        Some(slow_disk(*broker, report.commit_time?, &leaders.collect::<Vec<_>>(), ages.disk))
    });
    let has_slow_disk = |broker: &NodeId| reports.get(broker).is_some_and(|(report, _)| report.was_disk_slow);
    let followers = serving().filter_map(|(leader, (report, ages))| {
        let awaited: Vec<_> = report.awaited.iter().copied().filter(|it| serves(*it) && !has_slow_disk(it)).collect();
        (!awaited.is_empty()).then(|| slow_followers(*leader, &awaited, ages.followers))
    });
    disks.chain(followers).collect()
}

fn slow_disk(broker: NodeId, commit_time: Duration, leaders: &[NodeId], age: Duration) -> SlowPart {
    let mut why = format!("it needs {} ms on average to write and flush", commit_time.as_millis());
    if !leaders.is_empty() {
        why += &format!(", and requests to {} wait for it", brokers(leaders));
    }
    let next = "check the disk, its other users and the CPU load; `ailurus cluster drain` moves the leaderships away";
    SlowPart { what: format!("the disk of broker {broker} is slow"), why, next, age }
}

fn slow_followers(leader: NodeId, awaited: &[NodeId], age: Duration) -> SlowPart {
    let (why, next) = match awaited {
        [follower] => (
            format!("broker {follower} confirms records late, and reports no slow disk"),
            "check the network between the two brokers, and whether the CPU or the disk of the follower is at its limit",
        ),
        _ => (
            "these brokers confirm records late, and report no slow disk".to_owned(),
            "check the network of the leader, and whether the CPUs or the disks of the followers are at their limit",
        ),
    };
    SlowPart { what: format!("requests to broker {leader} wait for {}", brokers(awaited)), why, next, age }
}

fn brokers(ids: &[NodeId]) -> String {
    let list = ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
    format!("{} {list}", if ids.len() == 1 { "broker" } else { "brokers" })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn report(has_slow_disk: bool, awaited: &[i32]) -> DelayReport {
        let awaited = awaited.iter().copied().map(NodeId).collect();
        DelayReport { commit_time: has_slow_disk.then_some(SECOND), was_disk_slow: has_slow_disk, awaited }
    }

    #[test]
    fn a_follower_is_named_only_if_nothing_else_explains_its_delay() {
        for (first, second, down, expected) in [
            (report(false, &[2]), report(false, &[]), 0, "requests to broker 1 wait for broker 2"),
            (report(false, &[2, 3]), report(false, &[]), 0, "requests to broker 1 wait for brokers 2, 3"),
            (report(false, &[2, 3]), report(false, &[]), 3, "requests to broker 1 wait for broker 2"),
            (report(false, &[2]), report(true, &[]), 0, "the disk of broker 2 is slow"),
            (report(false, &[2]), report(true, &[]), 2, ""),
            (report(false, &[2]), DelayReport { commit_time: None, ..report(true, &[]) }, 0, ""),
        ] {
            let ages = DelayAges::default();
            let reports = BTreeMap::from([(NodeId(1), (first, ages)), (NodeId(2), (second, ages))]);
            let parts = slow_parts(&reports, |broker| broker.0 != down);
            assert_eq!(parts.into_iter().map(|part| part.what).collect::<String>(), expected);
        }
    }

    #[test]
    fn a_follower_that_delays_few_requests_is_not_reported() {
        for (one_of, expected) in [(1, report(false, &[2])), (4, report(false, &[2])), (10, report(false, &[]))] {
            let (mut delays, mut now) = (FollowerDelays::default(), Instant::ZERO);
            for request in 0..600 {
                now = now + SECOND / 20;
                delays.count(now, &[(request % one_of == 0).then_some(NodeId(2))]);
            }
            assert_eq!(DelayReport::of_shard(now, SECOND, &RecentSums::default(), &delays), expected);
            delays.expire(now + 40 * SECOND);
            assert!(delays.followers.is_empty());
        }
    }

    #[test]
    fn a_low_threshold_does_not_make_a_sound_disk_slow() {
        for (commit_ms, is_slow) in [(8, false), (30, true)] {
            let (mut commits, mut now) = (RecentSums::default(), Instant::ZERO);
            for _ in 0..600 {
                now = now + SECOND / 20;
                commits.add(now, commit_ms * 1_000_000);
            }
            let report = DelayReport::of_shard(now, SECOND / 100, &commits, &FollowerDelays::default());
            assert_eq!(report.commit_time.is_some(), is_slow);
        }
    }

    #[test]
    fn a_report_ends_unless_it_is_repeated() {
        let (mut known, at) = (KnownDelays::default(), |seconds: u32| Instant::ZERO + seconds * SECOND);
        [0, 5].into_iter().for_each(|seconds| known.insert(at(seconds), NodeId(1), report(true, &[])));
        assert_eq!(known.current(at(15))[&NodeId(1)].1.disk, 15 * SECOND);
        assert!(known.current(at(20)).is_empty());
        known.insert(at(10), NodeId(1), DelayReport::default());
        assert!(known.current(at(10)).is_empty());
    }
}
