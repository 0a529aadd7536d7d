//! Compares the ACLs of the source with those here.

use std::collections::BTreeSet;

use ailurus_base::text::matches_pattern;
use ailurus_cluster::controller::mirrors::{MirrorOrder, acl_digest};
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId};
use ailurus_cluster::{ClusterShard, SCHEMAS_TOPIC};
use ailurus_rt as rt;
use ailurus_security::acl::{Acl, ResourceType, WILDCARD};
use ailurus_wire::ErrorCode;

use super::notes::Notes;
use super::orders::{self, OrderSender};
use crate::messages::CopyFault;
use crate::source::{self, SourceCluster};

/// Returns the ACLs that a mirror copies, or `None` if the source tells none.
pub(crate) async fn read(
    cluster: &ClusterShard,
    source: &SourceCluster,
    definition: &MirrorDefinition,
    notes: &mut Notes,
) -> Result<Option<BTreeSet<Acl>>, CopyFault> {
    if !definition.copies_acls {
        return Ok(None);
    }
    let acls = match source.client().all_acls().await {
        Ok(acls) => acls,
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            notes.difference(
                "the mirror lacks Describe on the source's cluster: it copies no ACLs, and may not see all groups",
            );
            return Ok(None);
        }
        Err(error) => return Err(source::fault_of(&error)),
    };
    let acls: BTreeSet<Acl> = acls.into_iter().filter(|acl| concerns(definition, acl)).collect();
    if !acls.is_empty() && cluster.authorizer().is_none() {
        notes.difference("the ACLs are stored, but not enforced until the brokers have authorizer.class.name");
    }
    if acls.iter().any(|acl| acl.principal.split_once(':').is_some_and(|(kind, _)| kind.ends_with("Role"))) {
        notes.difference("the members of roles are not copied; add them with `ailurus role`");
    }
    Ok(Some(acls))
}

/// Returns whether an ACL may apply to something that the mirror copies.
fn concerns(definition: &MirrorDefinition, acl: &Acl) -> bool {
    let (selection, name) = (&definition.selection, acl.name.as_str());
    let shares_names = |pattern: &String| match pattern.split_once(['*', '?']) {
        Some((start, _)) => start.starts_with(name) || name.starts_with(start),
        None => pattern.starts_with(name),
    };
    match acl.resource_type {
        ResourceType::Topic if acl.is_prefix => selection.included.iter().any(shares_names),
        ResourceType::Topic => {
            let is_schemas = definition.copies_schemas && name == SCHEMAS_TOPIC;
            name == WILDCARD || is_schemas || selection.included.iter().any(|it| matches_pattern(it, name))
        }
        _ => true,
    }
}

/// Adds the `wanted` ACLs, and removes the copied ones that the source no longer has.
pub(crate) async fn apply(
    cluster: &ClusterShard,
    submit: OrderSender<'_>,
    mirror: MirrorId,
    wanted: &BTreeSet<Acl>,
    notes: &mut Notes,
) {
    let own: Vec<Acl> = cluster.state().security().acls().all().difference(wanted).cloned().collect();
    let mut changes = Vec::new();
    for (acl, is_wanted) in wanted.iter().map(|acl| (acl, true)).chain(own.iter().map(|acl| (acl, false))) {
        if needs_change(cluster, mirror, acl, is_wanted) {
            changes.push((acl.clone(), is_wanted));
        }
        rt::yield_if_needed().await;
    }
    // No step may allow more than the source does.
    changes.sort_by_key(|(acl, is_wanted)| acl.allows == *is_wanted);
    let (limits, grants) = changes.split_at(changes.partition_point(|(acl, is_wanted)| acl.allows != *is_wanted));
    for step in [limits, grants] {
        let all = step.iter().map(|(acl, is_wanted)| MirrorOrder::FollowAcl(mirror, acl.clone(), *is_wanted));
        let outcomes = orders::send(submit, all.collect()).await;
        if let Some(((acl, _), Err(refusal))) = step.iter().zip(outcomes).find(|(_, outcome)| outcome.is_err()) {
            return notes.problem(format_args!("the ACLs are incomplete: {}: {acl}", orders::reason(&refusal)));
        }
    }
}

/// Returns whether an ACL must be added, or with `is_wanted` false be removed.
fn needs_change(cluster: &ClusterShard, mirror: MirrorId, acl: &Acl, is_wanted: bool) -> bool {
    let state = cluster.state();
    let Some(copied) = state.mirrors().get(mirror) else { return false };
    let names_topic = acl.resource_type == ResourceType::Topic && !acl.is_prefix;
    // The source no longer decides about the rights on a promoted topic.
    if state.topic(&acl.name).and_then(|topic| topic.mirror).is_some_and(|link| names_topic && link.is_promoted) {
        return false;
    }
    let is_copy = copied.acls.contains(&acl_digest(acl));
    match is_wanted {
        true => !is_copy || !state.security().acls().all().contains(acl),
        false => is_copy && concerns(&copied.definition, acl),
    }
}
