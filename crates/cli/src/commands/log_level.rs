//! `ailurus log-level`: shows and changes the log levels of running brokers.

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_kafka::loggers::{LogLevel, ROOT_LOGGER};
use clap::Args;
use serde_json::json;

use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// Show or change the log levels of brokers, until they restart.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus log-level                    the levels of all brokers\n  \
    ailurus log-level debug --broker 2\n  \
    ailurus log-level debug --logger ailurus_storage\n  \
    ailurus log-level --reset --logger ailurus_storage")]
pub(crate) struct LogLevelArgs {
    /// The new level: fatal, error, warn, info, debug or trace. Without it, the levels are shown.
    #[arg(value_parser = parse_level)]
    level: Option<LogLevel>,
    /// Only this logger [default: show all, and change root, which the others follow].
    #[arg(long, value_name = "NAME")]
    logger: Option<String>,
    /// Only this broker [default: all].
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Remove the level of --logger, so that it follows root.
    #[arg(long, requires = "logger", conflicts_with = "level")]
    reset: bool,
}

fn parse_level(text: &str) -> Result<LogLevel, &'static str> {
    // `AILURUS_LOG` has this name for the level that logs nothing.
    let text = if text.eq_ignore_ascii_case("off") { LogLevel::Fatal.name() } else { text };
    let level = LogLevel::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(text));
    level.ok_or("write fatal, error, warn, info, debug or trace")
}

impl LogLevelArgs {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let brokers = self.brokers(session).await?;
        match self.level.is_some() || self.reset {
            true => self.change(session, brokers).await,
            false => self.show(session, brokers).await,
        }
    }

    async fn brokers(&self, session: &Session) -> Result<Vec<i32>, CommandError> {
        let present = match self.broker {
            // The session warns of the brokers that this leaves out.
            None => session.client.present_brokers().await?,
            Some(_) => session.client.metadata(Some(&[]), false).await?.brokers,
        };
        let mut all: Vec<i32> = present.iter().map(|broker| broker.id).collect();
        all.sort_unstable();
        match self.broker {
            None => Ok(all),
            Some(id) if all.contains(&id) => Ok(vec![id]),
            Some(id) => Err(CommandError::refused(format!("broker {id} does not exist or is not running"))
                .hint("`ailurus cluster info` shows the ids of the brokers")),
        }
    }

    /// Changes the level on each broker. If one change fails, the others are still made.
    async fn change(&self, session: &Session, brokers: Vec<i32>) -> Result<(), CommandError> {
        let (logger, level) = (self.logger.as_deref().unwrap_or(ROOT_LOGGER), self.level.map(LogLevel::name));
        let (update, result) = match level {
            Some(level) => (ConfigUpdate::Set(logger.into(), level.into()), format!("logs at {level} until a restart")),
            None => (ConfigUpdate::Delete(logger.into()), "has no level of its own".to_owned()),
        };
        let mut outcomes = Vec::new();
        for broker in brokers {
            let (resource, updates) = (Resource::Loggers(broker), std::slice::from_ref(&update));
            let outcome = session.client.alter_configs(&resource, updates, false).await.map_err(CommandError::from);
            let line = outcome.map(|()| format!("broker {broker}: {logger} {result}"));
            outcomes.push((json!({ "broker": broker, "logger": logger, "level": level }), line));
        }
        session.show_outcomes(outcomes).await
    }

    /// Shows the levels of the brokers that answer, and then fails for the others.
    async fn show(&self, session: &Session, brokers: Vec<i32>) -> Result<(), CommandError> {
        let (mut values, mut rows, mut faults) = (Vec::new(), Vec::new(), Vec::new());
        for broker in brokers {
            let levels = self.levels(session, broker).await.map_err(|fault| faults.push(fault));
            for (logger, level) in levels.into_iter().flatten() {
                values.push(json!({ "broker": broker, "logger": logger, "level": level }));
                rows.push(vec![broker.to_string(), logger, level]);
            }
        }
        if !rows.is_empty() {
            let table = Section::Table { headings: vec!["#BROKER", "LOGGER", "LEVEL"], rows };
            session.output.show(&values.into(), &[table])?;
        }
        // The caller prints the last fault when the program ends.
        let last = faults.pop();
        faults.iter().for_each(tell);
        last.map_or(Ok(()), Err)
    }

    /// Returns the selected loggers of a broker with their levels, the root first.
    async fn levels(&self, session: &Session, broker: i32) -> Result<Vec<(String, String)>, CommandError> {
        let described = session.client.describe_configs(&Resource::Loggers(broker), false).await?;
        let selected = described.into_iter().filter(|it| self.logger.as_ref().is_none_or(|name| *name == it.name));
        let mut levels: Vec<_> = selected.map(|it| (it.name, it.value.unwrap_or_default())).collect();
        levels.sort_by_cached_key(|(name, _)| (name != ROOT_LOGGER, name.clone()));
        match (&self.logger, levels.is_empty()) {
            (_, false) => Ok(levels),
            (None, true) => Err(CommandError::refused(format!("broker {broker} has no loggers"))),
            (Some(name), true) => Err(CommandError::refused(format!("broker {broker} has no logger `{name}`"))
                .hint("`ailurus log-level` lists the loggers")),
        }
    }
}
