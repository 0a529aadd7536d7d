//! The slow and the sampled requests of one shard.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::delays::STEADY_DELAY_MIN;
use ailurus_rt::{self as rt, Instant};
use ailurus_security::Principal;
use ailurus_wire::ApiKey;

use super::record::{Measurements, RecordedRequest};
use super::stage::Stage;

/// The maximum counts of the latest slow requests and of the latest samples.
const SLOW_MAX: usize = 256;
const SAMPLED_MAX: usize = 128;
/// The number of the slowest requests that are kept, however many slow ones follow.
const SLOWEST_MAX: usize = 32;
/// After this time, one of the slowest requests is replaced by any other slow one.
const SLOWEST_TIME: Duration = Duration::from_secs(3600);
/// The number of unused measurements that are kept. If more requests run at once, each further one
/// allocates its own.
const SPARE_MAX: usize = 256;
/// Added to the sampling phase after each sample. It is 2^16 divided by the golden ratio, so the
/// distances between samples vary, and no periodic pattern of requests is always missed.
const PHASE_STEP: u16 = 40_503;

/// The measurements of a running request.
pub(crate) type RunningMeasurements = Box<RefCell<Measurements>>;

/// The recorded requests of one shard.
pub(crate) struct SlowLog {
    cluster: Rc<ClusterShard>,
    is_enabled: bool,
    spare: RefCell<Vec<RunningMeasurements>>,
    /// The number of requests since the last sample.
    unsampled: Cell<u64>,
    /// Determines the distance to the next sample.
    phase: Cell<u16>,
    kept: RefCell<KeptRequests>,
}

/// The requests that a shard keeps. A request may be in several of the lists.
#[derive(Default)]
pub(crate) struct KeptRequests {
    slow: VecDeque<RecordedRequest>,
    sampled: VecDeque<RecordedRequest>,
    slowest: Vec<RecordedRequest>,
    /// The sequence number of the latest request.
    pub(crate) last: i64,
    /// The number of slow requests since the start, for each of [`Stage::ALL`] as their cause.
    pub(crate) causes: [u64; Stage::ALL.len()],
}

impl SlowLog {
    pub(crate) fn new(cluster: Rc<ClusterShard>) -> Self {
        SlowLog {
            is_enabled: cluster.settings().slow_request_enable,
            cluster,
            spare: RefCell::default(),
            unsampled: Cell::new(0),
            phase: Cell::new(PHASE_STEP),
            kept: RefCell::default(),
        }
    }

    /// Returns the value of `slow.request.enable`.
    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Returns the time, or [`Instant::ZERO`] if requests are not measured.
    pub(crate) fn now(&self) -> Instant {
        if self.is_enabled { rt::now() } else { Instant::ZERO }
    }

    /// Calls `read` with the kept requests.
    pub(crate) fn with_kept<T>(&self, read: impl FnOnce(&KeptRequests) -> T) -> T {
        read(&self.kept.borrow())
    }

    /// Returns empty measurements.
    pub(crate) fn take_spare(&self) -> RunningMeasurements {
        self.spare.borrow_mut().pop().unwrap_or_else(|| Box::new(RefCell::new(Measurements::new())))
    }

    /// Keeps measurements for a later request.
    pub(crate) fn put_spare(&self, mut measured: RunningMeasurements) {
        let mut spare = self.spare.borrow_mut();
        if spare.len() < SPARE_MAX {
            measured.get_mut().clear();
            spare.push(measured);
        }
    }

    /// Records a request that has ended at `end`, if it is slow or the next sample.
    #[inline]
    pub(crate) fn on_ended(
        &self,
        measured: &Measurements,
        end: Instant,
        is_abandoned: bool,
        client: impl FnOnce() -> (Principal, SocketAddr),
    ) {
        let settings = self.cluster.settings();
        let threshold_ns = settings.slow_request_threshold_ms as u64 * 1_000_000;
        let is_sampled = self.is_next_sample(settings.slow_request_sample_interval as u64);
        let is_long = end.as_nanos().saturating_sub(measured.timeline.start().as_nanos()) >= threshold_ns;
        let threshold = || Duration::from_nanos(threshold_ns);
        let is_slow = (is_long || !measured.throttle.is_zero()) && measured.delay(end) >= threshold();
        if measured.api == Some(ApiKey::Produce) {
            match is_slow && is_due_to_followers(measured, end, threshold()) {
                true => self.cluster.follower_delays().count(end, &measured.awaited()),
                false => self.cluster.follower_delays().count(end, &[]),
            }
        }
        if is_slow || is_sampled {
            let (principal, address) = client();
            self.kept.borrow_mut().add(RecordedRequest {
                measured: measured.clone(),
                sequence: 0,
                end,
                end_ms: rt::unix_ms(),
                delay: measured.delay(end),
                principal,
                address,
                is_slow,
                is_sampled,
                is_abandoned,
            });
        }
    }

