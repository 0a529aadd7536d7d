//! The handle through which all shards and the admin thread see the newest certificates.
#![allow(clippy::disallowed_types, reason = "the lock is held to copy or replace one pointer, once per handshake")]

use std::sync::{Arc, PoisonError, RwLock};

use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ServerConfig};

use super::certificate::Certificate;
use super::context::Context;
use super::error::TlsConfigError;
use crate::principal::Principal;

/// The current TLS configuration of a listener. All clones see a replacement. Open connections keep
/// the configuration of their handshake.
#[derive(Clone)]
pub struct Tls(Arc<RwLock<Arc<Context>>>);

impl Tls {
    /// Creates a handle with its first configuration.
    pub fn new(context: Context) -> Tls {
        Tls(Arc::new(RwLock::new(Arc::new(context))))
    }

    /// Sets the configuration of all later handshakes.
    pub fn replace(&self, context: Context) {
        let new = Arc::new(context);
        // The old configuration is dropped after the lock is released.
        let _old = std::mem::replace(&mut *self.0.write().unwrap_or_else(PoisonError::into_inner), new);
    }

    /// Returns the current configuration.
    pub fn context(&self) -> Arc<Context> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the configuration with which to accept one connection.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.context().server.clone()
    }

    /// Returns the configuration with which to open one connection to another broker.
    ///
    /// # Panics
    /// Panics if this is a listener for clients.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.context().client.clone().expect("only brokers connect to each other")
    }

    /// Returns the principal of a client with the verified `chain`, which is empty if the client
    /// has sent no certificate. After an error, the connection must be closed.
    pub fn principal(&self, chain: &[CertificateDer<'_>]) -> Result<Principal, TlsConfigError> {
        let Some(own) = chain.first() else { return Ok(Principal::ANONYMOUS) };
        let subject = Certificate::decode(own, "the handshake")?.subject;
        self.context().rules.apply(&subject).map(|name| Principal::user(&name))
    }
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tls")
    }
}
