//! The duties of the replicas that lead on one shard: they notice that their members must change,
//! and hand the leadership to the replica that should have it.
//!
//! Of the in-sync replicas whose brokers serve and are not drained, the first one in the
//! partition's list should lead. The planner keeps these lists even.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, ReplicaId, TopicIdPartition, Voter};
use ailurus_partition::Partition;
use ailurus_replica::{Replica, ReplicaSet};
use ailurus_rt::{self as rt, TaskClass};

use crate::controller::Controller;
use crate::controller::command::Command;
use crate::controller::{orders, voters};
use crate::metadata::state::ClusterState;
use crate::shard::ClusterShard;
use crate::shard::status::{BrokerStatus, Presence};
use crate::shard::view::View;

/// The longest interval at which the leaders of a shard are checked.
const INTERVAL: Duration = Duration::from_millis(500);
/// The shortest time between two checks, while the cluster changes.
const INTERVAL_MIN: Duration = Duration::from_millis(50);
/// The pause after a check for each partition in it, so that checks take a small part of the time.
const PAUSE_PER_PARTITION: Duration = Duration::from_micros(25);
/// Time for which a broker must have served before it takes leaderships from another one that
/// serves. A broker that fails again and again therefore gets none.
const PROBATION: Duration = Duration::from_secs(2);
/// Minimum time between two transfers of the controller's role to an intermediary. With several
/// broken links, no broker may reach all others.
const INTERMEDIARY_INTERVAL: Duration = Duration::from_secs(30);
/// Time after which an unreachable voter of the controller's log is replaced, if possible.
const VOTER_ABSENCE_MAX: Duration = Duration::from_secs(30);
/// The interval at which offline replicas are replaced. A failing disk fails the new ones, too.
const RENEW_INTERVAL: Duration = Duration::from_secs(6);

/// The transfers of leadership that one check finds due. Each is an election, and a broker that
/// returns may be the preferred leader of tens of thousands of partitions.
#[derive(Default)]
struct Transfers {
    /// Number of transfers that may still begin in this check.
    allowed: usize,
    /// The partitions that wait for the next check.
    deferred: BTreeSet<TopicIdPartition>,
}

impl Transfers {
    /// Returns whether the transfer of `partition` may begin in this check, and defers it
    /// otherwise.
    fn admit(&mut self, partition: TopicIdPartition) -> bool {
        if self.allowed == 0 {
            self.deferred.insert(partition);
            return false;
        }
        self.allowed -= 1;
        true
    }
}

/// Performs the duties of this shard's leaders. Runs until the future is dropped.
pub(crate) async fn run(cluster: Rc<ClusterShard>) {
    until_several_brokers(cluster.view()).await;
    let (mut checked_at, mut hand_over_due_at) = (rt::Instant::ZERO, rt::Instant::ZERO);
    let mut transfers = Transfers::default();
    loop {
        let changed = cluster.changed().notified();
        let mut is_done = true;
        if let Some(controller) = cluster.controller() {
            exit_if_failed(&cluster, &controller);
            is_done &= lead_controller(cluster.view(), &controller);
            let may_hand_over = rt::now() >= hand_over_due_at && cluster.view().has_been_controller(PROBATION);
            if may_hand_over && hand_over_to_intermediary(cluster.view(), controller.replica()) {
                hand_over_due_at = rt::now() + INTERMEDIARY_INTERVAL;
            }
            cluster.share_controller_status(&controller);
            match (cluster.view().own_presence(), cluster.storage().is_full()) {
                (Presence::Serving, true) => cluster.set_presence(Presence::DiskFull).await,
                (Presence::DiskFull, false) => cluster.set_presence(Presence::Serving).await,
                _ => {}
            }
        }
        let since = std::mem::replace(&mut checked_at, rt::now());
        let partitions = partitions_to_check(&cluster, since, std::mem::take(&mut transfers.deferred));
        // A stop has a time limit for handing over all leaderships.
        let is_stopping = cluster.view().own_presence() == Presence::Stopping;
        transfers.allowed =
            if is_stopping { cluster.host().elections_max() } else { cluster.host().elections_allowed() };
        for partition in partitions.iter().filter(|partition| partition.is_leader()) {
            is_done &= lead_partition(&cluster, partition, &mut transfers);
            rt::yield_if_needed().await;
        }
        cluster.reconciler().report_in_steps(&partitions).await;
        if !is_done || rt::timeout_lazily(INTERVAL.saturating_sub(rt::LAZY_DELAY_MAX), changed).await.is_ok() {
            let pause_max = if is_stopping { INTERVAL_MIN } else { INTERVAL };
            rt::sleep_coarse((PAUSE_PER_PARTITION * partitions.len() as u32).clamp(INTERVAL_MIN, pause_max)).await;
        }
    }
}

