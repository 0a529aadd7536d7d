//! `ailurus start --rescue`: lets a cluster continue with the data of one broker.
//!
//! The command ends afterwards instead of serving clients. The flag can therefore not remain in a
//! service definition, where it would discard the data of the other brokers once more.

use std::path::Path;

use ailurus_cluster::Rescue;
use ailurus_cluster::node::{self, RescuePlan, StartError};
use ailurus_model::{Offset, PartitionId};
use ailurus_rt as rt;
use serde_json::{Value, json};

use crate::boot::{self, Plan};
use crate::broken::Broken;
use crate::consent::Consent;
use crate::fault::Fault;
use crate::report::{Output, Section};
use crate::units::show_ids;

/// Returns the consequences of a rescue, without performing it.
pub(crate) async fn plan(broker: &Plan) -> Result<RescuePlan, Broken> {
    for dir in &broker.config.log_dirs {
        // Errors of the file system are reported when the directory is opened.
        if let Ok(false) = rt::fs::exists(&Path::new(dir).join("node.properties")).await {
            return Err(Broken::settings(format!("--rescue: {dir} is not the data directory of a broker")));
        }
    }
    match node::start(boot::prepare(broker, Rescue::Plan).await?.options).await {
        Err(StartError::RescuePlanned(plan)) => Ok(plan),
        Err(error) => Err(error.into()),
        Ok(_) => unreachable!("a start that plans a rescue ends with the plan"),
    }
}

/// Shows the plan, and returns whether it is to be performed.
pub(crate) async fn confirm(plan: &RescuePlan, consent: Consent, output: Output) -> Result<bool, Fault> {
    let (json, sections) = report(plan);
    output.show(&json, &sections)?;
    if consent.dry_run {
        return Ok(false);
    }
    consent.ask("continue with the data of this broker alone", &[]).await.map(|()| true)
}

/// Makes this broker the only member of all its logs.
pub(crate) async fn perform(broker: &Plan) -> Result<(), Broken> {
    node::stop(node::start(boot::prepare(broker, Rescue::Perform).await?.options).await?).await;
    Ok(())
}

fn report(plan: &RescuePlan) -> (Value, Vec<Section>) {
    type Loss = (String, PartitionId, Option<Offset>);
    let value = |(topic, partition, end): &Loss| json!({ "topic": topic, "partition": partition.0, "lost_from": end.map_or(0, |end| end.0) });
    let row = |(topic, partition, end): &Loss| {
        let lost =
            end.map_or("all: this broker has no replica".to_owned(), |end| format!("any from offset {} on", end.0));
        vec![topic.clone(), partition.0.to_string(), lost]
    };
    let others: Vec<i32> = plan.others.iter().map(|broker| broker.0).collect();
    let rows = plan.partitions.iter().map(row).collect();
    let sections = vec![
        Section::Table { headings: vec!["TOPIC", "#PARTITION", "LOST RECORDS"], rows },
        Section::line(
            "records, topics and settings that have not reached this broker are lost, even acknowledged ones",
        ),
        Section::line(format!("these brokers can return only with empty data directories: {}", show_ids(&others))),
    ];
    (json!({ "discarded": others, "partitions": plan.partitions.iter().map(value).collect::<Value>() }), sections)
}
