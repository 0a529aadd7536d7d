//! HTTP as all listeners speak it, on their thread.
//!
//! `connection` takes each request through `caller` to its API. `body` reads its body,
//! `media` has the media types, and `response` the responses. `deadline` ends connections that do
//! not read, and `counts` has the numbers for metrics. `readers` adapts the catalog's logins.

pub(crate) mod body;
pub(crate) mod caller;
pub(crate) mod connection;
pub(crate) mod counts;
mod deadline;
pub(crate) mod media;
mod readers;
pub(crate) mod response;
