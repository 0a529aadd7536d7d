//! The request for a step of a restore, and its results.

use std::fmt::Display;

use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_model::TopicId;
use ailurus_rt::{self as rt, ObjectStoreError};
use ailurus_settings::Texts;

use crate::manifests::format::ManifestError;

/// Sends a command to the controller on behalf of the operator, so that it is audited.
pub type CommandSender<'a> = &'a dyn Fn(Command) -> rt::BorrowingFuture<'a, Result<Reply, Unavailable>>;

/// The steps of a restore, in their order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RestoreStep {
    /// Describes what [`RestoreStep::Topics`] would do, and changes nothing.
    Plan,
    /// Takes the store over, and creates the topics.
    Topics,
    /// Adds users, ACLs, roles, quotas and the settings of groups.
    Rules,
    /// Allows the deletion of everything that was not restored.
    Finish,
}

/// The cluster's relation to the store, which decides what a restore does.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum RestoreKind {
    /// The cluster takes the store over, or has done so and has not finished the restore.
    #[default]
    Takeover,
    /// The cluster owns the store, and brings back topics that it has deleted.
    Undelete,
    /// The cluster serves the topics of another one, and leaves the store alone.
    ReadOnly,
}

/// A request for one step.
#[derive(Clone, Debug)]
pub struct RestoreRequest {
    /// The step.
    pub step: RestoreStep,
    /// The names of the topics. `None` stands for all, with the defaults of the brokers.
    pub topics: Option<Vec<String>>,
    /// Each partition ends before its first record that is later than this time.
    pub until_ms: Option<i64>,
    /// Whether the store is taken over although its owner seems to run.
    pub is_forced: bool,
    /// Settings that the tiered topics get instead of their saved ones.
    pub configs: Texts,
    /// The name that the only topic gets instead of its former one.
    pub new_name: Option<String>,
    /// Whether records are left out that a cluster has appended during an unfinished restore.
    pub discards_unfinished: bool,
}

/// The result of a step.
#[derive(Default, Debug)]
pub struct RestoreReport {
    /// What the restore does.
    pub kind: RestoreKind,
    /// The id of the cluster that has saved the latest state.
    pub cluster_id: String,
    /// When it has done so, in milliseconds since 1970.
    pub saved_ms: i64,
    /// Milliseconds until that cluster counts as stopped, or 0 if it already does.
    pub silent_in_ms: i64,
    /// Whether this cluster had taken the store over before the step.
    pub is_open: bool,
    /// Whether the former cluster had an open restore, which may have left records out.
    pub was_restoring: bool,
    /// The number of saved users.
    pub users: usize,
    /// The number of saved ACLs.
    pub acls: usize,
    /// The number of saved entities with quotas.
    pub quotas: usize,
    /// The topics that were asked for.
    pub topics: Vec<RestoredTopic>,
    /// Their committed offsets, ordered by group. None is after the restored records.
    pub offsets: Vec<RestoredOffset>,
    /// One sentence for each setting or rule that is not restored.
    pub problems: Vec<String>,
    /// Sentences about the store that the operator should read.
    pub warnings: Vec<String>,
    /// Whether only the operator may finish the restore, because that may delete wanted records.
    pub stays_open: bool,
    /// The first objects that may have records which no restored list has.
    pub unlisted_objects: Vec<String>,
}

impl RestoreReport {
    /// Adds a warning that keeps the restore open.
    pub(super) fn caution(&mut self, warning: String) {
        self.warnings.push(warning);
        self.stays_open = true;
    }
}

/// One topic of a restore.
#[derive(Debug)]
pub struct RestoredTopic {
    /// The topic's name.
    pub name: String,
    /// Its id in the former cluster.
    pub id: TopicId,
    /// The number of partitions.
    pub partitions: u32,
    /// Whether the store has its records.
    pub is_tiered: bool,
    /// Whether the topic is created.
    pub status: RestoredTopicStatus,
    /// The end of each partition's records, if they are restored.
    pub ends: Vec<i64>,
    /// The number of offsets that the step restores.
    pub records: i64,
    /// Their size.
    pub bytes: u64,
    /// The part of `records` that retention deletes right after the restore.
    pub expired_records: i64,
    /// The number of partitions whose lists are made from their objects alone.
    pub rebuilt_partitions: u32,
    /// Sentences about differences from the former topic.
    pub notes: Vec<String>,
}

/// The outcome for a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RestoredTopicStatus {
    /// The topic is created, or would be.
    New,
    /// The topic exists, and is left alone.
    Present,
    /// The topic cannot be restored, for this reason.
    Failed(String),
}

/// A committed offset that the client restores.
#[derive(Debug)]
pub struct RestoredOffset {
    /// The group's id.
    pub group: String,
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The text that the group has stored with it.
    pub metadata: String,
}

/// The reason why a step has failed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The step is not possible, for this reason.
    #[error("{0}")]
    Refused(String),
    /// The former owner has saved its state a moment ago.
    #[error("the cluster that owns the store has written to it a moment ago, and may still run")]
    OwnerRuns,
    /// A command may or may not have been carried out.
    #[error("the controller has not answered")]
    NoController,
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
}

impl RestoreError {
    pub(super) fn refused(why: impl Display) -> RestoreError {
        RestoreError::Refused(why.to_string())
    }
}

impl From<Unavailable> for RestoreError {
    fn from(_: Unavailable) -> Self {
        RestoreError::NoController
    }
}

impl From<ManifestError> for RestoreError {
    fn from(error: ManifestError) -> Self {
        match error {
            ManifestError::Store(error) => RestoreError::Store(error),
            ManifestError::Damaged(_) | ManifestError::Version(..) => RestoreError::refused(error),
        }
    }
}
