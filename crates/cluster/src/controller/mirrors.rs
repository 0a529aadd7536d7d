//! Decisions about mirrors and their topics. These are pure functions.

use std::collections::BTreeMap;

use ailurus_model::{FormatLevel, TopicId, TopicIdPartition};
use ailurus_security::acl::{Acl, AclAlteration};
use ailurus_security::{SecurityCommand, SecurityRefusal};
use ailurus_settings::Texts;
use serde::{Deserialize, Serialize};

use crate::controller::membership;
use crate::controller::topics::{self, Defaults, NewTopic, PARTITIONS_PER_REQUEST_MAX, TopicRefusal};
use crate::metadata::change::Change;
use crate::metadata::deleted::may_have_objects;
use crate::metadata::mirrors::{
    Mirror, MirrorChange, MirrorDefinition, MirrorId, MirrorLink, MirrorNote, MirrorSelection, SourceAccess,
};
use crate::metadata::replica_ids::ReplicaIds;
use crate::metadata::restore::{RestoreChange, RestorePoint};
use crate::metadata::state::{ClusterState, Topic};
use crate::shard::limits::security_capacity;
use crate::store::rules;

/// Maximum number of mirrors. Each has its own connections from every shard to its source.
pub const MIRRORS_MAX: usize = 100;
/// A cluster with mirrors gives out producer ids from a multiple of this number on. Kafka and
/// Redpanda count from 0, and do not get this far.
const PRODUCER_ID_STEP: i64 = 1 << 40;
/// Higher producer ids were made up by clients. Passing them would leave too few.
const PRODUCER_ID_MAX: i64 = 1 << 60;
/// The beginnings of the names of settings that concern the disks and brokers of one cluster.
const LOCAL_SETTINGS: [&str; 10] = [
    "flush.",
    "follower.replication.",
    "iceberg.",
    "leader.replication.",
    "local.retention.",
    "preferred.leader.",
    "registry.",
    "remote.",
    "replication.factor",
    "write.caching",
];

/// A request to change a mirror. New variants are only added at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MirrorOrder {
    /// Create a mirror without topics.
    Create(Box<MirrorDefinition>),
    /// Change a part of the definition.
    Alter(MirrorId, MirrorAlteration),
    /// Create the copy of a topic, or give it the partitions and settings of its source.
    Follow(MirrorId, Box<FollowedTopic>),
    /// Add an ACL of the source, or with `false` remove one that it no longer has.
    FollowAcl(MirrorId, Acl, bool),
    /// Replace the notes.
    Note(MirrorId, Vec<MirrorNote>),
    /// End the copy of topics.
    Promote(MirrorId, Promotion),
    /// Empty a partition, so that it is copied again.
    Recopy(MirrorId, TopicIdPartition),
    /// Remove a mirror.
    Remove {
        /// The mirror.
        id: MirrorId,
        /// The name of the mirror, for the audit log.
        name: String,
        /// Whether its topics that are not promoted are deleted. Otherwise there must be none.
        deletes_topics: bool,
    },
}

/// A change of one part of a [`MirrorDefinition`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MirrorAlteration {
    /// Other addresses and credentials of the same cluster.
    Source(SourceAccess),
    /// The topics that are added from now on.
    Selection(MirrorSelection),
    /// The limit in bytes per second.
    Limit(u64),
    /// Whether the mirror is paused.
    Paused(bool),
}

/// A topic of the source.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FollowedTopic {
    /// The copy as it would be created.
    pub topic: NewTopic,
    /// See [`MirrorLink::source_id`].
    pub source_id: TopicId,
}

/// The topics whose copy ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Promotion {
    /// Each topic, with the number of partitions that it was checked with.
    pub topics: Vec<(TopicId, usize)>,
    /// Whether the mirror ends, too. It must have no further topics then.
    pub is_whole: bool,
    /// Whether records may be missing. This is for the audit log.
    pub is_forced: bool,
    /// The highest producer id in these topics.
    pub producer_id_max: i64,
}

/// Returns whether a setting of a mirrored topic is chosen here, and not by the source.
pub fn is_local_setting(name: &str) -> bool {
    LOCAL_SETTINGS.iter().any(|start| name.starts_with(start))
}

