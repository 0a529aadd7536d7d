//! Plans the topics and the settings of the cluster, which together decide what topics keep.

use std::collections::BTreeSet;

use ailurus_settings::{Texts, registry};

use super::change::{ChangeOperation, ChangeVerb, FieldChange, PlannedChange};
use super::draft::{HIDDEN, PlanDraft, is_same_value};
use super::retention::{
    COMPACTION_DELAYS, KEEPING_SETTINGS, SettingLayers, TIERED_SETTING, TopicLoss, are_shorter, loss,
};
use crate::error::FilePlace;
use crate::model::ContentKind::{Settings, Topics};
use crate::model::{Declared, SettingContent, TopicContent, matches_any};
use crate::observed::{FACTOR_SETTING, ObservedTopic};

/// Returns the retention setting of topics for which this broker setting is the default.
fn kept_by(broker_setting: &str) -> Option<&'static str> {
    let mut delays = COMPACTION_DELAYS.into_iter().map(|(name, _)| name);
    let delay = delays.find(|name| broker_setting.strip_prefix("log.cleaner.") == Some(name));
    delay.or(KEEPING_SETTINGS.into_iter().find(|name| broker_setting.strip_prefix("log.") == Some(name)))
}

/// Returns whether the brokers may have given a new topic this setting, to make it tiered. Such a
/// setting is never reset.
fn is_set_by_brokers(name: &str, value: &str) -> bool {
    name == TIERED_SETTING || (name.starts_with("local.retention.") && value == "-2")
}

/// Plans the settings of the cluster, and then the topics.
pub(super) fn plan(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    let updates = setting_updates(draft);
    let mut defaults = cluster.topic_defaults.clone();
    for (name, value) in updates.iter().filter_map(|(name, value)| Some((kept_by(name)?, value))) {
        match value {
            Some(SettingContent::Plain(text)) => defaults.insert(name.to_owned(), text.clone()),
            _ => defaults.remove(name),
        };
    }
    // This ignores the plans for the topics, because a topic's own limit must be in place first.
    let loses = |(name, topic): (&String, &ObservedTopic)| {
        let before = SettingLayers { own: &topic.settings, defaults: &cluster.topic_defaults };
        !topic.is_internal && loss(name, before, SettingLayers { defaults: &defaults, ..before }).is_some()
    };
    // Only a broker knows that it sees all topics.
    let is_new = draft.options.is_at_start && cluster.topics.keys().all(|name| cluster.belongs_to_brokers(name));
    let shortens = (!is_new && are_shorter(&cluster.topic_defaults, &defaults)) || cluster.topics.iter().any(loses);
    let (risky, safe): (Vec<_>, Vec<_>) =
        updates.into_iter().partition(|(name, _)| shortens && kept_by(name).is_some());
    add_settings(draft, safe, false);
    if shortens && draft.options.is_at_start {
        defaults.clone_from(&cluster.topic_defaults);
    } else if shortens {
        draft.note(
            "the new defaults also apply to topics that the caller cannot see, which may lose records".to_owned(),
        );
    }
    let mut promoted_mirrors = BTreeSet::new();
    let changed = declared_topics(draft, &defaults);
    for (name, topic) in cluster.topics.iter().filter(|(name, topic)| !changed.contains(name) && !topic.is_internal) {
        let is_unlisted = !content.topics.is_empty() && !content.topics.contains_key(name);
        let is_spared =
            name.starts_with('_') || cluster.manager_of(name).is_some() || matches_any(&content.kept.topics, name);
        if let Some(mirror) = cluster.promoted.get(name).filter(|_| is_unlisted && !is_spared) {
            promoted_mirrors.insert(mirror);
        } else if is_unlisted && !is_spared && draft.prunes(Topics) {
            draft.add(PlannedChange::new(ChangeVerb::Delete, Topics, name, ChangeOperation::DeleteTopic(name.clone())));
            draft.plan.losses.push(TopicLoss::Deleted(name.clone()));
            continue;
        }
        let before = SettingLayers { own: &topic.settings, defaults: &cluster.topic_defaults };
        draft.plan.losses.extend(loss(name, before, SettingLayers { defaults: &defaults, ..before }));
    }
    promoted_mirrors.into_iter().for_each(|mirror| draft.spare_promoted("promoted topics", mirror));
    add_settings(draft, risky, true);
}

