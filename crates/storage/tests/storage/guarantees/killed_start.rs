//! A start that is killed leaves names that the next start sees, but that are not durable.

use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::sim::{DiskFaults, MachineConfig, World, WorldConfig};
use ailurus_storage::{DataDir, Storage, StorageConfig};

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
