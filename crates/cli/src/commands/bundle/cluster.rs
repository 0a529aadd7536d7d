//! The parts of a bundle that come from Kafka requests. Most are the JSON of another command.

use std::net::IpAddr;

use ailurus_broker::listen::is_nowhere;
use ailurus_client::admin::{DescribedConfig, Resource};
use ailurus_client::{BrokerMetadata, ClientError, Metadata};
use ailurus_wire::describe_mirrors::{DescribedMirror, MirroredTopic};
use serde_json::{Map, Value, json};

use super::contents::BundleContents;
use super::redact;
use crate::args::units::counted;
use crate::commands::storage::status::fault;
use crate::commands::{cluster, group, quota, table, topic};
use crate::output::error::CommandError;
use crate::output::unknown;
use crate::session::Session;

/// Adds the parts. Returns the admin ports that the settings of the brokers name.
pub(super) async fn collect(session: &Session, contents: &mut BundleContents) -> Vec<String> {
    let client = &session.client;
    let brokers = match client.present_brokers().await {
        Ok(brokers) => brokers,
        Err(error) => {
            // Each further request would wait as long, and fail in the same way.
            contents.fail("cluster/", CommandError::from(error).sentence());
            return Vec::new();
        }
    };
    contents.add_json("cluster/brokers.json", cluster::info(session).await.map(|(json, _)| json));
    contents.add_json("cluster/versions.json", cluster::versions(session).await.map(|(json, _)| json));
    contents.add_json("cluster/releases.json", cluster::upgrade::status(session).await);
    let listeners = add_broker_settings(session, &brokers, contents).await;
    match client.metadata(None, false).await {
        Ok(metadata) => add_topics(session, &metadata, contents).await,
        Err(error) => {
            for part in ["cluster/topics.json", "cluster/partitions.json", "cluster/settings/topics.json"] {
                contents.add_json(part, Err(error.clone().into()));
            }
        }
    }
    contents.add_json("cluster/log-dirs.json", cluster::log_dirs(session).await);
    add_groups(session, contents).await;
    contents.add_json("cluster/moves.json", moves(session).await);
    contents.add_json("cluster/mirrors.json", mirrors(session).await);
    let tables = client.describe_tables(None).await.map(|it| it.tables.iter().map(table::status::value).collect());
    contents.add_json("cluster/tables.json", tables.map_err(fault));
    let quotas = client.describe_quotas().await.map(|quotas| quota::quotas_value(&quotas));
    contents.add_json("cluster/quotas.json", quotas.map_err(CommandError::from));
    add_timed_requests(session, contents).await;
    // This comes last, because it keeps the client to its first broker.
    contents.add_json("cluster/health.json", cluster::health::examine(session).await.map(|(json, _)| json));
    for (broker, why) in client.take_left_out() {
        contents.fail("cluster/", &format!("broker {broker} is left out, because {why}"));
    }
    listeners
}

async fn add_timed_requests(session: &Session, contents: &mut BundleContents) {
    for (part, sampled) in [("cluster/slow-requests.json", false), ("cluster/sampled-requests.json", true)] {
        let choice = cluster::slow::SlowRequests::for_bundle(sampled);
        let answers = choice.ask(session).await;
        answers.iter().flat_map(|answers| &answers.left_out).for_each(|why| contents.fail(part, why));
        contents.add_json(part, answers.map(|answers| choice.value(&answers)));
    }
}

async fn moves(session: &Session) -> Result<Value, CommandError> {
    // Other brokers close the connection, and the request would be repeated until the time limit.
    if session.client.describe_health(None).await?.is_none() {
        return Err(CommandError::refused("the broker does not report moves: it is not Ailurus, or an early release"));
    }
    Ok(cluster::balance::report(&session.client.describe_balance(None, false).await?).0)
}

async fn mirrors(session: &Session) -> Result<Value, CommandError> {
    let topic = |topic: &MirroredTopic| {
        json!({
            "topic": &*topic.name, "promoted": topic.is_promoted, "lag_records": topic.figures.lag_offsets,
            "lag_ms": topic.figures.lag_ms, "fault": topic.partitions.iter().find_map(|it| it.fault.as_deref()),
        })
    };
    let mirror = |mirror: &DescribedMirror| {
        json!({
            "mirror": &*mirror.name, "state": &*mirror.state, "limit_bytes_per_second": mirror.bytes_per_second,
            "source": Value::from_iter(mirror.addresses.iter().map(|address| &**address)),
            "notes": Value::from_iter(mirror.notes.iter().map(|note| &*note.text)),
            "topics": Value::from_iter(mirror.topics.iter().map(topic)),
        })
    };
    Ok(session.client.describe_mirrors(None, false).await.map_err(fault)?.iter().map(mirror).collect())
}

