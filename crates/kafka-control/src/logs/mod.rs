//! The APIs that inspect and shorten the logs of partitions.

pub(crate) mod damage;
pub(crate) mod delete_records;
pub(crate) mod list_offsets;
pub(crate) mod log_dirs;
