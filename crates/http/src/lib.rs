//! What the HTTP servers have in common: the admin server, the console, and the listeners of the
//! schema registry and the proxy. Each runs on a thread beside the shards.
//!
//! Invariants:
//! - Only [`HttpGate`] decides from a request's head whether its caller is anonymous, and which
//!   credentials count. The decision is pure, and the servers differ only in its data.
//! - A client that leaves frees neither its place on the shard nor the turn of its address, so it
//!   cannot queue more work or guess passwords faster.
//!
//! Routes, rights and the form of errors belong to the servers.
//!
//! | module | concern |
//! |---|---|
//! | `thread` | the thread that accepts connections, and their TLS |
//! | `connections` | the limit of connections, and the client of each |
//! | `place` | the activity of one connection, and the request that it make room |
//! | `forwarded` | the URL that a client has used in front of a reverse proxy |
//! | `gate` | the decision about a caller |
//! | `calls` | work on the first shard, and the check of credentials there |
//! | `application` | a server that answers at the port of another |

mod application;
mod calls;
mod connections;
mod forwarded;
mod gate;
mod place;
mod thread;

pub use application::{Application, Responding};
pub use calls::{CallFailure, CallTarget, FAILURE_DELAY, ShardCalls};
pub use connections::HttpPeer;
pub use forwarded::outer_url;
pub use gate::{Anonymous, HttpGate, HttpRefusal, PresentedIdentity};
pub use place::ConnectionPlace;
pub use thread::{AcceptedStream, Bound, Converse, HttpPort, HttpThread, ThreadStop, linger, open_stream};