/// Returns all partitions if the view has changed or a probation has ended since `checked_at`, and
/// otherwise only the active ones and those that are `due`.
fn partitions_to_check(
    cluster: &ClusterShard,
    checked_at: rt::Instant,
    mut due: BTreeSet<TopicIdPartition>,
) -> Vec<Rc<Partition>> {
    due.extend(cluster.host().take_active());
    match must_check_all(cluster.view(), checked_at) {
        true => cluster.partitions(),
        false => due.into_iter().filter_map(|partition| cluster.partition(partition)).collect(),
    }
}

fn must_check_all(view: &View, checked_at: rt::Instant) -> bool {
    let ends_probation = |status: BrokerStatus| (checked_at..=rt::now()).contains(&(status.since + PROBATION));
    checked_at <= view.changed_at() || view.statuses().brokers().any(ends_probation)
}

/// Ends a broker whose replica of the controller's log has failed. It would otherwise count as a
/// healthy voter, and serve clients from a state that never changes again.
fn exit_if_failed(cluster: &ClusterShard, controller: &Controller) {
    if controller.replica().log().failed() {
        tracing::error!(dir = %cluster.data_dir().display(), "the controller's log cannot be written");
        rt::fatal(rt::Fatal::DiskFailed);
    }
}

async fn until_several_brokers(view: &View) {
    view.changed().until(|| view.has_peers().then_some(())).await;
}

/// Returns whether `state` contains the placement of all `members`. Otherwise an earlier leader has
/// acted on a newer state, and this one must not undo that.
fn is_current(state: &ClusterState, members: &ReplicaSet) -> bool {
    members.iter().all(|member| member.replica <= state.last_replica())
}

/// Returns the members that the log of a partition should have, unless the view is outdated.
pub(crate) fn desired_members(view: &View, partition: &Partition) -> Option<ReplicaSet> {
    let state = view.state();
    let placed = state.partition(partition.id()).filter(|_| is_current(&state, &partition.replica().members()))?;
    let voters = state.target(partition.id(), placed).iter().map(|replica| replica.voter()).collect();
    Some(ReplicaSet { voters, learners: Vec::new() })
}

/// Returns whether a partition leads, and must change its members or end a move.
pub(crate) fn needs_steps(view: &View, partition: &Partition) -> bool {
    let differs = || desired_members(view, partition).is_some_and(|desired| !partition.replica().has_members(&desired));
    partition.is_leader() && (view.state().plan().moves.contains_key(&partition.id()) || differs())
}

/// Performs the duties of one leader. Returns false if it should be checked again soon.
fn lead_partition(cluster: &ClusterShard, partition: &Partition, transfers: &mut Transfers) -> bool {
    let (view, replica) = (cluster.view(), partition.replica());
    let Some(ReplicaSet { voters: mut preferred, .. }) = desired_members(view, partition) else { return true };
    let is_new = needs_steps(view, partition) && cluster.balancing().pending.borrow_mut().insert(partition.id());
    if is_new {
        cluster.balancing().more_pending.notify_all();
    }
    // The old order applies until all new replicas vote, so that the leader changes only once.
    if let Some(placed) = view.state().partition(partition.id())
        && !preferred.iter().all(|voter| replica.members().voters.contains(voter))
    {
        preferred = placed.replicas.iter().map(|replica| replica.voter()).collect();
    }
    // A leader that accepts no proposals already hands over, or is being relocated.
    match successor(view, replica, &preferred).filter(|_| replica.accepts()) {
        Some(_) if !transfers.admit(partition.id()) => return false,
        Some(successor) => begin_transfer(replica, successor),
        None => {}
    }
    !is_new
}

