//! `ailurus cluster drain`, `resume` and `shards`: change what one broker does.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_balance::{BrokerBalance, DescribeBalanceResponse};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::args::units::counted;
use crate::commands::cluster::balance::{broker_value, show_cpu};
use crate::output::activity;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The shortest interval at which a command looks whether its change is complete.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(crate) struct OneBroker {
    /// The id of the broker, as `ailurus cluster moves` shows it.
    pub(super) broker: i32,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus cluster shards\n  ailurus cluster shards --broker 1 set 4")]
pub(crate) struct Shards {
    /// Only this broker.
    #[arg(long, value_name = "ID", global = true)]
    broker: Option<i32>,
    #[command(subcommand)]
    change: Option<ShardsChange>,
}

#[derive(Debug, Subcommand)]
enum ShardsChange {
    /// Set the number of active shards. It also applies after a restart.
    #[command(after_help = "Examples:\n  ailurus cluster shards set 4 --broker 1")]
    Set {
        /// At most the broker's --shards-max.
        #[arg(value_parser = clap::value_parser!(i32).range(1..))]
        count: i32,
    },
    /// Let the number of active shards follow --shards and the CPU quota again.
    #[command(after_help = "Examples:\n  ailurus cluster shards reset --broker 1")]
    Reset,
}

impl OneBroker {
    pub(crate) async fn drain(self, session: &Session) -> Result<(), CommandError> {
        self.send(session, "drain", 0).await?;
        let left = |it: &BrokerBalance| {
            let count = it.leaders - it.sole_leaders;
            (count != 0).then(|| format!("still leads partitions ({count})"))
        };
        let drained = self.until(session, left).await?;
        let mut sections =
            vec![Section::line(format!("broker {0} is drained; `ailurus cluster resume {0}` ends this", self.broker))];
        if drained.leaders > 0 {
            let partitions = counted(drained.leaders.into(), "partition");
            sections.push(Section::line(format!("it still leads {partitions} that no other broker can lead")));
        }
        session.output.show(&broker_value(&drained), &sections)
    }

    pub(crate) async fn resume(self, session: &Session) -> Result<(), CommandError> {
        self.send(session, "resume", 0).await?;
        self.show(session, "is in normal service")
    }

    pub(super) fn show(&self, session: &Session, outcome: &str) -> Result<(), CommandError> {
        session.output.show(
            &json!({ "broker": self.broker, "outcome": outcome }),
            &[Section::line(format!("broker {} {outcome}", self.broker))],
        )
    }

    pub(super) async fn send(&self, session: &Session, action: &str, shards: i32) -> Result<(), CommandError> {
        let request =
            AlterBalanceRequest { action: action.into(), broker_id: self.broker, shards, ..Default::default() };
        Ok(session.client.alter_balance(&request).await?)
    }

    pub(super) fn find(&self, balance: &DescribeBalanceResponse) -> Result<BrokerBalance, CommandError> {
        let found = balance.brokers.iter().find(|broker| broker.broker_id == self.broker);
        found.cloned().ok_or_else(|| CommandError::refused(format!("there is no broker {}", self.broker)))
    }

    /// Waits until `left` no longer says what the broker has left to do.
    async fn until(
        &self,
        session: &Session,
        left: impl Fn(&BrokerBalance) -> Option<String>,
    ) -> Result<BrokerBalance, CommandError> {
        let begun = rt::now();
        loop {
            let broker = self.find(&poll(session, begun).await?)?;
            let Some(left) = left(&broker) else { return Ok(broker) };
            let state = format!("broker {} {left}", self.broker);
            if begun.elapsed() >= session.client.config().timeout {
                return Err(CommandError::new(Class::Timeout, format!("the change is stored, but {state}")).hint(
                    "the broker continues; `ailurus cluster moves` shows it, and --timeout sets a longer limit",
                ));
            }
            activity::set(state);
        }
    }
}

/// Describes the balance after a pause that grows with the time since the command has `begun`.
pub(super) async fn poll(session: &Session, begun: rt::Instant) -> Result<DescribeBalanceResponse, CommandError> {
    rt::sleep((begun.elapsed() / 10).clamp(POLL_INTERVAL, 20 * POLL_INTERVAL)).await;
    Ok(session.client.describe_balance(None, false).await?)
}

impl Shards {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let brokers = match (self.broker.map(|broker| OneBroker { broker }), self.change) {
            (None, None) => session.client.describe_balance(None, false).await?.brokers,
            (None, Some(_)) => return Err(CommandError::usage("name the broker with --broker")),
            (Some(which), None) => vec![which.find(&session.client.describe_balance(None, false).await?)?],
            (Some(which), Some(ShardsChange::Reset)) => {
                which.send(session, "shards", 0).await?;
                return which.show(session, "follows its setting `shards` again");
            }
            (Some(which), Some(ShardsChange::Set { count })) => {
                which.send(session, "shards", count).await?;
                let left = |it: &BrokerBalance| {
                    let spare: i32 = it.shards.iter().skip(count as usize).map(|spare| spare.replicas).sum();
                    (it.active_shards != count || spare > 0).then(|| format!("still relocates replicas ({spare})"))
                };
                let broker = which.until(session, left).await?;
                session.output.conclude(&format!(
                    "broker {} has {}",
                    which.broker,
                    counted(count.into(), "active shard")
                ));
                vec![broker]
            }
        };
        for silent in brokers.iter().filter(|broker| broker.shards.is_empty()) {
            let id = silent.broker_id;
            tell(&format!(
                "warning: broker {id} is left out, because it does not answer; see `ailurus cluster health`"
            ));
        }
        let table = Section::Table {
            headings: vec!["#BROKER", "#SHARD", "STATE", "#REPLICAS", "#CPU"],
            rows: brokers.iter().flat_map(shard_rows).collect(),
        };
        session.output.show(&brokers.iter().map(broker_value).collect(), &[table])
    }
}

fn shard_rows(broker: &BrokerBalance) -> impl Iterator<Item = Vec<String>> {
    (0..).zip(&broker.shards).map(|(number, shard)| {
        let state = if number < broker.active_shards { "active" } else { "spare" };
        vec![
            broker.broker_id.to_string(),
            number.to_string(),
            state.to_owned(),
            shard.replicas.to_string(),
            show_cpu(shard.cpu_micros),
        ]
    })
}
