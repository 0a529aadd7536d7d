//! The small text files that people write: [`text`] decodes them, and `properties` parses the
//! syntax of Kafka's configuration files.

pub(crate) mod properties;
pub mod text;
