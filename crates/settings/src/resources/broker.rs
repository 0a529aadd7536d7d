//! The layers of a broker's settings, from built-in defaults to AlterConfigs.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::files::providers::ConfigProviders;
use crate::registry;
use crate::resources::overrides::{Override, fold, row_of};
use crate::schema::setting::Setting;
use crate::table::BrokerConfig;
use crate::{ConfigSource as Source, ConfigSynonym, Invalid, StartupError, Texts};

/// A named set of defaults, selected with `--mode`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Profile {
    /// Kafka's defaults.
    #[default]
    Production,
    /// Settings for a developer's machine: topics are created automatically, and consumer groups
    /// start without delay. Durability is the same as in production.
    Dev,
}

impl Profile {
    /// Returns the profile with this name, as given with `--mode`.
    pub fn from_name(name: &str) -> Option<Profile> {
        match name {
            "production" => Some(Profile::Production),
            "dev" => Some(Profile::Dev),
            _ => None,
        }
    }

    /// Returns the settings that differ from Kafka's defaults.
    pub fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Profile::Production => &[],
            Profile::Dev => &[("auto.create.topics.enable", "true"), ("group.initial.rebalance.delay.ms", "0")],
        }
    }
}

/// The source of a setting that is fixed at startup. Later layers override earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Layer {
    /// `--mode`.
    Profile,
    /// The configuration file.
    File,
    /// The environment variables of Kafka's container images.
    KafkaEnvironment,
    /// Environment variables that begin with `AILURUS_`.
    Environment,
    /// `--set`, and the flags that correspond to settings.
    Flags,
}

impl Layer {
    /// The layers that users write, in the order of [`Layer`].
    pub(crate) const WRITTEN: [Layer; 4] = [Layer::File, Layer::KafkaEnvironment, Layer::Environment, Layer::Flags];
}

/// The controller quorum that Kafka's environment describes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QuorumSize {
    /// This node is the only controller.
    OnlyThisNode,
    /// There is another controller.
    WithOthers,
}

impl BrokerConfig {
    /// Returns the number of partitions that the internal topics have together.
    pub fn internal_partitions(&self) -> u64 {
        let coordinators = self.offsets_topic_num_partitions as u64 + self.transaction_state_log_num_partitions as u64;
        coordinators + u64::from(self.audit_enable) + u64::from(self.has_built_in_catalog())
    }

    /// Returns whether the brokers can have tables, and keep their catalog themselves.
    pub fn has_built_in_catalog(&self) -> bool {
        self.iceberg_storage_url.is_some() && self.iceberg_catalog_url.is_none()
    }

    /// Interval at which a shard checks its logs for retention and compaction: the shorter of the
    /// two settings.
    pub fn clean_interval(&self) -> Duration {
        let compaction = if self.log_cleaner_enable { self.log_cleaner_backoff_ms } else { i64::MAX };
        Duration::from_millis(self.log_retention_check_interval_ms.min(compaction).max(10) as u64)
    }
}

const LAYERS: usize = 5;

/// All settings of a broker, in layers. Every value in them has been checked.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct BrokerSettings {
    fixed: [Texts; LAYERS],
    /// For each layer, the places from which its settings came, such as a line or a variable.
    places: [Texts; LAYERS],
    /// For each layer, the settings whose values come from a config provider, and are not shown.
    provided: [BTreeSet<String>; LAYERS],
    /// The config providers. `None` except while the sources of a start are read.
    pub(crate) providers: Option<Arc<ConfigProviders>>,
    cluster: Texts,
    own: Texts,
    /// Kafka's settings that were given for this start, and that this broker does not have.
    pub(crate) foreign: Texts,
    /// Warnings about the way in which settings were written.
    pub(crate) remarks: Vec<String>,
    /// The controller quorum in Kafka's environment, if the broker has taken it over.
    pub(crate) kafka_quorum: Option<QuorumSize>,
}

/// Shows only the names of the settings that are set, because values may be secret.
impl fmt::Debug for BrokerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.fixed.iter().chain([&self.cluster, &self.own]).flat_map(Texts::keys)).finish()
    }
}

