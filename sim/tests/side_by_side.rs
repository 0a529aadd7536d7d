//! Three independent brokers in one world, each with its own clients.

use std::time::Duration;

use ailurus_rt::sim::{World, WorldConfig, seeds};
use ailurus_sim::actor::auditor;
use ailurus_sim::cluster::Cluster;
use ailurus_sim::run_scenario;
use ailurus_sim::scenario::Scenario;

/// Returns a scenario with three different clusters of one broker.
fn three_brokers(seed: u64) -> Scenario {
    let clusters = (0..3).map(|place| Scenario::with_brokers(seed + place, 1).clusters.remove(0)).collect();
    Scenario { clusters, duration: Duration::from_secs(5), ..Scenario::with_brokers(seed, 1) }
}

/// Runs the world until `condition` holds, for at most a minute of virtual time.
fn until(world: &mut World, clusters: &mut [Cluster], condition: impl Fn(&[Cluster]) -> bool) {
    let deadline = world.now() + Duration::from_secs(60);
    while !condition(clusters) {
        assert!(world.now() < deadline, "the condition does not hold in time");
        clusters.iter_mut().for_each(|cluster| cluster.look_after(world).expect("no broker ends by itself"));
        world.run_for(Duration::from_millis(10));
    }
}

/// Returns the number of successes of the first producer.
fn produced(cluster: &Cluster) -> u64 {
    cluster.actors[0].progress.get()
}

#[test]
fn three_brokers_lose_nothing_in_crashes() {
    for seed in seeds(2) {
        let mut scenario = three_brokers(seed);
        scenario.faults.power = Some(Duration::from_secs(1));
        let report = run_scenario(scenario, None);
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
        assert!(report.faults > 0 && report.stored > 0, "seed {seed}: nothing could be lost");
    }
}

#[test]
fn two_brokers_continue_while_the_third_gets_an_empty_disk() {
    for seed in seeds(2) {
        let world = &mut World::new(seed, WorldConfig::default());
        let plans = (0..).zip(three_brokers(seed).clusters);
        let mut clusters: Vec<Cluster> = plans.map(|(place, plan)| Cluster::new(world, place, plan)).collect();
        let create_topics = |world: &mut World, clusters: &mut [Cluster], place: usize| {
            until(world, clusters, |all| all[place].is_running() && all[place].is_serving());
            let creation = clusters[place].audit(world, auditor::create_topics);
            until(world, clusters, |_| !creation.is_running());
            creation.outcome().expect("the auditor has ended").finished().expect("the topics can be created");
        };
        (0..3).for_each(|place| create_topics(world, &mut clusters, place));
        clusters[..2].iter_mut().for_each(|cluster| cluster.start_actors(world));
        until(world, &mut clusters, |all| all[..2].iter().all(|cluster| produced(cluster) > 0));

        clusters[2].brokers[0].crash(world, Duration::MAX);
        world.replace_disk(clusters[2].brokers[0].machine);
        let before = [0, 1].map(|place| produced(&clusters[place]));
        until(world, &mut clusters, |all| (0..2).all(|place| produced(&all[place]) > before[place] + 10));

        clusters[2].brokers[0].restart(Duration::ZERO, world.now());
        create_topics(world, &mut clusters, 2);
        clusters[2].start_actors(world);
        until(world, &mut clusters, |all| produced(&all[2]) > 0);
        assert_eq!(clusters.iter().map(Cluster::has_crashed).collect::<Vec<_>>(), [false, false, true]);
    }
}
