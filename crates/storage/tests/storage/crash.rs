//! Crash tests of the storage on the simulated disk: random operations, a power failure at a random
//! step, and a check of the recovered data.
//!
//! The model of a log is the list of operations on it. After a crash, the log must be in the state
//! after some prefix of this list, and the prefix must contain all operations that the log had
//! reported as durable. A log with retention may start later than that. A compacted log must
//! contain the newest record of each key, and only records that were written. Entries that logs
//! with write caching acknowledged from memory may be lost, up to the limit for all logs together.
//! At the end, the files may contain only records that can be read.

#![allow(missing_docs, reason = "a test")]

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{
    FormatLevel, Index, NodeId, Offset, OwnerEpoch, PartitionId, ReplicaId, ShardId, Term, TopicId, TopicIdPartition,
    Voter,
};
use ailurus_record::{BatchBuilder, BatchHeader, Limits, records};
use ailurus_rt::Fatal;
use ailurus_rt::sim::disk::DiskFaults;
use ailurus_rt::sim::{Dice, Outcome, Sim, SimConfig, seeds};
use ailurus_storage::{
    DataDir, Log, LogConfig, LogEntry, LogId, LogReadError, LogStart, Storage, StorageConfig, StorageError,
    StoredHardState, WriteCaching,
};
use bytes::Bytes;

/// The limit is so small that it is reached all the time.
const WRITE_CACHING_BYTES_MAX: u64 = 4 << 10;

/// Each value begins with these bytes and a random number, by which it is found in the files.
const VALUE_MAGIC: &[u8] = b"<value>:";
const VALUE_NAME_LEN: usize = VALUE_MAGIC.len() + 8;

#[derive(Clone, Debug)]
enum Op {
    Batch { base: Offset, last: Index, term: Term, bytes: Bytes, truncations: u32 },
    Control { index: Index, term: Term, truncations: u32 },
    Cut { to: Index },
    Start { start: LogStart },
    Hard { state: StoredHardState },
}

/// An entry: first and last index, term, and the batch with its offset (`None` for a control
/// entry).
type Held = (Index, Index, Term, Option<(Offset, Bytes)>);

/// The state of a log after some operations.
#[derive(Clone, Default, Debug, PartialEq)]
struct State {
    entries: Vec<Held>,
    start: LogStart,
    hard: StoredHardState,
}

impl State {
    fn apply(&mut self, op: &Op) {
        match op {
            Op::Batch { base, last, term, bytes, .. } => {
                let first = self.next();
                self.entries.push((first, *last, *term, Some((*base, bytes.clone()))));
            }
            Op::Control { index, term, .. } => self.entries.push((*index, *index, *term, None)),
            Op::Cut { to } => self.entries.retain(|(first, ..)| first < to),
            Op::Start { start } => self.start = *start,
            Op::Hard { state } => self.hard = *state,
        }
    }

    fn next(&self) -> Index {
        self.entries.last().map_or(Index(0), |(_, last, ..)| last.next())
    }

    /// Returns the batches that are not completely before the log start.
    fn batches(&self) -> Vec<Bytes> {
        let served = self.entries.iter().filter(|(_, last, ..)| *last >= self.start.index);
        served.filter_map(|(.., batch)| batch.as_ref().map(|(_, bytes)| bytes.clone())).collect()
    }
}

/// The records that a log may remove by itself.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Policy {
    Keep,
    Delete,
    Compact,
}

impl Policy {
    fn of(replica: u64) -> Policy {
        [Policy::Keep, Policy::Delete, Policy::Compact][replica as usize % 3]
    }

