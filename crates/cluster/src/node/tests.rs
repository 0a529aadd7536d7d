//! Tests of the order of a stop.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_rt::sim::{Sim, SimConfig, seeds};
use ailurus_rt::{self as rt, TaskClass};
use ailurus_storage::StorageConfig;

use crate::node::options::ClusterOptions;

async fn count_turns(turns: Rc<Cell<u64>>) {
    loop {
        turns.set(turns.get() + 1);
        rt::yield_now().await;
    }
}

#[test]
fn tasks_that_background_tasks_have_spawned_end_before_the_services_stop() {
    let test = || async {
        let (settings, storage) = (Arc::default(), StorageConfig::tiny("/data"));
        let options = ClusterOptions {
            tiering: None,
            keeps_tiered_records: false,
            release: Default::default(),
            settings,
            storage,
            limits: Default::default(),
            peering: None,
            endpoints: vec![],
        };
        let local = super::start(options).await.unwrap().local();
        let turns = Rc::new(Cell::new(0));
        let child = rt::spawn(TaskClass::Cluster, count_turns(turns.clone()));
        local.run_in_background([rt::spawn(TaskClass::Cluster, child)]);

        local.close_partitions().await;
        let at_close = turns.get();
        rt::sleep(std::time::Duration::from_millis(1)).await;
        assert_eq!(turns.get(), at_close);
    };
    for seed in seeds(20) {
        Sim::new(seed, SimConfig { shards: 1, ..SimConfig::default() }).run(test).finished();
    }
}
