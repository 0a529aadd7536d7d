//! The admin HTTP server. It listens on its own port beside the Kafka port and serves `/metrics`
//! for Prometheus and the probes `/livez`, `/readyz`, `/healthz` and `/safe-to-restart`.
//!
//! The server is one ordinary thread with a tokio current-thread runtime, not a shard. `broker`
//! passes closures that provide the data ([`Sources`]). They reach the shards through
//! `rt::Outside`, whose bounded queues protect the data path from clients that send too many
//! requests. These routes only read. The console's requests are passed on ([`Admin::mount`]).
//!
//! # Invariants
//!
//! - [`answer`] is a pure function of the request and the data gathered for it.
//! - If a shard does not reply in time, the response is a 503; the connection never hangs.
//! - Data is gathered only for requests that need it, and only after they were admitted.
//! - A stranger learns only whether `/livez`, `/readyz` and `/healthz` succeed.
//! - Metrics are plain numbers per shard and are converted to text only for a scrape.
//!
//! # Reading order
//!
//! `text` (the text formats of metrics), `http` (from request to response), `server` (the
//! requests).

mod http;
mod server;
mod text;

pub use ailurus_service::metric::{Family, HistogramSample, MetricKind, Number, Sample};
pub use http::{Admission, Gathered, HttpRequest, HttpResponse, NeededData, ProbeResult, answer, need};
pub use server::{Admin, AdminProtection, Gather, HealthCheck, Probe, Source, Sources, Unanswered, VisitCheck};
