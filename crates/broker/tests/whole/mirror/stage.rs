//! A simulated world in which a test, on its own machine, starts and kills the brokers of several
//! clusters.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_broker::Broker;
use ailurus_cluster::Peering;
use ailurus_cluster::metadata::brokers::Address;
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{MachineConfig, Outcome, SimDisk, World};

use super::{Settings, until};
use crate::harness::{CLIENT, Harness, Remote};
use crate::{issuer, options, trio};

/// The settings of all brokers.
const COMMON: Settings = &[
    ("offsets.topic.num.partitions", "2"),
    ("transaction.state.log.num.partitions", "1"),
    ("log.retention.check.interval.ms", "500"),
];

/// The machines of one test.
pub(super) type MirrorStage = Remote<()>;

/// Runs `test` in a world without brokers.
pub(super) fn on_stage(test: impl AsyncFnOnce(MirrorStage) + 'static) {
    on_stage_for(Duration::from_secs(300), test);
}

/// Like [`on_stage`], with a limit of virtual time.
pub(super) fn on_stage_for(time_max: Duration, test: impl AsyncFnOnce(MirrorStage) + 'static) {
    let mut harness = Harness::<()>::new(1);
    harness.add_machine(CLIENT, MachineConfig { shards: 1, ..MachineConfig::default() });
    let deadline = harness.world.now() + time_max;
    harness.run_remote(deadline, test);
}

impl MirrorStage {
    /// Starts the brokers `ids` of a cluster of `size` brokers, and waits until they serve. Broker
    /// N of the cluster `old` is on the machine `oldN`.
    pub(super) async fn start(&self, cluster: &'static str, size: i32, ids: &[i32], settings: Settings) {
        let started = Rc::new(Cell::new(0));
        for &id in ids {
            let (host, started) = (format!("{cluster}{id}"), started.clone());
            self.change(move |harness| {
                harness.start_server(&host, async move |control| {
                    let broker = serve(cluster, size, id, settings).await;
                    started.update(|count| count + 1);
                    control.until_stop().await;
                    broker.stop().await;
                });
            });
        }
        until("the brokers start", async || started.get() == ids.len()).await;
    }

    /// Stops a broker in an orderly way, and waits for its end.
    pub(super) async fn stop(&self, cluster: &'static str, id: i32) {
        let host = format!("{cluster}{id}");
        let has_ended = async || {
            let (host, (sender, outcome)) = (host.clone(), oneshot::channel());
            self.change(move |harness| {
                harness.servers[&host].stop();
                _ = sender.send(harness.servers[&host].outcome());
            });
            outcome.await.unwrap().map(Outcome::finished).is_some()
        };
        until("the broker stops", has_ended).await;
    }

    /// Gives a machine without power an empty disk.
    pub(super) fn replace_disk(&self, cluster: &'static str, id: i32) {
        self.change_machine(format!("{cluster}{id}"), World::replace_disk);
    }

    /// Returns what the disk of a machine would have after a loss of power.
    pub(super) async fn back_up(&self, cluster: &'static str, id: i32) -> SimDisk {
        let found = Rc::new(RefCell::new(None));
        let sent = found.clone();
        self.change_machine(format!("{cluster}{id}"), move |world, machine| {
            _ = sent.replace(Some(world.disk(machine).clone()))
        });
        until("the disk is copied", async || found.borrow().is_some()).await;
        let mut disk = found.take().unwrap();
        disk.crash();
        disk
    }

    /// Gives a machine without power this disk.
    pub(super) fn put_back(&self, cluster: &'static str, id: i32, disk: SimDisk) {
        self.change_machine(format!("{cluster}{id}"), move |world, machine| *world.disk(machine) = disk);
    }

    /// Cuts the power of a broker's machine.
    pub(super) fn crash(&self, cluster: &'static str, id: i32) {
        self.change_machine(format!("{cluster}{id}"), World::crash);
    }
}

async fn serve(cluster: &str, size: i32, id: i32, settings: Settings) -> Broker {
    if settings.contains(&issuer::TRUSTED) {
        issuer::publish_keys().await;
    }
    let template = trio::peering(id, &[]);
    let address = |id: i32| Address { host: format!("{cluster}{id}"), port: template.advertised.port };
    let (advertised, seeds) = (address(id), (1..=size).map(address).collect());
    let (host, number, factor) = (advertised.host.clone(), id.to_string(), size.to_string());
    let settings = [&[("node.id", &*number), ("default.replication.factor", &*factor)], COMMON, settings].concat();
    let peering = (size > 1).then_some(Peering { advertised, seeds, ..template });
    Broker::start(issuer::attach(options(&host, &settings, peering, FormatLevel::NEWEST))).await.unwrap()
}
