//! The broker's keys, and the search for the one that decrypts a ticket.
//!
//! The name and the key version in a ticket only decide the order of the search. Active Directory
//! uses one key for all names of an account, its read-only controllers put their own number into
//! the high bits of the version, and `ktutil` stores any version that its user types.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::rules::AcceptorRules;
use crate::kerberos::crypto::EncryptionType;
use crate::kerberos::error::KerberosError;
use crate::kerberos::keytab::{Keytab, KeytabEntry};
use crate::kerberos::messages::usage;
use crate::kerberos::ticket::{Ticket, TicketContent};

/// The most keys that are tried for one ticket. An unauthenticated client can cause this work.
const TRIALS_MAX: usize = 4;

/// The most principals that a message about a keytab lists.
const LISTED_MAX: usize = 5;

/// The keys of the broker's principals. Invariant: there is at least one.
pub(super) struct ServiceKeys(Vec<KeytabEntry>);

impl ServiceKeys {
    /// Selects the broker's keys. An error is a message for the operator.
    pub(super) fn select(keytab: Keytab, rules: &AcceptorRules) -> Result<Self, String> {
        let (own, others): (Vec<_>, Vec<_>) = keytab.entries.into_iter().partition(|entry| rules.is_own(&entry.name));
        if !own.is_empty() {
            return Ok(ServiceKeys(own));
        }
        if let Some((name, reason)) = keytab.unusable.iter().find(|(name, _)| rules.is_own(name)) {
            return Err(format!("the keytab has no usable key for {name}: {reason}"));
        }
        let wanted = rules.principal.as_ref().map_or(format!("the service {:?}", rules.service), ToString::to_string);
        let others: BTreeSet<String> = others.iter().map(|entry| entry.name.to_string()).collect();
        let listed: String = others.iter().take(LISTED_MAX).flat_map(|name| ["; it has ", name]).collect();
        Err(format!("the keytab has no key for {wanted}{listed}"))
    }

    /// Returns the realm of the keys, if all have the same one.
    pub(super) fn realm(&self) -> Option<&str> {
        Some(self.0[0].name.realm.as_str()).filter(|realm| self.0.iter().all(|entry| entry.name.realm == *realm))
    }

    /// Decrypts a ticket.
    pub(super) fn open(&self, ticket: &Ticket<'_>) -> Result<TicketContent, KerberosError> {
        let (etype, version) =
            (EncryptionType::from_number(ticket.content.etype)?, ticket.content.version.unwrap_or(0));
        let is_named = |entry: &KeytabEntry| entry.name.eq_ignore_case(&ticket.service);
        // Tools append new keys. Old keytabs have only the lowest byte of a version.
        let mut candidates: Vec<_> = self.0.iter().rev().filter(|entry| entry.key.etype() == etype).collect();
        candidates.sort_by_key(|it| Reverse((is_named(it), it.version as u8 == version as u8, it.version)));
        let mut tried = BTreeSet::new();
        for entry in candidates.into_iter().filter(|entry| tried.insert(entry.key.bytes())).take(TRIALS_MAX) {
            match ticket.content.open(&entry.key, usage::TICKET) {
                Err(KerberosError::Integrity) => {}
                opened => return TicketContent::decode(&opened?),
            }
        }
        Err(match self.0.iter().any(is_named) {
            true => KerberosError::NoKey { version, etype: etype.name() },
            false => KerberosError::OtherService,
        })
    }
}
