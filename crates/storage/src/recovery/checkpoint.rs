//! The checkpoint of a log: its whole state except the entries. A checkpoint is stored as an entry
//! of the journal, or as a file in the directory of a log that a shard has released.
//!
//! ```text
//! body | version u8 | topic id [u8; 16] | partition i32 | log start: index i64, offset i64, term i32
//!      | hard state: term i32, vote: node i32 (-1: none), replica id u64 | internal u8
//!      | drained: index i64, offset i64, term i32
//!      | rows u32 | rows: index i64, offset i64, term i32, control u8
//!      | state u8 (0: none, 1) | state index i64 | state len u32 | state | segments len u32 | segments
//!      | controls u32 | controls: index i64, len u32, payload
//!      | in version 4: shard u16 | extents u32
//!      | extents: file u64, position u32, len u32, end index i64, end offset i64
//!      | in version 5: shard u16 | spill file with the last extent u64
//! file | magic "AILURUSC" | crc32c u32 of all that follows | replica id u64 | owner epoch u32 | body
//!      | tail: the entries after `drained`, each as in a journal
//! ```
//! A checkpoint without extents is written as version 3. Version 2 has no controls. Version 1 also
//! has no replica id in the vote, and no tail.

use ailurus_base::crc;
use ailurus_model::{
    Format, FormatLevel, Index, Offset, OwnerEpoch, PartitionId, ReplicaId, TopicId, TopicIdPartition,
};
use bytes::Bytes;

use super::payload::{Frames, frame, with_payload};
use crate::cursor::ByteCursor;
use crate::entry::{StoredHardState, VOTE_LEN, decode_vote, encode_vote};
use crate::journal::format::{EntryHead, decode_entries};
use crate::log::controls::KeptControls;
use crate::log::epochs::{EpochRow, EpochTable};
use crate::position::LogStart;
use crate::spill::{ExtentList, ListedExtent, SpilledAt};

const VERSION: u8 = Format::CheckpointFile.newest() as u8;
const VERSION_WITH_LIST: u8 = Format::CheckpointFile.version_at(FormatLevel::SECOND) as u8;
const VERSION_WITHOUT_EXTENTS: u8 = Format::CheckpointFile.version_at(FormatLevel::FIRST) as u8;
const FILE_MAGIC: [u8; 8] = *b"AILURUSC";

/// The state of a log. It replaces all earlier journal entries of the log, except the batches after
/// `drained`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Checkpoint {
    pub(crate) topic: TopicIdPartition,
    pub(crate) start: LogStart,
    pub(crate) hard_state: StoredHardState,
    /// Whether the log belongs to the broker itself. Such logs are recovered first and accept
    /// appends on a full disk.
    pub(crate) internal: bool,
    /// The position up to which all entries are flushed in segments or in extents.
    pub(crate) drained: LogStart,
    /// Leader epochs of the entries before `drained`.
    pub(crate) epochs: EpochTable,
    /// The producer state of the partition, and the last index that it includes.
    pub(crate) state: Option<(Index, Bytes)>,
    /// The state of the segments, encoded by the `segment` module.
    pub(crate) segments: Bytes,
    /// The latest control entries before `drained`.
    pub(crate) controls: KeptControls,
    /// The entries between the end of the segments and `drained`.
    pub(crate) spilled: Option<SpilledAt>,
}

impl Checkpoint {
    /// Returns the checkpoint of a new, empty log.
    pub(crate) fn genesis(topic: TopicIdPartition, internal: bool, segments: Bytes) -> Self {
        Checkpoint {
            topic,
            start: LogStart::START,
            hard_state: StoredHardState::default(),
            internal,
            drained: LogStart::START,
            epochs: EpochTable::default(),
            state: None,
            segments,
            controls: KeptControls::default(),
            spilled: None,
        }
    }

    /// Returns the index after the entries that the producer state includes.
    pub(crate) fn state_end(&self) -> Index {
        self.state.as_ref().map_or(Index::ZERO, |(last, _)| last.next())
    }

