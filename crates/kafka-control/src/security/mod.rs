//! The APIs for users, delegation tokens, ACLs and quotas.

pub(crate) mod acls;
pub(crate) mod quotas;
pub(crate) mod tokens;
pub(crate) mod users;