    /// Counts a request, and returns whether it is a sample. The distances between samples are
    /// spread evenly from 1 to `2 * interval - 1`.
    fn is_next_sample(&self, interval: u64) -> bool {
        if interval == 0 {
            return false;
        }
        let is_due = self.unsampled.get() >= ((2 * interval - 1) * u64::from(self.phase.get())) >> u16::BITS;
        self.unsampled.update(|count| if is_due { 0 } else { count + 1 });
        if is_due {
            self.phase.update(|phase| phase.wrapping_add(PHASE_STEP));
        }
        is_due
    }
}

/// Returns whether followers alone have made a request slow. On a machine that is busy as a whole,
/// the other stages are long too.
#[cold]
fn is_due_to_followers(measured: &Measurements, end: Instant, threshold: Duration) -> bool {
    let waited = measured.timeline.time_in(Stage::Follower, end);
    waited >= threshold.max(STEADY_DELAY_MIN) && 4 * waited >= 3 * measured.delay(end)
}

impl KeptRequests {
    /// Gives a request the next sequence number, and keeps it in place of the oldest one.
    #[cold]
    fn add(&mut self, mut request: RecordedRequest) {
        self.last += 1;
        request.sequence = self.last;
        if request.is_sampled {
            push_within(&mut self.sampled, SAMPLED_MAX, request.clone());
        }
        if request.is_slow {
            self.causes[request.measured.cause(request.end).0 as usize] += 1;
            self.offer_as_slowest(&request);
            push_within(&mut self.slow, SLOW_MAX, request);
        }
    }

    fn offer_as_slowest(&mut self, request: &RecordedRequest) {
        if self.slowest.len() < SLOWEST_MAX {
            return self.slowest.push(request.clone());
        }
        let rank = |it: &RecordedRequest| if request.end - it.end < SLOWEST_TIME { it.delay } else { Duration::ZERO };
        if let Some(least) = self.slowest.iter_mut().min_by_key(|it| rank(it)).filter(|it| rank(it) < request.delay) {
            *least = request.clone();
        }
    }

    /// Returns the requests after the sequence number `after`, each once and in their order.
    pub(crate) fn after(&self, after: i64) -> Vec<&RecordedRequest> {
        let all = self.slow.iter().chain(&self.sampled).chain(&self.slowest);
        let mut requests: Vec<_> = all.filter(|request| request.sequence > after).collect();
        requests.sort_unstable_by_key(|request| request.sequence);
        requests.dedup_by_key(|request| request.sequence);
        requests
    }
}

fn push_within(requests: &mut VecDeque<RecordedRequest>, most: usize, request: RecordedRequest) {
    if requests.len() == most {
        requests.pop_front();
    }
    requests.push_back(request);
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn slow(end: Duration, delay_ms: u64) -> RecordedRequest {
        RecordedRequest {
            measured: Measurements::new(),
            sequence: 0,
            end: Instant::ZERO + end,
            end_ms: 0,
            delay: Duration::from_millis(delay_ms),
            principal: Principal::ANONYMOUS,
            address: (Ipv4Addr::LOCALHOST, 0).into(),
            is_slow: true,
            is_sampled: true,
            is_abandoned: false,
        }
    }

    #[test]
    fn a_flood_takes_no_more_memory_and_keeps_the_slowest_for_an_hour() {
        let mut kept = KeptRequests::default();
        (0..10_000).for_each(|number| kept.add(slow(Duration::ZERO, if number == 100 { 900 } else { 100 })));
        let has_slowest = |kept: &KeptRequests| kept.after(0).iter().any(|it| it.delay.as_millis() == 900);
        assert!(has_slowest(&kept));
        assert_eq!(kept.after(0).len(), SLOW_MAX + SLOWEST_MAX);
        assert_eq!(kept.after(9_997).iter().map(|it| it.sequence).collect::<Vec<_>>(), [9_998, 9_999, 10_000]);
        let capacities = (kept.slow.capacity(), kept.sampled.capacity(), kept.slowest.capacity());
        assert_eq!(capacities, (SLOW_MAX, SAMPLED_MAX, SLOWEST_MAX));

        (0..SLOWEST_MAX).for_each(|_| kept.add(slow(SLOWEST_TIME, 100)));
        assert!(!has_slowest(&kept));
    }
}
