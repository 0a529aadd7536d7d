//! State machines on internal topics.
//!
//! A feature that keeps its state in a compacted topic has one state machine for each partition of
//! that topic. The shard that leads the partition runs it, and is the *coordinator* of the keys
//! that are stored there. This crate loads the state when a term begins, appends the records of
//! each decision, holds replies back until their records are committed, runs the deadlines, and
//! drops the state when the term ends. It knows neither what the records mean nor how they are
//! encoded, and it does not create the topic.
//!
//! ```text
//!   request ──▶ operation(&mut stm, now, &mut effects) ──▶ reply ─────────────────────┐
//!                    │ Stm::take_records                                              │ waits for
//!                    ▼                                                                │ the commit
//!               append to the log ──▶ Stm::appended ──▶ Stm::deliver ──▶ effect sink  ▼
//!   └──────────────────────── one atomic step, without an await ──────────────────┘
//! ```
//!
//! Invariants:
//!
//! - An operation, the append of its records and their replay are one atomic step.
//! - [`Runtime::ask`] replies only after everything appended before is committed. So no client
//!   learns of a state that can still be lost.
//! - A runtime serves one term. When a commit fails or the leader changes, the state is dropped,
//!   and the next runtime loads it from the log.
//!
//! # Writing a state machine
//!
//! `tests.rs` has a complete small one, with steps 1 to 4.
//!
//! 1. Define the records, and implement [`LogRecord`]. The topic is compacted, so the latest record
//!    of each key must be enough to restore the state.
//! 2. Define the state and its operations. An operation checks a request against the state, pushes
//!    records to its effects, and returns a reply that implements [`Refuse`], such as a `Result`.
//!    It does not wait, reads no clock but its argument [`Now`], and leaves stored state unchanged.
//! 3. Implement [`Stm`]. [`Stm::load`] and [`Stm::appended`] apply a record with the same code, so
//!    a state that is loaded equals the state that wrote the log. The log may take only the first
//!    records of a decision, and [`Stm::append_failed`] gets the others. [`Stm::deliver`] runs
//!    before the commit, so a sink waits with [`Runtime::until_acked_at`] before it tells a client.
//! 4. Write a function that starts the state machine on a partition: it calls [`Runtime::new`], and
//!    spawns a task that calls [`Runtime::read_log`] and then [`Runtime::serve`].
//! 5. Keep one [`Runtimes`] on each shard. A task calls [`Runtimes::changed`], then
//!    [`Runtimes::reconcile`] with that function, waits for the change, and repeats. When the
//!    broker stops, end the task and call [`Runtimes::close`].
//! 6. Serve a request on the shard that leads [`Runtimes::partition_of`] its key: wait for memory
//!    with [`until_space`], then call [`Runtime::ask`]. A leader may have been replaced without
//!    knowing it, so a reply that has appended nothing and must be current also needs
//!    [`Runtime::confirm_leadership`]. With `ailurus_service::routing`, any broker can reach that
//!    shard.
//!
//! Reading order: `clock`: the time in decisions; `error`: errors and refusals; `log`: reads and
//! appends records; `runtime`: runs one state machine; `runtimes`: all runtimes of a topic on one
//! shard.

mod clock;
mod error;
mod log;
mod runtime;
mod runtimes;
#[cfg(test)]
mod tests;

pub use clock::{Now, Tick};
pub use error::{Refuse, StmError};
pub use log::{AppendedRecords, Loaded, LogRecord, StmLog, StmWriter};
pub use runtime::{Runtime, Stm, now, until_space};
pub use runtimes::{Runtimes, partition_for};
