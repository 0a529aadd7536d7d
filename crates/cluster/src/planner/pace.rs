//! Decides how fast moves copy. They give way to clients as far as their deadline allows.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_model::NodeId;

use super::facts::{FULL_LOAD, Facts};
use crate::metadata::moves::MoveReason;

/// While clients are active, moves copy at least at the maximum rate divided by this number.
pub(crate) const SLOW_PART: u64 = 10;
/// Below this total load of all leaders, the cluster is idle and moves copy at the maximum rate.
const IDLE_LOAD: u64 = FULL_LOAD / 200;

/// The copies that one broker receives.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Pace {
    /// The rate of all copies together.
    pub bytes_per_second: u64,
    /// The bytes that the new replicas lack.
    pub bytes_left: u64,
    /// Bytes per second that producers add to the partitions meanwhile.
    pub inflow: u64,
}

impl Pace {
    /// Returns the time until all copies are complete, unless the producers are faster.
    pub fn time_left(&self) -> Option<Duration> {
        let gain = self.bytes_per_second.saturating_sub(self.inflow);
        self.bytes_left.saturating_mul(1000).checked_div(gain).map(Duration::from_millis)
    }
}

/// Returns the pace of each broker that receives replicas. The inflow comes on top of the maximum,
/// because a move would otherwise never end.
pub fn paces(facts: &Facts, deadline: Duration, bytes_per_second_max: u64) -> BTreeMap<NodeId, Pace> {
    let mut paces: BTreeMap<NodeId, Pace> = BTreeMap::new();
    for partition in &facts.partitions {
        let Some(under_way) = &partition.under_way else { continue };
        let is_urgent =
            matches!(under_way.reason, MoveReason::Disk(_)) || partition.in_sync.len() < under_way.origin.len();
        let seconds = if is_urgent { 1 } else { deadline.saturating_sub(under_way.age).as_secs().max(1) };
        for broker in partition.added() {
            let pace = paces.entry(broker).or_default();
            pace.bytes_per_second += under_way.bytes_left / seconds;
            pace.bytes_left += under_way.bytes_left;
            pace.inflow += partition.inflow;
        }
    }
    let is_idle = facts.partitions.iter().map(|partition| partition.leader_load).sum::<u64>() < IDLE_LOAD;
    let least = bytes_per_second_max / if is_idle { 1 } else { SLOW_PART };
    for pace in paces.values_mut() {
        pace.bytes_per_second = pace.bytes_per_second.clamp(least, bytes_per_second_max) + pace.inflow;
    }
    paces
}