    /// Encodes the checkpoint as in a journal entry.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![match self.spilled.as_ref().map(|spilled| &spilled.extents) {
            Some(ExtentList::EndsIn(_)) => VERSION,
            Some(ExtentList::Listed(_)) => VERSION_WITH_LIST,
            None => VERSION_WITHOUT_EXTENTS,
        }];
        out.extend_from_slice(&self.topic.topic.to_bytes());
        out.extend_from_slice(&self.topic.partition.0.to_le_bytes());
        put_position(&mut out, &self.start);
        out.extend_from_slice(&self.hard_state.term.0.to_le_bytes());
        out.extend_from_slice(&encode_vote(self.hard_state.vote));
        out.push(u8::from(self.internal));
        put_position(&mut out, &self.drained);
        put_len(&mut out, self.epochs.rows().len());
        for row in self.epochs.rows() {
            out.extend_from_slice(&row.index.0.to_le_bytes());
            out.extend_from_slice(&row.offset.0.to_le_bytes());
            out.extend_from_slice(&row.term.0.to_le_bytes());
            out.push(u8::from(row.control));
        }
        let (index, state) = self.state.clone().unwrap_or((Index(-1), Bytes::new()));
        out.push(u8::from(self.state.is_some()));
        out.extend_from_slice(&index.0.to_le_bytes());
        put_len(&mut out, state.len());
        out.extend_from_slice(&state);
        put_len(&mut out, self.segments.len());
        out.extend_from_slice(&self.segments);
        put_len(&mut out, self.controls.entries().len());
        for (index, payload) in self.controls.entries() {
            out.extend_from_slice(&index.0.to_le_bytes());
            put_len(&mut out, payload.len());
            out.extend_from_slice(payload);
        }
        if let Some(spilled) = &self.spilled {
            put_extents(&mut out, spilled);
        }
        out
    }

    /// Decodes a checkpoint of the log `replica`. Returns `None` if the bytes are too short, too
    /// long, invalid or of an unknown version.
    pub(crate) fn decode(bytes: &[u8], replica: ReplicaId) -> Option<Self> {
        let mut cursor = ByteCursor(bytes);
        let checkpoint = Checkpoint::read(&mut cursor, replica)?;
        cursor.0.is_empty().then_some(checkpoint)
    }

    /// Reads a checkpoint. More bytes may follow it.
    fn read(cursor: &mut ByteCursor<'_>, replica: ReplicaId) -> Option<Self> {
        let [version] = cursor.take()?;
        let vote_len = match version {
            1 => 4,
            2..=VERSION => VOTE_LEN,
            _ => return None,
        };
        let topic =
            TopicIdPartition { topic: TopicId::from_bytes(cursor.take()?), partition: PartitionId(cursor.number()?) };
        let start = cursor.log_start()?;
        let term = cursor.term()?;
        let vote = decode_vote(cursor.slice(vote_len)?, replica)?;
        let internal = cursor.flag()?;
        let drained = cursor.log_start()?;
        let rows = cursor.len()?;
        let rows = (0..rows).map(|_| cursor.row()).collect::<Option<Vec<_>>>()?;
        let has_state = cursor.flag()?;
        let (index, state) = (Index(cursor.word()?), cursor.bytes()?);
        let segments = cursor.bytes()?;
        let controls = if version >= 3 { cursor.len()? } else { 0 };
        let controls = (0..controls).map(|_| Some((Index(cursor.word()?), cursor.bytes()?))).collect::<Option<_>>()?;
        let spilled = if version > VERSION_WITHOUT_EXTENTS { Some(cursor.extents(version, drained)?) } else { None };
        Some(Checkpoint {
            topic,
            start,
            hard_state: StoredHardState { term, vote },
            internal,
            drained,
            epochs: EpochTable::from_rows(rows)?,
            state: has_state.then_some((index, state)),
            segments,
            controls,
            spilled,
        })
    }
}

/// The checkpoint of a released log. It is stored in the log's directory until a shard takes over
/// the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct CheckpointFile {
    pub(crate) replica: ReplicaId,
    /// The owner epoch of the shard that released the log. The next owner uses a higher one.
    pub(crate) owner_epoch: OwnerEpoch,
    pub(crate) checkpoint: Checkpoint,
    /// The entries that are not in segments, because it is not known whether they are committed.
    pub(crate) tail: Frames,
}

