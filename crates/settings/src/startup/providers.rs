//! Finds the declarations of config providers in all sources, and resolves references for a start.
//!
//! A provider of one source serves the references of all others, so the declarations are read
//! before any setting is applied. Mistakes of syntax are left to the later steps. A running broker
//! has no providers.

use std::sync::Arc;

use crate::files::providers::{ConfigProviders, ProviderHost, conceal, is_declaration};
use crate::{BrokerSettings, Layer, StartupError, Texts, parse_properties};

/// The settings `config.providers*` of a start. Later additions take precedence.
#[derive(Default)]
pub struct ProviderDeclarations {
    settings: Texts,
}

impl ProviderDeclarations {
    /// Adds the declarations in a configuration file of Apache Kafka.
    pub fn add_properties(&mut self, bytes: &[u8]) {
        for property in parse_properties("", bytes).into_iter().flatten() {
            self.add(&property.name, &property.value);
        }
    }

    /// Adds the declarations in arguments of `--set`.
    pub fn add_pairs(&mut self, pairs: &[String]) {
        pairs.iter().filter_map(|pair| pair.split_once('=')).for_each(|(name, value)| self.add(name.trim(), value));
    }

    pub(super) fn add(&mut self, name: &str, value: &str) {
        if is_declaration(name) {
            self.settings.insert(name.to_owned(), value.trim().to_owned());
        }
    }
}

impl BrokerSettings {
    /// Calls `load`, and resolves the references in the settings that it applies.
    ///
    /// # Errors
    /// A declaration is wrong. The inner result is that of `load`.
    pub fn with_providers<T>(
        &mut self,
        declarations: &ProviderDeclarations,
        host: Box<dyn ProviderHost>,
        load: impl FnOnce(&mut BrokerSettings) -> T,
    ) -> Result<T, StartupError> {
        let providers = ConfigProviders::new(&declarations.settings, host);
        providers.check().map_err(|message| StartupError::Syntax { message, hint: "" })?;
        self.providers = Some(Arc::new(providers));
        let loaded = load(self);
        self.providers = None;
        Ok(loaded)
    }

    /// Returns `message` without the values that come from config providers.
    pub fn conceal(&self, message: &str) -> String {
        let provided = |layer| self.layer(layer).iter().filter(move |(name, _)| self.is_provided_in(layer, name));
        conceal(message, Layer::WRITTEN.into_iter().flat_map(provided).map(|(_, value)| &value[..]))
    }

    /// Returns the value of the setting `name` with its references replaced, if it has any.
    pub(super) fn resolve(&self, name: &str, value: &str) -> Result<Option<String>, StartupError> {
        let Some(providers) = &self.providers else { return Ok(None) };
        providers.resolve(value).map_err(|why| StartupError::unsupported(name, &why))
    }

    /// Accepts a declaration, which [`ProviderDeclarations`] has read already.
    pub(super) fn note_declaration(&mut self, name: &str, value: &str) -> Result<(), StartupError> {
        match &self.providers {
            _ if value.is_empty() => {}
            Some(providers) if providers.reads(name) => {}
            Some(_) => self.remarks.push(format!(
                "{} has no effect, because config.providers does not list this provider",
                name.escape_default()
            )),
            None => return Err(StartupError::unsupported(name, "an embedded broker has no config providers")),
        }
        Ok(())
    }
}
