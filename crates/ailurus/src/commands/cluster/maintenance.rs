//! `ailurus cluster drain`, `decommission`, `resume` and `shards`: change what one broker does.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_balance::{BrokerBalance, DescribeBalanceResponse, PartitionBalance};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::args::units::{counted, show_ids};
use crate::commands::cluster::balance::{self, broker_value, is_held_up, show_cpu};
use crate::commands::dry_run;
use crate::output::consent::Consent;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The shortest interval at which a command looks whether its change is complete.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A decommission is reported as blocked or stopped after this time, which outlasts an election.
const BLOCKED_AFTER: Duration = Duration::from_secs(8);

#[derive(Debug, Args)]
pub(crate) struct OneBroker {
    /// The id of the broker, as `ailurus cluster moves` shows it.
    broker: i32,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ailurus cluster decommission 4 --yes\n  ailurus cluster decommission --above 2 --yes\n\n\
    The decommission outlasts this command.\n`ailurus cluster resume` cancels it."
)]
pub(crate) struct Decommission {
    /// The id of the broker, as `ailurus cluster moves` shows it.
    #[arg(required_unless_present = "above")]
    broker: Option<i32>,
    /// Decommission all brokers with a greater id together, if there are any.
    #[arg(long, value_name = "ID", conflicts_with = "broker")]
    above: Option<i32>,
    /// Return at once instead of waiting until the broker has left.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    consent: Consent,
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
        let drained = self.until(session, "still leads partitions", |it| it.leaders == it.sole_leaders).await?;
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

    fn show(&self, session: &Session, outcome: &str) -> Result<(), CommandError> {
        session.output.show(
            &json!({ "broker": self.broker, "outcome": outcome }),
            &[Section::line(format!("broker {} {outcome}", self.broker))],
        )
    }

    async fn send(&self, session: &Session, action: &str, shards: i32) -> Result<(), CommandError> {
        let request =
            AlterBalanceRequest { action: action.into(), broker_id: self.broker, shards, ..Default::default() };
        Ok(session.client.alter_balance(&request).await?)
    }

    fn find(&self, balance: &DescribeBalanceResponse) -> Result<BrokerBalance, CommandError> {
        let found = balance.brokers.iter().find(|broker| broker.broker_id == self.broker);
        found.cloned().ok_or_else(|| CommandError::refused(format!("there is no broker {}", self.broker)))
    }

    async fn until(
        &self,
        session: &Session,
        otherwise: &str,
        is_done: impl Fn(&BrokerBalance) -> bool,
    ) -> Result<BrokerBalance, CommandError> {
        let begun = rt::now();
        while begun.elapsed() < session.client.config().timeout {
            let broker = self.find(&poll(session, begun).await?)?;
            if is_done(&broker) {
                return Ok(broker);
            }
        }
        Err(CommandError::new(Class::Timeout, format!("the change is stored, but broker {} {otherwise}", self.broker)))
    }
}

/// Describes the balance after a pause that grows with the time since the command has `begun`.
async fn poll(session: &Session, begun: rt::Instant) -> Result<DescribeBalanceResponse, CommandError> {
    rt::sleep((begun.elapsed() / 10).clamp(POLL_INTERVAL, 20 * POLL_INTERVAL)).await;
    Ok(session.client.describe_balance(None, false).await?)
}

/// The decommission of one broker.
struct Leaving {
    which: OneBroker,
    no_wait: bool,
    consent: Consent,
}

impl Decommission {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let leaving = |broker| Leaving { which: OneBroker { broker }, no_wait: self.no_wait, consent: self.consent };
        let Some(last) = self.above else {
            return leaving(self.broker.expect("one of the two arguments is required")).run(session).await;
        };
        let mut brokers = session.client.describe_balance(None, false).await?.brokers;
        let staying =
            brokers.iter().filter(|it| it.broker_id <= last && it.mode.as_deref() != Some("decommissioning")).count();
        brokers.retain(|broker| broker.broker_id > last);
        let ids: Vec<i32> = brokers.iter().map(|broker| broker.broker_id).collect();
        let show = |outcome: &str| {
            let subject = if ids.is_empty() {
                format!("no broker has an id above {last}")
            } else {
                format!("{outcome}: brokers {}", show_ids(&ids))
            };
            session.output.show(&json!({ "brokers": ids, "outcome": outcome }), &[Section::line(subject)])
        };
        if ids.is_empty() {
            return show("nothing to do");
        }
        check_replicas_fit(session, staying).await?;
        if self.consent.dry_run {
            dry_run::change_of_cluster(session).await?;
            return show("would leave the cluster");
        }
        self.consent.ask(&format!("remove the brokers {} for good", show_ids(&ids)), &[]).await?;
        // All are marked first, so that few replicas move to a broker that leaves next.
        for id in &ids {
            leaving(*id).which.send(session, "decommission", 0).await?;
        }
        if self.no_wait {
            return show("being decommissioned");
        }
        for broker in &brokers {
            leaving(broker.broker_id).until_gone(session, broker.replicas).await?;
        }
        show("left the cluster")
    }
}

