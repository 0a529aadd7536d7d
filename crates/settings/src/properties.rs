//! Reads the `server.properties` of Apache Kafka as a configuration file.
//!
//! The syntax is that of `java.util.Properties`. Every line of the file is either applied, reported
//! as a line without effect, or refused with a reason. All refusals are reported together. An
//! unknown security setting is always refused, because a broker that ignored it might be open.

use std::iter::Peekable;
use std::str::Chars;

use crate::overrides::row_of;
use crate::value::list;
use crate::{BrokerSettings, Layer, StartupError};

/// Prefixes of settings that have no equivalent here and that a single broker does not need.
const WITHOUT_EFFECT: &[&str] = &[
    "auto.include.jmx.reporter",
    "auto.leader.rebalance.enable",
    "broker.heartbeat.interval.ms",
    "broker.id.generation.enable",
    "broker.session.timeout.ms",
    "client.telemetry.",
    "controller.",
    "controlled.shutdown.",
    "delete.records.purgatory.",
    "fetch.purgatory.",
    "group.consumer.",
    "group.coordinator.",
    "group.share.",
    "group.streams.",
    "early.start.listeners",
    "initial.broker.registration.timeout.ms",
    "kafka.metrics.",
    "leader.imbalance.",
    "log.cleaner.io.",
    "log.dir.failure.timeout.ms",
    "log.flush.offset.",
    "log.flush.start.",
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
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "share.coordinator.",
    "socket.connection.",
    "socket.listen.",
    "socket.receive.",
    "socket.send.",
    "transaction.",
    "transactional.",
    "zookeeper.",
];

const OPEN: &str = "Ailurus lacks this security setting, and does not ignore it; remove the line if it is not needed";
const JAVA: &str = "Ailurus cannot load Java classes; remove the line";

/// Prefixes of unknown settings that must not be ignored, because the broker would not do what the
/// file says. Each has the advice for the error message.
const REFUSED: &[(&str, &str)] = &[
    ("allow.everyone.", OPEN),
    ("authorizer.", OPEN),
    ("delegation.", OPEN),
    ("listener.name.", OPEN),
    ("password.encoder.", OPEN),
    ("principal.", OPEN),
    ("sasl.", OPEN),
    ("security.providers", OPEN),
    ("ssl.", OPEN),
    ("super.users", OPEN),
    ("alter.config.policy.", JAVA),
    ("client.quota.callback.", JAVA),
    ("create.topic.policy.", JAVA),
];

/// A property of the file, with its continuation lines joined.
pub struct Property {
    /// The number of the line on which the property begins.
    pub line: usize,
    /// The name.
    pub name: String,
    /// The value, which may be a secret.
    pub value: String,
}

impl BrokerSettings {
    /// Applies a configuration file of Apache Kafka. `file` is the name of the file for error
    /// messages. Returns the names of the properties that have no effect on this broker.
    ///
    /// # Errors
    /// All properties that cannot be applied, each with the reason.
    pub fn load_properties(&mut self, file: &str, bytes: &[u8]) -> Result<Vec<String>, StartupError> {
        let (mut idle, mut errors) = (Vec::new(), Vec::new());
        for property in &parse_properties(bytes) {
            match self.apply(property) {
                Ok(true) => {}
                Ok(false) => idle.push(property.name.clone()),
                Err(error) => errors.push(error.at(format!("{file}:{}", property.line))),
            }
        }
        match errors.len() {
            0 => Ok(idle),
            1 => Err(errors.remove(0)),
            _ => Err(StartupError::Several(errors)),
        }
    }

