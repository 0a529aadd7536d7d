//! Rebuilds the state of each log from the entries of one or several journals, in any order.
//!
//! A journal can contain copies of an entry, because entries are carried forward, and an older
//! entry can follow a newer one. So recovery sorts the entries by (owner epoch, sequence number)
//! and evaluates them at the end. Entries that a checkpoint replaces are dropped early: memory is
//! limited by the undrained entries, as in normal operation.
//!
//! Invariant: adding the same entries in any order, any number of times, gives the same result.

use std::collections::BTreeMap;

use ailurus_base::HashMap;
use ailurus_model::{Index, Offset, OwnerEpoch, ReplicaId, Term, TopicIdPartition};

use super::checkpoint::{Checkpoint, decode_names};
use super::payload::{Frames, frame};
use crate::entry::{StoredHardState, decode_vote};
use crate::journal::format::{EntryHead, EntryKind, u64_at};
use crate::journal::reference::BatchReference;
use crate::position::LogStart;
use crate::segment::{EarlyEnd, SegmentFrame};

/// The position of an entry in the order of the log's entries, over all shards that ever owned the
/// log.
pub(crate) type EntryKey = (OwnerEpoch, u64);

/// The state of each log, ordered by replica id.
pub(crate) type RecoveredLogs = Vec<(ReplicaId, Result<RecoveredLog, EndedLog>)>;

/// Collects the entries of all logs from the journals.
#[derive(Default)]
pub(crate) struct Collector {
    logs: HashMap<ReplicaId, LogHistory>,
}

#[derive(Default)]
struct LogHistory {
    checkpoint: Option<(EntryKey, Checkpoint)>,
    hard_state: Option<(EntryKey, StoredHardState)>,
    start: Option<(EntryKey, LogStart)>,
    end: Option<(EntryKey, EndedLog)>,
    last: EntryKey,
    steps: BTreeMap<EntryKey, ReplayStep>,
    /// The lowest base offset of all batches, needed or not.
    first_batch: Option<Offset>,
    was_truncated: bool,
}

/// The records of a log that a journal contains, whether or not the log still has them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Journaled {
    pub(crate) replica: ReplicaId,
    /// The lowest offset.
    pub(crate) from: Offset,
    /// Whether some of the records may have been truncated, or may belong to an earlier owner.
    pub(crate) has_dropped: bool,
}

/// The way in which a log left the journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EndedLog {
    /// The topic was deleted or the replica was moved to another broker. The log's directory may
    /// still exist.
    Removed(TopicIdPartition),
    /// The log's directory contains the complete log. No shard owns it yet.
    Released,
}

/// An entry of a log, as the journal has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum LoggedEntry {
    Frame(SegmentFrame),
    /// A batch that is only in the log's growing segment.
    Reference {
        term: Term,
        index: Index,
        batch: BatchReference,
    },
}

impl LoggedEntry {
    /// Returns the first index of the entry.
    fn index(&self) -> Index {
        match self {
            LoggedEntry::Frame(frame) => frame.index,
            LoggedEntry::Reference { index, .. } => *index,
        }
    }
}

/// Entries in order, each with its sequence number.
pub(crate) type LoggedEntries = Vec<(u64, LoggedEntry)>;

#[derive(Clone)]
enum ReplayStep {
    Append { entry: LoggedEntry, last: Index },
    Cut { to: Index },
}

/// An error for an entry that has a correct checksum but invalid content. An incomplete write
/// cannot cause this, only a bug or an attack.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("replica {replica}, sequence {sequence}: {what}")]
pub(crate) struct Senseless {
    pub(crate) replica: ReplicaId,
    pub(crate) sequence: u64,
    pub(crate) what: &'static str,
}

/// The recovered state of one log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RecoveredLog {
    pub(crate) replica: ReplicaId,
    /// The largest key found. The next entry gets a larger one.
    pub(crate) last: EntryKey,
    /// The latest checkpoint, updated with later hard states and log starts.
    pub(crate) checkpoint: Checkpoint,
    /// The entries from `checkpoint.drained` (or `cut`) to the last reference, until
    /// [`super::references`] has read them.
    pub(crate) unread: LoggedEntries,
    /// All other entries from there on, in order, without gaps, each with its sequence number.
    pub(crate) frames: Frames,
    /// The end of the entries that were read from the growing segment.
    pub(crate) early_end: Option<EarlyEnd>,
    /// The lowest index at which the log was truncated after the checkpoint, if it is before
    /// `checkpoint.drained`. The segments must be truncated there first; `frames` continue from it.
    pub(crate) cut: Option<Index>,
}

