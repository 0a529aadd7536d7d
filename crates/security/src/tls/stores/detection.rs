//! Tells the formats of stores apart. The type in the settings does not decide, because keytool
//! writes PKCS #12 by default while Kafka's default type is JKS.

use super::access::{IterationBudget, StorePassword};
use super::ber::BerReader;
use super::entries::KeystoreEntries;
use super::fault::KeystoreFault;
use super::{jks, pkcs12};
use crate::tls::error::TlsConfigError;
use crate::tls::formats::{JCEKS_MAGIC, JKS_MAGIC, is_pkcs12};

/// Maximum size of a store in JKS or PKCS #12. Java's `cacerts` has a hundredth of it.
const STORE_BYTES_MAX: usize = 16 << 20;

/// Checks the value of `ssl.keystore.type` or `ssl.truststore.type`.
pub fn check_store_type(setting: &'static str, kind: &str) -> Result<(), TlsConfigError> {
    let remedy = match &kind.to_ascii_uppercase()[..] {
        "JKS" | "PKCS12" | "PEM" => return Ok(()),
        "PKCS11" => "keys in hardware cannot be used",
        _ => "`keytool -importkeystore -deststoretype PKCS12` converts other stores",
    };
    let reason = format!("the type must be JKS, PKCS12 or PEM, not {}; {remedy}", kind.escape_debug());
    Err(TlsConfigError::Setting { setting, reason })
}

/// Returns the entries of a binary store, or `None` if the file must be read as PEM.
pub(super) fn read_entries(
    bytes: &[u8],
    password: &StorePassword,
    budget: &mut IterationBudget,
) -> Result<Option<KeystoreEntries>, KeystoreFault> {
    match (bytes.starts_with(&JKS_MAGIC), is_pkcs12(bytes)) {
        (false, false) if bytes.starts_with(&JCEKS_MAGIC) => Err(KeystoreFault::Format("JCEKS")),
        (false, false) if is_bcfks(bytes) => Err(KeystoreFault::Format("BCFKS")),
        (false, false) => Ok(None),
        _ if bytes.len() > STORE_BYTES_MAX => Err(KeystoreFault::Limit(STORE_BYTES_MAX, "bytes")),
        (true, _) => jks::read(bytes, password).map(Some),
        (_, true) => pkcs12::read(bytes, password, budget).map(Some),
    }
}

/// Recognizes BouncyCastle's format by the identifier of an algorithm within two sequences.
fn is_bcfks(bytes: &[u8]) -> bool {
    BerReader(bytes).sequence().and_then(|mut store| store.sequence()?.identified()).is_ok()
}
