//! Tests topics with and without `write.caching` and the topic of group state on the same shards.
//!
//! Without write caching, a crash loses no acknowledged record. With it, a crash may lose the end
//! of a log, up to a bound for all logs of a shard together. A clean stop loses nothing in either
//! case.

use std::cell::Cell;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_cluster::controller::command::{ConfigChange, ConfigResource, HowToAlter, Reply};
use ailurus_partition::AppendRefusal;
use ailurus_settings::{AlterOperation, Alteration};

use super::*;

/// The broker's default for `write.caching` is true. The topic of group state even sets it
/// explicitly.
const TOPICS: [(&str, Option<&str>); 3] = [("cached", None), ("plain", Some("false")), (OFFSETS_TOPIC, Some("true"))];
const EACH: i32 = 2;
const WRITERS: i64 = 6;
const BYTES_MAX: u64 = 6 << 10;

/// Acknowledged batches by topic and partition. For each offset: the writer, its first value, and
/// the number of values.
type Acked = BTreeMap<(&'static str, i32), BTreeMap<i64, (i64, i32, i32)>>;

async fn boot(flush_ms: &str) -> Sharded<ClusterShard> {
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    let mut settings = BrokerSettings::default();
    for (name, value) in
        // The records have timestamps of 1970, so retention by time would delete them.
        [
            ("log.segment.bytes", "20000"),
            ("log.retention.ms", "-1"),
            ("write.caching", "true"),
            ("log.flush.interval.ms", flush_ms),
        ]
    {
        settings.set(Layer::Flags, name, value).unwrap();
    }
    let storage = StorageConfig { write_caching_bytes_max: BYTES_MAX, ..StorageConfig::tiny("/data") };
    let cluster = node::start(ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings: Arc::new(settings),
        storage,
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    })
    .await
    .unwrap();
    let local = cluster.local();
    for (name, caching) in TOPICS {
        if local.state().topic(name).is_none() {
            let configs = caching.map(|value| ("write.caching".to_owned(), value.to_owned())).into_iter().collect();
            let topic = NewTopic { name: name.into(), partitions: Some(EACH), configs, ..NewTopic::default() };
            local.submit(Command::CreateTopics(vec![topic])).await.unwrap();
        }
        assert!(local.until_led(name, Duration::from_secs(60)).await, "{name} is led again");
    }
    cluster
}

/// Builds a batch without a producer id. Later batches are then accepted even if this one is lost.
fn plain_batch(writer: i64, first: i32, count: i32) -> Bytes {
    let mut builder = BatchBuilder::new();
    (first..first + count).for_each(|number| _ = builder.push(0, Some(b"k"), Some(&value(writer, number)), &[]));
    builder.build()
}

async fn writer(cluster: Sharded<ClusterShard>, acked: Rc<RefCell<Acked>>, id: i64, batches: i32) {
    for number in 0..batches {
        let (topic, _) = TOPICS[rt::random_below(3) as usize];
        let partition = rt::random_below(EACH as u64) as i32;
        let (first, count) = (number * 10, 1 + rt::random_below(3) as i32);
        let Some(base) = produce(cluster, topic, partition, plain_batch(id, first, count)).await else { return };
        let readable =
            at_owner(cluster, topic, partition, |partition| async move { partition.high_watermark().unwrap() }).await;
        assert!(readable.0 >= base + i64::from(count), "what is acknowledged may be read");
        acked.borrow_mut().entry((topic, partition)).or_default().insert(base, (id, first, count));
    }
}

/// Compares the partitions with the acknowledged batches, and forgets batches that were lost from
/// the topic with write caching. Returns the number of lost bytes.
async fn check_cached(cluster: Sharded<ClusterShard>, acked: &Rc<RefCell<Acked>>) -> u64 {
    let mut lost = 0;
    for (topic, partition) in TOPICS.iter().flat_map(|(topic, _)| (0..EACH).map(move |partition| (*topic, partition))) {
        let found = read_all(cluster, topic, partition).await;
        let gapless = found.iter().enumerate().all(|(place, (offset, _))| *offset == place as i64);
        assert!(gapless, "{topic}-{partition}: offsets have a gap");
        let mut acked = acked.borrow_mut();
        let known = acked.entry((topic, partition)).or_default();
        let gone = known.split_off(&(found.len() as i64));
        assert!(gone.is_empty() || topic == "cached", "{topic}-{partition}: {gone:?} were acknowledged");
        lost += gone
            .values()
            .flat_map(|(id, first, count)| (*first..first + count).map(|n| value(*id, n).len() as u64))
            .sum::<u64>();
        for (base, (id, first, count)) in known {
            for step in 0..*count {
                let (_, bytes) = &found[*base as usize + step as usize];
                assert_eq!(bytes[..], value(*id, *first + step)[..], "{topic}-{partition} at {base}: other content");
            }
        }
    }
    lost
}

