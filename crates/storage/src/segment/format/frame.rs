//! The format of one log entry in a segment file.
//!
//! ```text
//!  0 len u32 (of the payload) | 4 header crc u32 | 8 kind u8 | 9 reserved [u8; 3] = 0 | 12 term i32 | 16 index i64 | 24 payload
//! ```
//! Numbers in the header are little endian. The payload of a batch is the unchanged Kafka v2 batch.
//! The payload of a control entry is the Kafka offset at its position (big endian, as in a batch),
//! followed by the entry's own bytes.
//!
//! The header CRC is CRC32C over the replica id, the salt of the file, the header without the CRC
//! itself, and the part of the payload that Kafka's own CRC does not cover. For a batch these are
//! the first 21 bytes, which contain Kafka's CRC. For a control entry it is the whole payload. So a
//! frame of another partition, of an earlier file with the same name, or of a reused disk block is
//! never accepted as a frame of this file.

use ailurus_base::crc;
use ailurus_model::{Index, Offset, ReplicaId, Term};
use ailurus_record::header::CRC_START;
use ailurus_record::{BatchHeader, HEADER_LEN, crc_ok};
use bytes::Bytes;

use crate::segment::LogPosition;

/// Length of the frame header in bytes. The payload follows it.
pub const FRAME_HEADER_LEN: usize = 24;
/// Number of bytes of a batch that the header CRC covers: all bytes before the range of Kafka's own
/// CRC.
pub const BATCH_BYTES_COVERED: usize = CRC_START;
/// Maximum size of a payload. It is far above any `max.message.bytes` that a client can use, and
/// far below a size that could exhaust memory.
pub const PAYLOAD_BYTES_MAX: u32 = 256 << 20;
/// Number of bytes that are sufficient to check the header of a batch frame. A shorter frame is
/// checked as a whole.
pub const PROBE_LEN: usize = FRAME_HEADER_LEN + HEADER_LEN;
/// Maximum payload size of a control entry. The header CRC covers the whole payload, so a reader
/// needs all of it to check the header.
pub const CONTROL_BYTES_MAX: u32 = 1 << 20;
const _: () = assert!(8 < CONTROL_BYTES_MAX && CONTROL_BYTES_MAX <= PAYLOAD_BYTES_MAX);

/// The type of a frame's payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameKind {
    /// A Kafka v2 batch. It occupies as many indexes as it has offsets.
    Batch = 1,
    /// A control entry, written by Raft. It occupies one index and no offset.
    Control = 2,
}

/// The content of an entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FrameBody {
    /// A Kafka v2 batch with its final offsets.
    Batch(Bytes),
    /// A control entry, written by Raft. Clients never see it.
    Control {
        /// Kafka offset of the next record after this entry.
        offset: Offset,
        /// The entry's own bytes; at most [`CONTROL_BYTES_MAX`] minus eight.
        payload: Bytes,
    },
}

impl FrameBody {
    /// Returns whether this is a batch of a producer. Control entries and transaction markers are
    /// not, and may use the reserve of a full disk.
    pub fn is_data(&self) -> bool {
        matches!(self, FrameBody::Batch(batch) if !BatchHeader::parse(batch).is_ok_and(|header| header.is_control()))
    }

    /// Returns the bytes of the batch, or the payload of the control entry.
    pub(crate) fn bytes(&self) -> &Bytes {
        match self {
            FrameBody::Batch(bytes) => bytes,
            FrameBody::Control { payload, .. } => payload,
        }
    }

    /// Like [`FrameBody::bytes`], but mutable, so that the bytes can be moved to other memory.
    pub(crate) fn bytes_mut(&mut self) -> &mut Bytes {
        match self {
            FrameBody::Batch(bytes) => bytes,
            FrameBody::Control { payload, .. } => payload,
        }
    }
}

/// A log entry with its term and index.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentFrame {
    /// The term in which the entry was appended.
    pub term: Term,
    /// The first index of the entry.
    pub index: Index,
    /// The content of the entry.
    pub body: FrameBody,
}

/// Values that the header CRC includes in addition to the frame's own bytes. They tie a frame to
/// its file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seal {
    /// The replica id of the log.
    pub replica: ReplicaId,
    /// The random number in the header of the file.
    pub salt: u64,
}

