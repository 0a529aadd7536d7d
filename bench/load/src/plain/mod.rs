//! Loads over plain sockets, for which the client needs almost no CPU time of its own.
//!
//! librdkafka only finds the leaders. Each connection then has one thread and a fixed set of
//! partitions. Nothing is retried, and a change of leader is not followed.
//!
//! Reading order: [`routes`] (the partitions of each connection), [`protocol`] (requests and
//! responses), [`connection`], [`flood`] (writes), [`scan`] (reads).

mod connection;
pub(crate) mod flood;
mod protocol;
mod routes;
pub(crate) mod scan;