/// Knowledge of the clients, which survives every crash.
#[derive(Default)]
struct Told {
    acked: Rc<RefCell<Acked>>,
    /// Bytes that may be lost by the time of the next check.
    may_be_lost: Cell<u64>,
    lost: Cell<u64>,
}

async fn one_life(told: Rc<Told>) {
    let cluster = boot("200").await;
    let lost = check_cached(cluster, &told.acked).await;
    let allowed = told.may_be_lost.take();
    assert!(lost <= allowed, "{lost} bytes were lost, {allowed} may be");
    told.lost.set(told.lost.get() + lost);
    let writers = (0..WRITERS).map(|id| rt::spawn(rt::TaskClass::Kafka, writer(cluster, told.acked.clone(), id, 40)));
    for writer in writers.collect::<Vec<_>>() {
        writer.await;
    }
    assert_eq!(check_cached(cluster, &told.acked).await, 0);
    node::stop(cluster).await;
}

/// Runs the broker several times. Returns the total number of lost bytes.
fn cached_lives(seed: u64) -> u64 {
    let told: Rc<Told> = Rc::default();
    let mut dice = Dice::new(seed);
    let mut shards = 1 + dice.below(3);
    let mut sim = Sim::new(seed, SimConfig { shards: shards as u16, ..SimConfig::default() });
    for number in 0..LIVES {
        if number + 1 < LIVES {
            sim.crash_after(1000 + dice.below(STEPS));
        }
        let in_life = told.clone();
        match sim.run(move || one_life(in_life)) {
            Outcome::Finished(()) => {}
            Outcome::Crashed => told.may_be_lost.set(told.may_be_lost.get() + BYTES_MAX * shards),
            other => panic!("run {number} ended unexpectedly: {other:?}"),
        }
        shards = 1 + dice.below(3);
        sim.set_shards(shards as u16);
    }
    told.lost.get()
}

#[test]
fn a_crash_loses_only_the_end_of_cached_logs() {
    let mut lost = 0;
    for seed in seeds(20) {
        match catch_unwind(AssertUnwindSafe(|| cached_lives(seed))) {
            Ok(bytes) => lost += bytes,
            Err(panic) => {
                eprintln!("seed {seed}");
                std::panic::resume_unwind(panic);
            }
        }
    }
    assert!(lost > 0, "nothing was ever acknowledged from memory");
}

async fn set_caching(cluster: Sharded<ClusterShard>, caching: bool) {
    set_caching_of(cluster, "plain", caching).await;
}

async fn set_caching_of(cluster: Sharded<ClusterShard>, topic: &str, caching: bool) {
    let set =
        Alteration { name: "write.caching".into(), operation: AlterOperation::Set, value: Some(caching.to_string()) };
    let how = HowToAlter::Incremental(vec![set]);
    let change = ConfigChange { resource: ConfigResource::Topic(topic.into()), how };
    let reply = cluster.local().submit(Command::AlterConfigs(vec![change])).await.unwrap();
    assert_eq!(reply, Reply::Configs(vec![Ok(())]));
}

async fn flushes(cluster: Sharded<ClusterShard>) -> u64 {
    let flushes = |local: &Rc<ClusterShard>| local.storage().stats().journal.flushes;
    cluster.map(Lane::Kafka, flushes).await.into_iter().sum()
}

