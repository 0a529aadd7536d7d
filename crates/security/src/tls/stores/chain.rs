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
    /// The number of the key whose chain has this certificate, judged by the order of the file.
    key_number: usize,
    decoded: Certificate,
    subject_key: Option<OctetString>,
    issuer_key: Option<OctetString>,
}

impl<'a> ChainCandidate<'a> {
    /// Leaves out the certificates that cannot be decoded, and so cannot be part of a chain.
    pub(super) fn all(entries: &'a [CertificateEntry]) -> Vec<ChainCandidate<'a>> {
        let mut keys = 0;
        let candidate = |entry: &'a CertificateEntry| {
            keys += usize::from(entry.key_id.is_some());
            ChainCandidate::of(entry, keys.max(1))
        };
        entries.iter().filter_map(candidate).collect()
    }

    fn of(entry: &'a CertificateEntry, key_number: usize) -> Option<ChainCandidate<'a>> {
        let certificate = CertificateFields::from_der(&entry.der).ok()?;
        let fields = certificate.tbs_certificate();
        Some(ChainCandidate {
            entry,
            key_number,
            decoded: Certificate::decode(&entry.der, "the keystore").ok()?,
            subject_key: fields.get_extension::<SubjectKeyIdentifier>().ok().flatten().map(|(_, id)| id.0),
            issuer_key: fields
                .get_extension::<AuthorityKeyIdentifier>()
                .ok()
                .flatten()
                .and_then(|(_, id)| id.key_identifier),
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

/// Returns the position of the issuer of the last certificate of `chain`. Of several, the key's
/// own entry and its order decide first, and then the longest validity.
fn next_issuer(chain: &[usize], all: &[ChainCandidate<'_>]) -> Option<usize> {
    let last = chain.last().copied().filter(|last| !all[*last].has_issued(&all[*last]))?;
    let is_new = |at: usize| chain.iter().all(|known| all[*known].entry.der != all[at].entry.der);
    let own = &all[chain[0]];
    let is_foreign = |at: usize| all[at].entry.is_marked_trusted || all[at].key_number != own.key_number;
    // Other entries may have outdated copies of a CA, which must not shorten the life of the chain.
    let fits = |at: usize| !is_foreign(at) || all[at].decoded.not_after >= own.decoded.not_after;
    let issuers = (0..all.len()).filter(|at| all[*at].has_issued(&all[last]) && is_new(*at) && fits(*at));
    issuers.min_by_key(|at| (is_foreign(*at), *at != last + 1, Reverse(all[*at].decoded.not_after)))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair, date_time_ymd};

    use super::*;

    /// Returns a certificate that expires in `year`. The subjects `own` and `other` have keys.
    fn entry(subject: &str, issuer: &str, year: i32) -> CertificateEntry {
        let [own, of_issuer] = [subject, issuer].map(|name| {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, name);
            params.not_after = date_time_ymd(year, 1, 1);
            params
        });
        let key = KeyPair::generate().unwrap();
        let der = own.signed_by(&key, &Issuer::from_params(&of_issuer, &key)).unwrap().into();
        CertificateEntry {
            der,
            is_marked_trusted: false,
            key_id: ["own", "other"].contains(&subject).then(|| subject.into()),
        }
    }

    #[test]
    fn other_entries_do_not_shorten_the_life_of_a_chain() {
        let trusted = |year| CertificateEntry { is_marked_trusted: true, ..entry("ca", "root", year) };
        for (mut entries, expected) in [
            (vec![entry("ca", "root", 2020)], 2),
            (vec![trusted(2020)], 1),
            (vec![trusted(2040)], 2),
            (vec![entry("other", "ca", 2020), entry("ca", "ca", 2020)], 1),
            (vec![entry("ca", "root", 2040), entry("root", "ca", 2040)], 3),
        ] {
            entries.insert(0, entry("own", "ca", 2030));
            let all = ChainCandidate::all(&entries);
            let key = PrivateKeyEntry { encoded: Vec::new().into(), is_encrypted: false, id: None };
            assert_eq!(chain_of(&key, &all[0].decoded.public_key, &all).unwrap().len(), expected);
        }
    }
}
