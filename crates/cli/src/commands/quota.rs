//! `ailurus quota`: sets, deletes and lists quotas, and explains who is throttled.

use std::collections::BTreeMap;

use ailurus_client::admin::access::quotas::{QuotaEntity, QuotaValues};
use ailurus_rt as rt;
use ailurus_security::quota::{CLIENT_ID, IP, Key, USER};
use ailurus_settings::Unit;
use ailurus_wire::describe_throttling::ThrottledClient;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::amounts;
use crate::args::names::remarks;
use crate::args::units::{show_age, show_bytes};
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// Commands for quotas.
#[derive(Debug, Subcommand)]
pub(crate) enum Quota {
    /// Set quotas of a user, a client id or an address.
    #[command(override_usage = "ailurus quota set <--user|--client-id|--ip|--default-...> <KEY=VALUE>...")]
    Set(Set),
    /// Remove quotas of a user, a client id or an address.
    #[command(
        visible_alias = "rm",
        override_usage = "ailurus quota delete <--user|--client-id|--ip|--default-...> [KEY]..."
    )]
    Delete(DeleteQuotaArgs),
    /// List all quotas.
    #[command(visible_alias = "ls", after_help = "Examples:\n  ailurus quota list")]
    List,
    /// Show who is throttled on each broker, by which rule, and since when.
    #[command(after_help = "Examples:\n  ailurus quota explain")]
    Explain,
}

/// The clients to which a quota applies.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct QuotaEntityArgs {
    /// The user, without `User:`. Clients that do not authenticate are the user ANONYMOUS.
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// Each user that has no quota of its own.
    #[arg(long)]
    default_user: bool,
    /// The client id. It can be combined with a user.
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// Each client id that has no quota of its own.
    #[arg(long)]
    default_client_id: bool,
    /// The address of clients, for connection_creation_rate.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "default_ip")]
    ip: Option<String>,
    /// Each address that has no quota of its own.
    #[arg(long)]
    default_ip: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus quota set --user alice producer_byte_rate=10MiB\n  \
    ailurus quota set --default-user request_percentage=50\n  \
    ailurus quota set --default-ip connection_creation_rate=20")]
