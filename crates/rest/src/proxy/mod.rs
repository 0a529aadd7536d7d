//! The HTTP proxy: Confluent's v2 API, the part of v3 that produces, and simpler ways to read.
//!
//! No step on the shard waits for records. A read that finds none says how long its request may
//! wait, and the HTTP thread repeats it. A client that has left therefore takes no more records.
//!
//! Reading order:
//! - `route`: the paths; `request`: a request and its reply; `input`: parameters and numbers;
//!   `format`: the formats of keys and values.
//! - `front`, `streams`: the work on the HTTP thread; `dispatch`, `context`: that on the shard.
//! - `metadata`, `write`, `read` and `instances`: the handlers.

mod context;
mod dispatch;
mod format;
mod front;
mod input;
mod instances;
mod metadata;
mod read;
mod request;
mod route;
mod streams;
mod write;

pub(crate) use dispatch::ProxyShard;
pub(crate) use front::ProxyFront;

/// The number of requests that work on the shard at the same time.
pub(crate) const PROXY_CALLS_MAX: usize = 128;
