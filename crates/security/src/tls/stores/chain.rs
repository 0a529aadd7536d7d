//! Finds the chain of a key among the certificates of a store, which may be in any order.

use std::cmp::Reverse;

use x509_cert::der::Decode;
use x509_cert::der::asn1::OctetString;
use x509_cert::ext::pkix::{AuthorityKeyIdentifier, SubjectKeyIdentifier};

use super::entries::{CertificateEntry, PrivateKeyEntry};
use crate::tls::certificate::{Certificate, CertificateFields};

/// A chain ends after this many certificates. Java refuses more than 10 in a handshake.
const CHAIN_CERTIFICATES_MAX: usize = 16;

/// A certificate with the fields that link it to its issuer.
pub(super) struct ChainCandidate<'a> {
    entry: &'a CertificateEntry,
    decoded: Certificate,
    subject_key: Option<OctetString>,
    issuer_key: Option<OctetString>,
}

impl<'a> ChainCandidate<'a> {
    /// Returns `None` for a certificate that cannot be decoded, and so cannot be part of a chain.
    pub(super) fn of(entry: &'a CertificateEntry) -> Option<ChainCandidate<'a>> {
        let fields = CertificateFields::from_der(&entry.der).ok()?.tbs_certificate;
        Some(ChainCandidate {
            entry,
            decoded: Certificate::decode(&entry.der, "the keystore").ok()?,
            subject_key: fields.get::<SubjectKeyIdentifier>().ok().flatten().map(|(_, id)| id.0),
            issuer_key: fields.get::<AuthorityKeyIdentifier>().ok().flatten().and_then(|(_, id)| id.key_identifier),
        })
    }

    /// Compares also the identifiers of keys, because a replaced CA often keeps its name.
    fn has_issued(&self, other: &ChainCandidate<'_>) -> bool {
        self.decoded.subject == other.decoded.issuer
            && self.subject_key.as_ref().zip(other.issuer_key.as_ref()).is_none_or(|(own, named)| own == named)
    }
}

/// Returns the certificate of a key followed by its issuers, or `None` if the key has none.
pub(super) fn chain_of<'a>(
    key: &PrivateKeyEntry,
    public_key: &[u8],
    all: &[ChainCandidate<'a>],
) -> Option<Vec<&'a [u8]>> {
    let own = (0..all.len()).filter(|at| all[*at].decoded.public_key == public_key);
    let mut chain = vec![own.max_by_key(|at| (all[*at].entry.is_linked_to(key), all[*at].decoded.not_after))?];
    while chain.len() < CHAIN_CERTIFICATES_MAX
        && let Some(issuer) = next_issuer(&chain, all)
    {
        chain.push(issuer);
    }
    Some(chain.iter().map(|at| &all[*at].entry.der[..]).collect())
}

/// Returns the position of the issuer of the last certificate of `chain`. Of several, the store's
/// own order decides first, and then the longest validity.
fn next_issuer(chain: &[usize], all: &[ChainCandidate<'_>]) -> Option<usize> {
    let last = chain.last().copied().filter(|last| !all[*last].has_issued(&all[*last]))?;
    let is_new = |at: usize| chain.iter().all(|known| all[*known].entry.der != all[at].entry.der);
    // The other end has its own copy of a root, and the copy in a trusted entry may have expired.
    let is_spare = |at: usize| all[at].entry.is_marked_trusted && all[at].decoded.is_self_issued();
    let issuers = (0..all.len()).filter(|at| all[*at].has_issued(&all[last]) && is_new(*at) && !is_spare(*at));
    issuers.min_by_key(|at| (all[*at].entry.is_marked_trusted, *at != last + 1, Reverse(all[*at].decoded.not_after)))
}
