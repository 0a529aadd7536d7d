//! What brokers for tests have in common, whether they are embedded or run as `ailurus start
//! --ephemeral`: they are small, and start quickly.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::shard::status::Presence;
use ailurus_cluster::{ClusterShard, Peering};
use ailurus_model::NodeId;

use crate::options::BrokerOptions;

/// The pause between two attempts of a start. All brokers start at the same moment and on the same
/// machine, and founding a cluster takes several attempts in a row.
const RETRY_PAUSE: Duration = Duration::from_millis(2);

/// The differences from `--mode dev`, with which many brokers fit on one machine.
pub const DEFAULTS: [(&str, &str); 7] = [
    ("listeners", "PLAINTEXT://127.0.0.1:0"),
    ("shards", "1"),
    ("shard.pin", "false"),
    ("memory.bytes", "256MiB"),
    // The first election and the first commits of a cluster each wait for a heartbeat.
    ("raft.heartbeat.interval.ms", "20"),
    ("journal.file.bytes", "4MiB"),
    ("storage.min.free.bytes", "16MiB"),
];

/// Shortens the waits of a broker whose ports are new, and whose seeds are on the same machine.
pub fn shorten_waits(options: &mut BrokerOptions) {
    let shorten = |peering: &mut Peering| {
        // No cluster can expect a broker at a new port.
        peering.invitation_wait = Duration::ZERO;
        peering.retry_pause = RETRY_PAUSE;
    };
    options.adjust = Arc::new(move |options| options.peering.iter_mut().for_each(shorten));
}

/// Waits until the first response to a client would name all of the `brokers`.
pub async fn until_serving(cluster: Rc<ClusterShard>, brokers: &[i32]) {
    let serves = |id: &i32| {
        let status = cluster.broker_status(NodeId(*id));
        cluster.state().broker(NodeId(*id)).is_some_and(|broker| !broker.endpoints.is_empty())
            && status.is_some_and(|status| matches!(status.presence, Presence::Serving | Presence::DiskFull))
    };
    cluster.changed().until(|| brokers.iter().all(serves).then_some(())).await;
}
