//! Administration of users, their credentials, their rights and their quotas.

pub(crate) mod acls;
pub mod identity;
pub mod passwords;
pub mod quotas;
pub mod tokens;
pub mod users;