    /// Returns the configuration of the log. With `caching`, it may acknowledge from memory, and
    /// delays flushes for longer than most runs last.
    fn config(replica: u64, caching: bool) -> LogConfig {
        let flush_after = Duration::from_millis(200);
        let write_caching = caching.then_some(WriteCaching { flush_after });
        let erase_within = Duration::from_millis(if caching { 20 } else { 100 });
        // Entries are written early only while they fit into the growing segment.
        let segment_bytes = if replica.is_multiple_of(2) { 4 << 10 } else { 32 << 10 };
        let small = LogConfig { segment_bytes, write_caching, erase_within, ..LogConfig::keeping() };
        match Policy::of(replica) {
            Policy::Keep => small,
            Policy::Delete => LogConfig { delete: true, retention_bytes: Some(8 << 10), ..small },
            Policy::Compact => LogConfig { compact: true, min_cleanable_dirty_permille: 100, ..small },
        }
    }

    /// Returns whether a log that starts at `start` and contains the batches `found` is a valid
    /// result of `state`.
    fn allows(self, state: &State, start: LogStart, found: &[Bytes]) -> bool {
        match self {
            Policy::Keep => state.start == start && is_same_from(start, &state.batches(), found),
            Policy::Delete => {
                // Retention may have moved the log start while the log was read.
                let least = State { start, ..state.clone() }.batches().len();
                let written = state.batches();
                let end = &written[written.len().saturating_sub(found.len())..];
                start.index >= state.start.index && found.len() >= least && is_same_from(start, end, found)
            }
            Policy::Compact => {
                let (written, there) = (records_of(&state.batches()), records_of(found));
                let newest: BTreeMap<&Option<Bytes>, i64> =
                    written.iter().map(|(offset, (key, ..))| (key, *offset)).collect();
                state.start == start
                    && there.iter().all(|(offset, record)| written.get(offset) == Some(record))
                    && newest.values().all(|offset| *offset < start.offset.0 || there.contains_key(offset))
            }
        }
    }
}

/// Returns whether `found` are the batches `written`, except for records before `start`.
fn is_same_from(start: LogStart, written: &[Bytes], found: &[Bytes]) -> bool {
    let (Some((first, later)), Some((first_found, later_found))) = (written.split_first(), found.split_first()) else {
        return written == found;
    };
    let is_erased_front = || {
        let (mut kept, there) =
            (records_of(std::slice::from_ref(first)), records_of(std::slice::from_ref(first_found)));
        kept.retain(|offset, _| *offset >= start.offset.0 || there.contains_key(offset));
        kept == there
    };
    later == later_found && (first == first_found || is_erased_front())
}

/// Key, value and timestamp of a record.
type Content = (Option<Bytes>, Option<Bytes>, i64);

fn records_of(batches: &[Bytes]) -> BTreeMap<i64, Content> {
    let records = batches.iter().flat_map(|batch| records(batch, &Limits::STORED).expect("it decodes"));
    let records = records.map(|record| record.expect("it decodes"));
    records.map(|record| (record.offset.0, (record.key, record.value, record.timestamp))).collect()
}

#[derive(Default)]
struct Model {
    base: State,
    ops: Vec<Op>,
    /// Number of operations that must survive a crash.
    acked: usize,
    /// Number of operations that were acknowledged, including those that were acknowledged from
    /// memory.
    cached: usize,
    durable: bool,
    removing: bool,
    /// Whether the log went offline before it was compared with the model. The operations are then
    /// those of an earlier run, and no flush of this run makes them durable.
    is_unchecked: bool,
}

impl Model {
    /// Adds an operation that may get lost in a crash. Returns the number of operations.
    fn push(&mut self, op: Op) -> usize {
        self.ops.push(op);
        self.ops.len()
    }

    /// Records that the first `count` operations are durable.
    fn ack(&mut self, count: usize) {
        (self.acked, self.durable) = (self.acked.max(count), true);
    }

    fn ack_all(&mut self) {
        if !self.is_unchecked {
            (self.acked, self.durable) = (self.ops.len(), true);
        }
    }

    /// Updates the model with the progress that the log reports.
    fn ack_frontier(&mut self, log: &Log) {
        let frontiers = log.frontiers();
        for (place, op) in self.ops.iter().enumerate() {
            let reached = |frontier: Index| match op {
                Op::Batch { last, truncations, .. } | Op::Control { index: last, truncations, .. } => {
                    *truncations == frontiers.truncations && *last <= frontier
                }
                _ => false,
            };
            if reached(frontiers.durable) {
                (self.acked, self.durable) = (self.acked.max(place + 1), true);
            }
            if reached(frontiers.visible) {
                self.cached = self.cached.max(place + 1);
            }
        }
    }

