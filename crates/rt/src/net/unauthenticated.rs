//! A limit for connections that are not authenticated yet.
//!
//! Anybody can open such connections, so their number is limited. A new one is never refused,
//! because a client that holds all places would then keep all others out. It displaces the oldest
//! connection of the source that has the most. So a source loses its own connections first.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::rc::Rc;

use crate::task::gate::StopRequest;

/// The connections that are not authenticated yet.
#[derive(Default)]
pub struct Unauthenticated {
    /// The connections of each source, by ascending ticket. No source is without connections.
    sources: RefCell<BTreeMap<IpAddr, BTreeMap<u64, StopRequest>>>,
    count: Cell<usize>,
    next_ticket: Cell<u64>,
}

/// One counted connection. Dropping this value frees its place.
pub struct Newcomer {
    all: Rc<Unauthenticated>,
    source: IpAddr,
    ticket: u64,
}

impl Unauthenticated {
    /// Counts a connection from `address`, and displaces others until there are at most `most`.
    /// `end` is requested when the connection is displaced itself.
    pub fn enter(self: &Rc<Self>, address: IpAddr, end: StopRequest, most: usize) -> Newcomer {
        let (source, ticket) = (source_of(address), self.next_ticket.get());
        self.next_ticket.set(ticket + 1);
        self.sources.borrow_mut().entry(source).or_default().insert(ticket, end);
        self.count.set(self.count.get() + 1);
        while self.count.get() > most.max(1) {
            self.displace_one();
        }
        Newcomer { all: self.clone(), source, ticket }
    }

    /// Returns the number of connections.
    pub fn count(&self) -> usize {
        self.count.get()
    }

    fn displace_one(&self) {
        let oldest = |(source, connections): (&IpAddr, &BTreeMap<u64, StopRequest>)| {
            Some((connections.len(), std::cmp::Reverse(*connections.first_key_value()?.0), *source))
        };
        let victim = self.sources.borrow().iter().filter_map(oldest).max();
        let (_, ticket, source) = victim.expect("there are connections");
        self.remove(source, ticket.0).expect("the connection was just found").request();
    }

    fn remove(&self, source: IpAddr, ticket: u64) -> Option<StopRequest> {
        let mut sources = self.sources.borrow_mut();
        let connections = sources.get_mut(&source)?;
        let end = connections.remove(&ticket)?;
        if connections.is_empty() {
            sources.remove(&source);
        }
        self.count.set(self.count.get() - 1);
        Some(end)
    }
}

impl Newcomer {
    /// Frees the place. Returns false if the connection was displaced before.
    pub fn leave(self) -> bool {
        self.all.remove(self.source, self.ticket).is_some()
    }
}

impl Drop for Newcomer {
    fn drop(&mut self) {
        self.all.remove(self.source, self.ticket);
    }
}

/// Returns the source that an address belongs to. A machine with IPv6 can choose the second half
/// of its address freely.
fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets connections from these addresses enter. Returns the positions of the displaced ones.
    fn displaced(most: usize, addresses: &[&str]) -> Vec<usize> {
        let all = Rc::new(Unauthenticated::default());
        let enter = |address: &&str| all.enter(address.parse().unwrap(), StopRequest::new(), most);
        let newcomers: Vec<Newcomer> = addresses.iter().map(enter).collect();
        assert_eq!(all.count(), most.min(addresses.len()));
        let displaced = (0..).zip(newcomers).filter_map(|(place, it)| (!it.leave()).then_some(place)).collect();
        assert!(all.count() == 0 && all.sources.borrow().is_empty());
        displaced
    }

    #[test]
    fn the_source_with_the_most_connections_loses_its_oldest() {
        let (a, b, c) = ("10.0.0.1", "10.0.0.2", "10.0.0.3");
        assert_eq!(displaced(3, &[a, b, b]), [0; 0]);
        assert_eq!(displaced(3, &[a, b, b, b, b, b]), [1, 2, 3]);
        assert_eq!(displaced(3, &[b, b, b, a, c]), [0, 1]);
        assert_eq!(displaced(2, &[b, c, a]), [0], "among equal sources, the oldest connection goes");
        assert_eq!(displaced(3, &["1::1", "2::1", "2::2", "2::3", "2::4"]), [1, 2], "a /64 is one source");
    }
}
