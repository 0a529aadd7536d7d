//! Plans users, roles, ACLs and quotas.
//!
//! Invariant: pruning takes neither the login nor a right from the caller. If the brokers do not
//! tell its principal, no user, member of a role or ACL is pruned.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_security::acl::{Acl, Operation, ResourceType, RoleMembership};
use ailurus_security::quota::USER;
use ailurus_security::users::ITERATIONS;

use super::change::{ChangeOperation, ChangeVerb, FieldChange, PlannedChange};
use super::draft::{HIDDEN, PlanDraft};
use crate::model::ContentKind::{self, Acls, Quotas, Roles, Users};
use crate::model::{Declared, LimitedClients, matches_any, show_clients};
use crate::observed::ObservedCluster;

const OWN_RIGHTS: &str = "this command may need it";

/// Returns whether the caller is known, so that pruning can spare it. Otherwise the plan says why
/// objects of this kind stay.
fn knows_caller(draft: &mut PlanDraft<'_>, kind: ContentKind) -> bool {
    if draft.cluster.caller.is_none() && draft.options.prunes {
        let why = "the brokers do not tell which user this login is; log in with a password";
        draft.note(format!("no {} are pruned: {why}", kind.name()));
    }
    draft.cluster.caller.is_some()
}

pub(super) fn users(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    for (name, Declared { value: wanted, place }) in &content.users {
        let user = cluster.users.get(name);
        if wanted.password.is_none() {
            if user.is_none() {
                draft.note(format!("{place}: user {name} is not created, because no password is given for it"));
            }
            continue;
        }
        // The old password must not stay valid for a mechanism that the files do not name.
        let mut credentials = user.map(|it| it.credentials.clone()).unwrap_or_default();
        let new: Vec<_> = wanted.mechanisms.iter().copied().filter(|hash| !credentials.contains_key(hash)).collect();
        credentials.extend(new.iter().map(|hash| (*hash, *ITERATIONS.start())));
        match user.and_then(|user| user.has_password) {
            _ if !new.is_empty() => {}
            Some(true) => continue,
            None if !draft.options.resends_secrets => {
                draft.note(format!(
                    "the password of user {name} cannot be compared; `ailurus apply --resend-secrets` sets it"
                ));
                continue;
            }
            Some(false) | None => {}
        }
        let password = FieldChange::new("password", user.map(|_| HIDDEN), Some(HIDDEN));
        let fields = [password].into_iter().chain(new.iter().map(|hash| FieldChange::added("mechanism", hash.name())));
        let verb = if user.is_some() { ChangeVerb::Change } else { ChangeVerb::Create };
        let change = PlannedChange::new(verb, Users, name, ChangeOperation::SetPassword(name.clone(), credentials));
        draft.add(change.declared(place, fields));
    }
    if !knows_caller(draft, Users) {
        return;
    }
    let is_unlisted = |name: &String| !content.users.contains_key(name) && !matches_any(&content.kept.users, name);
    for (name, user) in cluster.users.iter().filter(|(name, _)| is_unlisted(name)) {
        let operation = ChangeOperation::DeleteUser(name.clone(), user.credentials.keys().copied().collect());
        let reason = (cluster.caller.as_ref() == Some(name)).then_some("this command logs in with it");
        let is_requester = cluster.token_requester.as_ref() == Some(name);
        let reason = reason.or(is_requester.then_some("the token of this command would end with it"));
        draft.prune(PlannedChange::new(ChangeVerb::Delete, Users, name, operation), reason.map(str::to_owned));
    }
}

fn role_of(principal: &str) -> Option<&str> {
    principal.strip_prefix("Role:").or(principal.strip_prefix("RedpandaRole:"))
}

fn alters_cluster(acl: &Acl) -> bool {
    acl.allows
        && acl.resource_type == ResourceType::Cluster
        && matches!(acl.operation, Operation::All | Operation::Alter)
}

/// Returns whether the caller may owe a right to this ACL.
fn serves_caller(cluster: &ObservedCluster, acl: &Acl) -> bool {
    let Some(caller) = &cluster.caller else { return alters_cluster(acl) };
    let member = format!("User:{caller}");
    let is_member =
        |role: &str| cluster.roles.contains(&RoleMembership { role: role.to_owned(), member: member.clone() });
    let is_shared = acl.principal == "User:*" && alters_cluster(acl);
    acl.allows && (acl.principal == member || is_shared || role_of(&acl.principal).is_some_and(is_member))
}

fn is_kept(draft: &PlanDraft<'_>, principal: &str) -> bool {
    principal.strip_prefix("User:").is_some_and(|user| matches_any(&draft.content.kept.users, user))
}

