//! Distinguishes damage from an object that was retired and deleted during its read.
//!
//! An object is damaged only if the partition's list still has it after the read. A leader that was
//! paused or cut off may have an old list, so a majority must also confirm that it still leads.
//! A fetch compares the lists after this wait, because a repair may be committed during it.

use std::time::Duration;

use ailurus_model::Term;
use ailurus_replica::{Replica, ReplicaRole};
use ailurus_rt as rt;
use ailurus_tier::{TierDamage, TierError, TierRow, TierTree};

use super::RemoteTier;

/// The pause after a refused read barrier. A leader refuses while it prepares to leave its shard.
const BARRIER_PAUSE: Duration = Duration::from_millis(10);

impl RemoteTier<'_> {
    /// Returns whether the read that has led to `error` must be repeated instead of reported,
    /// because its object may have left the list or this replica has stopped leading.
    pub async fn is_outdated(self, error: &TierError) -> bool {
        let (term, Ok(damage)) = (self.partition.leader_epoch(), error.clone().into_damage()) else { return false };
        !self.confirm_leadership(term).await || self.is_deleted(&damage) || self.may_be_replaced(&damage).await
    }

    /// Returns whether a majority confirms that this replica still leads in `term`.
    pub async fn confirm_leadership(self, term: Term) -> bool {
        confirm_leadership(self.replica(), term).await
    }

    /// Returns whether all records of `damage` were deleted.
    pub fn is_deleted(self, damage: &TierDamage) -> bool {
        self.offsets().is_none_or(|listed| damage.offsets.end <= listed.start)
    }

    /// Returns whether the list has another object for the last offset of `damage`, or whether
    /// another failure hides that part of the list. A new read then shows what is unreadable.
    pub async fn may_be_replaced(self, damage: &TierDamage) -> bool {
        let Ok((remote, root)) = self.readable() else { return false };
        let (tree, last) = (TierTree::new(&root, &remote.cache), damage.offsets.end.plus(-1));
        let is_other = |found: Result<Option<TierRow>, TierError>| match found {
            Ok(row) => row.is_some_and(|row| row.object().to_string() != damage.name),
            Err(TierError::Damaged { name, .. }) => name != damage.name,
            Err(TierError::Store(_)) => true,
        };
        // A new segment may have a lost block that still names the old object.
        last >= root.start()
            && is_other(tree.find_segment(last, &|_| true).await)
            && is_other(tree.find_block(last, &|_| true).await)
    }
}

/// Like [`RemoteTier::confirm_leadership`], for a task that has only the replica.
pub(super) async fn confirm_leadership(replica: &Replica, term: Term) -> bool {
    let leads = || replica.role() == ReplicaRole::Leader && replica.term() == term;
    while leads() && replica.read_barrier().await.is_err() {
        rt::sleep(BARRIER_PAUSE).await;
    }
    leads()
}
