//! Closes the connections of a shard whose clients have stopped sending or reading.

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Lane};

use crate::shard::KafkaShard;

/// Interval between two rounds of the sweeper.
const SWEEP: Duration = Duration::from_millis(500);

/// Closes connections that are idle, and connections that hold memory for which others wait. Runs
/// as one task per shard.
pub(crate) async fn sweep(shard: Rc<KafkaShard>) {
    loop {
        rt::sleep_lazily(SWEEP).await;
        let (now, idle_max) = (rt::now(), idle_max(&shard));
        let mut not_reading = Vec::new();
        for liveness in shard.connections().open() {
            if liveness.is_too_slow(now) | liveness.is_idle(now, idle_max) {
                liveness.shut_down();
            } else if liveness.ignores_answer(now) {
                not_reading.push(liveness);
            }
        }
        // A response holds memory of the shards that own its partitions, so all shards are asked.
        if !not_reading.is_empty() && answers_are_short(&shard).await {
            not_reading.iter().for_each(|liveness| liveness.shut_down());
        }
    }
}

/// Returns whether any shard has too little free memory for its next response.
async fn answers_are_short(shard: &KafkaShard) -> bool {
    let short = |shard: &Rc<KafkaShard>| shard.admission().answers_are_short();
    shard.sharded().map(Lane::Kafka, short).await.contains(&true)
}

/// Returns how long a connection may stay without any traffic. `None` means for ever.
fn idle_max(shard: &KafkaShard) -> Option<Duration> {
    u64::try_from(shard.settings().connections_max_idle_ms).ok().map(Duration::from_millis)
}
