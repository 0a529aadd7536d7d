//! Schemas in Avro, Protobuf and JSON Schema: parses, prints and compares them, and converts their
//! data to and from JSON, without I/O. `docs/reference/schema-formats.md` states the rules.
//!
//! Invariants:
//! - No input makes this crate panic, or use more than 2 MiB of stack. The [`limits`] bound time
//!   and memory, and are checked before a library receives the input.
//! - Results depend only on the arguments, and not on the features of `serde_json`.
//! - A reference is resolved only among the given texts and the built-in ones.
//! - Two schemas are called compatible only if the reader can read all data of the writer.
//!
//! Reading order: `schema` is the interface, and passes each call to `avro`, `protobuf` or `json`.
//! These share `text` for comments and JSON, `bytes` for binary data, `logical` for decimals and
//! times, and `comparison` for recursive types. [`framing`] reads the prefix by which a record
//! names its schema, and `plain` decodes data that has none. `typed` has values for tables.

mod avro;
mod budget;
mod bytes;
mod comparison;
mod error;
mod format;
pub mod framing;
mod json;
pub mod limits;
mod logical;
mod plain;
mod protobuf;
mod schema;
mod text;
mod typed;

pub use error::{DataError, SchemaError};
pub use format::{CompatibilityPolicy, JsonStyle, ReferencedText, SchemaFormat, ValueNotation};
pub use framing::SchemaKey;
pub use plain::PlainFormat;
pub use schema::{Schema, TypedSchema};
pub use typed::{TypedField, TypedKind, TypedValue};
