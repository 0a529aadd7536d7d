//! The schema registry: Confluent's REST API on a state machine in the topic `_schemas`, and the
//! check that produced records carry a schema.
//!
//! ```text
//!   HTTP or a command ──▶ Kafka request ──▶ the shard that leads _schemas ──▶ state, log
//!                                                │            ▲
//!                                   thread pool: parse, compare│ lookups of unknown ids
//!                                                             │
//!   Produce ──▶ validation on the connection's shard, with a cache of ids
//! ```
//!
//! Invariants:
//! - Only the leader of `_schemas` has the state. It answers after the state that it has read is
//!   committed, and after a majority has confirmed that it still leads. A schema that is found by
//!   its id needs no such confirmation, because an id never changes its meaning.
//! - No id is assigned twice. Before the highest id of a context is removed, a record stores it.
//! - One change is prepared at a time, so the state does not change while its schema is parsed.
//! - Schemas are parsed, compared and applied to records only on the thread pool.
//!
//! Reading order:
//! - `error`: refusals with Confluent's codes; `subject`: the names of subjects and contexts.
//! - `stored`: the values in the log and their records; `state`: the state and its decisions.
//! - `driver`: the state machine on a log; `session`: one request's access to it; `worker`:
//!   the thread pool; `copying`: keeps the state on the disks while the log is tiered.
//! - `api`: the routes and their handlers; `validation`: the check of produced records.
//! - `service`: the part on each shard; `handle`: the access from any shard; `hooks`: the
//!   registry as a service of the broker.

mod api;
mod copying;
mod driver;
mod error;
mod handle;
mod hooks;
mod service;
mod session;
mod state;
mod stored;
mod subject;
mod validation;
mod worker;

pub use handle::SchemaRegistry;
