//! The client instances that this broker knows, with their latest reports. This module decides
//! which requests come too early, and forgets clients that have stopped sending.
//!
//! Invariant: `bytes` is the sum of the sizes of all instances, and at most `bytes_max`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::{Instant, Limit};
use ailurus_wire::ErrorCode;

use super::report::Report;

/// Estimated memory of an instance without its series, including the client id in its report.
const INSTANCE_BYTES: usize = 512;

/// An instance is forgotten after it has missed this number of intervals, as in Kafka.
const INTERVALS_MISSED_MAX: u32 = 3;

/// Minimum time for which an instance is kept after its last request, and the time for one that has
/// terminated. Its last report should still be scraped.
const KEPT_MIN: Duration = Duration::from_secs(60);

/// Minimum time between two searches for expired instances.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

/// One client instance.
struct Instance {
    /// The id of the subscription that applied at its last request.
    subscription_id: i32,
    /// The time at which it last asked for its subscription.
    asked_at: Option<Instant>,
    /// The time of the last push, if there was one since `asked_at`.
    pushed_at: Option<Instant>,
    is_terminated: bool,
    expires_at: Instant,
    report: Option<Arc<Report>>,
}

impl Instance {
    fn bytes(&self) -> usize {
        INSTANCE_BYTES + self.report.as_ref().map_or(0, |report| report.bytes())
    }
}

/// All client instances that have a subscription and talk to this broker.
pub struct Instances {
    by_id: BTreeMap<u128, Instance>,
    bytes: usize,
    bytes_max: usize,
    next_expiry: Instant,
    /// The number of pushes so far, by the code of their error.
    pushes: BTreeMap<i16, u64>,
    dropped_series: u64,
}

/// The state of telemetry at one time.
#[derive(Clone, Default, Debug)]
pub struct Scrape {
    /// The latest report of each instance that has sent one.
    pub reports: Vec<Arc<Report>>,
    /// The number of known instances.
    pub instances: usize,
    /// The estimated memory of all instances in bytes.
    pub bytes: usize,
    /// The number of pushes so far, by the code of their error. Accepted ones have the code 0.
    pub pushes: BTreeMap<i16, u64>,
    /// The number of series in accepted pushes that were left out.
    pub dropped_series: u64,
}

impl Instances {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Instances {
            by_id: BTreeMap::new(),
            bytes: 0,
            bytes_max,
            next_expiry: Instant::ZERO,
            pushes: BTreeMap::new(),
            dropped_series: 0,
        }
    }

    /// Decides whether a client may ask for its subscription, which has `subscription_id` and
    /// `interval`. It may do so once per interval. A client for which there is no memory is never
    /// throttled.
    pub(crate) fn ask(
        &mut self,
        now: Instant,
        id: u128,
        subscription_id: i32,
        interval: Duration,
    ) -> Result<(), ErrorCode> {
        let Some(instance) = self.instance(now, id, subscription_id, interval) else { return Ok(()) };
        if instance.pushed_at.or(instance.asked_at).is_some_and(|last| now < last + interval) {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        (instance.asked_at, instance.pushed_at) = (Some(now), None);
        Ok(())
    }

    /// Lets a client ask for its subscription at once, after an error that makes it ask again.
    pub(crate) fn let_ask(&mut self, id: u128) {
        if let Some(instance) = self.by_id.get_mut(&id) {
            (instance.asked_at, instance.pushed_at) = (None, None);
        }
    }

    /// Decides whether a client may push. It may do so once per interval. Two pushes are exempt:
    /// the first one after asking, which clients send after a random time, and the terminating one.
    pub(crate) fn begin_push(
        &mut self,
        now: Instant,
        id: u128,
        subscription_id: i32,
        interval: Duration,
        is_terminating: bool,
    ) -> Result<(), ErrorCode> {
        let instance = self.instance(now, id, subscription_id, interval).ok_or(ErrorCode::ThrottlingQuotaExceeded)?;
        if instance.is_terminated {
            return Err(ErrorCode::InvalidRequest);
        }
        if is_terminating {
            (instance.is_terminated, instance.expires_at) = (true, now + KEPT_MIN);
        } else if instance.pushed_at.is_some_and(|last| now < last + interval) {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.pushed_at = Some(now);
        Ok(())
    }

    /// Replaces the report of a client. If the new one does not fit, the old one is still removed,
    /// because its values are out of date.
    pub(crate) fn store(&mut self, id: u128, report: Report) -> Result<(), ErrorCode> {
        let instance = self.by_id.get_mut(&id).ok_or(ErrorCode::UnknownSubscriptionId)?;
        self.bytes -= instance.report.take().map_or(0, |old| old.bytes());
        if self.bytes + report.bytes() > self.bytes_max {
            Limit::TelemetryMemory.reached("the metrics of a client are refused");
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        self.bytes += report.bytes();
        self.dropped_series += report.dropped();
        instance.report = Some(Arc::new(report));
        Ok(())
    }

    /// Counts a push that has ended with `code`.
    pub(crate) fn count_push(&mut self, code: ErrorCode) {
        *self.pushes.entry(code.code()).or_default() += 1;
    }

    /// Returns the reports and the counters. The reports are shared, not copied.
    pub fn scrape(&mut self, now: Instant) -> Scrape {
        self.expire(now);
        let reports = self.by_id.values().filter_map(|instance| instance.report.clone()).collect();
        Scrape {
            reports,
            instances: self.by_id.len(),
            bytes: self.bytes,
            pushes: self.pushes.clone(),
            dropped_series: self.dropped_series,
        }
    }

    /// Returns the instance of a client that has just sent a request. Returns `None` if it is new
    /// and there is no memory for it.
    fn instance(&mut self, now: Instant, id: u128, subscription_id: i32, interval: Duration) -> Option<&mut Instance> {
        self.expire(now);
        let instance = match self.by_id.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if self.bytes + INSTANCE_BYTES > self.bytes_max => {
                Limit::TelemetryMemory.reached("a further client is refused");
                return None;
            }
            Entry::Vacant(new) => {
                self.bytes += INSTANCE_BYTES;
                new.insert(Instance {
                    subscription_id,
                    asked_at: None,
                    pushed_at: None,
                    is_terminated: false,
                    expires_at: now,
                    report: None,
                })
            }
        };
        if instance.subscription_id != subscription_id {
            // A new subscription begins a new interval.
            (instance.subscription_id, instance.asked_at, instance.pushed_at) = (subscription_id, None, None);
        }
        if !instance.is_terminated {
            instance.expires_at = now + KEPT_MIN.max(interval * INTERVALS_MISSED_MAX);
        }
        Some(instance)
    }

    fn expire(&mut self, now: Instant) {
        if now >= self.next_expiry {
            self.next_expiry = now + EXPIRY_INTERVAL;
            self.by_id.retain(|_, instance| now < instance.expires_at);
            self.bytes = self.by_id.values().map(Instance::bytes).sum();
        }
    }
}
