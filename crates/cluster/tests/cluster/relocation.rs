//! A broker loses power at any moment of the relocation of a partition that takes records, or
//! stops while it gathers a backlog for one.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::{ClusterOptions, ClusterShard, node};
use ailurus_model::{Acks, Offset, PartitionId, ShardId};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, IsolationLevel};
use ailurus_record::{BatchBuilder, Limits, records, verify};
use ailurus_replica::AckOutcome;
use ailurus_rt::sim::{DiskFaults, MachineConfig, World, WorldConfig, seeds};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_storage::StorageConfig;

/// Number of power failures with each seed.
const LIVES: u64 = 8;

/// The knowledge of the test, which survives each power failure.
#[derive(Default)]
struct Known {
    /// The number of acknowledged records in each of the two partitions.
    acked: [i64; 2],
    service: Option<Sharded<ClusterShard>>,
}

/// Starts a broker that leads the two partitions of the topic `t`.
async fn start(storage: StorageConfig) -> Rc<ClusterShard> {
    let options = ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings: Arc::default(),
        storage,
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    };
    let local = node::start(options).await.unwrap().local();
    local
        .submit(Command::CreateTopics(vec![NewTopic { name: "t".into(), partitions: Some(2), ..NewTopic::default() }]))
        .await
        .unwrap();
    assert!(local.until_led("t", Duration::from_secs(5)).await, "no partition is offline");
    local
}

async fn set_active_shards(local: &Rc<ClusterShard>, count: &str) {
    let how = HowToAlter::Replace(vec![("shards.active".into(), Some(count.into()))]);
    local
        .submit(Command::AlterConfigs(vec![ConfigChange { resource: ConfigResource::Broker(None), how }]))
        .await
        .unwrap();
}

/// Checks the partitions, changes the number of active shards, and appends for ever.
async fn live(known: Rc<RefCell<Known>>) {
    let local = start(StorageConfig::tiny("/data")).await;
    known.borrow_mut().service = Some(local.sharded());
    let _writers = [0, 1].map(|number| rt::spawn(rt::TaskClass::Kafka, write(local.clone(), number, known.clone())));
    for count in ["1", "2"].iter().cycle() {
        set_active_shards(&local, count).await;
        rt::sleep(Duration::from_millis(400)).await;
    }
}

/// Appends records whose values are their offsets, and reads a random earlier one each time.
async fn write(local: Rc<ClusterShard>, number: usize, known: Rc<RefCell<Known>>) {
    let id = local.state().topic("t").unwrap().partition(PartitionId(number as i32));
    loop {
        let acked = known.borrow().acked[number];
        let append = async move |owner: Rc<ClusterShard>| {
            let (partition, mut batch) = (owner.partition(id).unwrap(), BatchBuilder::new());
            let next = partition.replica().next_offset().0;
            assert!(next >= acked, "{acked} records were acknowledged, and {next} are left");
            batch.push(rt::unix_ms(), None, Some(&next.to_be_bytes()), &[]);
            let batch = verify(batch.build(), &Limits::PRODUCE).unwrap();
            let AppendOutcome::Appended(appended) = partition.append(&batch, AppendAuthor::Client, rt::unix_ms())
            else {
                panic!("refused")
            };
            assert_eq!(partition.until_acked(appended.receipt, Acks::All).await, AckOutcome::Acked);
            let earlier = rt::random_below(next as u64 + 1) as i64;
            match partition.read(Offset(earlier), IsolationLevel::ReadUncommitted, 1, true).await {
                Ok(outcome) => {
                    let read = outcome.ready().unwrap();
                    let record = records(&read.batches[0], &Limits::STORED).unwrap().next().unwrap().unwrap();
                    assert_eq!(record.value.unwrap()[..], earlier.to_be_bytes());
                }
                Err(error) => assert!(!partition.is_leader(), "{error:?}"),
            }
            next + 1
        };
        local.until_relocated(|paused| paused == id).await;
        let end = local.sharded().on_async(local.shard_of(id).unwrap(), Lane::Kafka, append).await;
        known.borrow_mut().acked[number] = end;
    }
}

