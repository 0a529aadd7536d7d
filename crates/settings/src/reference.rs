//! Generates the reference page of all settings, and the list of their names, from their rows.

use std::fmt::Write;

use crate::Profile;
use crate::files::providers::PROVIDERS;
use crate::registry::{broker_settings, group_settings, subscription_settings, topic_settings};
use crate::schema::setting;
use crate::schema::setting::{Scope, Setting};
use crate::startup::unknown_names::WITHOUT_EFFECT;
use crate::table::topic::TOPIC;

const HEAD: &str = "\
<!-- Written by `cargo xtask docs` from crates/settings. Change the rows there. -->

# Settings

Settings that Kafka has as well have the same names, types and defaults. The broker uses the value from the first of these
sources that contains the setting:

1. for topics, the configuration of the topic: `ailurus topic create --config retention.ms=86400000`, or any Kafka tool;
2. for settings marked *live*, the value that was set through the API for this broker, then the one for all brokers;
3. `--set NAME=VALUE` and the flags of `ailurus start`;
4. the environment: `AILURUS_NUM_PARTITIONS=4` is `num.partitions`;
5. the file given with `--config`: TOML (`num.partitions = 4`), or a `server.properties` of Apache Kafka;
6. the profile given with `--mode`;
7. the default.

Sizes and times may have a unit in all of these and in the commands of `ailurus`: `64MiB`, `2GiB`, `500ms`, `7d`. `64MB` is
refused, because it is ambiguous: a megabyte can be 1000 or 1024 kilobytes. Other Kafka tools send plain numbers. In a TOML file,
put a name in quotes if another name begins with it: `\"max.connections\" = 1000`.

A file whose name ends in `.properties` is read in the same way as by Apache Kafka. In each source, a setting without effect
causes a warning, and an unknown setting of security stops the start: see [the rules](../operations/settings.md#mistakes).
`config.providers` and `config.providers.NAME.*` declare [config providers](../operations/settings.md#config-providers).
";

/// Returns the complete page in Markdown.
pub fn page() -> String {
    let mut out = HEAD.to_owned();
    profile(&mut out);
    let behind: Vec<_> = topic_settings().flat_map(|row| row.broker).map(|(name, _)| *name).collect();
    let is_behind = |row: &&'static Setting| behind.contains(&row.name);
    section(
        &mut out,
        "Topics",
        "Each topic can have its own values. Changes take effect at once.",
        topic_settings().filter(|row| row.active),
    );
    let text = "Each group can have its own values: `ailurus config alter group NAME`, or `kafka-configs --group NAME`. \
                Changes take effect at once. Groups with the classic protocol have no settings.";
    section(&mut out, "Groups", text, group_settings().filter(|row| row.active));
    let text = "`kafka-client-metrics` sets them. See [monitoring](../operations/monitoring.md).";
    section(&mut out, "Telemetry subscriptions", text, subscription_settings());
    let broker = broker_settings().filter(|row| row.active && !is_behind(row));
    section(
        &mut out,
        "Brokers",
        "Settings marked *live* can be changed through the API and take effect at once. All others take effect at the next start.",
        broker,
    );
    defaults(&mut out);
    let text = "Kafka's tools set and read these settings. The broker checks, stores and shows them, but they have no effect. \
         Setting one causes a warning.";
    section(&mut out, "Accepted without effect: topics", text, topic_settings().filter(|row| !row.active));
    section(&mut out, "Accepted without effect: groups", text, group_settings().filter(|row| !row.active));
    let broker = broker_settings().filter(|row| !row.active && !is_behind(row));
    section(&mut out, "Accepted without effect: brokers", text, broker);
    out
}

fn profile(out: &mut String) {
    let pairs = Profile::Dev.settings().iter().map(|(name, value)| format!("`{name}={value}`"));
    let pairs = pairs.collect::<Vec<_>>().join(", ");
    line(out, format_args!("\n`--mode dev` sets {pairs}. Records are as durable as in the other profile."));
}

fn section(out: &mut String, title: &str, text: &str, rows: impl Iterator<Item = &'static Setting>) {
    line(out, format_args!("\n## {title}\n\n{text}\n"));
    line(out, format_args!("| name | type | default | allowed | what it does |\n|---|---|---|---|---|"));
    for row in rows {
        line(out, format_args!("{}", ReferenceRow(row)));
    }
}

/// Lists the broker settings that are defaults of topic settings, without repeating their
/// documentation.
fn defaults(out: &mut String) {
    let text = "These broker settings apply to all topics without their own value. If there are several names, the first \
                one that is set applies. Only the first name can be changed live.";
    line(out, format_args!("\n## Defaults for topics\n\n{text}\n\n| topic | broker |\n|---|---|"));
    for row in topic_settings().filter(|row| !row.broker.is_empty()) {
        let names = row.broker.iter().map(|(name, _)| format!("`{name}`")).collect::<Vec<_>>().join(", ");
        let effect = if TOPIC.iter().any(|active| active.name == row.name) { "" } else { " (no effect)" };
        line(out, format_args!("| `{}`{effect} | {names} |", row.name));
    }
}

fn line(out: &mut String, text: std::fmt::Arguments<'_>) {
    writeln!(out, "{text}").expect("writing to a string cannot fail");
}

/// One line of a table in the page.
struct ReferenceRow(&'static Setting);

impl std::fmt::Display for ReferenceRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Setting { name, kind, unit, valid, scope, example, doc, .. } = self.0;
        let live = if *scope == Scope::BrokerDynamic { " *live*" } else { "" };
        let unit = if *unit == setting::Unit::None { String::new() } else { format!(", {}", unit.name()) };
        let default = match self.0.default {
            None => self
                .0
                .broker
                .first()
                .filter(|_| *scope == Scope::Group)
                .map_or("unset".to_owned(), |(name, _)| format!("`{name}`")),
            Some("") => "empty".to_owned(),
            Some(text) => format!("`{text}`"),
        };
        let valid = match (self.0.min, self.0.max) {
            (Some(min), Some(max)) => format!("`{min}` to `{max}`"),
            (None, Some(max)) => format!("{valid}, at most `{max}`"),
            _ => valid.to_string(),
        };
        let example = if example.is_empty() { String::new() } else { format!(" Example: `{example}`.") };
        write!(f, "| `{name}`{live} | {kind}{unit} | {default} | {valid} | {doc}{example} |")
    }
}

/// Returns the names that a configuration file may have, as YAML for the Helm chart.
pub fn names() -> String {
    let line = |name: &str| format!("  - {name}\n");
    let settings: String = broker_settings().map(|row| row.name).chain([PROVIDERS]).map(line).collect();
    // Users choose the names of providers, so the broker judges their settings.
    let of_providers = format!("{PROVIDERS}.");
    let prefixes: String = WITHOUT_EFFECT.iter().copied().chain([&of_providers[..]]).map(line).collect();
    format!("# Written by `cargo xtask docs` from crates/settings.\nsettings:\n{settings}ignoredPrefixes:\n{prefixes}")
}
