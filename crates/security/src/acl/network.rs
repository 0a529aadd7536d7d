//! The addresses to which an ACL applies.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// A range of addresses with the same first bits. One address is the smallest range.
///
/// An IPv4 client of an IPv6 socket has an IPv4-mapped address. It counts as the IPv4 address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AddressRange {
    first: IpAddr,
    /// The number of last bits in which the addresses differ.
    free_bits: u32,
}

impl AddressRange {
    /// Parses an address, or a range in CIDR notation such as `10.0.0.0/8` (KIP-1276).
    pub fn parse(text: &str) -> Option<AddressRange> {
        let Some((address, fixed_bits)) = text.split_once('/') else {
            // Java appends the interface to a link-local address.
            let address = text.split_once('%').map_or(text, |(address, _)| address);
            return Some(AddressRange::around(address.parse().ok()?, 0));
        };
        let address: IpAddr = address.parse().ok()?;
        let bits = if address.is_ipv4() { Ipv4Addr::BITS } else { Ipv6Addr::BITS };
        let free_bits = bits.checked_sub(fixed_bits.parse().ok()?)?;
        // The length of an IPv4-mapped range could count the bits of either form.
        (address == address.to_canonical()).then(|| AddressRange::around(address, free_bits))
    }

    /// Returns the range of the addresses that differ from `address` only in the last `free_bits`.
    pub(super) fn around(address: IpAddr, free_bits: u32) -> AddressRange {
        let mask = u128::MAX.checked_shl(free_bits).unwrap_or(0);
        let first = match address.to_canonical() {
            IpAddr::V4(address) => Ipv4Addr::from_bits(address.to_bits() & mask as u32).into(),
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & mask).into(),
        };
        AddressRange { first, free_bits }
    }

    pub(super) fn free_bits(self) -> u32 {
        self.free_bits
    }

    pub(super) fn contains(self, address: IpAddr) -> bool {
        AddressRange::around(address, self.free_bits) == self
    }
}
