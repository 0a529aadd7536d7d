//! `ailurus cluster health`: reports whether the cluster is healthy, with the reasons if it is not.

use ailurus_client::admin::{DescribedConfig, LogDir, Resource};
use ailurus_client::{Client, Metadata, PartitionMetadata, TopicMetadata};
use ailurus_wire::describe_health::{DescribeHealthResponse, Finding};
use serde_json::{Value, json};

use crate::args::units::{counted, show_age, show_bytes};
use crate::commands::storage;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;
use ailurus_broker::disk_reserve;

/// Maximum number of partitions that one reason names. Further partitions are only counted.
const NAMED_MAX: usize = 5;

/// Prints the report. If the cluster is unhealthy, fails without a message, so that only the exit
/// code is added.
pub(crate) async fn run(session: &Session) -> Result<(), CommandError> {
    let (json, sections) = examine(session).await?;
    session.output.show(&json, &sections)?;
    if json["healthy"] == true { Ok(()) } else { Err(CommandError::reported()) }
}

/// Returns the report, from the view of the client's first broker.
pub(crate) async fn examine(session: &Session) -> Result<(Value, Vec<Section>), CommandError> {
    let client = &session.client;
    client.keep_to_first_broker();
    let mut health = client.describe_health(None).await?;
    // Without a controller, the topics of this broker may be out of date.
    let metadata = match &health {
        Some(health) if health.controller_id < 0 => None,
        _ => Some(client.metadata(None, false).await?),
    };
    let mut of_disks = Vec::new();
    let brokers = metadata.iter().flat_map(|metadata| &metadata.brokers);
    for broker in brokers.filter(|broker| !is_unreachable(health.as_ref(), broker.id)) {
        of_disks.extend(check_disks(client, broker.id).await);
    }
    if health.is_some() && !of_disks.is_empty() {
        // A broker may have failed while it was asked.
        health = client.describe_health(None).await?;
    }
    let findings = health.as_ref().map_or(&[][..], |health| &health.findings);
    let mut reasons: Vec<String> = match health {
        Some(_) => findings.iter().filter(|finding| finding.is_problem).map(explain).collect(),
        // Other brokers than Ailurus tell only which partitions are affected.
        None => metadata.iter().flat_map(partition_reasons).collect(),
    };
    reasons.extend(of_disks);
    let (mut json, mut sections) = match &metadata {
        Some(metadata) => report(metadata, &reasons),
        None => (json!({ "healthy": false, "reasons": reasons }), unhealthy(&reasons)),
    };
    json["findings"] = findings.iter().map(value).collect();
    if let Some(health) = health.as_ref().filter(|health| !health.tiers.is_empty()) {
        let (tiers, line) = storage::status::summary(&health.tiers);
        json["tiers"] = tiers;
        sections.push(line);
    }
    let risks = findings.iter().filter(|finding| !finding.is_problem);
    sections.extend(risks.map(|risk| Section::Lines(format!("note: {}", explain(risk)))));
    Ok((json, sections))
}

/// Returns whether `health` calls a broker unreachable. Brokers without a majority still list such
/// a broker in their metadata, and so do older ones right after their start.
fn is_unreachable(health: Option<&DescribeHealthResponse>, broker: i32) -> bool {
    health.iter().flat_map(|health| &health.brokers).any(|it| it.broker_id == broker && &*it.presence == "unreachable")
}

/// Returns the reasons that concern the disks of a broker. A broker that does not answer makes the
/// cluster unhealthy, but does not make this command fail.
async fn check_disks(client: &Client, broker: i32) -> Vec<String> {
    match client.describe_log_dirs(broker).await {
        Ok(dirs) => {
            let settings = client.describe_configs(&Resource::Broker(broker), false).await;
            disk_reasons(&dirs, reserve(&settings.unwrap_or_default()))
        }
        Err(error) => vec![format!("broker {broker} did not report the state of its disks: {error}")],
    }
}

fn explain(finding: &Finding) -> String {
    let Finding { what, why, next, .. } = finding;
    let age = if finding.age_ms < 0 { String::new() } else { format!(" (for {})", show_age(finding.age_ms)) };
    let partitions = match finding.partition_count {
        0 => age,
        count => {
            format!(" in {}{age}: {}", counted(count.into(), "partition"), some_of(&finding.partitions, count as usize))
        }
    };
    format!("{what}{partitions}\n    why:  {why}\n    next: {next}")
}

fn value(finding: &Finding) -> Value {
    let partitions: Vec<&str> = finding.partitions.iter().map(|name| &**name).collect();
    json!({
        "problem": finding.is_problem, "what": &*finding.what, "why": &*finding.why, "next": &*finding.next,
        "age_ms": (finding.age_ms >= 0).then_some(finding.age_ms), "count": finding.partition_count,
        "partitions": partitions,
    })
}

/// Names the first of `count` partitions.
fn some_of(partitions: &[impl ToString], count: usize) -> String {
    let named = partitions.iter().take(NAMED_MAX).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    if count > NAMED_MAX { format!("{named} and {} more", count - NAMED_MAX) } else { named }
}

