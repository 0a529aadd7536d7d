//! Refuses an authenticator that the broker has seen before.
//!
//! The cache remembers the latest authenticators. When it forgets one, it refuses from then on all
//! authenticators of that client's group which are not newer. So a full cache neither admits a
//! replay nor stops new logins.

use std::collections::{BTreeSet, VecDeque};

use crate::kerberos::error::KerberosError;
use crate::kerberos::name::KerberosName;
use crate::sealed::digest;

/// The number of remembered authenticators. Each takes about 40 bytes.
const REMEMBERED_MAX: usize = 1 << 17;

/// The number of groups into which the hash of its name puts a client.
const GROUPS: usize = 1 << 16;

/// The identity of an authenticator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayEntry {
    /// The hash of the ciphertext, which nobody can change without the session key.
    id: u64,
    time: i64,
    group: usize,
}

impl ReplayEntry {
    pub(super) fn new(client: &KerberosName, time: i64, cipher: &[u8]) -> Self {
        ReplayEntry { id: digest(cipher), time, group: digest(client.to_string().as_bytes()) as usize % GROUPS }
    }
}

/// The authenticators that a broker has accepted. An empty cache allocates nothing.
#[derive(Default)]
pub struct ReplayCache {
    ids: BTreeSet<u64>,
    /// The entries of `ids`, in the order of their arrival.
    arrivals: VecDeque<ReplayEntry>,
    /// The latest time of a forgotten entry, by group. Empty until one is forgotten.
    forgotten: Vec<i64>,
}

impl ReplayCache {
    /// Records an authenticator.
    ///
    /// # Errors
    /// The authenticator was recorded before, or is too old to exclude that.
    pub fn admit(&mut self, entry: ReplayEntry) -> Result<(), KerberosError> {
        if self.forgotten.get(entry.group).is_some_and(|time| entry.time <= *time) || !self.ids.insert(entry.id) {
            return Err(KerberosError::Replay);
        }
        if self.arrivals.len() == REMEMBERED_MAX {
            self.forget_oldest();
        }
        self.arrivals.push_back(entry);
        Ok(())
    }

    fn forget_oldest(&mut self) {
        let oldest = self.arrivals.pop_front().expect("the cache is full");
        self.ids.remove(&oldest.id);
        self.forgotten.resize(GROUPS, i64::MIN);
        self.forgotten[oldest.group] = self.forgotten[oldest.group].max(oldest.time);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_neither_admits_a_replay_nor_locks_other_clients_out() {
        let entry = |client: &str, time, cipher: &str| {
            ReplayEntry::new(&KerberosName::parse(client, Some("R")).unwrap(), time, cipher.as_bytes())
        };
        let (mut cache, first, ahead) = (ReplayCache::default(), entry("ann", 1000, "a"), entry("busy", 1300, ""));
        assert_eq!([cache.admit(first), cache.admit(first)], [Ok(()), Err(KerberosError::Replay)]);
        for id in 0..=REMEMBERED_MAX as u64 {
            cache.admit(ReplayEntry { id, ..ahead }).unwrap();
        }
        assert_eq!((cache.ids.len(), cache.arrivals.capacity()), (REMEMBERED_MAX, REMEMBERED_MAX));
        for forgotten in [first, ReplayEntry { id: 0, ..ahead }] {
            assert!(!cache.ids.contains(&forgotten.id));
            assert_eq!(cache.admit(forgotten), Err(KerberosError::Replay));
        }
        for new in [entry("ann", 1001, "b"), entry("bob", 800, "c"), entry("busy", 1301, "d")] {
            assert_eq!(cache.admit(new), Ok(()));
        }
    }
}
