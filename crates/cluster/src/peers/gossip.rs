//! Each broker asks each other broker for the status of its replicas, in a long poll.
//!
//! The controller is not involved, so clients learn of new leaders even while there is no
//! controller. The responses also show which brokers are reachable.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rpc::{CallError, Peer};
use ailurus_rt::{self as rt, Lane, Sharded, TaskClass};

use super::addresses::Addresses;
use super::messages::{ITEMS_MAX, Request, StatusMark, StatusUpdate, call};
use crate::status::{Presence, Report};
use crate::view::View;

/// Time after which a request is answered although there is no news.
const POLL_TIME: Duration = Duration::from_secs(1);
/// A broker that does not answer within this time is unreachable.
const ANSWER_TIME_MAX: Duration = Duration::from_millis(2500);
/// The pause after a response, in which further news accumulate.
const PAUSE: Duration = Duration::from_millis(5);
/// The pause after a request has failed.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Returns this broker's news since `known`. Waits for a while if there is none.
pub(crate) async fn answer(view: &View, process: u64, known: Option<StatusMark>) -> StatusUpdate {
    let mark =
        || StatusMark { process, version: view.statuses().version_of(view.node()), presence: view.own_presence() };
    let _no_news = rt::timeout(POLL_TIME, view.changed().until(|| (Some(mark()) != known).then_some(()))).await;
    let since = known.filter(|known| known.process == process).map_or(0, |known| known.version);
    let (reports, version) = view.statuses().reports_since(view.node(), since, ITEMS_MAX);
    StatusUpdate { mark: StatusMark { version, ..mark() }, reports }
}

/// Collects the status of all other brokers for all shards. Runs until the future is dropped.
pub(crate) async fn collect(views: Sharded<View>, addresses: &Addresses) {
    let (view, mut tasks) = (views.local(), BTreeMap::new());
    loop {
        let is_new = |broker: &NodeId| *broker != view.node() && !tasks.contains_key(broker);
        let new = || {
            view.state().brokers().filter(|broker| broker.address.is_some()).map(|broker| broker.broker).find(is_new)
        };
        let broker = view.changed().until(new).await;
        tasks.insert(broker, rt::spawn(TaskClass::Cluster, poll(views, broker, addresses.peer(broker))));
    }
}

async fn poll(views: Sharded<View>, broker: NodeId, peer: Rc<Peer>) {
    let (mut known, mut told) = (None::<StatusMark>, None);
    loop {
        let (presence, mark, reports) = match call(&peer, &Request::Status(known), ANSWER_TIME_MAX).await {
            Ok(StatusUpdate { mark, reports }) => (mark.presence, Some(mark), reports),
            Err(CallError::Unserved) => (Presence::Starting, None, Vec::new()),
            Err(_) => (Presence::Unreachable, None, Vec::new()),
        };
        let is_outdated = known.is_some_and(|known| mark.is_none_or(|mark| mark.process != known.process));
        if told != Some(presence) || is_outdated || !reports.is_empty() {
            log_change(broker, told, presence);
            let reports: Arc<[Report]> = reports.into();
            views.map(Lane::Cluster, move |view| view.note_broker(broker, presence, is_outdated, &reports)).await;
        }
        (known, told) = (mark, Some(presence));
        rt::sleep(if mark.is_some() { PAUSE } else { RETRY_AFTER }).await;
    }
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
