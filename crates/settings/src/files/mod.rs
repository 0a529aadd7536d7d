//! The small text files that people write: [`text`] decodes them. `properties` and `jaas` parse
//! the syntax of Kafka's configuration files.

pub(crate) mod jaas;
pub(crate) mod properties;
pub mod text;
