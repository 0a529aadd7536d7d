//! The limits for the stored rules.
//!
//! Only decisions check them. Changes are applied without a check, so brokers with different
//! settings have the same state.

/// How many rules of each kind the cluster may have. The default has the defaults of the settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Capacity {
    /// `max.acls`: ACLs and memberships together. A filter or an explanation searches all ACLs.
    pub acls: usize,
    /// Memory for one copy of the ACLs and roles, in bytes.
    pub acl_memory_bytes: usize,
    /// `max.users`.
    pub users: usize,
    /// `max.quota.entities`.
    pub quota_entities: usize,
    /// `max.principal.roles`. A check makes one lookup for each role.
    pub principal_roles: usize,
    /// `max.name.bytes`.
    pub names: NameLimit,
}

/// `max.name.bytes`: the length in bytes that every kind of name may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NameLimit(pub usize);

impl NameLimit {
    /// Returns the maximum length of a kind of name that may always have `bytes`.
    pub fn at_least(self, bytes: usize) -> usize {
        self.0.max(bytes)
    }
}

impl Default for NameLimit {
    fn default() -> Self {
        NameLimit(255)
    }
}

impl Capacity {
    /// Returns the maximum length of all texts of ACLs and memberships. A snapshot of the
    /// controller's log has them in one record.
    pub(crate) fn acl_text_bytes(&self) -> usize {
        (84 * self.acls).max(4 << 20)
    }
}

impl Default for Capacity {
    fn default() -> Self {
        Capacity {
            acls: 50_000,
            acl_memory_bytes: usize::MAX,
            users: 10_000,
            quota_entities: 10_000,
            principal_roles: 32,
            names: NameLimit::default(),
        }
    }
}
