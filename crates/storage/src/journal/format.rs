//! The format of a journal file: only encoding and decoding. `docs/formats/journal.md` has the
//! tables.
//!
//! ```text
//! file    | head block | commit | commit | ... | older content of the file
//! commit  | magic | crc | file_seq | number | flushed | oldest | length | flags | then entries, zeros to the block's end
//! entry   | len | crc32c | kind | flags | gap | owner epoch | replica id | sequence | term | index | zeros | payload
//! ```
//! The checksum of a commit covers the journal's salt, the header of the commit and the heads of
//! its entries. Each entry head has a checksum that covers the payload. Of an aligned batch it
//! covers only the first bytes, which include the batch's own checksum. So every byte is covered,
//! and bytes that a client sent cannot be mistaken for a commit, because the client does not know
//! the salt.

use std::ops::Range;

use ailurus_base::crc::{crc32c, crc32c_append};
use ailurus_model::{Format, FormatLevel, Index, OwnerEpoch, ReplicaId, Term};
use ailurus_record::crc_ok;
use ailurus_record::header::CRC_START;

/// Size of a block in bytes. Commits start at multiples of this size, and their length is a
/// multiple of it. It satisfies the alignment that direct I/O requires on all supported disks.
pub(crate) const BLOCK: usize = 4096;
/// The newest version of the format. Earlier versions can be read. In version 1, a vote has no
/// replica id. Before version 3, no batch is aligned.
pub(crate) const VERSION: u32 = Format::Journal.newest();
/// The oldest version of a file to which commits are added.
pub(crate) const WRITTEN_VERSION_MIN: u32 = Format::Journal.version_at(FormatLevel::FIRST);
/// The first version with [`EntryKind::BatchReference`].
pub(crate) const REFERENCES_VERSION: u32 = 4;
/// The first version with [`CommitFlags::provisional`].
pub(crate) const PROVISIONAL_VERSION: u32 = 5;
pub(crate) const COMMIT_HEAD_LEN: usize = 64;
pub(crate) const ENTRY_HEAD_LEN: usize = 48;

const FILE_MAGIC: [u8; 8] = *b"AILURUSJ";
const FILE_HEAD_LEN: usize = 64;
const COMMIT_MAGIC: u32 = u32::from_le_bytes(*b"ACMT");
const FLAG_CLEAN: u32 = 1;
const FLAG_PROVISIONAL: u32 = 2;
/// The flag of an entry whose payload is an aligned batch; see [`EntryHead::encode_aligned`].
const FLAG_ALIGNED: u8 = 1;

// Both headers are read and written with one block, and buffers are aligned for direct I/O.
const _: () = assert!(FILE_HEAD_LEN <= BLOCK && COMMIT_HEAD_LEN + ENTRY_HEAD_LEN <= BLOCK);
const _: () = assert!(BLOCK.is_multiple_of(ailurus_rt::memory::dma::PAGE));

/// The content of the first block of a journal file. It is written when the file becomes the
/// journal's head.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FileHead {
    /// The version of the format of the whole file.
    pub(crate) version: u32,
    /// A random number, the same in all files of one journal.
    pub(crate) salt: u64,
    /// The sequence number of the journal file. It increases by one with each file that becomes the
    /// head, so a reused file gets a new one.
    pub(crate) file_seq: u64,
    /// Number of the first commit in the file.
    pub(crate) first_commit: u64,
}

impl FileHead {
    /// Writes the head to the start of `block`.
    pub(crate) fn encode(&self, block: &mut [u8]) {
        block[..FILE_HEAD_LEN].fill(0);
        block[0..8].copy_from_slice(&FILE_MAGIC);
        block[8..12].copy_from_slice(&self.version.to_le_bytes());
        block[16..24].copy_from_slice(&self.salt.to_le_bytes());
        block[24..32].copy_from_slice(&self.file_seq.to_le_bytes());
        block[32..40].copy_from_slice(&self.first_commit.to_le_bytes());
        let crc = Self::crc(block);
        block[12..16].copy_from_slice(&crc.to_le_bytes());
    }

    /// Reads the head at the start of `block`. Fails if there is no valid head of a known
    /// version.
    pub(crate) fn decode(block: &[u8]) -> Result<FileHead, FileHeadFault> {
        if block[0..8] != FILE_MAGIC || u32_at(block, 12) != Self::crc(block) {
            return Err(FileHeadFault::None);
        }
        match u32_at(block, 8) {
            version @ 1..=VERSION => Ok(FileHead {
                version,
                salt: u64_at(block, 16),
                file_seq: u64_at(block, 24),
                first_commit: u64_at(block, 32),
            }),
            version => Err(FileHeadFault::Version(version)),
        }
    }