async fn add_broker_settings(
    session: &Session,
    brokers: &[BrokerMetadata],
    contents: &mut BundleContents,
) -> Vec<String> {
    let mut listeners = Vec::new();
    for broker in brokers {
        let configs = session.client.describe_configs(&Resource::Broker(broker.id), false).await;
        listeners.extend(configs.iter().filter_map(|configs| admin_listener(&broker.host, configs)));
        let value = configs.map(|configs| configs.iter().map(setting_value).collect());
        contents.add_json(&format!("cluster/settings/broker-{}.json", broker.id), value.map_err(CommandError::from));
    }
    listeners.sort();
    listeners.dedup();
    listeners
}

fn setting_value(config: &DescribedConfig) -> Value {
    let value = config.value.as_deref().filter(|_| !config.sensitive).map(|value| redact::setting(&config.name, value));
    json!({ "name": config.name, "value": value, "source": config.source.name(), "sensitive": config.sensitive })
}

/// Returns the address of the admin port of the broker at `host`, if this machine can reach it.
fn admin_listener(host: &str, configs: &[DescribedConfig]) -> Option<String> {
    let setting = |name: &str| configs.iter().find(|config| config.name == name)?.value.as_deref();
    let (bound, port) = setting("admin.listener")?.rsplit_once(':').filter(|(_, port)| *port != "0")?;
    let bound = bound.trim_matches(['[', ']']);
    let is_loopback = |host: &str| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let host = match is_loopback(bound) {
        true => is_loopback(host).then_some(bound)?,
        false if bound.is_empty() || is_nowhere(bound) => host,
        false => bound,
    };
    let scheme = if setting("admin.tls.enable") == Some("true") { "https://" } else { "" };
    Some(if host.contains(':') { format!("{scheme}[{host}]:{port}") } else { format!("{scheme}{host}:{port}") })
}

async fn add_topics(session: &Session, metadata: &Metadata, contents: &mut BundleContents) {
    let sizes = session.client.topic_sizes(&metadata.topics).await;
    note_gaps(contents, "cluster/topics.json", "size", &sizes);
    contents.add_json("cluster/topics.json", Ok(topic::list_report(&metadata.topics, Some(&sizes)).0));
    contents.add_json("cluster/partitions.json", Ok(cluster::metadata_report(metadata).0["topics"].take()));

    let part = "cluster/settings/topics.json";
    let names: Vec<String> = metadata.topics.iter().map(|topic| topic.name.clone()).collect();
    let (names, overrides): (Vec<_>, Vec<_>) = match session.client.topic_overrides(&names).await {
        Ok(overrides) => overrides.into_iter().unzip(),
        Err(error) => return contents.add_json(part, Err(error.into())),
    };
    note_gaps(contents, part, "set of settings", &overrides);
    let setting = |(name, value): (String, Option<String>)| {
        let value = json!(value.map(|value| redact::setting(&name, &value)));
        (name, value)
    };
    let values = names.into_iter().zip(overrides).map(|(topic, set)| {
        json!({ "topic": topic, "settings": set.ok().map(|set| set.into_iter().map(setting).collect::<Map<_, _>>()) })
    });
    contents.add_json(part, Ok(values.collect()));
}

async fn add_groups(session: &Session, contents: &mut BundleContents) {
    let part = "cluster/groups.json";
    match session.client.list_groups().await {
        Ok(groups) => {
            let lags = session.client.group_lags(&groups).await;
            note_gaps(contents, part, "lag", &lags);
            contents.add_json(part, Ok(group::list_report(&groups, Some(&lags)).0));
        }
        Err(error) => contents.add_json(part, Err(error.into())),
    }
}

/// Lists a part as incomplete if some of its `values` are unknown.
fn note_gaps<T>(contents: &mut BundleContents, part: &str, what: &str, values: &[Result<T, ClientError>]) {
    if let Some(why) = values.iter().find_map(unknown::reason) {
        let items = counted(values.iter().filter(|value| value.is_err()).count() as i64, "item");
        contents.fail(part, &format!("the {what} of {items} is unknown: {why}"));
    }
}

#[cfg(test)]
mod tests {
    use ailurus_client::admin::DescribedSource;

    use super::*;

    #[test]
    fn the_loopback_listener_of_another_machine_is_not_asked() {
        for (host, listener, tls, expected) in [
            ("localhost", "127.0.0.1:9644", "false", Some("127.0.0.1:9644")),
            ("kafka-1", "127.0.0.1:9644", "false", None),
            ("kafka-1", "0.0.0.0:9644", "true", Some("https://kafka-1:9644")),
            ("::1", ":9644", "false", Some("[::1]:9644")),
            ("localhost", "127.0.0.1:0", "false", None),
            ("localhost", "", "false", None),
        ] {
            let configs = [("admin.listener", listener), ("admin.tls.enable", tls)].map(|(name, value)| {
                let (name, value, source) = (name.to_owned(), Some(value.to_owned()), DescribedSource::Static);
                DescribedConfig { name, value, source, read_only: true, sensitive: false, documentation: None }
            });
            assert_eq!(admin_listener(host, &configs).as_deref(), expected, "{host} {listener}");
        }
    }
}
