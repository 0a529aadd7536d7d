//! The settings in effect on this broker: its own, and those of topics, groups and telemetry
//! subscriptions.
//!
//! Invariant: cached settings equal what would be computed now.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::HashMap;
use ailurus_model::{NodeId, TopicId};
use ailurus_settings::{BrokerConfig, BrokerSettings, GroupConfig, Layer, TelemetrySubscription, Texts, TopicConfig};

use crate::metadata::change::{Change, Delta};
use crate::metadata::mirrors::MirrorChange;
use crate::metadata::moves::PlanChange;
use crate::metadata::resource_configs::NamedKind;
use crate::metadata::state::{ClusterState, Topic};
use crate::store::rules;

/// The settings of one broker and of all topics, as far as one shard knows them.
pub(crate) struct Configs {
    node: NodeId,
    /// The broker's settings as of the start, without those altered at run time.
    start: Arc<BrokerSettings>,
    /// The broker's settings including those altered at run time, by layer.
    layers: Rc<BrokerSettings>,
    /// The values that result from `layers`.
    broker: Rc<BrokerConfig>,
    /// The settings of all topics that have none of their own. Computed when first requested.
    plain: Option<Rc<TopicConfig>>,
    /// The settings of topics that have some of their own. Computed when first requested.
    own: HashMap<TopicId, Rc<TopicConfig>>,
    /// The settings of groups that have none of their own. Computed when first requested.
    plain_group: Option<Rc<GroupConfig>>,
    /// The settings of groups that have some of their own. Computed when first requested.
    groups: HashMap<String, Rc<GroupConfig>>,
    /// All telemetry subscriptions. Computed when first requested.
    subscriptions: Option<Rc<[TelemetrySubscription]>>,
}

impl Configs {
    /// Creates the settings of `node` without alterations at run time.
    pub(crate) fn new(node: NodeId, start: Arc<BrokerSettings>) -> Self {
        let layers = Rc::new((*start).clone());
        let broker = Rc::new(start.config());
        Configs {
            node,
            start,
            layers,
            broker,
            plain: None,
            own: HashMap::default(),
            plain_group: None,
            groups: HashMap::default(),
            subscriptions: None,
        }
    }

    /// Returns the broker's settings by layer.
    pub(crate) fn layers(&self) -> Rc<BrokerSettings> {
        self.layers.clone()
    }

    /// Returns the broker's settings.
    pub(crate) fn broker(&self) -> Rc<BrokerConfig> {
        self.broker.clone()
    }

    /// Returns the settings of `topic`.
    pub(crate) fn topic(&mut self, topic: &Topic) -> Rc<TopicConfig> {
        let layers = &self.layers;
        let work_out = || Rc::new(topic.overrides().config(layers));
        if topic.is_mirrored() {
            let work_out = || Rc::new(without_retention(topic.overrides().config(layers)));
            return self.own.entry(topic.id).or_insert_with(work_out).clone();
        }
        match topic.configs.is_empty() {
            true => self.plain.get_or_insert_with(work_out).clone(),
            false => self.own.entry(topic.id).or_insert_with(work_out).clone(),
        }
    }

    /// Returns the settings of a group.
    pub(crate) fn group(&mut self, state: &ClusterState, group: &str) -> Rc<GroupConfig> {
        if let Some(config) = self.groups.get(group) {
            return config.clone();
        }
        let overrides = state.named_configs(NamedKind::Group).get(group);
        let work_out = || Rc::new(GroupConfig::new(overrides, &self.layers));
        match overrides.is_empty() {
            true => self.plain_group.get_or_insert_with(work_out).clone(),
            false => self.groups.entry(group.to_owned()).or_insert_with(work_out).clone(),
        }
    }

    /// Returns all telemetry subscriptions.
    pub(crate) fn subscriptions(&mut self, state: &ClusterState) -> Rc<[TelemetrySubscription]> {
        let compile = |(name, texts): (&str, &Texts)| {
            let warn = |invalid: &_| tracing::warn!(?name, %invalid, "a stored subscription is invalid and ignored");
            TelemetrySubscription::new(texts).inspect_err(warn).ok()
        };
        let all = state.named_configs(NamedKind::Subscription);
        self.subscriptions.get_or_insert_with(|| all.iter().filter_map(compile).collect()).clone()
    }

    /// Follows `delta`, which was just applied to `state`.
    pub(crate) fn apply(&mut self, state: &ClusterState, delta: &Delta) {
        for change in &delta.changes {
            match change {
                Change::TopicConfigSet { topic: id, .. } | Change::TopicDeleted { id } => {
                    self.own.remove(&TopicId(*id));
                }
                Change::Mirror(MirrorChange::Linked(id, _)) => _ = self.own.remove(id),
                Change::NamedConfigSet(named) if named.kind == NamedKind::Group => {
                    self.groups.remove(&named.name);
                }
                Change::NamedConfigSet(_) | Change::Snapshot(_) => self.subscriptions = None,
                _ => {}
            }
        }
        if delta.changes.iter().any(|change| {
            matches!(
                change,
                Change::BrokerConfigSet { .. }
                    | Change::BrokerRegistered(_)
                    | Change::BrokerRemoved(_)
                    | Change::Plan(PlanChange::Mode(..))
                    | Change::Snapshot(_)
            )
        }) {
            self.refresh(state);
        }
    }

    /// Recomputes the broker's settings from those of the start and those altered at run time.
    fn refresh(&mut self, state: &ClusterState) {
        let mut layers = (*self.start).clone();
        if state.staying().count() >= 3 {
            // This layer is the lowest, so it applies only if the operator has chosen no value.
            layers.set(Layer::Profile, "default.replication.factor", "3").expect("three is a legal value");
        }
        let refused = layers.set_dynamic(&state.broker_configs(None), &state.broker_configs(Some(self.node)));
        if !refused.is_empty() {
            tracing::warn!(?refused, "stored broker settings are invalid and ignored");
        }
        self.broker = Rc::new(layers.config());
        self.layers = Rc::new(layers);
        self.plain = None;
        self.own.clear();
        self.plain_group = None;
        self.groups.clear();
    }
}

/// Returns the settings of a mirrored topic, whose records only its source deletes. Uploaded
/// records still leave the disk.
fn without_retention(mut config: TopicConfig) -> TopicConfig {
    let (local_ms, local_bytes) = rules::local_retention(&config);
    config.local_retention_ms = local_ms.unwrap_or(-1);
    config.local_retention_bytes = local_bytes.map_or(-1, u64::cast_signed);
    (config.retention_ms, config.retention_bytes) = (-1, -1);
    config
}
