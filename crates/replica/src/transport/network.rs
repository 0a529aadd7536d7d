//! The way from the replicas of one shard to those of other brokers.

use ailurus_model::{NodeId, ShardId};
use ailurus_rpc::{CallError, Content, Received};
use ailurus_rt::LocalBoxFuture;

/// A shard of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ShardAddress {
    /// The broker.
    pub node: NodeId,
    /// The shard.
    pub shard: ShardId,
}

/// Carries bytes to the replicas of other brokers. The broker uses [`crate::RpcNetwork`]; tests
/// also carry messages by hand.
pub trait ReplicaNetwork {
    /// Sends a message for [`crate::ReplicaHost::receive`]. The future is ready when the next
    /// message may be sent. Messages may be lost, repeated and reordered.
    fn send(&self, to: ShardAddress, message: Content) -> LocalBoxFuture<()>;

    /// Sends a request for [`crate::ReplicaHost::serve`], and waits a limited time for its
    /// response.
    fn call(
        &self,
        to: ShardAddress,
        request: Content,
        response_bytes_max: u32,
    ) -> LocalBoxFuture<Result<Received, CallError>>;
}

/// The network of a broker that has no connections to other brokers.
pub(crate) struct IsolatedNetwork;

impl ReplicaNetwork for IsolatedNetwork {
    fn send(&self, _: ShardAddress, _: Content) -> LocalBoxFuture<()> {
        Box::pin(async {})
    }

    fn call(&self, _: ShardAddress, _: Content, _: u32) -> LocalBoxFuture<Result<Received, CallError>> {
        Box::pin(async { Err(CallError::Unconnected("this broker is not part of a cluster".to_owned())) })
    }
}
