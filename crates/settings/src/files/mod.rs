//! The small text files that people write: [`text`] decodes them. `properties` and `jaas` parse
//! the syntax of Kafka's configuration files. [`providers`] resolves the references in values.

pub(crate) mod jaas;
pub(crate) mod properties;
pub mod providers;
pub mod text;
