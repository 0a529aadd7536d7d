//! Compares the ACLs of the source with those here.

use std::collections::BTreeSet;

use ailurus_cluster::controller::mirrors::{MirrorOrder, acl_digest};
use ailurus_cluster::metadata::mirrors::{Mirror, MirrorDefinition, MirrorId};
use ailurus_cluster::{ClusterShard, SCHEMAS_TOPIC};
use ailurus_rt as rt;
use ailurus_security::acl::{Acl, Operation, ResourceType, WILDCARD};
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
    let further = further_topics(cluster, definition);
    let acls: BTreeSet<Acl> = acls.into_iter().filter(|acl| concerns(definition, &further, acl)).collect();
    if !acls.is_empty() && cluster.authorizer().is_none() {
        notes.difference("the ACLs are stored, but not enforced until the brokers have authorizer.class.name");
    }
    if acls.iter().any(|acl| acl.principal.split_once(':').is_some_and(|(kind, _)| kind.ends_with("Role"))) {
        notes.difference("the members of roles are not copied; add them with `ailurus role`");
    }
    Ok(Some(acls))
}

/// Returns the topics that a mirror copies although its selection may not include them.
fn further_topics(cluster: &ClusterShard, definition: &MirrorDefinition) -> BTreeSet<String> {
    let state = cluster.state();
    let linked = state.mirrors().named(&definition.name).into_iter().flat_map(|(id, _)| state.topics_of(id));
    linked
        .map(|(topic, _)| &*topic.name)
        .chain(definition.copies_schemas.then_some(SCHEMAS_TOPIC))
        .map(str::to_owned)
        .collect()
}

/// Returns whether an ACL for topics applies to one of `names`.
fn covers(acl: &Acl, names: &BTreeSet<String>) -> bool {
    match acl.is_prefix {
        true => names.range(acl.name.clone()..).next().is_some_and(|name| name.starts_with(&acl.name)),
        false => names.contains(&acl.name) || (acl.name == WILDCARD && !names.is_empty()),
    }
}

/// Returns whether an ACL may apply to something that the mirror copies. For `further`, see
/// [`further_topics`].
fn concerns(definition: &MirrorDefinition, further: &BTreeSet<String>, acl: &Acl) -> bool {
    let (selection, name) = (&definition.selection, acl.name.as_str());
    let shares_names = |pattern: &String| match pattern.split_once(['*', '?']) {
        Some((start, _)) => start.starts_with(name) || name.starts_with(start),
        None => pattern.starts_with(name),
    };
    match acl.resource_type {
        ResourceType::Topic if covers(acl, further) => true,
        ResourceType::Topic if acl.is_prefix => selection.included.iter().any(shares_names),
        ResourceType::Topic => name == WILDCARD || selection.selects(name),
        _ => true,
    }
}

/// Returns whether the clients of the `promoted` topics may depend on an ACL.
fn may_serve(acl: &Acl, promoted: &BTreeSet<String>) -> bool {
    match acl.resource_type {
        ResourceType::Topic => covers(acl, promoted),
        ResourceType::Cluster if acl.operation != Operation::IdempotentWrite => false,
        _ => !promoted.is_empty(),
    }
}

/// Adds the `wanted` ACLs, and removes the copied ones that the source no longer has. Returns
/// false if this cluster may still allow more than the source.
pub(crate) async fn apply(
    cluster: &ClusterShard,
    submit: OrderSender<'_>,
    mirror: MirrorId,
    wanted: &BTreeSet<Acl>,
    notes: &mut MirrorNotes,
) -> bool {
    let own: Vec<Acl> = cluster.state().security().acls().all().difference(wanted).cloned().collect();
    let further = cluster.state().mirrors().get(mirror).map(|it| further_topics(cluster, &it.definition));
    let (further, mut changes) = (further.unwrap_or_default(), Vec::new());
    for (acl, is_wanted) in wanted.iter().map(|acl| (acl, true)).chain(own.iter().map(|acl| (acl, false))) {
        if needs_change(cluster, mirror, &further, (acl, is_wanted), notes) {
            changes.push((acl.clone(), is_wanted));
        }
        rt::yield_if_needed().await;
    }
    // No step may allow more than the source does.
    changes.sort_by_key(|(acl, is_wanted)| acl.allows == *is_wanted);
    let (limits, grants) = changes.split_at(changes.partition_point(|(acl, is_wanted)| acl.allows != *is_wanted));
    for (step, are_limits_set) in [(limits, false), (grants, true)] {
        let all = step.iter().map(|(acl, is_wanted)| MirrorOrder::FollowAcl(mirror, acl.clone(), *is_wanted));
        let outcomes = orders::send(submit, all.collect()).await;
        if let Some(((acl, _), Err(refusal))) = step.iter().zip(outcomes).find(|(_, outcome)| outcome.is_err()) {
            notes.problem(format_args!("the ACLs are incomplete: {}: {acl}", orders::reason(&refusal)));
            return are_limits_set;
        }
    }
    true
}

/// Returns whether an ACL must be added, or with `is_wanted` false be removed.
fn needs_change(
    cluster: &ClusterShard,
    mirror: MirrorId,
    further: &BTreeSet<String>,
    (acl, is_wanted): (&Acl, bool),
    notes: &mut MirrorNotes,
) -> bool {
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
        (is_copy && concerns(definition, further, acl), may_serve(acl, &definition.released));
    if is_removed && may_serve_promoted {
        notes.difference("some ACLs that the source has removed stay, because promoted topics may need them");
    }
    is_removed && !may_serve_promoted
}
