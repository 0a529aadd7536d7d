//! Closes the connections of a shard whose clients have stopped sending or reading, and those of
//! producers that wait for a coordinator which has gone (see `awaited_offsets`).

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant, Lane};

use crate::connection::awaited_offsets::AwaitedOffsets;
use crate::connection::liveness::Liveness;
use crate::shard::KafkaShard;

/// Interval between two rounds of the sweeper.
const SWEEP: Duration = Duration::from_millis(500);

/// Closes connections that are idle, and connections that hold memory for which others wait. Runs
/// as one task per shard.
pub(crate) async fn sweep(shard: Rc<KafkaShard>) {
    loop {
        rt::sleep_lazily(SWEEP).await;
        let (now, idle_max) = (rt::now(), idle_max(&shard));
        let (mut not_reading, mut due) = (Vec::new(), Vec::new());
        for liveness in shard.connections().open() {
            if liveness.is_too_slow(now) | liveness.is_idle(now, idle_max) {
                liveness.shut_down();
            } else if liveness.ignores_answer(now) {
                not_reading.push(liveness);
            } else if let Some(offsets) = due_offsets(&shard, &liveness, now) {
                due.push((liveness, offsets));
            }
        }
        // A response holds memory of the shards that own its partitions, so all shards are asked.
        if !not_reading.is_empty() && answers_are_short(&shard).await {
            not_reading.iter().for_each(|liveness| liveness.shut_down());
        }
        if !due.is_empty() {
            Box::pin(close_stalled(&shard, due)).await;
        }
    }
}

/// Returns the offsets that a connection's client has announced, if they should have arrived.
fn due_offsets(shard: &KafkaShard, liveness: &Liveness, now: Instant) -> Option<AwaitedOffsets> {
    let mut awaited = liveness.client()?.awaited_offsets();
    let awaited = awaited.as_deref_mut()?;
    awaited.is_due(shard.cluster().leader(awaited.partition), now).then(|| awaited.clone())
}

/// Stops waiting for `offsets`. Returns false if the client has sent a later request meanwhile.
fn take_offsets(liveness: &Liveness, offsets: &AwaitedOffsets) -> bool {
    liveness.client().is_some_and(|client| client.awaited_offsets().take_if(|it| **it == *offsets).is_some())
}

/// Closes the connections whose offsets have not arrived, if the coordinator of their group is
/// alive. The connections of groups without such a coordinator are due again in the next round.
async fn close_stalled(shard: &KafkaShard, due: Vec<(Rc<Liveness>, AwaitedOffsets)>) {
    let (cluster, mut stalled) = (shard.cluster(), Vec::new());
    // Only the first offsets of a transaction are noticed. Later ones can be missing only if a
    // broker has come or gone since.
    let changed_at = cluster.state().nodes().filter_map(|it| Some(cluster.broker_status(it)?.since)).max();
    for (liveness, offsets) in due {
        match shard.transactions().offsets_arrived_at(offsets.transactional_id.clone()).await {
            Some(arrived_at) if Some(arrived_at) >= changed_at => _ = take_offsets(&liveness, &offsets),
            Some(_) | None => stalled.push((liveness, offsets)),
        }
    }
    if stalled.is_empty() {
        return;
    }
    let partitions = BTreeSet::from_iter(stalled.iter().map(|(_, offsets)| offsets.partition));
    let positions = cluster.positions(partitions.into_iter().collect()).await;
    let answering = BTreeSet::from_iter(positions.iter().map(|it| (it.partition, it.broker)));
    stalled.retain(|(liveness, offsets)| {
        let has_answered = offsets.coordinator.is_some_and(|(at, _)| answering.contains(&(offsets.partition, at)));
        let is_current = cluster.leader(offsets.partition) == offsets.coordinator;
        is_current && (has_answered || offsets.has_lasting_coordinator(rt::now())) && take_offsets(liveness, offsets)
    });
    stalled.iter().for_each(|(liveness, _)| liveness.shut_down());
    if let Some((_, first)) = stalled.first() {
        tracing::info!(
            producers = stalled.len(),
            first = rt::log_excerpt(&first.transactional_id),
            "closing the connections of stalled producers, so that they look for the coordinator of their group"
        );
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
