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
//! - `value`: the types of values that are more than a number or a text.
//! - `setting`: the type of a row, and how the text of a value is checked.
//! - [`table`]: the rows.
//! - [`registry`]: finding rows by name, and the broker settings that are the defaults of topic
//!   settings.
//! - `typed`: conversion of text to typed values; `secret`: values that are never shown.
//! - `source`: the sources from which a setting can have its value.
//! - `overrides`: the names of settings that apply to one listener.
//! - `broker`: the layers of a broker's settings, from built-in defaults to AlterConfigs.
//! - `listeners`: the listeners that the settings describe.
//! - `effect`: the warning about a setting without effect.
//! - `foreign`: names that are not settings: Kafka's other settings, and mistakes.
//! - [`text`]: the encodings and line ends of files.
//! - `error`: the errors of settings that are read at startup.
//! - `properties`: the syntax of Kafka's configuration files.
//! - `startup`: reading the configuration file, the environment and flags into layers.
//! - `topic`: a topic's overrides and its resulting configuration.
//! - `group`: a group's overrides, and the broker's defaults and bounds for them.
//! - [`re2`]: the syntax of the regular expressions that clients send.
//! - `subscription`: the clients and metrics that a telemetry subscription selects.
//! - `describe`: the answers to DescribeConfigs.
//! - `alter`: the effect of IncrementalAlterConfigs and AlterConfigs.
//! - [`reference`](mod@reference): the reference page for users.

mod alter;
mod broker;
mod describe;
mod effect;
mod error;
mod foreign;
mod group;
mod listeners;
mod overrides;
mod properties;
pub mod re2;
pub mod reference;
pub mod registry;
mod secret;
mod setting;
mod source;
mod startup;
mod subscription;
pub mod table;
pub mod text;
mod topic;
mod typed;
mod value;

pub use alter::{
    AlterError, AlterLimit, Alteration, Brokers, Operation, alter_broker, alter_group, alter_subscription, alter_topic,
    replace_broker, replace_group, replace_subscription, replace_topic,
};
pub use broker::{BrokerSettings, Layer, Profile};
pub use describe::{
    ConfigEntry, describe_broker, describe_cluster, describe_group, describe_subscription, describe_topic,
};
pub use effect::NoEffect;
pub use error::StartupError;
pub use listeners::ListenerSetting;
pub use properties::{Property, parse_properties};
pub use secret::Secret;
pub use setting::{Invalid, Kind, Scope, Setting, Unit, Valid};
pub use source::{ConfigSource, ConfigSynonym};
pub use startup::kafka_variables_warning;
pub use subscription::{ClientProperty, Subscription};
pub use table::{BrokerConfig, GroupConfig, SubscriptionConfig, TopicConfig};
pub use topic::TopicOverrides;
pub use value::{
    AddressLimit, CleanupPolicy, CompressionType, Endpoint, IoBackend, IsolationLevel, MigrationPolicy, OffsetReset,
};

/// Settings as text, by name. The owner of a map defines which names it holds and whether the
/// values have been checked.
pub type Texts = std::collections::BTreeMap<String, String>;