impl CheckpointFile {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut body = self.replica.0.to_le_bytes().to_vec();
        body.extend_from_slice(&self.owner_epoch.0.to_le_bytes());
        body.extend_from_slice(&self.checkpoint.encode());
        for (sequence, frame) in &self.tail {
            with_payload(frame, |kind, payload| {
                let head = EntryHead {
                    len: frame.payload_len() as u32,
                    kind,
                    owner_epoch: self.owner_epoch,
                    replica: self.replica,
                    sequence: *sequence,
                    term: frame.term,
                    index: frame.index,
                };
                body.extend_from_slice(&head.encode(payload));
                payload.iter().for_each(|part| body.extend_from_slice(part));
            });
        }
        let mut out = FILE_MAGIC.to_vec();
        out.extend_from_slice(&crc::crc32c(&body).to_le_bytes());
        out.extend_from_slice(&body);
        out
    }

    /// Decodes a checkpoint file. Returns `None` if the bytes are not a checkpoint file, are
    /// damaged, or are of another version.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut cursor = ByteCursor(bytes);
        if cursor.take::<8>()? != FILE_MAGIC || cursor.number()? as u32 != crc::crc32c(&bytes[12..]) {
            return None;
        }
        let replica = ReplicaId(cursor.word()? as u64);
        let owner_epoch = OwnerEpoch(cursor.number()? as u32);
        let checkpoint = Checkpoint::read(&mut cursor, replica)?;
        let tail = decode_entries(cursor.0, |_| ())?.into_iter();
        let tail =
            tail.map(|(head, payload)| Some((head.sequence, frame(&head, payload)?.0))).collect::<Option<_>>()?;
        Some(CheckpointFile { replica, owner_epoch, checkpoint, tail })
    }
}

/// Encodes the names of a removed log, as stored in the journal entry that removes it. They are
/// sufficient to find its directory.
pub(crate) fn encode_names(topic: TopicIdPartition) -> [u8; 20] {
    let mut out = [0; 20];
    out[..16].copy_from_slice(&topic.topic.to_bytes());
    out[16..].copy_from_slice(&topic.partition.0.to_le_bytes());
    out
}

/// Decodes the result of [`encode_names`].
pub(crate) fn decode_names(bytes: &[u8]) -> Option<TopicIdPartition> {
    let mut cursor = ByteCursor(bytes);
    Some(TopicIdPartition { topic: TopicId::from_bytes(cursor.take()?), partition: PartitionId(cursor.number()?) })
}

fn put_position(out: &mut Vec<u8>, position: &LogStart) {
    out.extend_from_slice(&position.index.0.to_le_bytes());
    out.extend_from_slice(&position.offset.0.to_le_bytes());
    out.extend_from_slice(&position.term.0.to_le_bytes());
}

fn put_extents(out: &mut Vec<u8>, spilled: &SpilledAt) {
    out.extend_from_slice(&spilled.shard.to_le_bytes());
    let listed = match &spilled.extents {
        ExtentList::EndsIn(file) => return out.extend_from_slice(&file.to_le_bytes()),
        ExtentList::Listed(listed) => listed,
    };
    put_len(out, listed.len());
    for extent in listed {
        out.extend_from_slice(&extent.file.to_le_bytes());
        out.extend_from_slice(&extent.position.to_le_bytes());
        out.extend_from_slice(&extent.len.to_le_bytes());
        out.extend_from_slice(&extent.end_index.0.to_le_bytes());
        out.extend_from_slice(&extent.end_offset.0.to_le_bytes());
    }
}

fn put_len(out: &mut Vec<u8>, len: usize) {
    let len = u32::try_from(len).expect("parts of a checkpoint are far below 4 GiB");
    out.extend_from_slice(&len.to_le_bytes());
}

