//! `ailurus cluster upgrade`: shows the format level and the releases of the brokers, and raises
//! the level.

use ailurus_wire::ErrorCode;
use ailurus_wire::describe_health::BrokerHealth;
use ailurus_wire::describe_upgrade::{BrokerRelease, DescribeUpgradeResponse};
use clap::Subcommand;
use serde_json::{Value, json};

use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Commands for the upgrade of a cluster to a new release.
#[derive(Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Show each broker's release, the format level, what finalizing would allow, and what prevents
    /// it.
    #[command(after_help = "Examples:\n  ailurus cluster upgrade status")]
    Status,
    /// Raise the format level to that of the new release. Older releases cannot be started
    /// afterwards.
    #[command(
        after_help = "Examples:\n  ailurus cluster upgrade finalize --dry-run\n  ailurus cluster upgrade finalize"
    )]
    Finalize(Consent),
}

impl UpgradeCommand {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let status = describe(session).await?;
        match self {
            UpgradeCommand::Status => session.output.show(&value(&status), &sections(&status)),
            UpgradeCommand::Finalize(consent) => finalize(session, &status, consent).await,
        }
    }
}

/// Returns the format level and the releases of the brokers as JSON.
pub(crate) async fn status(session: &Session) -> Result<Value, CommandError> {
    Ok(value(&describe(session).await?))
}

async fn describe(session: &Session) -> Result<DescribeUpgradeResponse, CommandError> {
    // Only Ailurus answers this request, in all releases that form clusters.
    let Some(health) = session.client.describe_health(None).await? else {
        return Err(CommandError::refused(
            "the broker has no format level: it is not Ailurus, or its release is 1c7a6f1d",
        )
        .hint("for Apache Kafka, use kafka-features"));
    };
    let described = session.client.describe_upgrade().await?;
    // Brokers that do not know format levels run only at the first one.
    let first = |broker: &BrokerHealth| BrokerRelease {
        broker_id: broker.broker_id,
        release: None,
        min_level: 1,
        max_level: 1,
        is_running: &*broker.presence != "unreachable",
    };
    let brokers = health.brokers.iter().map(first).collect();
    Ok(described.unwrap_or(DescribeUpgradeResponse { level: 1, newest_level: 1, brokers, ..Default::default() }))
}

async fn finalize(session: &Session, status: &DescribeUpgradeResponse, consent: Consent) -> Result<(), CommandError> {
    let (from, to) = (status.level, status.newest_level);
    let json = json!({ "previous_level": from, "level": to, "changed": from < to && !consent.dry_run });
    if status.brokers.iter().all(|broker| broker.release.is_none()) {
        return Err(CommandError::refused(
            "there is no upgrade to finalize: all running brokers have release 0e9bfa30",
        )
        .hint("restart each broker with the new release first"));
    }
    if from >= to {
        return session.output.show(&json, &[Section::line(format!("the cluster is at format level {from} already"))]);
    }
    if let Err(error) = session.client.finalize_upgrade(to, true).await {
        // A controller of the previous release refuses the level without naming the brokers.
        if error.code() == Some(ErrorCode::InvalidUpdateVersion) && !status.obstacles.is_empty() {
            let obstacles = status.obstacles.iter().map(|obstacle| &**obstacle).collect::<Vec<_>>().join("; ");
            let sentence = format!("the format level cannot be raised to {to}: {obstacles}");
            return Err(CommandError::from(error).reworded(sentence));
        }
        return Err(error.into());
    }
    let stopped = status.brokers.iter().filter(|broker| !broker.is_running).map(|broker| {
        Section::line(format!("note: broker {} does not answer; start it with the new release only", broker.broker_id))
    });
    let outcome = match consent.dry_run {
        true => format!("would raise the format level from {from} to {to}"),
        false => {
            let action = format!("raise the format level to {to}, after which only a backup leads back");
            consent.for_explicit_names().ask(&action, &[brokers_table(status)]).await?;
            session.client.finalize_upgrade(to, false).await?;
            format!("raised the format level from {from} to {to}")
        }
    };
    session.output.show(&json, &[Section::line(outcome)].into_iter().chain(stopped).collect::<Vec<_>>())
}

fn value(status: &DescribeUpgradeResponse) -> Value {
    let texts = |texts: &[ailurus_wire::Str]| texts.iter().map(|text| json!(&**text)).collect::<Value>();
    let broker = |broker: &BrokerRelease| {
        json!({
            "id": broker.broker_id, "release": broker.release.as_deref(), "min_level": broker.min_level,
            "max_level": broker.max_level, "running": broker.is_running,
        })
    };
    let is_open = status.level < status.newest_level;
    json!({
        "level": status.level, "newest_level": status.newest_level, "finalized": !is_open,
        "can_finalize": is_open && status.obstacles.is_empty(), "allows": texts(&status.gains),
        "obstacles": texts(&status.obstacles), "brokers": status.brokers.iter().map(broker).collect::<Value>(),
    })
}

fn sections(status: &DescribeUpgradeResponse) -> Vec<Section> {
    let state = match (status.level < status.newest_level, status.obstacles.is_empty()) {
        (false, _) => "none is open".to_owned(),
        (true, true) => format!("open: `ailurus cluster upgrade finalize` raises the level to {}", status.newest_level),
        (true, false) => format!("open: not all brokers support level {}", status.newest_level),
    };
    let facts = Section::Facts(vec![("format level", status.level.to_string()), ("upgrade", state)]);
    let mut sections = vec![facts, brokers_table(status)];
    for (heading, items) in [("finalizing allows:", &status.gains), ("finalizing is prevented:", &status.obstacles)] {
        sections.extend((!items.is_empty()).then(|| Section::line(heading)));
        sections.extend(items.iter().map(|item| Section::line(format!("  {item}"))));
    }
    sections
}

fn brokers_table(status: &DescribeUpgradeResponse) -> Section {
    let row = |broker: &BrokerRelease| {
        let levels = match broker.min_level == broker.max_level {
            true => broker.max_level.to_string(),
            false => format!("{}-{}", broker.min_level, broker.max_level),
        };
        let release = broker.release.as_deref().unwrap_or("0e9bfa30 (not announced)").to_owned();
        vec![broker.broker_id.to_string(), release, levels, if broker.is_running { "yes" } else { "no" }.to_owned()]
    };
    let rows = status.brokers.iter().map(row).collect();
    Section::Table { headings: vec!["#BROKER", "RELEASE", "LEVELS", "RUNNING"], rows }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    #[test]
    fn an_open_upgrade_shows_gains_and_obstacles() {
        let new =
            BrokerRelease { broker_id: 1, release: Some("9 (c)".into()), min_level: 1, max_level: 2, is_running: true };
        let old = BrokerRelease { broker_id: 2, release: None, max_level: 1, is_running: false, ..new };
        let (gains, obstacles, brokers) = (vec!["more".into()], vec!["broker 2 is old".into()], vec![new, old]);
        let status =
            DescribeUpgradeResponse { level: 1, newest_level: 2, gains, obstacles, brokers, ..Default::default() };
        let expected = "\
format level  1
upgrade       open: not all brokers support level 2

BROKER  RELEASE                   LEVELS  RUNNING
     1  9 (c)                     1-2     yes
     2  0e9bfa30 (not announced)  1       no

finalizing allows:
  more
finalizing is prevented:
  broker 2 is old
";
        assert_eq!(render(&sections(&status)), expected);
        assert_eq!((&value(&status)["finalized"], &value(&status)["can_finalize"]), (&json!(false), &json!(false)));
    }
}
