//! Tests of several simulated machines side by side.

use ailurus_model::ShardId;
use ailurus_rt as rt;
use rt::sim::{DiskOp, MachineConfig, MachineId, Outcome, ProcessHandle, World, WorldConfig, seeds};
use rt::{Fatal, Lane, Sharded, TaskClass};
use std::cell::{Cell, RefCell};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// A world with machines called `a`, `b` and `c`.
fn three_machines(seed: u64) -> (World, [MachineId; 3]) {
    let mut world = World::new(seed, WorldConfig::default());
    let machines =
        ["a", "b", "c"].map(|name| world.add_machine(MachineConfig { name: name.into(), ..MachineConfig::default() }));
    (world, machines)
}

/// Runs `world` until the process has ended.
fn end_of<T>(world: &mut World, run: &ProcessHandle<T>) -> Outcome<T> {
    let deadline = world.now() + 60 * SECOND;
    assert!(world.run_until(deadline, || !run.is_running()), "the process ends within a minute");
    run.outcome().expect("it has ended")
}

/// Increments a number in a file every 10 ms and flushes it. Both shards are used.
async fn count(path: &'static str) {
    let counter = Sharded::start(|_| Cell::new(0u64)).await;
    if let Ok(found) = rt::fs::read(Path::new(path)).await {
        let found = u64::from_le_bytes(found.try_into().expect("the file is written as a whole"));
        counter.on(ShardId(1), Lane::Kafka, move |counter| counter.set(found)).await;
    }
    loop {
        let next = counter.on(ShardId(1), Lane::Kafka, |counter| {
            counter.set(counter.get() + 1);
            counter.get()
        });
        rt::fs::write_durably(Path::new(path), &next.await.to_le_bytes()).await.expect("a healthy disk");
        rt::sleep(Duration::from_millis(10)).await;
    }
}

fn counted(world: &mut World, machine: MachineId) -> u64 {
    let run = world.start(machine, || rt::fs::read(Path::new("/count")));
    let found = end_of(world, &run).finished().expect("the file exists");
    u64::from_le_bytes(found.try_into().expect("the file is written as a whole"))
}

#[test]
fn a_machine_crashes_and_restarts_while_the_others_continue() {
    for seed in seeds(20) {
        let (mut world, [a, b, c]) = three_machines(seed);
        let runs = [a, b, c].map(|machine| world.start(machine, || count("/count")));
        world.run_for(SECOND);
        world.crash(b);
        assert_eq!(runs[1].outcome(), Some(Outcome::Crashed));
        assert!(runs[0].is_running() && runs[2].is_running());
        world.run_for(SECOND);
        let again = world.start(b, || count("/count"));
        world.run_for(SECOND);
        assert!(again.is_running());
        for machine in [a, b, c] {
            world.crash(machine);
        }
        let [in_a, in_b, in_c] = [a, b, c].map(|machine| counted(&mut world, machine));
        assert!(in_a > 240 && in_c > 240, "seed {seed}: {in_a} and {in_c} in three seconds");
        assert!((160..in_a.min(in_c) - 50).contains(&in_b), "seed {seed}: {in_b} in two of three seconds");
    }
}

#[test]
fn a_process_ends_itself_and_its_machine_gets_an_empty_disk() {
    let (mut world, [a, b, _]) = three_machines(1);
    let other = world.start(b, || count("/count"));
    world.disk(a).fail_nth(DiskOp::Flush, 0);
    let run = world.start(a, || async {
        if rt::fs::write_durably(Path::new("/file"), b"x").await.is_err() {
            rt::fatal(Fatal::DiskFailed);
        }
    });
    assert_eq!(end_of(&mut world, &run), Outcome::Fatal(Fatal::DiskFailed));
    assert!(other.is_running());

    let write = world.start(a, || rt::fs::write_durably(Path::new("/file"), b"x"));
    end_of(&mut world, &write).finished().expect("a healthy disk");
    world.replace_disk(a);
    world.set_shards(a, 5);
    let run = world.start(a, || async { (rt::shard_count(), rt::fs::exists(Path::new("/file")).await) });
    let (shards, exists) = end_of(&mut world, &run).finished();
    assert_eq!((shards, exists.expect("a healthy disk")), (5, false));
}

#[test]
fn wall_clocks_jump_and_drift_apart() {
    let (mut world, [a, b, c]) = three_machines(1);
    let clocks = |world: &mut World| {
        [a, b, c].map(|machine| {
            let run = world.start(machine, || async { rt::unix_ms() - rt::now().as_nanos() as i64 / 1_000_000 });
            end_of(world, &run).finished()
        })
    };
    let [in_a, in_b, in_c] = clocks(&mut world);
    assert_eq!((in_a, in_a), (in_b, in_c), "all clocks are equal at first");
    world.shift_clock(a, -5_000);
    world.set_clock_rate(b, 1_000);
    world.run_for(1_000 * SECOND);
    let [behind, ahead, same] = clocks(&mut world).map(|clock| clock - in_a);
    assert_eq!((behind, ahead, same), (-5_000, 1_000, 0));
}

