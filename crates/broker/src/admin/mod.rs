//! Connects the HTTP servers, which have their own threads, with the shards.
//!
//! Reading order: `server` starts and stops the admin server, and `rest` the listeners of the
//! registry and the proxy; `ports` binds their addresses. `gather` asks the shards from the admin
//! thread, `probes` answers the health checks, and `guard` checks credentials. `absent` replaces
//! all of them in a build without the feature `admin`, which then needs neither tokio nor hyper.

#[cfg(not(feature = "admin"))]
mod absent;
#[cfg(feature = "admin")]
pub(crate) mod gather;
#[cfg(feature = "admin")]
pub(crate) mod guard;
#[cfg(feature = "admin")]
mod ports;
#[cfg(feature = "admin")]
pub(crate) mod probes;
#[cfg(feature = "admin")]
mod rest;
#[cfg(feature = "admin")]
mod server;

#[cfg(not(feature = "admin"))]
pub(crate) use absent::{
    NoAdminServer as AdminServer, NoConsole as Console, NoRestListeners as RestListeners, download,
};
#[cfg(feature = "admin")]
pub(crate) use {
    ailurus_console::Console,
    rest::RestListeners,
    server::{AdminServer, download},
};