/// Flushes are an hour apart. After write caching is turned off, the next acknowledgement requires
/// a flush, which also makes all earlier records durable.
#[test]
fn a_changed_setting_applies_from_the_next_acknowledgement() {
    for seed in seeds(20) {
        let mut sim = Sim::new(seed, SimConfig { shards: 2, ..SimConfig::default() });
        let acknowledged = sim
            .run(move || async move {
                let cluster = boot("3600000").await;
                set_caching(cluster, true).await;
                let before = flushes(cluster).await;
                for number in 0..10 {
                    produce(cluster, "plain", 0, plain_batch(1, number, 1)).await.unwrap();
                }
                let cached = flushes(cluster).await - before;
                assert!(cached <= 4, "ten appends from memory took {cached} flushes");
                set_caching(cluster, false).await;
                let before = flushes(cluster).await;
                let last = produce(cluster, "plain", 0, plain_batch(1, 10, 1)).await.unwrap();
                assert!(flushes(cluster).await > before, "it is flushed before it is acknowledged");
                last + 1
            })
            .finished();
        sim.crash();
        sim.run(move || async move {
            let cluster = boot("3600000").await;
            let found = read_all(cluster, "plain", 0).await;
            assert_eq!(found.len() as i64, acknowledged, "seed {seed}: the last was acknowledged with all before it");
        })
        .finished();
    }
}

/// A producer repeats a batch that was acknowledged before it was flushed. If write caching has
/// been turned off since, the repeated batch is acknowledged only after the flush.
#[test]
fn a_duplicate_is_not_acknowledged_from_memory_when_caching_has_ended() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(|| async {
        let cluster = boot("3600000").await;
        produce(cluster, "cached", 0, batch(1, 0, 1)).await.unwrap();
        let durable = at_owner(cluster, "cached", 0, |partition| async move {
            let log = partition.replica().log().clone();
            let frontiers = || log.frontiers();
            assert!(frontiers().durable < frontiers().appended, "it is acknowledged from memory");
            log.set_config(ailurus_storage::LogConfig::keeping());
            let repeated = verify(batch(1, 0, 1), &Limits::PRODUCE).unwrap();
            let AppendOutcome::Duplicate(known) = partition.append(&repeated, AppendAuthor::Client, rt::unix_ms())
            else {
                panic!("it is known")
            };
            assert_eq!(partition.until_acked(known.receipt, Acks::All).await, AckOutcome::Acked);
            frontiers().durable == frontiers().appended
        })
        .await;
        assert!(durable);
        node::stop(cluster).await;
    })
    .finished();
}

/// An idempotent producer that behaves like Kafka's clients: up to five batches are in flight, and
/// refused batches are sent again, oldest first. It continues after every crash of the broker.
#[derive(Default)]
struct Pipeline {
    /// Sequence numbers of batches that are not acknowledged.
    pending: Vec<i32>,
    next: i32,
}

const IN_FLIGHT: usize = 5;

async fn pipelined(cluster: Sharded<ClusterShard>, pipeline: Rc<RefCell<Pipeline>>, id: i64, rounds: u32) {
    let local = cluster.local();
    let target = target(&local, "cached", 0);
    let owner = local.shard_of(target).unwrap();
    // The first requests may arrive before the partition is open. They are refused, and the
    // partition does not learn of them.
    let mut is_open = false;
    for _ in 0..rounds {
        let sent = {
            let mut pipeline = pipeline.borrow_mut();
            while pipeline.pending.len() < IN_FLIGHT {
                let next = pipeline.next;
                pipeline.pending.push(next);
                pipeline.next += 1;
            }
            pipeline.pending.clone()
        };
        let mut calls = Vec::new();
        for sequence in sent {
            is_open |= rt::random_below(4) == 0;
            let bytes = batch(id, sequence, 1);
            let append = move |owner: Rc<ClusterShard>| async move {
                let partition = owner.partition(target).unwrap();
                let batch = verify(bytes, &Limits::PRODUCE).unwrap();
                match partition.append(&batch, AppendAuthor::Client, rt::unix_ms()) {
                    AppendOutcome::Appended(appended) | AppendOutcome::Duplicate(appended) => {
                        assert_eq!(partition.until_acked(appended.receipt, Acks::All).await, AckOutcome::Acked);
                        Ok(())
                    }
                    AppendOutcome::Refused(refusal) => Err(refusal),
                }
            };
            if is_open {
                calls.push((sequence, cluster.on_async(owner, Lane::Kafka, append)));
            }
        }
        for (sequence, call) in calls {
            let outcome = call.await;
            let mut pipeline = pipeline.borrow_mut();
            match outcome {
                Ok(()) => pipeline.pending.retain(|pending| *pending != sequence),
                Err(AppendRefusal::MayOvertake) => {}
                // Clients send this batch again, except if it is the oldest one. In that case they
                // report an error.
                Err(AppendRefusal::OutOfOrderSequence { .. }) => {
                    assert_ne!(pipeline.pending[0], sequence, "producer {id}: its oldest batch is out of order");
                }
                Err(other) => panic!("{other:?}"),
            }
        }
    }
}

