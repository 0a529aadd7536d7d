//! The payload of control entries.

use std::ops::Range;

use ailurus_model::{NodeId, Offset, Voter};
use bytes::Bytes;

use super::fields::{FieldReader, FieldWriter, Malformed, require};
use crate::membership::ReplicaSet;

const TERM_START: u8 = 1;
const MEMBERS: u8 = 2;
const LOG_START: u8 = 3;
/// Only clusters from the second format level on have entries of this kind.
const OFFLOAD: u8 = 4;
/// Like [`OFFLOAD`], from the second format level on.
const IMPORT: u8 = 5;

/// The bytes of an import's payload that are stored before its offsets.
const IMPORT_HEAD_BYTES: usize = 16;
/// The highest tag with which the remainder of that payload may begin.
const IMPORT_TAG_MAX: u8 = 4;

/// What the offsets of a [`ProgressEntry`] mean to the replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgressKind {
    /// The records at the offsets are kept outside the log. Once the entry is committed, they count
    /// as retained, and local retention may delete them. An entry without offsets ends the
    /// offload, and has no payload.
    Offload,
    /// The log takes batches whose offsets were given out elsewhere. An entry with offsets ends
    /// the import as soon as it is appended, and the observer learns their end. The payload has at
    /// least 16 bytes.
    Import,
}

/// The state that a higher layer records in a log. It replaces the previous entry of its kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProgressEntry {
    /// The kind of work.
    pub kind: ProgressKind,
    /// The offsets on which the replica acts.
    pub offsets: Option<Range<Offset>>,
    /// The rest of the state. It has no meaning for the replica.
    pub payload: Bytes,
}

/// The content of a control entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ControlEntry {
    /// The first entry of a term, with the broker of its leader.
    TermStart(NodeId),
    /// Sets the members, as soon as the entry is appended (S13).
    Members(ReplicaSet),
    /// Deletes the records before this offset, once the entry is committed.
    LogStart(Offset),
    /// Replaces the previous entry of its kind.
    Progress(ProgressEntry),
}

impl ControlEntry {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = FieldWriter::default();
        match self {
            ControlEntry::TermStart(leader) => out.u8(TERM_START).i32(leader.0),
            ControlEntry::Members(members) => {
                put_members(put_members(out.u8(MEMBERS), &members.voters), &members.learners)
            }
            ControlEntry::LogStart(offset) => out.u8(LOG_START).i64(offset.0),
            ControlEntry::Progress(entry) => put_progress(&mut out, entry),
        };
        out.finish().head
    }

    pub(crate) fn decode(payload: &[u8]) -> Result<ControlEntry, Malformed> {
        let mut reader = FieldReader::of_head(payload);
        let member =
            |reader: &mut FieldReader<'_>| Ok(Voter { node: NodeId(reader.i32()?), replica: reader.replica()? });
        Ok(match reader.u8()? {
            TERM_START => ControlEntry::TermStart(NodeId(reader.i32()?)),
            MEMBERS => {
                ControlEntry::Members(ReplicaSet { voters: reader.list(member)?, learners: reader.list(member)? })
            }
            LOG_START => ControlEntry::LogStart(reader.offset()?),
            OFFLOAD => ControlEntry::Progress(read_offload(&mut reader)?),
            IMPORT => ControlEntry::Progress(read_import(&mut reader)?),
            _ => return Err(Malformed("a control entry is of an unknown kind")),
        })
    }
}

fn put_members<'a>(out: &'a mut FieldWriter, members: &[Voter]) -> &'a mut FieldWriter {
    members.iter().fold(out.count(members.len()), |out, member| out.i32(member.node.0).u64(member.replica.0))
}

fn put_progress<'a>(out: &'a mut FieldWriter, entry: &ProgressEntry) -> &'a mut FieldWriter {
    match (entry.kind, &entry.offsets) {
        (ProgressKind::Offload, None) => {
            assert!(entry.payload.is_empty(), "the end of an offload has no payload");
            put_offsets(out.u8(OFFLOAD), None)
        }
        (ProgressKind::Offload, Some(offsets)) => put_offsets(out.u8(OFFLOAD), Some(offsets)).blob(&entry.payload),
        (ProgressKind::Import, offsets) => {
            let (head, rest) = entry.payload.split_at(IMPORT_HEAD_BYTES);
            put_offsets(out.u8(IMPORT).put(head), offsets.as_ref()).put(rest)
        }
    }
}

fn put_offsets<'a>(out: &'a mut FieldWriter, offsets: Option<&Range<Offset>>) -> &'a mut FieldWriter {
    match offsets {
        Some(offsets) => out.flag(true).i64(offsets.start.0).i64(offsets.end.0),
        None => out.flag(false),
    }
}

fn read_offsets(reader: &mut FieldReader<'_>) -> Result<Option<Range<Offset>>, Malformed> {
    Ok(if reader.flag()? { Some(reader.offset()?..reader.offset()?) } else { None })
}

fn read_offload(reader: &mut FieldReader<'_>) -> Result<ProgressEntry, Malformed> {
    let offsets = read_offsets(reader)?;
    let payload = if offsets.is_some() { reader.blob()? } else { Bytes::new() };
    Ok(ProgressEntry { kind: ProgressKind::Offload, offsets, payload })
}

fn read_import(reader: &mut FieldReader<'_>) -> Result<ProgressEntry, Malformed> {
    let (head, offsets) = (reader.take::<IMPORT_HEAD_BYTES>()?, read_offsets(reader)?);
    let payload = [&head[..], reader.rest()].concat().into();
    // The remainder has no length before it, so only its form shows that it is whole. A follower
    // must refuse an entry that the layer above could not read.
    if !reader.is_empty() {
        require(reader.u8()? <= IMPORT_TAG_MAX, "the payload of an import has an unknown tag")?;
        (0..3).try_for_each(|_| reader.offset().map(drop))?;
    }
    Ok(ProgressEntry { kind: ProgressKind::Import, offsets, payload })
}
