//! Simulated machines for up to four brokers and their clients. Broker N is on the machine `bN`.

use std::cell::RefMut;
use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_broker::{Broker, BrokerOptions};
use ailurus_cluster::tiering::TieringOptions;
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_rt::sim::disk::OpenMode;
use ailurus_rt::sim::{MachineConfig, MachineId, Outcome, ProcessHandle, SimDisk, SimStore, World, WorldConfig};
use ailurus_settings::{BrokerSettings, Layer};

use super::requests::SASL_PORT;
use crate::{DATA_DIR, PORT};

/// The limit of virtual time for each step of a test.
const STEP_TIME_MAX: Duration = Duration::from_secs(120);
const CLUSTER_PORT: u16 = 7000;

/// The settings that the data directories need: members stay in their groups without heartbeats,
/// and only clients that log in are subject to ACLs. Small journals save time.
const SETTINGS: &[(&str, &str)] = &[
    ("log.dirs", DATA_DIR),
    ("journal.file.bytes", "1048576"),
    ("group.consumer.max.session.timeout.ms", "1800000"),
    ("group.share.max.session.timeout.ms", "1800000"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

/// Further settings of a cluster with an object store. Sweeps are frequent and delete at once, so
/// that a wrong deletion shows.
const STORE_SETTINGS: &[(&str, &str)] = &[
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "1000"),
    ("remote.storage.sweep.interval.ms", "500"),
    ("log.remote.delete.delay.ms", "0"),
    ("offsets.topic.num.partitions", "1"),
];
const STORE_MEMORY_BYTES: u64 = 16 << 20;

/// Whether a broker has settings for a cluster.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Company {
    Alone,
    Cluster,
    /// One of three founders with an object store, whose program has this highest level.
    Tiered(FormatLevel),
}

pub(super) struct Machines {
    world: World,
    brokers: [MachineId; 4],
    client: MachineId,
    /// The running brokers, each with the sender that stops it.
    running: BTreeMap<usize, (oneshot::Sender<()>, ProcessHandle<()>)>,
}

impl Machines {
    /// Creates machines whose clocks show `unix_ms`.
    pub(super) fn at(unix_ms: i64) -> Machines {
        let mut world = World::new(1, WorldConfig::default());
        let [one, two, three, four, client] = ["b1", "b2", "b3", "b4", "client"]
            .map(|name| world.add_machine(MachineConfig { name: name.into(), ..MachineConfig::default() }));
        let mut machines = Machines { world, brokers: [one, two, three, four], client, running: BTreeMap::new() };
        let now_ms = machines.as_client(async { rt::unix_ms() });
        machines.shift_clocks(unix_ms - now_ms);
        machines
    }

    pub(super) fn shift_clocks(&mut self, ms: i64) {
        for machine in self.brokers.into_iter().chain([self.client]) {
            self.world.shift_clock(machine, ms);
        }
    }

    pub(super) fn store(&mut self) -> RefMut<'_, SimStore> {
        self.world.store()
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        self.world.run_for(time);
    }

    /// Runs `task` on the machine of the clients.
    pub(super) fn as_client<T: 'static>(&mut self, task: impl Future<Output = T> + 'static) -> T {
        let process = self.world.start(self.client, || task);
        self.finish(process)
    }

    /// Runs `task` on the machine of a stopped broker.
    pub(super) fn on_disk_of<T: 'static>(&mut self, broker: usize, task: impl Future<Output = T> + 'static) -> T {
        let process = self.world.start(self.brokers[broker - 1], || task);
        self.finish(process)
    }

    /// Waits until `condition` is true of the disk of a broker.
    pub(super) fn until_disk_of(&mut self, broker: usize, what: &str, condition: impl Fn(&SimDisk) -> bool) {
        let deadline = self.world.now() + STEP_TIME_MAX;
        while !condition(&self.world.disk(self.brokers[broker - 1])) {
            assert!(self.world.now() < deadline, "{what}");
            self.world.run_for(Duration::from_millis(100));
        }
    }

    /// Returns the version of a broker's data directory.
    pub(super) fn directory_version(&mut self, broker: usize) -> u32 {
        let (mut disk, mut text) = (self.world.disk(self.brokers[broker - 1]), [0; 16]);
        let file = disk.open(format!("{DATA_DIR}/ailurus.version"), OpenMode::default()).unwrap();
        let length = disk.read_at(file, 0, &mut text).unwrap();
        disk.close(file);
        str::from_utf8(&text[..length]).unwrap().trim().parse().unwrap()
    }

    /// Starts brokers at the same time, and waits until they serve.
    pub(super) fn start(&mut self, brokers: &[usize], company: Company) {
        let mut starting = Vec::new();
        for &id in brokers {
            let ((started, has_started), (stop, must_stop)) = (oneshot::channel(), oneshot::channel());
            let process = self.world.start(self.brokers[id - 1], move || async move {
                let broker = Broker::start(options(id, company)).await.unwrap();
                _ = started.send(());
                _ = must_stop.await;
                broker.stop().await;
            });
            self.running.insert(id, (stop, process));
            starting.push((id, has_started));
        }
        self.as_client(async move {
            for (id, has_started) in starting {
                assert!(has_started.await.is_ok(), "broker {id} has ended during its start");
            }
        });
    }

    /// Stops all brokers in an orderly way.
    pub(super) fn stop(&mut self) {
        let (stops, processes): (Vec<_>, Vec<_>) = std::mem::take(&mut self.running).into_values().unzip();
        drop(stops);
        processes.into_iter().for_each(|process| self.finish(process));
    }

    fn finish<T>(&mut self, process: ProcessHandle<T>) -> T {
        let deadline = self.world.now() + STEP_TIME_MAX;
        assert!(self.world.run_until(deadline, || !process.is_running()), "the step ends in time");
        let Some(Outcome::Finished(value)) = process.outcome() else { panic!("the process has failed") };
        value
    }
}

fn options(id: usize, company: Company) -> BrokerOptions {
    BrokerOptions::simulated(settings(id, company), move |options| {
        if let Company::Tiered(level_max) = company {
            options.tiering = Some(TieringOptions::new(rt::ObjectStore::simulated(), STORE_MEMORY_BYTES));
            options.release.levels = FormatLevel::FIRST..=level_max;
        }
    })
}

fn settings(id: usize, company: Company) -> BrokerSettings {
    let listeners = |host: &str| format!("PLAINTEXT://{host}:{PORT},SASL_PLAINTEXT://{host}:{SASL_PORT}");
    let mut own = vec![("listeners", listeners("")), ("advertised.listeners", listeners(&format!("b{id}")))];
    if company != Company::Alone {
        let founders = if company == Company::Cluster { 1 } else { 3 };
        let seeds: Vec<_> = (1..=founders).map(|id| format!("b{id}:{CLUSTER_PORT}")).collect();
        own.push(("node.id", id.to_string()));
        own.push(("cluster.listener", format!("b{id}:{CLUSTER_PORT}")));
        own.push(("cluster.seeds", seeds.join(",")));
    }
    if let Company::Tiered(_) = company {
        own.extend(STORE_SETTINGS.iter().map(|(name, value)| (*name, (*value).to_owned())));
    }
    let mut settings = BrokerSettings::default();
    for (name, value) in SETTINGS.iter().copied().chain(own.iter().map(|(name, value)| (*name, &value[..]))) {
        settings.set(Layer::Flags, name, value).unwrap();
    }
    settings
}
