//! Each broker asks each other broker for the status of its replicas, in a long poll.
//!
//! The controller is not involved, so clients learn of new leaders even while there is no
//! controller. The responses also show which brokers are reachable. If only the network between two
//! brokers fails, a third one forwards their requests.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rpc::CallError;
use ailurus_rt::{self as rt, Lane, Sharded, TaskClass};

use super::addresses::Addresses;
use super::messages::{ITEMS_MAX, PeerRequest, StatusMark, StatusUpdate, call};
use crate::shard::status::{OwnerReport, Presence};
use crate::shard::view::View;

/// Time after which a request is answered although there is no news.
const POLL_TIME: Duration = Duration::from_secs(1);
/// A broker that does not answer within this time is unreachable.
const ANSWER_TIME_MAX: Duration = Duration::from_millis(2500);
/// The pause after a response, in which further news accumulate.
const PAUSE: Duration = Duration::from_millis(5);
/// The pause after a request has failed.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Returns the changes of this broker's status since `known`. Waits for a while if there are none.
pub(crate) async fn answer(view: &View, process: u64, known: Option<StatusMark>) -> StatusUpdate {
    let mark =
        || StatusMark { process, version: view.statuses().version_of(view.node()), presence: view.own_presence() };
    let _no_news = rt::timeout(POLL_TIME, view.changed().until(|| (Some(mark()) != known).then_some(()))).await;
    let since = known.filter(|known| known.process == process).map_or(0, |known| known.version);
    let (reports, version) = view.statuses().reports_since(view.node(), since, ITEMS_MAX);
    StatusUpdate { mark: StatusMark { version, ..mark() }, reports }
}

/// Asks `broker` on behalf of another one, if there is a connection to it.
pub(crate) async fn ask_for_other(
    addresses: &Addresses,
    broker: NodeId,
    known: Option<StatusMark>,
) -> Option<StatusUpdate> {
    addresses.peer(addresses.get(broker)?.broker).connection()?;
    ask(addresses, broker, None, known).await.ok()
}

/// Collects the status of all other brokers for all shards. Runs until the future is dropped.
pub(crate) async fn collect(views: Sharded<View>, addresses: Rc<Addresses>) {
    let (view, mut tasks) = (views.local(), BTreeMap::new());
    loop {
        let changed = view.changed().notified();
        tasks.retain(|broker, _| view.state().broker(*broker).is_some());
        for other in view.state().brokers().filter(|it| it.address.is_some() && it.broker != view.node()) {
            tasks
                .entry(other.broker)
                .or_insert_with(|| rt::spawn(TaskClass::Cluster, poll(views, other.broker, addresses.clone())));
        }
        changed.await;
    }
}

/// Asks `broker` for the changes of its status, or lets `intermediary` ask it.
async fn ask(
    addresses: &Addresses,
    broker: NodeId,
    intermediary: Option<NodeId>,
    known: Option<StatusMark>,
) -> Result<StatusUpdate, CallError> {
    let Some(intermediary) = intermediary else {
        return call(&addresses.peer(broker), &PeerRequest::Status(known), ANSWER_TIME_MAX).await;
    };
    let update = call(&addresses.peer(intermediary), &PeerRequest::StatusOf(broker, known), ANSWER_TIME_MAX).await;
    update.map_err(|error| CallError::Unconnected(error.to_string()))
}

/// Returns a random other broker that serves clients.
fn any_intermediary(view: &View) -> Option<NodeId> {
    let serves = |broker: &NodeId| *broker != view.node() && view.has_been(*broker, Presence::Serving, Duration::ZERO);
    let intermediaries: Vec<NodeId> = view.state().nodes().filter(serves).collect();
    intermediaries.get(rt::random_below(intermediaries.len().max(1) as u64) as usize).copied()
}

async fn poll(views: Sharded<View>, broker: NodeId, addresses: Rc<Addresses>) {
    let (mut known, mut told, mut intermediary) = (None::<StatusMark>, None, None);
    loop {
        let (presence, mark, reports) = match ask(&addresses, broker, intermediary, known).await {
            Ok(StatusUpdate { mark, reports }) => (mark.presence, Some(mark), reports),
            Err(CallError::Unserved) => (Presence::Starting, None, Vec::new()),
            Err(_) => (Presence::Unreachable, None, Vec::new()),
        };
        let is_outdated = known.is_some_and(|known| mark.is_none_or(|mark| mark.process != known.process));
        if is_outdated {
            addresses.probe(broker);
        }
        if told != Some(presence) || is_outdated || !reports.is_empty() {
            log_change(broker, told, presence);
            let reports: Arc<[OwnerReport]> = reports.into();
            views.map(Lane::Cluster, move |view| view.note_broker(broker, presence, is_outdated, &reports)).await;
        }
        (known, told) = (mark, Some(presence));
        rt::sleep(if mark.is_some() { PAUSE } else { RETRY_AFTER }).await;
        let is_unconnected = addresses.peer(broker).connection().is_none();
        let working_intermediary = intermediary.filter(|_| mark.is_some() && is_unconnected);
        share_intermediary(views, broker, working_intermediary).await;
        // Direct and indirect attempts take turns until one succeeds.
        let needs_intermediary = intermediary.is_none() && is_unconnected && presence == Presence::Unreachable;
        intermediary = if needs_intermediary { any_intermediary(&views.local()) } else { working_intermediary };
    }
}

async fn share_intermediary(views: Sharded<View>, broker: NodeId, intermediary: Option<NodeId>) {
    if views.local().intermediaries().get(&broker) == intermediary.as_ref() {
        return;
    }
    if let Some(intermediary) = intermediary {
        tracing::warn!(%broker, relay = %intermediary, "broker runs, but is only reachable through another one");
    }
    views.map(Lane::Cluster, move |view| view.note_intermediary(broker, intermediary)).await;
}

fn log_change(broker: NodeId, before: Option<Presence>, now: Presence) {
    match (before, now) {
        (Some(before), now) if before == now => {}
        (Some(Presence::Stopping), Presence::Unreachable) => tracing::info!(%broker, "broker has stopped"),
        (_, Presence::Unreachable) => tracing::warn!(%broker, "broker is unreachable"),
        (_, Presence::DiskFull) => tracing::warn!(%broker, "broker has a full disk"),
        (_, Presence::Serving) => tracing::info!(%broker, "broker serves clients"),
        (_, Presence::Starting | Presence::Stopping) => {}
    }
}
