//! Turns the controller quorum of a Kafka cluster into the settings of an Ailurus cluster.
//!
//! The controllers become the seeds, and a node's controller listener becomes its port for other
//! brokers. So a file that works for Kafka needs no further port or host name.

use super::values::NamedValues;
use crate::resources::broker::QuorumSize;
use crate::schema::value::list;
use crate::startup::membership::is_loopback;
use crate::startup::pair::{CONTROLLERS, SettingSyntax, VOTERS, ZOOKEEPER};
use crate::table::BrokerConfig;
use crate::{BrokerSettings, Endpoint, Layer, StartupError};

/// The settings that this module reads.
pub(super) const READS: [&str; 3] = [VOTERS, CONTROLLERS, ZOOKEEPER];

/// A node without a controller listener meets other brokers this far below its first port, as a
/// broker without `cluster.listener` does.
const PORT_DISTANCE: u16 = 2000;

/// One entry of a quorum: `ID@HOST:PORT` or `HOST:PORT`.
struct QuorumEntry {
    id: Option<i32>,
    endpoint: Endpoint,
}

impl QuorumEntry {
    fn parse(text: &str) -> Result<QuorumEntry, String> {
        let (id, address) = text.split_once('@').map_or((None, text), |(id, address)| (Some(id.trim()), address));
        let wrong_id = |_| format!("`{}` has no id: write ID@HOST:PORT", text.escape_default());
        let endpoint = Endpoint::parse_all(address)?.pop().ok_or("an entry has no address")?;
        Ok(QuorumEntry { id: id.map(str::parse).transpose().map_err(wrong_id)?, endpoint })
    }
}

impl BrokerSettings {
    /// Returns whether Kafka's environment names a controller quorum.
    pub fn has_kafka_quorum(&self) -> bool {
        self.kafka_quorum.is_some()
    }

    /// Returns whether Kafka's environment describes a cluster whose data is on this node alone.
    /// No other broker can then restore it, so its first start need not wait for one.
    pub fn is_single_kafka_node(&self) -> bool {
        self.kafka_quorum == Some(QuorumSize::OnlyThisNode)
            && self.config().default_replication_factor <= 1
            && self.chosen("offsets.topic.replication.factor").is_none_or(|factor| factor == "1")
    }

    pub(super) fn adopt_quorum(&mut self, named: &NamedValues<'_>) -> Result<(), StartupError> {
        self.refuse_controller_only()?;
        let Some((variable, value)) = named.get(VOTERS).or(named.get(CONTROLLERS)) else {
            return named.get(ZOOKEEPER).map_or(Ok(()), |(variable, value)| self.adopt_zookeeper(variable, value));
        };
        if self.is_written("cluster.seeds") {
            self.remarks.push(format!("{variable} has no effect, because cluster.seeds is set"));
            return Ok(());
        }
        let controllers = list(value).map(QuorumEntry::parse).collect::<Result<Vec<_>, _>>();
        let controllers = controllers.map_err(|reason| StartupError::unsupported(variable, &reason))?;
        let config = self.config();
        let own = controllers.iter().find(|it| it.id == Some(config.node_id));
        let is_this_node = own.is_some() || self.is_controller() && self.is_this_node(&config, value);
        match &controllers[..] {
            [only] if is_this_node => self.adopt_as_only_controller(&config, &only.endpoint, variable),
            _ => {
                self.kafka_quorum = Some(QuorumSize::WithOthers);
                let seeds: Vec<String> =
                    controllers.iter().map(|it| address(&it.endpoint.host, it.endpoint.port)).collect();
                self.derive("cluster.seeds", &seeds.join(","), variable)?;
                self.open_cluster_port(&config, own.map(|it| &it.endpoint), variable)
            }
        }
    }

    fn is_controller(&self) -> bool {
        self.chosen("process.roles").is_none_or(|roles| list(roles).any(|role| role.eq_ignore_ascii_case("controller")))
    }

    fn refuse_controller_only(&self) -> Result<(), StartupError> {
        let Some(variable) = self.place(Layer::KafkaEnvironment, "process.roles") else { return Ok(()) };
        match self.chosen("process.roles").is_some_and(|roles| roles.trim().eq_ignore_ascii_case("controller")) {
            true => Err(StartupError::unsupported(
                variable,
                "every node of Ailurus is a broker; remove the nodes that are only controllers, and give the brokers \
                 the roles broker,controller, a controller listener, and their own addresses as the quorum",
            )),
            false => Ok(()),
        }
    }

