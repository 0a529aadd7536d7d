//! The console: a page for browsers, and the JSON API under `/api/v1` for it and for scripts.
//!
//! HTTP runs on the admin thread. The work of a request runs on the first shard, in the class of
//! admin tasks, with a Kafka client whose requests are handled as those of the signed-in user.
//!
//! Invariants:
//! - Every change is a Kafka request of the caller, so it has the same rights, quotas and audit.
//! - Data that no Kafka request gives is shown only as far as such a request proves the right.
//! - A `GET` request changes nothing.
//! - No body is read before its caller is known, and few requests run at the same time.
//! - The page loads nothing from elsewhere, and its policy lets no text become markup.
//!
//! Reading order:
//! - `service`: starts the console and passes requests through the checks to their routes.
//! - `auth`: the callers that are admitted, and their sessions.
//! - `http`: the types that handlers use; `shard`: their work on the shard; `reports`: their
//!   questions to other brokers.
//! - `api`: the handlers, one module for each page; `assets`: the page's files in `web/`.

mod api;
mod assets;
mod auth;
mod http;
mod reports;
mod service;
mod shard;

pub use service::Console;
