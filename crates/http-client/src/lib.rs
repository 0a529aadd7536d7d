//! The program's only HTTP client. It speaks HTTP/1.1, with or without TLS, on threads beside the
//! shards. Redirects and proxies are not supported.
//!
//! Invariants:
//! - A connection is either idle or owned by one request. Dropping a request closes its connection.
//! - The certificate of every server is verified, unless the caller brings its own configuration.
//!
//! | module | concern |
//! |---|---|
//! | `connection` | one connection, opened by the caller's [`ConnectRules`] |
//! | `progress` | time limits that begin again whenever a byte passes |
//! | `trust` | the certificates that are accepted |
//! | `pool` | idle connections |
//! | `document` | small documents, for key sets, spans and the command line |
//! | `agent` | requests side by side, for Iceberg catalogs |
//! | `issuer` | requests for tokens |
//! | `headers` | headers from a setting |

mod agent;
mod connection;
mod document;
mod headers;
mod issuer;
mod pool;
mod progress;
mod trust;

pub use agent::HttpAgent;
pub use connection::{ConnectRules, HttpConnection, HttpOrigin};
pub use document::{Document, Get, GetError, HttpSession, download};
pub use headers::SessionHeaders;
pub use issuer::ask_issuer;
pub use pool::HttpPool;
pub use progress::{AnyCause, ByteCounter};
pub use trust::store_tls;
