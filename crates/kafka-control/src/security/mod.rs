//! The APIs for users, ACLs and quotas.

pub(crate) mod acls;
pub(crate) mod quotas;
pub(crate) mod users;
