//! The values in the registry's log: `schema` and `settings`. `record` encodes them.

pub(crate) mod record;
pub(crate) mod schema;
pub(crate) mod settings;