/// A configured value of a setting or of one of its synonyms.
pub(crate) struct ConfiguredValue {
    /// The value as it is shown, under the name by which it was set.
    pub(crate) synonym: ConfigSynonym,
    /// The value in the units of the requested setting.
    pub(crate) value: String,
}

impl BrokerSettings {
    /// Creates the settings of a profile.
    pub fn new(profile: Profile) -> Self {
        let mut settings = BrokerSettings::default();
        for (name, value) in profile.settings() {
            settings.fixed[Layer::Profile as usize].insert((*name).to_owned(), (*value).to_owned());
            settings.places[Layer::Profile as usize].insert((*name).to_owned(), "--mode dev".to_owned());
        }
        settings
    }

    /// Sets `name` in a layer that is fixed at startup. Sizes and times may have units (`64MiB`,
    /// `7d`).
    pub fn set(&mut self, layer: Layer, name: &str, value: &str) -> Result<(), StartupError> {
        let row = row_of(name).ok_or_else(|| StartupError::unknown(name))?;
        let value = row.check_human(value).map_err(|invalid| Invalid { name: name.to_owned(), ..invalid })?;
        self.fixed[layer as usize].insert(name.to_owned(), value);
        self.places[layer as usize].remove(name);
        self.provided[layer as usize].remove(name);
        Ok(())
    }

    /// Like [`Self::set`], and records the line, variable or flag from which the value came.
    pub fn set_from(&mut self, layer: Layer, name: &str, value: &str, place: &str) -> Result<(), StartupError> {
        self.set(layer, name, value)?;
        self.places[layer as usize].insert(name.to_owned(), place.to_owned());
        Ok(())
    }

    /// Notes that the value which a layer has for `name` comes from a config provider.
    pub(crate) fn mark_provided(&mut self, layer: Layer, name: &str) {
        self.provided[layer as usize].insert(name.to_owned());
    }

    /// Returns whether the value that a layer has for `name` comes from a config provider.
    pub(crate) fn is_provided_in(&self, layer: Layer, name: &str) -> bool {
        self.provided[layer as usize].contains(name)
    }

    /// Returns whether the value that was chosen for this start comes from a config provider.
    pub(crate) fn is_provided_at_start(&self, name: &str) -> bool {
        let last = self.fixed.iter().rposition(|layer| layer.contains_key(name));
        last.is_some_and(|layer| self.provided[layer].contains(name))
    }

    /// Returns whether the value that is in effect comes from a config provider.
    pub(crate) fn is_provided(&self, name: &str) -> bool {
        !self.own.contains_key(name) && !self.cluster.contains_key(name) && self.is_provided_at_start(name)
    }

    /// Returns the place from which a layer has a setting, if that was recorded.
    pub fn place(&self, layer: Layer, name: &str) -> Option<&str> {
        self.places[layer as usize].get(name).map(String::as_str)
    }

    /// Returns the value that one layer has for a setting or one of its synonyms.
    pub fn in_layer(&self, layer: Layer, name: &str) -> Option<&str> {
        let names = chain(registry::broker(name)?);
        names.into_iter().find_map(|(row, _)| self.layer(layer).get(row.name)).map(String::as_str)
    }

    /// Returns whether the file, a variable or a flag sets this name.
    pub(crate) fn is_written(&self, name: &str) -> bool {
        self.chosen(name).is_some()
    }

    /// Replaces the settings that AlterConfigs has stored: `cluster` for all brokers and `own` for
    /// this one. Returns the names of settings that were left out because their name or value is no
    /// longer valid, so that the caller can log them.
    pub fn set_dynamic(&mut self, cluster: &Texts, own: &Texts) -> Vec<String> {
        let mut refused = Vec::new();
        let mut checked = |texts: &Texts| {
            let check = |(name, value): (&String, &String)| match row_of(name).map(|row| row.check(value)) {
                Some(Ok(value)) => Some((name.clone(), value)),
                _ => {
                    refused.push(name.clone());
                    None
                }
            };
            texts.iter().filter_map(check).collect()
        };
        self.cluster = checked(cluster);
        self.own = checked(own);
        refused
    }

