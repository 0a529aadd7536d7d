//! Compares the ACLs of the source with those here.

use std::collections::BTreeSet;

use ailurus_cluster::controller::mirrors::{MirrorOrder, acl_digest};
use ailurus_cluster::metadata::mirrors::{Mirror, MirrorDefinition, MirrorId};
use ailurus_cluster::{ClusterShard, SCHEMAS_TOPIC};
use ailurus_rt as rt;
use ailurus_security::acl::{Acl, ResourceType, WILDCARD};
use ailurus_wire::ErrorCode;

use super::notes::MirrorNotes;
use super::orders::{self, OrderSender};
use crate::messages::CopyFault;
use crate::source::{self, SourceCluster};

/// Returns the ACLs that a mirror copies, or `None` if the source does not list its ACLs.
pub(crate) async fn read(
    cluster: &ClusterShard,
    source: &SourceCluster,
    definition: &MirrorDefinition,
    notes: &mut MirrorNotes,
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
    let acls: BTreeSet<Acl> = acls.into_iter().filter(|acl| concerns(cluster, definition, acl)).collect();
    if !acls.is_empty() && cluster.authorizer().is_none() {
        notes.difference("the ACLs are stored, but not enforced until the brokers have authorizer.class.name");
    }
    if acls.iter().any(|acl| acl.principal.split_once(':').is_some_and(|(kind, _)| kind.ends_with("Role"))) {
        notes.difference("the members of roles are not copied; add them with `ailurus role`");
    }
    Ok(Some(acls))
}

/// Returns whether an ACL may apply to something that the mirror copies.
fn concerns(cluster: &ClusterShard, definition: &MirrorDefinition, acl: &Acl) -> bool {
    let (selection, name) = (&definition.selection, acl.name.as_str());
    let shares_names = |pattern: &String| match pattern.split_once(['*', '?']) {
        Some((start, _)) => start.starts_with(name) || name.starts_with(start),
        None => pattern.starts_with(name),
    };
    match acl.resource_type {
        ResourceType::Topic if acl.is_prefix => selection.included.iter().any(shares_names),
        ResourceType::Topic => {
            let is_schemas = definition.copies_schemas && name == SCHEMAS_TOPIC;
            let state = cluster.state();
            let owner = state.topic(name).and_then(|topic| state.mirrors().get(topic.mirror?.mirror));
            let is_copied = owner.is_some_and(|owner| owner.definition.name == definition.name);
            name == WILDCARD || is_schemas || is_copied || selection.selects(name)
        }
        _ => true,
    }
}

/// Adds the `wanted` ACLs, and removes the copied ones that the source no longer has. Returns
/// whether all changes are made.
pub(crate) async fn apply(
    cluster: &ClusterShard,
    submit: OrderSender<'_>,
    mirror: MirrorId,
    wanted: &BTreeSet<Acl>,
    notes: &mut MirrorNotes,
) -> bool {
    let own: Vec<Acl> = cluster.state().security().acls().all().difference(wanted).cloned().collect();
    let mut changes = Vec::new();
    for (acl, is_wanted) in wanted.iter().map(|acl| (acl, true)).chain(own.iter().map(|acl| (acl, false))) {
        if needs_change(cluster, mirror, acl, is_wanted, notes) {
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
            notes.problem(format_args!(
                "the ACLs are incomplete, so no topic is added: {}: {acl}",
                orders::reason(&refusal)
            ));
            return false;
        }
    }
    true
}

/// Returns whether an ACL must be added, or with `is_wanted` false be removed.
fn needs_change(cluster: &ClusterShard, mirror: MirrorId, acl: &Acl, is_wanted: bool, notes: &mut MirrorNotes) -> bool {
    let state = cluster.state();
    let Some(Mirror { definition, acls: copied, .. }) = state.mirrors().get(mirror) else { return false };
    let names_topic = acl.resource_type == ResourceType::Topic && !acl.is_prefix && acl.name != WILDCARD;
    // The source no longer decides about the rights on a promoted topic.
    if names_topic && definition.released.contains(acl.name.as_str()) {
        return false;
    }
    let is_copy = copied.contains(&acl_digest(acl));
    if is_wanted {
        // An equal ACL of this cluster stays its own, unless the cluster follows its former mirror.
        return !state.security().acls().all().contains(acl) || (!is_copy && !definition.adopted.is_empty());
    }
    let (is_removed, may_serve_promoted) =
        (is_copy && concerns(cluster, definition, acl), !names_topic && !definition.released.is_empty());
    if is_removed && may_serve_promoted {
        notes.difference("some ACLs that the source has removed stay, because promoted topics may need them");
    }
    is_removed && !may_serve_promoted
}
