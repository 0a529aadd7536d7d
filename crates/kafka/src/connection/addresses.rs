//! Counts the connections of each client address and enforces `max.connections.per.ip`.
//!
//! The connections of an address are counted on one shard, chosen by the address, so that two
//! shards cannot take the last place at the same time. A connection above the limit is never
//! counted, so it takes no place while it is being closed.

use std::cell::RefCell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::ShardId;
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;

/// The number of connections of each address that this shard counts.
#[derive(Default)]
pub(crate) struct AddressCounts {
    connections: RefCell<HashMap<IpAddr, usize>>,
}

/// One counted connection. Dropping this value frees its place.
pub(crate) struct AddressPlace {
    counts: Rc<AddressCounts>,
    address: IpAddr,
}

impl AddressCounts {
    /// Counts a connection from `address`. Returns `None` if there are already `most` connections.
    pub(crate) fn take_place(self: &Rc<Self>, address: IpAddr, most: usize) -> Option<AddressPlace> {
        let mut connections = self.connections.borrow_mut();
        let count = connections.get(&address).copied().unwrap_or(0);
        (count < most).then(|| {
            connections.insert(address, count + 1);
            AddressPlace { counts: self.clone(), address }
        })
    }
}

impl Drop for AddressPlace {
    fn drop(&mut self) {
        let mut connections = self.counts.connections.borrow_mut();
        let count = connections.get_mut(&self.address).expect("the connection was counted");
        *count -= 1;
        if *count == 0 {
            connections.remove(&self.address);
        }
    }
}

/// Returns the shard that counts the connections from `address`.
pub(crate) fn owner(address: IpAddr) -> ShardId {
    // All shards must get the same result. The hasher of the maps cannot be used, because its seed
    // differs between shards.
    let mut hasher = DefaultHasher::new();
    address.hash(&mut hasher);
    ShardId((hasher.finish() % u64::from(rt::shard_count())) as u16)
}

/// Returns the maximum number of connections from `address`.
pub(crate) fn connections_max(settings: &BrokerConfig, address: IpAddr) -> usize {
    let own = settings.max_connections_per_ip_overrides.iter().find(|limit| limit.address == address);
    own.map_or(settings.max_connections_per_ip as usize, |limit| limit.connections_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_accepted_connections_count_until_they_are_dropped() {
        let counts = Rc::new(AddressCounts::default());
        let [one, other] = [[127, 0, 0, 1], [127, 0, 0, 2]].map(IpAddr::from);
        let held: Vec<_> = (0..2).filter_map(|_| counts.take_place(one, 2)).collect();
        assert_eq!(held.len(), 2);
        assert!((0..5).all(|_| counts.take_place(one, 2).is_none()));
        assert!(counts.take_place(other, 2).is_some(), "each address has its own limit");
        assert!(counts.take_place(one, 3).is_some(), "the limit was raised");
        drop(held);
        assert!(counts.take_place(one, 1).is_some());
        assert!(counts.connections.borrow().is_empty(), "an address without connections takes no memory");
    }
}