/// Returns the settings that `topic` has once it follows a source with the settings `wanted`.
pub fn followed_settings(topic: &Topic, wanted: &Texts) -> Texts {
    let is_local = |name: &str| is_local_setting(name) || topic.is_registry();
    let own = topic.configs.iter().filter(|(name, _)| is_local(name));
    let copied = wanted.iter().filter(|(name, _)| !is_local(name));
    own.chain(copied).map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Checks that a client may change the `altered` settings of `topic`.
///
/// # Errors
/// A sentence for users.
pub(super) fn check_alteration(topic: &Topic, mut altered: impl Iterator<Item = String>) -> Result<(), String> {
    match altered.find(|name| topic.is_mirrored() && !is_local_setting(name)) {
        Some(name) => {
            Err(format!("{name} of a mirrored topic follows its source: change it there, or promote the topic"))
        }
        None => Ok(()),
    }
}

/// Checks that a client may add partitions to the topic with this name.
pub(crate) fn check_growth(state: &ClusterState, name: &str) -> Result<(), TopicRefusal> {
    let why = "the partitions of a mirrored topic follow its source: add them there, or promote the topic";
    match state.topic(name).is_some_and(Topic::is_mirrored) {
        true => Err(TopicRefusal::PolicyViolation(why.to_owned())),
        false => Ok(()),
    }
}

/// Returns the digest by which a mirror remembers an ACL.
pub fn acl_digest(acl: &Acl) -> u64 {
    ailurus_security::sealed::digest(&postcard::to_vec(acl).expect("an ACL is plain data"))
}

/// Returns the changes that carry out `order`. A topic that it creates gets the id `new_id`.
pub(super) fn decide(
    state: &ClusterState,
    order: MirrorOrder,
    new_id: TopicId,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    state.format_level().allows(FormatLevel::SECOND, "a mirror").map_err(TopicRefusal::InvalidRequest)?;
    match order {
        MirrorOrder::Create(definition) => create(state, definition),
        MirrorOrder::Alter(id, alteration) => alter(id, existing(state, id)?, alteration),
        MirrorOrder::Follow(id, followed) => follow(state, id, &followed, new_id, ids, defaults),
        MirrorOrder::FollowAcl(id, acl, is_present) => {
            copying(state, id)?;
            follow_acl(state, id, acl, is_present, defaults)
        }
        MirrorOrder::Note(id, notes) => {
            let is_new = copying(state, id)?.notes != notes;
            Ok(Vec::from_iter(is_new.then_some(Change::Mirror(MirrorChange::Noted(id, notes)))))
        }
        MirrorOrder::Promote(id, promotion) => promote(state, id, &promotion),
        MirrorOrder::Recopy(id, partition) => {
            linked(state, id, partition.topic).ok_or_else(|| invalid("the topic is no longer mirrored"))?;
            let placed = state.partition(partition).ok_or(TopicRefusal::UnknownTopicId)?;
            let mut changes = vec![Change::Mirror(MirrorChange::Recopied(partition))];
            changes.extend(membership::empty(partition, placed, ids)?);
            // Without a restore point, the partition would continue from the store.
            if state.topic_by_id(partition.topic).is_some_and(|topic| may_have_objects(&topic.configs)) {
                let point = RestorePoint::empty(placed.refoundings + 1);
                changes.push(Change::Restore(RestoreChange::Partition(partition, point)));
            }
            Ok(changes)
        }
        MirrorOrder::Remove { id, deletes_topics, .. } => remove(state, id, deletes_topics),
    }
}

/// Checks that a mirror with this name may be created.
///
/// # Errors
/// [`TopicRefusal`].
pub fn check_new(state: &ClusterState, name: &str) -> Result<(), TopicRefusal> {
    state.format_level().allows(FormatLevel::SECOND, "a mirror").map_err(TopicRefusal::InvalidRequest)?;
    topics::check_name(name).map_err(|_| {
        invalid(format!("a mirror's name has 1 to {} ASCII letters, digits, '.', '_' and '-'", topics::TOPIC_NAME_MAX))
    })?;
    if state.mirrors().named(name).is_some() {
        return Err(invalid(format!("mirror `{name}` exists already")));
    }
    if state.mirrors().iter().len() >= MIRRORS_MAX {
        return Err(TopicRefusal::PolicyViolation(format!("a cluster has at most {MIRRORS_MAX} mirrors")));
    }
    Ok(())
}

fn create(state: &ClusterState, definition: Box<MirrorDefinition>) -> Result<Vec<Change>, TopicRefusal> {
    check_new(state, &definition.name)?;
    let mut changes = vec![Change::Mirror(MirrorChange::Defined(MirrorId(state.revision().0 + 1), definition))];
    changes.extend(pass_producer_ids(state, 0));
    Ok(changes)
}

fn alter(id: MirrorId, mirror: &Mirror, alteration: MirrorAlteration) -> Result<Vec<Change>, TopicRefusal> {
    let mut definition = Box::new(mirror.definition.clone());
    match alteration {
        MirrorAlteration::Source(source) if source.cluster_id != definition.source.cluster_id => {
            let (found, expected) = (source.cluster_id, &definition.source.cluster_id);
            return Err(invalid(format!("these addresses lead to cluster {found}, and the source is {expected}")));
        }
        // A promoted mirror can still be verified.
        MirrorAlteration::Source(source) => definition.source = source,
        MirrorAlteration::Limit(bytes_per_second) => definition.bytes_per_second = bytes_per_second,
        _ if definition.is_promoted => return Err(invalid("the mirror is promoted, and copies nothing any more")),
        MirrorAlteration::Selection(selection) => definition.selection = selection,
        MirrorAlteration::Paused(is_paused) => definition.is_paused = is_paused,
    }
    let is_new = *definition != mirror.definition;
    Ok(Vec::from_iter(is_new.then_some(Change::Mirror(MirrorChange::Defined(id, definition)))))
}

fn follow(
    state: &ClusterState,
    mirror: MirrorId,
    FollowedTopic { topic: wanted, source_id }: &FollowedTopic,
    new_id: TopicId,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let definition = &copying(state, mirror)?.definition;
    if definition.released.contains(&wanted.name) {
        return Err(invalid("the topic is promoted"));
    }
    let link = MirrorLink { mirror, source_id: *source_id, epoch: state.revision().0 + 1, is_promoted: false };
    let count = wanted.partitions.map_or(0, |count| count.max(0) as usize);
    let Some(topic) = state.topic(&wanted.name) else {
        // A later order adds the other partitions of a very large topic.
        let first = NewTopic { partitions: Some(count.min(PARTITIONS_PER_REQUEST_MAX) as i32), ..wanted.clone() };
        let first = super::tiered_default::applied(first, defaults);
        let mut changes = topics::create_topic(state, &first, new_id, ids, defaults)?;
        changes.push(Change::Mirror(MirrorChange::Linked(new_id, link)));
        return Ok(changes);
    };
    let mut changes = match topic.mirror.filter(|present| !present.is_promoted) {
        Some(present) if present.mirror == mirror => Vec::new(),
        None if definition.adopted.contains(&topic.id) => vec![Change::Mirror(MirrorChange::Linked(topic.id, link))],
        _ => return Err(TopicRefusal::Exists),
    };
    changes.extend(follow_settings(state, topic, &wanted.configs, defaults)?);
    if count > topic.partitions.len() {
        let count = count.min(topic.partitions.len() + PARTITIONS_PER_REQUEST_MAX) as i32;
        changes.extend(topics::create_partitions(state, &topic.name, count, None, ids, defaults)?);
    }
    Ok(changes)
}

fn follow_settings(
    state: &ClusterState,
    topic: &Topic,
    wanted: &Texts,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let settings = followed_settings(topic, wanted);
    if settings == topic.configs {
        return Ok(Vec::new());
    }
    let overrides = defaults.checked(&settings).map_err(|why| TopicRefusal::InvalidConfig(why.to_string()))?;
    let config = overrides.config(defaults.layers());
    rules::check(&topic.name, config.remote_storage_enable, &config, defaults.broker(), state.format_level())
        .map_err(TopicRefusal::InvalidConfig)?;
    let mut values: BTreeMap<_, _> = topic.configs.keys().map(|name| (name.clone(), None)).collect();
    values.extend(settings.into_iter().map(|(name, value)| (name, Some(value))));
    values.retain(|name, value| topic.configs.get(name) != value.as_ref());
    Ok(values.into_iter().map(|(name, value)| Change::TopicConfigSet { topic: topic.id.0, name, value }).collect())
}

fn follow_acl(
    state: &ClusterState,
    mirror: MirrorId,
    acl: Acl,
    is_present: bool,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let copied = Change::Mirror(MirrorChange::AclCopied(mirror, acl_digest(&acl), is_present));
    let alteration = if is_present { AclAlteration::Create(acl) } else { AclAlteration::Delete(acl) };
    let changes = state.security().decide(SecurityCommand::Acl(alteration), &security_capacity(defaults.broker()));
    let changes = changes.map_err(|refusal: SecurityRefusal| invalid(refusal.to_string()))?;
    Ok(changes.into_iter().map(Change::Security).chain([copied]).collect())
}

fn promote(state: &ClusterState, id: MirrorId, promotion: &Promotion) -> Result<Vec<Change>, TopicRefusal> {
    let mirror = existing(state, id)?;
    let has_changed = || invalid("the topics of the mirror have changed meanwhile; try again");
    let (mut changes, mut definition) = (Vec::new(), Box::new(mirror.definition.clone()));
    for (topic, count) in &promotion.topics {
        let (topic, link) =
            linked(state, id, *topic).filter(|(it, _)| it.partitions.len() == *count).ok_or_else(has_changed)?;
        changes.push(Change::Mirror(MirrorChange::Linked(topic.id, MirrorLink { is_promoted: true, ..link })));
        definition.released.extend((!promotion.is_whole).then(|| topic.name.to_string()));
    }
    if promotion.is_whole && !mirror.definition.is_promoted {
        if state.topics_of(id).filter(|(_, link)| !link.is_promoted).count() != promotion.topics.len() {
            return Err(has_changed());
        }
        (definition.is_promoted, definition.is_paused) = (true, false);
        changes.push(Change::Mirror(MirrorChange::Noted(id, Vec::new())));
    }
    if *definition != mirror.definition {
        changes.push(Change::Mirror(MirrorChange::Defined(id, definition)));
    }
    changes.extend(pass_producer_ids(state, promotion.producer_id_max));
    Ok(changes)
}

fn remove(state: &ClusterState, id: MirrorId, deletes_topics: bool) -> Result<Vec<Change>, TopicRefusal> {
    existing(state, id)?;
    let mut changes = Vec::new();
    for (topic, _) in state.topics_of(id).filter(|(_, link)| !link.is_promoted) {
        if !deletes_topics {
            return Err(invalid(format!("topic {} is not promoted", topic.name)));
        }
        changes.extend(topics::delete_topic(topic));
    }
    changes.push(Change::Mirror(MirrorChange::Removed(id)));
    Ok(changes)
}

/// Returns the changes after which all new producers get ids far above `highest`.
fn pass_producer_ids(state: &ClusterState, highest: i64) -> Vec<Change> {
    if highest < state.mirrors().producer_id_min() || highest > PRODUCER_ID_MAX {
        return Vec::new();
    }
    let first = (highest.max(state.next_producer_id()) / PRODUCER_ID_STEP + 1) * PRODUCER_ID_STEP;
    vec![Change::ProducerIdsReserved { upto: first }, Change::Mirror(MirrorChange::ProducerIdsFrom(first))]
}

fn existing(state: &ClusterState, id: MirrorId) -> Result<&Mirror, TopicRefusal> {
    state.mirrors().get(id).ok_or_else(|| invalid("the mirror was removed"))
}

fn copying(state: &ClusterState, id: MirrorId) -> Result<&Mirror, TopicRefusal> {
    let mirror = existing(state, id)?;
    if mirror.definition.is_promoted { Err(invalid("the mirror is promoted")) } else { Ok(mirror) }
}

/// Returns a topic with its link, if `mirror` copies it.
fn linked(state: &ClusterState, mirror: MirrorId, topic: TopicId) -> Option<(&Topic, MirrorLink)> {
    let topic = state.topic_by_id(topic)?;
    Some((topic, topic.mirror.filter(|link| link.mirror == mirror && !link.is_promoted)?))
}

fn invalid(why: impl Into<String>) -> TopicRefusal {
    TopicRefusal::InvalidRequest(why.into())
}
