//! The keys of a store, and the order in which several of them are preferred.

use std::cmp::Reverse;

use rustls::pki_types::CertificateDer;

use super::access::{IterationBudget, KeystoreAccess};
use super::chain::{ChainCandidate, chain_of};
use super::detection::read_entries;
use super::entries::{KeystoreEntries, PrivateKeyEntry};
use super::fault::KeystoreFault;
use super::private_key;
use crate::tls::algorithms::Clock;
use crate::tls::certificate::Certificate;
use crate::tls::context::{Context, Peers, ServerOptions, missing_host};
use crate::tls::error::TlsConfigError;
use crate::tls::identity::{TlsIdentity, key_pair};
use crate::tls::pem::Pem;
use crate::tls::trust::TlsRole;

/// The decrypted content of a keystore.
///
/// Invariant: there is at least one key.
#[derive(Debug)]
pub struct OpenKeystore {
    keys: Vec<UsableKey>,
    /// The reasons why parts of the files are not used.
    pub warnings: Vec<String>,
}

#[derive(Debug)]
struct UsableKey {
    identity: TlsIdentity,
    pem: Pem,
}

impl OpenKeystore {
    /// Reads a `store` in JKS, PKCS #12 or PEM. Only PEM may have its `key` in another file.
    pub fn open(store: &Pem, key: Option<&Pem>, access: &KeystoreAccess) -> Result<OpenKeystore, TlsConfigError> {
        let mut budget = access.budget();
        let Some(entries) = read_entries(store.bytes(), &access.store, &mut budget).map_err(|it| it.of(store))? else {
            let pem = private_key::of_pem(key.unwrap_or(store), access)?;
            let keys = vec![UsableKey { identity: TlsIdentity::parse(store, &pem)?, pem }];
            return Ok(OpenKeystore { keys, warnings: Vec::from_iter(store.left_out().map(|it| it.to_string())) });
        };
        let mut opened = OpenKeystore::of_entries(store, &entries, access, &mut budget)?;
        if let Some(key) = key.filter(|key| *key != store) {
            opened.warnings.push(format!("{} is not used, because {} has a key", key.place(), store.place()));
        }
        Ok(opened)
    }

