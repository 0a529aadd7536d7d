//! The tasks that keep the roots of a shard, and the state of the cluster, in manifests.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::crc::crc32c;
use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_cluster::metadata::resource_configs::{NamedConfig, NamedKind};
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::Term;
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_settings::{BrokerSettings, Texts, TopicOverrides, describe_topic, registry};

use super::format::{EntryVersion, ManifestEntry, SavedCluster, SavedContent, SavedTopic};
use super::writer::ManifestWriter;
use crate::ownership;
use crate::shard::{Tiering, TieringShard};

/// The settings that delete records. A cluster with other defaults must not apply them to the
/// topics that it restores.
const RETENTION_SETTINGS: [&str; 3] = ["cleanup.policy", "retention.bytes", "retention.ms"];
/// The shortest and the longest time after which the state is written although it is unchanged.
/// This shows to a restore that the cluster runs.
const HEARTBEAT: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(60));
/// The interval at which a sweep looks whether the state is saved.
const SAVED_POLL: Duration = Duration::from_millis(100);

/// Saves the roots of the partitions that this shard leads whenever one has changed, until it is
/// dropped.
pub(crate) async fn save_roots(cluster: Rc<TieringShard>) {
    let mut writer = ManifestWriter::default();
    loop {
        writer.pause(&cluster).await;
        let partitions = if ManifestWriter::is_needed(&cluster) { cluster.partitions() } else { Vec::new() };
        if partitions.iter().any(|partition| partition.remote().is_unsaved()) || writer.has_lost(&cluster).await {
            let is_saved = writer.save(&cluster, &mut partitions.iter().filter_map(|it| root_entry(it))).await;
            partitions.iter().filter(|_| is_saved).for_each(|partition| partition.remote().end_saving());
        }
    }
}

fn root_entry(partition: &Partition) -> Option<ManifestEntry> {
    let content = SavedContent::Root(partition.remote().begin_saving()?.to_vec());
    let position = partition.replica().log().last_committed().0.unsigned_abs();
    Some(ManifestEntry {
        partition: partition.id(),
        version: EntryVersion::now(partition.leader_epoch(), position),
        content,
    })
}

/// Saves the state of the cluster while this broker is the controller, until it is dropped.
pub(crate) async fn save_cluster(cluster: Rc<TieringShard>, tiering: Rc<Tiering>) {
    let (mut writer, mut last) = (ManifestWriter::default(), None::<((u128, Term), u32, rt::Instant)>);
    loop {
        writer.pause(&cluster).await;
        let leading = ownership::admitted_owner(&cluster, &tiering).zip(ownership::led_term(&cluster));
        let Some((owner, term)) = leading.filter(|_| tiering.standing.compared.get() == leading) else { continue };
        let period = ManifestWriter::interval(&cluster).clamp(HEARTBEAT.0, HEARTBEAT.1);
        let recent = last.filter(|(saved_in, _, at)| *saved_in == (owner, term) && at.elapsed() < period);
        let is_saved = recent.is_some() && tiering.saved_revision.get() == cluster.state().revision();
        if is_saved || !cluster.catch_up().await || !is_leading(&cluster, owner, term) {
            continue;
        }
        let (revision, saved) = (cluster.state().revision(), saved_cluster(&cluster));
        let crc = crc32c(&postcard::to_vec(&saved).expect("the state is plain data"));
        if recent.is_none_or(|(_, known, _)| known != crc) {
            let content = SavedContent::Cluster(Box::new(saved), rt::unix_ms(), period.as_millis() as u64);
            let entry = ManifestEntry { partition: CONTROLLER, version: EntryVersion::now(term, revision.0), content };
            last = Some(((owner, term), crc, rt::now()));
            tiering.standing.written.set(Some(entry.version));
            if !writer.save(&cluster, &mut [entry].into_iter()).await {
                continue;
            }
        }
        tiering.saved_revision.set(revision);
    }
}

/// Waits until the store has the cluster's state as of this call. Returns false if this broker is
/// no longer the controller, or the cluster no longer the owner.
pub(crate) async fn until_cluster_saved(cluster: &TieringShard, tiering: &Tiering) -> bool {
    let revision = cluster.state().revision();
    while tiering.saved_revision.get() < revision
        && ownership::led_term(cluster).and(ownership::confirmed_owner(cluster)).is_some()
    {
        rt::sleep(SAVED_POLL).await;
    }
    tiering.saved_revision.get() >= revision
}

fn is_leading(cluster: &TieringShard, owner: u128, term: Term) -> bool {
    (ownership::confirmed_owner(cluster), ownership::led_term(cluster)) == (Some(owner), Some(term))
}

fn saved_cluster(cluster: &TieringShard) -> SavedCluster {
    let (state, layers) = (cluster.state(), cluster.layers());
    let saved = |topic: &Topic| SavedTopic {
        id: topic.id,
        name: topic.name.to_string(),
        partitions: topic.partitions.len() as u32,
        factor: topic.factor(),
        configs: topic.configs.clone(),
        retention: cluster.topic_config(topic).remote_storage_enable.then(|| retention_of(&topic.overrides(), &layers)),
    };
    let named = |kind| {
        let all = state.named_configs(kind).iter();
        all.map(move |(name, configs)| NamedConfig { kind, name: name.to_owned(), configs: configs.clone() })
    };
    let mut broker_configs = state.broker_configs(None);
    broker_configs.retain(|name, _| registry::broker(name).is_some_and(|row| !row.is_sensitive()));
    SavedCluster {
        cluster_id: cluster.cluster_id().to_owned(),
        is_restoring: state.is_restoring(),
        next_producer_id: state.next_producer_id(),
        topics: state.topics().filter(|topic| !topic.is_internal() || topic.is_registry()).map(saved).collect(),
        broker_configs,
        named_configs: named(NamedKind::Group).chain(named(NamedKind::Subscription)).collect(),
        security: state.security().snapshot(),
    }
}

/// Returns the values in effect of the settings that delete the records of a topic.
pub(crate) fn retention_of(overrides: &TopicOverrides, layers: &BrokerSettings) -> Texts {
    let entries = describe_topic(overrides, layers, Some(&RETENTION_SETTINGS)).into_iter();
    entries.filter_map(|entry| Some((entry.name.into_owned(), entry.value?))).collect()
}