pub(crate) struct Set {
    #[command(flatten)]
    entity: QuotaEntityArgs,
    /// Limits for each broker: producer_byte_rate, consumer_byte_rate, request_percentage,
    /// controller_mutation_rate or connection_creation_rate. Rates are per second.
    #[arg(required = true, value_name = "KEY=VALUE", value_delimiter = ',', value_parser = parse_quota)]
    quotas: Vec<(Key, f64)>,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus quota delete --user alice\n  \
    ailurus quota delete --default-user request_percentage")]
pub(crate) struct DeleteQuotaArgs {
    #[command(flatten)]
    entity: QuotaEntityArgs,
    /// The quotas to remove. Without any, all quotas of the entity are removed.
    #[arg(value_name = "KEY", value_delimiter = ',', value_parser = parse_key)]
    keys: Vec<Key>,
}

fn parse_key(text: &str) -> Result<Key, String> {
    Key::from_name(text).ok_or_else(|| format!("the quotas are {}", Key::ALL.map(Key::name).join(", ")))
}

fn parse_quota(text: &str) -> Result<(Key, f64), String> {
    let (name, value) = text.split_once('=').ok_or("write KEY=VALUE, for example producer_byte_rate=1MiB")?;
    let key = parse_key(name)?;
    let value = value.trim_end_matches(if key == Key::RequestPercentage { "%" } else { "/s" });
    let unit = if is_in_bytes(name) { Unit::Bytes } else { Unit::None };
    let with_unit = unit.read(value).map_err(|why| format!("{name} {why}"))?;
    let number = with_unit.map(|bytes| bytes as f64).or(value.parse().ok());
    Ok((key, number.ok_or_else(|| format!("{name} must be a number, not `{value}`"))?))
}

/// Returns a remark on a limit that was probably meant in another unit.
fn doubt(&(key, limit): &(Key, f64)) -> Option<String> {
    match key {
        Key::ProducerByteRate | Key::ConsumerByteRate => amounts::on_rate(key.name(), &limit.to_string()),
        Key::RequestPercentage if limit > 0.0 && limit < 1.0 => {
            Some(format!("{}={limit} is less than 1 % of a CPU; half of a CPU is 50", key.name()))
        }
        _ => None,
    }
}

fn is_in_bytes(quota: &str) -> bool {
    quota.contains("byte")
}

impl QuotaEntityArgs {
    fn components(self) -> QuotaEntity {
        let all = [
            (USER, self.user, self.default_user),
            (CLIENT_ID, self.client_id, self.default_client_id),
            (IP, self.ip, self.default_ip),
        ];
        let given = all.into_iter().filter(|(_, name, is_default)| name.is_some() || *is_default);
        given.map(|(entity_type, name, _)| (entity_type.to_owned(), name)).collect()
    }
}

impl Quota {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            Quota::Set(Set { entity, quotas }) => {
                let values: Vec<_> = quotas.iter().map(|(key, value)| (key.name(), Some(*value))).collect();
                let names = [("user", &entity.user), ("client-id", &entity.client_id)];
                remarks::warn(
                    names.into_iter().filter_map(|(flag, name)| remarks::on_quota_name(flag, name.as_ref()?)),
                );
                remarks::warn(quotas.iter().filter_map(doubt));
                let entity = entity.components();
                session.client.alter_quotas(&entity, &values).await?;
                let set = [(entity, quotas.iter().map(|(key, value)| (key.name().to_owned(), *value)).collect())];
                show_quotas(session, &set.into())
            }
            Quota::Delete(delete) => delete.run(session).await,
            Quota::List => show_quotas(session, &session.client.describe_quotas().await?),
            Quota::Explain => explain(session).await,
        }
    }
}

impl DeleteQuotaArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let entity = self.entity.components();
        let existing = session.client.describe_quotas().await?.remove(&entity).unwrap_or_default();
        let is_wanted = |name: &&str| self.keys.is_empty() || self.keys.iter().any(|key| key.name() == *name);
        let names: Vec<&str> = existing.keys().map(String::as_str).filter(is_wanted).collect();
        if names.is_empty() {
            let fault = CommandError::refused(format!("{} has no such quota", show_entity(&entity)));
            return Err(fault.hint("`ailurus quota list` shows the quotas"));
        }
        session.client.alter_quotas(&entity, &names.iter().map(|name| (*name, None)).collect::<Vec<_>>()).await?;
        let line = Section::line(format!("removed {} of {}", names.join(", "), show_entity(&entity)));
        session.output.show(&json!({ "entity": entity, "removed": names }), &[line])
    }
}

fn show_quotas(session: &Session, quotas: &BTreeMap<QuotaEntity, QuotaValues>) -> Result<(), CommandError> {
    let rows = quotas.iter().flat_map(|(entity, values)| {
        values.iter().map(|(key, value)| vec![show_entity(entity), key.clone(), show_limit(key, *value)])
    });
    let section = match quotas.is_empty() {
        true => Section::line("no quotas"),
        false => Section::Table { headings: vec!["ENTITY", "QUOTA", "#LIMIT"], rows: rows.collect() },
    };
    session.output.show(&quotas_value(quotas), &[section])
}

/// Returns quotas as JSON.
pub(crate) fn quotas_value(quotas: &BTreeMap<QuotaEntity, QuotaValues>) -> Value {
    quotas.iter().map(|(entity, values)| json!({ "entity": entity, "quotas": values })).collect()
}

/// Formats an entity as brokers do, with the user first.
fn show_entity(entity: &QuotaEntity) -> String {
    let component = |(of, name): (&String, &Option<String>)| format!("{of}={}", name.as_deref().unwrap_or("<default>"));
    entity.iter().rev().map(component).collect::<Vec<_>>().join(",")
}

