//! Keystores and truststores in JKS, PKCS #12 or PEM, and encrypted keys.
//!
//! The content of a file decides its format. Opening a store derives keys from its passwords, which
//! may take seconds, so a broker does it on the thread pool.
//!
//! Reading order:
//! - `fault`; `access`: the passwords and the limit of work; `ber`: the encoding.
//! - `derivation`: from a password to a key; `cipher`; `encryption`: the schemes that join the two.
//! - `entries`: the content of a store; `jks`, `pkcs12`: the formats; `detection` tells them apart.
//! - `private_key`: encrypted PEM, and keys as Java encodes them; `chain`: a key's certificates.
//! - `truststore`, `keystore`: the results.

mod access;
mod ber;
mod chain;
mod cipher;
mod derivation;
mod detection;
mod encryption;
mod entries;
mod fault;
mod jks;
mod keystore;
mod pkcs12;
mod private_key;
mod truststore;

pub use access::KeystoreAccess;
pub use detection::check_store_type;
pub use keystore::OpenKeystore;
pub use truststore::OpenTruststore;
