//! Shows a plan and its outcome, for people and for programs.

use ailurus_content::{ChangeVerb, ContentKind, ContentPlan, FieldChange, PlannedChange};
use serde_json::{Map, Value, json};

use super::execute::ChangeStatus;
use super::files::ERRORS_MAX;
use super::losses::MeasuredLoss;
use crate::args::units::counted;
use crate::output::error::CommandError;
use crate::output::report::Section;

/// Returns the plan as a difference.
pub(super) fn sections(plan: &ContentPlan) -> Vec<Section> {
    let summary = match (plan.changes.is_empty(), plan.obstacles.is_empty()) {
        (true, true) => "no changes: the cluster matches the files".to_owned(),
        (true, false) => "no changes".to_owned(),
        (false, _) => {
            let count = |verb: ChangeVerb| {
                format!("{} to {}", plan.changes.iter().filter(|change| change.verb == verb).count(), verb.name())
            };
            format!("plan: {}", [ChangeVerb::Create, ChangeVerb::Change, ChangeVerb::Delete].map(count).join(", "))
        }
    };
    plan.changes.iter().flat_map(PlannedChange::lines).chain([summary]).map(Section::Line).collect()
}

/// Returns the sentences about everything that the plan leaves as it is.
pub(super) fn notes(plan: &ContentPlan) -> Vec<String> {
    let counts: Vec<String> = plan.unlisted.iter().map(|(kind, count)| format!("{}: {count}", kind.name())).collect();
    let unlisted = (!counts.is_empty())
        .then(|| format!("the cluster has objects that the files lack ({}); --prune deletes them", counts.join(", ")));
    plan.notes.iter().cloned().chain(unlisted).collect()
}

/// Returns the action that the user is asked about, if the plan destroys something.
pub(super) fn question(plan: &ContentPlan) -> Option<String> {
    let destroying = || plan.changes.iter().filter(|change| change.destroys);
    let deleted = destroying().filter(|change| change.verb == ChangeVerb::Delete).count();
    let groups = destroying().filter(|change| change.kind == ContentKind::Groups).count();
    let parts = [
        (deleted > 0).then(|| format!("delete {}", counted(deleted as i64, "object"))),
        (groups > 0).then(|| format!("remove settings of {}", counted(groups as i64, "group"))),
        (destroying().count() > deleted + groups).then(|| "let topics keep less".to_owned()),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    (!parts.is_empty()).then(|| parts.join(" and "))
}

/// Returns the obstacles of a plan, and the failures of its changes. One failure of a request with
/// many changes is one error.
pub(super) fn errors(plan: &ContentPlan, statuses: &[ChangeStatus]) -> Vec<CommandError> {
    let mut failures: Vec<_> =
        plan.changes.iter().zip(statuses).filter_map(|(change, it)| Some((change, it.failure()?))).collect();
    failures.dedup_by(|(_, one), (_, other)| {
        (one.is_outage() && other.is_outage()) || one.to_string() == other.to_string()
    });
    let failures = failures.into_iter().map(|(change, failure)| failure.error(change));
    let mut errors: Vec<CommandError> = plan.obstacles.iter().map(CommandError::refused).chain(failures).collect();
    if errors.len() > ERRORS_MAX {
        let rest = errors.drain(ERRORS_MAX..).count() as i64;
        errors.push(CommandError::refused(counted(rest, "more error")).hint("--format json has all of them"));
    }
    errors
}

pub(super) fn change_value(change: &PlannedChange, status: &ChangeStatus) -> Value {
    let field =
        |FieldChange { name, before, after }: &FieldChange| json!({ "name": name, "before": before, "after": after });
    let error = status.failure().map(|failure| failure.error(change));
    json!({
        "action": change.verb.name(),
        "kind": change.kind.name(),
        "name": change.name,
        "fields": change.fields.iter().map(field).collect::<Value>(),
        "file": change.place.as_ref().map(|place| &*place.file),
        "line": change.place.as_ref().map(|place| place.line),
        "destroys": change.destroys,
        "status": match status {
            ChangeStatus::Planned => "planned",
            ChangeStatus::Done => "done",
            ChangeStatus::Failed(_) => "failed",
        },
        "error": error.as_ref().map(CommandError::sentence),
        "code": error.as_ref().and_then(CommandError::code),
    })
}

/// Returns the whole report. `changes` are made by [`change_value`].
pub(super) fn value(plan: &ContentPlan, changes: Vec<Value>, losses: &[MeasuredLoss], is_dry_run: bool) -> Value {
    let loss =
        |it: &MeasuredLoss| json!({ "topic": it.topic, "records": it.records, "bytes": it.bytes, "text": it.sentence });
    let obstacles =
        plan.obstacles.iter().map(|it| json!({ "file": &*it.place.file, "line": it.place.line, "text": it.message }));
    json!({
        "dry_run": is_dry_run,
        "changes": changes,
        "losses": losses.iter().map(loss).collect::<Value>(),
        "obstacles": obstacles.collect::<Value>(),
        "notes": plan.notes,
        "unlisted": plan.unlisted.iter().map(|(kind, count)| (kind.name().to_owned(), json!(count))).collect::<Map<_, _>>(),
    })
}
