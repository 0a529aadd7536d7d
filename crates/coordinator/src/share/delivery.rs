//! The values that members and share-partitions exchange: demands, acquired records and
//! acknowledgements.

use std::ops::Range;

use ailurus_model::Offset;

/// The owner of acquisition locks: a member's share session with one node. It is unique within the
/// broker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct LockHolder(pub u64);

/// How strictly a fetch keeps its limit of records (KIP-1206).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcquireMode {
    /// The last batch is acquired to its end.
    BatchOptimized,
    /// The limit is never exceeded.
    RecordLimit,
}

/// The amount that a fetch may still acquire.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchDemand {
    /// The session that gets the locks.
    pub holder: LockHolder,
    /// How strictly `records` is kept.
    pub mode: AcquireMode,
    /// Number of records that are still wanted.
    pub records: i64,
    /// A range of acquired records ends with the first batch that brings it to this length.
    pub range_length: i64,
}

/// Consecutive offsets that a fetch has acquired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acquired {
    /// The offsets. Compaction may have removed some of their records.
    pub offsets: Range<Offset>,
    /// Number of deliveries, including this one.
    pub deliveries: u8,
}

/// The kind of a member's acknowledgement of a record that it has acquired.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcknowledgeType {
    /// There is no record at the offset.
    Gap,
    /// The record was processed.
    Accept,
    /// The record was not processed, and should be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
    /// The record is still being processed, and its lock should begin again (KIP-1222).
    Renew,
}

/// A member's acknowledgement of consecutive offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledgement {
    offsets: Range<Offset>,
    /// One type for all offsets, or one for each.
    ack_types: Vec<AcknowledgeType>,
}

impl Acknowledgement {
    /// Creates an acknowledgement of the offsets from `first` to `last`. Returns `None` unless
    /// there is one type for all of them, or one for each.
    pub fn new(first: i64, last: i64, ack_types: Vec<AcknowledgeType>) -> Option<Self> {
        let end = last.checked_add(1).filter(|_| (0..=last).contains(&first))?;
        let fits = ack_types.len() == 1 || ack_types.len() as i64 == end - first;
        fits.then_some(Acknowledgement { offsets: Offset(first)..Offset(end), ack_types })
    }

    /// Returns the acknowledged offsets.
    pub fn offsets(&self) -> &Range<Offset> {
        &self.offsets
    }

    /// Returns whether a lock is renewed.
    pub fn renews(&self) -> bool {
        self.ack_types.contains(&AcknowledgeType::Renew)
    }

    /// Returns the longest ranges of offsets that have the same type.
    pub(super) fn ranges(&self) -> impl Iterator<Item = (Range<Offset>, AcknowledgeType)> {
        self.ack_types.chunk_by(AcknowledgeType::eq).scan(self.offsets.start, |end, same| {
            let next = if self.ack_types.len() == 1 { self.offsets.end } else { end.plus(same.len() as i64) };
            Some((std::mem::replace(end, next)..next, same[0]))
        })
    }
}
