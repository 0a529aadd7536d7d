//! The SASL settings of a listener, checked and parsed.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use ailurus_cluster::name_limit;
use ailurus_security::sasl::{ListedUsers, Mechanism, TokenRules};
use ailurus_settings::BrokerConfig;

use super::kerberos::config::KerberosListenerConfig;
use crate::listener::ClientListener;

const URL_SETTING: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// The SASL settings of one listener. A listener without SASL has no mechanisms.
#[derive(Default)]
pub(crate) struct SaslConfig {
    pub(crate) mechanisms: Vec<Mechanism>,
    /// `connections.max.reauth.ms`, indexed by [`Mechanism`].
    lifetimes: [Option<Duration>; Mechanism::ALL.len()],
    /// The users of PLAIN that the settings list.
    pub(super) listed: ListedUsers,
    /// Set if OAUTHBEARER is enabled.
    pub(super) issuer: Option<Issuer>,
    /// Set if GSSAPI is enabled.
    pub(super) kerberos: Option<KerberosListenerConfig>,
    pub(super) failure_delay: Duration,
    pub(super) message_bytes_max: usize,
}

impl SaslConfig {
    /// # Errors
    /// A message for the operator.
    pub(super) fn of(listener: &ClientListener) -> Result<SaslConfig, String> {
        if !listener.protocol.has_sasl() {
            return Ok(SaslConfig::default());
        }
        let mut config = SaslConfig {
            failure_delay: milliseconds(listener.config.connection_failed_authentication_delay_ms.into()),
            message_bytes_max: listener.config.sasl_server_max_receive_size as usize,
            ..SaslConfig::default()
        };
        for name in &listener.config.sasl_enabled_mechanisms {
            let mechanism = Mechanism::from_name(name).expect("the settings know the same mechanisms");
            config.enable(mechanism, &listener.mechanism_config(name))?;
        }
        match config.mechanisms.is_empty() {
            true => Err("sasl.enabled.mechanisms is empty, so no client could authenticate".to_owned()),
            false => Ok(config),
        }
    }

    fn enable(&mut self, mechanism: Mechanism, settings: &BrokerConfig) -> Result<(), String> {
        let listed = settings
            .sasl_jaas_config
            .as_ref()
            .filter(|_| mechanism != Mechanism::Gssapi)
            .map(|jaas| ListedUsers::parse(jaas.expose(), name_limit(settings)))
            .transpose();
        let listed = listed.map_err(|reason| format!("sasl.jaas.config of {} {reason}", mechanism.name()))?;
        match mechanism {
            Mechanism::Plain => self.listed = listed.unwrap_or_default(),
            Mechanism::OAuthBearer => self.issuer = Some(Issuer::of(settings)?),
            Mechanism::Gssapi => self.kerberos = Some(KerberosListenerConfig::of(settings)?),
            Mechanism::ScramSha256 | Mechanism::ScramSha512 => {}
        }
        let lifetime = milliseconds(settings.connections_max_reauth_ms);
        self.lifetimes[mechanism as usize] = (!lifetime.is_zero()).then_some(lifetime);
        if !self.mechanisms.contains(&mechanism) {
            self.mechanisms.push(mechanism);
        }
        Ok(())
    }

    /// Returns the time within which a client must authenticate again, if there is a limit.
    pub(super) fn lifetime_max(&self, mechanism: Mechanism) -> Option<Duration> {
        self.lifetimes[mechanism as usize]
    }

    /// Returns whether PLAIN accepts the stored users. A list of users in the settings excludes
    /// them, unless the listener admits them with SCRAM anyway.
    pub(super) fn has_stored_passwords(&self) -> bool {
        self.listed.is_empty() || self.mechanisms.iter().any(|mechanism| mechanism.scram_hash().is_some())
    }
}

/// The settings for bearer tokens.
#[derive(Clone)]
pub(super) struct Issuer {
    pub(super) rules: TokenRules,
    pub(super) keys: KeyLocation,
    pub(super) refresh_interval: Duration,
    pub(super) backoff_first: Duration,
    pub(super) backoff_max: Duration,
}

impl Issuer {
    fn of(settings: &BrokerConfig) -> Result<Issuer, String> {
        let Some(url) = &settings.sasl_oauthbearer_jwks_endpoint_url else {
            return Err(format!("OAUTHBEARER needs {URL_SETTING}, because unsigned tokens are never accepted"));
        };
        Ok(Issuer {
            rules: TokenRules {
                issuer: settings.sasl_oauthbearer_expected_issuer.clone(),
                audiences: settings.sasl_oauthbearer_expected_audience.clone(),
                clock_skew: Duration::from_secs(settings.sasl_oauthbearer_clock_skew_seconds as u64),
                subject_claim: settings.sasl_oauthbearer_sub_claim_name.clone(),
                names: name_limit(settings),
            },
            keys: KeyLocation::parse(url)?,
            refresh_interval: milliseconds(settings.sasl_oauthbearer_jwks_endpoint_refresh_ms),
            backoff_first: milliseconds(settings.sasl_oauthbearer_jwks_endpoint_retry_backoff_ms),
            backoff_max: milliseconds(settings.sasl_oauthbearer_jwks_endpoint_retry_backoff_max_ms),
        })
    }
}

/// The location of a key set.
#[derive(Clone)]
pub(super) enum KeyLocation {
    File(PathBuf),
    /// An `http:` or `https:` URL.
    Web(String),
}

impl KeyLocation {
    fn parse(url: &str) -> Result<KeyLocation, String> {
        let has_login = |rest: &str| rest.split('/').next().is_some_and(|authority| authority.contains('@'));
        match url.split_once(':').map(|(scheme, rest)| (scheme, rest.strip_prefix("//").unwrap_or(rest))) {
            Some(("file", path)) => Ok(KeyLocation::File(path.into())),
            Some(("http" | "https", rest)) if has_login(rest) => {
                Err(format!("{URL_SETTING} must not contain a user or a password"))
            }
            Some(("http" | "https", _)) => Ok(KeyLocation::Web(url.to_owned())),
            _ => Err(format!("{URL_SETTING} must begin with https:, http: or file:")),
        }
    }
}

impl fmt::Display for KeyLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KeyLocation::File(path) => path.display().fmt(f),
            KeyLocation::Web(url) => f.write_str(url),
        }
    }
}

fn milliseconds(setting: i64) -> Duration {
    Duration::from_millis(setting.unsigned_abs())
}
