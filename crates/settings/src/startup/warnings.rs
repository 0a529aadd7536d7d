//! The warnings of a start: settings that have no effect, or another one than they seem to have.
//! No warning contains a value, because values may be secrets.

use std::collections::BTreeMap;

use crate::effect::sentence;
use crate::resources::overrides::{Override, row_of};
use crate::table::BrokerConfig;
use crate::table::broker::BROKER;
use crate::{BrokerSettings, Layer, ListenerSetting, NoEffect, Valid, registry};

impl BrokerSettings {
    /// Returns the warnings about the file, the environment and the flags. Settings that have no
    /// effect for the same reason share a warning.
    pub fn warnings(&self) -> Vec<String> {
        let config = self.config();
        let written: BTreeMap<&String, &String> = Layer::WRITTEN.into_iter().flat_map(|it| self.layer(it)).collect();
        let mut by_reason: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        // The roles tell which entry of Kafka's quorum is this node.
        let is_for_quorum = |name: &str| name == "process.roles" && self.has_kafka_quorum();
        for (name, value) in written.iter().filter(|(name, _)| !is_for_quorum(name)) {
            let reason = NoEffect::of_broker(name).map(|it| it.reason).or_else(|| unused(&config, name, value));
            let reason = reason.or_else(|| self.unused_for_kerberos(&config, name));
            if let Some(reason) = reason.map(str::to_owned).or_else(|| self.outranked(name)) {
                by_reason.entry(reason).or_default().push(name);
            }
        }
        for name in self.foreign.keys() {
            by_reason.entry("Only Apache Kafka has such settings".to_owned()).or_default().push(name);
        }
        let without_effect = by_reason.iter().map(|(reason, names)| sentence(names, reason));
        let doubts = written
            .iter()
            .filter_map(|(name, value)| doubt(name, value).map(|doubt| format!("{} {doubt}", name.escape_default())));
        without_effect.chain(doubts).chain(self.remarks.iter().cloned()).collect()
    }

    /// Returns why a setting of Kerberos has no effect. Kafka enables GSSAPI by default.
    fn unused_for_kerberos(&self, config: &BrokerConfig, name: &str) -> Option<&'static str> {
        if !name.contains("sasl.kerberos.") && !name.contains(".gssapi.") {
            return None;
        }
        let (listeners, of_one) = (config.client_listeners().ok()?, Override::parse(name));
        let uses =
            |listener: &str| of_one.as_ref().is_none_or(|it| it.concerns(listener)) && self.offers_kerberos(listener);
        let is_for_mirrors = name == "sasl.kerberos.config" && !config.mirror_kerberos_allowed_files.is_empty();
        let is_used = is_for_mirrors || listeners.iter().any(|it| uses(&it.endpoint.listener));
        (!is_used).then_some("No listener in question has GSSAPI in sasl.enabled.mechanisms")
    }

    /// Returns why a setting loses against another name for it, although no later layer overrides
    /// it.
    fn outranked(&self, name: &str) -> Option<String> {
        let last = |name: &str| Layer::WRITTEN.into_iter().rfind(|layer| self.layer(*layer).contains_key(name));
        // An alias also lists the setting for which it stands, which takes precedence.
        let is_alias = |name: &str| BROKER.iter().any(|row| row.synonyms.iter().any(|(alias, _)| *alias == name));
        let stronger = registry::broker_settings().filter(|row| !is_alias(row.name)).find(|row| {
            row.synonyms.iter().any(|(weaker, _)| *weaker == name)
                && last(row.name).is_some_and(|layer| Some(layer) <= last(name))
                && self.chosen(row.name) != self.chosen(name)
        })?;
        Some(format!("It applies only if {} is not set", stronger.name))
    }
}

/// Returns why a setting has no effect with the other settings of this broker.
fn unused(config: &BrokerConfig, name: &str, value: &str) -> Option<&'static str> {
    let row = row_of(name).filter(|row| !value.is_empty() && row.default != Some(value))?;
    let (listeners, of_one) = (config.client_listeners().ok()?, Override::parse(name));
    let applies = |listener: &str| of_one.as_ref().is_none_or(|it| it.concerns(listener));
    let any = |part| {
        listeners.iter().any(|it: &ListenerSetting| it.protocol.contains(part) && applies(&it.endpoint.listener))
    };
    let is_for_brokers = of_one.is_none() && config.cluster_ssl_mode != "off" && row.name != "ssl.client.auth";
    let has_tls = any("SSL") || config.http_listeners_with_tls().any(applies) || is_for_brokers;
    let begins = |prefixes: &[&str]| prefixes.iter().any(|prefix| row.name.starts_with(prefix));
    let names_operators = row.name == "super.users" && config.audit_enable && config.audit_operators.is_none();
    let is_unchecked = config.authorizer_class_name.is_empty() && !names_operators;
    let cases = [
        (begins(&["ssl."]) && !has_tls, "No listener in question has the protocol SSL or SASL_SSL"),
        (
            // The first user also serves for the admin listener, and krb5.conf for mirrors.
            begins(&["sasl.", "connections.max.reauth."])
                && !begins(&["sasl.bootstrap.", "sasl.kerberos.config"])
                && !any("SASL"),
            "No listener in question has the protocol SASL_PLAINTEXT or SASL_SSL",
        ),
        (
            begins(&["authorizer.", "super.users", "allow.everyone."]) && is_unchecked,
            "Without authorizer.class.name, every client has all rights",
        ),
        (
            begins(&["cluster.ssl."]) && config.cluster_ssl_mode == "off",
            "Without cluster.ssl.mode, brokers do not use TLS among themselves",
        ),
        // The retention also protects what other brokers have recorded.
        (
            begins(&["audit."]) && !begins(&["audit.retention."]) && !config.audit_enable,
            "Without audit.enable=true, nothing is recorded",
        ),
        (begins(&["telemetry."]) && !config.telemetry_enable, "Without telemetry.enable=true, clients send no metrics"),
    ];
    cases.into_iter().find_map(|(holds, reason)| holds.then_some(reason))
}

/// Returns why a valid value is probably not what its author meant, as the end of a sentence.
fn doubt(name: &str, value: &str) -> Option<&'static str> {
    let is_quoted =
        ['"', '\''].iter().any(|quote| value.len() > 1 && value.starts_with(*quote) && value.ends_with(*quote));
    let has_comma = value.split(',').skip(1).any(|part| part.trim_start().starts_with("User:"));
    Some(match row_of(name)? {
        _ if is_quoted => "has quotes around its value, and they are part of the value; only TOML removes them",
        row if row.valid == Valid::Principals && has_comma => {
            "has a comma before User:, which makes both one principal; separate principals with semicolons"
        }
        row if row.name == "sasl.bootstrap.user" && value.starts_with("User:") => {
            "begins with User:, which is part of the name; the principal of the user carl is User:carl"
        }
        _ => return None,
    })
}