    /// Returns the size in bytes of the batches that were acknowledged but are not among the first
    /// `found` operations.
    fn lost_bytes(&self, found: usize) -> u64 {
        let acked = self.acked.max(self.cached);
        let batches = self.ops.iter().take(acked).skip(found).map(|op| match op {
            Op::Batch { bytes, .. } => bytes.len() as u64,
            _ => 0,
        });
        batches.sum()
    }

    /// Returns the states in which the log may be after a crash.
    fn allowed(&self) -> Vec<State> {
        let mut state = self.base.clone();
        let mut allowed = Vec::new();
        for count in 0..=self.ops.len() {
            if count > 0 {
                state.apply(&self.ops[count - 1]);
            }
            if count >= self.acked {
                allowed.push(state.clone());
            }
        }
        allowed
    }

    fn now(&self) -> State {
        self.allowed().pop().expect("at least the present")
    }
}

type World = Rc<RefCell<BTreeMap<u64, Model>>>;

/// The component that falsely reports successful flushes.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Liar {
    Nobody,
    Disk,
    /// The storage, which has the planted bug of this name.
    Planted(&'static str),
    /// None of them, but writes and flushes sometimes fail.
    Failing,
}

/// The kind of the random operations.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Mix {
    /// All kinds are frequent, and most batches are large.
    Even,
    /// Appends come in bursts, and their batches stay in the journal's files.
    Busy,
    /// Appends come in bursts and are written early. Runs are short, and end during a commit.
    Early,
}

impl Mix {
    fn config(self) -> StorageConfig {
        let even = StorageConfig { write_caching_bytes_max: WRITE_CACHING_BYTES_MAX, ..StorageConfig::tiny("/data") };
        match self {
            Mix::Even => even,
            Mix::Early => StorageConfig { kept_batch_bytes_max: 0, drain_bytes: 2 << 10, ..even },
            Mix::Busy => StorageConfig {
                kept_batch_bytes_max: 8 << 10,
                spill_tail_bytes_max: 1 << 10,
                cache_bytes: 8 << 10,
                ..even
            },
        }
    }
}

/// Opens the storage. Returns `None` if the disk failed meanwhile.
async fn open(liar: Liar, mix: Mix, level: FormatLevel) -> Option<(DataDir, Rc<Storage>, Vec<Rc<Log>>)> {
    let config = mix.config();
    let opened = async {
        let dir = DataDir::open(&config, 1).await?;
        let (storage, logs) = Storage::open(config, ShardId(0)).await?;
        storage.set_format_level(level);
        Ok((dir, storage, logs))
    };
    opened
        .await
        .map_err(|error: StorageError| assert!(liar == Liar::Failing && is_io(&error), "the storage opens: {error}"))
        .ok()
}

fn is_io(error: &StorageError) -> bool {
    use ailurus_storage::SegmentError;
    matches!(error, StorageError::Io { .. } | StorageError::Segment(SegmentError::Io { .. }))
}

/// Reads all batches of a log.
async fn contents(log: &Rc<Log>) -> Vec<Bytes> {
    let mut next = log.log_start().offset;
    let mut batches = Vec::new();
    while next < log.end_offset() {
        let read = match log.reader().read(next, log.end_offset(), 3000, true).await {
            Ok(read) => read,
            // Retention has moved the log start past this offset meanwhile.
            Err(LogReadError::OutOfRange) if log.log_start().offset > next => {
                batches.clear();
                next = log.log_start().offset;
                continue;
            }
            Err(error) => {
                assert!(log.failed(), "it reads: {error}");
                break;
            }
        };
        assert!(read.next > next, "a read makes progress");
        next = read.next;
        batches.extend(read.batches);
    }
    batches
}

