//! `ailurus cluster decommission`: moves all replicas away from brokers, and removes these brokers.

use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::describe_balance::PartitionBalance;
use clap::Args;
use serde_json::json;

use crate::args::units::{counted, show_bytes, show_ids};
use crate::commands::cluster::balance::{self, is_held_up};
use crate::commands::cluster::maintenance::{OneBroker, poll};
use crate::commands::dry_run;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// A decommission is reported as blocked or stopped after this time, which outlasts an election.
const BLOCKED_AFTER: Duration = Duration::from_secs(8);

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
        let named = format!("{} {}", if ids.len() == 1 { "broker" } else { "brokers" }, show_ids(&ids));
        let show = |outcome: &str| {
            let line = match ids.is_empty() {
                true => format!("no broker has an id above {last}"),
                false => format!("{outcome}: {named}"),
            };
            session.output.show(&json!({ "brokers": ids, "outcome": outcome }), &[Section::line(line)])
        };
        if ids.is_empty() {
            return show("nothing to do");
        }
        check_replicas_fit(session, staying).await?;
        if self.consent.dry_run {
            dry_run::change_of_cluster(session).await?;
            return show("would leave the cluster");
        }
        self.consent.ask(&format!("remove {named} for good"), &[]).await?;
        // All are marked first, so that few replicas move to a broker that leaves next.
        for id in &ids {
            leaving(*id).which.send(session, "decommission", 0).await?;
        }
        if self.no_wait {
            return show("being decommissioned");
        }
        let all = async {
            for broker in &brokers {
                leaving(broker.broker_id).until_gone(session, broker.replicas).await?;
            }
            Ok::<(), CommandError>(())
        };
        session.wait_for(all).await.ok_or_else(|| unfinished(session, &named))??;
        show("left the cluster")
    }
}

fn unfinished(session: &Session, brokers: &str) -> CommandError {
    let fault = session.gave_up(&format!("the decommission of {brokers} continues"));
    fault.hint("`ailurus cluster moves` shows its progress, and `ailurus cluster resume` cancels it")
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
        let gone = session.wait_for(self.until_gone(session, broker.replicas)).await;
        gone.ok_or_else(|| unfinished(session, &format!("broker {}", broker.broker_id)))??;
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
            let bytes = show_bytes(balance.partitions.iter().map(|it| it.bytes_left.max(0).unsigned_abs()).sum());
            activity::set(format!(
                "broker {id} has {} left; the moves have {bytes} to copy",
                counted(left.into(), "replica")
            ));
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
