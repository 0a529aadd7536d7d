//! The requests about the object store that brokers send to each other.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::TopicIdPartition;
use ailurus_rpc::{CallError, Content, Peer};
use ailurus_rt as rt;
use serde::de::DeserializeOwned;

use crate::peers::messages::{self, PeerRequest};

/// Answers the requests of other brokers on shard 0, each with an [encoded](super::encode) value.
pub type StoreServer = Rc<dyn Fn(StoreQuery) -> rt::LocalBoxFuture<Content>>;

/// A request about the store. It travels as the `PeerRequest` of the same name, which describes the
/// response.
pub enum StoreQuery {
    /// Asks which objects the broker's leaders need.
    NeededObjects {
        /// The partitions whose leaders are asked.
        partitions: Vec<TopicIdPartition>,
        /// The names of the objects.
        names: Vec<String>,
    },
    /// Asks for the tiers of those partitions that the broker leads.
    Tiers(Vec<TopicIdPartition>),
    /// Asks for the damaged objects that the broker's leaders know.
    StoreDamage,
    /// Asks why the broker leaves the store or some objects alone.
    StoreConcerns,
    /// Asks how far the lists of those partitions have come that the broker leads.
    Lists(Vec<TopicIdPartition>),
}

/// Sends a request, and waits at most `time_max` for its response.
///
/// # Errors
/// [`CallError`].
pub async fn call<T: DeserializeOwned>(peer: &Peer, request: StoreQuery, time_max: Duration) -> Result<T, CallError> {
    let request = match request {
        StoreQuery::NeededObjects { partitions, names } => PeerRequest::NeededObjects { partitions, names },
        StoreQuery::Tiers(partitions) => PeerRequest::Tiers(partitions),
        StoreQuery::StoreDamage => PeerRequest::StoreDamage,
        StoreQuery::StoreConcerns => PeerRequest::StoreConcerns,
        StoreQuery::Lists(partitions) => PeerRequest::Lists(partitions),
    };
    messages::call(peer, &request, time_max).await
}

/// Returns a received request, if it is about the store.
pub(crate) fn received(request: PeerRequest) -> Option<StoreQuery> {
    Some(match request {
        PeerRequest::NeededObjects { partitions, names } => StoreQuery::NeededObjects { partitions, names },
        PeerRequest::Tiers(partitions) => StoreQuery::Tiers(partitions),
        PeerRequest::StoreDamage => StoreQuery::StoreDamage,
        PeerRequest::StoreConcerns => StoreQuery::StoreConcerns,
        PeerRequest::Lists(partitions) => StoreQuery::Lists(partitions),
        _ => return None,
    })
}
