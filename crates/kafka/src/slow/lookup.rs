//! The clock readings of owners, from which the stages of a ListOffsets request follow.

use std::time::Duration;

use ailurus_model::TopicIdPartition;
use ailurus_rt::Instant;

use super::stage::Stage;
use crate::request::RequestContext;

/// When an owner has reached each step of the lookup of an offset in one partition.
#[derive(Clone, Copy, Debug)]
pub struct LookupTimes {
    /// The partition that was asked.
    pub partition: TopicIdPartition,
    /// The arrival at the owner.
    pub arrived: Instant,
    /// The end of the wait for a majority to confirm the leader.
    pub confirmed: Instant,
    /// The start of the search, which may follow the searches in other partitions.
    pub begun: Instant,
    /// The end of the search.
    pub ended: Instant,
    /// Whether the search includes the object store.
    pub is_remote: bool,
}

impl LookupTimes {
    /// Returns the time that this partition has taken, without that of other partitions.
    fn delay(&self) -> Duration {
        (self.confirmed - self.arrived) + (self.ended - self.begun)
    }
}

/// Enters the stages of the `lookups` that were sent to their owners at `sent`. The slowest one
/// names the partition and the kind of search.
pub fn measure_lookups(request: &RequestContext, sent: Instant, lookups: impl Iterator<Item = LookupTimes> + Clone) {
    let Some(mut measured) = request.trace().measured() else { return };
    let Some(slowest) = lookups.clone().max_by_key(LookupTimes::delay) else { return };
    (measured.partition, measured.partition_count) = (Some(slowest.partition), lookups.clone().count());
    let timeline = &mut measured.timeline;
    timeline.enter(Stage::Call, sent);
    timeline.enter(Stage::Follower, slowest.arrived);
    timeline.enter(if slowest.is_remote { Stage::Store } else { Stage::Read }, slowest.confirmed);
    timeline.enter(Stage::Call, lookups.fold(slowest.ended, |end, lookup| end.max(lookup.ended)));
}
