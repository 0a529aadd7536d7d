//! Tells a consumer that has asked the wrong broker which one leads.
//!
//! If a leader moves away and back, librdkafka can keep the partition at the broker in between. It
//! takes this broker for a preferred replica, which neither an error nor metadata makes it leave.
//! A follower of Kafka serves such a consumer. This broker names the leader as the preferred
//! replica, which also works without a replica here.

use ailurus_wire::fetch::{LeaderIdAndEpoch, PartitionData};

use super::item::FetchItem;
use crate::request::RequestContext;
use crate::routing::brokers::Redirects;

/// The first version whose responses name a preferred replica (KIP-392).
const PREFERRED_VERSION_MIN: i16 = 11;

/// The first version whose responses name leaders with their addresses (KIP-951).
const HINTS_VERSION_MIN: i16 = 16;

/// Names the leader in `refusal`, which has the error NOT_LEADER_OR_FOLLOWER, if another broker is
/// known to lead.
#[cold]
pub(super) fn name_leader(
    request: &RequestContext,
    item: &FetchItem,
    redirects: &mut Redirects,
    refusal: &mut PartitionData,
) {
    let Ok(target) = item.target else { return };
    let Some(leader) = request.brokers().leader(target).filter(|it| it.broker != request.cluster().node()) else {
        return;
    };
    if request.version() >= HINTS_VERSION_MIN {
        redirects.add(Some(leader));
        refusal.current_leader = LeaderIdAndEpoch { leader_id: leader.node, leader_epoch: leader.epoch };
    }
    // Any other client must act on the error, because only that makes it learn of the leader.
    let knows_leader = || match item.wanted.partition_fetch.current_leader_epoch {
        // Before version 2.1, librdkafka names no epoch. It reads the metadata after a refusal.
        -1 => request.client().refused_fetches().is_repeated(target, leader.epoch),
        epoch => epoch == leader.epoch,
    };
    if request.version() >= PREFERRED_VERSION_MIN && request.client().is_librdkafka() && knows_leader() {
        refusal.preferred_read_replica = leader.node;
    }
}