fn setting_updates(draft: &mut PlanDraft<'_>) -> Vec<(String, Option<SettingContent>)> {
    let (content, cluster, mut updates) = (draft.content, draft.cluster, Vec::new());
    for (name, Declared { value, .. }) in &content.settings {
        let differs = match (cluster.settings.get(name), value) {
            (None, _) => true,
            (Some(Some(before)), SettingContent::Plain(after)) => !is_same_value(registry::broker(name), before, after),
            (Some(_), _) if draft.options.resends_secrets => true,
            (Some(_), _) => {
                draft.note(format!(
                    "the secret setting {name} cannot be compared; `ailurus apply --resend-secrets` sets it"
                ));
                false
            }
        };
        updates.extend(differs.then(|| (name.clone(), Some(value.clone()))));
    }
    // An export lacks the secret settings, so they are never pruned.
    for (name, _) in
        cluster.settings.iter().filter(|(name, value)| value.is_some() && !content.settings.contains_key(*name))
    {
        // Kafka sets this default by itself, and refuses to remove it (KIP-966).
        let is_required = !cluster.is_ailurus && name == "min.insync.replicas";
        if !content.settings.is_empty() && !is_required && draft.prunes(Settings) {
            updates.push((name.clone(), None));
        }
    }
    updates
}

/// Adds the updates as one change, because settings may only be valid together.
fn add_settings(draft: &mut PlanDraft<'_>, updates: Vec<(String, Option<SettingContent>)>, shortens: bool) {
    let (content, cluster) = (draft.content, draft.cluster);
    let (set, reset): (Vec<_>, Vec<_>) = updates.into_iter().partition(|(_, value)| value.is_some());
    for (verb, updates) in [(ChangeVerb::Change, set), (ChangeVerb::Delete, reset)] {
        let Some((first, _)) = updates.first() else { continue };
        let field = |(name, value): &(String, Option<SettingContent>)| {
            let before = cluster.settings.get(name).map(|value| value.as_deref().unwrap_or(HIDDEN));
            let after = value.as_ref().map(|it| if let SettingContent::Plain(text) = it { &text[..] } else { HIDDEN });
            FieldChange::new(name, before, after)
        };
        let (fields, place) =
            (updates.iter().map(field).collect(), content.settings.get(first).map(|it| it.place.clone()));
        let change = PlannedChange::new(verb, Settings, "of the cluster", ChangeOperation::Settings(updates));
        draft.add(PlannedChange { fields, place, destroys: change.destroys || shortens, ..change });
    }
}

/// Plans the topics of the files, and returns those whose settings change.
fn declared_topics<'a>(draft: &mut PlanDraft<'a>, defaults: &Texts) -> BTreeSet<&'a String> {
    let (content, cluster, mut changed) = (draft.content, draft.cluster, BTreeSet::new());
    for (name, Declared { value: wanted, place }) in &content.topics {
        if let Some(manager) = cluster.manager_of(name) {
            draft.note(format!("{place}: topic {name} is managed by {manager}, so it is left as it is"));
        } else if let Some(topic) = cluster.topics.get(name) {
            partitions(draft, name, wanted, topic, place);
            changed.extend(topic_settings(draft, (name, wanted, place), topic, defaults).then_some(name));
        } else {
            let numbers = [("partitions", wanted.partitions), ("replicas", wanted.replicas.map(i32::from))];
            let numbers = numbers.into_iter().filter_map(|(name, number)| Some(FieldChange::added(name, number?)));
            let settings = wanted.settings.iter().map(|(name, value)| FieldChange::added(name, value));
            let change =
                PlannedChange::new(ChangeVerb::Create, Topics, name, ChangeOperation::CreateTopic(name.clone()));
            draft.add(change.declared(place, numbers.chain(settings)));
        }
    }
    changed
}