fn report(metadata: &Metadata, reasons: &[String]) -> (Value, Vec<Section>) {
    // Internal topics are checked like all others, but not counted, because users did not create
    // them.
    let shown: Vec<&TopicMetadata> = metadata.topics.iter().filter(|topic| !topic.internal).collect();
    let partitions: usize = shown.iter().map(|topic| topic.partitions.len()).sum();
    let (brokers, topics) = (metadata.brokers.len(), shown.len());
    let json = json!({
        "healthy": reasons.is_empty(), "reasons": reasons, "brokers": brokers, "topics": topics, "partitions": partitions,
    });
    if !reasons.is_empty() {
        return (json, unhealthy(reasons));
    }
    let size = [(brokers, "broker"), (topics, "topic"), (partitions, "partition")];
    let size = size.map(|(count, thing)| counted(count as i64, thing)).join(", ");
    (json, vec![Section::line(format!("healthy: {size}"))])
}

fn unhealthy(reasons: &[String]) -> Vec<Section> {
    let lines = std::iter::once("unhealthy:".to_owned()).chain(reasons.iter().map(|reason| format!("  {reason}")));
    lines.map(Section::Lines).collect()
}

/// Returns the reasons that concern partitions without a leader or with too few replicas.
fn partition_reasons(metadata: &Metadata) -> Vec<String> {
    let those = |is_bad: fn(&PartitionMetadata) -> bool| {
        let of_topics = metadata.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |p| (topic, p)));
        let bad = of_topics.filter(|(_, partition)| is_bad(partition));
        bad.map(|(topic, partition)| format!("{}:{}", topic.name, partition.partition)).collect::<Vec<_>>()
    };
    let kinds: [(&str, &str, Vec<String>); 2] = [
        ("has no leader and cannot be used", "have no leader and cannot be used", those(|p| p.leader < 0)),
        (
            "has fewer replicas in sync than it should",
            "have fewer replicas in sync than they should",
            those(|p| p.leader >= 0 && p.isr.len() < p.replicas.len()),
        ),
    ];
    let reason = |(one, several, partitions): (&str, &str, Vec<String>)| {
        let verb = if partitions.len() == 1 { one } else { several };
        let named = some_of(&partitions, partitions.len());
        (!partitions.is_empty()).then(|| format!("{} {verb}: {named}", counted(partitions.len() as i64, "partition")))
    };
    kinds.into_iter().filter_map(reason).collect()
}

/// Returns the free space in bytes below which an Ailurus broker refuses records. 0 for other
/// brokers.
fn reserve(settings: &[DescribedConfig]) -> i64 {
    let number = |name| settings.iter().find(|entry| entry.name == name)?.value.as_ref()?.parse::<i64>().ok();
    disk_reserve(number("storage.min.free.bytes").unwrap_or(0), number("storage.max.bytes"))
}

fn disk_reasons(dirs: &[LogDir], reserve: i64) -> Vec<String> {
    let reason = |dir: &LogDir| {
        let place = format!("{} of broker {}", dir.path, dir.broker);
        if dir.error.is_error() {
            return Some(format!("{place} is offline: {}", dir.error.message()));
        }
        let (free, reserve) = (u64::try_from(dir.usable).ok()?, u64::try_from(reserve).ok()?);
        let sizes = format!("{} are free, but {} are required", show_bytes(free), show_bytes(reserve));
        (free < reserve).then(|| format!("{place} is full, so records are refused: {sizes}"))
    };
    dirs.iter().filter_map(reason).collect()
}

#[cfg(test)]
mod tests {
    use ailurus_client::BrokerMetadata;
    use ailurus_model::TopicId;
    use ailurus_wire::ErrorCode;

    use super::*;
    use crate::output::report::render;

    fn metadata(partitions: Vec<PartitionMetadata>) -> Metadata {
        let broker = BrokerMetadata { id: 1, host: "a".into(), port: 1, rack: None };
        let (name, id, error) = ("t".into(), TopicId(1), ErrorCode::None);
        let topic = TopicMetadata { name, id, internal: false, error, partitions };
        Metadata { cluster_id: None, controller: 1, brokers: vec![broker], topics: vec![topic] }
    }

    fn partition(partition: i32, leader: i32, isr: &[i32]) -> PartitionMetadata {
        let (replicas, offline, error) = (vec![1, 2], vec![], ErrorCode::None);
        PartitionMetadata { partition, leader, leader_epoch: 0, replicas, isr: isr.to_vec(), offline, error }
    }

    #[test]
    fn a_verdict_has_its_reasons() {
        let good = metadata(vec![partition(0, 1, &[1, 2])]);
        assert_eq!(partition_reasons(&good), [""; 0]);
        assert_eq!(render(&report(&good, &[]).1), "healthy: 1 broker, 1 topic, 1 partition\n");

        let mut partitions: Vec<_> = (0..7).map(|number| partition(number, -1, &[])).collect();
        partitions.push(partition(7, 1, &[1]));
        let bad = metadata(partitions);
        let (json, sections) = report(&bad, &partition_reasons(&bad));
        let expected = "unhealthy:
  7 partitions have no leader and cannot be used: t:0, t:1, t:2, t:3, t:4 and 2 more
  1 partition has fewer replicas in sync than it should: t:7
";
        assert_eq!(render(&sections), expected);
        assert_eq!(json["healthy"], false);
    }

    #[test]
    fn a_full_disk_is_a_reason() {
        let dir = |usable| LogDir {
            broker: 1,
            path: "/data".into(),
            error: ErrorCode::None,
            total: 1 << 30,
            usable,
            journal: 0,
            partitions: vec![],
        };
        assert_eq!(disk_reasons(&[dir(1 << 30)], 1 << 28), [""; 0]);
        assert_eq!(disk_reasons(&[dir(-1)], 1 << 28), [""; 0], "unknown");
        assert!(disk_reasons(&[dir(1 << 20)], 1 << 28)[0].starts_with("/data of broker 1 is full"));
    }
}
