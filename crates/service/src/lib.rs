//! The one way in which a feature joins a broker.
//!
//! A feature is a crate that implements [`Service`]. The crate `broker` starts it from one row of
//! its list, and the rest of the broker knows it only as an item of a [`ServiceList`].
//!
//! ```text
//!   broker ── start, stop, memory plan, /metrics ──┐                ┌──▶ tiering
//!                                                  ├─▶ ServiceList ─┼──▶ registry
//!   kafka ─── requests, health, upgrades, checks ──┘                └──▶ mirror
//! ```
//!
//! Invariants:
//! - A service starts before the first client connects, and stops after the last one has left.
//!   Services stop in the reverse order of their start.
//! - A service acts for a client only through [`ServiceRequest`], so rights, quotas and the audit
//!   log apply as to any other request.
//! - The futures of services are boxed, so the crates that call them do not compile them again.
//! - A record that needs a check is refused if no service makes that check.
//!
//! Reading order:
//! - `service`: the trait; `list`: the running services of a broker.
//! - `request`: a client's request; `check`: the check of produced batches; `memory`: a part of
//!   the memory plan.
//! - For use in services: [`routing`]: calls to the leader of a partition on any broker;
//!   [`metric`]: the data model of metrics; [`audit`]: descriptions of changes; [`protocol`]:
//!   Kafka's names and codes.

pub mod audit;
mod check;
mod list;
mod memory;
pub mod metric;
pub mod protocol;
mod request;
pub mod routing;
mod service;

pub use check::{BatchCheck, ForProducer, ValidationFailure};
pub use list::ServiceList;
pub use memory::{MemoryGrant, MemoryPart, MemoryRule};
pub use request::{Answering, BodyDecoder, ServiceRequest, answer, answer_after_catch_up};
pub use service::{CommitCheck, HealthInquiry, Service, SkippedDamage};
