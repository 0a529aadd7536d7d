//! The content that files declare for a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ailurus_base::text::matches_pattern;
use ailurus_security::acl::{Acl, RoleMembership};
use ailurus_security::users::ScramHash;
use ailurus_settings::Texts;

use crate::error::FilePlace;

/// A kind of object in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "these are the sections of a file")]
pub enum ContentKind {
    Settings,
    Users,
    Roles,
    Acls,
    Quotas,
    Schemas,
    Topics,
    Groups,
    Mirrors,
}

impl ContentKind {
    /// All kinds, in the order in which they are applied.
    pub const ALL: [ContentKind; 9] = [
        Self::Settings,
        Self::Users,
        Self::Roles,
        Self::Acls,
        Self::Quotas,
        Self::Schemas,
        Self::Topics,
        Self::Groups,
        Self::Mirrors,
    ];

    /// Returns the name of the section in a file.
    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// Returns the word for one object.
    pub fn noun(self) -> &'static str {
        self.words().1
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Settings => ("settings", "settings"),
            Self::Users => ("users", "user"),
            Self::Roles => ("roles", "role"),
            Self::Acls => ("acls", "acl"),
            Self::Quotas => ("quotas", "quota"),
            Self::Schemas => ("schemas", "subject"),
            Self::Topics => ("topics", "topic"),
            Self::Groups => ("groups", "group"),
            Self::Mirrors => ("mirrors", "mirror"),
        }
    }
}

/// A value with the line that declares it.
#[derive(Clone, Debug, PartialEq)]
pub struct Declared<T> {
    /// The value.
    pub value: T,
    /// The line.
    pub place: FilePlace,
}

/// The clients to which a quota applies: a name for each entity type. `None` is the default.
pub type LimitedClients = BTreeMap<String, Option<String>>;

/// Everything that a set of files declares.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterContent {
    /// The dynamic settings of all brokers.
    pub settings: BTreeMap<String, Declared<SettingContent>>,
    /// The topics by name.
    pub topics: BTreeMap<String, Declared<TopicContent>>,
    /// The settings of groups, by the ids of the groups.
    pub groups: BTreeMap<String, Declared<Texts>>,
    /// The users of SCRAM and PLAIN by name.
    pub users: BTreeMap<String, Declared<UserContent>>,
    /// The ACLs.
    pub acls: BTreeMap<Acl, FilePlace>,
    /// The members of roles.
    pub roles: BTreeMap<RoleMembership, FilePlace>,
    /// The values of quotas, by Kafka's keys.
    pub quotas: BTreeMap<LimitedClients, Declared<BTreeMap<String, f64>>>,
    /// The schemas. Those of one subject are in the order of their versions.
    pub schemas: Vec<Declared<SchemaContent>>,
    /// The compatibility levels of subjects, and under `None` that of the registry.
    pub compatibility: BTreeMap<Option<String>, Declared<String>>,
    /// The mirrors by name.
    pub mirrors: BTreeMap<String, Declared<MirrorContent>>,
    /// The names that are never pruned.
    pub kept: KeptNames,
}

/// Names and patterns of objects that another tool manages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeptNames {
    /// Topics.
    pub topics: Vec<String>,
    /// Groups.
    pub groups: Vec<String>,
    /// Users, together with their ACLs, roles and quotas.
    pub users: Vec<String>,
    /// Subjects.
    pub subjects: Vec<String>,
}

pub(crate) fn matches_any(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| matches_pattern(pattern, name))
}

/// The place from which a secret is read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretSource {
    /// A file, relative to the file that names it.
    File(String),
    /// An environment variable.
    Variable(String),
    /// One value of a Kubernetes Secret.
    Kubernetes {
        /// The name of the Secret.
        name: String,
        /// The key within it.
        key: String,
        /// Whether its absence is no error.
        is_optional: bool,
    },
}

impl fmt::Display for SecretSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SecretSource::File(path) => write!(f, "the file {path}"),
            SecretSource::Variable(name) => write!(f, "the variable {name}"),
            SecretSource::Kubernetes { name, key, .. } => write!(f, "the key {key} of the Secret {name}"),
        }
    }
}

/// The value of a setting of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingContent {
    /// The value in the form that brokers take.
    Plain(String),
    /// The value is a secret.
    Hidden(SecretSource),
}

/// A topic. A number that is `None` is the broker's default at first, and is then left as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicContent {
    /// The number of partitions.
    pub partitions: Option<i32>,
    /// The replication factor.
    pub replicas: Option<i16>,
    /// All settings that the topic has itself.
    pub settings: Texts,
}

