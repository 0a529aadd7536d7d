//! The commands, one module for each verb of the command line. Their reports are pure functions.
//!
//! Reading order:
//! - The broker: [`start`]; [`doctor`] checks a machine for it.
//! - Containers: [`probe`] for health checks and hooks, [`kubernetes`] for init containers.
//! - Records: [`topic`], [`partition`], [`produce`], [`consume`], [`group`], [`transaction`].
//! - [`schema`] works with a schema registry.
//! - The cluster: [`cluster`], [`config`], [`quota`], [`log_level`], [`storage`].
//! - [`apply`] makes a cluster match files, and exports them.
//! - [`profile`] stores the options for a cluster, and [`bundle`] collects facts for support.
//! - Security: [`user`], [`token`], [`acl`], [`role`], and [`security`] for certificates.
//! - [`pages`] writes the manual and the completions. [`dry_run`] has the checks that `--dry-run`
//!   makes for several verbs.

pub(crate) mod acl;
pub(crate) mod apply;
pub(crate) mod bundle;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod consume;
pub(crate) mod doctor;
pub(crate) mod dry_run;
pub(crate) mod group;
pub(crate) mod kubernetes;
pub(crate) mod log_level;
pub(crate) mod mirror;
pub(crate) mod pages;
pub(crate) mod partition;
pub(crate) mod probe;
pub(crate) mod produce;
pub(crate) mod profile;
pub(crate) mod quota;
mod retention;
pub(crate) mod role;
pub(crate) mod schema;
pub(crate) mod security;
pub(crate) mod start;
pub(crate) mod storage;
pub(crate) mod table;
pub(crate) mod token;
pub(crate) mod topic;
pub(crate) mod transaction;
pub(crate) mod user;