    /// Returns the typed view of all layers.
    pub fn config(&self) -> BrokerConfig {
        BrokerConfig::from_texts(|name| {
            let row = registry::broker(name).expect("the view is made of rows");
            self.candidates(&chain(row)).into_iter().next().map(|candidate| candidate.value)
        })
    }

    /// Returns the value of a setting, including synonyms and defaults. `None` if the setting is
    /// unknown or unset.
    pub fn get(&self, name: &str) -> Option<String> {
        let row = registry::broker(name)?;
        self.candidates(&chain(row)).into_iter().next().map(|candidate| candidate.value)
    }

    /// Returns the value of a setting that was configured for this start in the file, in the
    /// environment or by a flag.
    pub fn chosen(&self, name: &str) -> Option<&str> {
        self.fixed[Layer::File as usize..].iter().rev().find_map(|layer| layer.get(name)).map(String::as_str)
    }

    /// Returns the settings as they apply to a listener. As in Kafka, an override for the listener
    /// takes precedence over the plain setting, whatever their sources are.
    pub fn of_listener(&self, listener: &str) -> BrokerSettings {
        self.overridden(listener, None)
    }

    /// Returns the settings as they apply to one SASL mechanism of a listener.
    pub fn of_mechanism(&self, listener: &str, mechanism: &str) -> BrokerSettings {
        self.of_listener(listener).overridden(listener, Some(mechanism))
    }

    /// Returns whether GSSAPI is among the mechanisms of a listener.
    pub(crate) fn offers_kerberos(&self, listener: &str) -> bool {
        self.of_listener(listener).config().sasl_enabled_mechanisms.iter().any(|mechanism| mechanism == "GSSAPI")
    }

    /// Returns the value of `listener.name.LISTENER.SETTING`, without regard to the plain setting.
    pub fn listener_value(&self, listener: &str, setting: &str) -> Option<&str> {
        let found = self.overrides().filter(|(it, ..)| it.row.name == setting && it.is_for(listener, None));
        found.last().map(|(_, value, _)| value)
    }

    fn overridden(&self, listener: &str, mechanism: Option<&str>) -> BrokerSettings {
        let mut own = self.own.clone();
        let found = self.overrides().filter(|(it, ..)| it.is_for(listener, mechanism));
        own.extend(found.map(|(it, value, _)| (it.row.name.to_owned(), value.to_owned())));
        self.with_own(own)
    }

    /// Returns whether `name` is the location or the type of a listener's keystore or truststore,
    /// and has this value already. Values from config providers are hidden, so they never match.
    pub fn has_store_setting(&self, name: &str, value: &str) -> bool {
        let Some(Override { scope, row, .. }) = Override::parse(name) else { return false };
        let is_hidden = self.provided.iter().flatten().any(|provided| provided.ends_with(row.name));
        let is_for_listener = || {
            self.config()
                .client_listeners()
                .is_ok_and(|all| all.iter().any(|it| fold(&it.endpoint.listener) == fold(scope)))
        };
        match row.name {
            "ssl.keystore.location" | "ssl.truststore.location" => {
                !is_hidden && is_for_listener() && self.of_listener(scope).get(row.name).as_deref() == Some(value)
            }
            // These types are equivalent, because the content of a store decides its format.
            "ssl.keystore.type" | "ssl.truststore.type" => {
                ["JKS", "PKCS12", "PEM"].iter().any(|kind| kind.eq_ignore_ascii_case(value)) && is_for_listener()
            }
            _ => false,
        }
    }

    /// Returns whether any value is a secret, or the location of a private key.
    pub fn has_secrets(&self) -> bool {
        let is_secret = |row: &Setting| row.is_sensitive() || row.name.ends_with("ssl.keystore.location");
        let mut all = self.fixed.iter().chain([&self.cluster, &self.own]).flatten();
        all.any(|(name, value)| !value.is_empty() && row_of(name).is_some_and(is_secret))
    }

