//! Connects the HTTP servers, which have their own threads, with the shards.
//!
//! Reading order: `server` starts and stops the admin server, and `rest` the listeners of the
//! registry and the proxy; `ports` binds their addresses. `gather` asks the shards from the admin
//! thread, `probes` answers the health checks, and `guard` checks credentials. `spans` sends
//! slow requests to another server. `absent` replaces the parts that the features of a build leave
//! out.

#[cfg(not(all(feature = "console", feature = "rest")))]
mod absent;
#[cfg(feature = "monitoring")]
pub(crate) mod gather;
#[cfg(feature = "monitoring")]
pub(crate) mod guard;
#[cfg(feature = "monitoring")]
mod ports;
#[cfg(feature = "monitoring")]
pub(crate) mod probes;
#[cfg(feature = "rest")]
mod rest;
#[cfg(feature = "monitoring")]
mod server;
#[cfg(feature = "monitoring")]
mod spans;

#[cfg(not(feature = "console"))]
pub(crate) use absent::console::NoConsole as Console;
#[cfg(not(feature = "rest"))]
pub(crate) use absent::rest::NoRestListeners as RestListeners;
#[cfg(not(feature = "monitoring"))]
pub(crate) use absent::server::{NoAdminServer as AdminServer, download};
#[cfg(not(feature = "monitoring"))]
pub(crate) use absent::spans::NoSpanExport as SpanExport;
#[cfg(feature = "console")]
pub(crate) use ailurus_console::Console;
#[cfg(feature = "rest")]
pub(crate) use rest::RestListeners;
#[cfg(feature = "monitoring")]
pub(crate) use server::{AdminServer, download};
#[cfg(feature = "monitoring")]
pub(crate) use spans::SpanExport;