impl RecoveredLog {
    /// Returns a log that has all its undrained entries in `frames`.
    pub(crate) fn complete(replica: ReplicaId, last: EntryKey, checkpoint: Checkpoint, frames: Frames) -> Self {
        RecoveredLog { replica, last, checkpoint, unread: Vec::new(), frames, early_end: None, cut: None }
    }
}

impl Collector {
    /// Adds one entry.
    pub(crate) fn add(&mut self, head: &EntryHead, payload: &[u8]) -> Result<(), Senseless> {
        let key = (head.owner_epoch, head.sequence);
        let log = self.logs.entry(head.replica).or_default();
        log.last = log.last.max(key);
        log.was_truncated |= head.kind == EntryKind::TruncateSuffix;
        if let Some(base) = payload.first_chunk().filter(|_| head.kind == EntryKind::Batch) {
            let base = Offset(i64::from_be_bytes(*base));
            log.first_batch = Some(log.first_batch.map_or(base, |first| first.min(base)));
        }
        if log.end.is_some_and(|(end, _)| key < end) {
            return Ok(());
        }
        let senseless = |what| Senseless { replica: head.replica, sequence: head.sequence, what };
        match head.kind {
            EntryKind::Batch | EntryKind::Control => {
                if !log.is_drained(key, head.index) {
                    let (frame, last) =
                        frame(head, payload).ok_or_else(|| senseless("the payload is not an entry of a log"))?;
                    if !log.is_drained(key, last) {
                        log.steps.insert(key, ReplayStep::Append { entry: LoggedEntry::Frame(frame), last });
                    }
                }
            }
            EntryKind::BatchReference => {
                let batch = BatchReference::decode(payload).ok_or_else(|| senseless("not a reference"))?;
                if !log.is_drained(key, batch.last) {
                    // If the journal has the batch too, the reference was withdrawn.
                    let entry = LoggedEntry::Reference { term: head.term, index: head.index, batch };
                    log.steps.entry(key).or_insert(ReplayStep::Append { entry, last: batch.last });
                }
            }
            EntryKind::HardState => {
                let vote = decode_vote(payload, head.replica).ok_or_else(|| senseless("not a vote"))?;
                newest(&mut log.hard_state, key, StoredHardState { term: head.term, vote });
            }
            EntryKind::TruncateSuffix => {
                log.steps.insert(key, ReplayStep::Cut { to: head.index });
            }
            EntryKind::TruncatePrefix => {
                let offset = (payload.len() == 8).then(|| Offset(u64_at(payload, 0) as i64));
                let offset = offset.ok_or_else(|| senseless("the offset does not have eight bytes"))?;
                newest(&mut log.start, key, LogStart { index: head.index, offset, term: head.term });
            }
            EntryKind::Checkpoint => {
                let checkpoint = Checkpoint::decode(payload, head.replica)
                    .ok_or_else(|| senseless("the version of the checkpoint is unknown"))?;
                log.on_checkpoint(key, checkpoint);
            }
            EntryKind::LogRemoved => {
                let topic =
                    decode_names(payload).ok_or_else(|| senseless("the topic and partition of the log are missing"))?;
                log.on_end(key, EndedLog::Removed(topic));
            }
            EntryKind::LogReleased => log.on_end(key, EndedLog::Released),
        }
        Ok(())
    }

    /// Returns the logs of which batches were added, ordered by replica id.
    pub(crate) fn journaled(&self) -> Vec<Journaled> {
        let of = |(replica, log): (&ReplicaId, &LogHistory)| {
            let has_dropped = log.was_truncated || log.end.is_some();
            Some(Journaled { replica: *replica, from: log.first_batch?, has_dropped })
        };
        let mut journaled: Vec<Journaled> = self.logs.iter().filter_map(of).collect();
        journaled.sort_unstable_by_key(|log| log.replica);
        journaled
    }

    /// Returns the state of every log, ordered by replica id.
    pub(crate) fn finish(self) -> Result<RecoveredLogs, Senseless> {
        let mut logs: Vec<_> = self.logs.into_iter().collect();
        logs.sort_unstable_by_key(|(id, _)| *id);
        logs.into_iter().map(|(id, log)| Ok((id, log.finish(id)?))).collect()
    }
}

