//! The control entries that a log keeps after they have left its tail.
//!
//! The first byte of a control entry is its kind. A later entry replaces an earlier one of the same
//! kind, so a replica needs only the latest ones, and never has to search segments for them.

use ailurus_model::Index;
use bytes::Bytes;

/// The kind of the control entry that starts a term. It is not kept, because the epoch table has
/// the same information.
pub(crate) const TERM_START: u8 = 1;

/// The latest control entry of each kind with its index, in the order of the log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct KeptControls(Vec<(Index, Bytes)>);

impl KeptControls {
    /// Adds a control entry that follows all known ones.
    pub(crate) fn note(&mut self, index: Index, payload: &[u8]) {
        let Some(kind) = payload.first().filter(|kind| **kind != TERM_START) else { return };
        self.0.retain(|(_, kept)| kept.first() != Some(kind));
        // Without the copy, the entry would keep a whole chunk of the tail allocated.
        self.0.push((index, Bytes::copy_from_slice(payload)));
    }

    /// Returns the entries in the order of the log.
    pub(crate) fn entries(&self) -> &[(Index, Bytes)] {
        &self.0
    }
}

impl FromIterator<(Index, Bytes)> for KeptControls {
    fn from_iter<T: IntoIterator<Item = (Index, Bytes)>>(entries: T) -> Self {
        let mut kept = KeptControls::default();
        entries.into_iter().for_each(|(index, payload)| kept.note(index, &payload));
        kept
    }
}
