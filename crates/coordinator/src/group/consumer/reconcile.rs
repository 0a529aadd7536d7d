//! Reconciliation: moves a member's current assignment towards its target assignment.
//!
//! ```text
//!            target lacks some of its partitions
//!   Stable ──────────────────────────────────────▶ Revoking     (keeps its epoch)
//!    ▲  │ target has partitions of others             │ the member reports that they are revoked
//!    │  ▼                                             ▼
//!   Waiting ◀──────────────────────────────── takes the target's epoch and all free partitions
//! ```

use crate::group::consumer::stored::{ConsumerGroupMember, Stored};
use crate::group::format::consumer::{CurrentAssignment, MemberState, PartitionEpochs, PartitionSet};

/// Returns the next current assignment of a member, or `None` if it stays the same. `owned` has the
/// partitions that the member reports, if it reports them.
pub(super) fn next(
    stored: &Stored,
    member: &ConsumerGroupMember,
    owned: Option<&PartitionSet>,
) -> Option<CurrentAssignment> {
    let (current, target, epoch) = (member.current(), member.target(), stored.target_epoch().epoch);
    let may_own =
        |held: &PartitionEpochs| held.keys().any(|partition| owned.is_none_or(|owned| owned.contains(partition)));
    if (current.progress == MemberState::Stable && current.epoch == epoch) || may_own(&current.revoking) {
        return None;
    }
    let (mut assigned, revoking): (PartitionEpochs, PartitionEpochs) =
        current.assigned.iter().partition(|(it, _)| target.contains(it));
    if may_own(&revoking) {
        return Some(CurrentAssignment { progress: MemberState::Revoking, assigned, revoking, ..*current });
    }
    // The partitions that the member has just revoked are free, although it is still their owner.
    let is_free = |partition| !stored.is_owned(partition) || current.revoking.contains_key(partition);
    assigned.extend(target.iter().filter(|partition| is_free(partition)).map(|partition| (*partition, epoch)));
    let next = CurrentAssignment {
        epoch,
        previous_epoch: if epoch == current.epoch { current.previous_epoch } else { current.epoch },
        progress: if assigned.len() == target.len() { MemberState::Stable } else { MemberState::Waiting },
        assigned,
        revoking: PartitionEpochs::new(),
    };
    (next != *current).then_some(next)
}
