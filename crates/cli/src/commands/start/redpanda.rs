//! Translates the start command of Redpanda's Compose files to that of `ailurus start`.
//!
//! Invariants: a command line without a word that only Redpanda has is left alone. Each flag that
//! is changed or dropped gets a note. A setting that protects the broker is never dropped.

use std::collections::{BTreeMap, VecDeque};

use ailurus_broker::StartError;

/// The port on which Redpanda's brokers talk to each other, unless an address has another one.
const RPC_PORT: u16 = 33145;

/// The flags that have another name here.
const RENAMED: [(&str, &str); 5] = [
    ("--smp", "--shards"),
    ("--rpc-addr", "--cluster-addr"),
    ("--advertise-rpc-addr", "--advertise-cluster-addr"),
    ("--pandaproxy-addr", "--proxy-addr"),
    ("--schema-registry-addr", "--registry-addr"),
];

/// The flags that may be repeated in Redpanda, and take one list here.
const LISTS: [&str; 5] = ["--kafka-addr", "--advertise-kafka-addr", "--seeds", "--proxy-addr", "--registry-addr"];

/// The flags whose value is `true` or `false`, and may be left out.
const SWITCHES: [&str; 8] = [
    "--overprovisioned",
    "--thread-affinity",
    "--check",
    "--tune",
    "--lock-memory",
    "--mbind",
    "--unsafe-bypass-fsync",
    "--abort-on-seastar-bad-alloc",
];

/// The flags that have no effect, separated by spaces, with the reason.
const IGNORED: [(&str, &str); 7] = [
    ("--reserve-memory", "--memory is the limit of the whole process"),
    ("--check", "`ailurus doctor` tests a machine"),
    ("--advertise-pandaproxy-addr", "the proxy uses the address of each request, or proxy.advertised.url"),
    ("--unsafe-bypass-fsync", "records are flushed unless a topic has write.caching=true"),
    ("--cpuset", "the broker uses the CPUs that `taskset` or its container gives it"),
    ("--logger-log-level", "AILURUS_LOG sets the levels of loggers"),
    (
        "--tune --lock-memory --mbind --hugepages --install-dir --well-known-io --io-properties --io-properties-file \
         --num-io-queues --max-io-requests --reactor-backend --abort-on-seastar-bad-alloc --blocked-reactor-notify-ms \
         --max-networking-io-control-blocks",
        "the broker needs no such tuning",
    ),
];

/// The properties below `redpanda.` that are settings here, with the same unit.
const PROPERTIES: [(&str, &str); 23] = [
    ("auto_create_topics_enabled", "auto.create.topics.enable"),
    ("data_directory", "log.dirs"),
    ("default_topic_partitions", "num.partitions"),
    ("default_topic_replications", "default.replication.factor"),
    ("delete_retention_ms", "log.retention.ms"),
    ("group_initial_rebalance_delay", "group.initial.rebalance.delay.ms"),
    ("group_max_session_timeout_ms", "group.max.session.timeout.ms"),
    ("group_min_session_timeout_ms", "group.min.session.timeout.ms"),
    ("group_topic_partitions", "offsets.topic.num.partitions"),
    ("kafka_batch_max_bytes", "message.max.bytes"),
    ("kafka_connections_max", "max.connections"),
    ("kafka_request_max_bytes", "socket.request.max.bytes"),
    ("log_cleanup_policy", "log.cleanup.policy"),
    ("log_message_timestamp_type", "log.message.timestamp.type"),
    ("log_retention_ms", "log.retention.ms"),
    ("log_segment_size", "log.segment.bytes"),
    ("node_id", "node.id"),
    ("rack", "broker.rack"),
    ("retention_bytes", "log.retention.bytes"),
    ("storage_min_free_bytes", "storage.min.free.bytes"),
    ("transaction_coordinator_partitions", "transaction.state.log.num.partitions"),
    ("transactional_id_expiration_ms", "transactional.id.expiration.ms"),
    ("write_caching_default", "write.caching"),
];

/// The properties that the broker does not need, whatever their value.
const NEEDLESS: [&str; 8] = [
    "developer_mode",
    "empty_seed_starts_cluster",
    "enable_idempotence",
    "enable_metrics_reporter",
    "enable_transactions",
    "enable_usage",
    "fetch_reads_debounce_timeout",
    "topic_partitions_per_shard",
];

/// The arguments of `ailurus start` for a command line of Redpanda.
#[derive(Debug, Default)]
pub(crate) struct RedpandaStart {
    /// The arguments, beginning with `start`.
    pub(crate) words: Vec<String>,
    /// A sentence for each flag that was translated or ignored.
    pub(crate) notes: Vec<String>,
    /// The values of the flags in [`LISTS`].
    lists: BTreeMap<&'static str, Vec<String>>,
}

