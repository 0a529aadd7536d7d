//! The listeners that a broker's settings describe, and the rules that they must keep.

use crate::resources::overrides::{Override, fold};
use crate::table::BrokerConfig;
use crate::{BrokerSettings, Endpoint, Invalid};

/// Kafka's security protocols. A listener with such a name has this protocol, unless
/// `listener.security.protocol.map` says otherwise.
const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

const MAP: &str = "listener.security.protocol.map";

/// Maximum length of a listener's name. The name is stored with each address of each broker.
const NAME_BYTES_MAX: usize = 64;

/// A listener for clients, as the settings describe it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerSetting {
    /// The listener's name, and the address on which it listens.
    pub endpoint: Endpoint,
    /// `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` or `SASL_SSL`.
    pub protocol: &'static str,
    /// The listener's entry in `advertised.listeners`.
    pub advertised: Option<Endpoint>,
}

impl BrokerConfig {
    /// Returns the names of the HTTP listeners that are to use TLS.
    pub fn http_listeners_with_tls(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            ("admin", self.admin_tls_enable),
            ("registry", self.registry_tls_enable),
            ("proxy", self.proxy_tls_enable),
            ("iceberg", self.iceberg_tls_enable),
        ];
        all.into_iter().filter_map(|(name, has_tls)| has_tls.then_some(name))
    }

    /// Returns whether the HTTP listener with this name is to use TLS.
    pub fn http_has_tls(&self, listener: &str) -> bool {
        self.http_listeners_with_tls().any(|name| name == listener)
    }

    /// Returns the listeners for clients, in the order of `listeners`. There is at least one.
    ///
    /// # Errors
    /// The settings of the listeners contradict each other. [`BrokerSettings::check`] refuses such
    /// settings.
    pub fn client_listeners(&self) -> Result<Vec<ListenerSetting>, Invalid> {
        check_names("listeners", &self.listeners)?;
        check_names("advertised.listeners", &self.advertised_listeners)?;
        if let Some(stranger) = self.advertised_listeners.iter().find(|it| !self.has_listener(&it.listener)) {
            return Err(self.no_such_listener("advertised.listeners", &stranger.listener));
        }
        let mut listeners: Vec<ListenerSetting> = Vec::new();
        for endpoint in self.listeners.iter().filter(|it| !self.is_for_controller(&it.listener)) {
            if let Some(other) = listeners.iter().find(|other| share_an_address(&other.endpoint, endpoint)) {
                let (one, other, port) = (&other.endpoint.listener, &endpoint.listener, endpoint.port);
                return Err(invalid("listeners", format!("has port {port} for both {one} and {other}")));
            }
            listeners.push(ListenerSetting {
                endpoint: endpoint.clone(),
                protocol: self.protocol_of(&endpoint.listener)?,
                advertised: self.advertised_listeners.iter().find(|it| it.listener == endpoint.listener).cloned(),
            });
        }
        if listeners.is_empty() {
            return Err(invalid("listeners", "has no listener for clients; add one like PLAINTEXT://:9092"));
        }
        Ok(listeners)
    }

    /// Returns the setting of Kafka that asks for encryption or authentication between brokers, if
    /// there is one.
    pub fn protection_between_brokers(&self) -> Option<&'static str> {
        let is_protected = |name: &String| self.protocol_of(name).is_ok_and(|protocol| protocol != "PLAINTEXT");
        [
            ("inter.broker.listener.name", self.inter_broker_listener_name.iter().any(is_protected)),
            ("controller.listener.names", self.controller_listener_names.iter().any(is_protected)),
            ("security.inter.broker.protocol", !self.security_inter_broker_protocol.eq_ignore_ascii_case("PLAINTEXT")),
        ]
        .into_iter()
        .find_map(|(setting, asks)| asks.then_some(setting))
    }

    fn has_listener(&self, name: &str) -> bool {
        self.listeners.iter().any(|it| it.listener.eq_ignore_ascii_case(name)) || self.is_for_controller(name)
    }

    fn is_for_controller(&self, name: &str) -> bool {
        self.controller_listener_names.iter().any(|controller| controller.eq_ignore_ascii_case(name))
    }

    fn protocol_of(&self, listener: &str) -> Result<&'static str, Invalid> {
        let mut mapped = None;
        for entry in &self.listener_security_protocol_map {
            let parsed = entry.split_once(':').and_then(|(name, text)| Some((name.trim(), protocol(text.trim())?)));
            let wrong = || format!("has `{entry}`: write NAME:PROTOCOL, with one of {}", PROTOCOLS.join(", "));
            let (name, protocol) = parsed.ok_or_else(|| invalid(MAP, wrong()))?;
            if name.eq_ignore_ascii_case(listener) && mapped.replace(protocol).is_some() {
                return Err(invalid(MAP, format!("has {name} twice")));
            }
        }
        let missing = || format!("has no protocol for the listener {listener}: add one like {listener}:SASL_SSL");
        mapped.or_else(|| protocol(listener)).ok_or_else(|| invalid(MAP, missing()))
    }

    fn no_such_listener(&self, setting: &str, name: &str) -> Invalid {
        let names: Vec<&str> = self.listeners.iter().map(|it| &it.listener[..]).collect();
        invalid(setting, format!("names the listener {name}, but `listeners` has only {}", names.join(", ")))
    }
}

/// Checks the listeners, and the settings that refer to them. An override for a listener that does
/// not exist is refused, because a typo would leave the real listener without its protection.
pub(crate) fn check(settings: &BrokerSettings, config: &BrokerConfig) -> Result<(), Invalid> {
    config.client_listeners()?;
    if let Some(name) = config.inter_broker_listener_name.as_ref().filter(|name| !config.has_listener(name)) {
        return Err(config.no_such_listener("inter.broker.listener.name", name));
    }
    let names = || config.listeners.iter().map(|it| &it.listener).chain(&config.controller_listener_names);
    let is_astray = |it: &Override<'_>| {
        !(names().any(|name| it.concerns(name)) || config.http_listeners_with_tls().any(|name| it.concerns(name)))
    };
    match settings.fixed_names().filter_map(Override::parse).find(is_astray) {
        Some(astray) => Err(config.no_such_listener(astray.name, &astray.scope.to_ascii_uppercase())),
        None => Ok(()),
    }
}

fn check_names(setting: &str, endpoints: &[Endpoint]) -> Result<(), Invalid> {
    for (place, Endpoint { listener: name, .. }) in endpoints.iter().enumerate() {
        if name.len() > NAME_BYTES_MAX || !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c)) {
            let rule = format!("a name has at most {NAME_BYTES_MAX} letters, digits, `_` and `-`");
            return Err(invalid(setting, format!("has a listener named `{name}`; {rule}")));
        }
        if endpoints[..place].iter().any(|earlier| fold(&earlier.listener) == fold(name)) {
            return Err(invalid(setting, format!("has two listeners named {name}; each needs its own name")));
        }
    }
    Ok(())
}

fn share_an_address(one: &Endpoint, other: &Endpoint) -> bool {
    one.port == other.port && one.port != 0 && (one.host == other.host || one.host.is_empty() || other.host.is_empty())
}

fn protocol(name: &str) -> Option<&'static str> {
    PROTOCOLS.into_iter().find(|protocol| protocol.eq_ignore_ascii_case(name))
}

fn invalid(name: &str, reason: impl Into<String>) -> Invalid {
    Invalid { name: name.to_owned(), reason: reason.into() }
}
