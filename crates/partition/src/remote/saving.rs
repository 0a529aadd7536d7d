//! The copies of a partition's list in the manifests of the store. A restore reads the latest copy,
//! so its objects must stay although the partition has a newer list.

use ailurus_model::{Offset, Term};
use bytes::Bytes;

use super::RemoteTier;
use super::entry::TierEntry;

impl RemoteTier<'_> {
    /// Returns whether this replica may upload, save its list, and give objects up while it leads.
    pub fn is_admitted(self) -> bool {
        self.state().is_some_and(|remote| remote.is_admitted.get())
    }

    /// Records whether this replica's list is known not to be older than the one in the store. In
    /// both cases the list must be saved again.
    pub fn set_admitted(self, is_admitted: bool) {
        if let Some(remote) = self.state() {
            remote.is_admitted.set(is_admitted);
            remote.saved.take();
        }
    }

    /// Returns whether this replica leads, and has a list that it has not saved in its term.
    pub fn is_unsaved(self) -> bool {
        let saved = self.state().map(|remote| remote.saved.borrow());
        saved.zip(self.led_entry()).is_some_and(|(saved, led)| saved.as_ref() != Some(&led))
    }

    /// Returns the offset up to which a restore has the partition. `None` unless this replica leads
    /// and has saved a list in its term.
    pub fn saved_end(self) -> Option<Offset> {
        let (led, saved) = (self.led_entry()?, self.state()?.saved.borrow());
        let saved = saved.as_ref().filter(|(term, _)| *term == led.0)?;
        Some(if *saved == led { self.uploaded_end() } else { saved.1.end })
    }

    /// Returns the encoded root for a manifest, and protects its objects from now on. The caller
    /// must write the manifest, and then call [`RemoteTier::end_saving`].
    pub fn begin_saving(self) -> Option<Bytes> {
        let (remote, (term, tier)) = self.state().zip(self.led_entry())?;
        remote.saving.replace(Some((term, tier.clone())));
        Some(tier.list)
    }

    /// Records that the store has the root from [`RemoteTier::begin_saving`].
    pub fn end_saving(self) {
        if let Some((remote, written)) = self.state().and_then(|remote| Some((remote, remote.saving.take()?))) {
            remote.saved.replace(Some(written));
        }
    }

    /// Returns the lists that a restore may read, or `None` if it may read one that an earlier
    /// leader has saved.
    pub(super) fn saved_entries(self) -> Option<Vec<TierEntry>> {
        let remote = self.state()?;
        let saved = remote.saved.borrow().clone().filter(|(term, _)| *term == self.partition.leader_epoch())?;
        Some([saved].into_iter().chain(remote.saving.borrow().clone()).map(|(_, tier)| tier).collect())
    }

    fn led_entry(self) -> Option<(Term, TierEntry)> {
        TierEntry::committed(self.replica())
            .filter(|_| self.partition.is_leader() && self.is_admitted())
            .map(|it| (self.partition.leader_epoch(), it))
    }
}
