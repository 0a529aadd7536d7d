//! The values that members and share-partitions exchange: demands, acquired records and
//! acknowledgements.

use std::ops::Range;

use ailurus_model::Offset;

/// The owner of acquisition locks: a member's share session with one node. It is unique within the
/// broker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Holder(pub u64);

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
pub struct Demand {
    /// The session that gets the locks.
    pub holder: Holder,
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

/// A member's acknowledgement of a record that it has acquired.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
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

/// A member's verdicts on consecutive offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledgement {
    offsets: Range<Offset>,
    /// One verdict for all offsets, or one for each.
    verdicts: Vec<Verdict>,
}

impl Acknowledgement {
    /// Creates an acknowledgement of the offsets from `first` to `last`. Returns `None` unless
    /// there is one verdict for all of them, or one for each.
    pub fn new(first: i64, last: i64, verdicts: Vec<Verdict>) -> Option<Self> {
        let end = last.checked_add(1).filter(|_| (0..=last).contains(&first))?;
        let fits = verdicts.len() == 1 || verdicts.len() as i64 == end - first;
        fits.then_some(Acknowledgement { offsets: Offset(first)..Offset(end), verdicts })
    }

    /// Returns the acknowledged offsets.
    pub fn offsets(&self) -> &Range<Offset> {
        &self.offsets
    }

    /// Returns whether a lock is renewed.
    pub fn renews(&self) -> bool {
        self.verdicts.contains(&Verdict::Renew)
    }

    /// Returns the longest ranges of offsets that have the same verdict.
    pub(super) fn ranges(&self) -> impl Iterator<Item = (Range<Offset>, Verdict)> {
        self.verdicts.chunk_by(Verdict::eq).scan(self.offsets.start, |end, same| {
            let next = if self.verdicts.len() == 1 { self.offsets.end } else { end.plus(same.len() as i64) };
            Some((std::mem::replace(end, next)..next, same[0]))
        })
    }
}