    /// Returns the configuration of a listener. `trusted` is empty without a truststore.
    pub fn context(
        &self,
        options: &ServerOptions,
        trusted: &[CertificateDer<'static>],
        clock: Clock,
    ) -> Result<Context, TlsConfigError> {
        let now = clock() / 1000;
        let identities = match &options.peers {
            Peers::Clients { hosts, .. } => self.ranked(TlsRole::Server, hosts, trusted, now),
            Peers::Brokers { .. } => self.ranked(TlsRole::Server, &[], trusted, now),
        };
        let attempt = |at: usize| match options.peers {
            Peers::Clients { .. } => Context::new(options, &joined(&identities[at..]), trusted, clock),
            // Only a key that has passed the checks for brokers may be presented to them.
            Peers::Brokers { .. } => Context::new(options, &identities[at].identity, trusted, clock),
        };
        let mut context =
            attempt(0).or_else(|error| (1..identities.len()).find_map(|at| attempt(at).ok()).ok_or(error))?;
        context.warnings.extend_from_slice(&self.warnings);
        let invalid = self.keys.iter().filter_map(|key| key.identity.check_dates(now).err());
        context.warnings.extend(invalid.map(|error| format!("a key is left out until its store changes: {error}")));
        Ok(context)
    }

    /// Returns the identity of a client. `now` is in seconds since 1970.
    pub fn client_identity(&self, trusted: &[CertificateDer<'static>], now: i64) -> TlsIdentity {
        joined(&self.ranked(TlsRole::Client, &[], trusted, now))
    }

    /// Returns the chain and the unencrypted key that a client prefers.
    pub fn client_pem(&self, trusted: &[CertificateDer<'static>], now: i64) -> (Pem, Pem) {
        let UsableKey { identity, pem } = self.ranked(TlsRole::Client, &[], trusted, now)[0];
        (Pem::encode(identity.place.clone(), "CERTIFICATE", &identity.certified.cert), pem.clone())
    }

    fn of_entries(
        file: &Pem,
        entries: &KeystoreEntries,
        access: &KeystoreAccess,
        budget: &mut IterationBudget,
    ) -> Result<OpenKeystore, TlsConfigError> {
        let certificates = ChainCandidate::all(&entries.certificates);
        let (mut keys, mut errors) = (Vec::new(), Vec::new());
        for entry in &entries.keys {
            let key = match private_key::of_entry(file, entry, access, budget) {
                Ok(pem) => UsableKey::with_chain(pem, entry, &certificates),
                Err(fault @ KeystoreFault::Limit(..)) => return Err(fault.of(file)),
                Err(fault) => Err(fault.of(file)),
            };
            match key {
                Ok(key) => keys.push(key),
                Err(error) => errors.push(error),
            }
        }
        if keys.is_empty() {
            return Err(errors.into_iter().next().unwrap_or_else(|| KeystoreFault::NoKey.of(file)));
        }
        errors.dedup();
        let warnings = errors.iter().map(|error| format!("one of several keys is left out: {error}")).collect();
        Ok(OpenKeystore { keys, warnings })
    }

    /// Returns at least one key for `role`. The preferred key is first.
    fn ranked(&self, role: TlsRole, hosts: &[String], trusted: &[CertificateDer<'_>], now: i64) -> Vec<&UsableKey> {
        let mut keys = Vec::from_iter(&self.keys);
        narrow(&mut keys, |it| !self.is_issuer_of_other_key(it.certificate()));
        narrow(&mut keys, |it| role.is_allowed_by(it.certificate()));
        narrow(&mut keys, |it| it.check_dates(now).is_ok());
        narrow(&mut keys, |it| hosts.iter().all(|host| missing_host(it, host).is_none()));
        if keys.len() > 1 {
            let trusted: Vec<_> =
                trusted.iter().filter_map(|der| Certificate::decode(der, "the truststore").ok()).collect();
            let is_vouched = |issued: &Certificate| trusted.iter().any(|ca| ca.subject == issued.issuer);
            keys.sort_by_cached_key(|key| {
                Reverse((key.identity.chain.iter().any(is_vouched), key.identity.certificate().not_after))
            });
        }
        keys
    }

    fn is_issuer_of_other_key(&self, own: &Certificate) -> bool {
        self.keys.iter().flat_map(|key| &key.identity.chain).any(|it| it.issuer == own.subject && !it.is_self_issued())
    }
}

impl UsableKey {
    fn with_chain(pem: Pem, entry: &PrivateKeyEntry, all: &[ChainCandidate<'_>]) -> Result<UsableKey, TlsConfigError> {
        let (_, public_key) = key_pair(&pem)?;
        let chain = chain_of(entry, &public_key, all).ok_or_else(|| KeystoreFault::NoChain.of(&pem))?;
        Ok(UsableKey { identity: TlsIdentity::parse(&Pem::encode(pem.place(), "CERTIFICATE", &chain), &pem)?, pem })
    }
}

/// Removes the keys that do not fit, unless none does. Later checks then name the mistake.
fn narrow(keys: &mut Vec<&UsableKey>, fits: impl Fn(&TlsIdentity) -> bool) {
    if keys.iter().any(|key| fits(&key.identity)) {
        keys.retain(|key| fits(&key.identity));
    }
}

/// Returns the identity of the first key, with the other keys as its alternatives.
fn joined(keys: &[&UsableKey]) -> TlsIdentity {
    let alternatives = keys[1..].iter().map(|key| key.identity.certified.clone()).collect();
    TlsIdentity { alternatives, ..keys[0].identity.clone() }
}
