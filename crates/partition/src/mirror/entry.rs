//! The state of a mirrored log, stored as a progress entry of the kind [`ProgressKind::Import`].
//! The bytes are described in `docs/formats/replication.md`.

use ailurus_model::Offset;
use ailurus_replica::{ProgressEntry, ProgressKind};
use bytes::{Buf, BufMut};

/// The beginning or the end of the part of a log that is copied from another cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct MirrorEntry {
    /// Rises each time that the topic becomes a copy.
    pub(crate) epoch: u64,
    /// The number of offsets that the source has deleted before they were copied.
    pub(crate) missed: u64,
    /// Set if the copy has ended.
    pub(crate) seal: Option<MirrorSeal>,
    /// `None` in the entries of release `03f02289`, which ignores these last fields when it reads.
    pub(crate) standing: Option<CopyStanding>,
}

/// What the leaders of a copy have learned about its relation to the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyStanding {
    /// Whether consumers get the same from both sides.
    pub exactness: CopyExactness,
    /// An end that the source has had. The seal gives no offset before it to clients.
    pub source_end: Offset,
    /// The offset after the last copied batch, once the seal is being prepared.
    pub copied_end: Option<Offset>,
}

/// Whether consumers get the same from a copy as from its source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CopyExactness {
    /// Nothing suggests a difference.
    Exact,
    /// The copy may have missed a tombstone. A comparison of both sides decides.
    Unchecked,
    /// The source has removed the marker of the transaction that begins at this offset.
    MissedMarker(Offset),
    /// The key of the record at this offset has another latest value on each side.
    OtherValue(Offset),
    /// The sides have other records at this offset.
    OtherRecords(Offset),
}

/// The offsets at which a copy has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MirrorSeal {
    /// The offset after the last copied batch.
    pub copied_end: Offset,
    /// The offset after the markers that have aborted the open transactions.
    pub end: Offset,
}

impl MirrorEntry {
    pub(crate) fn encode(self) -> ProgressEntry {
        let mut payload: Vec<u8> = Vec::new();
        payload.put_u64_le(self.epoch);
        payload.put_u64_le(self.missed);
        if let Some(standing) = self.standing {
            let (tag, offset) = match standing.exactness {
                CopyExactness::Exact => (0, Offset::ZERO),
                CopyExactness::Unchecked => (1, Offset::ZERO),
                CopyExactness::MissedMarker(offset) => (2, offset),
                CopyExactness::OtherValue(offset) => (3, offset),
                CopyExactness::OtherRecords(offset) => (4, offset),
            };
            payload.put_u8(tag);
            payload.put_i64_le(offset.0);
            payload.put_i64_le(standing.source_end.0);
            payload.put_i64_le(standing.copied_end.map_or(-1, |end| end.0));
        }
        let offsets = self.seal.map(|seal| seal.copied_end..seal.end);
        ProgressEntry { kind: ProgressKind::Import, offsets, payload: payload.into() }
    }

    /// Reads an import, whose form the replica has checked.
    pub(crate) fn decode(entry: &ProgressEntry) -> MirrorEntry {
        let mut payload = &entry.payload[..];
        MirrorEntry {
            epoch: payload.get_u64_le(),
            missed: payload.get_u64_le(),
            seal: entry.offsets.as_ref().map(|offsets| MirrorSeal { copied_end: offsets.start, end: offsets.end }),
            standing: (!payload.is_empty()).then(|| decode_standing(payload)),
        }
    }
}

fn decode_standing(mut bytes: &[u8]) -> CopyStanding {
    let exactness = match (bytes.get_u8(), Offset(bytes.get_i64_le())) {
        (0, _) => CopyExactness::Exact,
        (1, _) => CopyExactness::Unchecked,
        (2, offset) => CopyExactness::MissedMarker(offset),
        (3, offset) => CopyExactness::OtherValue(offset),
        (4, offset) => CopyExactness::OtherRecords(offset),
        (tag, _) => unreachable!("the replica refuses the tag {tag}"),
    };
    let (source_end, copied_end) = (Offset(bytes.get_i64_le()), Offset(bytes.get_i64_le()));
    CopyStanding { exactness, source_end, copied_end: Some(copied_end).filter(|end| *end >= Offset::ZERO) }
}

/// Returns what is still true of `entry` in a log that continues after records that it never had.
/// The lost leader of a copy may have found gaps among them.
pub(crate) fn after_jump(entry: ProgressEntry) -> ProgressEntry {
    if entry.kind != ProgressKind::Import || entry.offsets.is_some() {
        return entry;
    }
    let logged = MirrorEntry::decode(&entry);
    let standing = logged.standing.filter(|standing| standing.exactness != CopyExactness::Exact);
    MirrorEntry { standing, ..logged }.encode()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: MirrorEntry = MirrorEntry { epoch: 7, missed: 2, seal: None, standing: None };
    const HEAD: &[u8] = b"\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0";

    /// These bytes are stored on disks. The tests of the replica have those of the whole entry.
    #[test]
    fn the_entries_of_a_mirror_have_the_documented_format() {
        let sealed = (Some(MirrorSeal { copied_end: Offset(3), end: Offset(4) }), Some(Offset(3)..Offset(4)));
        for (seal, offsets) in [(None, None), sealed] {
            let entry = MirrorEntry { seal, ..PLAIN };
            assert_eq!(entry.encode(), ProgressEntry { kind: ProgressKind::Import, offsets, payload: HEAD.into() });
            assert_eq!(MirrorEntry::decode(&entry.encode()), entry);
        }
    }

    /// These bytes are stored on disks. Release `03f02289` reads only those before the standing.
    #[test]
    fn the_standing_of_a_copy_follows_the_other_fields() {
        for (exactness, tag, offset, copied_end) in [
            (CopyExactness::Exact, 0, 0, None),
            (CopyExactness::Unchecked, 1, 0, Some(Offset(0))),
            (CopyExactness::MissedMarker(Offset(3)), 2, 3, None),
            (CopyExactness::OtherValue(Offset(4)), 3, 4, None),
            (CopyExactness::OtherRecords(Offset(5)), 4, 5, Some(Offset(8))),
        ] {
            let standing = Some(CopyStanding { exactness, source_end: Offset(9), copied_end });
            let entry = MirrorEntry { standing, ..PLAIN };
            let numbers = [offset, 9, copied_end.map_or(-1, |end| end.0)].map(i64::to_le_bytes);
            assert_eq!(entry.encode().payload, [HEAD, &[tag], numbers.as_flattened()].concat());
            assert_eq!(MirrorEntry::decode(&entry.encode()), entry);
        }
    }

    #[test]
    fn a_copy_that_jumps_ahead_forgets_that_it_was_exact() {
        let entry = |exactness: Option<CopyExactness>| {
            let standing =
                exactness.map(|exactness| CopyStanding { exactness, source_end: Offset(7), copied_end: None });
            MirrorEntry { standing, ..PLAIN }.encode()
        };
        let differs = Some(CopyExactness::MissedMarker(Offset(3)));
        assert_eq!(after_jump(entry(Some(CopyExactness::Exact))), entry(None));
        assert_eq!(after_jump(entry(differs)), entry(differs));
    }
}