    /// Returns the overrides for listeners with their values. Later ones take precedence.
    pub(crate) fn overrides(&self) -> impl Iterator<Item = (Override<'_>, &str, Source)> {
        let fixed = self.fixed.iter().map(|layer| (layer, Source::StaticBroker));
        let layers = fixed.chain([(&self.cluster, Source::DynamicDefaultBroker), (&self.own, Source::DynamicBroker)]);
        layers.flat_map(|(layer, source)| {
            layer.iter().filter_map(move |(name, value)| Some((Override::parse(name)?, &value[..], source)))
        })
    }

    /// Returns the names of the settings that were configured for this start.
    pub(crate) fn fixed_names(&self) -> impl Iterator<Item = &str> {
        self.fixed.iter().flat_map(Texts::keys).map(String::as_str)
    }

    /// Returns the settings of one of the layers that are fixed at startup.
    pub(crate) fn layer(&self, layer: Layer) -> &Texts {
        &self.fixed[layer as usize]
    }

    /// Gives a setting of a layer another name of the same row.
    pub(crate) fn rename(&mut self, layer: Layer, name: &str, new_name: String) {
        assert_eq!(row_of(name).map(|row| row.name), row_of(&new_name).map(|row| row.name));
        if self.provided[layer as usize].remove(name) {
            self.mark_provided(layer, &new_name);
        }
        for texts in [&mut self.fixed[layer as usize], &mut self.places[layer as usize]] {
            if let Some(value) = texts.remove(name) {
                texts.insert(new_name.clone(), value);
            }
        }
    }

    /// Returns a copy with other checked settings for this broker, to evaluate a change before it
    /// is made.
    pub(crate) fn with_own(&self, own: Texts) -> BrokerSettings {
        BrokerSettings { own, ..self.clone() }
    }

    /// Returns a copy with other checked settings for all brokers.
    pub(crate) fn with_cluster(&self, cluster: Texts) -> BrokerSettings {
        BrokerSettings { cluster, ..self.clone() }
    }

    pub(crate) fn cluster(&self) -> &Texts {
        &self.cluster
    }

    /// Returns the values of a chain of names in order of precedence: set for this broker, for all
    /// brokers, at startup, then defaults.
    pub(crate) fn candidates(&self, chain: &[(&'static Setting, i64)]) -> Vec<ConfiguredValue> {
        let mut found = Vec::new();
        for source in [Source::DynamicBroker, Source::DynamicDefaultBroker, Source::StaticBroker, Source::Default] {
            for &(row, factor) in chain {
                if let Some(text) = self.set_by(source, row) {
                    let is_provided = source == Source::StaticBroker && self.is_provided_at_start(row.name);
                    let value = (!row.is_sensitive() && !is_provided).then(|| text.to_owned());
                    let synonym = ConfigSynonym { name: row.name.to_owned(), value, source };
                    found.push(ConfiguredValue { synonym, value: scaled(text, factor) });
                }
            }
        }
        found
    }

    fn set_by(&self, source: Source, row: &'static Setting) -> Option<&str> {
        match source {
            Source::DynamicTopic | Source::DynamicGroup | Source::DynamicSubscription => None,
            Source::DynamicBroker => self.own.get(row.name).map(String::as_str),
            Source::DynamicDefaultBroker => self.cluster.get(row.name).map(String::as_str),
            Source::StaticBroker => self.fixed.iter().rev().find_map(|layer| layer.get(row.name)).map(String::as_str),
            Source::Default => row.default,
        }
    }
}

/// Returns a broker setting and its synonyms, each with the factor that converts its numbers to the
/// setting's units.
pub(crate) fn chain(row: &'static Setting) -> Vec<(&'static Setting, i64)> {
    let find = |&(name, factor): &(&str, i64)| (registry::broker(name).expect("synonyms are rows"), factor);
    std::iter::once((row, 1)).chain(row.synonyms.iter().map(find)).collect()
}

/// Converts a number to finer units. Negative numbers mean "none" or "for ever" in every unit and
/// stay unchanged.
fn scaled(text: &str, factor: i64) -> String {
    match text.parse::<i64>() {
        Ok(number) if factor != 1 && number >= 0 => number.saturating_mul(factor).to_string(),
        _ => text.to_owned(),
    }
}