    fn crc(block: &[u8]) -> u32 {
        crc32c_append(crc32c(&block[0..12]), &block[16..FILE_HEAD_LEN])
    }
}

/// The reason why a block has no valid file head.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileHeadFault {
    /// The file was never used, or the write of its head was incomplete. In the second case, no
    /// commit in the file had been flushed.
    None,
    /// The head is valid, but has an unknown version.
    Version(u32),
}

/// The header of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CommitHead {
    pub(crate) file_seq: u64,
    /// The number of the commit. Commits of a journal are numbered from 1, without gaps.
    pub(crate) number: u64,
    /// The last commit that was known to be flushed when this one was written.
    pub(crate) flushed: u64,
    /// Sequence number of the oldest journal file that is needed.
    pub(crate) oldest: u64,
    /// Size of the entries in bytes.
    pub(crate) length: u32,
    pub(crate) flags: CommitFlags,
}

/// The flags in the header of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct CommitFlags {
    /// Whether the journal was cleanly shut down with this commit. Nothing was appended after it.
    pub(crate) clean: bool,
    /// Whether the commit was written before its referenced batches were flushed; see
    /// [`super::commit`].
    pub(crate) provisional: bool,
}

impl CommitFlags {
    fn encode(self) -> u32 {
        u32::from(self.clean) * FLAG_CLEAN + u32::from(self.provisional) * FLAG_PROVISIONAL
    }

    fn decode(bits: u32) -> Self {
        CommitFlags { clean: bits & FLAG_CLEAN != 0, provisional: bits & FLAG_PROVISIONAL != 0 }
    }
}

impl CommitHead {
    /// Returns the size of the commit in the file, in bytes.
    pub(crate) fn size(&self) -> u64 {
        (COMMIT_HEAD_LEN as u64 + u64::from(self.length)).next_multiple_of(BLOCK as u64)
    }

    /// Writes the header to the start of `bytes`. `heads_crc` is the checksum that begins with
    /// [`start_crc`] and covers all entry heads.
    pub(crate) fn encode(&self, heads_crc: u32, bytes: &mut [u8]) {
        bytes[..COMMIT_HEAD_LEN].fill(0);
        bytes[0..4].copy_from_slice(&COMMIT_MAGIC.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.file_seq.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.number.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.flushed.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.oldest.to_le_bytes());
        bytes[40..44].copy_from_slice(&self.length.to_le_bytes());
        bytes[44..48].copy_from_slice(&self.flags.encode().to_le_bytes());
        let crc = crc32c_append(heads_crc, &bytes[8..COMMIT_HEAD_LEN]);
        bytes[4..8].copy_from_slice(&crc.to_le_bytes());
    }

    /// Reads a header without verifying it: only [`check`] can do that, with all bytes of the
    /// commit. Returns `None` if the bytes cannot be a header.
    pub(crate) fn peek(bytes: &[u8]) -> Option<CommitHead> {
        let possible = bytes.len() >= COMMIT_HEAD_LEN && u32_at(bytes, 0) == COMMIT_MAGIC;
        possible.then(|| CommitHead {
            file_seq: u64_at(bytes, 8),
            number: u64_at(bytes, 16),
            flushed: u64_at(bytes, 24),
            oldest: u64_at(bytes, 32),
            length: u32_at(bytes, 40),
            flags: CommitFlags::decode(u32_at(bytes, 44)),
        })
    }
}

/// Returns the initial value for the checksum over a commit's entry heads.
pub(crate) fn start_crc(salt: u64) -> u32 {
    crc32c(&salt.to_le_bytes())
}

/// The kind of a journal entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EntryKind {
    /// A Kafka v2 batch. `index` is its first index.
    Batch = 1,
    /// A control entry of the consensus protocol. The payload is its Kafka offset (i64) and its
    /// content.
    Control = 2,
    /// The term, in the head, and the vote, as payload (i32, -1 for none).
    HardState = 3,
    /// A suffix truncation: the entries from `index` on are removed.
    TruncateSuffix = 4,
    /// A new log start at `index`. `term` is the term before it; the payload is its offset (i64).
    TruncatePrefix = 5,
    /// A checkpoint. It replaces all earlier entries of the log, except batches that are not
    /// drained yet.
    Checkpoint = 6,
    /// The log was removed. The payload has its names (topic id, partition).
    LogRemoved = 7,
    /// The log was released: its directory contains the complete log, and another shard may take it
    /// over.
    LogReleased = 8,
    /// A batch that is in the log's growing segment. `index` is its first index, and the payload is
    /// a [`super::reference::BatchReference`].
    BatchReference = 9,
}