async fn check_recovered(logs: &[Rc<Log>], world: &World) {
    let mut lost_bytes = 0;
    // Retention may move a start while the logs are read, and that is not durable at once.
    let recovered_starts: BTreeMap<u64, LogStart> =
        logs.iter().map(|log| (log.id().replica.0, log.log_start())).collect();
    let replicas: Vec<u64> = world.borrow().keys().copied().collect();
    for replica in replicas {
        let Some(log) = logs.iter().find(|log| log.id().replica.0 == replica) else {
            let model = world.borrow_mut().remove(&replica).expect("it is in the model");
            assert!(model.removing || !model.durable, "replica {replica} was durable and is gone");
            continue;
        };
        let found = contents(log).await;
        if log.failed() {
            // The log's segments failed while it was read. The next run checks it again.
            change(world, log, |model| model.is_unchecked = true);
            continue;
        }
        let last = log.frontiers().appended;
        let mut world = world.borrow_mut();
        let model = world.get_mut(&replica).expect("it is in the model");
        let allowed = model.allowed();
        // Several states can fit if they differ only in operations without a visible effect. The
        // last one is used, so that such operations do not make cached batches count as lost.
        let fits = allowed.iter().rposition(|state| {
            state.next() == last.next()
                && state.hard == log.hard_state()
                && Policy::of(replica).allows(state, log.log_start(), &found)
        });
        let Some(fits) = fits else {
            panic!(
                "replica {replica}: end {last}, start {:?}, hard {:?}, {} batches; expected end {} or more of {:?}",
                log.log_start(),
                log.hard_state(),
                found.len(),
                allowed[0].next(),
                model.ops.iter().skip(model.acked.saturating_sub(1)).collect::<Vec<_>>(),
            );
        };
        lost_bytes += model.lost_bytes(model.acked + fits);
        let state = State { start: log.log_start(), ..allowed[fits].clone() };
        assert_eq!(log.last_term(), state.entries.last().map_or(state.start.term, |(_, _, term, _)| *term));
        for (first, _, term, batch) in state.entries.iter().filter(|(first, ..)| *first >= state.start.index) {
            if let Some((base, _)) = batch {
                assert_eq!(log.index_of(*base), *first);
                assert_eq!(log.term_of(*base), *term);
            }
        }
        assert_eq!(log.frontiers().durable, last, "what recovery gives is flushed");
        let base = State { start: recovered_starts[&replica], ..state };
        *model = Model { base, durable: true, removing: model.removing, ..Model::default() };
    }
    assert!(lost_bytes <= WRITE_CACHING_BYTES_MAX, "{lost_bytes} bytes were acknowledged from memory and are gone");
    for log in logs {
        assert!(
            world.borrow().contains_key(&log.id().replica.0),
            "replica {} was never created or is removed",
            log.id().replica
        );
    }
}

/// Returns a random batch. There are few different keys, so that compaction removes most records.
fn batch(dice: &mut Dice, base: Offset, term: Term) -> (BatchHeader, Bytes) {
    let mut builder = BatchBuilder::new().at(base, term);
    for _ in 0..1 + dice.below(3) {
        // Some batches have whole pages, which are written without a copy.
        let most = if dice.below(16) == 0 { 12_000 } else { 900 };
        let mut value = [VALUE_MAGIC, &dice.below(u64::MAX).to_le_bytes()].concat();
        value.extend((0..dice.below(most)).map(|_| dice.below(256) as u8));
        let key = [dice.below(6) as u8];
        builder.push(dice.below(1000) as i64, Some(&key), Some(&value), &[]);
    }
    let bytes = builder.build();
    (BatchHeader::parse(&bytes).expect("it was just built"), bytes)
}

