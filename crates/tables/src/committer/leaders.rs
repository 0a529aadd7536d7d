//! The latest reports of the leaders, from which the committer derives a table's lag.

use std::collections::BTreeMap;

use ailurus_model::{Offset, PartitionId};
use ailurus_rt::{self as rt, Instant};

use super::queue::DeliveryQueue;
use crate::error::TableError;
use crate::messages::LedOffsets;
use crate::status::{TableState, TableStatus};

/// The partitions of a topic as their leaders have reported them.
#[derive(Default)]
pub(super) struct LeaderReports {
    partitions: BTreeMap<PartitionId, ReportedPartition>,
}

struct ReportedPartition {
    led: LedOffsets,
    reported_at: Instant,
    failing_since: Instant,
    /// The oldest reported end that the table had not reached, with the time of its report.
    awaited: (Offset, Instant),
}

impl LeaderReports {
    pub(super) fn note(&mut self, topic: &str, reports: Vec<LedOffsets>, queue: &DeliveryQueue) {
        for led in reports {
            let (now, covered, known) = (rt::now(), queue.covered(led.partition), self.partitions.get(&led.partition));
            let awaited = known.and_then(|it| it.oldest_after(covered)).unwrap_or((led.end, now));
            let failing_since = known.filter(|it| it.led.fault.is_some()).map(|it| it.failing_since);
            if let (Some(error), None) = (&led.fault, failing_since) {
                tracing::warn!(
                    topic,
                    partition = led.partition.0,
                    error = error.to_string(),
                    "records do not reach their table"
                );
            }
            let failing_since = failing_since.unwrap_or(now);
            self.partitions.insert(led.partition, ReportedPartition { led, reported_at: now, failing_since, awaited });
        }
    }

    /// Returns whether the table has records that the log of a partition has not.
    pub(super) fn is_diverged(&self) -> bool {
        self.partitions.values().any(|it| it.led.is_diverged)
    }

    /// Returns the gravest fault of a leader, with the time of its first report.
    pub(super) fn fault(&self) -> Option<(TableError, Instant)> {
        let failing =
            self.partitions.values().filter(|it| it.led.fault.is_some()).min_by_key(|it| !it.led.is_diverged)?;
        let fault = failing.led.fault.as_ref()?;
        let kind = if matches!(fault, TableError::Stopped(_)) { TableError::Stopped } else { TableError::Unavailable };
        Some((kind(format!("partition {}: {fault}", failing.led.partition.0)), failing.failing_since))
    }

    /// Returns when the leader of a partition has last reported.
    pub(super) fn reported_at(&self, partition: PartitionId) -> Option<Instant> {
        self.partitions.get(&partition).map(|it| it.reported_at)
    }

    /// Returns the state and the lag of a table that works, and whose topic has `count` partitions.
    pub(super) fn lag(&self, count: usize, queue: &DeliveryQueue) -> TableStatus {
        let mut status = TableStatus { state: TableState::Following, ..TableStatus::default() };
        for (partition, reported) in &self.partitions {
            let (position, LedOffsets { start, end, .. }) = (queue.committed(*partition), &reported.led);
            let next = position.next().max(*start).min(*end);
            status.lag_offsets += end.0.abs_diff(next.0);
            status.covered_offsets += next.0.abs_diff(start.0);
            let waited = reported.oldest_after(next).map(|(_, since)| since.elapsed());
            status.lag_ms = status.lag_ms.max(waited.unwrap_or_default().as_millis() as u64);
            if next < *end && position.backfill_end.is_none_or(|backfill_end| next < backfill_end) {
                status.state = TableState::Backfilling;
            }
        }
        if self.partitions.len() < count { TableStatus { state: TableState::Starting, ..status } } else { status }
    }
}

impl ReportedPartition {
    fn oldest_after(&self, covered: Offset) -> Option<(Offset, Instant)> {
        [self.awaited, (self.led.end, self.reported_at)].into_iter().find(|(end, _)| *end > covered)
    }
}
