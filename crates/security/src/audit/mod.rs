//! The audit log: which events are recorded, how they are merged, and the text of their records.
//!
//! ```text
//! Event --Policy--> fields as JSON --> Backlog --take--> Batch of records --> topic or file
//! ```
//!
//! The crate `kafka` reports the events and writes the batches. `docs/formats/audit.md` describes
//! the records.
//!
//! Reading order: `event`, `category`, `policy`, `room`, `record`, `backlog`.

mod backlog;
mod category;
mod event;
mod policy;
mod record;
mod room;
#[cfg(test)]
mod tests;

pub use backlog::{AuditTicket, AuditTime, Backlog, Batch};
pub use category::Category;
pub use event::{AccessDecision, Actor, AuditAction, AuditEvent, AuditedChange, ChangeStage};
pub use policy::AuditPolicy;
pub use record::{AuditRecord, Stream};

/// Name of the topic that stores the audit log.
pub const TOPIC: &str = "__audit_log";