fn append(dice: &mut Dice, log: &Rc<Log>, model: &mut Model, term: Term) {
    let truncations = log.frontiers().truncations;
    if dice.below(5) == 0 {
        let index = log
            .writer()
            .append(term, LogEntry::Control { payload: Bytes::from_static(b"config") })
            .expect("it is taken");
        model.ops.push(Op::Control { index, term, truncations });
        return;
    }
    let base = log.end_offset();
    let (header, bytes) = batch(dice, base, term);
    let last = match log.writer().append(term, LogEntry::Batch { header, bytes: bytes.clone() }) {
        // The dice have not chosen a commit for a long time.
        Err(ailurus_storage::StorageError::Stalled) if log.last_committed() < log.frontiers().durable => return,
        appended => appended.expect("it is taken"),
    };
    assert_eq!(last, log.frontiers().appended);
    model.ops.push(Op::Batch { base, last, term, bytes, truncations });
}

/// Checks that searches by timestamp return the same records as the model.
async fn search(dice: &mut Dice, log: &Rc<Log>, state: &State) {
    let written = records_of(&state.batches());
    let served: Vec<(i64, i64)> =
        written.range(state.start.offset.0..).map(|(offset, (.., time))| (*offset, *time)).collect();
    let (wanted, end) = (dice.below(1100) as i64, log.end_offset());
    let found = log.reader().find_by_time(wanted, end).await;
    let newest = log.reader().max_timestamp(end).await;
    if log.failed() {
        return;
    }
    let (found, newest) = (found.expect("it reads"), newest.expect("it reads"));
    let expected = served.iter().find(|(_, time)| *time >= wanted);
    assert_eq!(found.map(|(offset, time, _)| (offset.0, time)), expected.copied(), "from time {wanted} on");
    let expected = served.iter().rev().max_by_key(|(_, time)| *time);
    assert_eq!(newest.map(|(offset, time, _)| (offset.0, time)), expected.copied(), "the latest time");
}

/// Performs one random operation on a random log.
async fn act(dice: &mut Dice, storage: &Rc<Storage>, world: &World, next_replica: u64) {
    let logs = storage.logs();
    if logs.is_empty() || (logs.len() < 6 && dice.below(12) == 0) {
        return create(dice, storage, world, next_replica).await;
    }
    let log = logs[dice.below(logs.len() as u64) as usize].clone();
    let replica = log.id().replica.0;
    if log.failed() {
        // The log's segments failed. The journal keeps its entries.
        return ailurus_rt::sleep(Duration::from_micros(500)).await;
    }
    match dice.below(100) {
        0..50 => {
            let term = log.last_term().max(log.hard_state().term);
            change(world, &log, |model| append(dice, &log, model, term));
        }
        50..58 => save_hard_state(dice, world, &log).await,
        58..66 => truncate(dice, world, &log).await,
        66..72 => move_log_start(dice, world, &log).await,
        72..80 => {
            storage.flush_all().await;
            change(world, &log, Model::ack_all);
        }
        80..83 => {
            change(world, &log, |model| model.removing = true);
            // The log is removed even if the failing disk cannot delete its directory. The deletion
            // is tried again later.
            let removed = storage.remove_log(ReplicaId(replica)).await;
            assert!(removed.as_ref().is_ok() || removed.as_ref().is_err_and(is_io), "{removed:?}");
            world.borrow_mut().remove(&replica);
            return;
        }
        83..90 => {
            let found = contents(&log).await;
            if log.failed() {
                return;
            }
            let state = world.borrow()[&replica].now();
            let allowed = Policy::of(replica).allows(&state, log.log_start(), &found);
            assert!(allowed, "replica {replica} reads as it was written");
        }
        90..94 if Policy::of(replica) == Policy::Keep => {
            let state = world.borrow()[&replica].now();
            search(dice, &log, &state).await;
        }
        94..96 => log.set_config(Policy::config(replica, dice.below(2) == 0)),
        _ => ailurus_rt::sleep(Duration::from_micros(dice.below(30_000))).await,
    }
    if !log.failed() {
        change(world, &log, |model| model.ack_frontier(&log));
        if dice.below(3) > 0 {
            log.committed(log.frontiers().durable);
        }
    }
}

