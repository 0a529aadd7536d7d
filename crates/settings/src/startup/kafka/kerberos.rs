//! The places outside Kafka's settings in which a JVM or a machine configures Kerberos.

use super::options;
use super::values::KafkaEnvironment;
use crate::{BrokerSettings, StartupError};

pub(super) const LOGIN_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

const OPTIONS: &str = "KAFKA_OPTS";
const CONFIG_VARIABLE: &str = "KRB5_CONFIG";

/// Java's system properties, each with its setting.
const PROPERTIES: [(&str, &str); 2] =
    [("java.security.krb5.conf", "sasl.kerberos.config"), ("java.security.krb5.realm", "sasl.kerberos.default.realm")];

/// Returns whether a line of options for the JVM has a property that this module reads.
pub(super) fn reads(line: &str) -> bool {
    PROPERTIES.iter().any(|(property, _)| options::property(line, property).is_some())
}

impl BrokerSettings {
    /// Gives a listener the entry of [`LOGIN_MODULE`] from the JAAS file at `path`, unless a
    /// setting has one. Kafka's default mechanism, GSSAPI, comes with the entry.
    pub(super) fn adopt_keytab(&mut self, listener: &str, entry: &str, path: &str) -> Result<(), StartupError> {
        let prefix = format!("listener.name.{}", listener.to_lowercase());
        if !self.of_listener(listener).is_written("sasl.enabled.mechanisms") {
            self.derive(&format!("{prefix}.sasl.enabled.mechanisms"), "GSSAPI", path)?;
        }
        // A value without the prefix of a mechanism may be meant for another one.
        let written = self.of_mechanism(listener, "GSSAPI").config().sasl_jaas_config;
        if written.is_some_and(|jaas| jaas.expose().contains(LOGIN_MODULE)) {
            return Ok(());
        }
        self.derive(&format!("{prefix}.gssapi.sasl.jaas.config"), entry, path)
    }

    /// Derives the path of `krb5.conf` and the default realm, if a listener or a mirror needs them.
    pub(super) fn adopt_kerberos(&mut self, environment: &KafkaEnvironment<'_>) -> Result<(), StartupError> {
        let is_for_mirrors = !self.config().mirror_kerberos_allowed_files.is_empty();
        if !is_for_mirrors && !self.listeners_with("SASL").iter().any(|listener| self.offers_kerberos(listener)) {
            return Ok(());
        }
        let line = environment.get_or_read(OPTIONS)?.unwrap_or_default();
        for (property, setting) in PROPERTIES {
            if let Some(value) = options::property(&line, property) {
                self.derive(setting, value, OPTIONS)?;
            }
        }
        let paths = environment.get_or_read(CONFIG_VARIABLE)?;
        paths.map_or(Ok(()), |paths| self.derive("sasl.kerberos.config", &paths, CONFIG_VARIABLE))
    }
}
