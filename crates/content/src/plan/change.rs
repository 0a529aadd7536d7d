//! A plan: the changes, the obstacles, and their form for people.

use std::collections::BTreeMap;
use std::fmt::Display;

use ailurus_security::acl::{Acl, RoleMembership};
use ailurus_security::users::ScramHash;

use super::retention::TopicLoss;
use crate::error::{ContentError, FilePlace};
use crate::model::{ContentKind, LimitedClients, MirrorContent, SettingContent};

/// The choices of the user that a plan depends on.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlanOptions {
    /// Whether objects that the files lack are deleted.
    pub prunes: bool,
    /// Whether secrets that cannot be compared are sent.
    pub resends_secrets: bool,
    /// Whether a broker applies the files at its start. No confirmation is possible then, so the
    /// plan has no change that destroys, and resets nothing.
    pub is_at_start: bool,
}

/// The difference between files and a cluster.
#[derive(Clone, Debug, Default)]
pub struct ContentPlan {
    /// The changes, in the order in which they are made. Those that destroy follow the others.
    pub changes: Vec<PlannedChange>,
    /// The topics from which the changes may delete records.
    pub losses: Vec<TopicLoss>,
    /// The differences that no change can remove.
    pub obstacles: Vec<ContentError>,
    /// Sentences about the things that are left as they are.
    pub notes: Vec<String>,
    /// For each kind, the number of objects that the files lack, and that pruning would delete.
    pub unlisted: BTreeMap<ContentKind, usize>,
}

/// The effect of a change on its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum ChangeVerb {
    Create,
    Change,
    Delete,
}

impl ChangeVerb {
    /// Returns the verb as a word.
    pub fn name(self) -> &'static str {
        ["create", "change", "delete"][self as usize]
    }
}

/// One change of one object.
#[derive(Clone, Debug)]
pub struct PlannedChange {
    /// The effect.
    pub verb: ChangeVerb,
    /// The kind of the object.
    pub kind: ContentKind,
    /// The name of the object, for people.
    pub name: String,
    /// The values that change.
    pub fields: Vec<FieldChange>,
    /// The line that declares the object.
    pub place: Option<FilePlace>,
    /// Whether the change deletes an object or records. It needs consent, and is only made if all
    /// other changes have succeeded.
    pub destroys: bool,
    /// The request.
    pub operation: ChangeOperation,
}

/// A value before and after a change. `None` means that it is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldChange {
    /// The name of the field or the setting.
    pub name: String,
    /// The value in the cluster.
    pub before: Option<String>,
    /// The value in the files.
    pub after: Option<String>,
}

/// A request to the cluster. A name or a number refers to the content of the files.
#[derive(Clone, Debug)]
pub enum ChangeOperation {
    /// Sets or resets settings of all brokers.
    Settings(Vec<(String, Option<SettingContent>)>),
    /// Creates the topic.
    CreateTopic(String),
    /// Raises the number of partitions to this one.
    AddPartitions(String, i32),
    /// Sets or resets settings of a topic.
    TopicSettings(String, Vec<(String, Option<String>)>),
    /// Deletes a topic.
    DeleteTopic(String),
    /// Sets or resets settings of a group.
    GroupSettings(String, Vec<(String, Option<String>)>),
    /// Sets the password for these mechanisms, with their iterations.
    SetPassword(String, BTreeMap<ScramHash, u32>),
    /// Deletes these credentials of a user.
    DeleteUser(String, Vec<ScramHash>),
    /// Adds or removes an ACL, as the verb says.
    Acl(Acl),
    /// Adds or removes a member of a role, as the verb says.
    Member(RoleMembership),
    /// Sets or removes quotas.
    Quota(LimitedClients, Vec<(String, Option<f64>)>),
    /// Sets the level of a subject, or of the registry.
    Compatibility(Option<String>, String),
    /// Registers the declared schema with this index.
    RegisterSchema(usize),
    /// Soft-deletes a subject.
    DeleteSubject(String),
    /// Creates the mirror.
    CreateMirror(String),
    /// Gives the mirror this definition. With `true`, its addresses and credentials are replaced.
    AlterMirror(String, Box<MirrorContent>, bool),
}

impl FieldChange {
    pub(super) fn new(name: &str, before: Option<impl Display>, after: Option<impl Display>) -> FieldChange {
        let (before, after) = (before.map(|it| it.to_string()), after.map(|it| it.to_string()));
        FieldChange { name: name.to_owned(), before, after }
    }

    pub(super) fn added(name: &str, value: impl Display) -> FieldChange {
        FieldChange::new(name, None::<&str>, Some(value))
    }
}

impl PlannedChange {
    pub(super) fn new(verb: ChangeVerb, kind: ContentKind, name: impl Display, operation: ChangeOperation) -> Self {
        let destroys = verb == ChangeVerb::Delete;
        PlannedChange { verb, kind, name: name.to_string(), fields: Vec::new(), place: None, destroys, operation }
    }

    /// Adds the line that asks for the change, and the values that it changes.
    pub(super) fn declared(self, place: &FilePlace, fields: impl IntoIterator<Item = FieldChange>) -> Self {
        PlannedChange { place: Some(place.clone()), fields: fields.into_iter().collect(), ..self }
    }

    /// Returns the object for people, such as `topic orders`.
    pub fn object(&self) -> String {
        format!("{} {}", self.kind.noun(), self.name)
    }

    /// Returns the change as the lines of a difference. Names are not escaped.
    pub fn lines(&self) -> Vec<String> {
        let head = format!("{} {}", ['+', '~', '-'][self.verb as usize], self.object());
        let field = |FieldChange { name, before, after }: &FieldChange| match (before, after) {
            (Some(before), Some(after)) => format!("    ~ {name}: {before} -> {after}"),
            (Some(before), None) => format!("    - {name}: {before}"),
            (None, after) => format!("    + {name}: {}", after.as_deref().unwrap_or_default()),
        };
        [head].into_iter().chain(self.fields.iter().map(field)).collect()
    }
}
