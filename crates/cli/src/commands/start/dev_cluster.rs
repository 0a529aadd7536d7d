//! `ailurus start --mode dev --brokers N`: runs a cluster on one machine, to try things out.
//!
//! Each broker is a child process with the command line of its parent, and with an id, ports and a
//! directory of its own. A broker that is killed is started again. No broker outlives the parent.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ailurus_kafka::listener::HttpListener;
use ailurus_rt as rt;
use ailurus_rt::net::PortReservation;
use ailurus_settings::Endpoint;
use rustix::process::{Pid, Signal, getppid, kill_process, set_parent_process_death_signal};
use serde_json::{Value, json};

use super::banner::http_url;
use crate::output::report::{Output, Section, render, tell};
use crate::version::RELEASE;
use ailurus_broker::BrokerOptions;
use ailurus_broker::listen::check_ranges;
use ailurus_broker::listen::default_port;
use ailurus_broker::listen::{PORT_WAIT, bind};
use ailurus_broker::{StartError, cannot_listen};

/// The interval at which the parent looks at its children.
const INTERVAL: Duration = Duration::from_millis(100);
/// The interval at which the parent looks at its children while they start or stop.
const SHORT_INTERVAL: Duration = Duration::from_millis(2);
/// Time for which a broker stays down, so that the cluster can be watched without it.
const RESTART_AFTER: Duration = Duration::from_secs(10);
/// The distance between the brokers' ports for the registry, and between those for the proxy. Their
/// usual ports are neighbours.
const HTTP_PORT_STEP: u16 = 10;

/// The addresses of one broker.
struct Ports {
    /// The address of the first listener for clients.
    kafka: SocketAddr,
    /// The names and addresses of all listeners for clients.
    listeners: Vec<(String, SocketAddr)>,
    cluster: SocketAddr,
    admin: Option<SocketAddr>,
    registry: Option<SocketAddr>,
    proxy: Option<SocketAddr>,
    iceberg: Option<SocketAddr>,
}

/// The process of one broker.
struct BrokerProcess {
    id: u16,
    ports: Ports,
    command: Command,
    child: Child,
    /// Set while the broker is down.
    restart_at: Option<rt::Instant>,
}

/// Makes this process stop when the process `parent` ends, even if that one is killed.
pub(crate) fn end_with(parent: i32) -> Result<(), StartError> {
    set_parent_process_death_signal(Some(Signal::TERM)).map_err(|error| system(error.into()))?;
    match Pid::as_raw(getppid()) == parent {
        true => Ok(()),
        false => Err(StartError::new(rt::Fatal::System, "the process that started this broker has ended")),
    }
}

/// Runs `count` brokers until a signal arrives or one of them fails. `announce` gets the banner.
pub(crate) async fn run(
    options: &BrokerOptions,
    count: u16,
    is_ephemeral: bool,
    output: Output,
    announce: &dyn Fn(String),
) -> Result<(), StartError> {
    let (all, _kept) = choose_ports(options, count).await?;
    let seeds = all.iter().map(|ports| ports.cluster.to_string()).collect::<Vec<_>>().join(",");
    let mut processes = Vec::new();
    for (id, ports) in (1..).zip(all) {
        let mut command = command(options, id, &ports, &seeds).map_err(system)?;
        processes.push(BrokerProcess { id, ports, child: command.spawn().map_err(system)?, command, restart_at: None });
    }
    let outcome = supervise(&mut processes, &|processes| announce(banner(processes, options, output))).await;
    // An orderly stop would only save data that is removed anyway.
    let signal = if is_ephemeral { Signal::KILL } else { Signal::TERM };
    for process in &mut processes {
        if process.child.try_wait().map_err(system)?.is_none() {
            kill_process(Pid::from_child(&process.child), signal).map_err(|error| system(error.into()))?;
        }
    }
    while processes.iter_mut().any(|process| matches!(process.child.try_wait(), Ok(None))) {
        rt::sleep(SHORT_INTERVAL).await;
    }
    outcome
}

fn system(error: io::Error) -> StartError {
    StartError::new(rt::Fatal::System, format!("cannot control the processes of the brokers: {error}"))
}

