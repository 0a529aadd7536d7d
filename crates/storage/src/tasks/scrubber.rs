//! The background task that reads all segments and extents of a shard, to find damage before a
//! reader needs the records.
//!
//! A pass checks the segments that exist when it begins. Its progress is not stored. Instead each
//! pass begins at a random segment, so a broker that never runs long enough for a whole pass still
//! checks every segment eventually.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::ReplicaId;
use ailurus_rt as rt;

use crate::Log;
use crate::logs::ShardLogs;
use crate::segment::ListedSegment;

/// Minimum time before each pass, unless the interval is shorter. After a start, the disk is needed
/// for replicas and consumers that catch up.
const REST: Duration = Duration::from_secs(5 * 60);
/// Minimum length of a pause within a pass. It limits the number of timers per second.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// Bytes that the throttle counts for opening a segment and reading its header and index. Without
/// them, many small segments would be read at the full speed of the disk.
const OPEN_BYTES: u64 = 16 << 10;

/// Counters of the scrubber, since the start of the process.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ScrubCounts {
    /// Number of completed passes.
    pub passes: u64,
    /// Bytes of segments that were checked.
    pub bytes: u64,
    /// Number of times that a segment could not be read, or had damage outside of its records.
    pub errors: u64,
}

/// The scrubber of one shard.
#[derive(Default)]
pub(crate) struct Scrubber {
    counts: Cell<ScrubCounts>,
}

impl Scrubber {
    pub(crate) fn counts(&self) -> ScrubCounts {
        self.counts.get()
    }

    /// Runs passes until it is dropped. Returns at once if scrubbing is turned off.
    pub(crate) async fn run(self: Rc<Self>, logs: Rc<ShardLogs>) {
        let Some(interval) = logs.shared().config.scrub_interval else { return };
        let rest = REST.min(interval);
        rt::sleep(rest).await;
        loop {
            let begun = rt::now();
            self.pass(&logs).await;
            rt::sleep(interval.saturating_sub(begun.elapsed()).max(rest)).await;
        }
    }

    async fn pass(&self, logs: &ShardLogs) {
        let mut throttle = ScrubThrottle::new(logs.shared().config.scrub_bytes_per_second);
        for (replica, segment) in segments_from_random_place(logs).await {
            throttle.spend(OPEN_BYTES).await;
            let Some(log) = logs.get(replica) else { continue };
            let pace = async |bytes| {
                self.counts.update(|counts| ScrubCounts { bytes: counts.bytes + bytes, ..counts });
                throttle.spend(bytes).await;
            };
            if let Err(error) = log.segments().checker().scrub(segment, pace).await {
                tracing::warn!(%replica, topic = %log.id().topic, %error, "a segment failed the scrubber's check");
                self.counts.update(|counts| ScrubCounts { errors: counts.errors + 1, ..counts });
            }
        }
        for error in logs.shared().spill.check_tables(async || throttle.spend(OPEN_BYTES).await).await {
            tracing::warn!(%error, "a spill file failed the scrubber's check; its records move to segments");
            self.counts.update(|counts| ScrubCounts { errors: counts.errors + 1, ..counts });
        }
        for log in logs.all() {
            self.scrub_extents(&log, &mut throttle).await;
        }
        self.counts.update(|counts| ScrubCounts { passes: counts.passes + 1, ..counts });
    }

    /// Checks the extents that `log` has when the call begins.
    async fn scrub_extents(&self, log: &Log, throttle: &mut ScrubThrottle) {
        let (mut at, end) = (log.segments_end().offset, log.drained().offset);
        while at < end && !log.failed() {
            match log.extent_reader().scrub_after(at).await {
                Ok(Some((next, bytes))) => {
                    self.counts.update(|counts| ScrubCounts { bytes: counts.bytes + bytes, ..counts });
                    throttle.spend(OPEN_BYTES + bytes).await;
                    at = next;
                }
                Ok(None) => return,
                Err(error) => {
                    log.warn("an extent failed the scrubber's check", &error);
                    return self.counts.update(|counts| ScrubCounts { errors: counts.errors + 1, ..counts });
                }
            }
        }
    }
}

/// Returns all segments of the shard. The chance of a segment to be the first is in proportion to
/// the time that its check takes, so that short runs cover all bytes about equally often.
async fn segments_from_random_place(logs: &ShardLogs) -> Vec<(ReplicaId, ListedSegment)> {
    let (mut segments, mut ends, mut total) = (Vec::new(), Vec::new(), 0);
    for log in logs.all() {
        for segment in log.segments().checker().list() {
            total += OPEN_BYTES + segment.bytes;
            ends.push(total);
            segments.push((log.id().replica, segment));
        }
        rt::yield_if_needed().await;
    }
    let place = rt::random_below(total.max(1));
    segments.rotate_left(ends.partition_point(|end| *end <= place));
    segments
}

/// A limit on bytes per second. The time of the reads is added to the pauses, so a busy disk slows
/// the scrubber down, and no burst follows.
struct ScrubThrottle {
    bytes_per_second: u64,
    /// Bytes since the last pause.
    spent: u64,
}

impl ScrubThrottle {
    fn new(bytes_per_second: u64) -> Self {
        assert!(bytes_per_second > 0, "the scrubber's rate is positive");
        ScrubThrottle { bytes_per_second, spent: 0 }
    }

    async fn spend(&mut self, bytes: u64) {
        self.spent += bytes;
        let pause = Duration::from_micros(self.spent.saturating_mul(1_000_000) / self.bytes_per_second);
        if pause < PAUSE_MIN {
            return rt::yield_if_needed().await;
        }
        self.spent = 0;
        rt::sleep(pause).await;
    }
}