/// A decoded frame header, with the fields that are read from the start of the payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FrameHeader {
    /// Length of the payload in bytes.
    pub len: u32,
    /// The type of the payload.
    pub kind: FrameKind,
    /// The term of the entry.
    pub term: Term,
    /// The first index of the entry.
    pub index: Index,
    /// Kafka offset at the entry's position: the base offset of a batch.
    pub offset: Offset,
    /// The header of the batch; `None` for a control entry.
    pub batch: Option<BatchHeader>,
}

/// The reason why some bytes are not a frame of this file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameFault {
    /// All bytes of the header are zero: nothing was written here.
    Empty,
    /// More bytes are needed to decide. The value is the minimum number of bytes, counted from the
    /// start of the frame.
    Short(usize),
    /// The bytes are not a frame that was written to this file.
    Bad(&'static str),
}

impl FrameHeader {
    /// Returns the length of the whole frame in bytes.
    pub fn frame_len(&self) -> u64 {
        FRAME_HEADER_LEN as u64 + u64::from(self.len)
    }

    /// Returns the position before this entry, given the term of the previous entry.
    pub fn base(&self, term_before: Term) -> LogPosition {
        LogPosition { index: self.index, offset: self.offset, term: term_before }
    }

    /// Returns the position after this entry.
    pub fn end(&self) -> LogPosition {
        let (index, offset) = match &self.batch {
            Some(batch) => (self.index.plus(batch.offsets_count()), batch.next_offset()),
            None => (self.index.next(), self.offset),
        };
        LogPosition { index, offset, term: self.term }
    }

    /// Returns the largest timestamp of the records; -1 if there are none.
    pub fn max_timestamp(&self) -> i64 {
        self.batch.map_or(-1, |batch| if batch.records_count == 0 { -1 } else { batch.max_timestamp })
    }

    /// Parses the header of the frame at the start of `bytes`.
    ///
    /// On success, the header CRC matches, the lengths agree and the batch header is valid. The
    /// records are not checked; see [`FrameHeader::payload_ok`]. Reads at most `PROBE_LEN` bytes,
    /// except for a control entry.
    pub fn parse(bytes: &[u8], seal: Seal) -> Result<FrameHeader, FrameFault> {
        if bytes.len() < FRAME_HEADER_LEN {
            return Err(FrameFault::Short(FRAME_HEADER_LEN));
        }
        let header: &[u8; FRAME_HEADER_LEN] = bytes[..FRAME_HEADER_LEN].try_into().expect("cut to this length");
        if header.iter().all(|byte| *byte == 0) {
            return Err(FrameFault::Empty);
        }
        let len = u32::from_le_bytes(header[0..4].try_into().expect("four bytes"));
        let kind = match header[8] {
            1 => FrameKind::Batch,
            2 => FrameKind::Control,
            _ => return Err(FrameFault::Bad("unknown frame kind")),
        };
        let covered = covered_len(kind, len)?;
        let needed = FRAME_HEADER_LEN + if kind == FrameKind::Batch { HEADER_LEN } else { covered };
        if bytes.len() < needed {
            return Err(FrameFault::Short(needed));
        }
        let payload = &bytes[FRAME_HEADER_LEN..];
        let crc = u32::from_le_bytes(header[4..8].try_into().expect("four bytes"));
        if crc != header_crc(header, &payload[..covered], seal) {
            return Err(FrameFault::Bad("header crc does not match"));
        }
        let batch = match kind {
            FrameKind::Batch => Some(batch_header(payload, len)?),
            FrameKind::Control => None,
        };
        Ok(FrameHeader {
            len,
            kind,
            term: Term(i32::from_le_bytes(header[12..16].try_into().expect("four bytes"))),
            index: Index(i64::from_le_bytes(header[16..24].try_into().expect("eight bytes"))),
            offset: Offset(i64::from_be_bytes(payload[..8].try_into().expect("eight bytes"))),
            batch,
        })
    }

    /// Returns whether the payload has the bytes that were written. The payload of a control entry
    /// was already checked together with its header.
    pub fn payload_ok(&self, payload: &[u8]) -> bool {
        self.kind == FrameKind::Control || crc_ok(payload)
    }

    /// Returns the content of the entry as a slice of `payload`.
    pub fn body(&self, payload: Bytes) -> FrameBody {
        match self.kind {
            FrameKind::Batch => FrameBody::Batch(payload),
            FrameKind::Control => FrameBody::Control { offset: self.offset, payload: payload.slice(8..) },
        }
    }
}

