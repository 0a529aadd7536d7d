//! The files of snapshots, and the work that keeps their number small.
//!
//! Each commit merges manifests (`manifests`) and expires snapshots, and deletes nothing. A `task`
//! beside the committer expires the snapshots of an idle table, and runs the `sweep`, which deletes
//! unused files once its `notices` are old enough. `iceberg.maintenance.enable` switches all this.

mod manifests;
mod notices;
mod policy;
mod sweep;
mod task;
#[cfg(test)]
mod tests;

pub(crate) use manifests::{read_manifest, read_manifest_list, write_snapshot};
pub(crate) use policy::{snapshot_retention, table_properties};
pub(crate) use task::run;