pub(super) fn roles(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    let change = |verb, it: &RoleMembership| {
        PlannedChange::new(verb, Roles, format!("{}: {}", it.role, it.member), ChangeOperation::Member(it.clone()))
    };
    for (membership, place) in content.roles.iter().filter(|(it, _)| !cluster.roles.contains(it)) {
        draft.add(change(ChangeVerb::Create, membership).declared(place, []));
    }
    if !knows_caller(draft, Roles) {
        return;
    }
    for membership in cluster.roles.iter().filter(|it| !content.roles.contains_key(it)) {
        let is_own = membership.member.strip_prefix("User:") == cluster.caller.as_deref();
        if !is_kept(draft, &membership.member) {
            draft.prune(change(ChangeVerb::Delete, membership), is_own.then(|| OWN_RIGHTS.to_owned()));
        }
    }
}

pub(super) fn acls(draft: &mut PlanDraft<'_>) {
    let (content, cluster) = (draft.content, draft.cluster);
    let change = |verb, acl: &Acl| PlannedChange::new(verb, Acls, acl, ChangeOperation::Acl(acl.clone()));
    let mut missing: Vec<_> = content.acls.iter().filter(|(acl, _)| !cluster.acls.contains(acl)).collect();
    // The first ACL of an open resource closes it to everybody else.
    missing.sort_by_cached_key(|(acl, _)| (!serves_caller(cluster, acl), &acl.principal));
    for (acl, place) in missing {
        draft.add(change(ChangeVerb::Create, acl).declared(place, []));
    }
    if let Some((name, _)) = cluster.mirrors.iter().find(|(_, mirror)| mirror.has_acls && !mirror.is_promoted) {
        if draft.options.prunes {
            draft.note(format!("no ACL is pruned while mirror {name} copies ACLs"));
        }
        return;
    }
    if !knows_caller(draft, Acls) {
        return;
    }
    let roles_with = |is_member: &dyn Fn(&str) -> bool| -> BTreeSet<&str> {
        let memberships = cluster.roles.iter().chain(content.roles.keys());
        memberships.filter(|it| is_member(&it.member)).map(|it| &it.role[..]).collect()
    };
    let kept_roles = roles_with(&|member| is_kept(draft, member));
    let own_roles =
        roles_with(&|member| cluster.caller.as_deref().is_some_and(|it| member.strip_prefix("User:") == Some(it)));
    let promoted = cluster.mirrors.iter().find(|(_, mirror)| mirror.has_acls);
    for acl in cluster.acls.iter().filter(|acl| !content.acls.contains_key(acl)) {
        let is_among = |roles: &BTreeSet<&str>| role_of(&acl.principal).is_some_and(|role| roles.contains(role));
        if is_kept(draft, &acl.principal) || is_among(&kept_roles) {
            continue;
        }
        if let Some((mirror, _)) = promoted {
            return draft.spare_promoted("ACLs", mirror);
        }
        let reason = serves_caller(cluster, acl).then_some(OWN_RIGHTS);
        let reason = reason.or(is_among(&own_roles).then_some("the caller has this role"));
        draft.prune(change(ChangeVerb::Delete, acl), reason.map(str::to_owned));
    }
}

pub(super) fn quotas(draft: &mut PlanDraft<'_>) {
    let (content, cluster, none) = (draft.content, draft.cluster, BTreeMap::new());
    let change = |verb, clients: &LimitedClients, before: &BTreeMap<String, f64>, after: &BTreeMap<String, f64>| {
        let keys = after.keys().chain(before.keys().filter(|key| !after.contains_key(*key)));
        let keys: Vec<&String> = keys.filter(|key| before.get(*key) != after.get(*key)).collect();
        let updates = keys.iter().map(|key| ((*key).clone(), after.get(*key).copied())).collect();
        let fields = keys.iter().map(|key| FieldChange::new(key, before.get(*key), after.get(*key))).collect();
        let name = format!("of {}", show_clients(clients));
        PlannedChange {
            fields,
            ..PlannedChange::new(verb, Quotas, name, ChangeOperation::Quota(clients.clone(), updates))
        }
    };
    for (clients, Declared { value, place }) in &content.quotas {
        let before = cluster.quotas.get(clients);
        let verb = if before.is_some() { ChangeVerb::Change } else { ChangeVerb::Create };
        let mut after = before.filter(|_| draft.options.is_at_start).cloned().unwrap_or_default();
        after.extend(value.clone());
        let change = change(verb, clients, before.unwrap_or(&none), &after);
        if !change.fields.is_empty() {
            draft.add(PlannedChange { place: Some(place.clone()), ..change });
        }
    }
    // An entry without values, such as Strimzi's `quotas: {}`, says nothing about other clients.
    if content.quotas.values().all(|quota| quota.value.is_empty()) {
        return;
    }
    for (clients, before) in cluster.quotas.iter().filter(|(clients, _)| !content.quotas.contains_key(*clients)) {
        if !clients.get(USER).and_then(Option::as_ref).is_some_and(|user| matches_any(&content.kept.users, user)) {
            draft.prune(change(ChangeVerb::Delete, clients, before, &none), None);
        }
    }
}