/// Returns free loopback addresses, with ports that count up from those in the settings. Port 0
/// stands for any port. The reservations keep other programs away, also while a broker is down.
async fn choose_ports(options: &BrokerOptions, count: u16) -> Result<(Vec<Ports>, Vec<PortReservation>), StartError> {
    let config = &options.config;
    let described = config.client_listeners().map_err(StartError::settings)?;
    let kafka = described[0].endpoint.port;
    let admin = port_of(HttpListener::Admin, &config.admin_listener)?;
    let for_applications = [
        (HttpListener::Registry, &config.registry_listener),
        (HttpListener::Proxy, &config.proxy_listener),
        (HttpListener::Iceberg, &config.iceberg_listener),
    ];
    let stride = if config.shard_direct { config.shards.max(config.shards_max.unwrap_or(0)) as u16 } else { 1 };
    check_ranges(&described, count * stride, "--brokers")?;
    let (mut all, mut book) = (Vec::new(), PortBook::default());
    for place in 0..count {
        let mut listeners = Vec::new();
        for Endpoint { listener, port, .. } in described.iter().map(|it| &it.endpoint) {
            listeners.push((listener.clone(), book.reserve(*port, place * stride, "--kafka-addr").await?));
        }
        all.push(Ports {
            kafka: listeners[0].1,
            listeners,
            cluster: book.reserve(default_port(kafka), place, "--kafka-addr").await?,
            admin: match admin {
                Some(first) => Some(book.reserve(first, place, "--admin-addr").await?),
                None => None,
            },
            registry: None,
            proxy: None,
            iceberg: None,
        });
    }
    for (place, ports) in (0..).zip(&mut all) {
        let addrs = [&mut ports.registry, &mut ports.proxy, &mut ports.iceberg];
        for (addr, (listener, text)) in addrs.into_iter().zip(for_applications) {
            let Some(first) = port_of(listener, text)? else { continue };
            let (name, step) = (listener.name(), place * HTTP_PORT_STEP);
            let is_default = options.settings.chosen(&format!("{name}.listener")).is_none();
            let must_move = is_default && first != 0 && !book.is_free(first + step).await;
            if must_move {
                tracing::warn!("the default port of {name}.listener is in use, so a free port is used");
            }
            *addr = Some(book.reserve(if must_move { 0 } else { first }, step, &format!("--{name}-addr")).await?);
        }
    }
    Ok((all, book.kept))
}

/// Returns the port of an HTTP listener that is on.
fn port_of(listener: HttpListener, address: &Option<String>) -> Result<Option<u16>, StartError> {
    let Some(text) = address else { return Ok(None) };
    let port = text.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.map(Some).ok_or_else(|| StartError::settings(format!("{}.listener: `{text}` has no port", listener.name())))
}

/// The loopback ports that were chosen so far.
#[derive(Default)]
struct PortBook {
    named: Vec<rt::Listener>,
    /// The ports that the system has chosen.
    kept: Vec<PortReservation>,
}

impl PortBook {
    /// Reserves the port `step` after `first`, or any port if `first` is 0.
    async fn reserve(&mut self, first: u16, step: u16, flag: &str) -> Result<SocketAddr, StartError> {
        if first == 0 {
            let port = PortReservation::on_loopback().map_err(system)?;
            let addr = port.addr();
            self.kept.push(port);
            return Ok(addr);
        }
        let port = first.checked_add(step);
        let port = port.ok_or_else(|| StartError::settings(format!("{flag}: too few ports follow {first}")))?;
        let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        self.named.push(bind(addr, PORT_WAIT).await.map_err(|error| cannot_listen(addr, &error, flag))?);
        Ok(addr)
    }

    async fn is_free(&self, port: u16) -> bool {
        let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        self.named.iter().all(|named| named.local_addr() != addr) && bind(addr, Duration::ZERO).await.is_ok()
    }
}

fn command(options: &BrokerOptions, id: u16, ports: &Ports, seeds: &str) -> io::Result<Command> {
    #[allow(clippy::disallowed_methods, reason = "the parent serves no clients, and is never simulated")]
    let mut command = Command::new(std::env::current_exe()?);
    command.args(std::env::args_os().skip(1)).args(["--parent", &std::process::id().to_string()]);
    let listeners: Vec<String> = ports.listeners.iter().map(|(name, addr)| format!("{name}://{addr}")).collect();
    let http = |name, addr: Option<SocketAddr>| format!("{name}={}", addr.map(|it| it.to_string()).unwrap_or_default());
    let settings = [
        format!("node.id={id}"),
        format!("log.dirs={}/broker-{id}", options.config.log_dirs.join(",")),
        format!("listeners={}", listeners.join(",")),
        "advertised.listeners=".to_owned(),
        http("admin.listener", ports.admin),
        http("registry.listener", ports.registry),
        http("proxy.listener", ports.proxy),
        http("iceberg.listener", ports.iceberg),
        format!("cluster.listener={}", ports.cluster),
        format!("cluster.seeds={seeds}"),
        format!("memory.bytes={}", options.memory.limit()),
        "shard.pin=false".to_owned(),
    ];
    command.args(settings.iter().flat_map(|setting| ["--set", setting]));
    // All brokers log to one terminal, where each event would appear several times.
    command.env("AILURUS_LOG", std::env::var_os("AILURUS_LOG").unwrap_or_else(|| "warn,ailurus_rpc=error".into()));
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    Ok(command)
}

