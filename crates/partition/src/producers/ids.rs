//! The ranges of producer ids. An id shows which kind of owner it has, so no broker stores owners.
//!
//! The controller counts *serial numbers*, and gives each to one producer. The producer's id is one
//! of these:
//!
//! ```text
//! without an owner          serial
//! of a transactional id     TRANSACTIONAL.start + serial
//! of a principal            PRINCIPAL.start + (serial << 16) + tag
//! ```
//!
//! Invariant: different serial numbers below [`SERIAL_END`] give different ids. Running producers
//! keep their ids through upgrades, so the ranges never change.

use std::ops::Range;

/// The first serial number that does not fit the ranges.
pub const SERIAL_END: i64 = 1 << 46;

const TAG_BITS: u32 = u16::BITS;

// The ranges begin far from powers of two and from timestamps, which tools use as invented ids.
const TRANSACTIONAL: Range<i64> = range(7_100_000_000_000_000, SERIAL_END);
const PRINCIPAL: Range<i64> = range(3_100_000_000_000_000_000, SERIAL_END << TAG_BITS);

// The console and the command line put the ids of transactions into JSON numbers.
const _: () = assert!(SERIAL_END <= TRANSACTIONAL.start && TRANSACTIONAL.end <= 1 << f64::MANTISSA_DIGITS);

/// The first serial number that counts as invented in the source of a mirror. A promotion does not
/// raise the count beyond such numbers, so no writer of the source can use up the ranges.
const PLAUSIBLE_END: i64 = SERIAL_END / 2;

/// The ids of each kind of owner with a serial number below [`PLAUSIBLE_END`].
pub(super) const PLAUSIBLE: [Range<i64>; 3] = [
    range(0, PLAUSIBLE_END),
    range(TRANSACTIONAL.start, PLAUSIBLE_END),
    range(PRINCIPAL.start, PLAUSIBLE_END << TAG_BITS),
];

const fn range(start: i64, length: i64) -> Range<i64> {
    start..start + length
}

/// The owner of a producer id, as far as the id shows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProducerOwner {
    /// The id shows no owner.
    Nobody,
    /// A transactional id, which only its coordinator knows.
    TransactionalId,
    /// The principal that has this tag for the id's serial number.
    Principal(u16),
}

impl ProducerOwner {
    /// Returns the owner and the serial number of an id.
    #[inline]
    pub fn split(id: i64) -> (ProducerOwner, i64) {
        if TRANSACTIONAL.contains(&id) {
            (ProducerOwner::TransactionalId, id - TRANSACTIONAL.start)
        } else if PRINCIPAL.contains(&id) {
            let place = id - PRINCIPAL.start;
            (ProducerOwner::Principal(place as u16), place >> TAG_BITS)
        } else {
            (ProducerOwner::Nobody, id)
        }
    }

    /// Returns this owner's id with a serial number. A number that does not fit the ranges is
    /// returned unchanged, and so is an id that already has an owner.
    pub fn id(self, serial: i64) -> i64 {
        match self {
            _ if !(0..SERIAL_END).contains(&serial) => serial,
            ProducerOwner::Nobody => serial,
            ProducerOwner::TransactionalId => TRANSACTIONAL.start + serial,
            ProducerOwner::Principal(tag) => PRINCIPAL.start + (serial << TAG_BITS) + i64::from(tag),
        }
    }
}

/// Returns the serial number of an id.
pub fn serial_of(id: i64) -> i64 {
    ProducerOwner::split(id).1
}

#[cfg(test)]
mod tests {
    use super::ProducerOwner::{Nobody, Principal, TransactionalId};
    use super::*;

    #[test]
    fn an_id_shows_its_owner_and_its_serial_number() {
        for owner in [Nobody, TransactionalId, Principal(0), Principal(u16::MAX)] {
            for serial in [0, 1, 1 << 40, SERIAL_END - 1] {
                assert_eq!(ProducerOwner::split(owner.id(serial)), (owner, serial));
            }
            for outside in [i64::MIN, -1, SERIAL_END, i64::MAX] {
                assert_eq!(ProducerOwner::split(owner.id(outside)), (Nobody, outside));
            }
        }
    }
}
