//! The driver of a [`GroupStm`]: starts its [`Runtime`], and adds parked requests and the removal
//! of offsets that have expired or whose topics were deleted.
//!
//! When the runtime drops its state, all parked requests are refused.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::{Notify, oneshot};
use ailurus_cluster::ClusterShard;
use ailurus_model::TopicId;
use ailurus_partition::{Partition, TransactionOutcome};
use ailurus_replica::Receipt;
use ailurus_rt as rt;
use ailurus_stm::{Loaded, LogRecord, Now, Refuse, Runtime, Stm, Tick};
use bytes::Bytes;

use crate::codec::FormatError;
use crate::error::CoordinatorError;
use crate::group::config::GroupCoordinatorConfig;
use crate::group::deletions::Deletions;
use crate::group::effects::{GroupEffects, ParkedReply};
use crate::group::event_log::GroupEventLog;
use crate::group::format::GroupRecord;
use crate::group::request::ReplyToken;
use crate::group::stm::GroupStm;
use crate::late_requests::CommitConnections;

/// Delay before a state machine asks again for a controller that confirms the deletion of topics.
const CATCH_UP_RETRY: Duration = Duration::from_millis(100);

type Parked = oneshot::Sender<(ParkedReply, Option<Receipt>)>;

/// The runtime of the groups of one partition.
pub(crate) type GroupRuntime = Runtime<GroupStm>;

/// The impure state that receives the effects of a [`GroupStm`].
pub struct GroupEffectSink {
    config: Rc<GroupCoordinatorConfig>,
    events: Rc<GroupEventLog>,
    parked: RefCell<HashMap<ReplyToken, Parked>>,
    next_token: Cell<u64>,
    /// Names of topics that were deleted while the state machine was loading.
    deleted_meanwhile: RefCell<BTreeSet<Rc<str>>>,
    deletions: RefCell<Deletions>,
    pub(crate) connections: RefCell<CommitConnections>,
}

impl LogRecord for GroupRecord {
    type Error = FormatError;

    fn encode(&self) -> (Bytes, Option<Bytes>) {
        GroupRecord::encode(self)
    }

    fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, FormatError> {
        GroupRecord::decode(key, value)
    }
}

impl Stm for GroupStm {
    type Record = GroupRecord;
    type Effects = GroupEffects;
    type EffectSink = GroupEffectSink;
    type Error = CoordinatorError;

    fn load(&mut self, now: Now, loaded: Loaded<GroupRecord>) {
        match loaded {
            Loaded::Record(record) => GroupStm::load(self, now, &record),
            Loaded::Pending(producer_id, record) => self.replay_pending(producer_id, record),
            Loaded::Marker(producer_id, outcome) => self.end_transaction(producer_id, outcome),
            Loaded::Lost(_) => {}
        }
    }

    fn take_records(effects: &mut GroupEffects) -> Vec<GroupRecord> {
        std::mem::take(&mut effects.records)
    }

    fn appended(&mut self, now: Now, records: &[GroupRecord], effects: &mut GroupEffects) {
        GroupStm::appended(self, now, records, effects);
    }

    fn append_failed(
        &mut self,
        now: Now,
        records: &[GroupRecord],
        error: CoordinatorError,
        effects: &mut GroupEffects,
    ) {
        effects.answers.iter_mut().for_each(|(_, answer)| answer.refuse(error));
        GroupStm::append_failed(self, now, records, error, effects);
    }

    fn next_deadline(&self) -> Option<Tick> {
        GroupStm::next_deadline(self)
    }

    fn on_time(&mut self, now: Now, effects: &mut GroupEffects) {
        GroupStm::on_time(self, now, effects);
    }

    fn close(self, error: CoordinatorError) -> GroupEffects {
        GroupStm::close(self, error)
    }

    /// Writes the events to the broker's log output, and passes the answers to the parked requests.
    fn deliver(sink: &GroupEffectSink, effects: GroupEffects, last: Option<Receipt>) {
        effects.events.iter().for_each(|event| sink.events.write(event));
        for (token, answer) in effects.answers {
            let sender = sink.parked.borrow_mut().remove(&token).expect("a token is answered once");
            let _nobody_waits_any_more = sender.send((answer, last));
        }
    }
}

/// Starts to load the groups of `partition`. Afterwards, the offsets of deleted topics are removed;
/// see [`GroupStm::forget_topics`]. For `held`, see [`GroupStm::with_held`].
pub(crate) fn start(
    partition: Rc<Partition>,
    config: Rc<GroupCoordinatorConfig>,
    held: Rc<Cell<u64>>,
    events: Rc<GroupEventLog>,
    attention: Rc<Notify>,
    cluster: Rc<ClusterShard>,
) -> Rc<GroupRuntime> {
    let sink = GroupEffectSink {
        config,
        events,
        parked: RefCell::default(),
        next_token: Cell::new(0),
        deleted_meanwhile: RefCell::default(),
        deletions: RefCell::default(),
        connections: RefCell::new(CommitConnections::new(rt::now())),
    };
    let runtime = Runtime::new(partition, sink, attention);
    runtime.spawn(rt::TaskClass::Recovery, load(runtime.clone(), held, cluster));
    runtime
}