/// Checks that each producer's remaining batches are in order and without duplicates.
async fn check_pipelines(cluster: Sharded<ClusterShard>) -> usize {
    let mut last: BTreeMap<i64, i32> = BTreeMap::new();
    let found = read_all(cluster, "cached", 0).await;
    for (offset, bytes) in &found {
        let text = String::from_utf8_lossy(bytes);
        let mut parts = text.split(':');
        let id: i64 = parts.next().unwrap().parse().unwrap();
        let sequence: i32 = parts.next().unwrap().parse().unwrap();
        let before = last.insert(id, sequence);
        assert!(before < Some(sequence), "producer {id}: {sequence} at offset {offset} comes behind {before:?}");
    }
    found.len()
}

#[test]
fn idempotent_producers_continue_after_a_crash_without_duplicates_and_in_order() {
    for seed in seeds(40) {
        let pipelines: Vec<Rc<RefCell<Pipeline>>> = (0..4).map(|_| Rc::default()).collect();
        let mut dice = Dice::new(seed);
        let mut sim = Sim::new(seed, SimConfig { shards: 2, ..SimConfig::default() });
        for life in 0..5 {
            let stops = life == 4 || dice.below(4) == 0;
            if !stops {
                sim.crash_after(1000 + dice.below(STEPS));
            }
            let pipelines = pipelines.clone();
            let outcome = sim.run(move || async move {
                let cluster = boot("200").await;
                let before = check_pipelines(cluster).await;
                // Some producers send nothing during a whole run.
                let awake = pipelines.into_iter().zip(1..).filter(|_| rt::random_below(3) > 0).collect::<Vec<_>>();
                let expected = awake.len() * 20;
                let producers =
                    awake.into_iter().map(|(one, id)| rt::spawn(rt::TaskClass::Kafka, pipelined(cluster, one, id, 20)));
                for producer in producers.collect::<Vec<_>>() {
                    producer.await;
                }
                let appended = check_pipelines(cluster).await - before;
                assert!(appended >= expected, "{appended} batches came through, {expected} at least should");
                node::stop(cluster).await;
            });
            assert!(matches!(outcome, Outcome::Finished(()) | Outcome::Crashed), "seed {seed}");
        }
    }
}

/// All batches of the producer were acknowledged, so it must be able to continue after a lost one:
/// most clients never recover from the error that a batch is missing. This also holds after another
/// restart, in order, and without write caching.
#[test]
fn an_idempotent_producer_continues_after_lost_records() {
    let mut sim = Sim::new(3, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(|| async {
        let cluster = boot("3600000").await;
        produce(cluster, "cached", 0, batch(1, 0, 1)).await.unwrap();
        cluster.local().storage().flush_all().await;
        for number in 1..5 {
            assert_eq!(produce(cluster, "cached", 0, batch(1, number, 1)).await, Some(i64::from(number)));
        }
    })
    .finished();
    sim.crash();
    sim.run(|| async {
        let cluster = boot("3600000").await;
        assert_eq!(read_all(cluster, "cached", 0).await.len(), 1, "what was not flushed is gone");
        set_caching_of(cluster, "cached", false).await;
        node::stop(cluster).await;
    })
    .finished();
    sim.run(|| async {
        let cluster = boot("3600000").await;
        let append = async |sequence| {
            at_owner(cluster, "cached", 0, move |partition| async move {
                let batch = verify(batch(1, sequence, 1), &Limits::PRODUCE).unwrap();
                match partition.append(&batch, AppendAuthor::Client, rt::unix_ms()) {
                    AppendOutcome::Refused(refusal) => Some(refusal),
                    _ => None,
                }
            })
            .await
        };
        assert_eq!(append(5).await, Some(AppendRefusal::MayOvertake), "an older one may be on its way");
        assert_eq!(append(5).await, None, "it comes first again");
        assert_eq!(append(6).await, None);
        node::stop(cluster).await;
    })
    .finished();
}
