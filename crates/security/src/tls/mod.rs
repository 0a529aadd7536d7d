//! The configuration of TLS: from keystores and truststores to configurations of rustls, and
//! from a client's certificate to its principal.
//!
//! The callers read the files and pass a clock. A mistake that can be found without a connection is
//! a [`TlsConfigError`] or a warning of the [`Context`], and its text says how to correct it.
//!
//! Reading order:
//! - `error`; `formats`, `pem`: the files; `name`, `certificate`: the fields of a certificate;
//!   `identity`: a key with its chain; `resolver`: the choice among several keys.
//! - `mapping`: from a subject to a principal; `brokers`: the subjects of brokers.
//! - `algorithms`: versions and cipher suites; `signatures`: the algorithms of signatures.
//! - `trust`: the trusted certificates, with `equivalent` for certificates that webpki cannot read
//!   and `unsupported` for the reasons of refusals; `verify`: the checks of the other end.
//! - `client`, `context`: the configurations; `shared`: the handle through which they are replaced.
//! - `stores`: JKS, PKCS #12 and encrypted keys.

mod algorithms;
mod brokers;
mod certificate;
mod client;
mod context;
mod equivalent;
mod error;
mod formats;
mod identity;
mod mapping;
mod name;
mod pem;
mod resolver;
mod shared;
mod signatures;
mod stores;
#[cfg(test)]
mod tests;
mod trust;
mod unsupported;
mod verify;

pub use algorithms::Clock;
pub use certificate::{Certificate, show_time};
pub use client::{ClientOptions, client_config};
pub use context::{ClientAuth, Context, Expiry, Peers, ServerOptions};
pub use error::TlsConfigError;
pub use identity::TlsIdentity;
pub use mapping::MappingRules;
pub use pem::{Pem, certificates};
pub use rustls;
pub use shared::Tls;
pub use stores::{KeystoreAccess, OpenKeystore, OpenTruststore, check_store_type};
