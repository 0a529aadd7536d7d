//! A start that is killed leaves names that the next start sees, but that are not durable.

use ailurus_rt::sim::{MachineConfig, World, WorldConfig};

use super::early::{busy_log, segment_path};
use super::*;

async fn start(shards: u16) {
    let config = StorageConfig::tiny("/data");
    let _lock = DataDir::open(&config, shards).await.expect("the directory opens");
    Storage::open(config, ShardId(0)).await.expect("the storage opens");
}

#[test]
fn the_start_after_a_killed_one_survives_a_power_failure() {
    for seed in 0..600 {
        let mut world = World::new(seed, WorldConfig::default());
        let disk = DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() };
        let machine = world.add_machine(MachineConfig { shards: 1, disk, ..MachineConfig::default() });
        let (whole, part) = (Duration::from_secs(1), Duration::from_micros(seed * 100));
        // The killed start is the first one, or it changes the number of shards.
        for (shards, time) in [(2, whole), (1, part), (1, whole)].into_iter().skip(seed as usize % 2) {
            world.start(machine, move || start(shards));
            world.run_for(time);
            world.kill(machine);
        }
        world.disk(machine).crash();
        for file in ["/data/ailurus.version", "/data/journal/layout"] {
            assert!(world.disk(machine).find(file).is_some(), "seed {seed}: {file} is lost");
        }
    }
}

/// A later checkpoint could cover the offset of a segment that has returned.
#[test]
fn a_file_that_a_killed_process_has_removed_does_not_return() {
    for (log_count, honour_flush_all) in [(1, true), (70, true), (70, false)] {
        for seed in 0..8 {
            let mut sim = sim(seed, DiskFaults { honour_flush_all, ..DiskFaults::default() });
            let remove = move || async move {
                let (_dir, storage, _) = open().await;
                for replica in 1..=log_count {
                    busy_log(&storage, replica, 100).await;
                }
                let path = segment_path().await.with_file_name("00000000000000000005-1.log");
                rt::fs::write_durably(&path, b"after the end of the log").await.expect("it is written");
                rt::fs::remove_file(&path).await.expect("it is removed");
                path
            };
            let path = sim.run(remove).finished();
            sim.run(|| start(1)).finished();
            sim.crash();
            assert!(sim.disk().find(path).is_none(), "{log_count} logs, seed {seed}");
        }
    }
}