impl LogHistory {
    /// Returns whether the latest checkpoint replaces an entry with this last index.
    fn is_drained(&self, key: EntryKey, last: Index) -> bool {
        self.checkpoint.as_ref().is_some_and(|(newest, checkpoint)| key < *newest && last < checkpoint.drained.index)
    }

    fn on_checkpoint(&mut self, key: EntryKey, checkpoint: Checkpoint) {
        newest(&mut self.checkpoint, key, checkpoint);
        let (newest, checkpoint) = self.checkpoint.as_ref().expect("it was just set");
        let (newest, drained) = (*newest, checkpoint.drained.index);
        // Truncations are kept even if they are older than the checkpoint, because an older copy of
        // a truncated entry may still be read.
        self.steps.retain(|key, step| match step {
            ReplayStep::Append { last, .. } => *key > newest || *last >= drained,
            ReplayStep::Cut { .. } => true,
        });
    }

    fn on_end(&mut self, key: EntryKey, ended: EndedLog) {
        newest(&mut self.end, key, ended);
        let end = self.end.as_ref().map_or(key, |(end, _)| *end);
        self.steps.retain(|key, _| *key > end);
        drop_older(&mut self.checkpoint, end);
        drop_older(&mut self.hard_state, end);
        drop_older(&mut self.start, end);
    }

    fn finish(mut self, id: ReplicaId) -> Result<Result<RecoveredLog, EndedLog>, Senseless> {
        let senseless = |key: EntryKey, what| Senseless { replica: id, sequence: key.1, what };
        let Some((key, mut checkpoint)) = self.checkpoint else {
            return match self.end {
                Some((_, ended)) if self.steps.is_empty() => Ok(Err(ended)),
                _ => Err(senseless(self.last, "the journal holds entries of a log, but no checkpoint")),
            };
        };
        if let Some((at, hard_state)) = self.hard_state.filter(|(at, _)| *at > key) {
            assert!(at <= self.last, "the last key is the largest");
            checkpoint.hard_state = hard_state;
        }
        // Retention may move the old log start while the checkpoint of a restart is being written.
        if let Some((_, start)) = self.start.filter(|(at, start)| *at > key && start.index > checkpoint.start.index) {
            checkpoint.start = start;
        }
        // A new owner writes all undrained entries again, together with its first checkpoint.
        self.steps.retain(|(owner_epoch, _), _| *owner_epoch >= key.0);
        let (mut unread, cut) = replay(&checkpoint, key, self.steps).map_err(|(key, what)| senseless(key, what))?;
        if checkpoint.state.as_ref().is_some_and(|(index, _)| cut.is_some_and(|cut| *index >= cut)) {
            checkpoint.state = None;
        }
        let (cut, frames) = (cut.filter(|cut| *cut < checkpoint.drained.index), take_last_frames(&mut unread));
        Ok(Ok(RecoveredLog { unread, cut, ..RecoveredLog::complete(id, self.last, checkpoint, frames) }))
    }
}

/// Removes and returns the entries after the last reference.
fn take_last_frames(entries: &mut LoggedEntries) -> Frames {
    let mut frames = Frames::new();
    while let Some((sequence, LoggedEntry::Frame(frame))) =
        entries.pop_if(|(_, last)| matches!(last, LoggedEntry::Frame(_)))
    {
        frames.push((sequence, frame));
    }
    frames.reverse();
    entries.shrink_to_fit();
    frames
}

