//! Checks the rights of requests. The rules are in [`ailurus_security::acl`].
//!
//! `access` makes one check, `checks` has the forms in which handlers ask for it, and `denials`
//! counts and logs the refusals. `delegation` has the rules for delegation tokens, and `producers`
//! has those for producer ids.

pub(crate) mod access;
pub(crate) mod checks;
mod delegation;
pub(crate) mod denials;
mod producers;
