//! The content of a cluster as YAML files describe it, and the plan that makes a cluster match
//! them. This crate performs no I/O: `ailurus apply`, `ailurus export` and the start of a broker
//! pass it the bytes of files and the state of a cluster.
//!
//! # Invariants
//!
//! - A scalar is the text that was written. Only its field makes it a number or a boolean.
//! - The tables in `read::fields` are the only list of fields, for the reader and the JSON Schema.
//! - A plan is a function of the content, the observed cluster and the options.
//! - No error, plan or export contains a secret. They name only where a secret comes from.
//!
//! # Reading order
//!
//! `model` and `observed` (the two inputs of a plan), `yaml` (the syntax), `read` (from files to
//! content), `plan`, `export`, `json_schema`.

mod error;
mod export;
mod json_schema;
mod model;
mod observed;
mod plan;
mod read;
mod yaml;

pub use error::{ContentError, FilePlace};
pub use export::ContentExport;
pub use json_schema::json_schema;
pub use model::{
    ClusterContent, ContentKind, Declared, KeptNames, LimitedClients, MirrorContent, ReferenceContent, SchemaContent,
    SchemaOrigin, SecretSource, SettingContent, TopicContent, UserContent,
};
pub use observed::{ObservedCluster, ObservedMirror, ObservedTopic, ObservedUser, SchemaStanding};
pub use plan::change::{ChangeOperation, ChangeVerb, ContentPlan, FieldChange, PlanOptions, PlannedChange};
pub use plan::plan;
pub use plan::retention::{RetentionRules, TopicLoss};
pub use read::{ContentReader, ManifestSecrets, ReadContent};
pub use yaml::tree::FILE_BYTES_MAX;
