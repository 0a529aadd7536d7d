//! Carries memos and requests between the replicas of this shard and those of other brokers.
//!
//! `network` is the interface to other brokers, `links` collects the memos for each of their
//! shards, `pulses` replaces the heartbeats of quiescent logs, `bundles` joins the pulses of all
//! shards, `absent` has the members that do not answer, and `rpc` is the network of a real broker.

pub(crate) mod absent;
pub(crate) mod bundles;
pub(crate) mod links;
pub(crate) mod network;
pub(crate) mod pulses;
pub(crate) mod rpc;