/// Fails if a topic of users has more replicas than there are `staying` brokers.
async fn check_replicas_fit(session: &Session, staying: usize) -> Result<(), CommandError> {
    if staying == 0 {
        return Err(CommandError::refused("no broker would stay in the cluster"));
    }
    for topic in session.client.metadata(None, false).await?.topics.iter().filter(|topic| !topic.internal) {
        // A partition that moves has its old and its new replicas.
        let factor = topic.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0);
        if factor > staying {
            let brokers = counted(staying as i64, "broker");
            return Err(CommandError::refused(format!(
                "topic {} has {factor} replicas, but only {brokers} would stay",
                topic.name
            ))
            .hint("nothing was changed; lower the topic's replication.factor first"));
        }
    }
    Ok(())
}

impl Leaving {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let broker = self.which.find(&session.client.describe_balance(None, false).await?)?;
        let replicas = counted(broker.replicas.into(), "replica");
        if self.consent.dry_run {
            return self.foresee(session, &replicas).await;
        }
        self.consent.ask(&format!("move {replicas} away and remove broker {} for good", broker.broker_id), &[]).await?;
        self.which.send(session, "decommission", 0).await?;
        if self.no_wait {
            return self.which.show(session, "is being decommissioned");
        }
        self.until_gone(session, broker.replicas).await?;
        self.which.show(session, "has left the cluster")
    }

    /// Shows what the planner would do, and fails if the decommission would.
    async fn foresee(&self, session: &Session, replicas: &str) -> Result<(), CommandError> {
        dry_run::change_of_cluster(session).await?;
        let (id, leaves) = (self.which.broker, format!("would give up {replicas} and leave the cluster"));
        let Some(mut balance) = session.client.foresee_decommission(id).await? else {
            tell(&"warning: the controller is too old to check whether the replicas can move");
            return self.which.show(session, &format!("{leaves}, if other brokers can take them"));
        };
        // A partition that is proposed to move for another reason may still keep its replica.
        let stays = |it: &PartitionBalance| it.origin.contains(&id) && (is_held_up(it) || it.target.contains(&id));
        balance.partitions.retain(stays);
        let blocked = counted(balance.partitions.len() as i64, "replica");
        let outcome = match balance.partitions.is_empty() {
            true => leaves,
            false => format!("would stay in the cluster, because {blocked} cannot leave it"),
        };
        let mut sections = vec![Section::line(format!("broker {id} {outcome}"))];
        if !balance.partitions.is_empty() {
            sections.extend(balance::move_sections(&balance.partitions));
        }
        let values: Vec<_> = balance.partitions.iter().map(balance::partition_value).collect();
        session.output.show(&json!({ "broker": id, "outcome": outcome, "blocked": values }), &sections)?;
        match balance.partitions.is_empty() || self.no_wait {
            true => Ok(()),
            false => Err(CommandError::refused(format!("{blocked} cannot leave broker {id}"))),
        }
    }

    async fn until_gone(&self, session: &Session, mut left: i32) -> Result<(), CommandError> {
        let (id, begun, mut unblocked_at) = (self.which.broker, rt::now(), rt::now());
        let mut leaving_at = begun;
        loop {
            let mut balance = poll(session, begun).await?;
            let Ok(broker) = self.which.find(&balance) else { return Ok(()) };
            // One answer may lack the mode because it is outdated, or the broker is being removed.
            if broker.mode.as_deref() == Some("decommissioning") {
                leaving_at = rt::now();
            } else if leaving_at.elapsed() > BLOCKED_AFTER {
                return Err(CommandError::refused(format!("the decommission of broker {id} was stopped")));
            }
            if std::mem::replace(&mut left, broker.replicas) != left && !session.output.is_json() {
                tell(&format!("{} left", counted(left.into(), "replica")));
            }
            balance.partitions.retain(|partition| partition.origin.contains(&id) || partition.target.contains(&id));
            if balance.partitions.is_empty() || !balance.partitions.iter().all(is_held_up) {
                unblocked_at = rt::now();
            } else if unblocked_at.elapsed() > BLOCKED_AFTER {
                let (json, sections) = balance::report(&balance);
                session.output.show(&json, &sections)?;
                return Err(CommandError::refused(format!(
                    "{} cannot leave broker {id}",
                    counted(left.into(), "replica")
                ))
                .hint(format!(
                    "the decommission continues when the cause is gone; `ailurus cluster resume {id}` stops it"
                )));
            }
        }
    }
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
                let is_done = |it: &BrokerBalance| {
                    it.active_shards == count && it.shards.iter().skip(count as usize).all(|spare| spare.replicas == 0)
                };
                vec![which.until(session, "still relocates replicas", is_done).await?]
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
