//! Compares the topics of the source with those here: which exist, their partitions and settings.

use std::collections::BTreeMap;

use ailurus_base::text::matches_pattern;
use ailurus_client::{Target, TopicMetadata};
use ailurus_cluster::controller::mirrors::{FollowedTopic, MirrorOrder, followed_settings};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId};
use ailurus_cluster::metadata::state::{self, REGISTRY_SETTING};
use ailurus_cluster::{ClusterShard, SCHEMAS_TOPIC};
use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_settings::Texts;
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};

use super::notes::MirrorNotes;
use super::orders::{self, OrderSender};
use super::settings::SettingsTranslator;
use crate::messages::CopyFault;
use crate::source::{self, SourceCluster};

/// The number of topics whose settings one request describes.
const DESCRIBED_MAX: usize = 200;
/// Kafka's code for a topic as the owner of settings.
const TOPIC_RESOURCE: i8 = 2;
/// The beginnings of the names of the brokers' own topics that their metadata does not mark.
const INTERNAL_NAMES: [&str; 4] = ["__cluster_metadata", "__redpanda.", "__remote_log_metadata", "_redpanda."];
/// The beginnings of the names of topics that vendors keep for the operation of their clusters.
/// Only a name or pattern with the same beginning selects them.
const VENDOR_NAMES: [&str; 6] = [
    "__amazon_msk_canary",
    "_confluent-link-metadata",
    "_confluent-metrics",
    "_confluent-telemetry-metrics",
    "_confluent-tier-state",
    "_confluent_balancer_",
];

/// The relation of a topic of the source to this cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TopicStanding {
    /// No topic has its name.
    Missing,
    /// The mirror copies it.
    Copied,
    /// The mirror has copied it, or has copied a topic with its name that the source has deleted.
    Ended,
    /// An ordinary topic with its name is to become the copy.
    Adopted,
    /// Another ordinary topic has its name.
    Taken,
    /// Another mirror copies a topic with its name.
    Foreign,
}

/// Returns the topics of the source that a mirror copies, each as its copy would be created.
/// `mirror` is `None` if the mirror does not exist yet.
pub(crate) async fn read(
    cluster: &ClusterShard,
    source: &SourceCluster,
    (mirror, definition): (Option<MirrorId>, &MirrorDefinition),
    notes: &mut MirrorNotes,
) -> Result<Vec<FollowedTopic>, CopyFault> {
    let mut topics = source.metadata(None).await?.topics;
    topics.retain(|topic| match standing(cluster, mirror, &topic.name, topic.id) {
        TopicStanding::Copied => true,
        TopicStanding::Ended => false,
        _ => is_selected(definition, topic),
    });
    for topic in topics.extract_if(.., |topic| topic.error.is_error() || topic.partitions.is_empty()) {
        notes.about(
            "topic",
            &topic.name,
            true,
            format_args!("not followed: {}", source::fault_of_code(topic.error).reason),
        );
    }
    copies_of(cluster, source, definition, &topics, notes).await
}

/// Returns the copies of these topics of the source as they would be created, except for those
/// whose settings cannot be read.
pub(crate) async fn copies_of(
    cluster: &ClusterShard,
    source: &SourceCluster,
    definition: &MirrorDefinition,
    topics: &[TopicMetadata],
    notes: &mut MirrorNotes,
) -> Result<Vec<FollowedTopic>, CopyFault> {
    let translator = SettingsTranslator::new(&cluster.layers(), cluster.state().format_level());
    let mut followed = Vec::new();
    for part in topics.chunks(DESCRIBED_MAX) {
        let mut settings = read_settings(source, part, &translator, notes).await?;
        let described = part.iter().filter_map(|topic| Some((topic, settings.remove(&topic.name)?)));
        followed.extend(described.map(|(topic, settings)| copy_of(cluster, definition, topic, settings)));
        rt::yield_if_needed().await;
    }
    Ok(followed)
}

/// Returns whether a mirror copies a topic of the source that it does not have yet.
pub(crate) fn is_selected(definition: &MirrorDefinition, TopicMetadata { name, internal, .. }: &TopicMetadata) -> bool {
    if name == SCHEMAS_TOPIC {
        return definition.copies_schemas && !definition.selection.excludes(name);
    }
    let is_internal = *internal || state::is_internal(name) || INTERNAL_NAMES.iter().any(|it| name.starts_with(it));
    let is_named = |start: &&str| {
        definition.selection.included.iter().any(|it| it.starts_with(start) && matches_pattern(it, name))
    };
    let is_of_vendor = VENDOR_NAMES.iter().any(|start| name.starts_with(start) && !is_named(start));
    !is_internal && !is_of_vendor && definition.selection.selects(name)
}

