//! Tells from the name of a variable what Kafka's images would do with it.

use super::{java_tls, kerberos, options};
use crate::files::providers::is_declaration;
use crate::resources::overrides::{self, fold, row_of};
use crate::startup::environment::describes_service;
use crate::startup::unknown_names;

/// The meaning of an environment variable.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Meaning {
    /// A setting of a broker, which Ailurus may lack.
    Setting(String),
    /// An option of the JVM or of its logging.
    Java,
    /// A shell command that prints the value of a setting.
    Command,
    /// A variable that is meant for a broker, but names no setting that Ailurus knows.
    Unknown,
    /// A variable of another program, or one that other modules read.
    Other,
}

/// The system property that names the JAAS file.
pub(super) const JAAS_PROPERTY: &str = "java.security.auth.login.config";

/// The beginnings of the variables for the JVM, after `KAFKA_`.
const OF_JAVA: [&str; 7] = ["OPTS", "HEAP_OPTS", "JMX_", "JVM_", "GC_LOG_OPTS", "LOG4J_", "TOOLS_LOG4J_"];

/// Bitnami's variables whose names differ from their settings.
pub(super) const FORMER_NAMES: [(&str, &str); 3] =
    [("LOGS_DIRS", "log.dirs"), ("SEGMENT_BYTES", "log.segment.bytes"), ("MAX_MESSAGE_BYTES", "message.max.bytes")];

/// The beginnings of the security settings of Kafka's and Confluent's brokers that Ailurus lacks.
/// Other names with such words, like `sasl.username` and `tls.enabled`, belong to clients.
const SECURITY_OF_BROKERS: [&str; 16] = [
    overrides::PREFIX,
    "authorizer.",
    "confluent.authorizer.",
    "confluent.security.",
    "delegation.token.",
    "ldap.",
    "password.encoder.",
    "principal.builder.",
    "sasl.kerberos.principal.to.local.",
    "sasl.oauthbearer.allow.",
    "sasl.oauthbearer.jwt.validator.",
    "security.providers",
    "ssl.allow.",
    "ssl.engine.",
    "ssl.provider",
    "zookeeper.set.acl",
];

/// Names that differ only slightly from a broker's setting, but that clients and images use.
const NOT_TYPOS: [&str; 5] = ["listener", "sasl.mechanism", "sasl.mechanisms", "ssl.enabled", "tls.client.auth"];

/// Settings that clients have too, in several spellings. A similar name does not stop a start.
const ALSO_OF_CLIENTS: [&str; 3] =
    ["sasl.kerberos.config", "sasl.kerberos.default.realm", "sasl.kerberos.service.name"];

/// Values that ask nothing of a broker: one that only producers have, and Kafka's default.
const WITHOUT_MEANING: [(&str, &str); 2] = [
    ("compression.type", "none"),
    ("principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
];

pub(super) fn meaning(variable: &str, value: &str) -> Meaning {
    let (rest, is_for_broker) = match (variable.strip_prefix("KAFKA_CFG_"), variable.strip_prefix("KAFKA_")) {
        (Some(rest), _) => (rest, true),
        (None, Some(rest)) => (rest, false),
        (None, None) => return if variable == "JMX_PORT" { Meaning::Java } else { Meaning::Other },
    };
    let former = FORMER_NAMES.iter().find(|(former, _)| *former == rest);
    let name = former.map_or_else(|| setting_name(rest), |(_, name)| (*name).to_owned());
    let is_typo = || !NOT_TYPOS.contains(&&name[..]) && unknown_names::typo_of(&name).is_some();
    match &name[..] {
        // `adopt_cluster_id` reads this variable, because a wrong value must do no harm.
        "cluster.id" if !is_for_broker => Meaning::Other,
        _ if WITHOUT_MEANING.contains(&(&name[..], value.trim())) => Meaning::Other,
        _ if row_of(&name).is_some() || java_tls::reads(&name) || is_declaration(&name) => Meaning::Setting(name),
        _ if describes_service(&fold(&name), value) || value.trim().is_empty() => Meaning::Other,
        // `adopt_users` reads the JAAS file.
        "opts" if options::property(value, JAAS_PROPERTY).is_some() || kerberos::reads(value) => Meaning::Other,
        _ if OF_JAVA.iter().any(|start| rest.starts_with(start)) => Meaning::Java,
        "node.id.command" | "broker.id.command" | "controller.quorum.voters.command" => Meaning::Command,
        // Bitnami's account for the controller's port; the protocol of that port decides.
        _ if name.starts_with("controller.user") || name.starts_with("controller.password") => Meaning::Other,
        _ if is_unsafe_to_ignore(&name, is_for_broker, is_typo()) => Meaning::Setting(name),
        _ if is_typo() || unknown_names::advice(&name).is_some() => Meaning::Unknown,
        _ if unknown_names::is_without_effect(&name) => Meaning::Setting(name),
        // Some images create the topics of this list.
        "create.topics" => Meaning::Unknown,
        _ if is_for_broker => Meaning::Unknown,
        _ => Meaning::Other,
    }
}

fn is_unsafe_to_ignore(name: &str, is_for_broker: bool, is_typo: bool) -> bool {
    unknown_names::needs_java(name)
        || SECURITY_OF_BROKERS.iter().any(|start| name.starts_with(start))
        || is_for_broker && unknown_names::is_of_security(name)
        || is_typo
            && unknown_names::typo_of(name)
                .is_some_and(|near| unknown_names::protects(near) && !ALSO_OF_CLIENTS.contains(&near))
}

/// Returns the setting for a variable without its prefix. `_` stands for `.`, `__` for `_`, and
/// `___` for `-`.
pub(super) fn setting_name(variable: &str) -> String {
    variable.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}
