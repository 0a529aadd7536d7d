//! The description of rows and files: types, values, partitions and data files.

pub(crate) mod data_file;
pub(crate) mod datum;
pub(crate) mod partitioning;
pub(crate) mod schema;
pub(crate) mod spec;
pub(crate) mod transform;
