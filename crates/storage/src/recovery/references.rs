//! Reads the batches that the journal has only as references.
//!
//! Until a checkpoint covers them, these bytes of a segment file are a part of the journal. So if
//! they are missing or damaged, the journal is damaged.

use std::path::Path;

use super::collect::{LoggedEntry, RecoveredLog};
use crate::StorageError;
use crate::journal::reference::BatchReference;
use crate::segment::{SegmentCheckpoint, SegmentError, SegmentFrame, read_early};

/// Moves the entries of [`RecoveredLog::unread`] to the log's frames. `dir` is the directory of the
/// log, and `checkpoint` describes its segments.
///
/// # Errors
/// [`StorageError::Corrupt`], or an error of the disk.
pub(crate) async fn read_referenced(
    found: &mut RecoveredLog,
    dir: &Path,
    checkpoint: &SegmentCheckpoint,
    direct_io: bool,
) -> Result<(), StorageError> {
    let damaged = |what: String| StorageError::corrupt(dir, format!("the journal refers to records here, but {what}"));
    let unread = std::mem::take(&mut found.unread);
    let (frames, end) = match read_early(dir, checkpoint, unread.len(), direct_io).await {
        Err(error @ (SegmentError::Corrupt { .. } | SegmentError::Missing { .. })) => {
            return Err(damaged(format!("they cannot be read: {error}")));
        }
        read => read?,
    };
    if let Some((_, frame)) = unread.iter().zip(&frames).find(|((_, entry), frame)| !is_same(entry, frame)) {
        return Err(damaged(format!("the segment has another entry at index {}", frame.index)));
    }
    ailurus_rt::rare!("storage: recovery reads referenced batches");
    found.frames.splice(..0, unread.into_iter().map(|(sequence, _)| sequence).zip(frames));
    found.early_end = Some(end);
    Ok(())
}

fn is_same(entry: &LoggedEntry, frame: &SegmentFrame) -> bool {
    match entry {
        LoggedEntry::Frame(logged) => logged == frame,
        LoggedEntry::Reference { term, index, batch } => {
            let stored = frame.header().batch.map(|header| BatchReference::to(frame.index, &header));
            (*term, *index, Some(*batch)) == (frame.term, frame.index, stored)
        }
    }
}
