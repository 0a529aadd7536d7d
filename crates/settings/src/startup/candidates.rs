//! Tells for each setting of a start which value applies, and where that value came from.

use std::collections::BTreeSet;

use crate::resources::broker::chain;
use crate::resources::overrides::row_of;
use crate::{BrokerSettings, Layer, registry};

/// A value that one place gives for a setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SettingCandidate {
    /// The layer. `None` for the built-in default.
    pub layer: Option<Layer>,
    /// The line, variable or flag, if that was recorded.
    pub place: Option<String>,
    /// The name by which the value was set. It may be a synonym of the setting.
    pub name: String,
    /// The value in the units of `name`. `None` if it is secret.
    pub value: Option<String>,
}

/// A setting with all values that were given for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StartupValue {
    /// The name of the setting.
    pub name: String,
    /// The values in the order of precedence, so the first one applies. It is not empty.
    pub candidates: Vec<SettingCandidate>,
}

impl BrokerSettings {
    /// Returns the settings that some layer sets, by name. `with_defaults` adds those that only
    /// have a default.
    pub fn startup_values(&self, with_defaults: bool) -> Vec<StartupValue> {
        let defaults = registry::broker_settings().filter(|row| with_defaults && row.default.is_some());
        let names: BTreeSet<&str> = self.fixed_names().chain(defaults.map(|row| row.name)).collect();
        names
            .into_iter()
            .map(|name| StartupValue { name: name.to_owned(), candidates: self.candidates_of(name) })
            .collect()
    }

    fn candidates_of(&self, name: &str) -> Vec<SettingCandidate> {
        let row = row_of(name).expect("the names are those of rows");
        let shown = |value: &str| (!row.is_sensitive()).then(|| value.to_owned());
        // An alias lists the setting for which it stands, but is shown with its own value.
        let synonyms = chain(row).into_iter().skip(1).map(|(row, _)| row.name).filter(|_| row.name == name);
        let mut candidates = Vec::new();
        for name in std::iter::once(name).chain(synonyms) {
            for layer in Layer::WRITTEN.into_iter().rev().chain([Layer::Profile]) {
                let Some(value) = self.layer(layer).get(name) else { continue };
                let place = self.place(layer, name).map(str::to_owned);
                candidates.push(SettingCandidate {
                    layer: Some(layer),
                    place,
                    name: name.to_owned(),
                    value: shown(value).filter(|_| !self.is_provided_in(layer, name)),
                });
            }
        }
        let default = row.default.filter(|_| candidates.is_empty());
        candidates.extend(default.map(|value| SettingCandidate {
            layer: None,
            place: None,
            name: name.to_owned(),
            value: shown(value),
        }));
        candidates
    }
}
