//! The partitions of a fetch on the shard of its connection, alone and grouped by their owners.

use ailurus_model::TopicIdPartition;
use ailurus_wire::ErrorCode;

use super::session::{PartitionFetch, WantedPartition};
use super::watchlist::WatchlistUpdate;

/// One partition of a fetch, and the topic that it was resolved to.
pub(super) struct FetchItem {
    pub(super) wanted: WantedPartition,
    pub(super) target: Result<TopicIdPartition, ErrorCode>,
}

/// The partitions of a fetch that one shard owns. They are either listed here, or in a watchlist.
#[derive(Default)]
pub(super) struct OwnedPartitions {
    /// The places of the listed partitions among the items of the fetch.
    pub(super) places: Vec<usize>,
    pub(super) listed: Vec<(TopicIdPartition, PartitionFetch)>,
    pub(super) watchlist: Option<WatchlistUpdate>,
    /// Number of partitions, whether listed or watched.
    pub(super) count: usize,
}
