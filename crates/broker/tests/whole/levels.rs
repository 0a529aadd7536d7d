//! The format level: what it prevents, and how it is raised. An earlier release is this code with
//! a lower level as its highest.

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientConfig};
use ailurus_record::Codec;
use ailurus_rt::sim::{DiskFaults, MachineConfig};
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;

use super::compression::send_all;
use super::features::{DOWNGRADE, UPGRADE, level, update};
use super::harness::{CLIENT, Harness, host};
use super::*;

const FIRST: FormatLevel = FormatLevel::FIRST;
const SECOND: FormatLevel = FormatLevel::SECOND;
/// The highest level of each earlier release, with the version of its data directory.
const EARLIER: [(FormatLevel, u32); 2] = [(FIRST, 5), (SECOND, 6)];
const NEW: FormatLevel = FormatLevel::NEWEST;
const COMMAND: &str = "`ailurus cluster upgrade finalize`";

fn client(host: &str) -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("{host}:{PORT}")], ..ClientConfig::default() })
}

/// Tries everything that needs the second level. Returns the message of each refusal.
async fn try_second_level(broker: Broker) -> Vec<Option<String>> {
    let (client, mut refusals) = (client("localhost"), Vec::new());
    for (resource, name, value) in [
        (Resource::Topic("t".into()), "max.decompressed.message.bytes", "2000000"),
        (Resource::Brokers, "max.decompressed.message.bytes", "2000000"),
        (Resource::Brokers, "log.message.timestamp.difference.max.ms", "2000000"),
    ] {
        let altered = client.alter_configs(&resource, &[ConfigUpdate::Set(name.into(), value.into())], false).await;
        refusals.push(altered.err().map(|error| error.to_string()));
    }
    let config =
        AlterableConfig { name: "match".into(), value: Some(r"client_id=\p{Lu}".into()), ..Default::default() };
    let resources = vec![AlterConfigsResource { resource_type: 16, resource_name: "s".into(), configs: vec![config] }];
    let subscribed = broker.call(1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await;
    refusals.push(subscribed.responses[0].error_message.as_ref().map(ToString::to_string));
    let configs = [("max.decompressed.message.bytes".into(), "5".into())].into();
    let created = broker.cluster.local().check_create(&[NewTopic { name: "u".into(), configs, ..NewTopic::default() }]);
    refusals.push(created[0].as_ref().err().map(|refusal| format!("{refusal:?}")));
    let lowered = broker.call(2, &update(&[("share.version", 0, DOWNGRADE)])).await;
    refusals.push(lowered.error_message.map(|message| message.to_string()));
    let heartbeat = ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_regex: Some(r"\pL".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let joined = loop {
        broker.call(3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await;
        match broker.call(1, &heartbeat).await {
            answer if answer.error_code.is_retriable() => rt::sleep(Duration::from_millis(50)).await,
            answer => break answer,
        }
    };
    refusals.push(joined.error_code.is_error().then(|| joined.error_message.unwrap().to_string()));
    refusals
}

#[test]
fn the_second_level_is_refused_with_the_command_until_it_is_finalized() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    let start = async |settings: &[(&str, &str)], level| Broker::try_start("localhost", settings, None, level).await;
    sim.run(async move || start(&[], FIRST).await.unwrap().create("t", 1, &[]).await).finished();
    sim.crash();
    let refusal = sim.run(async move || start(&[("max.name.bytes", "256")], NEW).await.err()).finished().unwrap();
    assert!(refusal.message().contains(COMMAND), "{refusal:?}");
    sim.crash();
    sim.run(async move || {
        let broker = start(&[], NEW).await.unwrap();
        let mut batch = BatchBuilder::new().codec(Codec::Zstd);
        let megabyte = vec![0; 1 << 20];
        (0..256).for_each(|_| _ = batch.push(rt::unix_ms(), None, Some(&megabyte), &[]));
        let batch = batch.build();
        for is_finalized in [false, true] {
            if is_finalized {
                let finalized = broker.call(2, &update(&[("ailurus.version", 2, UPGRADE)])).await;
                assert_eq!(finalized.error_code, ErrorCode::None);
            }
            assert_eq!(level(broker, "ailurus.version").await.0, if is_finalized { 2 } else { 1 });
            let described = client("localhost").describe_configs(&Resource::Topic("t".into()), false).await.unwrap();
            assert_eq!(described.iter().any(|it| it.name == "max.decompressed.message.bytes"), is_finalized);
            let sent = send_all(broker, 9, vec![batch.clone()]).await.remove(0).error_message.map(|it| it.to_string());
            for refusal in try_second_level(broker).await.into_iter().chain([sent]) {
                assert_eq!(
                    refusal.as_ref().map(|it| it.contains(COMMAND)),
                    (!is_finalized).then_some(true),
                    "{refusal:?}"
                );
            }
        }
    })
    .finished();
}

#[test]
fn the_third_level_is_refused_with_the_command_until_it_is_finalized() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    let start = async |level| Broker::try_start("localhost", &[], None, level).await.unwrap();
    sim.run(async move || start(SECOND).await.create("t", 1, &[]).await).finished();
    sim.crash();
    sim.run(async move || {
        let (broker, client) = (start(NEW).await, client("localhost"));
        assert_eq!(try_second_level(broker).await.into_iter().flatten().next(), None);
        for is_finalized in [false, true] {
            if is_finalized {
                client.finalize_upgrade(3, false).await.unwrap();
            }
            for (resource, name) in [
                (Resource::Topic("t".into()), "remote.delete.delay.ms"),
                (Resource::Brokers, "log.remote.delete.delay.ms"),
            ] {
                let altered =
                    client.alter_configs(&resource, &[ConfigUpdate::Set(name.into(), "5".into())], false).await;
                let names_command = altered.err().map(|error| error.to_string().contains(COMMAND));
                assert_eq!(names_command, (!is_finalized).then_some(true), "{name}");
            }
        }
    })
    .finished();
}

/// Three brokers whose releases a test changes. A broker ends only if its start fails.
type Fleet = Harness<(), StartError>;

impl Fleet {
    /// Founds a cluster with these releases.
    fn found(levels: [FormatLevel; 3]) -> Fleet {
        let mut fleet = Fleet::with_machines(1, 3, &MachineConfig { shards: 1, ..Default::default() });
        (1..).zip(levels).for_each(|(id, level)| fleet.begin(id, level));
        (1..=3).for_each(|id| fleet.until_started(id).unwrap());
        fleet
    }

    fn begin(&mut self, id: i32, level: FormatLevel) {
        self.start_server(&host(id), async move |control| {
            let peering = Some(trio::peering(id, &[1, 2, 3]));
            if let Err(error) = Broker::try_start(&host(id), &[("node.id", &id.to_string())], peering, level).await {
                return error;
            }
            control.offer(());
            std::future::pending().await
        });
    }

    fn until_started(&mut self, id: i32) -> Result<(), StartError> {
        let started = self.until_serving(&[id], Duration::from_secs(60));
        self.world.run_for(Duration::from_secs(1));
        started
    }

    fn kill(&mut self, id: i32) {
        self.world.kill(self.machine(&host(id)));
        self.world.run_for(Duration::from_secs(4));
    }

    fn restart(&mut self, id: i32, level: FormatLevel) -> Result<(), StartError> {
        self.world.kill(self.machine(&host(id)));
        self.begin(id, level);
        self.until_started(id)
    }

    /// Runs `ask` with a client of broker 1.
    fn ask<T: 'static>(&mut self, ask: impl AsyncFnOnce(Client) -> T + 'static) -> T {
        self.run(CLIENT, Duration::from_secs(90), async move { ask(client("b1")).await })
    }

    fn finalize(&mut self) -> Result<(), String> {
        self.ask(async |client| client.finalize_upgrade(3, false).await.map_err(|error| error.to_string()))
    }

    /// Returns the level, and the highest level of each broker.
    fn levels(&mut self) -> (i16, Vec<i16>) {
        let status = self.ask(async |client| client.describe_upgrade().await.unwrap().unwrap());
        (status.level, status.brokers.iter().map(|broker| broker.max_level).collect())
    }

    /// Returns the version of each data directory.
    fn versions(&mut self) -> [u32; 3] {
        [1, 2, 3].map(|id| self.directory_version(id))
    }
}

