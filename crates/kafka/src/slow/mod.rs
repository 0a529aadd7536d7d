//! Measures the stages of requests, and keeps the slow and the sampled ones.
//!
//! A request is always in exactly one stage, so its stages add up to its time. Owners of partitions
//! return their clock readings with their answers; all shards share the monotonic clock.
//!
//! Invariants:
//! - An ordinary request allocates nothing here. It reads the clock at few fixed points, and
//!   otherwise only if it has to wait.
//! - The recorded requests of a shard take a fixed amount of memory.
//! - Nothing of a request's records is kept, and nothing here changes how a request is handled.
//!
//! Reading order: `stage`; `timeline` (the stages of one request); `record` (all that is known of
//! it); `log` (the records of a shard); `trace` (a request's handle); `lookup` (the stages of
//! ListOffsets); `report` (the readers).

pub(crate) mod log;
mod lookup;
pub(crate) mod record;
mod report;
pub(crate) mod stage;
mod timeline;
pub(crate) mod trace;

pub use lookup::{LookupTimes, measure_lookups};
pub use report::{RecordedSince, cause_counts, describe, recorded_after};
pub use stage::Stage;
