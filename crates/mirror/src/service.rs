//! The mirrors on one shard: keeps a copy running for each mirrored partition that the shard leads,
//! seals promoted ones, and answers the calls of other shards and brokers.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_client::BearerEffects;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId, SourceAccess};
use ailurus_coordinator::{CommitPartition, CommitRequest, CoordinatorError, FetchRequest, Groups, MirroredCommit};
use ailurus_model::{Offset, Term, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture, Sharded};
use ailurus_service::routing::{self, LeaderService};

use crate::copied_offsets::CopiedOffsets;
use crate::copy::bandwidth::{self, BandwidthAccount, BandwidthGate};
use crate::copy::{Copiers, LedPartition, SAMPLE_INTERVAL};
use crate::messages::{self, CopyFault, CopyStatus, FaultKind, GroupOffsets, MirrorAnswer, MirrorCall, SourceCommits};
use crate::source::SourceCluster;
use crate::source::supplies::SourceSupplies;
use crate::verify::SourceSighting;

/// The number of parts that a shard verifies at a time, unless their batches may be large.
pub(crate) const VERIFIED_PARTS_MAX: u64 = 2;
/// The shortest time between two comparisons with the cluster's state.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The further pause for each compared partition, so that comparisons take little of the time.
const PAUSE_PER_PARTITION: Duration = Duration::from_micros(10);
/// The number of calls that travel together. Their answers fit the limit of a connection.
const CALLS_MAX: usize = 2000;

/// The mirrors on one shard.
pub(crate) struct MirrorService {
    pub(crate) cluster: Rc<ClusterShard>,
    pub(crate) groups: Groups,
    pub(crate) supplies: Rc<SourceSupplies>,
    pub(crate) copiers: RefCell<Copiers>,
    /// Held while a part of a partition is verified, which takes a few megabytes.
    pub(crate) verify_turn: Rc<Semaphore>,
    /// The topic of a source that a verification has last looked up.
    pub(crate) source_sighting: Cell<Option<SourceSighting>>,
    /// Held while a large batch is received, stored or compared; see [`crate::copy::admission`].
    pub(crate) large_permit: Rc<Semaphore>,
    /// Notified while a copy awaits its comparison with the source.
    pub(crate) check_due: Notify,
    copied_offsets: RefCell<CopiedOffsets>,
    all: OnceCell<Sharded<MirrorService>>,
    sources: RefCell<BTreeMap<MirrorId, (SourceAccess, SourceCluster)>>,
    accounts: RefCell<BTreeMap<MirrorId, BandwidthAccount>>,
    tasks: RefCell<Vec<rt::Task<()>>>,
    /// Ends the verifications of clients. They may wait minutes for the source or for bandwidth.
    pub(crate) closing: rt::StopRequest,
    gate: rt::Gate,
}

impl MirrorService {
    pub(crate) fn new(cluster: Rc<ClusterShard>, groups: Groups, effects: BearerEffects) -> Self {
        let (copiers, all, sources, accounts, tasks, copied_offsets) = Default::default();
        let (verify_turn, large_permit, gate) =
            (Semaphore::new(VERIFIED_PARTS_MAX), Semaphore::new(1), rt::Gate::new());
        MirrorService {
            cluster,
            groups,
            supplies: SourceSupplies::new(effects),
            copiers,
            verify_turn,
            source_sighting: Cell::new(None),
            large_permit,
            check_due: Notify::new(),
            copied_offsets,
            all,
            sources,
            accounts,
            tasks,
            closing: rt::StopRequest::new(),
            gate,
        }
    }

    /// Begins to follow the cluster's state. `all` is the service on all shards.
    pub(crate) fn start(self: &Rc<Self>, all: Sharded<MirrorService>) {
        assert!(self.all.set(all).is_ok(), "a service starts once");
        routing::listen(all);
        self.spawn(self.clone().reconcile());
    }

