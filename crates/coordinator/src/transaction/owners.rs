//! Decides which producer ids have owners. [`ailurus_partition::producers::ids`] has their layout.

use std::hash::Hasher;

use ailurus_cluster::ClusterShard;
use ailurus_model::FormatLevel;
use ailurus_partition::producers::ids::{ProducerOwner, SERIAL_END};
use ailurus_security::Principal;
use siphasher::sip::SipHasher24;

/// Number of serial numbers that are protected before they are given out, so that no client writes
/// with the id of a future producer. It exceeds the numbers that a restore or a rescue skips.
const SERIALS_AHEAD: i64 = 1 << 33;

/// Returns whether new producer ids get owners. Below the third level, the HTTP proxy of another
/// broker may share its ids between principals.
pub(super) fn assigns_owners(cluster: &ClusterShard) -> bool {
    cluster.authorizer().is_some() && cluster.state().format_level() >= FormatLevel::THIRD
}

/// Returns the id of a new idempotent producer. That of an anonymous client has no owner, because
/// the client gets a principal when its listener begins to ask for certificates.
pub(super) fn idempotent_id(cluster: &ClusterShard, principal: &Principal, serial: i64) -> i64 {
    let is_bound = assigns_owners(cluster) && cluster.settings().producer_id_principal_binding_enable;
    if is_bound && !principal.is_anonymous() { producer_id_of(principal, serial) } else { serial }
}

/// Returns the id with this serial number that belongs to `principal`.
///
/// The tag covers the serial number, so no two principals have the same tag for all their ids. It
/// needs no secret: a client cannot choose the principal with which the broker computes it.
pub fn producer_id_of(principal: &Principal, serial: i64) -> i64 {
    let mut hasher = SipHasher24::new();
    hasher.write(&serial.to_le_bytes());
    hasher.write(principal.as_str().as_bytes());
    ProducerOwner::Principal(hasher.finish() as u16).id(serial)
}

/// Returns whether the cluster has given out this serial number to an owner, or may soon do so.
/// Other ids in the ranges of owners were invented by clients.
pub fn is_protected_serial(cluster: &ClusterShard, serial: i64) -> bool {
    let next = cluster.state().next_producer_id();
    next < SERIAL_END && serial < next + SERIALS_AHEAD
}