fn partitions(draft: &mut PlanDraft<'_>, name: &str, wanted: &TopicContent, topic: &ObservedTopic, place: &FilePlace) {
    let (before, Some(after)) = (topic.partitions, wanted.partitions) else { return };
    if after > before {
        let change = PlannedChange::new(
            ChangeVerb::Change,
            Topics,
            name,
            ChangeOperation::AddPartitions(name.to_owned(), after),
        );
        draft.add(change.declared(place, [FieldChange::new("partitions", Some(before), Some(after))]));
    } else if after < before {
        let obstacle =
            place.error(format!("topic {name} has {before} partitions, and their number cannot fall to {after}"));
        match draft.options.is_at_start {
            true => draft.note(obstacle.to_string()),
            false => draft.plan.obstacles.push(obstacle),
        }
    }
}

/// Plans the settings and the replicas of an existing topic. Returns whether they change.
fn topic_settings(
    draft: &mut PlanDraft<'_>,
    (name, wanted, place): (&str, &TopicContent, &FilePlace),
    topic: &ObservedTopic,
    defaults: &Texts,
) -> bool {
    let differs = |(key, after): &(&String, &String)| {
        topic.settings.get(*key).is_none_or(|before| !is_same_value(registry::topic(key), before, after))
    };
    let set = wanted.settings.iter().filter(differs).map(|(key, value)| (key.clone(), Some(value.clone())));
    let reset = topic
        .declarable_settings()
        .filter(|(key, value)| !wanted.settings.contains_key(*key) && !is_set_by_brokers(key, value));
    let reset = reset.filter(|_| !draft.options.is_at_start).map(|(key, _)| (key.clone(), None));
    let mut updates: Vec<(String, Option<String>)> = set.chain(reset).collect();
    let field =
        |(key, after): &(String, Option<String>)| FieldChange::new(key, topic.settings.get(key), after.as_ref());
    let mut fields: Vec<FieldChange> = updates.iter().map(field).collect();
    match (topic.factor(), wanted.replicas.filter(|replicas| *replicas != topic.factor())) {
        (before, Some(after)) if draft.cluster.is_ailurus => {
            updates.push((FACTOR_SETTING.to_owned(), Some(after.to_string())));
            fields.push(FieldChange::new("replicas", Some(before), Some(after)));
        }
        (before, Some(after)) => draft.plan.obstacles.push(place.error(format!(
            "topic {name} has the replication factor {before}, not {after}; on these brokers, `ailurus partition move` \
             changes it"
        ))),
        (_, None) => {}
    }
    if updates.is_empty() {
        return false;
    }
    let mut own = topic.settings.clone();
    for (key, value) in &updates {
        match value {
            Some(value) => own.insert(key.clone(), value.clone()),
            None => own.remove(key),
        };
    }
    let before = SettingLayers { own: &topic.settings, defaults: &draft.cluster.topic_defaults };
    // The change of the defaults may fail or come later, so the present ones count too.
    let relies = |_| TopicLoss::Unknown(name.to_owned(), "it relies on a default that changes in the same run");
    let loss = loss(name, before, SettingLayers { own: &own, defaults })
        .or_else(|| loss(name, before, SettingLayers { own: &own, ..before }).map(relies));
    let change =
        PlannedChange::new(ChangeVerb::Change, Topics, name, ChangeOperation::TopicSettings(name.to_owned(), updates));
    draft.add(PlannedChange { destroys: loss.is_some(), ..change.declared(place, fields) });
    draft.plan.losses.extend(loss.filter(|_| !draft.options.is_at_start));
    true
}