    /// Runs `work` until the service stops.
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + 'static) {
        self.tasks.borrow_mut().push(rt::spawn(rt::TaskClass::Cluster, work));
    }

    /// Ends all tasks, and waits for the calls that are being served.
    pub(crate) async fn close(&self) {
        self.closing.request();
        for task in self.tasks.take() {
            task.cancel().await;
        }
        let copying = self.copiers.borrow_mut().take_tasks();
        for task in copying {
            task.cancel().await;
        }
        self.gate.close().await;
        self.sources.take();
    }

    /// Returns the id of the mirror with this name, or those of all mirrors.
    pub(crate) fn ids(&self, name: Option<&str>) -> Vec<MirrorId> {
        let state = self.cluster.state();
        let wanted = state.mirrors().iter().filter(|(_, it)| name.is_none_or(|name| it.definition.name == name));
        wanted.map(|(id, _)| id).collect()
    }

    /// Returns the definition of a mirror, unless it was removed.
    pub(crate) fn definition(&self, mirror: MirrorId) -> Option<MirrorDefinition> {
        self.cluster.state().mirrors().get(mirror).map(|mirror| mirror.definition.clone())
    }

    /// Returns this shard's client for the source of a mirror.
    pub(crate) async fn source(&self, mirror: MirrorId) -> Result<SourceCluster, CopyFault> {
        let access = self.definition(mirror).ok_or_else(|| FaultKind::Local.because("the mirror was removed"))?.source;
        if let Some((_, source)) = self.sources.borrow().get(&mirror).filter(|(known, _)| *known == access) {
            return Ok(source.clone());
        }
        let source = SourceCluster::new(&access, &self.cluster.settings(), &self.supplies).await?;
        self.sources.borrow_mut().insert(mirror, (access, source.clone()));
        Ok(source)
    }

    /// Sends each call to the leader of its partition, and returns the answers in the same order.
    pub(crate) fn ask(&self, calls: Vec<(TopicIdPartition, MirrorCall)>) -> LocalBoxFuture<Vec<MirrorAnswer>> {
        let (all, pass) = (*self.all.get().expect("the service has started"), self.gate.enter());
        Box::pin(async move {
            let (mut answers, mut calls) = (Vec::with_capacity(calls.len()), calls.into_iter());
            while calls.len() > 0 {
                let part: Vec<_> = calls.by_ref().take(CALLS_MAX).collect();
                let part = match &pass {
                    Ok(_) => routing::ask_leaders(all, part).await,
                    Err(_) => part.iter().map(|_| None).collect(),
                };
                answers.extend(part.into_iter().map(|answer| answer.unwrap_or(MirrorAnswer::Unavailable)));
            }
            answers
        })
    }

    /// Returns the status of each of `partitions` whose leader answers.
    pub(crate) async fn statuses(&self, partitions: Vec<TopicIdPartition>) -> BTreeMap<TopicIdPartition, CopyStatus> {
        let answers = self.ask(partitions.iter().map(|id| (*id, MirrorCall::Status)).collect()).await;
        let known = |(id, answer)| if let MirrorAnswer::Status(status) = answer { Some((id, status)) } else { None };
        partitions.into_iter().zip(answers).filter_map(known).collect()
    }

    /// Returns the partitions of a mirror that are not promoted.
    pub(crate) fn partitions_of(&self, mirror: MirrorId) -> Vec<TopicIdPartition> {
        let state = self.cluster.state();
        let topics = state.topics_of(mirror).filter(|(_, link)| !link.is_promoted);
        topics.flat_map(|(topic, _)| topic.iter().map(|(id, _)| id)).collect()
    }

    /// Returns the status of a partition that leads on this shard.
    pub(crate) fn status(&self, partition: &Partition) -> Option<CopyStatus> {
        let link = self.cluster.state().topic_by_id(partition.id().topic)?.mirror.filter(|_| partition.is_leader())?;
        let copy = self.copiers.borrow().get(link.mirror, partition.id());
        let status = CopyStatus {
            start: partition.log_start(),
            end: partition.replica().committed_end(),
            is_sealed: !partition.is_read_only(),
            skipped: partition.mirror().missed_offsets(),
            open_transactions: partition.mirror().open_transactions().0 as u32,
            producer_id_max: partition.mirror().producer_id_max().unwrap_or(-1),
            ..copy.map(|copy| copy.status()).unwrap_or_default()
        };
        Some(status.with_exactness(partition.mirror().standing().exactness))
    }

    async fn reconcile(self: Rc<Self>) {
        let cluster = self.cluster.clone();
        cluster.changed().until(|| cluster.state().mirrors().was_used().then_some(())).await;
        loop {
            let changed = cluster.changed().notified();
            let (led, compared, is_done) = self.seal_and_list();
            let is_idle = led.is_empty() && is_done;
            self.copiers
                .borrow_mut()
                .reconcile(&cluster, led, &self.large_permit, &self.supplies, |mirror| self.bandwidth_gate(mirror));
            if self.copiers.borrow().all().iter().any(|copy| copy.awaits_check()) {
                self.check_due.notify_all();
            }
            self.sources.borrow_mut().retain(|id, _| cluster.state().mirrors().get(*id).is_some());
            self.accounts.borrow_mut().retain(|id, _| cluster.state().mirrors().get(*id).is_some());
            rt::sleep(PAUSE_MIN + PAUSE_PER_PARTITION * compared).await;
            if is_idle {
                changed.await;
            } else if is_done {
                _ = rt::timeout(SAMPLE_INTERVAL, changed).await;
            }
        }
    }

    /// Seals the promoted partitions that this shard leads, and returns the mirrored ones. Also
    /// returns the number of compared partitions, and whether all seals have succeeded.
    fn seal_and_list(&self) -> (BTreeMap<MirrorId, Vec<LedPartition>>, u32, bool) {
        let (state, mut led, mut compared, mut is_done) = (self.cluster.state(), BTreeMap::new(), 0, true);
        for (topic, link) in state.topics().filter_map(|topic| Some((topic, topic.mirror?))) {
            compared += topic.partitions.len() as u32;
            for partition in topic.iter().filter_map(|(id, _)| self.cluster.partition(id)).filter(|it| it.is_leader()) {
                match link.is_promoted {
                    true => {
                        let copy = self.copiers.borrow().get(link.mirror, partition.id());
                        let copy = copy.filter(|copy| copy.link.epoch == link.epoch);
                        is_done &= partition.mirror().seal(copy.map_or(Offset::ZERO, |copy| copy.source_end())).is_ok();
                    }
                    false => {
                        led.entry(link.mirror).or_insert_with(Vec::new).push((partition, topic.name.clone(), link))
                    }
                }
            }
        }
        (led, compared, is_done)
    }

    fn bandwidth_gate(self: &Rc<Self>, mirror: MirrorId) -> BandwidthGate {
        let service = self.clone();
        Rc::new(move |bytes| {
            let service = service.clone();
            Box::pin(async move { service.pay(mirror, bytes).await })
        })
    }

    /// Charges bytes to the limit of a mirror, and waits until they are within it.
    pub(crate) async fn pay(&self, mirror: MirrorId, bytes: u64) {
        let (limit, shards, keeper) = {
            let state = self.cluster.state();
            let limit = state.mirrors().get(mirror).map_or(0, |mirror| mirror.definition.bytes_per_second);
            let mut partitions = state.topics_of(mirror).flat_map(|(topic, _)| topic.iter().map(|(id, _)| id));
            let keeper = partitions.find(|id| self.cluster.leader(*id).is_some());
            (limit, state.nodes().len() as u32 * u32::from(rt::shard_count()), keeper)
        };
        if limit == 0 {
            return;
        }
        let wait = match self.ask(Vec::from_iter(keeper.map(|id| (id, MirrorCall::Charge(mirror, bytes))))).await.pop()
        {
            Some(MirrorAnswer::Charged(wait_ms)) => Duration::from_millis(wait_ms),
            // Without the account, each shard keeps to its share.
            _ => bandwidth::time_for(bytes, limit) * shards,
        };
        rt::sleep(wait).await;
    }

    fn charge(&self, mirror: MirrorId, bytes: u64) -> Option<Duration> {
        let limit = self.cluster.state().mirrors().get(mirror)?.definition.bytes_per_second;
        let mut accounts = self.accounts.borrow_mut();
        Some(accounts.entry(mirror).or_insert_with(BandwidthAccount::new).charge(bytes, limit, rt::now()))
    }

    /// Returns the term of a `coordinator` partition on this shard.
    fn term(&self, coordinator: TopicIdPartition) -> Option<Term> {
        self.cluster.partition(coordinator).map(|it| it.leader_epoch())
    }

    /// Stores the offsets of a group whose `coordinator` partition leads on this shard.
    async fn commit(&self, coordinator: TopicIdPartition, read: SourceCommits) -> Option<MirrorAnswer> {
        // From here on, this shard refuses the older offsets of comparisons that are under way.
        let (cluster, copied) = (&self.cluster, &read.limited);
        cluster.changed().until(|| (Some(cluster.state().revision()) >= copied.promoted_at).then_some(())).await;
        let since_ms = cluster.state().mirrors().get(copied.mirror)?.definition.created_ms;
        let (term, topics) = (self.term(coordinator)?, self.commit_topics(copied)?);
        if topics.is_empty() {
            return Some(MirrorAnswer::Committed);
        }
        let received_after_ms = self.copied_offsets.borrow_mut().note(term, &read, rt::unix_ms());
        let (group_id, mirrored) = (read.limited.group, Some(MirroredCommit { since_ms, received_after_ms }));
        let request = CommitRequest { group_id, generation: -1, topics, mirrored, ..Default::default() };
        let results = self.groups.commit(request).await;
        Some(commit_answer(results.into_iter().flat_map(|(_, all)| all).find_map(|it| it.1)))
    }

    /// Compares the offsets of a group whose `coordinator` partition leads on this shard.
    async fn compare(&self, coordinator: TopicIdPartition, read: SourceCommits) -> Option<MirrorAnswer> {
        let topics = Some(read.iter().map(|((topic, index), ..)| (topic, vec![index])).collect());
        let request =
            FetchRequest { group_id: read.limited.group.clone(), member_epoch: -1, topics, ..Default::default() };
        let own = self.groups.fetch(vec![request]).await.pop()?.ok()?.into_iter().flat_map(|(_, all)| all);
        Some(MirrorAnswer::Compared(self.copied_offsets.borrow().compare(self.term(coordinator)?, &read, own)))
    }

    /// Returns the mirrors that still copy topics with these names.
    pub(crate) fn mirrors_of<'a>(&self, topics: impl Iterator<Item = &'a str>) -> BTreeSet<MirrorId> {
        let state = self.cluster.state();
        let links = topics.filter_map(|name| state.topic(name)?.mirror);
        links.filter(|link| !link.is_promoted).map(|link| link.mirror).collect()
    }

    /// Returns whether a group that this shard coordinates has members on the source of a mirror.
    pub(crate) fn is_active_on_source(&self, mirror: MirrorId, group: &str) -> bool {
        self.copied_offsets.borrow().is_active(mirror, group, rt::unix_ms())
    }

    /// Returns the offsets of `copied` by topic, or `None` if this shard lacks a topic.
    fn commit_topics(&self, copied: &GroupOffsets) -> Option<Vec<(String, Vec<CommitPartition>)>> {
        let mut topics = Vec::<(String, Vec<CommitPartition>)>::new();
        for (name, partition, offset, metadata) in copied.offsets.iter().cloned() {
            let link = self.cluster.state().topic(&name)?.mirror.filter(|link| link.mirror == copied.mirror)?;
            let commit = CommitPartition { partition, offset, leader_epoch: -1, metadata };
            match topics.last_mut().filter(|(last, _)| *last == name) {
                _ if link.is_promoted && copied.promoted_at.is_none() => {}
                Some((_, partitions)) => partitions.push(commit),
                None => topics.push((name, vec![commit])),
            }
        }
        Some(topics)
    }
}

