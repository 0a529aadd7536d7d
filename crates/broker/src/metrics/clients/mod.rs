//! The metrics of clients: their requests, their lag, their quotas, and what they report.

#[cfg(feature = "rest")]
pub(crate) mod http;
pub(crate) mod kafka;
pub(crate) mod lag;
pub(crate) mod quotas;
pub(crate) mod telemetry;
