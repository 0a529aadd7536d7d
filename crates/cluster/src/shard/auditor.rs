//! Audits the changes that the broker makes by itself.

use ailurus_rt as rt;

use crate::controller::Unavailable;
use crate::controller::command::{Command, Reply};
use crate::controller::delegation::EndedTokens;

/// The audit log of one shard, as the broker itself uses it.
pub trait BrokerAuditor {
    /// Sends a command to the controller, and audits it like a client's command.
    fn submit(&self, command: Command) -> rt::BorrowingFuture<'_, Result<Reply, Unavailable>>;

    /// Records removals of delegation tokens that are committed.
    fn note_ended(&self, tokens: &EndedTokens);
}