/// Appends several entries to random logs.
fn append_to_some(dice: &mut Dice, storage: &Storage, world: &World) {
    let logs = storage.logs();
    for _ in 0..dice.below(8).min(8 * logs.len() as u64) {
        let log = &logs[dice.below(logs.len() as u64) as usize];
        if !log.failed() {
            change(world, log, |model| append(dice, log, model, log.last_term().max(log.hard_state().term)));
        }
    }
}

/// Appends several entries to random logs, and commits them.
async fn burst(dice: &mut Dice, storage: &Storage, world: &World) {
    let logs = storage.logs();
    append_to_some(dice, storage, world);
    storage.flush_all().await;
    for log in logs.iter().filter(|log| !log.failed()) {
        change(world, log, Model::ack_all);
        log.committed(log.frontiers().durable);
    }
}

async fn create(dice: &mut Dice, storage: &Rc<Storage>, world: &World, replica: u64) {
    let topic = TopicIdPartition { topic: TopicId(u128::from(replica) + 1), partition: PartitionId(0) };
    let id = LogId { replica: ReplicaId(replica), topic, owner_epoch: OwnerEpoch(0) };
    world.borrow_mut().insert(replica, Model::default());
    let config = Policy::config(replica, dice.below(2) == 0);
    let log = storage.create_log(id, config).await.expect("it is created");
    log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
}

async fn save_hard_state(dice: &mut Dice, world: &World, log: &Rc<Log>) {
    let term = log.last_term().max(log.hard_state().term);
    let voter = Voter { node: NodeId(dice.below(3) as i32), replica: ReplicaId(dice.below(3)) };
    let state = StoredHardState { term: Term(term.0 + dice.below(2) as i32), vote: Some(voter) };
    let ticket = log.writer().save_hard_state(state);
    let count = change(world, log, |model| model.push(Op::Hard { state }));
    if dice.below(2) == 0 {
        log.until_durable(ticket).await.expect("the log is there");
        change(world, log, |model| model.ack(count));
    }
}

/// Truncates the log at a random entry that is not committed. With write caching, consumers may
/// have read the removed entries.
async fn truncate(dice: &mut Dice, world: &World, log: &Rc<Log>) {
    let committed = log.last_committed();
    let entries = world.borrow()[&log.id().replica.0].now().entries;
    let firsts: Vec<Index> = entries.iter().map(|(first, ..)| *first).filter(|first| *first > committed).collect();
    if firsts.is_empty() {
        return;
    }
    let to = firsts[dice.below(firsts.len() as u64) as usize];
    let count = change(world, log, |model| model.push(Op::Cut { to }));
    log.writer().truncate_suffix(to).await.expect("the log is there");
    change(world, log, |model| model.ack(count));
}

/// Moves the log start to a random committed offset.
async fn move_log_start(dice: &mut Dice, world: &World, log: &Rc<Log>) {
    let durable = log.frontiers().durable;
    log.committed(durable);
    let (from, to) = (log.log_start().offset, log.offset_after(durable));
    if to > from {
        let start = log.start_at(Offset(from.0 + 1 + dice.below((to.0 - from.0) as u64) as i64));
        let count = change(world, log, |model| model.push(Op::Start { start }));
        log.writer().set_log_start(start).await.expect("the log is there");
        change(world, log, |model| model.ack(count));
    }
}

/// Changes the model of `log`.
fn change<T>(world: &World, log: &Log, change: impl FnOnce(&mut Model) -> T) -> T {
    change(world.borrow_mut().get_mut(&log.id().replica.0).expect("it is in the model"))
}

