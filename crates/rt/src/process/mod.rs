//! The process as the operating system sees it.
//!
//! [`cgroup`] and [`cpus`] find the memory and the CPUs that it may use. [`signal`] and
//! `supervisor` connect it with the service manager. [`fatal`] ends it for one of the reasons in
//! `failure`. With `containment`, only one runtime ends, and the process continues.

pub mod cgroup;
pub(crate) mod containment;
pub mod cpus;
pub(crate) mod failure;
pub mod fatal;
pub mod signal;
pub(crate) mod supervisor;
