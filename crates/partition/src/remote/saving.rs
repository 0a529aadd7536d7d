//! The copies of a partition's list in the manifests of the store. A restore reads the latest copy,
//! so its objects must stay although the partition has a newer list.

use ailurus_model::{Offset, Term};
use bytes::Bytes;

use ailurus_replica::TierEntry;

use crate::Partition;

impl Partition {
    /// Returns whether this replica may upload, save its list, and give objects up while it leads.
    pub fn is_store_admitted(&self) -> bool {
        self.remote.get().is_some_and(|remote| remote.is_admitted.get())
    }

    /// Records whether this replica's list is known not to be older than the one in the store. In
    /// both cases the list must be saved again.
    pub fn set_store_admitted(&self, is_admitted: bool) {
        if let Some(remote) = self.remote.get() {
            remote.is_admitted.set(is_admitted);
            remote.saved.take();
        }
    }

    /// Returns whether this replica leads, and has a list that it has not saved in its term.
    pub fn has_unsaved_tier(&self) -> bool {
        let saved = self.remote.get().map(|remote| remote.saved.borrow());
        saved.zip(self.led_tier()).is_some_and(|(saved, led)| saved.as_ref() != Some(&led))
    }

    /// Returns the offset up to which a restore has the partition. `None` unless this replica leads
    /// and has saved a list in its term.
    pub fn saved_end(&self) -> Option<Offset> {
        let (led, saved) = (self.led_tier()?, self.remote.get()?.saved.borrow());
        let saved = saved.as_ref().filter(|(term, _)| *term == led.0)?;
        Some(if *saved == led { self.uploaded_end() } else { saved.1.end })
    }

    /// Returns the encoded root for a manifest, and protects its objects from now on. The caller
    /// must write the manifest, and then call [`Partition::end_saving`].
    pub fn begin_saving(&self) -> Option<Bytes> {
        let (remote, (term, tier)) = self.remote.get().zip(self.led_tier())?;
        remote.saving.replace(Some((term, tier.clone())));
        Some(tier.list)
    }

    /// Records that the store has the root from [`Partition::begin_saving`].
    pub fn end_saving(&self) {
        if let Some((remote, written)) = self.remote.get().and_then(|remote| Some((remote, remote.saving.take()?))) {
            remote.saved.replace(Some(written));
        }
    }

    /// Returns the lists that a restore may read, or `None` if it may read one that an earlier
    /// leader has saved.
    pub(super) fn saved_tiers(&self) -> Option<Vec<TierEntry>> {
        let remote = self.remote.get()?;
        let saved = remote.saved.borrow().clone().filter(|(term, _)| *term == self.leader_epoch())?;
        Some([saved].into_iter().chain(remote.saving.borrow().clone()).map(|(_, tier)| tier).collect())
    }

    fn led_tier(&self) -> Option<(Term, TierEntry)> {
        self.replica()
            .tier()
            .filter(|_| self.is_leader() && self.is_store_admitted())
            .map(|it| (self.leader_epoch(), it))
    }
}
