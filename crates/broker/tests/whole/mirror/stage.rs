//! A simulated world in which a test, on its own machine, starts and kills the brokers of several
//! clusters.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::Peering;
use ailurus_cluster::metadata::brokers::Address;
use ailurus_rt::sim::{MachineConfig, MachineId, Outcome, SimDisk, World, WorldConfig};

use super::{Settings, until};
use crate::{Broker, trio};

/// The host name of the machine on which the test runs.
pub(super) const TEST_HOST: &str = "client";

/// The settings of all brokers.
const COMMON: Settings = &[
    ("offsets.topic.num.partitions", "2"),
    ("transaction.state.log.num.partitions", "1"),
    ("log.retention.check.interval.ms", "500"),
];

type WorldChange = Box<dyn FnOnce(&mut World, &mut BTreeMap<String, MachineId>)>;

/// The machines of one test.
#[derive(Clone, Default)]
pub(super) struct MirrorStage {
    /// Made before the next step, because the world can only be changed from outside.
    changes: Rc<RefCell<Vec<WorldChange>>>,
}

/// Runs `test` in a world without brokers.
pub(super) fn on_stage(test: impl AsyncFnOnce(MirrorStage) + 'static) {
    let (mut world, stage) = (World::new(1, WorldConfig::default()), MirrorStage::default());
    let client = world.add_machine(MachineConfig { name: TEST_HOST.into(), shards: 1, ..MachineConfig::default() });
    let (changes, mut machines) = (stage.changes.clone(), BTreeMap::new());
    let (run, deadline) = (world.start(client, move || test(stage)), world.now() + Duration::from_secs(300));
    while run.is_running() {
        let needs_attention = || !run.is_running() || !changes.borrow().is_empty();
        assert!(world.run_until(deadline, needs_attention), "the test ends in time");
        changes.take().into_iter().for_each(|change| change(&mut world, &mut machines));
    }
    assert_eq!(run.outcome(), Some(Outcome::Finished(())));
}

impl MirrorStage {
    /// Starts the brokers `ids` of a cluster of `size` brokers, and waits until they serve. Broker
    /// N of the cluster `old` is on the machine `oldN`.
    pub(super) async fn start(&self, cluster: &'static str, size: i32, ids: &[i32], settings: Settings) {
        let started = Rc::new(Cell::new(0));
        for &id in ids {
            let (host, started) = (format!("{cluster}{id}"), started.clone());
            let main = async move || {
                serve(cluster, size, id, settings).await;
                started.update(|count| count + 1);
                std::future::pending::<()>().await;
            };
            self.changes.borrow_mut().push(Box::new(move |world, machines| {
                let add = |name: &String| world.add_machine(MachineConfig { name: name.clone(), ..Default::default() });
                let machine = *machines.entry(host).or_insert_with_key(add);
                world.start(machine, main);
            }));
        }
        until("the brokers start", async || started.get() == ids.len()).await;
    }

    /// Gives a machine without power an empty disk.
    pub(super) fn replace_disk(&self, cluster: &'static str, id: i32) {
        let host = format!("{cluster}{id}");
        self.changes.borrow_mut().push(Box::new(move |world, machines| world.replace_disk(machines[&host])));
    }

    /// Returns what the disk of a machine would have after a loss of power.
    pub(super) async fn back_up(&self, cluster: &'static str, id: i32) -> SimDisk {
        let (host, found) = (format!("{cluster}{id}"), Rc::new(RefCell::new(None)));
        let sent = found.clone();
        let copy: WorldChange =
            Box::new(move |world, machines| _ = sent.replace(Some(world.disk(machines[&host]).clone())));
        self.changes.borrow_mut().push(copy);
        until("the disk is copied", async || found.borrow().is_some()).await;
        let mut disk = found.take().unwrap();
        disk.crash();
        disk
    }

    /// Gives a machine without power this disk.
    pub(super) fn put_back(&self, cluster: &'static str, id: i32, disk: SimDisk) {
        let host = format!("{cluster}{id}");
        self.changes.borrow_mut().push(Box::new(move |world, machines| *world.disk(machines[&host]) = disk));
    }

    /// Cuts the power of a broker's machine.
    pub(super) fn crash(&self, cluster: &'static str, id: i32) {
        let crash: WorldChange = Box::new(move |world, machines| world.crash(machines[&format!("{cluster}{id}")]));
        self.changes.borrow_mut().push(crash);
    }
}

async fn serve(cluster: &str, size: i32, id: i32, settings: Settings) {
    let template = trio::peering(id, &[]);
    let address = |id: i32| Address { host: format!("{cluster}{id}"), port: template.advertised.port };
    let (advertised, seeds) = (address(id), (1..=size).map(address).collect());
    let (host, number, factor) = (advertised.host.clone(), id.to_string(), size.to_string());
    let settings = [&[("node.id", &*number), ("default.replication.factor", &*factor)], COMMON, settings].concat();
    Broker::start_as(&host, &settings, (size > 1).then_some(Peering { advertised, seeds, ..template })).await;
}
