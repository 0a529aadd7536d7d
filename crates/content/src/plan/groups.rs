//! Plans the settings of groups. No change touches the members or the offsets of a group.

use ailurus_settings::{Texts, registry};

use super::change::{ChangeOperation, ChangeVerb, FieldChange, PlannedChange};
use super::draft::{PlanDraft, is_same_value};
use crate::model::{ContentKind, Declared, matches_any};

/// The setting whose removal drops the records that wait for their dead letters.
const QUEUE_SETTING: &str = "errors.deadletterqueue.topic.name";

pub(super) fn plan(draft: &mut PlanDraft<'_>) {
    let (content, cluster, none) = (draft.content, draft.cluster, Texts::new());
    for (id, Declared { value, place }) in &content.groups {
        let before = cluster.groups.get(id).unwrap_or(&none);
        let mut after = if draft.options.is_at_start { before.clone() } else { Texts::new() };
        after.extend(value.clone());
        let change = change(id, before, &after);
        if !change.fields.is_empty() {
            let destroys = has_queue(before) && !has_queue(&after);
            draft.add(PlannedChange { place: Some(place.clone()), destroys, ..change });
        }
    }
    let is_unlisted = |id: &String| !content.groups.contains_key(id) && !matches_any(&content.kept.groups, id);
    for (id, before) in cluster.groups.iter().filter(|(id, _)| is_unlisted(id)) {
        draft.prune(PlannedChange { destroys: true, ..change(id, before, &none) }, None);
    }
}

fn has_queue(settings: &Texts) -> bool {
    settings.get(QUEUE_SETTING).is_some_and(|topic| !topic.is_empty())
}

fn change(id: &str, before: &Texts, after: &Texts) -> PlannedChange {
    let differs = |name: &&String| match (before.get(*name), after.get(*name)) {
        (Some(one), Some(other)) => !is_same_value(registry::group(name), one, other),
        _ => true,
    };
    let names = after.keys().chain(before.keys().filter(|name| !after.contains_key(*name))).filter(differs);
    let fields = Vec::from_iter(names.map(|name| FieldChange::new(name, before.get(name), after.get(name))));
    let updates = fields.iter().map(|field| (field.name.clone(), field.after.clone())).collect();
    let operation = ChangeOperation::GroupSettings(id.to_owned(), updates);
    PlannedChange { fields, ..PlannedChange::new(ChangeVerb::Change, ContentKind::Groups, id, operation) }
}