    /// Applies one property. Returns false if it has no effect.
    fn apply(&mut self, property: &Property) -> Result<bool, StartupError> {
        let (name, value) = (&property.name[..], &property.value[..]);
        let refuse = |reason: &str| Err(StartupError::Unsupported { name: name.to_owned(), reason: reason.to_owned() });
        let begins = |beginning: &&str| name.starts_with(*beginning);
        match name {
            "process.roles" if !list(value).any(|role| role == "broker") => {
                return refuse("this is the file of a controller; Ailurus needs none, use the file of the broker");
            }
            "controller.quorum.voters" | "controller.quorum.bootstrap.servers" if list(value).count() > 1 => {
                return refuse(
                    "brokers find each other through cluster.listener and cluster.seeds; set them, and remove the line",
                );
            }
            "remote.log.storage.system.enable" if value == "true" => {
                return refuse("Ailurus has no tiered storage yet; remove the line to keep all data on the disk");
            }
            _ => {}
        }
        let refused = REFUSED.iter().find(|(beginning, _)| begins(beginning));
        match (row_of(name), refused) {
            (Some(row), _) => self.set(Layer::File, name, value).map(|()| row.active),
            _ if WITHOUT_EFFECT.iter().any(begins) => Ok(false),
            // A security setting without a value has no effect.
            (_, Some(_)) if value.is_empty() => Ok(false),
            (_, Some((_, reason))) => refuse(reason),
            (None, None) => Err(StartupError::unknown(name)),
        }
    }
}

/// Parses a file in the syntax of `java.util.Properties`. The properties keep their order.
pub fn parse_properties(bytes: &[u8]) -> Vec<Property> {
    // Java reads such a file as Latin-1, in which each byte is a character.
    let text = String::from_utf8(bytes.to_vec()).unwrap_or_else(|_| bytes.iter().copied().map(char::from).collect());
    let mut properties = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((line, text)) = lines.next() {
        let text = text.trim_start_matches(BLANK);
        if text.is_empty() || text.starts_with(['#', '!']) {
            continue;
        }
        let mut whole = text.to_owned();
        while whole.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1 {
            whole.pop();
            let Some((_, next)) = lines.next() else { break };
            whole.push_str(next.trim_start_matches(BLANK));
        }
        let mut chars = whole.chars().peekable();
        let name = take(&mut chars, |c| BLANK.contains(&c) || c == '=' || c == ':');
        skip_blanks(&mut chars);
        if chars.next_if(|c| *c == '=' || *c == ':').is_some() {
            skip_blanks(&mut chars);
        }
        let value = take(&mut chars, |_| false);
        properties.push(Property { line, name, value: value.trim_end().to_owned() });
    }
    properties
}

const BLANK: [char; 3] = [' ', '\t', '\u{c}'];

fn skip_blanks(chars: &mut Peekable<Chars<'_>>) {
    while chars.next_if(|c| BLANK.contains(c)).is_some() {}
}

/// Reads characters and resolves their escapes, up to an unescaped character for which `ends` is
/// true.
fn take(chars: &mut Peekable<Chars<'_>>, ends: impl Fn(char) -> bool) -> String {
    let mut text = String::new();
    while let Some(c) = chars.next_if(|c| !ends(*c)) {
        text.extend(match c {
            '\\' => chars.next().map(|escaped| match escaped {
                't' => '\t',
                'n' => '\n',
                'r' => '\r',
                'f' => '\u{c}',
                'u' => {
                    let digits: String = chars.by_ref().take(4).collect();
                    u32::from_str_radix(&digits, 16)
                        .ok()
                        .and_then(char::from_u32)
                        .unwrap_or(char::REPLACEMENT_CHARACTER)
                }
                other => other,
            }),
            other => Some(other),
        });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_syntax_is_that_of_java() {
        let text = "# a comment\n! another = one\n\n  a = 1 \nb:2\nc 3\n d\\ e\\=f = x\\ty\\u0041\\\\\ng = 1,\\\n    2,\\\n\t3\nh=\ni\nj = a = b\nk = \\";
        let found: Vec<_> = parse_properties(text.as_bytes()).into_iter().map(|p| (p.line, p.name, p.value)).collect();
        let expected = [
            (4, "a", "1"),
            (5, "b", "2"),
            (6, "c", "3"),
            (7, "d e=f", "x\tyA\\"),
            (8, "g", "1,2,3"),
            (11, "h", ""),
            (12, "i", ""),
            (13, "j", "a = b"),
            (14, "k", ""),
        ];
        assert_eq!(found, expected.map(|(line, name, value)| (line, name.to_owned(), value.to_owned())));
    }
}
