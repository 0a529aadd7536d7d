//! Compares the content of files with a cluster.
//!
//! Invariants:
//! - A kind of which the files declare no object is left alone.
//! - Only [`PlanOptions::prunes`] deletes an object.
//! - Each change moves the cluster towards the files by itself. So after any part of a plan, a new
//!   plan completes the work.
//!
//! [`change`] has the result, and `draft` the rules for pruning. `topics`, `groups`, `security` and
//! `services` plan the kinds. [`retention`] finds the changes that delete records.

pub(crate) mod change;
mod draft;
mod groups;
pub(crate) mod retention;
mod security;
mod services;
mod topics;

use self::change::{ChangeOperation, ContentPlan, PlanOptions, PlannedChange};
use self::draft::PlanDraft;
use crate::error::FilePlace;
use crate::model::{ClusterContent, ContentKind};
use crate::observed::ObservedCluster;

/// Returns the changes that make a cluster match the content of files.
///
/// # Panics
/// If [`ObservedCluster::standings`] lacks a schema of a cluster that has a registry.
pub fn plan(content: &ClusterContent, cluster: &ObservedCluster, options: PlanOptions) -> ContentPlan {
    let mut draft = PlanDraft { content, cluster, options, plan: ContentPlan::default() };
    topics::plan(&mut draft);
    for kind in content.kinds() {
        if let Some(why) = cluster.unsupported.get(&kind) {
            let place = first_place(content, kind).expect("the files have an object of the kind");
            draft.plan.obstacles.push(place.error(format!("the {} cannot be applied: {why}", kind.name())));
            continue;
        }
        match kind {
            ContentKind::Settings | ContentKind::Topics => {}
            ContentKind::Users => security::users(&mut draft),
            ContentKind::Roles => security::roles(&mut draft),
            ContentKind::Acls => security::acls(&mut draft),
            ContentKind::Quotas => security::quotas(&mut draft),
            ContentKind::Schemas => services::schemas(&mut draft),
            ContentKind::Groups => groups::plan(&mut draft),
            ContentKind::Mirrors => services::mirrors(&mut draft),
        }
    }
    let mut plan = draft.plan;
    plan.changes.sort_by_key(|change| rank(change, cluster));
    plan
}

/// Returns the position of a change among the others. Changes of one rank share their requests.
fn rank(change: &PlannedChange, cluster: &ObservedCluster) -> (bool, bool, i8, u8) {
    // After the caller's password has changed, the client can open no further connection.
    let is_own_login =
        matches!(&change.operation, ChangeOperation::SetPassword(user, _) if cluster.caller.as_ref() == Some(user));
    let step = match change.operation {
        ChangeOperation::AddPartitions(..) => 1,
        ChangeOperation::TopicSettings(..) => 2,
        ChangeOperation::DeleteTopic(_) => 3,
        _ => 0,
    };
    // Objects go in the reverse order of their creation.
    let kind = if change.destroys { -(change.kind as i8) } else { change.kind as i8 };
    (is_own_login, change.destroys, kind, step)
}

fn first_place(content: &ClusterContent, kind: ContentKind) -> Option<&FilePlace> {
    match kind {
        ContentKind::Settings => content.settings.values().next().map(|it| &it.place),
        ContentKind::Users => content.users.values().next().map(|it| &it.place),
        ContentKind::Roles => content.roles.values().next(),
        ContentKind::Acls => content.acls.values().next(),
        ContentKind::Quotas => content.quotas.values().next().map(|it| &it.place),
        ContentKind::Schemas => {
            content.schemas.first().map(|it| &it.place).or(content.compatibility.values().next().map(|it| &it.place))
        }
        ContentKind::Topics => content.topics.values().next().map(|it| &it.place),
        ContentKind::Groups => content.groups.values().next().map(|it| &it.place),
        ContentKind::Mirrors => content.mirrors.values().next().map(|it| &it.place),
    }
}
