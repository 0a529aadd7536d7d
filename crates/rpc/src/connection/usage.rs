//! The use of a connection since its last check, which decides whether the check sends a frame.

use std::cell::Cell;

use ailurus_base::sync::Notify;

/// What a connection has carried, apart from frames that only confirm.
#[derive(Default)]
pub(crate) struct ConnectionUsage {
    /// This end has sent items, or has another reason to ask for a confirmation.
    needs_confirmation: Cell<bool>,
    /// Items or a probe have arrived.
    owes_confirmation: Cell<bool>,
    /// Number of frames with items that are being written or read.
    transfers: Cell<u8>,
    began: Notify,
}

impl ConnectionUsage {
    /// Lets the checks continue until the other end has confirmed further bytes.
    pub(crate) fn need_confirmation(&self) {
        if !self.needs_confirmation.replace(true) {
            self.began.notify_all();
        }
    }

    /// Lets the next check send a frame.
    pub(crate) fn owe_confirmation(&self) {
        if !self.owes_confirmation.replace(true) {
            self.began.notify_all();
        }
    }

    pub(crate) fn begin_transfer(&self) {
        self.transfers.update(|count| count + 1);
    }

    pub(crate) fn end_transfer(&self) {
        self.transfers.update(|count| count - 1);
    }

    /// Returns whether this end needs a confirmation and whether it owes one, and resets both.
    pub(crate) fn take(&self) -> (bool, bool) {
        (self.needs_confirmation.take() || self.transfers.get() > 0, self.owes_confirmation.take())
    }

    /// Waits until this end needs or owes a confirmation.
    pub(crate) async fn until_used(&self) {
        self.began.until(|| (self.needs_confirmation.get() || self.owes_confirmation.get()).then_some(())).await;
    }
}
