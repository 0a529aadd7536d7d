//! The example of `docs/operations/balancing.md`: brokers and shards come and go under a topic of
//! eight partitions, and no client reports an error.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::admin::Resource;
use ailurus_model::{FormatLevel, ShardId};
use ailurus_rt::sim::DiskFaults;

use crate::actor::operator::{command, configure};
use crate::actor::{Context, auditor};
use crate::run::{Report, Stage, run_script};
use crate::scenario::{BrokerPlan, ClusterPlan, GroupProtocol, Scenario, TopicKind, TopicPlan};

const TOPIC: &str = "example";
/// Time within which each step must be complete.
const STEP_MAX: Duration = Duration::from_secs(60);

/// The broker and the shard of each partition.
type Places = Vec<(i32, u16)>;

/// Performs the example. The seed decides the order of all events.
pub fn run(seed: u64) -> Report {
    let disk = DiskFaults { latency: Duration::from_micros(500), ..DiskFaults::default() };
    let broker = |joins_after| BrokerPlan {
        shards: 8,
        direct: false,
        disk: disk.clone(),
        joins_after,
        level_max: FormatLevel::NEWEST,
    };
    let cluster = ClusterPlan {
        brokers: vec![broker(None), broker(None), broker(Some(Duration::ZERO))],
        founders: 1,
        topics: vec![TopicPlan { name: TOPIC.to_owned(), kind: TopicKind::Plain, partitions: 8, replicas: 1 }],
        producers: 2,
        plain_producers: 0,
        readers: 1,
        members: 0,
        group_protocols: &[GroupProtocol::Classic],
        admins: 0,
        processors: None,
        is_operated: false,
        loses_disks: false,
        is_upgraded: false,
        registrars: 0,
        store: None,
    };
    run_script(Scenario { clusters: vec![cluster], ..Scenario::with_brokers(seed, 1) }, None, script)
}

fn script(stage: &mut Stage, _: &Scenario) -> Result<(), String> {
    stage.until(STEP_MAX, "two brokers serve", |clusters| clusters[0].is_serving())?;
    stage.audit("use four shards", async |it: Context| {
        configure(&it.client(), &Resource::Brokers, &[("shards.active", "4")]).await
    })?;
    stage.run_until(stage.world.now() + Duration::from_secs(2))?;
    stage.audit("create the topic", auditor::create_topics)?;
    stage.clusters[0].start_actors(&mut stage.world);
    stage.run_until(stage.world.now() + Duration::from_secs(2))?;
    let first = check(stage, &[4, 4])?;

    stage.clusters[0].schedule_joins(stage.world.now());
    let joined = balance(stage, &[4, 4, 4])?;
    require(
        first.iter().zip(&joined).all(|(old, new)| old == new || new.0 == 3),
        "only the new broker gains",
        &joined,
    )?;

    stage.audit("remove a broker", async |it: Context| command(&it.client(), "decommission", 3, 0).await)?;
    stage.until(STEP_MAX, "the broker has left", |clusters| clusters[0].brokers[2].is_removed)?;
    stage.clusters[0].brokers.pop();
    let left = balance(stage, &[4, 4])?;

    stage.clusters[0].brokers[1].kill(&mut stage.world, Duration::from_secs(1));
    require(balance(stage, &[4, 4])? == left, "a restart moves nothing", &left)?;

    stage.audit("use eight shards", async |it: Context| command(&it.client(), "shards", 1, 8).await)?;
    balance(stage, &[8, 4])?;
    stage.audit("use three shards", async |it: Context| command(&it.client(), "shards", 1, 3).await)?;
    let old = balance(stage, &[3, 4])?;

    stage.audit("add partitions", async |it: Context| {
        it.client().create_partitions(&[(TOPIC.to_owned(), 14)], false).await.map(drop)
    })?;
    let all = balance(stage, &[3, 4])?;
    require(all.len() == 14 && all[..8] == old, "old partitions stay", &all)?;
    require(stage.clusters[0].errors.get() == 0, "no client reports an error", &all)
}

fn balance(stage: &mut Stage, shards: &[u16]) -> Result<Places, String> {
    let begun = stage.world.now();
    stage.until_converged()?;
    let places = check(stage, shards)?;
    require(stage.world.now() - begun < STEP_MAX, "the cluster is balanced in time", &places).map(|()| places)
}

/// Checks that the numbers of partitions are at most one apart between all active shards, and
/// between brokers of the same size. Broker N has `shards[N - 1]` active shards.
fn check(stage: &mut Stage, shards: &[u16]) -> Result<Places, String> {
    let places = places(stage).ok_or("violated: a partition has no leader")?;
    let active = (1..).zip(shards).flat_map(|(broker, count)| (0..*count).map(move |shard| ((broker, shard), 0)));
    let mut counts: BTreeMap<(i32, u16), usize> = active.collect();
    require(places.iter().all(|place| counts.contains_key(place)), "only active shards are used", &places)?;
    places.iter().for_each(|place| *counts.entry(*place).or_default() += 1);
    let of_brokers = (1..).zip(shards).map(|(broker, _)| places.iter().filter(|place| place.0 == broker).count());
    let is_even = |counts: Vec<usize>| counts.iter().all(|one| counts.iter().all(|other| *one <= other + 1));
    require(is_even(counts.into_values().collect()), "the shards are even", &places)?;
    require(shards[0] != shards[1] || is_even(of_brokers.collect()), "the brokers are even", &places).map(|()| places)
}

fn places(stage: &mut Stage) -> Option<Places> {
    let broker = &stage.clusters[0].brokers[0];
    let service = broker.service()?;
    stage.world.enter(broker.machine, ShardId(0), || {
        let view = service.local();
        let place = |(id, _)| view.leader(id).and_then(|(at, _)| Some((at.0, view.status(id)?.shard_on(at)?.0)));
        view.state().topic(TOPIC)?.iter().map(place).collect()
    })?
}

fn require(holds: bool, what: &str, places: &Places) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("violated: {what}: the partitions are on {places:?}")) }
}
