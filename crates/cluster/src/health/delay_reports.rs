//! Tells the other brokers of the steady delays that this one observes, so that each broker can
//! name them without asking. A broker without such delays sends nothing.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::{self as rt, Lane};

use crate::health::delays::DelayReport;
use crate::peers::messages::{PeerRequest, call};
use crate::shard::ClusterShard;

/// The interval at which the shards are asked, and at which a report is repeated.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Reports the delays of this broker until the task is dropped. Must run on shard 0.
pub(crate) async fn run(cluster: Rc<ClusterShard>) {
    let (mut has_reported, mut calls) = (false, Vec::new());
    while cluster.settings().slow_request_enable {
        rt::sleep_coarse(REPORT_INTERVAL).await;
        calls.clear();
        let report = DelayReport::of_broker(cluster.sharded().map(Lane::Cluster, of_shard).await);
        // An empty report is sent once, to withdraw the previous one.
        if std::mem::replace(&mut has_reported, !report.is_empty()) || has_reported {
            for peer in cluster.reachable_peers().into_values() {
                let request = PeerRequest::Delays(cluster.node(), report.clone());
                // A report that is lost is repeated or expires. Older releases get none.
                let send = async move { _ = call::<bool>(&peer, &request, REPORT_INTERVAL).await };
                calls.push(rt::spawn(rt::TaskClass::Cluster, send));
            }
            accept(&cluster, cluster.node(), report);
        }
    }
}

fn of_shard(cluster: &Rc<ClusterShard>) -> DelayReport {
    let (now, mut followers) = (rt::now(), cluster.follower_delays());
    let threshold = Duration::from_millis(cluster.settings().slow_request_threshold_ms as u64);
    followers.expire(now);
    DelayReport::of_shard(now, threshold, &cluster.storage().commit_times(), &followers)
}

/// Keeps the report of `broker`. Returns whether the broker is known. Must be called on shard 0.
pub(crate) fn accept(cluster: &ClusterShard, broker: NodeId, report: DelayReport) -> bool {
    let is_known = cluster.state().broker(broker).is_some();
    if is_known {
        cluster.known_delays().insert(rt::now(), broker, report);
    }
    is_known
}
