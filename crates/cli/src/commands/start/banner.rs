//! The text that a broker prints when it is ready.

use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ailurus_broker::listen::OPEN_PORT_ADVICE;
use ailurus_broker::memory::MemoryPlan;
use ailurus_broker::{Broker, BrokerOptions, Mode, SegmentFileAccess};
use ailurus_kafka::ClientListener;
use ailurus_rt::{self as rt, PinState};
use ailurus_security::SecurityProtocol;
use serde_json::json;

use crate::args::units::show_bytes;
use crate::version::{RELEASE, VERSION};

/// Number of memory parts shown on one line.
const PARTS_PER_LINE: usize = 4;

fn describe_files(files: SegmentFileAccess) -> &'static str {
    match files {
        SegmentFileAccess::Direct => "direct",
        SegmentFileAccess::BufferedByChoice => "buffered, because io.direct is false",
        SegmentFileAccess::BufferedByNeed => "buffered: the file system refuses O_DIRECT",
        SegmentFileAccess::Unknown => "unknown",
    }
}

/// Returns the URL at which a client on this machine reaches an HTTP listener.
pub(super) fn http_url(addr: SocketAddr, has_tls: bool) -> String {
    let host = if addr.ip().is_unspecified() { format!("localhost:{}", addr.port()) } else { addr.to_string() };
    format!("{}://{host}", if has_tls { "https" } else { "http" })
}

/// A listener for clients, as the banner shows it.
#[derive(Clone, Debug)]
pub(crate) struct ListenerLine {
    pub(crate) name: String,
    pub(crate) protocol: SecurityProtocol,
    pub(crate) address: String,
    pub(crate) advertised: String,
}

impl ListenerLine {
    fn json(&self) -> serde_json::Value {
        let ListenerLine { name, protocol, address, advertised } = self;
        json!({ "name": name, "protocol": protocol.name(), "address": address, "advertised": advertised })
    }

    /// Returns the text for people. The name of the default listener is left out if it `is_alone`.
    fn text(&self, is_alone: bool) -> String {
        let ListenerLine { name, protocol, address, advertised } = self;
        let text = match protocol.name() {
            "PLAINTEXT" if is_alone && name == "PLAINTEXT" => address.clone(),
            protocol if protocol == name => format!("{address} {name}"),
            protocol => format!("{address} {name} ({protocol})"),
        };
        if address == advertised { text } else { format!("{text}, advertised to clients as {advertised}") }
    }
}