/// Returns the relation of the source's topic with this name and id to this cluster.
pub(crate) fn standing(cluster: &ClusterShard, mirror: Option<MirrorId>, name: &str, id: TopicId) -> TopicStanding {
    let is_other = |known: TopicId| known != id && ![known, id].contains(&TopicId::NONE);
    let state = cluster.state();
    let definition = mirror.and_then(|id| state.mirrors().get(id)).map(|mirror| &mirror.definition);
    let is_adopted = definition.zip(state.topic(name)).is_some_and(|(it, topic)| it.adopted.contains(&topic.id));
    match state.topic(name).map(|topic| topic.mirror) {
        _ if definition.is_some_and(|it| it.released.contains(name)) => TopicStanding::Ended,
        None => TopicStanding::Missing,
        Some(Some(link)) if Some(link.mirror) == mirror && (link.is_promoted || is_other(link.source_id)) => {
            TopicStanding::Ended
        }
        Some(Some(link)) if Some(link.mirror) == mirror => TopicStanding::Copied,
        Some(Some(link)) if !link.is_promoted => TopicStanding::Foreign,
        Some(_) if is_adopted => TopicStanding::Adopted,
        Some(_) => TopicStanding::Taken,
    }
}

async fn read_settings(
    source: &SourceCluster,
    topics: &[TopicMetadata],
    translator: &SettingsTranslator,
    notes: &mut MirrorNotes,
) -> Result<BTreeMap<String, Texts>, CopyFault> {
    let resource = |topic: &TopicMetadata| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.name.as_str().into(),
        configuration_keys: None,
    };
    let request = DescribeConfigsRequest { resources: topics.iter().map(resource).collect(), ..Default::default() };
    let client = source.client();
    let response = client.retry("describing settings", async || client.call(Target::Any, &request).await).await;
    let mut settings = BTreeMap::new();
    for result in response.map_err(|error| source::fault_of(&error))?.results {
        let name = &*result.resource_name;
        if result.error_code.is_error() {
            let why = format_args!("not followed: the source answers {} to DescribeConfigs", result.error_code);
            notes.about("topic", name, true, why);
        } else {
            let translated = translator.translate(&result.configs, |text| notes.about("topic", name, false, text));
            settings.insert(name.to_owned(), translated);
        }
    }
    Ok(settings)
}

fn copy_of(
    cluster: &ClusterShard,
    mirror: &MirrorDefinition,
    source: &TopicMetadata,
    mut configs: Texts,
) -> FollowedTopic {
    let broker = cluster.settings();
    let factor = (source.partitions[0].replicas.len() as i32).max(broker.default_replication_factor);
    let may_serve = source.name == SCHEMAS_TOPIC && source.partitions.len() == 1 && broker.registry_listener.is_some();
    let is_registry = cluster.state().topic(&source.name).map_or(may_serve, |topic| topic.is_registry());
    match is_registry {
        true => configs = Texts::from([(REGISTRY_SETTING.to_owned(), "true".to_owned())]),
        false => configs.extend(mirror.settings.clone()),
    }
    let topic = NewTopic {
        name: source.name.clone(),
        partitions: Some(source.partitions.len() as i32),
        replication_factor: Some(i16::try_from(factor).unwrap_or(i16::MAX)),
        allows_fewer_replicas: true,
        assignments: Vec::new(),
        configs,
    };
    FollowedTopic { topic, source_id: source.id }
}

/// Creates the missing ones of `topics`, and gives the others their partitions and settings. A
/// topic is only added if `has_acls`, because its denials must be in place before its records are.
pub(crate) async fn apply(
    cluster: &ClusterShard,
    submit: OrderSender<'_>,
    mirror: MirrorId,
    mut topics: Vec<FollowedTopic>,
    has_acls: bool,
    notes: &mut MirrorNotes,
) {
    topics.retain(|FollowedTopic { topic: wanted, source_id }| {
        match standing(cluster, Some(mirror), &wanted.name, *source_id) {
            TopicStanding::Missing | TopicStanding::Adopted => has_acls,
            TopicStanding::Copied => cluster.state().topic(&wanted.name).is_some_and(|topic| {
                wanted.partitions > Some(topic.partitions.len() as i32)
                    || followed_settings(topic, &wanted.configs) != topic.configs
            }),
            TopicStanding::Ended => false,
            TopicStanding::Taken | TopicStanding::Foreign => {
                let why = "not copied, because another topic has the name here; delete that one, or exclude the name";
                notes.about("topic", &wanted.name, true, why);
                false
            }
        }
    });
    let orders = topics.iter().map(|topic| MirrorOrder::Follow(mirror, Box::new(topic.clone()))).collect();
    for (followed, outcome) in topics.iter().zip(orders::send(submit, orders).await) {
        if let Err(refusal) = outcome {
            notes.about(
                "topic",
                &followed.topic.name,
                true,
                format_args!("not followed: {}", orders::reason(&refusal)),
            );
        }
    }
}
