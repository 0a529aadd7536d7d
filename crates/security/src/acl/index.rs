//! The ACLs, ordered for checks: by the type of resource, then by principal, then by host, and then
//! by pattern. A check therefore never looks at the ACLs of other clients.

use std::net::IpAddr;

use ailurus_base::HashMap;

use super::network::AddressRange;
use super::operation::{Operation, ResourceType};
use super::patterns::Patterns;
use super::rule::{Acl, AclRights, Grantee, Pattern, RoleMembership, WILDCARD};

/// A client whose rights are checked.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    /// The principal, for example `User:alice`.
    pub principal: &'a str,
    /// The address from which the client connects.
    pub host: IpAddr,
}

/// All ACLs and memberships.
#[derive(Clone, Debug, Default)]
pub(super) struct Index {
    /// Indexed by [`ResourceType::position`].
    by_type: [ByGrantee; ResourceType::EACH.len()],
    /// The names of the roles of each principal that has any.
    roles_of: HashMap<String, Vec<String>>,
}

/// The ACLs for one type of resource.
#[derive(Clone, Debug, Default)]
struct ByGrantee {
    everyone: ByHost,
    principals: HashMap<String, ByHost>,
    roles: HashMap<String, ByHost>,
    /// The ACLs of all grantees and hosts together, to find the resources that have no ACL.
    all: Patterns,
}

/// The ACLs for one type of resource and one grantee.
#[derive(Clone, Debug, Default)]
struct ByHost {
    anywhere: Patterns,
    /// The ACLs for addresses and ranges, grouped by [`AddressRange::free_bits`]. An address is in
    /// at most one range of each size.
    by_size: Vec<(u32, HashMap<AddressRange, Patterns>)>,
}

impl Index {
    /// Returns the rights that the ACLs give to `caller` for all names of `pattern`.
    pub(super) fn rights(&self, caller: Caller<'_>, resource_type: ResourceType, pattern: Pattern<'_>) -> AclRights {
        let mut rights = AclRights::default();
        self.visit(caller, resource_type, |patterns| rights = rights.union(patterns.covering(pattern)));
        rights
    }

    /// Returns whether an ACL for any client covers all names of `pattern`.
    pub(super) fn has_acl(&self, resource_type: ResourceType, pattern: Pattern<'_>) -> bool {
        !self.by_type[resource_type.position()].all.covering(pattern).is_empty()
    }

    /// Returns whether an ACL allows `operation` to `caller`, and no ACL denies it for all names of
    /// that ACL.
    pub(super) fn allows_any(&self, caller: Caller<'_>, operation: Operation, resource_type: ResourceType) -> bool {
        let is_usable = |pattern: Pattern<'_>, rights: AclRights| {
            rights.allowed.contains(operation)
                && !self.rights(caller, resource_type, pattern).denied.contains(operation)
        };
        let mut is_found = false;
        self.visit(caller, resource_type, |patterns| is_found = is_found || patterns.any(&mut Vec::new(), &is_usable));
        is_found
    }

    /// Returns the names of the roles of `principal`.
    pub(super) fn roles_of(&self, principal: &str) -> &[String] {
        self.roles_of.get(principal).map_or(&[], Vec::as_slice)
    }

    /// Calls `visitor` with the patterns of all ACLs that apply to `caller`.
    fn visit(&self, caller: Caller<'_>, resource_type: ResourceType, mut visitor: impl FnMut(&Patterns)) {
        let acls = &self.by_type[resource_type.position()];
        acls.everyone.visit(caller.host, &mut visitor);
        if let Some(own) = acls.principals.get(caller.principal) {
            own.visit(caller.host, &mut visitor);
        }
        for of_role in self.roles_of(caller.principal).iter().filter_map(|role| acls.roles.get(role)) {
            of_role.visit(caller.host, &mut visitor);
        }
    }

    /// Adds an ACL that is not in the index.
    pub(super) fn insert(&mut self, acl: &Acl) {
        self.by_type[acl.resource_type.position()].edit(acl, |patterns| patterns.insert(acl.pattern(), acl.rights()));
    }

    /// Removes an ACL that is in the index.
    pub(super) fn remove(&mut self, acl: &Acl) {
        self.by_type[acl.resource_type.position()].edit(acl, |patterns| patterns.remove(acl.pattern(), acl.rights()));
    }

    /// Adds a membership that is not in the index.
    pub(super) fn join(&mut self, RoleMembership { role, member }: &RoleMembership) {
        self.roles_of.entry(member.clone()).or_default().push(role.clone());
    }

    /// Removes a membership that is in the index.
    pub(super) fn leave(&mut self, RoleMembership { role, member }: &RoleMembership) {
        let roles = self.roles_of.get_mut(member).expect("the membership is in the index");
        roles.retain(|each| each != role);
        if roles.is_empty() {
            self.roles_of.remove(member);
        }
    }
}

impl ByGrantee {
    /// Applies `edit` to the trees to which `acl` belongs, and drops the entries that become empty.
    fn edit(&mut self, acl: &Acl, edit: impl Fn(&mut Patterns)) {
        edit(&mut self.all);
        let (grantees, name) = match acl.grantee() {
            Grantee::Everyone => return self.everyone.edit(&acl.host, edit),
            Grantee::Principal(name) => (&mut self.principals, name),
            Grantee::Role(name) => (&mut self.roles, name),
        };
        let of_grantee = grantees.entry(name.to_owned()).or_default();
        of_grantee.edit(&acl.host, edit);
        if of_grantee.anywhere.is_empty() && of_grantee.by_size.is_empty() {
            grantees.remove(name);
        }
    }
}

impl ByHost {
    fn visit(&self, host: IpAddr, visitor: &mut impl FnMut(&Patterns)) {
        visitor(&self.anywhere);
        for (free_bits, networks) in &self.by_size {
            if let Some(patterns) = networks.get(&AddressRange::around(host, *free_bits)) {
                visitor(patterns);
            }
        }
    }

    fn edit(&mut self, host: &str, edit: impl Fn(&mut Patterns)) {
        if host == WILDCARD {
            return edit(&mut self.anywhere);
        }
        let Some(network) = AddressRange::parse(host) else { return };
        let position = self.by_size.iter().position(|(free_bits, _)| *free_bits == network.free_bits());
        let position = position.unwrap_or_else(|| {
            self.by_size.push((network.free_bits(), HashMap::default()));
            self.by_size.len() - 1
        });
        let networks = &mut self.by_size[position].1;
        let patterns = networks.entry(network).or_default();
        edit(patterns);
        if patterns.is_empty() {
            networks.remove(&network);
        }
        self.by_size.retain(|(_, networks)| !networks.is_empty());
    }
}

#[cfg(test)]
impl Index {
    /// Returns whether nothing is left of the ACLs and memberships that were removed.
    pub(super) fn is_empty(&self) -> bool {
        let is_empty = |acls: &ByGrantee| {
            let has_grantees = !acls.principals.is_empty() || !acls.roles.is_empty();
            !has_grantees
                && acls.all.is_empty()
                && acls.everyone.anywhere.is_empty()
                && acls.everyone.by_size.is_empty()
        };
        self.by_type.iter().all(is_empty) && self.roles_of.is_empty()
    }
}
