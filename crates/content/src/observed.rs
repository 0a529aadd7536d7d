//! The state of a cluster, as far as a plan or an export needs it.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_security::acl::{Acl, RoleMembership};
use ailurus_security::users::ScramHash;
use ailurus_settings::Texts;

use crate::model::{ContentKind, LimitedClients, MirrorContent, SchemaContent};

/// The topics in which brokers keep their own state. Not all brokers mark them as internal.
const BROKERS_TOPICS: [&str; 6] = [
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
    "__audit_log",
    "__ailurus_tables",
];
pub(crate) const SCHEMAS_TOPIC: &str = "_schemas";

/// The setting with which Ailurus changes the number of a topic's replicas.
pub(crate) const FACTOR_SETTING: &str = "replication.factor";

/// The settings that Kafka's tools set while replicas move.
const MOVE_SETTINGS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// A cluster at one moment. The kinds that were not read are empty.
#[derive(Clone, Debug, Default)]
pub struct ObservedCluster {
    /// Whether the brokers are those of Ailurus.
    pub is_ailurus: bool,
    /// The user name of the caller. `None` if the client cannot know it.
    pub caller: Option<String>,
    /// The other user who has requested the caller's delegation token. The token ends with it.
    pub token_requester: Option<String>,
    /// The kinds that the brokers do not have, each with the reason.
    pub unsupported: BTreeMap<ContentKind, String>,
    /// The dynamic settings of all brokers. The value of a secret one is `None`.
    pub settings: BTreeMap<String, Option<String>>,
    /// The defaults of the settings that decide what a topic keeps, as far as they are known.
    pub topic_defaults: Texts,
    /// The topics by name.
    pub topics: BTreeMap<String, ObservedTopic>,
    /// The settings that groups have themselves, by the ids of the groups.
    pub groups: BTreeMap<String, Texts>,
    /// The users by name.
    pub users: BTreeMap<String, ObservedUser>,
    /// The ACLs.
    pub acls: BTreeSet<Acl>,
    /// The members of roles.
    pub roles: BTreeSet<RoleMembership>,
    /// The values of quotas.
    pub quotas: BTreeMap<LimitedClients, BTreeMap<String, f64>>,
    /// The subjects that have a version.
    pub subjects: BTreeSet<String>,
    /// The levels that subjects have themselves, and under `None` that of the registry.
    pub compatibility: BTreeMap<Option<String>, String>,
    /// For a plan: the registry's answer for each declared schema, in their order.
    pub standings: Vec<SchemaStanding>,
    /// For an export: all versions of all subjects.
    pub schemas: Vec<SchemaContent>,
    /// For an export: the referenced versions that have another number in an empty cluster,
    /// because their subject has deleted versions.
    pub renumbered: BTreeSet<(String, i32)>,
    /// For an export: the subjects that have a version with metadata or rules.
    pub with_contracts: BTreeSet<String>,
    /// The mirrors by name.
    pub mirrors: BTreeMap<String, ObservedMirror>,
    /// The topics that a mirror has copied until their promotion, each with that mirror.
    pub promoted: BTreeMap<String, String>,
}

/// An existing topic.
#[derive(Clone, Debug, Default)]
pub struct ObservedTopic {
    /// The number of partitions.
    pub partitions: i32,
    /// The lowest number of replicas that a partition has.
    pub replicas: i16,
    /// The settings that the topic has itself.
    pub settings: Texts,
    /// Whether the brokers mark it as internal.
    pub is_internal: bool,
}

/// An existing user.
#[derive(Clone, Debug, Default)]
pub struct ObservedUser {
    /// The iterations of each mechanism.
    pub credentials: BTreeMap<ScramHash, u32>,
    /// Whether the user has the declared password. `None` if that is unknown.
    pub has_password: Option<bool>,
}

/// The relation of a declared schema to its subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaStanding {
    /// The subject has the schema.
    Registered,
    /// The subject lacks the schema.
    Missing,
    /// The subject's present level refuses the schema, for this reason.
    Incompatible(String),
    /// The schema is invalid, for this reason.
    Invalid(String),
}

/// An existing mirror.
#[derive(Clone, Debug, Default)]
pub struct ObservedMirror {
    /// The definition, without credentials.
    pub definition: MirrorContent,
    /// The topics that it still copies.
    pub copies: BTreeSet<String>,
    /// Whether it has ended.
    pub is_promoted: bool,
    /// Whether it has copied ACLs.
    pub has_acls: bool,
}

impl ObservedCluster {
    /// Returns the part of the cluster that manages a topic, unless users do.
    pub(crate) fn manager_of(&self, topic: &str) -> Option<String> {
        if self.belongs_to_brokers(topic) {
            return Some("the brokers".to_owned());
        }
        self.mirror_of(topic).map(|name| format!("mirror {name}"))
    }

    pub(crate) fn belongs_to_brokers(&self, topic: &str) -> bool {
        BROKERS_TOPICS.contains(&topic)
            || (self.is_ailurus && topic == SCHEMAS_TOPIC)
            || self.topics.get(topic).is_some_and(|it| it.is_internal)
    }

    pub(crate) fn mirror_of(&self, topic: &str) -> Option<&str> {
        self.mirrors.iter().find(|(_, mirror)| mirror.copies.contains(topic)).map(|(name, _)| &name[..])
    }
}

impl ObservedTopic {
    /// Returns the number of replicas that the topic has once its moves have ended.
    pub(crate) fn factor(&self) -> i16 {
        self.settings.get(FACTOR_SETTING).and_then(|text| text.parse().ok()).unwrap_or(self.replicas)
    }

    /// Returns the settings that a file would declare.
    pub(crate) fn declarable_settings(&self) -> impl Iterator<Item = (&String, &String)> {
        self.settings.iter().filter(|(name, _)| *name != FACTOR_SETTING && !MOVE_SETTINGS.contains(&&name[..]))
    }
}