fn covered_len(kind: FrameKind, len: u32) -> Result<usize, FrameFault> {
    match kind {
        FrameKind::Batch if (HEADER_LEN as u32..=PAYLOAD_BYTES_MAX).contains(&len) => Ok(BATCH_BYTES_COVERED),
        FrameKind::Control if (8..=CONTROL_BYTES_MAX).contains(&len) => Ok(len as usize),
        _ => Err(FrameFault::Bad("impossible length")),
    }
}

fn batch_header(payload: &[u8], len: u32) -> Result<BatchHeader, FrameFault> {
    let batch = BatchHeader::parse(payload).map_err(|_| FrameFault::Bad("batch header is not valid"))?;
    if batch.size_in_bytes() as u64 != u64::from(len) {
        return Err(FrameFault::Bad("batch and frame differ in length"));
    }
    Ok(batch)
}

fn header_crc(header: &[u8; FRAME_HEADER_LEN], covered: &[u8], seal: Seal) -> u32 {
    const FIXED: usize = 16 + FRAME_HEADER_LEN - 4;
    // Copying the pieces together costs less than a call for each one.
    let (front, rest) = covered.split_at(covered.len().min(BATCH_BYTES_COVERED));
    let mut bytes = [0; FIXED + BATCH_BYTES_COVERED];
    bytes[..8].copy_from_slice(&seal.replica.0.to_le_bytes());
    bytes[8..16].copy_from_slice(&seal.salt.to_le_bytes());
    bytes[16..20].copy_from_slice(&header[..4]);
    bytes[20..FIXED].copy_from_slice(&header[8..]);
    bytes[FIXED..FIXED + front.len()].copy_from_slice(front);
    let crc = crc::crc32c(&bytes[..FIXED + front.len()]);
    if rest.is_empty() { crc } else { crc::crc32c_append(crc, rest) }
}

impl SegmentFrame {
    /// Returns the length of the payload on disk in bytes.
    pub fn payload_len(&self) -> usize {
        match &self.body {
            FrameBody::Batch(bytes) => bytes.len(),
            FrameBody::Control { payload, .. } => 8 + payload.len(),
        }
    }

    /// Returns the length of the whole frame on disk in bytes.
    pub fn encoded_len(&self) -> u64 {
        (FRAME_HEADER_LEN + self.payload_len()) as u64
    }

    /// Encodes the frame and passes it to `put`, in several pieces and in order.
    ///
    /// # Panics
    /// If the payload is longer than its type allows, because such an entry could not be read back.
    pub fn encode(&self, seal: Seal, mut put: impl FnMut(&[u8])) {
        put(&self.head(seal));
        if let FrameBody::Control { offset, .. } = &self.body {
            put(&offset.0.to_be_bytes());
        }
        put(self.body.bytes());
    }

    /// Returns the batch of this frame, if it has at least `bytes` bytes.
    pub(in crate::segment) fn batch_of_at_least(&self, bytes: usize) -> Option<&Bytes> {
        match &self.body {
            FrameBody::Batch(batch) if batch.len() >= bytes => Some(batch),
            _ => None,
        }
    }

    /// Returns the encoded header of the frame.
    pub(in crate::segment) fn head(&self, seal: Seal) -> [u8; FRAME_HEADER_LEN] {
        let kind = match &self.body {
            FrameBody::Batch(_) => FrameKind::Batch,
            FrameBody::Control { .. } => FrameKind::Control,
        };
        let len = u32::try_from(self.payload_len()).unwrap_or(u32::MAX);
        assert!(covered_len(kind, len).is_ok(), "a {kind:?} entry of {} bytes cannot be stored", self.payload_len());
        let mut head = [0; FRAME_HEADER_LEN];
        head[0..4].copy_from_slice(&len.to_le_bytes());
        head[8] = kind as u8;
        head[12..16].copy_from_slice(&self.term.0.to_le_bytes());
        head[16..24].copy_from_slice(&self.index.0.to_le_bytes());
        let crc = match &self.body {
            FrameBody::Batch(bytes) => header_crc(&head, &bytes[..BATCH_BYTES_COVERED], seal),
            FrameBody::Control { offset, payload } => {
                let mut covered = offset.0.to_be_bytes().to_vec();
                covered.extend_from_slice(payload);
                header_crc(&head, &covered, seal)
            }
        };
        head[4..8].copy_from_slice(&crc.to_le_bytes());
        head
    }

