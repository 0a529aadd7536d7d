//! Sends anonymous invitations to the addresses of unreachable brokers.
//!
//! The process there may have an empty data directory and no seeds, and must join this cluster
//! instead of founding another one. Or the process may refuse this broker, because the cluster has
//! replaced it while it was cut off.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::{self as rt, TaskClass};

use super::gateway::{CONNECT_PAUSE_MAX, Gateway, PROBE_TIME_MAX};
use super::messages::{PeerRequest, ProbeResponse, Standing, call};
use crate::metadata::brokers::Address;
use crate::node::identity::Identity;
use crate::shard::view::View;

/// Maximum time until a new process at the address of an unreachable broker is invited. It allows
/// for one retransmission of a SYN.
pub const INVITATION_TIME_MAX: Duration = Duration::from_millis(1500);

/// Visits all unreachable brokers again and again. Runs until the future is dropped.
pub(crate) async fn invite_missing(gateway: Rc<Gateway>, view: Rc<View>) {
    let mut visits: BTreeMap<(NodeId, Address), rt::Task<()>> = BTreeMap::new();
    loop {
        let changed = view.changed().notified();
        let with_address = |broker| Some((broker, gateway.addresses.get(broker)?.address));
        let missing: Vec<_> = view.unreachable().into_iter().filter_map(with_address).collect();
        visits.retain(|visited, _| missing.contains(visited));
        for (broker, address) in missing {
            let entry = visits.entry((broker, address.clone()));
            entry.or_insert_with(|| rt::spawn(TaskClass::Cluster, invite(gateway.clone(), broker, address)));
        }
        changed.await;
    }
}

/// Probes the other brokers while no controller is known, and exits if they report that this broker
/// was decommissioned or replaced. Runs until the future is dropped.
pub(crate) async fn check_membership(gateway: Rc<Gateway>, view: Rc<View>) {
    loop {
        view.changed().until(|| (view.controller().is_none() && view.has_peers()).then_some(())).await;
        rt::sleep_coarse(PROBE_TIME_MAX).await;
        for other in gateway.addresses.all().iter().filter(|it| it.broker != view.node() && view.controller().is_none())
        {
            if let Ok(profile) = call(&gateway.addresses.peer(other.broker), &PeerRequest::Probe, PROBE_TIME_MAX).await
                && let Some(services) = gateway.services()
            {
                exit_if_replaced(&services.identity, &profile);
            }
        }
    }
}

async fn invite(gateway: Rc<Gateway>, broker: NodeId, address: Address) {
    let peer = gateway.visit(&address);
    loop {
        let seeds = gateway.addresses.all().into_iter().map(|known| known.address).collect();
        if let Ok(profile) = call(&peer, &PeerRequest::Invite { broker, seeds }, PROBE_TIME_MAX).await
            && let Some(services) = gateway.services()
        {
            exit_if_replaced(&services.identity, &profile);
        }
        rt::sleep(CONNECT_PAUSE_MAX).await;
    }
}

/// Exits if this broker was replaced or decommissioned. Otherwise it would serve an old state, and
/// acknowledge writes to unreplicated partitions that the cluster no longer reads.
fn exit_if_replaced(own: &Identity, profile: &ProbeResponse) {
    if let Standing::Member(member) = &profile.standing
        && let Some(reason) = member.objection(own)
    {
        tracing::error!("{reason}");
        rt::fatal(if member.removed.contains(&own.directory) { rt::Fatal::Decommissioned } else { rt::Fatal::Config });
    }
}
