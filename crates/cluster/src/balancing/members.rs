//! The leaders of one shard bring the members of their logs to the desired state, and tell the
//! controller when a move has ended.
//!
//! The controller deletes the old replicas at the end of a move, so no leader may rely on one of
//! them afterwards, not even a leader with an outdated state. Two rules ensure this:
//!
//! - Before a leader changes members, it catches up with the controller, in the same term.
//! - Before a leader reports the end of a move, a majority confirms that it still leads.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, Voter};
use ailurus_partition::Partition;
use ailurus_replica::ReplicaSet;
use ailurus_rt::{self as rt, TaskClass};

use crate::controller::command::Command;
use crate::controller::orders::Order;
use crate::shard::ClusterShard;
use crate::shard::leading;

/// The interval at which leaders check whether the next step is possible.
const INTERVAL: Duration = Duration::from_millis(50);
/// Time within which a voter must answer a probe.
const PROBE_TIME_MAX: Duration = Duration::from_secs(2);

/// Changes the members and ends the moves of the partitions that [`crate::shard::leading`] has
/// marked as pending. Runs until the future is dropped.
pub(crate) async fn run(cluster: Rc<ClusterShard>) {
    let pending = &cluster.balancing().pending;
    loop {
        cluster.balancing().more_pending.until(|| (!pending.borrow().is_empty()).then_some(())).await;
        let needs_steps = |partition: Rc<Partition>| leading::needs_steps(cluster.view(), &partition);
        pending.borrow_mut().retain(|id| cluster.partition(*id).is_some_and(needs_steps));
        let partitions: Vec<_> = pending.borrow().iter().filter_map(|id| cluster.partition(*id)).collect();
        change_members(&cluster, &partitions).await;
        end_moves(&cluster, partitions).await;
        rt::sleep(INTERVAL).await;
    }
}

async fn change_members(cluster: &ClusterShard, partitions: &[Rc<Partition>]) {
    let check = |partition: &Rc<Partition>| {
        let (_, next) = next_step(cluster, partition)?;
        let check = rt::spawn(TaskClass::Cluster, can_commit(partition.clone(), next, cluster.node()));
        Some((partition.clone(), partition.leader_epoch(), check))
    };
    let mut ready = Vec::new();
    for (partition, term, check) in partitions.iter().filter_map(check).collect::<Vec<_>>() {
        ready.extend(check.await.then_some((partition, term)));
    }
    if ready.is_empty() || cluster.submit(Command::CatchUp).await.is_err() {
        return;
    }
    for (partition, term) in ready {
        let replica = partition.replica();
        match next_step(cluster, &partition).filter(|_| replica.term() == term) {
            Some((desired, next)) if next.voters.iter().any(|voter| voter.node == cluster.node()) => {
                replica.reconcile_members(&desired);
            }
            // A leader that removed itself would leave the log without one for an election timeout.
            Some((desired, _)) => {
                let any = || desired.voters.iter().find(|voter| replica.in_sync().contains(voter)).map(|it| it.replica);
                if let Some(successor) = leading::successor(cluster.view(), replica, &desired.voters).or_else(any) {
                    leading::begin_transfer(replica, successor);
                }
            }
            None => {}
        }
        rt::yield_if_needed().await;
    }
}

/// Returns false if `next` has two voters, and the other one has just failed. Two voters need each
/// other, so this step would stop the log.
async fn can_commit(partition: Rc<Partition>, next: ReplicaSet, own: NodeId) -> bool {
    match next.voters[..] {
        [leader, other] | [other, leader] if leader.node == own => {
            rt::timeout(PROBE_TIME_MAX, partition.replica().probe(other.replica)).await.unwrap_or(false)
        }
        _ => true,
    }
}

/// Returns the desired members and the next ones, if a step is possible now. An in-sync voter is
/// removed only when all replicas that the move adds are in-sync voters.
fn next_step(cluster: &ClusterShard, partition: &Partition) -> Option<(ReplicaSet, ReplicaSet)> {
    let desired = leading::desired_members(cluster.view(), partition)?;
    let (next, in_sync) = (partition.replica().next_members(&desired)?, partition.replica().in_sync_voters());
    let is_behind = |broker| in_sync.iter().all(|voter: &Voter| voter.node != broker);
    let weakens = in_sync.iter().any(|voter| !next.voters.contains(voter))
        && cluster.state().plan().moves.get(&partition.id()).is_some_and(|it| it.added().any(is_behind));
    (!weakens).then_some((desired, next))
}

async fn end_moves(cluster: &ClusterShard, partitions: Vec<Rc<Partition>>) {
    let confirm = |partition: Rc<Partition>| {
        let (state, id, replica) = (cluster.state(), partition.id(), partition.replica().clone());
        let revision = state.plan().moves.get(&id).and(state.partition(id))?.revision;
        let is_complete = replica.has_members(&leading::desired_members(cluster.view(), &partition)?);
        let term = replica.term();
        let confirmed = async move {
            (replica.read_barrier().await.is_ok() && replica.term() == term).then_some(Order::End(id, revision))
        };
        (is_complete || rt::planted!("end a move before its members are committed"))
            .then(|| rt::spawn(TaskClass::Cluster, confirmed))
    };
    let (confirmations, mut orders) = (partitions.into_iter().filter_map(confirm).collect::<Vec<_>>(), Vec::new());
    for confirmation in confirmations {
        orders.extend(confirmation.await);
    }
    // The next round repeats what has failed.
    let _ = cluster.order(orders).await;
}