impl EntryKind {
    fn from_byte(byte: u8) -> Option<EntryKind> {
        Some(match byte {
            1 => EntryKind::Batch,
            2 => EntryKind::Control,
            3 => EntryKind::HardState,
            4 => EntryKind::TruncateSuffix,
            5 => EntryKind::TruncatePrefix,
            6 => EntryKind::Checkpoint,
            7 => EntryKind::LogRemoved,
            8 => EntryKind::LogReleased,
            9 => EntryKind::BatchReference,
            _ => return None,
        })
    }
}

/// The head of an entry, which precedes its payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EntryHead {
    pub(crate) len: u32,
    pub(crate) kind: EntryKind,
    pub(crate) owner_epoch: OwnerEpoch,
    pub(crate) replica: ReplicaId,
    pub(crate) sequence: u64,
    pub(crate) term: Term,
    pub(crate) index: Index,
}

impl EntryHead {
    /// Encodes the head, with the checksum of the head and of the payload. The payload is the
    /// concatenation of the given parts.
    pub(crate) fn encode(&self, payload: &[&[u8]]) -> [u8; ENTRY_HEAD_LEN] {
        self.encode_with(0, 0, payload)
    }

    /// Encodes the head of a batch that follows after `gap` zeros. The checksum covers the batch
    /// only as far as the batch's own checksum does not, so the batch is not read again.
    pub(crate) fn encode_aligned(&self, gap: usize, batch: &[u8]) -> [u8; ENTRY_HEAD_LEN] {
        assert!(self.kind == EntryKind::Batch && gap < BLOCK, "{gap} zeros precede a {:?}", self.kind);
        debug_assert!(crc_ok(batch), "recovery would take this batch for damage");
        self.encode_with(FLAG_ALIGNED, gap as u16, &[&batch[..CRC_START]])
    }

    fn encode_with(&self, flags: u8, gap: u16, covered: &[&[u8]]) -> [u8; ENTRY_HEAD_LEN] {
        let mut head = [0; ENTRY_HEAD_LEN];
        head[0..4].copy_from_slice(&self.len.to_le_bytes());
        head[8] = self.kind as u8;
        head[9] = flags;
        head[10..12].copy_from_slice(&gap.to_le_bytes());
        head[12..16].copy_from_slice(&self.owner_epoch.0.to_le_bytes());
        head[16..24].copy_from_slice(&self.replica.0.to_le_bytes());
        head[24..32].copy_from_slice(&self.sequence.to_le_bytes());
        head[32..36].copy_from_slice(&self.term.0.to_le_bytes());
        head[40..48].copy_from_slice(&self.index.0.to_le_bytes());
        let crc = covered.iter().fold(head_crc(&head), |crc, part| crc32c_append(crc, part));
        head[4..8].copy_from_slice(&crc.to_le_bytes());
        head
    }

    fn decode(head: &[u8]) -> Option<EntryHead> {
        Some(EntryHead {
            len: u32_at(head, 0),
            kind: EntryKind::from_byte(head[8])?,
            owner_epoch: OwnerEpoch(u32_at(head, 12)),
            replica: ReplicaId(u64_at(head, 16)),
            sequence: u64_at(head, 24),
            term: Term(u32_at(head, 32) as i32),
            index: Index(u64_at(head, 40) as i64),
        })
    }
}

fn head_crc(head: &[u8]) -> u32 {
    crc32c_append(crc32c(&head[0..4]), &head[8..ENTRY_HEAD_LEN])
}

/// Verifies the commit at the start of `bytes` and returns its entries. `bytes` must contain the
/// whole commit.
pub(crate) fn check<'a>(head: &CommitHead, bytes: &'a [u8], salt: u64) -> Option<Vec<(EntryHead, &'a [u8])>> {
    let mut heads_crc = start_crc(salt);
    let entries = bytes.get(COMMIT_HEAD_LEN..COMMIT_HEAD_LEN + head.length as usize)?;
    let entries = decode_entries(entries, |raw| heads_crc = crc32c_append(heads_crc, raw))?;
    let crc = crc32c_append(heads_crc, &bytes[8..COMMIT_HEAD_LEN]);
    (crc == u32_at(bytes, 4)).then_some(entries)
}