async fn load(runtime: Rc<GroupRuntime>, held: Rc<Cell<u64>>, cluster: Rc<ClusterShard>) {
    let empty = || GroupStm::with_held(runtime.sink.config.clone(), held.clone()).with_catalog(cluster.clone());
    let Some(mut stm) = runtime.read_log(empty).await else { return };
    abort_orphans(&runtime, &mut stm);
    // The previous coordinator may have known topics that this broker has not heard of yet.
    // They must not be taken for deleted topics, whose offsets and assignments are removed.
    let gone = |name: &str, id| !is_there(&cluster, name, id);
    if has_unknown_topics(&stm, gone).await {
        while !cluster.catch_up().await {
            rt::sleep(CATCH_UP_RETRY).await;
        }
    }
    let loaded_end = stm.offsets_end();
    runtime.serve(stm);
    let _closed = runtime.carry_out(|stm, now, effects| stm.loaded(now, effects));
    // A new topic with the same name may exist. Offsets without a topic id can only be matched
    // by the name of the deleted topic.
    let deleted = runtime.sink.deleted_meanwhile.take();
    let gone = |name: &str, id| gone(name, id) || (id == TopicId::NONE && deleted.contains(name));
    forget_topics(&runtime, gone, |_| loaded_end).await;
    runtime.spawn(rt::TaskClass::Compaction, sweep(runtime.clone()));
}

/// Drops the pending offsets of transactions that are not open in the partition. Their markers
/// were lost to damage, so nothing else would end them.
fn abort_orphans(runtime: &GroupRuntime, stm: &mut GroupStm) {
    let mut orphans = stm.pending_producers();
    for open in runtime.log().partition().describe_producers().iter().filter(|it| it.transaction_start.is_some()) {
        orphans.remove(&open.producer_id);
    }
    for producer_id in orphans {
        let partition = runtime.log().partition().id();
        tracing::error!(%partition, producer_id, "the marker of a transaction is missing: its offsets are dropped");
        stm.end_transaction(producer_id, TransactionOutcome::Abort);
    }
}

/// Runs an operation whose reply is sent under a token, possibly by a later operation. Waits
/// for that reply.
pub(crate) async fn ask_parked(
    runtime: &GroupRuntime,
    verb: impl FnOnce(&mut GroupStm, Now, ReplyToken, &mut GroupEffects),
) -> Result<ParkedReply, CoordinatorError> {
    let token = ReplyToken(runtime.sink.next_token.get());
    runtime.sink.next_token.set(token.0 + 1);
    let (sender, receiver) = oneshot::channel();
    runtime.sink.parked.borrow_mut().insert(token, sender);
    if let Err(error) = runtime.carry_out(|stm, now, effects| verb(stm, now, token, effects)) {
        runtime.sink.parked.borrow_mut().remove(&token);
        return Err(error);
    }
    let (mut answer, last) = receiver.await.map_err(|oneshot::Dropped| CoordinatorError::NotCoordinator)?;
    runtime.until_acked_at(&mut answer, last).await;
    Ok(answer)
}

/// Periodically removes expired offsets.
async fn sweep(runtime: Rc<GroupRuntime>) {
    let interval = Duration::from_millis(runtime.sink.config.offsets_retention_check_interval_ms);
    loop {
        rt::sleep_coarse(interval).await;
        let Ok(groups) = runtime.look(GroupStm::group_ids) else { return };
        for group in groups {
            if runtime.carry_out(|stm, now, effects| stm.expire(now, &group, effects)).is_err() {
                return;
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Removes the offsets of deleted topics in the background. A state machine that is loading does
/// so after the load.
pub(crate) fn on_topics_deleted(runtime: &Rc<GroupRuntime>, topics: &BTreeMap<TopicId, Rc<str>>) {
    if runtime.is_loading() {
        runtime.sink.deleted_meanwhile.borrow_mut().extend(topics.values().cloned());
    }
    if let Ok(end) = runtime.look(GroupStm::offsets_end)
        && runtime.sink.deletions.borrow_mut().add(topics, end)
    {
        runtime.spawn(rt::TaskClass::Compaction, forget_deleted(runtime.clone()));
    }
}

async fn forget_deleted(runtime: Rc<GroupRuntime>) {
    let next_scan = || runtime.sink.deletions.borrow_mut().next_scan();
    while let Some(topics) = next_scan() {
        forget_topics(&runtime, |name, id| topics.contains(name, id), |name| topics.offsets_end(name)).await;
    }
}

/// Removes the offsets of deleted topics; see [`GroupStm::forget_topics`].
async fn forget_topics(runtime: &GroupRuntime, gone: impl Fn(&str, TopicId) -> bool, before: impl Fn(&str) -> u64) {
    let Ok(groups) = runtime.look(GroupStm::group_ids) else { return };
    for group in groups {
        let forget = |stm: &mut GroupStm, now, effects: &mut GroupEffects| {
            stm.forget_topics(now, &group, &gone, &before, effects)
        };
        if runtime.carry_out(forget).is_err() {
            return;
        }
        rt::yield_if_needed().await;
    }
}

/// Returns whether the topic `name` exists and has this id. [`TopicId::NONE`] matches any id.
pub(crate) fn is_there(cluster: &ClusterShard, name: &str, id: TopicId) -> bool {
    cluster.state().topic(name).is_some_and(|topic| id == TopicId::NONE || id == topic.id)
}

/// Returns whether [`GroupStm::has_unknown_topics`] is true for any group of `stm`.
async fn has_unknown_topics(stm: &GroupStm, topics: impl Fn(&str, TopicId) -> bool) -> bool {
    for group in stm.group_ids() {
        if stm.has_unknown_topics(&group, &topics) {
            return true;
        }
        rt::yield_if_needed().await;
    }
    false
}