/// The data shown in the banner.
#[derive(Clone, Debug)]
pub(crate) struct Banner {
    pub(crate) mode: Mode,
    pub(crate) program: String,
    /// The listeners for clients. There is at least one.
    pub(crate) listeners: Vec<ListenerLine>,
    /// In shard-direct mode, the node ids of the shards with the addresses that the first
    /// listener advertises.
    pub(crate) nodes: Vec<(i32, String)>,
    pub(crate) admin: Option<String>,
    pub(crate) admin_has_tls: bool,
    pub(crate) has_console: bool,
    /// The name of the registry's listener and of the proxy's, each with its address if it is on,
    /// and whether it has TLS.
    pub(crate) http: [(&'static str, Option<SocketAddr>, bool); 3],
    pub(crate) cluster: String,
    /// The address to which other brokers connect, if the port is open.
    pub(crate) cluster_addr: Option<String>,
    /// Whether only this machine can reach the cluster port.
    pub(crate) cluster_on_loopback: bool,
    pub(crate) cluster_requires_tls: bool,
    pub(crate) node: i32,
    pub(crate) shards: u16,
    pub(crate) pin_state: PinState,
    pub(crate) backend: String,
    pub(crate) files: SegmentFileAccess,
    pub(crate) memory: MemoryPlan,
    pub(crate) data_dir: String,
    pub(crate) started_in: Duration,
}

impl Banner {
    /// Returns the banner of a broker that has started with `options`.
    pub(crate) fn new(broker: &Broker, options: &BrokerOptions, started_in: Duration) -> Banner {
        let cluster = broker.cluster().local();
        let program = std::env::args_os().next().unwrap_or_else(|| "ailurus".into()).to_string_lossy().into_owned();
        let nodes = broker.kafka().nodes();
        let told: Vec<(i32, String)> = nodes.all(0).map(|(id, endpoint)| (id, endpoint.to_string())).collect();
        let line = |listener: &Arc<ClientListener>| ListenerLine {
            name: listener.name.clone(),
            protocol: listener.protocol,
            address: broker.kafka().local_addrs()[listener.index].to_string(),
            advertised: nodes.all(listener.index).take(1).map(|(_, endpoint)| endpoint.to_string()).collect(),
        };
        let address = cluster.state().broker(cluster.node()).and_then(|own| own.address.clone());
        Banner {
            cluster_addr: address.map(|address| address.to_string()),
            cluster_on_loopback: broker.cluster_ip().is_loopback(),
            cluster_requires_tls: options.config.cluster_ssl_mode == "require",
            mode: options.mode,
            program,
            listeners: broker.kafka().shards().local().listeners().iter().map(line).collect(),
            nodes: if nodes.is_direct() { told } else { Vec::new() },
            admin: broker.admin_addr().map(|addr| addr.to_string()),
            admin_has_tls: options.config.admin_tls_enable,
            has_console: options.config.console_mode != "off",
            http: [
                ("registry", broker.registry_addr(), options.config.registry_tls_enable),
                ("proxy", broker.proxy_addr(), options.config.proxy_tls_enable),
                ("iceberg", broker.iceberg_addr(), options.config.iceberg_tls_enable),
            ],
            cluster: cluster.cluster_id().to_owned(),
            node: cluster.node().0,
            shards: rt::active_shards(),
            pin_state: rt::pin_state(),
            backend: rt::backend().to_string(),
            files: broker.files(),
            memory: options.memory.clone(),
            data_dir: broker.data_dir().display().to_string(),
            started_in,
        }
    }

    /// Formats the banner as text for people, or as one line of JSON for scripts.
    pub(crate) fn text(&self, json: bool) -> String {
        if json { format!("{}\n", self.json()) } else { self.page() }
    }

    fn json(&self) -> serde_json::Value {
        let node = |(id, address): &(i32, String)| json!({ "id": id, "advertised": address });
        let nodes: Vec<serde_json::Value> = self.nodes.iter().map(node).collect();
        let listeners: Vec<serde_json::Value> = self.listeners.iter().map(ListenerLine::json).collect();
        let parts: serde_json::Map<String, serde_json::Value> =
            self.memory.parts().map(|(part, bytes)| (part.name().to_owned(), bytes.into())).collect();
        json!({
            "version": VERSION, "release": RELEASE, "mode": if self.mode == Mode::Dev { "dev" } else { "production" },
            "kafka": self.listeners[0].address, "advertised": self.listeners[0].advertised, "listeners": listeners,
            "nodes": nodes, "admin": self.admin, "registry": self.http[0].1, "proxy": self.http[1].1,
            "iceberg": self.http[2].1, "cluster": self.cluster,
            "node": self.node, "shards": self.shards, "io": self.backend, "files": describe_files(self.files), "memory": self.memory.limit(),
            "memory_parts": parts, "cluster_addr": self.cluster_addr, "pinned": self.pin_state.is_pinned(),
            "data": self.data_dir, "pid": std::process::id(), "started_in_ms": self.started_in.as_millis() as u64,
        })
    }

    fn page(&self) -> String {
        let mode = if self.mode == Mode::Dev { " in dev mode" } else { "" };
        let milliseconds = self.started_in.as_millis();
        let mut page = format!("Ailurus {RELEASE} is running{mode}, started in {milliseconds} ms\n\n");
        let mut line =
            |name: &str, value: &str| writeln!(page, "  {name:9} {value}").expect("writing to a string cannot fail");
        for listener in &self.listeners {
            line("kafka", &listener.text(self.listeners.len() == 1));
        }
        if !self.nodes.is_empty() {
            let nodes: Vec<String> = self.nodes.iter().map(|(id, address)| format!("{id} at {address}")).collect();
            line("direct", &format!("one node for each shard: {}", nodes.join(", ")));
        }
        let scheme = if self.admin_has_tls { "https" } else { "http" };
        match &self.admin {
            Some(admin) => line("admin", &format!("{scheme}://{admin}/metrics and /healthz")),
            None => line("admin", "off"),
        }
        if let Some(admin) = self.admin.as_ref().filter(|_| self.has_console) {
            line("console", &format!("{scheme}://{admin}/console/"));
        }
        for (name, addr, has_tls) in self.http {
            addr.inspect(|addr| line(name, &http_url(*addr, has_tls)));
        }
        line("cluster", &format!("{}, node {}", self.cluster, self.node));
        let protection = match (self.cluster_requires_tls, self.cluster_on_loopback) {
            (true, _) => "with TLS and their certificates",
            (false, true) => "not authenticated, loopback only",
            (false, false) => OPEN_PORT_ADVICE,
        };
        match &self.cluster_addr {
            Some(address) => line("peers", &format!("{address} for other brokers, {protection}")),
            None => line("peers", "off; set cluster.listener to add brokers"),
        }
        line("shards", &format!("{}, {}", self.shards, self.pin_state));
        line("I/O", &self.backend);
        line("files", describe_files(self.files));
        line("memory", &format!("at most {}:", show_bytes(self.memory.limit())));
        let parts: Vec<String> =
            self.memory.parts().map(|(part, bytes)| format!("{} {}", part.name(), show_bytes(bytes))).collect();
        for (number, some) in parts.chunks(PARTS_PER_LINE).enumerate() {
            let comma = if (number + 1) * PARTS_PER_LINE < parts.len() { "," } else { "" };
            line("", &format!("{}{comma}", some.join(", ")));
        }
        line("data", &self.data_dir);
        if let Some(warning) = self.exposure() {
            line("warning", &warning);
        }
        if self.mode == Mode::Dev {
            page.push_str(&self.invitation());
        }
        page
    }

    /// Returns a warning if a broker in dev mode is open to other machines. It advertises the
    /// loopback address, which suggests that it is not.
    pub(crate) fn exposure(&self) -> Option<String> {
        let open =
            self.listeners.iter().filter(|it| self.mode == Mode::Dev && it.protocol == SecurityProtocol::Plaintext);
        let open = open.filter_map(|it| it.address.parse::<SocketAddr>().ok()).find(|it| it.ip().is_unspecified())?;
        Some(format!(
            "listens on all addresses, so other machines can connect without authentication; \
             --kafka-addr 127.0.0.1:{} prevents this. In a container, publish the port only on 127.0.0.1 instead",
            open.port()
        ))
    }

    fn invitation(&self) -> String {
        let program = &self.program;
        let bootstrap = match &self
            .listeners
            .iter()
            .min_by_key(|it| it.protocol != SecurityProtocol::Plaintext)
            .expect("there is one")
            .advertised[..]
        {
            "127.0.0.1:9092" => String::new(),
            other => format!(" -b {other}"),
        };
        format!(
            "\n  produce   echo hello | {program} produce greetings{bootstrap}\n  \
               consume   {program} consume greetings{bootstrap}\n  \
               stop      Ctrl-C\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_broker::memory::Part;

    fn banner(mode: Mode, advertised: &str) -> Banner {
        Banner {
            mode,
            program: "ailurus".into(),
            listeners: vec![ListenerLine {
                name: "PLAINTEXT".into(),
                protocol: SecurityProtocol::Plaintext,
                address: "127.0.0.1:9092".into(),
                advertised: advertised.into(),
            }],
            nodes: Vec::new(),
            admin: Some("127.0.0.1:9644".into()),
            admin_has_tls: false,
            has_console: true,
            http: [("registry", "[::]:8081".parse().ok(), false), ("proxy", None, false), ("iceberg", None, false)],
            cluster: "abc".into(),
            cluster_addr: Some("127.0.0.1:7092".into()),
            cluster_on_loopback: true,
            cluster_requires_tls: false,
            node: 1,
            shards: 2,
            pin_state: PinState::OwnCpus,
            backend: "io_uring".into(),
            files: SegmentFileAccess::Direct,
            memory: MemoryPlan::new(224 << 20, 2, &Default::default()).unwrap(),
            data_dir: "/data".into(),
            started_in: Duration::from_millis(34),
        }
    }

    #[test]
    fn dev_mode_shows_the_next_commands() {
        let expected = format!(
            "\
Ailurus {RELEASE} is running in dev mode, started in 34 ms

  kafka     127.0.0.1:9092
  admin     http://127.0.0.1:9644/metrics and /healthz
  console   http://127.0.0.1:9644/console/
  registry  http://localhost:8081
  cluster   abc, node 1
  peers     127.0.0.1:7092 for other brokers, not authenticated, loopback only
  shards    2, pinned to CPUs unless other processes use them
  I/O       io_uring
  files     direct
  memory    at most 224.0 MiB:
  data      /data

  produce   echo hello | ailurus produce greetings
  consume   ailurus consume greetings
  stop      Ctrl-C
"
        );
        let page = banner(Mode::Dev, "127.0.0.1:9092").text(false);
        let (parts, others): (Vec<&str>, Vec<&str>) =
            page.split_inclusive('\n').partition(|line| line.starts_with("     "));
        assert_eq!(others.concat(), expected);
        for part in Part::all() {
            assert!(parts.iter().any(|line| line.contains(&format!("{} ", part.name()))), "{page}");
        }
    }

    #[test]
    fn another_address_is_named_and_used() {
        let page = banner(Mode::Dev, "10.0.0.7:9092").text(false);
        assert!(page.contains("kafka     127.0.0.1:9092, advertised to clients as 10.0.0.7:9092\n"), "{page}");
        assert!(page.contains("consume greetings -b 10.0.0.7:9092"), "{page}");
        let quiet = banner(Mode::Production, "127.0.0.1:9092").text(false);
        assert!(!quiet.contains("echo hello"), "{quiet}");
    }

    #[test]
    fn dev_mode_says_that_it_listens_on_all_addresses() {
        for (mode, address, warns) in
            [(Mode::Dev, "[::]:9092", true), (Mode::Dev, "0.0.0.0:9092", true), (Mode::Production, "[::]:9092", false)]
        {
            let mut banner = banner(mode, "127.0.0.1:9092");
            banner.listeners[0].address = address.into();
            assert_eq!(banner.text(false).contains("warning   listens on all addresses"), warns, "{address}");
            assert_eq!(banner.exposure().is_some_and(|text| text.contains("In a container, publish")), warns);
        }
    }

    #[test]
    fn the_banner_lists_the_nodes_of_shard_direct() {
        let nodes = vec![(1000, "127.0.0.1:9092".to_owned()), (1001, "127.0.0.1:9093".to_owned())];
        let page = Banner { nodes, ..banner(Mode::Production, "127.0.0.1:9092") }.text(false);
        let line = "  direct    one node for each shard: 1000 at 127.0.0.1:9092, 1001 at 127.0.0.1:9093\n";
        assert!(page.contains(line), "{page}");
    }

    #[test]
    fn json_is_one_line() {
        let line = banner(Mode::Dev, "127.0.0.1:9092").text(true);
        assert_eq!(line.matches('\n').count(), 1);
        let value: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!(value["kafka"], "127.0.0.1:9092");
    }
}
