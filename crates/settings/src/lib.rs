//! All settings of the broker. Each one is declared once.
//!
//! A row of the tables in [`table`] declares a setting completely: its name, type, unit, default,
//! bounds, scope and documentation. Settings that Kafka also has use Kafka's names and types, so
//! that Kafka's tools work with them. Everything else is derived from the rows: the typed views for
//! the other crates ([`TopicConfig`], [`BrokerConfig`]), the answers to DescribeConfigs, the checks
//! of AlterConfigs, the configuration file, and the reference page.
//!
//! This crate performs no I/O. It receives the bytes of files and the pairs of the environment, and
//! never waits. Dynamic settings are stored by the controller in its log.
//!
//! # Invariants
//!
//! - Text that has passed a check ([`TopicOverrides`], the layers of [`BrokerSettings`]) is
//!   converted to typed values without errors.
//! - Unknown settings, and settings without effect, are never ignored silently.
//!
//! # Reading order
//!
//! - `schema`: the type of a row, and the types of values.
//! - [`table`]: the rows; [`registry`]: finds them by name.
//! - `resources`: the settings of one broker, listener, topic, group or subscription; `source`:
//!   where a value comes from.
//! - `startup`: reads the configuration file, the environment and flags; [`files`]: the encodings
//!   and the syntax of such files; `effect`: the warning about a setting without effect.
//! - `describe`, `alter`: DescribeConfigs, IncrementalAlterConfigs and AlterConfigs.
//! - [`levels`]: the settings that need a format level.
//! - [`re2`]: the syntax of the regular expressions that clients send.
//! - [`reference`](mod@reference): the reference page for users.

mod alter;
mod describe;
mod effect;
pub mod files;
pub mod levels;
pub mod re2;
pub mod reference;
pub mod registry;
mod resources;
mod schema;
mod source;
mod startup;
pub mod table;

pub use alter::{
    AlterError, AlterLimit, AlterOperation, Alteration, Brokers, alter_broker, alter_group, alter_subscription,
    alter_topic, replace_broker, replace_group, replace_subscription, replace_topic,
};
pub use describe::{
    ConfigEntry, describe_broker, describe_cluster, describe_group, describe_subscription, describe_topic,
};
pub use effect::NoEffect;
pub use files::properties::{Property, parse_properties};
pub use resources::broker::{BrokerSettings, Layer, Profile};
pub use resources::listeners::ListenerSetting;
pub use resources::subscription::{ClientProperty, TelemetrySubscription};
pub use resources::topic::TopicOverrides;
pub use resources::topic_rules::TopicRules;
pub use schema::secret::Secret;
pub use schema::setting::{ConfigType, Invalid, Scope, Setting, Unit, Valid};
pub use schema::value::{
    AddressLimit, CleanupPolicy, CompressionType, Endpoint, IcebergMode, IoBackend, IsolationLevel, MigrationPolicy,
    OffsetReset,
};
pub use source::{ConfigSource, ConfigSynonym};
pub use startup::ReadFile;
pub use startup::candidates::{SettingCandidate, StartupValue};
pub use startup::error::StartupError;
pub use startup::providers::ProviderDeclarations;
pub use table::{BrokerConfig, GroupConfig, SubscriptionConfig, TopicConfig};

/// Settings as text, by name. The owner of a map defines which names it holds and whether the
/// values have been checked.
pub type Texts = std::collections::BTreeMap<String, String>;