/// Runs one machine several times, with crashes in between. Panics if durable data is lost.
fn live(seed: u64, liar: Liar, mix: Mix) {
    let disk = DiskFaults {
        honour_flush: liar != Liar::Disk,
        honour_flush_all: !seed.is_multiple_of(3),
        sector_bytes: 512,
        latency: Duration::from_micros(50),
        write_error_ppm: if liar == Liar::Failing { 3_000 } else { 0 },
        flush_error_ppm: if liar == Liar::Failing { 3_000 } else { 0 },
        slow_ppm: 20_000,
        latency_slow: Duration::from_millis(5),
        ..DiskFaults::default()
    };
    let mut sim = Sim::new(seed, SimConfig { shards: 1, disk, ..SimConfig::default() });
    if let Liar::Planted(bug) = liar {
        sim.plant(bug);
    }
    let world: World = Rc::default();
    let mut dice = Dice::new(seed);
    let mut next_replica = 1;
    // The first run at the newest level; in one case of eight there is none.
    let upgraded_at = [0, 0, 0, 0, 0, 1, 2, 4][seed as usize % 8];
    for run in 0..4 {
        let level = if run < upgraded_at { FormatLevel::FIRST } else { FormatLevel::NEWEST };
        sim.crash_after(200 + dice.below(6000));
        let (model, seed) = (world.clone(), dice.below(u64::MAX));
        let outcome = sim.run(move || async move {
            let (world, mut dice) = (model, Dice::new(seed));
            let _eviction = (liar == Liar::Failing).then(|| evict_after(Duration::from_micros(dice.below(5000))));
            let Some((_dir, storage, logs)) = open(liar, mix, level).await else { return };
            for log in &logs {
                log.set_config(Policy::config(log.id().replica.0, dice.below(2) == 0));
                log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
            }
            check_recovered(&logs, &world).await;
            for step in 0..dice.below(if mix == Mix::Early { 30 } else { 400 }) {
                if mix != Mix::Even && dice.below(2) == 0 {
                    burst(&mut dice, &storage, &world).await;
                } else {
                    act(&mut dice, &storage, &world, next_replica + step).await;
                }
            }
            if mix == Mix::Early {
                // The process ends during a commit, and the disk keeps its cache.
                append_to_some(&mut dice, &storage, &world);
                return ailurus_rt::sleep(Duration::from_micros(50 + dice.below(150))).await;
            }
            storage.shutdown().await;
            world.borrow_mut().values_mut().for_each(Model::ack_all);
        });
        if outcome == Outcome::Finished(()) && mix == Mix::Early && liar != Liar::Failing && dice.below(2) == 0 {
            check_start(&mut sim, &world, liar, mix);
        }
        if outcome == Outcome::Finished(()) && dice.below(2) == 0 {
            sim.crash();
        }
        let failed = outcome == Outcome::Fatal(Fatal::DiskFailed);
        assert!(failed && liar == Liar::Failing || !matches!(outcome, Outcome::Fatal(_)), "{outcome:?}");
        next_replica += 1000;
    }
    check_at_last(sim, world, liar, mix);
}

/// Evicts the page cache after `delay`, which often ends during the start.
pub(crate) fn evict_after(delay: Duration) -> ailurus_rt::Task<()> {
    ailurus_rt::spawn(ailurus_rt::TaskClass::Admin, async move {
        ailurus_rt::sleep(delay).await;
        ailurus_rt::sim::with_disk(|disk| disk.evict());
    })
}

/// Runs a process that checks the recovered logs, relies on them, and ends without a flush.
fn check_start(sim: &mut Sim, world: &World, liar: Liar, mix: Mix) {
    let world = world.clone();
    sim.run(move || async move {
        let (_dir, _storage, logs) = open(liar, mix, FormatLevel::FIRST).await.expect("the disk does not fail");
        check_recovered(&logs, &world).await;
    })
    .finished();
}

/// Runs the final check, on a machine that does not crash.
fn check_at_last(mut sim: Sim, world: World, liar: Liar, mix: Mix) {
    sim.disk().set_faults(DiskFaults { honour_flush: liar != Liar::Disk, ..DiskFaults::default() });
    sim.run(move || async move {
        let (_dir, storage, logs) =
            open(liar, mix, FormatLevel::NEWEST).await.expect("the disk does not fail any more");
        check_recovered(&logs, &world).await;
        let offline: Vec<_> = logs.iter().filter(|log| log.failed()).map(|log| log.id().replica).collect();
        assert_eq!(offline, [], "logs are offline on a sound disk");
        check_erased(&logs).await;
        storage.shutdown().await;
    })
    .finished();
}