impl ByteCursor<'_> {
    /// Reads a count or a length. It must not be larger than the number of bytes left, so that a
    /// damaged length never causes a large allocation.
    fn len(&mut self) -> Option<usize> {
        let len = self.take().map(u32::from_le_bytes)? as usize;
        (len <= self.0.len()).then_some(len)
    }

    fn bytes(&mut self) -> Option<Bytes> {
        let len = self.len()?;
        self.slice(len).map(Bytes::copy_from_slice)
    }

    fn log_start(&mut self) -> Option<LogStart> {
        Some(LogStart { index: Index(self.word()?), offset: Offset(self.word()?), term: self.term()? })
    }

    /// Reads where the extents are, which must end at `end`.
    fn extents(&mut self, version: u8, end: LogStart) -> Option<SpilledAt> {
        let shard = self.take().map(u16::from_le_bytes)?;
        if version > VERSION_WITH_LIST {
            return Some(SpilledAt { shard, extents: ExtentList::EndsIn(self.word()? as u64) });
        }
        let listed = (0..self.len()?).map(|_| self.extent()).collect::<Option<Vec<_>>>()?;
        (listed.last()?.end_index == end.index).then_some(SpilledAt { shard, extents: ExtentList::Listed(listed) })
    }

    fn extent(&mut self) -> Option<ListedExtent> {
        Some(ListedExtent {
            file: self.word()? as u64,
            position: self.number()? as u32,
            len: self.number()? as u32,
            end_index: Index(self.word()?),
            end_offset: Offset(self.word()?),
        })
    }

    fn row(&mut self) -> Option<EpochRow> {
        Some(EpochRow {
            index: Index(self.word()?),
            offset: Offset(self.word()?),
            term: self.term()?,
            control: self.flag()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::{FrameBody, SegmentFrame};
    use ailurus_model::{NodeId, Term, Voter};

    const REPLICA: ReplicaId = ReplicaId(1);

    fn checkpoint() -> Checkpoint {
        let mut epochs = EpochTable::default();
        epochs.on_appended(Index(3), Offset(2), Term(4), true);
        epochs.on_appended(Index(9), Offset(7), Term(5), false);
        Checkpoint {
            topic: TopicIdPartition { topic: TopicId(77), partition: PartitionId(3) },
            start: LogStart { index: Index(2), offset: Offset(1), term: Term(4) },
            hard_state: StoredHardState { term: Term(6), vote: Some(Voter { node: NodeId(0), replica: ReplicaId(5) }) },
            internal: true,
            drained: LogStart { index: Index(12), offset: Offset(10), term: Term(5) },
            epochs,
            state: Some((Index(20), Bytes::from_static(b"producers"))),
            segments: Bytes::from_static(b"position"),
            controls: [(Index(3), Bytes::from_static(b"members"))].into_iter().collect(),
            spilled: None,
        }
    }

    #[test]
    fn a_checkpoint_is_read_back_or_refused() {
        let full = checkpoint();
        let topic = full.topic;
        let extent = ListedExtent { file: 5, position: 4096, len: 700, end_index: Index(12), end_offset: Offset(10) };
        let spilled = Checkpoint {
            spilled: Some(SpilledAt { shard: 3, extents: ExtentList::Listed(vec![extent]) }),
            ..full.clone()
        };
        let kept = Checkpoint { spilled: Some(SpilledAt { shard: 3, extents: ExtentList::EndsIn(5) }), ..full.clone() };
        assert_eq!([&full, &spilled, &kept].map(|checkpoint| checkpoint.encode()[0]), [3, 4, 5]);
        for checkpoint in [full, spilled, kept, Checkpoint::genesis(topic, false, Bytes::new())] {
            let bytes = checkpoint.encode();
            assert_eq!(Checkpoint::decode(&bytes, REPLICA), Some(checkpoint));
            for cut in 0..bytes.len() {
                assert_eq!(Checkpoint::decode(&bytes[..cut], REPLICA), None, "cut at {cut}");
            }
        }
    }

    #[test]
    fn any_damage_to_a_checkpoint_file_is_detected() {
        let control = |index, payload| {
            let body = FrameBody::Control { offset: Offset(10), payload: Bytes::from_static(payload) };
            SegmentFrame { term: Term(6), index: Index(index), body }
        };
        let tail = vec![(20, control(12, b"term start")), (23, control(13, b""))];
        let file = CheckpointFile { replica: REPLICA, owner_epoch: OwnerEpoch(2), checkpoint: checkpoint(), tail };
        let bytes = file.encode();
        assert_eq!(CheckpointFile::decode(&bytes), Some(file));
        for byte in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[byte] ^= 0x10;
            assert_eq!(CheckpointFile::decode(&bad), None, "byte {byte}");
        }
    }

    #[test]
    fn the_names_of_a_removed_log_are_read_back() {
        let topic = checkpoint().topic;
        assert_eq!(decode_names(&encode_names(topic)), Some(topic));
    }
}