#[test]
fn a_paused_machine_sees_a_jump_of_the_time() {
    let (mut world, [a, b, _]) = three_machines(1);
    let runs = [a, b].map(|machine| {
        world.start(machine, || async {
            let (mut longest, begun) = (Duration::ZERO, rt::now());
            while begun.elapsed() < 3 * SECOND {
                let slept = rt::now();
                rt::sleep(Duration::from_millis(1)).await;
                longest = longest.max(slept.elapsed());
            }
            longest
        })
    });
    world.run_for(SECOND);
    world.pause(a, SECOND / 2);
    world.run_for(SECOND / 4);
    world.pause(a, SECOND);
    let [in_a, in_b] = runs.map(|run| end_of(&mut world, &run).finished());
    assert!((SECOND..2 * SECOND).contains(&in_a), "{in_a:?}");
    assert!(in_b < SECOND / 10, "{in_b:?}");
}

#[test]
#[should_panic(expected = "a broken invariant")]
fn a_panic_on_one_machine_ends_the_test() {
    let (mut world, [a, b, _]) = three_machines(1);
    world.start(b, || count("/count"));
    world.start(a, || async {
        rt::sleep(SECOND / 2).await;
        panic!("a broken invariant");
    });
    world.run_for(SECOND);
}

/// Everything that must be equal in two runs of one seed.
fn traces(seed: u64, main: fn() -> rt::LocalBoxFuture<()>) -> [u64; 4] {
    let (mut world, machines) = three_machines(seed);
    for machine in machines {
        world.start(machine, main);
    }
    world.run_for(SECOND / 2);
    world.crash(machines[1]);
    world.start(machines[1], main);
    world.run_for(SECOND / 2);
    [world.trace_hash(), world.steps(), world.now().as_nanos(), world.next_random()]
}

#[test]
fn the_same_seed_repeats_the_run() {
    let main = || -> rt::LocalBoxFuture<()> { Box::pin(count("/count")) };
    for seed in seeds(10) {
        assert_eq!(traces(seed, main), traces(seed, main));
        assert_ne!(traces(seed, main)[0], traces(seed + 1, main)[0]);
    }
}

#[test]
fn an_iteration_order_that_no_seed_decides_is_detected() {
    /// Starts one task per key, in the order of the map.
    async fn in_order_of(keys: impl Iterator<Item = u64>) {
        for key in keys {
            rt::spawn(TaskClass::ALL[key as usize % 7], rt::sleep(Duration::from_micros(key))).detach();
            rt::yield_now().await;
        }
        rt::sleep(10 * SECOND).await;
    }
    let unseeded = || -> rt::LocalBoxFuture<()> {
        let map: std::collections::HashMap<u64, ()> = (0..50).map(|key| (key, ())).collect();
        Box::pin(in_order_of(map.into_keys()))
    };
    let seeded = || -> rt::LocalBoxFuture<()> {
        let map: ailurus_base::hash::HashMap<u64, ()> = (0..50).map(|key| (key, ())).collect();
        Box::pin(in_order_of(map.into_keys()))
    };
    assert_ne!(traces(1, unseeded)[0], traces(1, unseeded)[0]);
    assert_eq!(traces(1, seeded), traces(1, seeded));
}

#[test]
fn marks_of_rare_paths_are_counted() {
    let (mut world, machines) = three_machines(1);
    for machine in machines {
        let run = world.start(machine, || async { rt::rare!("a mark of a test") });
        end_of(&mut world, &run).finished();
    }
    assert_eq!(world.reached().into_iter().collect::<Vec<_>>(), [("a mark of a test", 3)]);
}

#[test]
fn each_machine_has_its_own_order_of_hash_maps_and_its_own_random_numbers() {
    let (mut world, machines) = three_machines(1);
    let seen = Rc::new(RefCell::new(Vec::new()));
    for machine in machines {
        let seen = seen.clone();
        let run = world.start(machine, move || async move {
            let map: ailurus_base::hash::HashMap<u64, ()> = (0..50).map(|key| (key, ())).collect();
            seen.borrow_mut().push((rt::random_u64(), map.into_keys().collect::<Vec<_>>()));
        });
        end_of(&mut world, &run).finished();
    }
    let seen = seen.take();
    for (one, other) in [(0, 1), (1, 2), (0, 2)] {
        assert!(seen[one].0 != seen[other].0 && seen[one].1 != seen[other].1);
    }
}

#[test]
fn work_delays_the_tasks_of_its_shard_and_of_no_other() {
    let (mut world, [a, b, _]) = three_machines(1);
    world.set_work_cost(a, SECOND);
    let work = async || {
        let (shards, begun) = (Sharded::start(|_| ()).await, rt::now());
        (0..3).for_each(|_| rt::unit_of_work());
        let other = shards.on_async(ShardId(1), Lane::Kafka, async |_| {
            rt::yield_now().await;
            rt::now()
        });
        [other.await - begun, begun.elapsed()].map(|time| time.as_secs())
    };
    let runs = [a, b].map(|machine| world.start(machine, work));
    assert_eq!(runs.map(|run| end_of(&mut world, &run).finished()), [[0, 3], [0, 0]]);
    assert_eq!(world.work_done(a), 3);
}