/// Changes the members of the controller's log. Returns false if another step may follow at once.
fn lead_controller(view: &View, controller: &Controller) -> bool {
    let (state, replica) = (view.state(), controller.replica());
    let members = replica.members();
    if !controller.accepts() || !is_current(&state, &members) {
        return true;
    }
    let (mut vacated, mut all): (Vec<Voter>, Vec<Voter>) =
        state.controller_replicas().partition(|member| orders::is_vacated(&state, member.node));
    // If the voters become fewer, the controller remains one of them.
    all.sort_by_key(|member| member.node != view.node());
    let is_gone = |member: &Voter| view.has_been(member.node, Presence::Unreachable, VOTER_ABSENCE_MAX);
    let gone: Vec<Voter> = all.iter().copied().filter(is_gone).collect();
    if vacated.iter().any(|member| members.voters.contains(member)) && gone.len() < all.len() {
        // Fewer voters are better than waiting for a successor that may never answer.
        vacated.extend(all.extract_if(.., |member| gone.contains(member) && !members.voters.contains(member)));
    }
    let mut desired = voters::desired(&all, &members.voters, &replica.in_sync(), &gone);
    desired.learners.extend(vacated);
    let is_leaving = view.own_presence() == Presence::Stopping || state.plan().modes.contains_key(&view.node());
    match successor(view, replica, &desired.voters).filter(|_| is_leaving) {
        Some(successor) => begin_transfer(replica, successor),
        None => _ = replica.reconcile_members(&desired),
    }
    replica.members() == members
}

/// Transfers the controller's role to the intermediary of a broker that this controller cannot
/// reach, because such a broker gets no metadata. Returns whether there is such a broker among the
/// voters.
fn hand_over_to_intermediary(view: &View, replica: &Rc<Replica>) -> bool {
    let is_missed = |broker: &NodeId| replica.in_sync().iter().all(|member| member.node != *broker);
    let is_intermediary = |voter: &Voter| {
        view.intermediaries().iter().any(|(to, intermediary)| *intermediary == voter.node && is_missed(to))
    };
    let intermediaries: Vec<Voter> = replica.members().voters.into_iter().filter(is_intermediary).collect();
    hand_over(view, replica, &intermediaries);
    !intermediaries.is_empty()
}

/// Begins to transfer the leadership, if another one of the `preferred` replicas should lead.
fn hand_over(view: &View, replica: &Rc<Replica>, preferred: &[Voter]) {
    if let Some(successor) = successor(view, replica, preferred) {
        begin_transfer(replica, successor);
    }
}

/// Hands the leadership to `successor` in the background.
pub(crate) fn begin_transfer(replica: &Rc<Replica>, successor: ReplicaId) {
    let replica = replica.clone();
    rt::spawn(TaskClass::Cluster, async move { replica.transfer(successor).await }).detach();
}

/// Returns the first of the `preferred` replicas that is able to lead, unless this is `leader`.
/// Drained brokers come last.
pub(crate) fn successor(view: &View, leader: &Replica, preferred: &[Voter]) -> Option<ReplicaId> {
    let stays = matches!(view.own_presence(), Presence::Starting | Presence::Serving);
    let is_drained = |broker| view.state().plan().modes.contains_key(&broker);
    let is_preferred = preferred.iter().any(|member| member.node == view.node()) && !is_drained(view.node());
    let probation = if stays && is_preferred { PROBATION } else { Duration::ZERO };
    let is_able = |member: &&Voter| match member.node == view.node() {
        true => stays,
        false => {
            let serves = view.has_been(member.node, Presence::Serving, probation);
            serves && leader.members().voters.contains(member) && leader.in_sync().contains(member)
        }
    };
    let first = preferred.iter().filter(|member| !is_drained(member.node)).find(is_able);
    first
        .or_else(|| preferred.iter().find(is_able))
        .filter(|member| member.node != view.node())
        .map(|member| member.replica)
}

/// Asks the controller to replace this shard's offline replicas, where a majority of the
/// partition's replicas is in sync without them. Runs until the future is dropped.
pub(crate) async fn renew_offline(cluster: Rc<ClusterShard>) {
    until_several_brokers(cluster.view()).await;
    loop {
        // The status must be newer than the failure. Otherwise two replicas that fail together each
        // consider the other one in sync, and a majority is deleted.
        let failed = cluster.reconciler().failed_logs();
        rt::sleep_lazily(RENEW_INTERVAL).await;
        let is_dispensable = |partition| {
            let status = cluster.status(partition).filter(|status| !status.in_sync().contains(&cluster.node()));
            let in_sync = status.map_or(0, |status| status.in_sync().len());
            cluster.state().partition(partition).is_some_and(|placed| 2 * in_sync > placed.replicas.len())
        };
        let lost: Vec<_> =
            failed.iter().filter(|log| is_dispensable(log.topic)).map(|log| (log.topic, log.replica)).collect();
        if !lost.is_empty() {
            tracing::warn!(replicas = lost.len(), "offline replicas are replaced by copies from other brokers");
            // The next interval repeats a command that fails.
            let _ = cluster.submit(Command::RenewReplicas(lost)).await;
        }
    }
}
