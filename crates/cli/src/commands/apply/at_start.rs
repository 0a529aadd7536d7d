//! Applies files while a broker starts: after it has begun to serve, and before it is ready.
//!
//! The requests go straight to the handlers, as the broker's own principal, so they need neither a
//! listener nor credentials. Several brokers may apply the same files at once. Then a change of one
//! fails because another has made it, and the next plan no longer has it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::text::escaped;
use ailurus_broker::{BrokerOptions, StartError};
use ailurus_client::{Client, ClientConfig};
use ailurus_content::{PlanOptions, plan};
use ailurus_kafka::relay::RelayTransport;
use ailurus_registry_client::Registry;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use clap::{Args, ValueHint};

use super::execute::{ChangeFailure, ChangeStatus, PlanExecution};
use super::files::{ContentInput, LoadedContent, shown};
use super::observe::TargetCluster;
use super::report;
use crate::output::error::CommandError;

/// The time for which a start waits for other brokers, the registry, or the source of a mirror.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// The number of attempts in which the cluster may refuse a change.
const REFUSALS_MAX: u32 = 5;
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(200);

const HEADING: &str = "Content";

/// The flags of `ailurus start` that name content. An empty value names none.
#[derive(Clone, Debug, Args)]
pub(crate) struct StartContentFlags {
    /// Apply this YAML file or folder before the broker is ready, as `ailurus apply` would. Nothing
    /// is deleted or reset.
    #[arg(long, value_name = "PATH", env = "AILURUS_APPLY", value_hint = ValueHint::AnyPath, help_heading = HEADING)]
    apply: Option<String>,
    /// Like --apply, with the YAML itself.
    #[arg(long, value_name = "YAML", env = "AILURUS_APPLY_TEXT", hide_env_values = true, help_heading = HEADING)]
    apply_text: Option<String>,
    /// A folder with a file NAME/KEY for each Kubernetes Secret that the content names.
    #[arg(long, value_name = "DIR", env = "AILURUS_APPLY_SECRETS", value_hint = ValueHint::DirPath)]
    #[arg(help_heading = HEADING)]
    apply_secrets: Option<String>,
}

/// The content of one start.
struct StartContent {
    files: LoadedContent,
    /// Whether a failure ends the broker. One that has served before never stays down for a change
    /// that its cluster refuses.
    is_new: bool,
    /// Whether more brokers may join soon.
    has_peers: bool,
}

/// The failure of one attempt.
struct FailedAttempt {
    errors: Vec<CommandError>,
    /// Whether time alone may remove all errors.
    may_pass: bool,
}

fn start_error(errors: &[CommandError]) -> StartError {
    let sentences: Vec<_> = errors.iter().map(|error| escaped(error.sentence())).collect();
    StartError::settings(sentences.join("\nerror: "))
}

impl StartContentFlags {
    /// Reads and checks the content, and lets a start with these options apply it. `is_new` says
    /// whether the data directory is empty.
    pub(crate) fn prepare(&self, options: &mut BrokerOptions, is_new: bool) -> Result<(), StartError> {
        let given = |flag: &Option<String>| flag.clone().filter(|value| !value.is_empty());
        let input = ContentInput {
            paths: given(&self.apply).map(PathBuf::from).into_iter().collect(),
            text: given(&self.apply_text).map(|text| ("AILURUS_APPLY_TEXT", text)),
            secrets: given(&self.apply_secrets).map(PathBuf::from),
            ..ContentInput::default()
        };
        if input.paths.is_empty() && input.text.is_none() {
            return Ok(());
        }
        let files = input.load().map_err(|errors| start_error(&errors))?;
        if !files.doubts.is_empty() {
            return Err(start_error(&shown(&files.doubts)));
        }
        let content = Arc::new(StartContent { files, is_new, has_peers: !options.config.cluster_seeds.is_empty() });
        options.before_ready = Some(Arc::new(move |transport| {
            let content = content.clone();
            Box::pin(async move { content.apply(transport).await })
        }));
        Ok(())
    }
}

impl StartContent {
    async fn apply(&self, transport: RelayTransport) -> Result<(), StartError> {
        let client =
            Client::over(Rc::new(transport), ClientConfig { client_id: "ailurus-start".into(), ..Default::default() });
        let target = TargetCluster { registry: Registry::of(client.clone()), client, has_other_registry: false };
        self.files.notes.iter().for_each(|note| tracing::info!("{note}"));
        self.files.remarks.iter().for_each(|remark| tracing::warn!("{remark}"));
        self.files.empty_files.iter().for_each(|file| tracing::warn!(file, "the file to apply is empty"));
        let (deadline, mut refusals, mut has_waited) = (rt::now() + WAIT_MAX, 0, false);
        let mut logged = BTreeSet::new();
        let errors = loop {
            let Err(FailedAttempt { errors, may_pass }) = self.attempt(&target, &mut logged).await else {
                return Ok(());
            };
            refusals += u32::from(!may_pass);
            if refusals == REFUSALS_MAX || rt::now() >= deadline {
                break errors;
            }
            if may_pass && !std::mem::replace(&mut has_waited, true) {
                tracing::info!(reason = errors[0].sentence(), "the content cannot be applied yet");
            }
            rt::sleep(PAUSE).await;
        };
        if self.is_new {
            return Err(start_error(&errors));
        }
        for error in errors {
            tracing::error!(
                error = error.sentence(),
                "a part of the content is not applied; the broker serves without it"
            );
        }
        Ok(())
    }

    /// Makes one plan and its changes. `logged` has the notes of earlier attempts.
    async fn attempt(&self, target: &TargetCluster, logged: &mut BTreeSet<String>) -> Result<(), FailedAttempt> {
        let cluster = Box::pin(target.observe(&self.files, false)).await;
        let cluster = cluster.map_err(|error| FailedAttempt { errors: vec![error], may_pass: true })?;
        let plan = plan(&self.files.content, &cluster, PlanOptions { is_at_start: true, ..PlanOptions::default() });
        let statuses = PlanExecution { target, files: &self.files, plan: &plan }.run(&|_| ()).await;
        for (change, _) in plan.changes.iter().zip(&statuses).filter(|(_, status)| matches!(status, ChangeStatus::Done))
        {
            tracing::info!(action = change.verb.name(), object = change.object(), "applied a change");
            rt::yield_if_needed().await;
        }
        plan.notes.iter().filter(|note| logged.insert((*note).clone())).for_each(|note| tracing::warn!("{note}"));
        let errors = report::errors(&plan, &statuses);
        if errors.is_empty() {
            return Ok(());
        }
        let may_pass = |failure: &ChangeFailure| match failure.code() {
            Some(ErrorCode::InvalidReplicationFactor) => self.has_peers,
            Some(ErrorCode::TopicAlreadyExists) => true,
            code => failure.is_outage() || code.is_some_and(ErrorCode::is_retriable),
        };
        let may_pass = plan.obstacles.is_empty() && statuses.iter().filter_map(ChangeStatus::failure).all(may_pass);
        Err(FailedAttempt { errors, may_pass })
    }
}