/// Checks that a start erases all records that earlier runs have deleted, compacted or lost.
async fn check_erased(logs: &[Rc<Log>]) {
    logs.iter().for_each(|log| log.committed(log.last_committed_entry()));
    ailurus_rt::sleep(Duration::from_millis(500)).await;
    let mut readable = BTreeSet::new();
    for log in logs {
        let records = records_of(&contents(log).await).split_off(&log.log_start().offset.0);
        readable.extend(records.into_values().filter_map(|(_, value, _)| Some(value?.slice(..VALUE_NAME_LEN))));
    }
    let mut dirs = vec![PathBuf::from("/data")];
    while let Some(dir) = dirs.pop() {
        for entry in ailurus_rt::fs::read_dir(&dir).await.expect("it is there") {
            let path = dir.join(entry.name);
            if entry.is_dir {
                dirs.push(path);
                continue;
            }
            let bytes = ailurus_rt::fs::read(&path).await.expect("it is there");
            let names =
                bytes.windows(VALUE_NAME_LEN).filter(|name| name[0] == VALUE_MAGIC[0] && name.starts_with(VALUE_MAGIC));
            let deleted = names.filter(|name| !readable.contains(*name)).count();
            assert_eq!(deleted, 0, "{} has deleted records", path.display());
        }
    }
}

fn live_all(seeds: std::ops::Range<u64>, liar: Liar, mix: Mix) {
    for seed in seeds {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| live(seed, liar, mix))) {
            eprintln!("seed {seed}");
            std::panic::resume_unwind(panic);
        }
    }
}

#[test]
fn durable_data_survives_every_crash() {
    live_all(seeds(50), Liar::Nobody, Mix::Even);
}

#[test]
fn kept_batches_survive_every_crash() {
    live_all(seeds(20), Liar::Nobody, Mix::Busy);
}

#[test]
fn kept_batches_survive_a_failing_disk() {
    live_all(seeds(12), Liar::Failing, Mix::Busy);
}

#[test]
fn early_writes_survive_a_kill_or_a_crash_during_their_commit() {
    live_all(seeds(60), Liar::Nobody, Mix::Early);
}

#[test]
fn early_writes_survive_a_failing_disk() {
    live_all(seeds(30), Liar::Failing, Mix::Early);
}

/// A failed write to the journal ends the process, and a failed write to a segment takes its log
/// offline. Neither loses durable data.
#[test]
fn durable_data_survives_a_failing_disk() {
    live_all(seeds(30), Liar::Failing, Mix::Even);
}

/// Shows that the crash test detects missing flushes: if flushes do nothing, durable data is lost.
#[test]
fn a_missing_flush_is_detected() {
    for liar in [Liar::Disk, Liar::Planted("omit every flush of the journal")] {
        let noticed =
            (0..24).filter(|seed| catch_unwind(AssertUnwindSafe(|| live(*seed, liar, Mix::Even))).is_err()).count();
        assert!(noticed > 12, "{liar:?} lied, and only {noticed} of 24 seeds noticed");
    }
}

/// Shows that the crash test reaches early writes, spills and kept files, and each rule that
/// protects them.
#[test]
fn each_planted_bug_is_detected() {
    for (bug, mix) in [
        ("forget to flush an early write", Mix::Even),
        ("write synchronously to a file that was never flushed", Mix::Even),
        ("discard early frames that the journal refers to", Mix::Even),
        ("drain early frames that were truncated", Mix::Even),
        ("acknowledge a commit before its segments are flushed", Mix::Early),
        ("trust a provisional commit without a check", Mix::Early),
        ("forget to flush a spill file", Mix::Even),
        ("reuse a journal file with kept batches", Mix::Busy),
        ("erase the bytes of an extent", Mix::Busy),
        ("erase an extent before its checkpoint is durable", Mix::Busy),
    ] {
        let is_noticed = |seed| catch_unwind(AssertUnwindSafe(|| live(seed, Liar::Planted(bug), mix))).is_err();
        assert!((0..400).any(is_noticed), "no seed has noticed: {bug}");
    }
}
