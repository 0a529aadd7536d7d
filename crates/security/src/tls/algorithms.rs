//! The versions and cipher suites of a configuration, and its clock.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::ring::cipher_suite::*;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::UnixTime;
use rustls::time_provider::TimeProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use super::error::TlsConfigError;

/// A function that returns the time in milliseconds since 1970.
pub type Clock = fn() -> i64;

/// A clock for rustls.
#[derive(Debug)]
pub(super) struct Time(pub(super) Clock);

impl Time {
    pub(super) fn now(&self) -> UnixTime {
        UnixTime::since_unix_epoch(Duration::from_millis(self.0().max(0) as u64))
    }
}

impl TimeProvider for Time {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.now())
    }
}

/// The enabled versions and cipher suites. Each version has at least one suite.
pub(super) struct Algorithms {
    pub(super) provider: Arc<CryptoProvider>,
    pub(super) versions: Vec<&'static SupportedProtocolVersion>,
    /// Configured versions and suites that are not supported. Leaving them out weakens nothing.
    pub(super) left_out: Vec<String>,
}

impl Algorithms {
    /// Selects by the values of `ssl.enabled.protocols` and `ssl.cipher.suites`. An empty list
    /// means all that are supported.
    pub(super) fn select(protocols: &[String], cipher_suites: &[String]) -> Result<Algorithms, TlsConfigError> {
        let mut left_out = Vec::new();
        let mut versions = select(protocols, [&TLS13, &TLS12], version_name, &mut left_out)
            .map_err(|reason| TlsConfigError::Setting { setting: "ssl.enabled.protocols", reason })?;
        let offered = all_suites().into_iter().filter(|suite| versions.contains(&suite.version()));
        let cipher_suites = select(cipher_suites, offered, suite_name, &mut left_out)
            .map_err(|reason| TlsConfigError::Setting { setting: "ssl.cipher.suites", reason })?;
        versions.retain(|version| cipher_suites.iter().any(|suite| suite.version() == *version));
        #[allow(deprecated, reason = "ring has no post-quantum key exchange, but it builds with a C compiler alone")]
        let provider = Arc::new(CryptoProvider { cipher_suites, ..ring::default_provider() });
        Ok(Algorithms { provider, versions, left_out })
    }
}

/// Returns the supported suites in the order of preference: the cheapest per byte comes first.
fn all_suites() -> [SupportedCipherSuite; 9] {
    [
        TLS13_AES_128_GCM_SHA256,
        TLS13_AES_256_GCM_SHA384,
        TLS13_CHACHA20_POLY1305_SHA256,
        TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
        TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ]
}

fn version_name(version: &'static SupportedProtocolVersion) -> String {
    if *version == TLS13 { "TLSv1.3".into() } else { "TLSv1.2".into() }
}

/// Returns the name that IANA and Java use.
fn suite_name(suite: SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// Returns the `supported` items that are `wanted`, in the order of `wanted`.
fn select<T: Copy>(
    wanted: &[String],
    supported: impl IntoIterator<Item = T>,
    name: fn(T) -> String,
    left_out: &mut Vec<String>,
) -> Result<Vec<T>, String> {
    let supported: Vec<T> = supported.into_iter().collect();
    if wanted.is_empty() {
        return Ok(supported);
    }
    let find = |wanted: &String| supported.iter().copied().find(|item| name(*item) == *wanted);
    left_out.extend(wanted.iter().filter(|wanted| find(wanted).is_none()).cloned());
    let selected: Vec<T> = wanted.iter().filter_map(find).collect();
    if selected.is_empty() {
        let names: Vec<String> = supported.into_iter().map(name).collect();
        return Err(format!("none of {} is available; choose from {}", wanted.join(", "), names.join(", ")));
    }
    Ok(selected)
}
