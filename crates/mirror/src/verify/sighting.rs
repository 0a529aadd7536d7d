//! Remembers for a moment that a source has a topic.
//!
//! Only Metadata tells whether the source still has the mirrored topic, and its answer lists all
//! partitions. With one request for each partition, a verification would take time in proportion to
//! the square of their number, also at the source.

use std::time::Duration;

use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::{TopicId, TopicIdPartition};
use ailurus_rt as rt;

/// An answer is used for this long for each partition that it lists.
const TIME_PER_PARTITION: Duration = Duration::from_millis(2);

/// A source's answer that it has the topic of a link.
#[derive(Clone, Copy)]
pub(crate) struct SourceSighting {
    /// The id of the copy.
    topic: TopicId,
    link: MirrorLink,
    partitions: usize,
    until: rt::Instant,
}

impl SourceSighting {
    pub(super) fn new(topic: TopicId, link: MirrorLink, partitions: usize) -> SourceSighting {
        SourceSighting { topic, link, partitions, until: rt::now() + TIME_PER_PARTITION * partitions as u32 }
    }

    /// Returns whether the source has recently had the partition of which `id` is the copy.
    pub(super) fn vouches_for(&self, id: TopicIdPartition, link: MirrorLink) -> bool {
        (id.topic, link) == (self.topic, self.link)
            && (id.partition.0 as usize) < self.partitions
            && rt::now() < self.until
    }
}