fn run(seed: u64, bug: Option<&'static str>) {
    let (mut world, known) = (World::new(seed, WorldConfig::default()), Rc::<RefCell<Known>>::default());
    bug.into_iter().for_each(|bug| world.plant(bug));
    let machine = world.add_machine(MachineConfig { shards: 2, ..MachineConfig::default() });
    let (latency, latency_slow) = (Duration::from_millis(3), Duration::from_millis(30));
    world.disk(machine).set_faults(DiskFaults { latency, slow_ppm: 100_000, latency_slow, ..DiskFaults::default() });
    for _ in 0..LIVES {
        let shared = known.clone();
        let (process, deadline) = (world.start(machine, move || live(shared)), world.now() + Duration::from_secs(30));
        assert!(world.run_until(deadline, || known.borrow().service.is_some()), "seed {seed}: the broker starts");
        let (service, wanted) = (known.borrow_mut().service.take().unwrap(), 1 + world.next_random() % 2);
        let begun = || service.local().relocations() + u64::from(service.local().paused_partition().is_some());
        while world.enter(machine, ShardId(0), begun).unwrap() < wanted {
            assert!(process.is_running() && world.now() < deadline, "seed {seed}: a partition is relocated");
            world.run_for(Duration::from_millis(1));
        }
        let random = world.next_random();
        world.run_for(Duration::from_micros(random % 25_000));
        world.crash(machine);
        world.set_shards(machine, if random.is_multiple_of(7) { 3 } else { 2 });
    }
}

#[test]
fn no_acknowledged_record_is_lost() {
    seeds(12).for_each(|seed| run(seed, None));
}

#[test]
fn a_release_before_the_flush_of_the_new_journal_is_noticed() {
    let bug = "release a relocated log before its new journal is flushed";
    assert!((0..40).any(|seed| std::panic::catch_unwind(|| run(seed, Some(bug))).is_err()));
}

/// Starts a broker, and gives the partition on shard 1 a backlog of about a megabyte.
async fn start_with_backlog() -> Rc<ClusterShard> {
    let tiny = StorageConfig::tiny("/data");
    let storage = StorageConfig { kept_bytes_max: 64 << 20, spill_bytes_max: 64 << 20, spill_files_max: 4096, ..tiny };
    let local = start(storage).await;
    // The first plan spreads the partitions.
    rt::sleep(Duration::from_secs(2)).await;
    let ids = [0, 1].map(|number| local.state().topic("t").unwrap().partition(PartitionId(number)));
    let id = ids.into_iter().find(|id| local.shard_of(*id) == Some(ShardId(1))).expect("each shard has a partition");
    let fill = async move |owner: Rc<ClusterShard>| {
        let partition = owner.partition(id).unwrap();
        for _ in 0..3000 {
            let mut batch = BatchBuilder::new();
            batch.push(rt::unix_ms(), None, Some(&[7; 300]), &[]);
            let batch = verify(batch.build(), &Limits::PRODUCE).unwrap();
            let AppendOutcome::Appended(appended) = partition.append(&batch, AppendAuthor::Client, rt::unix_ms())
            else {
                panic!("refused")
            };
            assert_eq!(partition.until_acked(appended.receipt, Acks::All).await, AckOutcome::Acked);
        }
        assert!(partition.replica().log().has_backlog());
    };
    local.sharded().on_async(ShardId(1), Lane::Kafka, fill).await;
    local
}

#[test]
fn a_backlog_that_takes_long_to_gather_delays_a_relocation_but_no_stop() {
    for stops in [true, false] {
        let mut world = World::new(1, WorldConfig::default());
        let machine = world.add_machine(MachineConfig { shards: 2, ..MachineConfig::default() });
        let (is_filled, is_done) = (Rc::new(Cell::new(false)), Rc::new(Cell::new(false)));
        let (filled, done) = (is_filled.clone(), is_done.clone());
        world.start(machine, move || async move {
            let local = start_with_backlog().await;
            let relocations = local.relocations();
            filled.set(true);
            set_active_shards(&local, "1").await;
            rt::sleep(Duration::from_secs(8)).await;
            assert_eq!(local.relocations(), relocations, "the backlog needs more than one attempt");
            if stops {
                let service = local.sharded();
                drop(local);
                node::stop(service).await;
            } else {
                while local.relocations() == relocations {
                    rt::sleep(Duration::from_secs(1)).await;
                }
            }
            done.set(true);
        });
        let deadline = world.now() + Duration::from_secs(600);
        assert!(world.run_until(deadline, || is_filled.get()));
        world.disk(machine).set_faults(DiskFaults { latency: Duration::from_millis(100), ..DiskFaults::default() });
        assert!(world.run_until(deadline, || is_done.get()), "stops: {stops}");
    }
}
