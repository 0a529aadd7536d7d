//! Reads the batches that the journal has only as references.
//!
//! Until a checkpoint covers them, these bytes of a segment file are a part of the journal. So if
//! they are missing or damaged, the journal is damaged, unless they belong to a
//! [provisional](crate::journal::commit) commit at its end.

use std::path::Path;

use super::collect::{LoggedEntry, RecoveredLog};
use super::end::changed;
use crate::StorageError;
use crate::disk_error::is_unreadable;
use crate::journal::reference::BatchReference;
use crate::segment::{EarlyEnd, SegmentCheckpoint, SegmentError, SegmentFrame, read_early, rewrite_early};

/// The reason why the logs of a journal cannot be rebuilt.
pub(crate) enum RebuildError {
    /// A segment has other bytes than a reference describes. An incomplete write can cause this.
    Differs(StorageError),
    /// Any other damage, or an error of the disk.
    Failed(StorageError),
}

impl From<StorageError> for RebuildError {
    fn from(error: StorageError) -> Self {
        RebuildError::Failed(error)
    }
}

impl From<RebuildError> for StorageError {
    fn from((RebuildError::Differs(error) | RebuildError::Failed(error)): RebuildError) -> Self {
        error
    }
}

/// Moves the entries of [`RecoveredLog::unread`] to the log's frames. `dir` is the directory of the
/// log, and `checkpoint` describes its segments.
///
/// # Errors
/// A [`RebuildError`] with [`StorageError::Corrupt`], or with an error of the disk.
pub(crate) async fn read_referenced(
    found: &mut RecoveredLog,
    dir: &Path,
    checkpoint: &SegmentCheckpoint,
    direct_io: bool,
) -> Result<(), RebuildError> {
    let damaged = |what: String| StorageError::corrupt(dir, format!("the journal refers to records here, but {what}"));
    let unread = std::mem::take(&mut found.unread);
    let (frames, end) = read_early(dir, checkpoint, unread.len(), direct_io).await.map_err(|error| {
        let unreadable = damaged(format!("they cannot be read: {error}"));
        match &error {
            SegmentError::Corrupt { .. } => RebuildError::Differs(unreadable),
            SegmentError::Missing { .. } => RebuildError::Failed(unreadable),
            SegmentError::Io { doing: "read", source, .. } if is_unreadable(source) => RebuildError::Failed(unreadable),
            _ => RebuildError::Failed(error.into()),
        }
    })?;
    if let Some((_, frame)) = unread.iter().zip(&frames).find(|((_, entry), frame)| !is_same(entry, frame)) {
        return Err(RebuildError::Differs(damaged(format!("the segment has another entry at index {}", frame.index))));
    }
    ailurus_rt::rare!("storage: recovery reads referenced batches");
    found.frames.splice(..0, unread.into_iter().map(|(sequence, _)| sequence).zip(frames));
    found.early_end = Some(end);
    Ok(())
}

/// Stores the batches that [`read_referenced`] has read up to `end` again, because their flush may
/// have failed. Fails if the file has lost them since that read.
pub(crate) async fn rewrite_and_check(
    found: &RecoveredLog,
    dir: &Path,
    checkpoint: &SegmentCheckpoint,
    end: EarlyEnd,
    direct_io: bool,
) -> Result<(), StorageError> {
    rewrite_early(dir, checkpoint, end, direct_io).await?;
    let expected = found.frames.iter().map(|(_, frame)| frame).take_while(|frame| frame.index < end.index);
    match read_early(dir, checkpoint, expected.clone().count(), direct_io).await {
        Ok((stored, _)) if expected.eq(&stored) => Ok(()),
        Ok(_) | Err(SegmentError::Corrupt { .. }) => Err(changed(dir)),
        Err(error) => Err(error.into()),
    }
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