impl RedpandaStart {
    /// Translates the arguments of the process. Returns `None` unless they are Redpanda's start.
    ///
    /// # Errors
    /// A property has no counterpart, and cannot be ignored.
    pub(crate) fn translate(words: &[String]) -> Result<Option<RedpandaStart>, StartError> {
        // An image whose entry point is `ailurus start` puts that before `redpanda start`.
        let is_command = |word: &str| word.split(' ').all(|part| ["rpk", "redpanda", "start"].contains(&part));
        let (command, flags) = words.split_at(words.iter().take_while(|word| is_command(word)).count());
        if !command.iter().any(|word| word.ends_with("start")) {
            return Ok(None);
        }
        let mut rest: VecDeque<String> = flags.iter().flat_map(|word| split_item(word)).collect();
        let is_foreign = command != ["start"] || rest.len() != flags.len();
        let mut start = RedpandaStart { words: vec!["start".to_owned()], ..RedpandaStart::default() };
        while let Some(word) = rest.pop_front() {
            start.take(word, &mut rest)?;
        }
        if !is_foreign && start.notes.is_empty() {
            return Ok(None);
        }
        start.add_lists();
        start.add_addresses();
        Ok(Some(start))
    }

    /// Translates one word, and takes its value from `rest`.
    fn take(&mut self, word: String, rest: &mut VecDeque<String>) -> Result<(), StartError> {
        let (flag, attached) = word.split_once('=').map_or((&word[..], None), |(flag, value)| (flag, Some(value)));
        let renamed = RENAMED.iter().find(|(theirs, _)| *theirs == flag).map(|(_, ours)| *ours);
        let list = LISTS.into_iter().find(|list| *list == renamed.unwrap_or(flag));
        let ignored = IGNORED.iter().find(|(flags, _)| flags.split(' ').any(|it| it == flag));
        let is_switch = SWITCHES.contains(&flag);
        let is_known = renamed.or(list).is_some() || ignored.is_some() || is_switch;
        let is_value = |next: &mut String| !is_switch || ["true", "false", "0", "1"].contains(&&next[..]);
        let value = match attached {
            _ if !is_known && !["--mode", "--set", "--default-log-level"].contains(&flag) => None,
            Some(value) => Some(value.to_owned()),
            None => rest.pop_front_if(is_value).or(is_switch.then(|| "true".to_owned())),
        };
        let Some(value) = value else {
            self.words.push(renamed.map_or(word.clone(), str::to_owned));
            return Ok(());
        };
        self.notes.extend(renamed.map(|ours| format!("{flag} is read as {ours}")));
        let is_on = !["false", "0"].contains(&&value[..]);
        match (flag, &value[..], list, ignored) {
            (_, _, Some(list), _) => self.lists.entry(list).or_default().extend(value.split(',').map(str::to_owned)),
            (_, _, _, Some((_, why))) => self.notes.push(format!("{flag} is ignored: {why}")),
            ("--overprovisioned", ..) if is_on => self.replace(flag, "--set=shard.pin=false"),
            ("--thread-affinity", ..) if !is_on => self.replace(flag, "--set=shard.pin=false"),
            ("--overprovisioned" | "--thread-affinity", ..) => {
                self.notes.push(format!("{flag} is ignored: the setting shard.pin decides"));
            }
            ("--mode", "dev-container", ..) => self.replace("--mode dev-container", "--mode=dev"),
            ("--default-log-level", "debug", ..) => self.replace("--default-log-level=debug", "-v"),
            ("--default-log-level", "trace", ..) => self.replace("--default-log-level=trace", "-vv"),
            ("--default-log-level", level, ..) => {
                self.notes.push(format!("{flag} is ignored: the level is info, unless AILURUS_LOG={level} sets it"));
            }
            ("--set", pair, ..) if is_property(pair) => self.set_property(pair)?,
            _ => self.words.push(format!("{}={value}", renamed.unwrap_or(flag))),
        }
        Ok(())
    }

    fn replace(&mut self, theirs: &str, ours: &str) {
        self.notes.push(format!("{theirs} is read as {}", ours.replacen('=', " ", 1)));
        self.words.push(ours.to_owned());
    }

    fn set_property(&mut self, pair: &str) -> Result<(), StartError> {
        // The value may be a secret, so it must not count as a part of the name after a slip.
        let (name, value) = pair.split_once(['=', ':', ' ']).map_or((pair, ""), |(name, value)| (name, value.trim()));
        let property = name.strip_prefix("redpanda.").unwrap_or(name);
        let protects = ["sasl", "tls", "auth", "superusers"].iter().any(|part| property.contains(part));
        if let Some((_, setting)) = PROPERTIES.iter().find(|(theirs, _)| *theirs == property) {
            self.notes.push(format!("--set {name} is read as --set {setting}"));
            self.words.push(format!("--set={setting}={value}"));
        } else if NEEDLESS.contains(&property) || name.starts_with("rpk.") || (protects && value == "false") {
            self.notes.push(format!("--set {name} is ignored: the broker does not need it"));
        } else {
            let hint = match protects {
                true => "TLS, SASL and ACLs have Kafka's settings; see docs/operations/securing-a-cluster.md",
                false => "settings have Kafka's names; `ailurus config reference` explains them",
            };
            return Err(
                StartError::settings(format!("--set {name}: Ailurus lacks this property of Redpanda")).hint(hint)
            );
        }
        Ok(())
    }

