//! `ailurus start --rescue`: lets a cluster continue with the data of one broker.
//!
//! The command ends afterwards instead of serving clients. The flag can therefore not remain in a
//! service definition, where it would discard the data of the other brokers once more.

mod stand_in;

use std::path::{Path, PathBuf};

use ailurus_cluster::Rescue;
use ailurus_cluster::metadata::state::is_internal;
use ailurus_cluster::node::{self, NodeStartError, RescuePlan};
use ailurus_model::{Offset, PartitionId};
use ailurus_rt as rt;
use serde_json::{Value, json};

pub(crate) use self::stand_in::StandIn;
use crate::args::units::{counted, show_ids};
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Output, Section};
use ailurus_broker::StartError;
use ailurus_broker::{BrokerOptions, prepare};

/// A partition with the name of its topic, and the end of this broker's replica if it has one.
type Loss = (String, PartitionId, Option<Offset>);

/// Returns the consequences of a rescue, without performing it. With the directory of a
/// [`StandIn`], the data directory is only read.
pub(crate) async fn plan(broker: &BrokerOptions, stand_in: Option<PathBuf>) -> Result<RescuePlan, StartError> {
    for dir in &broker.config.log_dirs {
        // Errors of the file system are reported when the directory is opened.
        if let Ok(false) = rt::fs::exists(&Path::new(dir).join("node.properties")).await {
            return Err(StartError::settings(format!("--rescue: {dir} is not the data directory of a broker")));
        }
    }
    let mut prepared = prepare(broker, Rescue::Plan).await?;
    if let Some(copy) = stand_in {
        let storage = &mut prepared.cluster_options.storage;
        storage.is_hollow = true;
        stand_in::fill(std::mem::replace(&mut storage.dir, copy), storage).await?;
    }
    match node::start(prepared.cluster_options).await {
        Err(NodeStartError::RescuePlanned(plan)) => Ok(plan),
        Err(error) => Err(error.into()),
        Ok(_) => unreachable!("a start that plans a rescue ends with the plan"),
    }
}

/// Shows the plan, and returns whether it is to be performed.
pub(crate) async fn confirm(plan: &RescuePlan, consent: Consent, output: Output) -> Result<bool, CommandError> {
    let (json, sections) = report(plan);
    output.show(&json, &sections)?;
    if consent.dry_run {
        return Ok(false);
    }
    consent.ask("continue with the data of this broker alone", &[]).await.map(|()| true)
}

/// Makes this broker the only member of all its logs.
pub(crate) async fn perform(broker: &BrokerOptions) -> Result<(), StartError> {
    node::stop(node::start(prepare(broker, Rescue::Perform).await?.cluster_options).await?).await;
    Ok(())
}

fn report(plan: &RescuePlan) -> (Value, Vec<Section>) {
    let value = |(topic, partition, end): &Loss| json!({ "topic": topic, "partition": partition.0, "lost_from": end.map_or(0, |end| end.0) });
    let row = |(topic, partition, end): &Loss| {
        let lost =
            end.map_or("all: this broker has no replica".to_owned(), |end| format!("any from offset {} on", end.0));
        vec![topic.clone(), partition.0.to_string(), lost]
    };
    let others: Vec<i32> = plan.others.iter().map(|broker| broker.0).collect();
    let (internal, users): (Vec<Loss>, Vec<Loss>) =
        plan.partitions.iter().cloned().partition(|loss| is_internal(&loss.0));
    let rows = users.iter().map(row).collect();
    let mut sections = vec![Section::Table { headings: vec!["TOPIC", "#PARTITION", "LOST RECORDS"], rows }];
    sections.extend(internal.chunk_by(|one, next| one.0 == next.0).map(summary));
    sections.extend([
        Section::line(
            "records, topics and settings that have not reached this broker are lost, even acknowledged ones",
        ),
        Section::line(format!("these brokers can return only with empty data directories: {}", show_ids(&others))),
    ]);
    (
        json!({ "discarded": others, "partitions": users.iter().chain(&internal).map(value).collect::<Value>() }),
        sections,
    )
}

/// Returns one line for all partitions of an internal topic.
fn summary(partitions: &[Loss]) -> Section {
    let (topic, all) = (&partitions[0].0, counted(partitions.len() as i64, "partition"));
    Section::line(match partitions.iter().filter(|(_, _, end)| end.is_none()).count() {
        0 => format!("internal topic {topic}: this broker has replicas of its {all}, whose last records may be lost"),
        lost => format!(
            "internal topic {topic}: this broker has no replica of {lost} of its {all}; their records are all lost"
        ),
    })
}

#[cfg(test)]
mod tests {
    use ailurus_model::NodeId;

    use super::*;
    use crate::output::report::render;

    #[test]
    fn the_topics_of_users_come_first_and_internal_ones_are_summarized() {
        let loss = |topic: &str, number, end: Option<i64>| (topic.to_owned(), PartitionId(number), end.map(Offset));
        let offsets = (0..50).map(|number| loss("__consumer_offsets", number, (number > 1).then_some(0)));
        let partitions = offsets.chain([loss("orders", 0, Some(7))]).collect();
        let (json, sections) = report(&RescuePlan { others: vec![NodeId(2)], partitions });
        let expected = "\
TOPIC   PARTITION  LOST RECORDS
orders          0  any from offset 7 on

internal topic __consumer_offsets: this broker has no replica of 2 of its 50 partitions; their records are all lost
";
        assert!(render(&sections).starts_with(expected), "{}", render(&sections));
        assert_eq!(json["partitions"][0]["topic"], "orders");
        assert_eq!(json["partitions"].as_array().map(Vec::len), Some(51));
    }
}