#[test]
fn a_new_cluster_begins_at_the_highest_level_of_all_founders() {
    for (levels, level, version) in [
        ([NEW; 3], 3, 7),
        ([NEW, NEW, FIRST], 1, 5),
        ([NEW, FIRST, NEW], 1, 5),
        ([NEW, SECOND, NEW], 2, 6),
        ([NEW, SECOND, FIRST], 1, 5),
    ] {
        let mut fleet = Fleet::found(levels);
        assert_eq!((fleet.levels().0, fleet.versions()), (level, [version; 3]), "{levels:?}");
    }
}

/// Returns a cluster at the level `old`, whose brokers all run the new release.
fn upgraded_from(old: FormatLevel) -> Fleet {
    let mut fleet = Fleet::found([old; 3]);
    (1..=3).for_each(|id| fleet.restart(id, NEW).unwrap());
    fleet
}

#[test]
fn a_broker_that_has_gone_back_prevents_finalizing_although_it_is_stopped() {
    for ((old, version), supported) in EARLIER.into_iter().zip(["only level 1", "the levels 1 to 2"]) {
        let (mut fleet, level) = (upgraded_from(old), old.0 as i16);
        assert_eq!((fleet.levels(), fleet.versions()), ((level, vec![3, 3, 3]), [version; 3]));
        fleet.restart(3, old).unwrap();
        fleet.kill(3);
        let refusal = fleet.finalize().unwrap_err();
        assert!(refusal.contains("broker 3 last started with release") && refusal.contains(supported), "{refusal}");
        assert_eq!((fleet.levels(), fleet.versions()), ((level, vec![3, 3, level]), [version; 3]));
    }
}