/// Returns the answer for a commit with this first error.
fn commit_answer(error: Option<CoordinatorError>) -> MirrorAnswer {
    match error {
        None => MirrorAnswer::Committed,
        Some(CoordinatorError::UnknownMemberId | CoordinatorError::IllegalGeneration) => MirrorAnswer::GroupIsActive,
        Some(error) if ailurus_wire::ErrorCode::from(error).is_retriable() => MirrorAnswer::Unavailable,
        Some(error) => MirrorAnswer::CommitRefused(messages::shortened(error.to_string())),
    }
}

impl LeaderService for MirrorService {
    const CHANNEL: Channel = Channel::Mirror;
    const RESPONSE_BYTES_MAX: u32 = messages::ANSWER_BYTES_MAX;

    type Request = MirrorCall;
    type Response = MirrorAnswer;

    fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    fn serve(self: Rc<Self>, partition: TopicIdPartition, call: MirrorCall) -> LocalBoxFuture<MirrorAnswer> {
        let answer: LocalBoxFuture<_> = match call {
            MirrorCall::Status => {
                let status = self.cluster.partition(partition).and_then(|it| self.status(&it));
                Box::pin(ready(status.map(MirrorAnswer::Status)))
            }
            MirrorCall::Charge(mirror, bytes) => {
                Box::pin(ready(self.charge(mirror, bytes).map(|wait| MirrorAnswer::Charged(wait.as_millis() as u64))))
            }
            // Without the original offsets, none of them counts as later than a commit here.
            MirrorCall::Commit(limited) => {
                let read = SourceCommits { limited, original: Vec::new(), is_active: false };
                Box::pin(async move { self.commit(partition, read).await })
            }
            MirrorCall::Follow(read) => Box::pin(async move { self.commit(partition, read).await }),
            MirrorCall::Compare(read) => Box::pin(async move { self.compare(partition, read).await }),
        };
        Box::pin(async move { answer.await.unwrap_or(MirrorAnswer::Unavailable) })
    }
}
