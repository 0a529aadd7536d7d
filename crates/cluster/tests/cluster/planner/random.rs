//! Properties of the planner on random clusters.

use std::collections::BTreeSet;

use ailurus_cluster::planner::{self, BrokerFacts, FULL_LOAD, Facts, shards};
use ailurus_model::NodeId;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{random_below, random_u64};

use super::{POLICY, add_topic, complete, wait};

/// Number of rounds within which the planner must come to rest.
const ROUNDS_MAX: usize = 12;

fn many_times(test: fn(u32)) {
    Sim::new(0, SimConfig::default()).run(move || async move { (0..2000).for_each(test) }).finished();
}

/// Returns a cluster whose last brokers are empty. With `is_mixed`, sizes, racks and loads differ.
fn cluster(is_mixed: bool) -> Facts {
    let (count, racks, vary) =
        (2 + random_below(6), random_below(4), |bound| if is_mixed { random_below(bound) } else { 0 });
    let broker = |id| {
        let rack = (is_mixed && racks > 0).then(|| random_below(racks).to_string());
        BrokerFacts { id: NodeId(id), shards: 1 + vary(4) as u16, rack, ..Default::default() }
    };
    let mut facts = Facts { brokers: (1..=count as i32).map(broker).collect(), policy: POLICY, ..Facts::default() };
    let mut used: Vec<NodeId> = (0..=random_below(count) as usize).map(|at| facts.brokers[at].id).collect();
    for _ in 0..=random_below(5) {
        let factor = (1 + random_below(3) as usize).min(used.len());
        let set = |_| {
            used.sort_by_cached_key(|_| random_u64());
            used[..factor].to_vec()
        };
        add_topic(&mut facts, (0..=random_below(8)).map(set));
    }
    for partition in &mut facts.partitions {
        partition.leader_load = vary(2) * vary(FULL_LOAD / 2);
        partition.follower_load = partition.leader_load / 3;
    }
    facts
}

fn come_to_rest(facts: &mut Facts, case: u32) {
    for _ in 0..ROUNDS_MAX {
        let steps = planner::propose(facts).steps;
        if steps.is_empty() {
            return;
        }
        steps.iter().for_each(|step| complete(facts, step));
        wait(facts, POLICY.rest);
    }
    panic!("case {case} does not come to rest: {:?}", planner::propose(facts).steps);
}

#[test]
fn plans_come_to_rest_with_all_replicas_and_in_all_racks() {
    many_times(|case| {
        let (mut facts, racks) = (cluster(true), |facts: &Facts, ids: &[NodeId]| {
            ids.iter().map(|id| facts.brokers[id.0 as usize - 1].rack.clone().ok_or(*id)).collect::<BTreeSet<_>>().len()
        });
        let (before, all) = (facts.partitions.clone(), facts.brokers.iter().map(|it| it.id).collect::<Vec<_>>());
        come_to_rest(&mut facts, case);
        for (old, new) in before.iter().zip(&facts.partitions) {
            assert_eq!(new.target.iter().collect::<BTreeSet<_>>().len(), old.target.len(), "case {case}");
            assert_eq!(racks(&facts, &new.target), racks(&facts, &all).min(new.target.len()), "case {case}");
        }
    });
}

#[test]
fn equal_brokers_end_at_most_one_replica_apart_in_each_topic() {
    many_times(|case| {
        let mut facts = cluster(false);
        come_to_rest(&mut facts, case);
        for topic in facts.partitions.chunk_by(|one, next| one.topic == next.topic) {
            let counts = || facts.brokers.iter().map(|at| topic.iter().filter(|it| it.target.contains(&at.id)).count());
            assert!(counts().max().unwrap() <= counts().min().unwrap() + 1, "case {case}: {topic:?}");
        }
    });
}

#[test]
fn relocations_come_to_rest_on_the_active_shards() {
    many_times(|case| {
        let replica = |at| {
            let load = random_below(2) * random_below(FULL_LOAD / (1 + random_below(8)));
            shards::ReplicaFacts {
                topic: at as usize / 5,
                shard: random_below(8) as usize,
                load,
                is_internal: false,
                resting: None,
            }
        };
        let (mut replicas, active): (Vec<_>, _) =
            ((0..random_below(30)).map(replica).collect(), 1 + random_below(8) as usize);
        for round in 0..=ROUNDS_MAX {
            for (relocation, replica) in
                shards::propose(&replicas, active, false).relocations.into_iter().zip(&mut replicas)
            {
                assert!(round < ROUNDS_MAX || relocation.is_none(), "case {case}: {replica:?} goes to {relocation:?}");
                replica.shard = relocation.map_or(replica.shard, |(to, _)| to);
                assert!(replica.shard < active, "case {case}");
            }
        }
    });
}
