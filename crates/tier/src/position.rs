//! How far a list has come, in a few numbers that never fall while its tier lasts.

use ailurus_model::Offset;
use serde::{Deserialize, Serialize};

use crate::root::TierRoot;

/// The progress of a list.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct ListPosition {
    /// See [`TierRoot::start`].
    pub start: Offset,
    /// See [`TierRoot::own_end`].
    pub own_end: Offset,
    /// See [`TierRoot::end`].
    pub end: Offset,
    /// The records before this offset were deleted or rewritten on purpose. An unlisted object may
    /// therefore have batches there that the list lacks.
    pub rewritten_below: Offset,
    /// The number of objects that have replaced others.
    pub steps: u64,
    /// See [`TierRoot::caught_up_ms`].
    pub caught_up_ms: i64,
    /// See [`TierRoot::is_tentative`].
    pub is_tentative: bool,
}

impl ListPosition {
    /// Returns whether a list at this position can be the `earlier` one, or follow from it.
    pub fn has_reached(&self, earlier: &ListPosition) -> bool {
        self.start >= earlier.start
            && self.own_end >= earlier.own_end
            && self.end >= earlier.end
            && self.steps >= earlier.steps
    }
}

impl TierRoot {
    /// Returns the progress of the list.
    pub fn position(&self) -> ListPosition {
        let (state, own_end) = (self.compaction(), self.own_end());
        // A repair is a step too, but keeps all batches.
        let replaced = if state.steps > 0 && state.clean_below > Offset::ZERO { own_end } else { state.clean_below };
        ListPosition {
            start: self.start(),
            own_end,
            end: self.end(),
            rewritten_below: replaced.max(state.diverse_below).min(self.end()).max(self.start()),
            steps: state.steps,
            caught_up_ms: self.caught_up_ms(),
            is_tentative: self.is_tentative(),
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId, TopicIdPartition};

    use super::*;
    use crate::{ObjectSizes, RemoteSegmentBuilder, TierCompaction, own_object};

    #[test]
    fn compaction_explains_missing_batches_and_a_repair_does_not() {
        let empty = TierRoot::empty(TopicIdPartition { topic: TopicId(9), partition: PartitionId(0) }, Offset::ZERO, 0);
        let mut segment = RemoteSegmentBuilder::new(Offset::ZERO, 100, 0);
        segment.skip_to(Offset(10));
        let (.., root) = own_object(&empty, segment, 1, ObjectSizes::tiny());
        for (clean_below, rewritten_below) in [(0, 0), (4, 10)] {
            let state = TierCompaction { steps: 1, clean_below: Offset(clean_below), ..Default::default() };
            assert_eq!(root.clone().with_compaction(state).position().rewritten_below, Offset(rewritten_below));
        }
    }
}
