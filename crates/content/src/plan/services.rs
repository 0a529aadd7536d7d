//! Plans schemas and mirrors.

use std::collections::{BTreeMap, BTreeSet};

use super::change::{ChangeOperation, ChangeVerb, FieldChange, PlannedChange};
use super::draft::{HIDDEN, PlanDraft};
use crate::model::ContentKind::{Mirrors, Schemas};
use crate::model::{ClusterContent, Declared, MirrorContent, SchemaContent, SchemaOrigin, matches_any};
use crate::observed::{SCHEMAS_TOPIC, SchemaStanding};

pub(super) fn schemas(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    if let Some(mirror) = cluster.mirror_of(SCHEMAS_TOPIC) {
        return draft.note(format!("the schemas are managed by mirror {mirror}, so they are left as they are"));
    }
    let mut new_levels = BTreeSet::new();
    for (subject, Declared { value: level, place }) in &content.compatibility {
        let before = cluster.compatibility.get(subject);
        if before != Some(level) {
            new_levels.insert(subject.as_deref());
            let operation = ChangeOperation::Compatibility(subject.clone(), level.clone());
            let change =
                PlannedChange::new(ChangeVerb::Change, Schemas, subject.as_deref().unwrap_or("defaults"), operation);
            draft.add(change.declared(place, [FieldChange::new("compatibility", before, Some(level))]));
        }
    }
    register(draft, &new_levels);
    let declared =
        content.schemas.iter().map(|schema| &schema.value.subject).chain(content.compatibility.keys().flatten());
    let referenced = content.schemas.iter().flat_map(|schema| &schema.value.references).map(|it| &it.subject);
    let needed: BTreeSet<&String> = declared.chain(referenced).collect();
    for subject in cluster.subjects.iter().filter(|it| !content.schemas.is_empty() && !needed.contains(it)) {
        // The subjects of a kept topic belong to the manager of that topic.
        let topic = subject.strip_suffix("-value").or(subject.strip_suffix("-key"));
        let is_kept = topic.is_some_and(|topic| matches_any(&content.kept.topics, topic));
        if is_kept || matches_any(&content.kept.subjects, subject) {
            continue;
        }
        if let Some(mirror) = cluster.promoted.get(SCHEMAS_TOPIC) {
            return draft.spare_promoted("subjects", mirror);
        }
        let operation = ChangeOperation::DeleteSubject(subject.clone());
        draft.prune(PlannedChange::new(ChangeVerb::Delete, Schemas, subject, operation), None);
    }
}

/// Plans the registrations. `new_levels` are the subjects whose level changes before.
fn register(draft: &mut PlanDraft<'_>, new_levels: &BTreeSet<Option<&str>>) {
    let (content, cluster, mut growing) = (draft.content, draft.cluster, BTreeSet::new());
    assert_eq!(cluster.standings.len(), content.schemas.len(), "the registry was asked about each schema");
    let entries = content.schemas.iter().enumerate().map(|(index, schema)| (&schema.value.subject, index));
    let last: BTreeMap<&String, usize> = entries.clone().collect();
    let last_registered: BTreeMap<&String, usize> =
        entries.filter(|(_, index)| cluster.standings[*index] == SchemaStanding::Registered).collect();
    for index in registration_order(content) {
        let Declared { value: SchemaContent { subject, format, origin, references }, place } = &content.schemas[index];
        let follows = references.iter().any(|it| it.version.is_none() && growing.contains(&it.subject));
        let is_outdated =
            growing.contains(subject) || new_levels.contains(&None) || new_levels.contains(&Some(subject));
        let obstacle = match &cluster.standings[index] {
            SchemaStanding::Registered if follows && last[subject] == index => None,
            SchemaStanding::Registered => continue,
            // A registration would make this old entry the latest version.
            _ if last_registered.get(subject).is_some_and(|later| *later > index) => {
                draft.note(format!("{place}: this entry is skipped, because subject {subject} has a later one"));
                continue;
            }
            _ if follows => None,
            SchemaStanding::Invalid(why) => Some(format!("the schema of subject {subject} is invalid: {why}")),
            SchemaStanding::Incompatible(why) if !is_outdated => {
                Some(format!("the schema is not compatible with subject {subject}: {why}"))
            }
            SchemaStanding::Incompatible(_) | SchemaStanding::Missing => None,
        };
        if let Some(obstacle) = obstacle {
            draft.plan.obstacles.push(place.error(obstacle));
            continue;
        }
        let is_new = growing.insert(subject) && !cluster.subjects.contains(subject);
        let from = if let SchemaOrigin::File(path) = origin { path.clone() } else { place.to_string() };
        let verb = if is_new { ChangeVerb::Create } else { ChangeVerb::Change };
        let change = PlannedChange::new(verb, Schemas, subject, ChangeOperation::RegisterSchema(index));
        draft.add(change.declared(place, [FieldChange::added("version", format!("{format} from {from}"))]));
    }
}