    /// Other nodes may be brokers only, and join through this one. So the port is opened, unless
    /// it would be a way around the protection of the other listeners.
    fn adopt_as_only_controller(
        &mut self,
        config: &BrokerConfig,
        own: &Endpoint,
        variable: &str,
    ) -> Result<(), StartupError> {
        self.kafka_quorum = Some(QuorumSize::OnlyThisNode);
        let is_protected = config.protection_between_brokers().is_some()
            || !config.authorizer_class_name.is_empty()
            || ["SSL", "SASL"].iter().any(|part| !self.listeners_with(part).is_empty());
        if controller_listener(config).is_none() || is_protected && config.cluster_ssl_mode != "require" {
            return Ok(());
        }
        if is_loopback(&own.host) {
            self.derive("cluster.listener", &address(&own.host, own.port), variable)?;
        }
        self.open_cluster_port(config, Some(own), variable)
    }

    /// Derives the addresses for other brokers. `own` is this node's entry in the quorum.
    fn open_cluster_port(
        &mut self,
        config: &BrokerConfig,
        own: Option<&Endpoint>,
        variable: &str,
    ) -> Result<(), StartupError> {
        if self.is_written("cluster.listener") {
            return Ok(());
        }
        // `check` reports that there is no listener for clients.
        let Some(first) = config.client_listeners().unwrap_or_default().into_iter().next() else { return Ok(()) };
        let port = own.map_or(first.endpoint.port.saturating_sub(PORT_DISTANCE), |own| own.port);
        let without_controller = Endpoint { listener: String::new(), port, ..first.endpoint.clone() };
        let listen = controller_listener(config).unwrap_or(&without_controller);
        let host = if listen.host.is_empty() { "0.0.0.0" } else { &listen.host };
        self.derive("cluster.listener", &address(host, listen.port), variable)?;

        let advertised =
            |name: &str| config.advertised_listeners.iter().find(|it| it.listener.eq_ignore_ascii_case(name));
        let between_brokers = config.inter_broker_listener_name.as_ref().unwrap_or(&first.endpoint.listener);
        let guessed = advertised(between_brokers)
            .filter(|it| is_unspecified(host) && (!is_loopback(&it.host) || self.has_only_local_seeds()))
            .map(|it| Endpoint { port: listen.port, ..it.clone() });
        match own.or(advertised(&listen.listener)).or(guessed.as_ref()) {
            Some(Endpoint { host, port, .. }) if !is_unspecified(host) && *port != 0 => {
                self.derive("cluster.advertised.listener", &address(host, *port), variable)
            }
            _ => Ok(()),
        }
    }

    fn has_only_local_seeds(&self) -> bool {
        let seeds = Endpoint::parse_all(&self.config().cluster_seeds.join(",")).unwrap_or_default();
        seeds.iter().all(|seed| is_loopback(&seed.host))
    }

    /// Nothing in such an environment names the other brokers. A broker starts if it has one
    /// replica and an id that a first broker has: files count from 0 or from 1. Any other is
    /// refused by [`BrokerSettings::kafka_membership`].
    fn adopt_zookeeper(&mut self, variable: &str, value: &str) -> Result<(), StartupError> {
        let config = self.config();
        if config.offsets_topic_replication_factor == 1
            && config.default_replication_factor == 1
            && [-1, 0, 1].contains(&config.node_id)
        {
            self.remarks.push(format!(
                "{variable} has no effect: Ailurus needs no ZooKeeper, and finds no other brokers through it. For a \
                 cluster, set cluster.listener and cluster.seeds on each broker"
            ));
            return Ok(());
        }
        self.apply(SettingSyntax::KafkaEnvironment, ZOOKEEPER, value, variable)
    }
}

/// Returns the listener on which Kafka's controller would listen.
fn controller_listener(config: &BrokerConfig) -> Option<&Endpoint> {
    let name = config.controller_listener_names.first()?;
    config.listeners.iter().find(|it| it.listener.eq_ignore_ascii_case(name))
}

fn is_unspecified(host: &str) -> bool {
    ["", "0.0.0.0", "::"].contains(&host)
}

fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
