//! The places in which Kafka's images list users: a JAAS file, and Bitnami's variables.

use std::fmt::Write;

use super::values::KafkaEnvironment;
use super::variables::JAAS_PROPERTY;
use super::{kerberos, options};
use crate::files::jaas;
use crate::{BrokerSettings, StartupError};

const OPTIONS: &str = "KAFKA_OPTS";
/// The JAAS files that Bitnami's image reads without that option.
const BITNAMI_FILES: [&str; 2] = ["/opt/bitnami/kafka/config/kafka_jaas.conf", "/bitnami/kafka/config/kafka_jaas.conf"];

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// The login modules whose entries say nothing about who may log in.
const WITHOUT_USERS: [&str; 2] = [
    "org.apache.kafka.common.security.scram.ScramLoginModule",
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
];

const USERS: &str = "KAFKA_CLIENT_USERS";

/// The name and the password of a user.
type UserAndPassword = (String, String);

impl BrokerSettings {
    /// Derives the users, if a listener has SASL.
    pub(super) fn adopt_users(&mut self, environment: &KafkaEnvironment<'_>) -> Result<(), StartupError> {
        let listeners = self.listeners_with("SASL");
        if listeners.is_empty() {
            return Ok(());
        }
        let clients = client_accounts(environment)?;
        if environment.is_for_bitnami() || !clients.is_empty() {
            self.derive("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "the default of Bitnami")?;
        }
        let file = jaas_file(environment)?;
        if let Some(path) = &file {
            self.adopt_jaas_file(&environment.text_of(OPTIONS, path)?, path, &listeners)?;
        }
        self.adopt_accounts(environment, &clients, &listeners)?;
        let has_users =
            file.is_some() || self.fixed_names().any(|name| name.contains("jaas") || name.contains("sasl.bootstrap."));
        if environment.is_for_bitnami() && !has_users {
            self.remarks.push(format!(
                "Bitnami's default user is not created, because its password is public; set {USERS} and \
                 KAFKA_CLIENT_PASSWORDS"
            ));
        }
        Ok(())
    }

    /// As in Kafka, a listener uses the section `LISTENER.KafkaServer`, or else `KafkaServer`.
    fn adopt_jaas_file(&mut self, text: &str, path: &str, listeners: &[String]) -> Result<(), StartupError> {
        let refused = |reason: &str| StartupError::unsupported(path, reason).at(OPTIONS);
        let sections = jaas::parse(text).map_err(refused)?;
        for listener in listeners {
            let names = [format!("{}.KafkaServer", listener.to_lowercase()), "KafkaServer".to_owned()];
            let section = names.iter().find_map(|name| sections.iter().find(|section| section.name == *name));
            if section.is_none() {
                self.remarks.push(format!("{path} has no section KafkaServer, so it lists no users for {listener}"));
            }
            for entry in section.iter().flat_map(|section| &section.entries) {
                match entry.split_whitespace().next().unwrap_or_default() {
                    PLAIN => self.list_users(listener, entry, path)?,
                    kerberos::LOGIN_MODULE => self.adopt_keytab(listener, entry, path)?,
                    module if WITHOUT_USERS.contains(&module) => {}
                    _ => {
                        return Err(refused(
                            "Ailurus has only the login modules of PLAIN, SCRAM, OAUTHBEARER and Kerberos",
                        ));
                    }
                }
            }
        }
        Ok(())
    }

    /// Bitnami's users are listed for PLAIN, and stored for SCRAM when the cluster is founded.
    fn adopt_accounts(
        &mut self,
        environment: &KafkaEnvironment<'_>,
        clients: &[UserAndPassword],
        listeners: &[String],
    ) -> Result<(), StartupError> {
        let of_brokers = environment.get_or_read("KAFKA_INTER_BROKER_USER")?;
        let of_brokers = of_brokers.zip(environment.get_or_read("KAFKA_INTER_BROKER_PASSWORD")?);
        let between_brokers = self.config().inter_broker_listener_name.unwrap_or_else(|| "INTERNAL".to_owned());
        for listener in listeners {
            let own = of_brokers.iter().filter(|_| listener.eq_ignore_ascii_case(&between_brokers));
            let accounts: Vec<&UserAndPassword> = clients.iter().chain(own).collect();
            if !accounts.is_empty() {
                self.list_users(listener, &plain_entry(&accounts), USERS)?;
            }
        }
        let has_scram = |listener: &String| {
            self.of_listener(listener).config().sasl_enabled_mechanisms.iter().any(|it| it.starts_with("SCRAM"))
        };
        if !clients.is_empty() && listeners.iter().any(has_scram) {
            let lines: Vec<String> = clients.iter().map(|(user, password)| format!("{user}={password}")).collect();
            self.derive("sasl.bootstrap.users", &lines.join("\n"), USERS)?;
        }
        Ok(())
    }

    /// Gives a listener its users of PLAIN, unless a setting lists them.
    fn list_users(&mut self, listener: &str, entry: &str, place: &str) -> Result<(), StartupError> {
        if self.of_mechanism(listener, "PLAIN").config().sasl_jaas_config.is_some() {
            return Ok(());
        }
        self.derive(&format!("listener.name.{}.plain.sasl.jaas.config", listener.to_lowercase()), entry, place)
    }
}

/// Returns the path of the JAAS file, if there is one.
fn jaas_file(environment: &KafkaEnvironment<'_>) -> Result<Option<String>, StartupError> {
    let line = environment.get_or_read(OPTIONS)?.unwrap_or_default();
    let named = options::property(&line, JAAS_PROPERTY).map(|path| path.trim_start_matches("file:"));
    let found =
        || BITNAMI_FILES.into_iter().find(|path| environment.is_for_bitnami() && (environment.read)(path).is_ok());
    Ok(named.or_else(found).map(str::to_owned))
}

fn client_accounts(environment: &KafkaEnvironment<'_>) -> Result<Vec<UserAndPassword>, StartupError> {
    let words = |variable: &str, alias: &str| -> Result<Vec<String>, StartupError> {
        let has_alias = environment.is_for_bitnami() && environment.get(alias).is_some();
        let text = environment.get_or_read(if has_alias { alias } else { variable })?.unwrap_or_default();
        Ok(text.split([',', ';']).flat_map(str::split_whitespace).map(str::to_owned).collect())
    };
    let users = words(USERS, "KAFKA_BROKER_USER")?;
    let passwords = words("KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_PASSWORD")?;
    // Bitnami's default name is no secret, unlike its default password.
    let users = if users.is_empty() && passwords.len() == 1 { vec!["user".to_owned()] } else { users };
    if users.len() != passwords.len() {
        let reason = format!("has {} names, but KAFKA_CLIENT_PASSWORDS has {}", users.len(), passwords.len());
        return Err(StartupError::unsupported(USERS, &reason));
    }
    if users.iter().any(|user| user.contains('=')) {
        return Err(StartupError::unsupported(USERS, "a name must not contain ="));
    }
    Ok(users.into_iter().zip(passwords).collect())
}

/// Returns the value of `sasl.jaas.config` that lists these users.
fn plain_entry(accounts: &[&UserAndPassword]) -> String {
    let quoted = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"");
    let mut entry = format!("{PLAIN} required");
    for (user, password) in accounts {
        write!(entry, " \"user_{}\"=\"{}\"", quoted(user), quoted(password)).expect("writing to a string cannot fail");
    }
    entry + ";"
}
