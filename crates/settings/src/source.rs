//! The sources from which a setting can have its value.

/// The source of a value. The numbers are those of the Kafka protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfigSource {
    /// Set on the topic.
    DynamicTopic = 1,
    /// Set through the Kafka API for this broker.
    DynamicBroker = 2,
    /// Set through the Kafka API for all brokers.
    DynamicDefaultBroker = 3,
    /// Set by the profile, the file, the environment or flags.
    StaticBroker = 4,
    /// The default value; the setting is not set anywhere.
    Default = 5,
    /// Set on the telemetry subscription.
    DynamicSubscription = 7,
    /// Set on the group.
    DynamicGroup = 8,
}

impl ConfigSource {
    /// Returns the number of the source in the Kafka protocol.
    pub fn code(self) -> i8 {
        self as i8
    }
}

/// One of the values that apply to a setting. It takes effect if the values before it are not set.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigSynonym {
    /// The name by which the value was set, for example `log.retention.hours` for `retention.ms`.
    pub name: String,
    /// The value in the units of `name`. `None` if it is secret.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
}