fn show_limit(quota: &str, value: f64) -> String {
    match quota {
        _ if is_in_bytes(quota) => format!("{}/s", show_bytes(value as u64)),
        _ if quota == Key::RequestPercentage.name() => format!("{value} %"),
        _ => format!("{value}/s"),
    }
}

/// Shows the throttled clients of all brokers that answer. Fails afterwards if one did not.
async fn explain(session: &Session) -> Result<(), CommandError> {
    // With `shard.direct`, several nodes answer for the same broker.
    let (mut by_broker, mut is_complete) = (BTreeMap::new(), true);
    for node in session.client.present_brokers().await? {
        match session.client.describe_throttling(node.id).await {
            Ok(response) => _ = by_broker.insert(response.broker_id, response.clients),
            Err(error) if error.code().is_some() => return Err(error.into()),
            Err(error) => {
                tell(&format!("broker {} is left out: {error}", node.id));
                is_complete = false;
            }
        }
    }
    let mut throttled: Vec<_> =
        by_broker.into_iter().flat_map(|(broker, all)| all.into_iter().map(move |client| (broker, client))).collect();
    throttled.sort_by_key(|(broker, client)| (*broker, client.since_ms));
    let value = throttled.iter().map(throttled_json).collect();
    session.output.show(&value, &[throttled_section(&throttled, rt::unix_ms())])?;
    if is_complete { Ok(()) } else { Err(CommandError::reported()) }
}

fn throttled_json((broker, throttled): &(i32, ThrottledClient)) -> Value {
    json!({
        "broker": broker,
        "client": &*throttled.client,
        "quota": &*throttled.quota,
        "rule": &*throttled.rule,
        "limit": throttled.limit,
        "new_connections": throttled.is_for_new_connections,
        "since_ms": throttled.since_ms,
        "throttle_ms": throttled.remaining_ms,
        "count": throttled.count,
        "waited_ms": throttled.waited_ms,
    })
}

fn throttled_section(throttled: &[(i32, ThrottledClient)], now: i64) -> Section {
    if throttled.is_empty() {
        return Section::line("no client was throttled within the last 30 seconds");
    }
    let row = |(broker, it): &(i32, ThrottledClient)| {
        let client = if it.client.is_empty() { "all".to_owned() } else { it.client.to_string() };
        vec![
            broker.to_string(),
            if it.is_for_new_connections { format!("{client} (new connections)") } else { client },
            it.quota.to_string(),
            show_limit(&it.quota, it.limit),
            it.rule.to_string(),
            format!("{} ago", show_age((now - it.since_ms).max(0))),
            it.count.to_string(),
            format!("{} ms", it.remaining_ms),
        ]
    };
    Section::Table {
        headings: vec!["#BROKER", "CLIENT", "QUOTA", "#LIMIT", "RULE", "#SINCE", "#WAITS", "#REMAINING"],
        rows: throttled.iter().map(row).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rates_of_bytes_have_units() {
        assert_eq!(parse_quota("producer_byte_rate=2MiB"), Ok((Key::ProducerByteRate, 2_097_152.0)));
        assert_eq!(parse_quota("consumer_byte_rate=1000"), Ok((Key::ConsumerByteRate, 1000.0)));
        assert_eq!(parse_quota("request_percentage=0.5"), Ok((Key::RequestPercentage, 0.5)));
        assert_eq!(parse_quota("producer_byte_rate=1KiB/s"), Ok((Key::ProducerByteRate, 1024.0)));
        assert_eq!(parse_quota("request_percentage=50%"), Ok((Key::RequestPercentage, 50.0)));
        for text in ["request_percentage=1MiB", "producer_byte_rate=1MB", "producer_byte_rate", "bytes=1"] {
            assert!(parse_quota(text).is_err(), "{text}");
        }
    }
}