/// Replays appends and truncations in order. Also returns the lowest index that was truncated after
/// the checkpoint.
///
/// A truncated entry may still be in the journal after the entry before it was recycled. Such a gap
/// is valid only if the truncation follows. The truncation is in the same file or in a later one,
/// so it is never recycled before the entry.
fn replay(
    checkpoint: &Checkpoint,
    at: EntryKey,
    steps: BTreeMap<EntryKey, ReplayStep>,
) -> Result<(LoggedEntries, Option<Index>), (EntryKey, &'static str)> {
    // The segments end at `drained`. The frames must continue there without a gap.
    let mut drained = checkpoint.drained.index;
    let mut frames: Vec<(EntryKey, LoggedEntry, Index)> = Vec::new();
    let mut gap: Option<(EntryKey, Index)> = None;
    let mut cut: Option<Index> = None;
    for (key, step) in steps {
        match step {
            ReplayStep::Cut { to } => {
                let kept = frames.partition_point(|(_, entry, _)| entry.index() < to);
                frames.truncate(kept);
                gap = gap.filter(|(_, at)| *at < to);
                if key > at {
                    drained = drained.min(to);
                    cut = Some(cut.map_or(to, |cut| cut.min(to)));
                }
            }
            ReplayStep::Append { entry, last } => {
                let end = frames.last().map_or(drained, |(_, _, last)| last.next());
                if entry.index() == end && gap.is_none() {
                    frames.push((key, entry, last));
                } else if gap.is_none() {
                    gap = Some((key, end));
                }
            }
        }
    }
    if let Some((key, _)) = gap {
        return Err((key, "an entry does not follow the one before it"));
    }
    // The first entry of each owner is a checkpoint.
    match frames.iter().find(|(key, _, _)| key.0 != at.0) {
        Some((key, _, _)) => Err((*key, "an undrained entry has another owner epoch than the checkpoint")),
        None => Ok((frames.into_iter().map(|(key, entry, _)| (key.1, entry)).collect(), cut)),
    }
}

fn newest<T>(slot: &mut Option<(EntryKey, T)>, key: EntryKey, value: T) {
    if slot.as_ref().is_none_or(|(held, _)| *held <= key) {
        *slot = Some((key, value));
    }
}

