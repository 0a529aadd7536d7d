//! Judges the names that are not settings of this broker: Kafka's other settings, and mistakes.

use strsim::damerau_levenshtein as typos;

use crate::registry::{self, TYPO_BYTES_MAX, nearest};
use crate::resources::overrides::{self, fold, is_overridable};

/// Prefixes of Kafka's settings that have no equivalent here, and that are safe to ignore.
pub(crate) const WITHOUT_EFFECT: &[&str] = &[
    "add.partitions.to.txn.",
    "alter.log.dirs.",
    "auto.include.jmx.reporter",
    "auto.leader.rebalance.enable",
    "broker.heartbeat.interval.ms",
    "broker.id.generation.enable",
    "broker.session.timeout.ms",
    "client.telemetry.",
    "controlled.shutdown.",
    "controller.",
    "cordoned.log.dirs",
    "delete.records.purgatory.",
    "early.start.listeners",
    "errors.deadletterqueue.",
    "fetch.purgatory.",
    "follower.fetch.",
    "group.consumer.",
    "group.coordinator.",
    "group.share.",
    "group.streams.",
    "initial.broker.registration.timeout.ms",
    "internal.metadata.",
    "kafka.metrics.",
    "leader.imbalance.",
    "log.cleaner.io.",
    "log.dir.failure.timeout.ms",
    "log.flush.offset.",
    "log.flush.start.",
    "log.initial.task.delay.ms",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "metadata.",
    "metric.",
    "metrics.",
    "num.quota.samples",
    "num.replica.alter.",
    "offsets.commit.",
    "offsets.load.buffer.size",
    "offsets.topic.compression.codec",
    "producer.id.expiration.check.interval.ms",
    "producer.purgatory.",
    "queued.max.",
    "quota.",
    "remote.",
    "replica.",
    "replication.quota.",
    "request.timeout.ms",
    "reserved.broker.max.id",
    "sasl.kerberos.ticket.renew.",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "server.max.startup.time.ms",
    "share.coordinator.",
    "share.fetch.",
    "socket.connection.",
    "socket.listen.",
    "socket.receive.",
    "socket.send.",
    "transaction.",
    "transactional.",
    "unclean.leader.election.interval.ms",
    "unstable.",
    "zookeeper.",
];

/// Prefixes of Kafka's settings that name Java classes. A broker that ignored them would not do
/// what the settings say.
const JAVA: &[&str] = &["client.quota.callback.", "config.providers"];

/// Prefixes of the Java classes that the rules for topics replace.
const POLICIES: &[&str] = &["alter.config.policy.", "create.topic.policy."];

/// Words that make a name a setting of security.
const SECURITY_WORDS: &[&str] = &[
    "acl",
    "acls",
    "anonymous",
    "audit",
    "auth",
    "authentication",
    "authorization",
    "authorizer",
    "delegation",
    "everyone",
    "jaas",
    "kerberos",
    "keystore",
    "mtls",
    "oauth",
    "oauthbearer",
    "principal",
    "reauth",
    "sasl",
    "scram",
    "security",
    "ssl",
    "super",
    "superusers",
    "tls",
    "truststore",
];

/// The other settings that decide how connections are protected. Without `listeners`, for example,
/// the broker serves all addresses without TLS and SASL.
const PROTECTING: &[&str] = &["controller.listener.names", "inter.broker.listener.name", "listeners"];

/// The beginning of the rules for topics, with or without their last letter.
const RULES: &str = "topic.rule";

/// Returns whether this is one of Kafka's settings that are safe to ignore, or begins like one.
pub(crate) fn is_without_effect(name: &str) -> bool {
    WITHOUT_EFFECT.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether this is one of Kafka's settings that name a Java class.
pub(crate) fn needs_java(name: &str) -> bool {
    is_of_policy(name) || JAVA.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether this is a setting of one of Kafka's policy classes.
pub(crate) fn is_of_policy(name: &str) -> bool {
    POLICIES.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether the name says that it is a setting of security.
pub(crate) fn is_of_security(name: &str) -> bool {
    // Short words are too similar to each other for a typo to be recognized.
    let is_like = |word: &str, known: &str| match known.len() {
        ..8 => word == known,
        length => word.len().abs_diff(length) <= 2 && typos(word, known) <= length / 5,
    };
    name.starts_with(overrides::PREFIX)
        || name.starts_with("password.encoder.")
        || fold(name).split('.').any(|word| SECURITY_WORDS.iter().any(|known| is_like(word, known)))
}

/// Returns whether a broker that ignored this name might be less protected than its operator
/// thinks.
pub(crate) fn is_unsafe_to_ignore(name: &str) -> bool {
    is_of_security(name) || name.starts_with(RULES) || nearest(name, registry::broker_settings()).is_some_and(protects)
}

/// Returns whether this setting decides who may connect, or what clients may do.
pub(crate) fn protects(setting: &str) -> bool {
    is_of_security(setting) || setting.starts_with(RULES) || PROTECTING.contains(&setting)
}

/// Returns the setting from which `name` differs so little that it is none of Kafka's other
/// settings.
pub(crate) fn typo_of(name: &str) -> Option<&'static str> {
    nearest(name, registry::broker_settings()).filter(|near| typos(name, near) <= 2)
}

/// Returns the setting that `name` may be meant to be.
pub(crate) fn suggestion(name: &str) -> Option<String> {
    if name.len() > TYPO_BYTES_MAX {
        return None;
    }
    let Some(rest) = name.strip_prefix(overrides::PREFIX) else {
        return similar(name, |_| true).map(str::to_owned);
    };
    // The name of the listener may have dots, if it comes from the environment.
    let split = |(dot, _)| {
        let near = similar(&rest[dot + 1..], is_overridable)?;
        Some((typos(&rest[dot + 1..], near), format!("{}{}.{near}", overrides::PREFIX, &rest[..dot])))
    };
    rest.match_indices('.').filter_map(split).min().map(|(_, name)| name)
}

/// Returns the most similar of the `wanted` settings: one with nearly the same letters, or else one
/// with nearly the same words.
fn similar(name: &str, wanted: fn(&str) -> bool) -> Option<&'static str> {
    let (name, rows) = (fold(name), || registry::broker_settings().filter(|row| wanted(row.name)));
    let related = rows().map(|row| row.name).filter(|row| has_words_of(row, &name) || has_words_of(&name, row));
    nearest(&name, rows()).or_else(|| related.min_by_key(|row| typos(&name, row)))
}

/// Returns whether `part` has several words, and `whole` has each of them or a word like it.
fn has_words_of(whole: &str, part: &str) -> bool {
    let is_like = |one: &str, other: &str| match one.len().min(other.len()) {
        ..4 => one == other,
        _ => one.starts_with(other) || other.starts_with(one) || typos(one, other) == 1,
    };
    part.contains('.') && part.split('.').all(|word| whole.split('.').any(|other| is_like(word, other)))
}

/// Returns what to do about a setting of an old Kafka or of another product.
pub(crate) fn advice(name: &str) -> Option<&'static str> {
    Some(match name {
        "port" | "host.name" => "Kafka has replaced it; write listeners=PLAINTEXT://HOST:PORT",
        "advertised.port" | "advertised.host.name" => {
            "Kafka has replaced it; write advertised.listeners=PLAINTEXT://HOST:PORT"
        }
        _ if name.starts_with("confluent.") => {
            "it belongs to Confluent Platform, whose additions Ailurus lacks; remove it"
        }
        _ => return None,
    })
}
