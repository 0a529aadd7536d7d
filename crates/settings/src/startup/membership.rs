//! Recognizes the settings of a member of a Kafka cluster.
//!
//! Ailurus does not use Kafka's controllers or ZooKeeper. Each broker that started with such
//! settings would found a cluster of its own, and clients would write to and read from different
//! clusters.

use std::net::IpAddr;

use super::pair::{CONTROLLERS, VOTERS, ZOOKEEPER};
use crate::schema::setting::excerpt;
use crate::schema::value::list;
use crate::table::BrokerConfig;
use crate::{BrokerSettings, Endpoint, Layer};

impl BrokerSettings {
    /// Returns how the settings show that they are those of a member of a Kafka cluster, as a
    /// sentence. Returns `None` for those of a single broker, and if `cluster.seeds` names a
    /// cluster.
    pub fn kafka_membership(&self) -> Option<String> {
        let config = self.config();
        if !config.cluster_seeds.is_empty() {
            return None;
        }
        let given = |name: &str| self.foreign.get(name).filter(|value| !value.is_empty());
        let shown = |name: &str, value: &str| format!("{name}={}", excerpt(value).escape_default());
        if let Some(servers) = given(ZOOKEEPER).filter(|servers| !self.is_quick_start(&config, servers)) {
            return Some(format!("{} names the ZooKeeper of a Kafka cluster", shown(ZOOKEEPER, servers)));
        }
        let has_role = |roles: &str, role| list(roles).any(|it| it.eq_ignore_ascii_case(role));
        let is_partial = |roles: &&str| has_role(roles, "broker") != has_role(roles, "controller");
        if let Some(roles) = self.chosen("process.roles").filter(is_partial) {
            return Some(format!("{} is only one part of a Kafka cluster", shown("process.roles", roles)));
        }
        [VOTERS, CONTROLLERS].into_iter().find_map(|name| {
            let (nodes, replicas) = (given(name)?, config.default_replication_factor);
            if list(nodes).count() > 1 || !self.is_this_node(&config, nodes) {
                return Some(format!("{} names another node of a Kafka cluster", shown(name, nodes)));
            }
            (replicas > 1).then(|| format!("{name} and default.replication.factor={replicas} describe a Kafka cluster"))
        })
    }

    /// Returns whether these are the values of the file that Kafka 3 ships for a single broker. The
    /// other brokers of a cluster cannot have the same id, so they are refused.
    fn is_quick_start(&self, config: &BrokerConfig, zookeeper: &str) -> bool {
        let has_one_replica = config.offsets_topic_replication_factor == 1 && config.default_replication_factor == 1;
        let is_local = matches!(Endpoint::parse_all(zookeeper).as_deref(), Ok([one]) if is_loopback(&one.host));
        self.chosen("broker.id") == Some("0") && has_one_replica && is_local
    }

    /// Returns whether a controller, written as `ID@HOST:PORT` or `HOST:PORT`, is this node.
    pub(super) fn is_this_node(&self, config: &BrokerConfig, controller: &str) -> bool {
        // Flags may have replaced the id and the listeners to which the file refers.
        let all = |names: [&'static str; 2]| {
            Layer::WRITTEN.into_iter().flat_map(move |layer| names.map(|name| self.layer(layer).get(name))).flatten()
        };
        let address = match controller.split_once('@') {
            Some((id, _)) if config.node_id >= 0 => return all(["node.id", "broker.id"]).any(|own| own == id.trim()),
            Some((_, address)) => address,
            None => controller,
        };
        let Some(Endpoint { host, port, .. }) = Endpoint::parse_all(address).ok().and_then(|mut all| all.pop()) else {
            return false;
        };
        let own = all(["listeners", "advertised.listeners"]).flat_map(|text| Endpoint::parse_all(text));
        let own: Vec<Endpoint> = own.flatten().collect();
        let is_for_controller = |it: &&Endpoint| {
            config.controller_listener_names.iter().any(|name| name.eq_ignore_ascii_case(&it.listener))
        };
        let ports: Vec<u16> = own.iter().filter(is_for_controller).map(|it| it.port).collect();
        let is_own_host = is_loopback(&host) || own.iter().any(|it| it.host.eq_ignore_ascii_case(&host));
        is_own_host && (ports.is_empty() || ports.contains(&port))
    }
}

pub(super) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
