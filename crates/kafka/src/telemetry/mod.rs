//! Client telemetry (KIP-714): the broker asks clients for their metrics, and keeps the latest ones
//! for the next scrape.
//!
//! The shard that receives a request does the expensive work: it matches the subscriptions,
//! decompresses and decodes. One shard, the [`OWNER`], knows all client instances
//! and keeps their reports. Nothing is stored on disk.
//!
//! Reading order:
//! - `effective`: what the subscriptions ask of one client.
//! - `protobuf`, `otlp`: decoding of the metrics; `report`: the result, with names that are valid
//!   in Prometheus.
//! - `instances`: the known clients, their throttling, expiry and memory.

pub(crate) mod effective;
mod instances;
pub(crate) mod otlp;
pub(crate) mod protobuf;
pub(crate) mod report;

use ailurus_model::ShardId;

pub use instances::{Instances, Scrape};
pub use protobuf::Unreadable;
pub use report::{Labels, Report};

/// The shard that knows the client instances. The first shard is always active.
pub const OWNER: ShardId = ShardId(0);