async fn supervise(processes: &mut [BrokerProcess], announce: &dyn Fn(&[BrokerProcess])) -> Result<(), StartError> {
    let mut signal = std::pin::pin!(rt::shutdown_signal());
    let mut is_announced = false;
    while rt::timeout(if is_announced { INTERVAL } else { SHORT_INTERVAL }, signal.as_mut()).await.is_err() {
        processes.iter_mut().try_for_each(BrokerProcess::keep_running)?;
        if !is_announced && processes.iter().all(BrokerProcess::serves) {
            is_announced = true;
            announce(processes);
        }
    }
    Ok(())
}

impl BrokerProcess {
    /// Returns whether the broker has printed its banner, which is the last step of its start. The
    /// banner is all that it prints, so the pipe never fills.
    fn serves(&self) -> bool {
        self.child.stdout.as_ref().is_some_and(|pipe| rustix::io::ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0))
    }

    /// Starts the broker again some time after a signal has ended it.
    ///
    /// # Errors
    /// The broker has ended with an error of its own.
    fn keep_running(&mut self) -> Result<(), StartError> {
        let (id, Some(status)) = (self.id, self.child.try_wait().map_err(system)?) else { return Ok(()) };
        if status.code().is_some_and(|code| code != 0 && code != rt::Fatal::Killed as i32) {
            return Err(StartError::new(rt::Fatal::System, format!("broker {id} has failed ({status})")));
        }
        match self.restart_at {
            None => {
                self.restart_at = Some(rt::now() + RESTART_AFTER);
                tell(&format!("broker {id} has ended, and starts again in {} s", RESTART_AFTER.as_secs()));
            }
            Some(at) if rt::now() >= at => {
                (self.child, self.restart_at) = (self.command.spawn().map_err(system)?, None);
                tell(&format!("broker {id} starts again with pid {}", self.child.id()));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

fn banner(processes: &[BrokerProcess], options: &BrokerOptions, output: Output) -> String {
    let data_dir = options.config.log_dirs.join(",");
    let bootstrap = processes.iter().map(|process| process.ports.kafka.to_string()).collect::<Vec<_>>().join(",");
    if output.is_json() {
        let value = |BrokerProcess { id, ports, child, .. }: &BrokerProcess| {
            let listeners = ports.listeners.iter().map(|(name, addr)| json!({ "name": name, "address": addr }));
            let listeners: Value = listeners.collect();
            json!({
                "node": id, "pid": child.id(), "kafka": ports.kafka, "listeners": listeners, "admin": ports.admin,
                "registry": ports.registry, "proxy": ports.proxy, "iceberg": ports.iceberg,
            })
        };
        let brokers: Value = processes.iter().map(value).collect();
        let line = json!({ "kafka": bootstrap, "pid": std::process::id(), "data": data_dir, "brokers": brokers });
        return format!("{line}\n");
    }
    let row = |BrokerProcess { id, ports, child, .. }: &BrokerProcess| {
        let admin = ports.admin.map_or("off".to_owned(), |addr| format!("http://{addr}"));
        let kafka = match &ports.listeners[..] {
            [(name, addr)] if name == "PLAINTEXT" => addr.to_string(),
            all => all.iter().map(|(name, addr)| format!("{name}://{addr}")).collect::<Vec<_>>().join(" "),
        };
        vec![id.to_string(), child.id().to_string(), kafka, ports.cluster.to_string(), admin]
    };
    let console = processes[0].ports.admin.filter(|_| options.config.console_mode != "off");
    let console = console.map_or("off".to_owned(), |addr| format!("http://{addr}/console/"));
    let urls = |addr: fn(&Ports) -> Option<SocketAddr>, has_tls| {
        let all: Vec<_> = processes.iter().filter_map(|it| addr(&it.ports)).map(|it| http_url(it, has_tls)).collect();
        if all.is_empty() { "off".to_owned() } else { all.join(",") }
    };
    let headings = vec!["#BROKER", "#PID", "KAFKA", "CLUSTER", "ADMIN"];
    render(&[
        Section::line(format!("Ailurus {RELEASE} is running in dev mode, on loopback only")),
        Section::Table { headings, rows: processes.iter().map(row).collect() },
        Section::Facts(vec![
            ("data", format!("{data_dir}/broker-N; this cluster does not have the topics of a single broker")),
            ("connect", format!("export AILURUS_BOOTSTRAP={bootstrap}")),
            ("console", console),
            ("registry", urls(|ports| ports.registry, options.config.registry_tls_enable)),
            ("proxy", urls(|ports| ports.proxy, options.config.proxy_tls_enable)),
            ("iceberg", urls(|ports| ports.iceberg, options.config.iceberg_tls_enable)),
            ("break", format!("kill -9 {} (it returns after {} s)", processes[0].child.id(), RESTART_AFTER.as_secs())),
            ("stop", "Ctrl-C".to_owned()),
        ]),
    ])
}