/// Returns the indexes of the schemas, so that each follows the subjects that it refers to, and the
/// earlier versions of its own subject. Subjects that refer to each other keep the files' order.
fn registration_order(content: &ClusterContent) -> Vec<usize> {
    let mut waiting: BTreeMap<&String, BTreeSet<usize>> = BTreeMap::new();
    for (index, schema) in content.schemas.iter().enumerate() {
        waiting.entry(&schema.value.subject).or_default().insert(index);
    }
    let (mut order, mut left): (Vec<usize>, Vec<usize>) = (Vec::new(), (0..content.schemas.len()).collect());
    let mut is_stuck = false;
    while !left.is_empty() {
        let before = left.len();
        left.retain(|&index| {
            let SchemaContent { subject, references, .. } = &content.schemas[index].value;
            let is_done = |other| other == subject || waiting.get(other).is_none_or(BTreeSet::is_empty);
            let is_next = waiting[subject].first() == Some(&index);
            let is_ready =
                std::mem::take(&mut is_stuck) || (is_next && references.iter().all(|it| is_done(&it.subject)));
            if is_ready {
                waiting.entry(subject).or_default().remove(&index);
                order.push(index);
            }
            !is_ready
        });
        is_stuck = left.len() == before;
    }
    order
}

/// Returns the fields of a mirror: first those that can change, and then those that cannot.
fn mirror_fields(mirror: &MirrorContent) -> [Vec<(&'static str, String)>; 2] {
    let list = |texts: &[String]| format!("[{}]", texts.join(", "));
    let settings: Vec<String> = mirror.settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
    [
        vec![
            ("from", list(&mirror.from)),
            ("topics", list(&mirror.topics)),
            ("exclude", list(&mirror.exclude)),
            ("limit", if mirror.limit == 0 { "none".to_owned() } else { mirror.limit.to_string() }),
        ],
        vec![
            ("settings", list(&settings)),
            ("groups", mirror.copies_groups.to_string()),
            ("acls", mirror.copies_acls.to_string()),
            ("schemas", mirror.copies_schemas.to_string()),
        ],
    ]
}

fn differences(before: Vec<(&str, String)>, after: Vec<(&str, String)>) -> Vec<FieldChange> {
    let pairs = before.into_iter().zip(after).filter(|(before, after)| before != after);
    pairs.map(|((name, before), (_, after))| FieldChange::new(name, Some(before), Some(after))).collect()
}

pub(super) fn mirrors(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    for (name, Declared { value: wanted, place }) in &content.mirrors {
        let present = cluster.mirrors.get(name).filter(|_| draft.options.is_at_start);
        let wanted = present.map_or_else(|| wanted.clone(), |mirror| wanted.completed_by(&mirror.definition));
        let [changeable, fixed] = mirror_fields(&wanted);
        let Some(mirror) = cluster.mirrors.get(name) else {
            let fields = changeable.into_iter().chain(fixed).map(|(name, value)| FieldChange::added(name, value));
            let operation = ChangeOperation::CreateMirror(name.clone());
            draft.add(PlannedChange::new(ChangeVerb::Create, Mirrors, name, operation).declared(place, fields));
            continue;
        };
        if mirror.is_promoted {
            draft.note(format!("{place}: mirror {name} was promoted, so it is left as it is"));
            continue;
        }
        let [changeable_before, fixed_before] = mirror_fields(&mirror.definition);
        for FieldChange { name: field, before, .. } in differences(fixed_before, fixed) {
            let before = before.unwrap_or_default();
            draft
                .plan
                .obstacles
                .push(place.error(format!("mirror {name} has `{field}: {before}`, which cannot change")));
        }
        let mut fields = differences(changeable_before, changeable);
        let resends = draft.options.resends_secrets && wanted.client_properties.is_some();
        fields.extend(resends.then(|| FieldChange::new("client_properties", Some(HIDDEN), Some(HIDDEN))));
        if !fields.is_empty() {
            let with_source = resends || wanted.from != mirror.definition.from;
            let operation = ChangeOperation::AlterMirror(name.clone(), Box::new(wanted), with_source);
            draft.add(PlannedChange::new(ChangeVerb::Change, Mirrors, name, operation).declared(place, fields));
        }
    }
    for name in cluster.mirrors.keys().filter(|name| !content.mirrors.contains_key(*name)) {
        if draft.options.prunes {
            draft.note(format!(
                "mirror {name} is not pruned: `ailurus mirror remove` decides what becomes of its topics"
            ));
        }
    }
}
