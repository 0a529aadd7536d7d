//! The private facts that the tests of whole brokers need. Only the feature `testing` builds it.

use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_settings::SubscriptionConfig;
use bytes::Bytes;

use crate::connection::client_context::ClientContext;
use crate::in_process::answer_for;
use crate::listener::{ClientListener, HttpListener};
use crate::shard::KafkaShard;
use crate::telemetry::effective::EffectiveSubscription;
use crate::telemetry::{Report, Unreadable, otlp};

/// The number of requests after which the shard of a connection is reviewed.
pub const REVIEW_REQUESTS: u32 = crate::connection::affinity::REVIEW_REQUESTS;
/// The number of outstanding responses at which a connection is not read.
pub const REPLIES_MAX: usize = crate::connection::REPLIES_MAX;
/// The longest time that the call of a fetch to another shard lasts between two fetches.
pub const UNUSED_MAX: Duration = crate::api::fetch::lasting::UNUSED_MAX;
/// The shortest time for which the watchlists of an unused fetch session are kept.
pub const WATCHER_KEPT: Duration = crate::api::fetch::watcher::WATCHER_KEPT;
/// The number of batches that do not fit, after which a small fetch response ends.
pub const MISFITS_MAX: u32 = crate::api::fetch::owner::MISFITS_MAX;

/// A client that has a principal without authenticating, and calls handlers without a socket.
#[derive(Clone)]
pub struct InProcessClient(Rc<ClientContext>);

impl InProcessClient {
    /// Creates a client on the loopback address.
    pub fn new(principal: Principal) -> Self {
        let client = ClientContext::new((Ipv4Addr::LOCALHOST, 0).into(), rt::now(), ClientListener::plaintext().into());
        client.set_principal(principal);
        InProcessClient(Rc::new(client))
    }

    /// Creates a caller of an HTTP listener.
    pub fn relayed(principal: Principal, by: HttpListener) -> Self {
        let address = (Ipv4Addr::LOCALHOST, 0).into();
        InProcessClient(Rc::new(ClientContext::relayed(address, principal, by, ClientListener::plaintext().into())))
    }

    /// Returns the principal as ACLs name it.
    pub fn principal(&self) -> String {
        self.0.principal().to_string()
    }

    /// See [`crate::in_process::answer`].
    pub async fn answer(&self, shard: Rc<KafkaShard>, frame: Bytes) -> Option<Vec<Bytes>> {
        answer_for(self.0.clone(), shard, frame).await
    }
}

/// Returns the numbers of the fetches that wait at a shard, in any order.
pub fn waiting_fetches(shard: &KafkaShard) -> Vec<u64> {
    shard.waits().numbers()
}

/// Returns for each watchlist at a shard the number of partitions that fetches do not visit.
pub fn quiet_partitions(shard: &KafkaShard) -> Vec<usize> {
    shard.watchlists().quiet_counts()
}

/// Closes all connections of a shard, as the sweeper does with those of clients that are gone.
pub fn close_connections(shard: &KafkaShard) {
    shard.connections().open().iter().for_each(|client| client.shut_down());
}

/// Returns the memory from which small requests are decoded.
pub fn memory_for_decoding(shard: &KafkaShard) -> Rc<rt::Memory> {
    shard.admission().for_decoded(0).clone()
}

/// Returns the memory for the data that waiting requests keep.
pub fn memory_for_waits(shard: &KafkaShard) -> Rc<rt::Memory> {
    shard.admission().for_waits().clone()
}

/// Returns the free bytes of each part of the memory for requests, with the name of its purpose.
pub fn free_memory(shard: &KafkaShard) -> Vec<(&'static str, u64)> {
    shard.admission().free().into()
}

/// Decodes the metrics that a client pushes, under a subscription to all metrics.
pub fn decode_metrics(instance: u128, client_id: &str, data: &[u8]) -> Result<Report, Unreadable> {
    let all = SubscriptionConfig { metrics: vec!["*".into()], interval_ms: 100, conditions: vec![] };
    let mut report = Report::new(instance, client_id.into());
    otlp::decode(data, &EffectiveSubscription::of(&[&all]), &mut report).map(|()| report)
}