/// A user with a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserContent {
    /// Without a source, an existing password stays, and the user cannot be created.
    pub password: Option<SecretSource>,
    /// The mechanisms that the user has at least.
    pub mechanisms: BTreeSet<ScramHash>,
}

/// One version of a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaContent {
    /// The subject.
    pub subject: String,
    /// `avro`, `protobuf` or `json`.
    pub format: String,
    /// The text, or its file.
    pub origin: SchemaOrigin,
    /// The schemas that the text uses.
    pub references: Vec<ReferenceContent>,
}

/// The place of a schema's text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaOrigin {
    /// The text itself.
    Text(String),
    /// A file, relative to the file that names it.
    File(String),
}

/// A schema that another one uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReferenceContent {
    /// The name by which the text refers to the other schema.
    pub name: String,
    /// The subject of the other schema.
    pub subject: String,
    /// The version of the other schema. `None` means the latest version.
    pub version: Option<i32>,
}

/// The definition of a mirror.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorContent {
    /// Brokers of the source.
    pub from: Vec<String>,
    /// The properties of a Kafka client for the source.
    pub client_properties: Option<SecretSource>,
    /// Names and patterns of the topics to copy.
    pub topics: Vec<String>,
    /// Names and patterns of the topics to leave out.
    pub exclude: Vec<String>,
    /// Bytes per second; 0 for no limit.
    pub limit: i64,
    /// The settings that all copies get.
    pub settings: Texts,
    /// Whether committed offsets are copied.
    pub copies_groups: bool,
    /// Whether ACLs are copied.
    pub copies_acls: bool,
    /// Whether the topic of the schema registry is copied.
    pub copies_schemas: bool,
    /// The fields that the file does not give. They have their defaults.
    pub omitted: Vec<&'static str>,
}

impl MirrorContent {
    /// Returns this definition, with the values of `present` in the omitted fields.
    pub(crate) fn completed_by(&self, present: &MirrorContent) -> MirrorContent {
        let source = |field| if self.omitted.contains(&field) { present } else { self };
        MirrorContent {
            topics: source("topics").topics.clone(),
            exclude: source("exclude").exclude.clone(),
            limit: source("limit").limit,
            settings: source("settings").settings.clone(),
            copies_groups: source("groups").copies_groups,
            copies_acls: source("acls").copies_acls,
            copies_schemas: source("schemas").copies_schemas,
            ..self.clone()
        }
    }
}

impl ClusterContent {
    /// Returns the kinds of which there is at least one object.
    pub fn kinds(&self) -> BTreeSet<ContentKind> {
        let is_empty = |kind: &ContentKind| match kind {
            ContentKind::Settings => self.settings.is_empty(),
            ContentKind::Users => self.users.is_empty(),
            ContentKind::Roles => self.roles.is_empty(),
            ContentKind::Acls => self.acls.is_empty(),
            ContentKind::Quotas => self.quotas.is_empty(),
            ContentKind::Schemas => self.schemas.is_empty() && self.compatibility.is_empty(),
            ContentKind::Topics => self.topics.is_empty(),
            ContentKind::Groups => self.groups.is_empty(),
            ContentKind::Mirrors => self.mirrors.is_empty(),
        };
        ContentKind::ALL.into_iter().filter(|kind| !is_empty(kind)).collect()
    }

    /// Removes all objects of a kind.
    pub fn leave_out(&mut self, kind: ContentKind) {
        match kind {
            ContentKind::Settings => self.settings.clear(),
            ContentKind::Users => self.users.clear(),
            ContentKind::Roles => self.roles.clear(),
            ContentKind::Acls => self.acls.clear(),
            ContentKind::Quotas => self.quotas.clear(),
            ContentKind::Schemas => (self.schemas, self.compatibility) = Default::default(),
            ContentKind::Topics => self.topics.clear(),
            ContentKind::Groups => self.groups.clear(),
            ContentKind::Mirrors => self.mirrors.clear(),
        }
    }
}

/// Returns the clients of a quota for people, such as `user shop, default client-id`.
pub(crate) fn show_clients(clients: &LimitedClients) -> String {
    let part = |(kind, name): (&String, &Option<String>)| match name {
        Some(name) => format!("{kind} {name}"),
        None => format!("default {kind}"),
    };
    clients.iter().rev().map(part).collect::<Vec<_>>().join(", ")
}