    fn add_lists(&mut self) {
        for (flag, mut values) in std::mem::take(&mut self.lists) {
            if flag == "--seeds" {
                let has_no_port = |seed: &&mut String| !seed.is_empty() && !seed.contains(':');
                values.iter_mut().filter(has_no_port).for_each(|seed| *seed += &format!(":{RPC_PORT}"));
            } else if !flag.ends_with("kafka-addr") {
                let others = values.split_off(1);
                values[0] = values[0].rsplit("://").next().unwrap_or_default().to_owned();
                let first = &values[0];
                self.notes.extend(others.iter().map(|other| {
                    format!(
                        "{flag} has one address, so {other} is not opened; publish the port of {first} in its place"
                    )
                }));
            }
            self.words.push(format!("{flag}={}", values.join(",")));
        }
    }

    /// Deals with the addresses on which Redpanda would listen without a flag.
    fn add_addresses(&mut self) {
        let value = |flag: &str| self.words.iter().find_map(|word| word.strip_prefix(flag)).map(str::to_owned);
        if value("--advertise-kafka-addr").is_some() && value("--kafka-addr").is_none() {
            self.notes
                .push("clients on other machines need --kafka-addr 0.0.0.0:9092, or the setting listeners".into());
        }
        if value("--mode=dev").is_none() && value("--registry-addr").or(value("--proxy-addr")).is_none() {
            self.notes.push("--registry-addr and --proxy-addr turn the schema registry and the HTTP proxy on".into());
        }
        if let Some(address) = value("--advertise-cluster-addr=").filter(|_| value("--cluster-addr").is_none()) {
            self.notes.push(format!("without --rpc-addr, the broker listens for other brokers on {address}"));
            self.words.push(format!("--cluster-addr={address}"));
        }
    }
}

/// Splits an item of a Compose file such as `--smp 1`, as the shell of Redpanda's image does.
fn split_item(word: &str) -> Vec<String> {
    match word.starts_with("--") && word.split('=').next().is_some_and(|flag| flag.contains(' ')) {
        true => word.split_whitespace().map(str::to_owned).collect(),
        false => vec![word.to_owned()],
    }
}

fn is_property(pair: &str) -> bool {
    ["redpanda.", "rpk.", "pandaproxy.", "pandaproxy_client.", "schema_registry.", "schema_registry_client."]
        .iter()
        .any(|section| pair.starts_with(section))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Translates a line whose words are separated by spaces. `~` is a space within a word.
    fn translated(line: &str) -> String {
        let words: Vec<String> = line.split(' ').map(|word| word.replace('~', " ")).collect();
        match RedpandaStart::translate(&words) {
            Ok(start) => start.map_or("unchanged".to_owned(), |start| start.words.join(" ")),
            Err(error) => error.message().to_owned(),
        }
    }

    #[test]
    fn the_flags_of_redpanda_are_translated() {
        for (line, expected) in [
            ("start --mode dev --kafka-addr a://:1 --set x=y --seeds a", "unchanged"),
            ("start --ready-line=a~b", "unchanged"),
            ("redpanda admin brokers list", "unchanged"),
            ("topic list --smp 1", "unchanged"),
            ("start --smp=1 --memory 1G", "start --shards=1 --memory 1G"),
            ("start redpanda start --smp~1 --mode~dev-container", "start --shards=1 --mode=dev"),
            ("rpk redpanda start --overprovisioned --node-id 0", "start --set=shard.pin=false --node-id 0"),
            ("start --check=false --check false --reserve-memory 0M --default-log-level=info", "start"),
            ("start --default-log-level debug --smp", "start -v --shards"),
            ("redpanda start --kafka-addr a://:1 --kafka-addr b://:2", "start --kafka-addr=a://:1,b://:2"),
            ("start --pandaproxy-addr in://h:1,out://h:2 --advertise-pandaproxy-addr x", "start --proxy-addr=h:1"),
            ("start --schema-registry-addr h:1", "start --registry-addr=h:1"),
            ("start --rpc-addr h:1 --seeds a,b:2", "start --cluster-addr=h:1 --seeds=a:33145,b:2"),
            ("start --advertise-rpc-addr h:1", "start --advertise-cluster-addr=h:1 --cluster-addr=h:1"),
            ("start --set~redpanda.default_topic_partitions=3", "start --set=num.partitions=3"),
            ("start --set redpanda.enable_transactions=true --set redpanda.enable_sasl=false", "start"),
            (
                "start --set redpanda.secret_key:hunter2",
                "--set redpanda.secret_key: Ailurus lacks this property of Redpanda",
            ),
            (
                "start --set redpanda.enable_sasl=true",
                "--set redpanda.enable_sasl: Ailurus lacks this property of Redpanda",
            ),
        ] {
            assert_eq!(translated(line), expected, "{line}");
        }
    }

    #[test]
    fn properties_become_settings_that_exist() {
        for (_, setting) in PROPERTIES {
            assert!(ailurus_settings::registry::broker(setting).is_some(), "{setting}");
        }
    }
}
