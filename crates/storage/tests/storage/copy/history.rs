//! The committed entries of a partition, and the comparison of a log with them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Index, Offset, OwnerEpoch, PartitionId, ReplicaId, ShardId, Term, TopicId, TopicIdPartition};
use ailurus_record::{BatchBuilder, BatchHeader};
use ailurus_rt as rt;
use ailurus_storage::segment::{FrameBody, SegmentFrame};
use ailurus_storage::{
    CopiedState, DataDir, Log, LogConfig, LogId, LogPosition, LogReadError, SegmentPiece, Storage, StorageConfig,
};
use bytes::Bytes;

/// More keys than the key map of one compaction pass holds.
const KEYS: u64 = 30;

pub(crate) async fn open(shards: u16) -> (DataDir, Rc<Storage>) {
    let config = StorageConfig::tiny("/data");
    let dir = DataDir::open(&config, shards).await.expect("the directory opens");
    let (storage, _) = Storage::open(config, ShardId(0)).await.expect("the storage opens");
    storage.set_format_level(ailurus_model::FormatLevel::NEWEST);
    (dir, storage)
}

/// Opens or creates a log whose producer state is the offset at which it was taken.
pub(crate) async fn log_of(storage: &Storage, replica: u64, config: LogConfig) -> Rc<Log> {
    let topic = TopicIdPartition { topic: TopicId(7), partition: PartitionId(0) };
    let id = LogId { replica: ReplicaId(replica), topic, owner_epoch: OwnerEpoch(1) };
    let log = storage.create_log(id, config).await.expect("the log opens");
    log.hooks().set_state_source(Rc::new(|offset| offset.to_string().into()));
    log.hooks().set_producer_source(Rc::new(|_| Vec::new()));
    log
}

pub(crate) fn config(compact: bool) -> LogConfig {
    LogConfig {
        segment_bytes: 2000,
        index_interval_bytes: 300,
        compact,
        delete_retention_ms: 30,
        erase_within: std::time::Duration::from_millis(100),
        min_cleanable_dirty_permille: 0,
        ..LogConfig::keeping()
    }
}

/// A whole entry, or the position and the remaining records of a batch that the log start divides.
#[derive(PartialEq, Debug)]
enum Kept {
    Whole(SegmentFrame),
    Divided(Index, LogPosition, Vec<(Offset, Option<Bytes>, Option<Bytes>)>),
}

/// Returns the part of `frames` that erasure must not change.
fn without_deleted(frames: &[SegmentFrame], start: LogPosition) -> Vec<Kept> {
    let kept = |frame: &SegmentFrame| match &frame.body {
        FrameBody::Batch(batch) if frame.index < start.index => {
            let records = ailurus_record::records(batch, &ailurus_record::Limits::STORED).expect("it decodes");
            let records =
                records.map(|record| record.expect("it decodes")).filter(|record| record.offset >= start.offset);
            let records = records.map(|record| (record.offset, record.key, record.value)).collect();
            Kept::Divided(frame.index, frame.header().end(), records)
        }
        _ => Kept::Whole(frame.clone()),
    };
    frames.iter().filter(|frame| frame.header().end().index > start.index).map(kept).collect()
}

pub(crate) fn below(bound: usize) -> usize {
    rt::random_below(bound as u64) as usize
}

/// A random log. A *place* is a number of entries from its beginning.
pub(crate) struct History {
    pub(crate) frames: Vec<SegmentFrame>,
    /// The position at each place.
    pub(crate) at: Vec<LogPosition>,
    /// For each batch, the key of all of its records and whether they are tombstones.
    keys: Vec<Option<(u64, bool)>>,
}

impl History {
    pub(crate) fn random(entries: usize) -> Rc<History> {
        let mut history = History { frames: Vec::new(), at: vec![LogPosition::START], keys: Vec::new() };
        for place in 0..entries {
            let LogPosition { index, offset, term } = history.at[place];
            let control = |kind| FrameBody::Control { offset, payload: vec![kind, place as u8].into() };
            let (term, body, key) = match if place == 0 { 0 } else { below(10) } {
                0 => (Term(term.0 + 1), control(1), None),
                1 => (term, control(2 + below(2) as u8), None),
                _ => {
                    let (key, deletes) = (rt::random_below(KEYS), below(4) == 0);
                    let mut batch = BatchBuilder::new().at(offset, term);
                    for _ in 0..=below(3) {
                        batch.push(rt::unix_ms(), Some(&[key as u8]), (!deletes).then_some(&[place as u8; 40]), &[]);
                    }
                    (term, FrameBody::Batch(batch.build()), Some((key, deletes)))
                }
            };
            let frame = SegmentFrame { term, index, body };
            history.at.push(frame.header().end());
            history.frames.push(frame);
            history.keys.push(key);
        }
        Rc::new(history)
    }

    /// Returns the place of a position, which must be an entry boundary with the right term.
    pub(crate) fn place(&self, position: LogPosition) -> usize {
        self.at.iter().position(|at| *at == position).unwrap_or_else(|| panic!("no entry ends at {position}"))
    }

    pub(crate) fn last(&self, place: usize) -> Index {
        self.at[place].index.plus(-1)
    }

    /// Returns whether a tombstone before `offset` deletes the batch after `place`.
    fn is_deleted(&self, place: usize, offset: Offset) -> bool {
        let Some((key, false)) = self.keys[place] else { return false };
        let mut later = (place..self.keys.len()).take_while(|later| self.at[*later].offset < offset);
        later.any(|later| self.keys[later] == Some((key, true)))
    }