    /// Returns the header that a reader of this frame would parse.
    ///
    /// # Panics
    /// If the batch is invalid. The caller must have verified it and set its offsets.
    pub fn header(&self) -> FrameHeader {
        let (kind, offset, batch) = match &self.body {
            FrameBody::Batch(bytes) => {
                let batch = BatchHeader::parse(bytes).expect("a stamped batch has a sound header");
                (FrameKind::Batch, Offset(batch.base_offset), Some(batch))
            }
            FrameBody::Control { offset, .. } => (FrameKind::Control, *offset, None),
        };
        FrameHeader { len: self.payload_len() as u32, kind, term: self.term, index: self.index, offset, batch }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_record::BatchBuilder;

    const SEAL: Seal = Seal { replica: ReplicaId(3), salt: 99 };

    fn batch(base: i64) -> SegmentFrame {
        let mut builder = BatchBuilder::new().at(Offset(base), Term(4));
        for n in 0..3 {
            builder.push(100 + n, Some(b"key"), Some(b"value"), &[]);
        }
        SegmentFrame { term: Term(4), index: Index(base + 2), body: FrameBody::Batch(builder.build()) }
    }

    fn control(index: i64) -> SegmentFrame {
        let body = FrameBody::Control { offset: Offset(index - 2), payload: Bytes::from_static(b"term start") };
        SegmentFrame { term: Term(4), index: Index(index), body }
    }

    fn encode(frame: &SegmentFrame, seal: Seal) -> Vec<u8> {
        let mut out = Vec::new();
        frame.encode(seal, |piece| out.extend_from_slice(piece));
        assert_eq!(out.len() as u64, frame.encoded_len());
        out
    }

    #[test]
    fn frames_are_decoded_unchanged() {
        for frame in [batch(10), control(12)] {
            let bytes = encode(&frame, SEAL);
            let header = FrameHeader::parse(&bytes, SEAL).expect("whole");
            assert_eq!(header, frame.header());
            let payload = Bytes::from(bytes).slice(FRAME_HEADER_LEN..);
            assert!(header.payload_ok(&payload));
            assert_eq!(header.body(payload), frame.body);
        }
    }

    #[test]
    fn a_header_tells_the_position_after_its_entry() {
        let place = |index, offset| LogPosition { index: Index(index), offset: Offset(offset), term: Term(4) };
        assert_eq!(batch(10).header().end(), place(15, 13));
        assert_eq!(control(12).header().end(), place(13, 10));
    }

    #[test]
    fn one_of_the_two_crcs_detects_any_flipped_bit() {
        for frame in [batch(10), control(12)] {
            let bytes = encode(&frame, SEAL);
            for bit in 0..bytes.len() * 8 {
                let mut bad = bytes.clone();
                bad[bit / 8] ^= 1 << (bit % 8);
                let noticed = match FrameHeader::parse(&bad, SEAL) {
                    // The header CRC covers the reserved bytes as well.
                    Err(_) => true,
                    Ok(header) => !header.payload_ok(&bad[FRAME_HEADER_LEN..]),
                };
                assert!(noticed, "bit {bit} of {:?}", frame.header().kind);
            }
        }
    }

    #[test]
    fn frames_of_another_file_or_log_are_refused() {
        let bytes = encode(&batch(10), SEAL);
        for seal in [Seal { salt: 98, ..SEAL }, Seal { replica: ReplicaId(4), ..SEAL }] {
            assert!(matches!(FrameHeader::parse(&bytes, seal), Err(FrameFault::Bad(_))));
        }
    }

    #[test]
    fn a_reader_learns_how_many_bytes_it_needs() {
        for frame in [batch(10), control(12)] {
            let bytes = encode(&frame, SEAL);
            let mut have = 0;
            while let Err(FrameFault::Short(needed)) = FrameHeader::parse(&bytes[..have], SEAL) {
                assert!(needed > have);
                have = needed;
            }
            assert!(FrameHeader::parse(&bytes[..have], SEAL).is_ok() && have <= PROBE_LEN);
        }
        assert_eq!(FrameHeader::parse(&[0; 200], SEAL), Err(FrameFault::Empty));
    }
}