/// Decodes consecutive entries and verifies their checksums. Passes the bytes of each head to
/// `visit_head`.
pub(crate) fn decode_entries(mut rest: &[u8], mut visit_head: impl FnMut(&[u8])) -> Option<Vec<(EntryHead, &[u8])>> {
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let (entry, payload) = decode_entry(rest)?;
        visit_head(&rest[..ENTRY_HEAD_LEN]);
        entries.push((entry, &rest[payload.clone()]));
        rest = &rest[payload.end..];
    }
    Some(entries)
}

/// Decodes the entry at the start of `bytes` and verifies its checksums. Returns its head and the
/// place of its payload, with which the entry ends.
pub(crate) fn decode_entry(bytes: &[u8]) -> Option<(EntryHead, Range<usize>)> {
    let raw = bytes.get(..ENTRY_HEAD_LEN)?;
    let entry = EntryHead::decode(raw)?;
    let start = ENTRY_HEAD_LEN + usize::from(u16::from_le_bytes([raw[10], raw[11]]));
    let place = start..start + entry.len as usize;
    let (zeros, payload) = (bytes.get(ENTRY_HEAD_LEN..start)?, bytes.get(place.clone())?);
    let covered = match raw[9] {
        0 => payload,
        FLAG_ALIGNED if crc_ok(payload) => &payload[..CRC_START],
        _ => return None,
    };
    let is_sound = crc32c_append(head_crc(raw), covered) == u32_at(raw, 4) && zeros.iter().all(|byte| *byte == 0);
    is_sound.then_some((entry, place))
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch() -> bytes::Bytes {
        let mut builder = ailurus_record::BatchBuilder::new();
        builder.push(100, None, Some(b"aligned"), &[]);
        builder.build()
    }

    fn commit(salt: u64) -> Vec<u8> {
        let mut bytes = vec![0; COMMIT_HEAD_LEN];
        let mut crc = start_crc(salt);
        for (sequence, payload) in [(1, &b"abc"[..]), (2, b""), (3, &batch()), (4, &[7; 100])] {
            let entry = EntryHead {
                len: payload.len() as u32,
                kind: EntryKind::Batch,
                owner_epoch: OwnerEpoch(1),
                replica: ReplicaId(5),
                sequence,
                term: Term(2),
                index: Index(9),
            };
            let gap = if sequence == 3 { 5 } else { 0 };
            let head = if gap > 0 { entry.encode_aligned(gap, payload) } else { entry.encode(&[payload]) };
            crc = crc32c_append(crc, &head);
            bytes.extend_from_slice(&head);
            bytes.resize(bytes.len() + gap, 0);
            bytes.extend_from_slice(payload);
        }
        let length = (bytes.len() - COMMIT_HEAD_LEN) as u32;
        let flags = CommitFlags { clean: false, provisional: true };
        let head = CommitHead { file_seq: 4, number: 17, flushed: 16, oldest: 2, length, flags };
        head.encode(crc, &mut bytes);
        bytes
    }

    fn is_good(bytes: &[u8], salt: u64) -> bool {
        CommitHead::peek(bytes).is_some_and(|head| check(&head, bytes, salt).is_some())
    }

    #[test]
    fn a_commit_is_read_back() {
        let bytes = commit(3);
        let head = CommitHead::peek(&bytes).expect("it begins as a commit does");
        assert_eq!((head.file_seq, head.number, head.flushed, head.oldest), (4, 17, 16, 2));
        assert_eq!(head.flags, CommitFlags { clean: false, provisional: true });
        let entries = check(&head, &bytes, 3).expect("it is sound");
        assert_eq!(entries.iter().map(|(head, _)| head.sequence).collect::<Vec<_>>(), [1, 2, 3, 4]);
        assert_eq!((entries[0].1, entries[2].1), (&b"abc"[..], &batch()[..]));
    }

    #[test]
    fn any_flipped_bit_is_detected() {
        let good = commit(3);
        assert!(!is_good(&good, 4), "another journal's salt");
        assert!(!is_good(&good[..good.len() - 1], 3), "cut short");
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(!is_good(&bad, 3), "bit {bit}");
        }
    }

    #[test]
    fn a_file_head_is_read_back_or_refused() {
        let mut block = vec![0xff; BLOCK];
        for version in [VERSION + 1, VERSION, 1] {
            let head = FileHead { version, salt: 1, file_seq: 2, first_commit: 3 };
            head.encode(&mut block);
            let expected = if version > VERSION { Err(FileHeadFault::Version(version)) } else { Ok(head) };
            assert_eq!(FileHead::decode(&block), expected);
        }
        block[20] ^= 1;
        assert_eq!(FileHead::decode(&block), Err(FileHeadFault::None));
        assert_eq!(FileHead::decode(&[0; BLOCK]), Err(FileHeadFault::None));
    }
}