    /// Like [`History::is_deleted`], but false if `log` has a record of the key from `offset` on.
    /// That record may have superseded the tombstone.
    fn stays_deleted(&self, log: &Log, place: usize, offset: Offset) -> bool {
        let key = |place: usize| self.keys[place].map(|(key, _)| key);
        let mut later = (place..self.keys.len()).take_while(|later| self.at[*later].index <= log.last_committed());
        self.is_deleted(place, offset)
            && !later.any(|later| self.at[later + 1].offset > offset && key(later) == key(place))
    }

    /// Returns the piece of a replica that has removed no more than `compacted_below` requires.
    pub(crate) fn piece(&self, places: Range<usize>, compacted_below: Offset) -> SegmentPiece {
        let end = self.at[places.end];
        let kept = places.filter(|place| !self.is_deleted(*place, compacted_below));
        let frames = kept.map(|place| self.frames[place].clone()).collect();
        SegmentPiece { frames, end, ends_segment: false, tombstones_removed_below: Offset(0), compacted_below }
    }

    pub(crate) fn state(&self, place: usize) -> CopiedState {
        let latest = |kind| {
            self.frames[..place].iter().rev().find_map(|frame| match &frame.body {
                FrameBody::Control { payload, .. } if payload[0] == kind => Some((frame.index, payload.clone())),
                _ => None,
            })
        };
        let mut controls: Vec<(Index, Bytes)> = [2, 3].into_iter().filter_map(latest).collect();
        controls.sort();
        CopiedState { controls, producers: Some(self.at[place].offset.to_string().into()) }
    }

    /// Appends entries through the journal and commits them.
    pub(crate) async fn commit(&self, storage: &Storage, log: &Rc<Log>, places: Range<usize>) {
        self.frames[places.clone()]
            .iter()
            .for_each(|frame| _ = log.writer().append_replicated(frame).expect("it is taken"));
        storage.flush_all().await;
        log.committed(self.last(places.end));
    }

    /// Checks the terms and offsets of a log up to the place `end`.
    pub(crate) fn check_epochs(&self, log: &Log, end: usize) {
        let first = self.place(log.first_boundary());
        assert!(self.at[first].index <= log.log_start().index);
        for place in first + 1..=end {
            assert_eq!(log.term_at(self.last(place)), Some(self.at[place].term), "at {}", self.at[place]);
            assert_eq!(log.offset_after(self.last(place)), self.at[place].offset);
        }
        if end > 0 && log.frontiers().appended == self.last(end) {
            let LogPosition { term, offset, .. } = self.at[end];
            assert_eq!((log.last_term(), log.epoch_end(term)), (term, Some((term, offset))));
        }
    }

    /// Checks all pieces of a log, and returns the place at which they end.
    pub(crate) async fn check_pieces(&self, log: &Rc<Log>) -> Result<usize, LogReadError> {
        let mut from = self.place(log.first_boundary());
        loop {
            let until = self.at.get(from + 1 + below(30)).copied();
            let piece = log.copy_source().read_piece(self.at[from], until, below(3000)).await?;
            let end = self.place(piece.end);
            assert!(until.is_none_or(|until| piece.end.index <= until.index));
            let (clean, expired) = (piece.compacted_below, piece.tombstones_removed_below);
            assert!(clean >= expired);
            if end == from {
                return Ok(end);
            }
            if !log.config().compact {
                let start = log.log_start();
                assert_eq!(without_deleted(&piece.frames, start), without_deleted(&self.frames[from..end], start));
            }
            for place in (from..end).filter(|_| log.config().compact) {
                match piece.frames.iter().any(|frame| frame.index == self.at[place].index) {
                    true => assert!(
                        !self.stays_deleted(log, place, clean),
                        "the value at {} is deleted below {clean}; tombstones have expired below {expired}",
                        self.at[place]
                    ),
                    // Erasure removes all entries before the log start.
                    false if self.at[place].index < log.log_start().index => {}
                    false => assert!(self.keys[place].is_some(), "a control entry is missing"),
                }
            }
            from = end;
        }
    }

    /// Checks what a consumer reads up to the place `end`, where the committed entries end.
    pub(crate) async fn check_records(&self, log: &Rc<Log>, end: usize) -> Result<(), LogReadError> {
        let (start, expired_before) = (log.log_start().offset, log.copy_source().tombstones_removed_below());
        let (mut next, mut found) = (start, Vec::new());
        while next < self.at[end].offset {
            let read = log.reader().read(next, self.at[end].offset, 2000, true).await?;
            found.extend(read.batches.iter().map(|batch| BatchHeader::parse(batch).expect("it is valid").base_offset));
            next = read.next;
        }
        let (compact, mut latest) = (log.config().compact, BTreeMap::new());
        for place in (0..end).rev().take_while(|place| self.at[place + 1].offset > start) {
            let Some((key, deletes)) = self.keys[place] else { continue };
            let is_superseded = *latest.entry(key).or_insert(place) != place;
            let has_expired = deletes && self.at[place + 1].offset <= log.copy_source().tombstones_removed_below();
            match found.contains(&self.at[place].offset.0) {
                true => {
                    assert!(!compact || !self.stays_deleted(log, place, expired_before), "a deleted key has returned")
                }
                false => assert!(compact && (is_superseded || has_expired), "{} is missing", self.at[place]),
            }
        }
        Ok(())
    }
}
