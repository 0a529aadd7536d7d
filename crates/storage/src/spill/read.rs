//! Reads extents and tables.

use std::rc::Rc;

use ailurus_model::ReplicaId;
use ailurus_rt::{self as rt, IoClass};
use bytes::Bytes;

use super::content::ExtentContent;
use super::extent::HeldExtent;
use super::file::SharedFile;
use super::format::{KeptRun, RUN_LEN, SpillTable, seal};
use super::ranges::read_ranges;
use crate::journal::format::{EntryKind, decode_entry};
use crate::segment::format::frame::{FRAME_HEADER_LEN, FrameHeader, Seal};
use crate::segment::{BLOCK, FrameBody, SegmentError, SegmentFrame};

/// Returns the entries of consecutive `extents` of one log. There is at least one extent.
///
/// # Errors
/// An error of the disk. Damaged entries are no error, but missing in the result.
pub(crate) async fn read_content(
    replica: ReplicaId,
    extents: &[HeldExtent],
    class: IoClass,
) -> Result<ExtentContent, SegmentError> {
    Ok(read_contents(&[(replica, extents)], class).await?.pop().expect("there is a result for each log"))
}

/// Like [`read_content`], for several logs. Their batches share reads if they are neighbours.
pub(crate) async fn read_contents(
    logs: &[(ReplicaId, &[HeldExtent])],
    class: IoClass,
) -> Result<Vec<ExtentContent>, SegmentError> {
    let extents =
        || logs.iter().enumerate().flat_map(|(log, (_, extents))| extents.iter().map(move |held| (log, held)));
    let bodies =
        read_ranges(&extents().map(|(_, held)| (&held.spill.file, held.range())).collect::<Vec<_>>(), class).await?;
    let mut frames = vec![Vec::new(); logs.len()];
    let mut runs: Vec<(usize, Rc<SharedFile>, KeptRun)> = Vec::new();
    for ((log, held), body) in extents().zip(bodies) {
        let of_run = |run: KeptRun| Some((log, held.spill.kept.borrow().get(run.slot as usize)?.clone(), run));
        runs.extend(held.decode_runs(&body).into_iter().flatten().filter_map(of_run));
        let copied = body.slice(body.len().min(held.runs as usize * RUN_LEN)..);
        decode_frames(&copied, seal(logs[log].0, held.file_number()), &mut frames[log]);
        rt::yield_if_needed().await;
    }
    let kept =
        read_ranges(&runs.iter().map(|(_, file, run)| (&**file, run.range())).collect::<Vec<_>>(), class).await?;
    for ((log, ..), bytes) in runs.iter().zip(kept) {
        decode_run(bytes, logs[*log].0, &mut frames[*log]);
        rt::yield_if_needed().await;
    }
    let content = |(frames, (_, extents)): (_, &(_, &[HeldExtent]))| {
        ExtentContent::new(frames, extents.last().expect("a read has an extent"))
    };
    Ok(frames.into_iter().zip(logs).map(content).collect())
}

/// Adds the sound frames in `bytes` to `frames`, up to the first damaged header.
fn decode_frames(bytes: &Bytes, seal: Seal, frames: &mut Vec<SegmentFrame>) {
    let mut at = 0;
    while let Some(header) = bytes.get(at..).and_then(|rest| FrameHeader::parse(rest, seal).ok()) {
        let payload = at + FRAME_HEADER_LEN..at + header.frame_len() as usize;
        at = payload.end;
        if bytes.get(payload.clone()).is_some_and(|payload| header.payload_ok(payload)) {
            frames.push(SegmentFrame {
                term: header.term,
                index: header.index,
                body: header.body(bytes.slice(payload)),
            });
        }
    }
}

/// Adds the batches of a run to `frames`, up to the first damaged one or the padding of its commit.
fn decode_run(mut bytes: Bytes, replica: ReplicaId, frames: &mut Vec<SegmentFrame>) {
    while let Some((head, payload)) = decode_entry(&bytes)
        && (head.kind, head.replica) == (EntryKind::Batch, replica)
    {
        let body = FrameBody::Batch(bytes.split_to(payload.end).slice(payload.start..));
        frames.push(SegmentFrame { term: head.term, index: head.index, body });
    }
}

/// Reads the table of a spill file.
///
/// # Errors
/// [`SegmentError::Corrupt`], or an error of the disk.
pub(super) async fn read_table(file: &SharedFile, class: IoClass) -> Result<SpillTable, SegmentError> {
    let size = file.bytes.get();
    let read_last = async |len: u64| {
        let mut read = read_ranges(&[(file, size.saturating_sub(len)..size)], class).await?;
        Ok::<_, SegmentError>(read.pop().expect("there is a result for each range"))
    };
    let mut last = read_last(BLOCK).await?;
    if let Some(len) = SpillTable::encoded_len(&last).filter(|len| (BLOCK + 1..=size).contains(len)) {
        last = read_last(len).await?;
    }
    let damaged = || SegmentError::corrupt(&file.path(), size, "the file is missing, or its table is damaged");
    SpillTable::decode(&last, file.number).ok_or_else(damaged)
}