#[test]
fn the_previous_release_is_refused_after_finalizing() {
    for (old, version) in EARLIER {
        let mut fleet = upgraded_from(old);
        fleet.kill(3);
        fleet.finalize().unwrap();
        assert_eq!(fleet.versions(), [7, 7, version]);
        assert!(fleet.restart(3, old).unwrap_err().message().contains("the cluster is at format level 3"));
        fleet.restart(3, NEW).unwrap();
        assert_eq!(fleet.versions(), [7; 3]);
        assert_eq!(fleet.restart(3, old).unwrap_err().reason(), rt::Fatal::DataDirVersion);
        fleet.world.crash(fleet.machine("b3"));
        fleet.world.replace_disk(fleet.machine("b3"));
        assert!(fleet.restart(3, old).unwrap_err().message().contains("the cluster is at format level 3"));
        assert_eq!(fleet.levels(), (3, vec![3, 3, 3]), "the empty directory was not admitted");
    }
}

#[test]
fn the_previous_release_does_not_help_a_starting_broker_to_a_majority() {
    for (old, _) in EARLIER {
        let mut fleet = upgraded_from(old);
        fleet.kill(3);
        fleet.finalize().unwrap();
        (1..=2).for_each(|id| fleet.kill(id));
        fleet.begin(3, old);
        fleet.begin(1, NEW);
        fleet.world.run_for(Duration::from_secs(20));
        for server in [&fleet.servers["b3"], &fleet.servers["b1"]] {
            assert!(server.is_running() && server.service().is_none(), "both wait for a controller");
        }
        fleet.restart(2, NEW).unwrap();
        assert_eq!([3, 1].map(|id| fleet.until_started(id).is_ok()), [false, true]);
    }
}

#[test]
fn the_way_back_opens_again_after_finalizing_has_failed() {
    for (old, version) in EARLIER {
        let mut fleet = upgraded_from(old);
        let controller = fleet.ask(async |client| client.describe_health(None).await.unwrap().unwrap().controller_id);
        // The controller prepares its own directory last.
        let machine = fleet.machine(&host(controller));
        fleet.world.disk(machine).set_faults(DiskFaults { space: Some(0), ..DiskFaults::default() });
        assert!(fleet.finalize().unwrap_err().contains("has not prepared its data directory"));
        assert_eq!(fleet.versions(), [1, 2, 3].map(|id| if id == controller { version } else { 7 }));
        fleet.world.disk(machine).set_faults(DiskFaults::default());
        fleet.restart(controller % 3 + 1, NEW).unwrap();
        assert_eq!(fleet.versions().iter().filter(|version| **version == 7).count(), 1, "a start undoes it");
        fleet.world.run_for(Duration::from_secs(21));
        assert_eq!((fleet.levels().0, fleet.versions()), (old.0 as i16, [version; 3]));
    }
}
