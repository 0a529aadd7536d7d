//! The variables and folders in which Kafka's images find keys and certificates.

use super::values::KafkaEnvironment;
use crate::{BrokerSettings, StartupError};

/// The folder to which the variables of Apache and Confluent refer.
const SECRETS: &str = "/etc/kafka/secrets";

/// Their variables that name a store.
const STORES: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
];

/// Their variables that name a file with a password.
const PASSWORDS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

/// The folders in which Bitnami's image looks for its files.
const BITNAMI_FOLDERS: [&str; 2] = ["/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"];

impl BrokerSettings {
    /// Derives the settings of TLS, if a listener needs them.
    pub(super) fn adopt_certificates(&mut self, environment: &KafkaEnvironment<'_>) -> Result<(), StartupError> {
        let listeners = self.listeners_with("SSL");
        if listeners.is_empty() {
            return Ok(());
        }
        for (variable, setting) in STORES {
            if let Some(name) = environment.get(variable) {
                self.derive(setting, &format!("{SECRETS}/{name}"), variable)?;
            }
        }
        for (variable, setting) in PASSWORDS {
            if let Some(name) = environment.get(variable).filter(|_| !self.is_written(setting)) {
                self.derive(setting, &environment.text_of(variable, &format!("{SECRETS}/{name}"))?, variable)?;
            }
        }
        let has_own_variable = environment.variables.keys().any(|variable| {
            variable.starts_with("KAFKA_TLS_TYPE")
                || variable.starts_with("KAFKA_TLS_") && variable.contains("_CLIENT_AUTH")
        });
        if environment.is_for_bitnami() || has_own_variable {
            self.adopt_bitnami_files(environment)?;
            self.adopt_bitnami_client_auth(environment, &listeners)?;
        }
        Ok(())
    }

    /// Returns the names of the listeners for clients whose protocol contains `part`.
    pub(super) fn listeners_with(&self, part: &str) -> Vec<String> {
        // `check` reports listeners that are wrong.
        let listeners = self.config().client_listeners().unwrap_or_default().into_iter();
        listeners.filter(|it| it.protocol.contains(part)).map(|it| it.endpoint.listener).collect()
    }

    fn adopt_bitnami_files(&mut self, environment: &KafkaEnvironment<'_>) -> Result<(), StartupError> {
        const TYPE: &str = "KAFKA_TLS_TYPE";
        let mounted = environment.get_or_read("KAFKA_MOUNTED_CONF_DIR")?.map(|folder| format!("{folder}/certs"));
        let folders: Vec<&str> = BITNAMI_FOLDERS.into_iter().chain(mounted.as_deref()).collect();
        let find = |name: &str| {
            folders.iter().map(|folder| format!("{folder}/{name}")).find(|path| (environment.read)(path).is_ok())
        };
        if let Some(path) = environment.get_or_read("KAFKA_TLS_TRUSTSTORE_FILE")? {
            self.derive("ssl.truststore.location", &path, "KAFKA_TLS_TRUSTSTORE_FILE")?;
        }
        let is_pem = environment.get_or_read(TYPE)?.is_some_and(|kind| kind.eq_ignore_ascii_case("PEM"));
        if let Some(password) = environment.get_or_read("KAFKA_CERTIFICATE_PASSWORD")? {
            for (_, setting) in PASSWORDS.into_iter().filter(|(_, setting)| !is_pem || *setting == "ssl.key.password") {
                self.derive(setting, &password, "KAFKA_CERTIFICATE_PASSWORD")?;
            }
        }
        let ending = if is_pem { "pem" } else { "jks" };
        if !self.is_written("ssl.truststore.certificates")
            && let Some(path) = find(&format!("kafka.truststore.{ending}"))
        {
            self.derive("ssl.truststore.location", &path, TYPE)?;
        }
        if self.is_written("ssl.keystore.location") || self.is_written("ssl.keystore.key") {
            return Ok(());
        }
        let keystore = format!("kafka.keystore.{ending}");
        let Some(path) = find(&keystore) else {
            let reason = format!("no readable {keystore} is in {}", folders.join(" or "));
            return if is_pem { Err(StartupError::unsupported(TYPE, &reason)) } else { Ok(()) };
        };
        self.derive("ssl.keystore.location", &path, TYPE)?;
        let key = find("kafka.keystore.key").filter(|_| is_pem);
        key.map_or(Ok(()), |path| self.derive("ssl.keystore.key.location", &path, TYPE))
    }

    /// Bitnami's image requires certificates from clients, unless a variable says otherwise.
    fn adopt_bitnami_client_auth(
        &mut self,
        environment: &KafkaEnvironment<'_>,
        listeners: &[String],
    ) -> Result<(), StartupError> {
        const OF_ALL: &str = "KAFKA_TLS_CLIENT_AUTH";
        self.derive("ssl.client.auth", environment.get_or_read(OF_ALL)?.as_deref().unwrap_or("required"), OF_ALL)?;
        for listener in listeners {
            let variable = format!("KAFKA_TLS_{listener}_CLIENT_AUTH");
            if let Some(value) = environment.get(&variable)
                && self.listener_value(listener, "ssl.client.auth").is_none()
            {
                self.derive(&format!("listener.name.{}.ssl.client.auth", listener.to_lowercase()), value, &variable)?;
            }
        }
        Ok(())
    }
}
