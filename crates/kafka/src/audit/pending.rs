//! The audit records that the answers of a connection wait for. Used only with `audit.lossless`.

use std::cell::Cell;

use ailurus_model::ShardId;
use ailurus_rt as rt;
use ailurus_security::audit::AuditTicket;

/// The state of a connection's records.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum PendingAuditState {
    /// No record is waited for.
    #[default]
    Settled,
    /// The records of this shard must be durable up to the ticket.
    Awaits(ShardId, AuditTicket),
    /// An event could not be recorded, so nothing more is answered.
    Broken,
}

/// The records that a connection waits for. Its requests share them, so a request may also wait for
/// the record of a later one.
#[derive(Clone, Default)]
pub(crate) struct PendingAudits(Cell<PendingAuditState>);

impl PendingAudits {
    /// Returns whether nothing holds the connection back.
    pub(crate) fn is_settled(&self) -> bool {
        self.0.get() == PendingAuditState::Settled
    }

    pub(super) fn is_broken(&self) -> bool {
        self.0.get() == PendingAuditState::Broken
    }

    /// Returns the ticket that must be written. A connection moves to another shard only when all
    /// its requests are answered, so a ticket of its former shard does not count.
    pub(super) fn awaited(&self) -> AuditTicket {
        match self.0.get() {
            PendingAuditState::Awaits(shard, ticket) if shard == rt::this_shard() => ticket,
            _ => AuditTicket::default(),
        }
    }

    pub(super) fn extend_to(&self, ticket: AuditTicket) {
        if !self.is_broken() {
            self.0.set(PendingAuditState::Awaits(rt::this_shard(), ticket.max(self.awaited())));
        }
    }

    /// Notes that nothing up to `ticket` is waited for any more.
    pub(super) fn settle_up_to(&self, ticket: AuditTicket) {
        if !self.is_broken() && self.awaited() <= ticket {
            self.0.set(PendingAuditState::Settled);
        }
    }

    pub(super) fn break_off(&self) {
        self.0.set(PendingAuditState::Broken);
    }
}