fn drop_older<T>(slot: &mut Option<(EntryKey, T)>, end: EntryKey) {
    if slot.as_ref().is_some_and(|(held, _)| *held < end) {
        *slot = None;
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{NodeId, PartitionId, TopicId, Voter};
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::entry::encode_vote;
    use crate::segment::FrameBody;

    const REPLICA: ReplicaId = ReplicaId(7);
    const TOPIC: TopicIdPartition = TopicIdPartition { topic: TopicId(1), partition: PartitionId(0) };

    /// An operation on the log. The model of the log is a vector.
    #[derive(Clone, Debug)]
    enum Act {
        Append,
        /// Truncate this many entries.
        Cut(usize),
        /// Drain up to this many entries.
        Drain(usize),
        Vote(i32),
        /// Recycle up to this many entries at the front of the journal.
        Recycle(usize),
    }

    fn act() -> impl Strategy<Value = Act> {
        prop_oneof![
            6 => Just(Act::Append),
            1 => (1..4usize).prop_map(Act::Cut),
            2 => (0..5usize).prop_map(Act::Drain),
            1 => (0..9).prop_map(Act::Vote),
            2 => (0..12usize).prop_map(Act::Recycle),
        ]
    }

    #[derive(Default)]
    struct LogHistory {
        journal: Vec<(EntryHead, Vec<u8>)>,
        sequence: u64,
        term: i32,
        /// For each entry, the journal's last sequence number before it was appended. All of these
        /// numbers differ.
        log: Vec<u64>,
        drained: usize,
        vote: Option<StoredHardState>,
    }

    impl LogHistory {
        fn write(&mut self, kind: EntryKind, index: Index, payload: Vec<u8>) {
            self.sequence += 1;
            let head = EntryHead {
                len: payload.len() as u32,
                kind,
                owner_epoch: OwnerEpoch(1),
                replica: REPLICA,
                sequence: self.sequence,
                term: Term(self.term),
                index,
            };
            self.journal.push((head, payload));
        }

        fn checkpoint(&mut self) {
            let index = Index(self.drained as i64);
            let drained = LogStart { index, offset: Offset(0), term: Term(self.term) };
            let hard_state = self.vote.unwrap_or_default();
            let checkpoint = Checkpoint { drained, hard_state, ..Checkpoint::genesis(TOPIC, false, Bytes::new()) };
            self.write(EntryKind::Checkpoint, index, checkpoint.encode());
        }

        fn act(&mut self, act: &Act) {
            match act {
                Act::Append => {
                    let index = Index(self.log.len() as i64);
                    self.log.push(self.sequence);
                    let mut payload = 0i64.to_le_bytes().to_vec();
                    payload.extend_from_slice(&self.sequence.to_le_bytes());
                    self.write(EntryKind::Control, index, payload);
                }
                Act::Cut(count) => {
                    let to = self.log.len().saturating_sub(*count);
                    self.log.truncate(to);
                    self.drained = self.drained.min(to);
                    self.term += 1;
                    self.write(EntryKind::TruncateSuffix, Index(to as i64), Vec::new());
                }
                Act::Drain(count) => {
                    self.drained = (self.drained + count).min(self.log.len());
                    self.checkpoint();
                }
                Act::Vote(node) => {
                    let vote = Some(Voter { node: NodeId(*node), replica: ReplicaId(8) });
                    self.vote = Some(StoredHardState { term: Term(self.term), vote });
                    self.write(EntryKind::HardState, Index(0), encode_vote(vote).to_vec());
                }
                Act::Recycle(count) => self.recycle(*count),
            }
        }

        /// Removes the oldest entries of the journal, after carrying forward the ones that are
        /// still needed.
        fn recycle(&mut self, count: usize) {
            self.checkpoint();
            let count = count.min(self.journal.len() - 1);
            let live = self.live();
            let gone: Vec<_> = self.journal.drain(..count).collect();
            let carried = gone.into_iter().filter(|(head, _)| live.contains(&head.sequence));
            self.journal.extend(carried);
        }

        /// Returns the sequence numbers of the entries that are in the log and not drained.
        fn live(&self) -> Vec<u64> {
            let mut live: Vec<(Index, u64)> = Vec::new();
            let mut sorted = self.journal.clone();
            sorted.sort_by_key(|(head, _)| head.sequence);
            for (head, _) in sorted {
                match head.kind {
                    EntryKind::Control => live.push((head.index, head.sequence)),
                    EntryKind::TruncateSuffix => live.retain(|(index, _)| *index < head.index),
                    _ => {}
                }
            }
            live.retain(|(index, _)| index.0 >= self.drained as i64);
            live.into_iter().map(|(_, sequence)| sequence).collect()
        }

        fn collect(&self, order: &[usize]) -> Result<RecoveredLog, EndedLog> {
            let mut collector = Collector::default();
            for place in order {
                let (head, payload) = &self.journal[place % self.journal.len()];
                collector.add(head, payload).expect("it makes sense");
            }
            collector.finish().expect("it makes sense").pop().expect("there is one log").1
        }
    }

    fn content(frame: &SegmentFrame) -> u64 {
        match &frame.body {
            FrameBody::Control { payload, .. } => u64_at(payload, 0),
            FrameBody::Batch(_) => panic!("the history has no batches"),
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn entries_are_collected_in_any_order(acts in proptest::collection::vec(act(), 1..60), seed in any::<u64>()) {
            let mut history = LogHistory::default();
            history.checkpoint();
            acts.iter().for_each(|act| history.act(act));
            let mut order: Vec<usize> = (0..history.journal.len()).collect();
            let found = history.collect(&order).expect("the log exists");
            let starts_at = found.cut.unwrap_or(found.checkpoint.drained.index).0 as usize;
            prop_assert!(starts_at <= history.drained);
            prop_assert_eq!(found.frames.iter().map(|(_, frame)| content(frame)).collect::<Vec<_>>(), &history.log[starts_at..]);
            prop_assert_eq!(found.checkpoint.hard_state, history.vote.unwrap_or_default());
            // Add the same entries again, shuffled and some of them twice.
            let mut state = seed | 1;
            for place in (1..order.len()).rev() {
                state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
                order.swap(place, (state >> 33) as usize % (place + 1));
            }
            order.extend_from_within(..order.len() / 2);
            prop_assert_eq!(history.collect(&order).expect("the log exists"), found);
        }
    }

    #[test]
    fn a_removed_log_stays_removed() {
        let mut history = LogHistory::default();
        history.checkpoint();
        history.act(&Act::Append);
        history.write(EntryKind::LogRemoved, Index(0), super::super::checkpoint::encode_names(TOPIC).to_vec());
        assert_eq!(history.collect(&[0, 1, 2]), Err(EndedLog::Removed(TOPIC)));
        assert_eq!(history.collect(&[2, 1, 0]), Err(EndedLog::Removed(TOPIC)));
    }

    #[test]
    fn a_missing_entry_is_an_error() {
        let mut history = LogHistory::default();
        history.checkpoint();
        (0..3).for_each(|_| history.act(&Act::Append));
        history.journal.remove(2);
        let mut collector = Collector::default();
        for (head, payload) in &history.journal {
            collector.add(head, payload).expect("each makes sense");
        }
        assert_eq!(collector.finish().expect_err("one is missing").sequence, 4);
    }
}
