//! Opens the segments of a log after a restart or a crash.
//!
//! The segments end where the checkpoint does. A file may have valid frames after that, but only
//! the journal knows whether their entries are still in the log. So they are written again, unless
//! the journal refers to them.

use std::rc::Rc;

use ailurus_model::{Index, Offset};
use ailurus_rt::fs;

use super::copy::install::CopyStaging;
use super::files::SegmentFiles;
use super::format::checkpoint::{GrowingCheckpoint, SegmentCheckpoint};
use super::format::index::{INDEX_ROWS_MAX, SparseIndex};
use super::format::name::{FileName, SegmentName};
use super::list::{EarlyEnd, Growing, Segment};
use super::markers::Markers;
use super::retention::truncate::SegmentRetention;
use super::{LogPosition, SegmentError};

/// The journal's information about the segments of a log.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenAt<'a> {
    /// The last durable checkpoint. `None` if there never was one; in that case the files in the
    /// directory are ignored and removed.
    pub checkpoint: Option<&'a SegmentCheckpoint>,
    /// The start of the log.
    pub start: LogPosition,
}

/// Builds the list of segments from the directory of one log, and completes interrupted changes.
pub(crate) struct SegmentOpener<'a> {
    files: &'a SegmentFiles,
    markers: &'a Markers,
    staging: CopyStaging<'a>,
    retention: SegmentRetention<'a>,
}

impl<'a> SegmentOpener<'a> {
    pub(in crate::segment) fn new(
        files: &'a SegmentFiles,
        markers: &'a Markers,
        staging: CopyStaging<'a>,
        retention: SegmentRetention<'a>,
    ) -> Self {
        SegmentOpener { files, markers, staging, retention }
    }

    /// Reads the directory, and removes the files that the log does not need. The growing segment
    /// keeps its frames up to `early`.
    pub(super) async fn recover(&self, at: OpenAt<'_>, early: Option<EarlyEnd>) -> Result<(), SegmentError> {
        if self.files.list().dir_exists() {
            self.open_files(at).await?;
        }
        self.check_complete(at)?;
        let Some(early) = early else { return self.drop_before(at.start).await };
        // The growing segment must stay, so retention removes the segments before the log start.
        self.files.list_mut().growing_mut().expect("its early frames were read").on_written_early(early);
        Ok(())
    }

    /// Lists the segments that `checkpoint` covers, and changes none of them. Completes interrupted
    /// merges and copies, and removes temporary files.
    pub(super) async fn adopt(&self, checkpoint: &SegmentCheckpoint, start: LogPosition) -> Result<(), SegmentError> {
        if self.files.list().dir_exists() {
            self.finish_merges().await?;
            self.adopt_files(checkpoint, &mut self.list_files().await?.0);
        }
        self.check_complete(OpenAt { checkpoint: Some(checkpoint), start })
    }

    async fn open_files(&self, at: OpenAt<'_>) -> Result<(), SegmentError> {
        self.finish_merges().await?;
        let (mut files, index_files) = self.list_files().await?;
        // A segment that the journal does not list as closed may get other entries than the ones in
        // its index file.
        let closed = self.files.list().checkpointed();
        for name in index_files {
            if name.base >= closed || files.binary_search_by_key(&name, |file| file.0).is_err() {
                self.files.dir().remove_file(&name.index()).await?;
            }
        }
        if let Some(checkpoint) = at.checkpoint {
            self.adopt_files(checkpoint, &mut files);
        }
        // Check first, so that no file is removed if any entries are missing.
        self.check_complete(at)?;
        for (name, _) in &files {
            // This file begins after the end of the log.
            self.files.dir().remove_file(&name.log()).await?;
            self.files.dir().remove_file(&name.index()).await?;
        }
        // If such a file reappeared after a crash, a later checkpoint could cover its offset.
        if files.is_empty() { Ok(()) } else { self.files.dir().sync().await }
    }

    /// Adds the segments that `checkpoint` covers to the list, and removes them from `files`.
    fn adopt_files(&self, checkpoint: &SegmentCheckpoint, files: &mut Vec<(SegmentName, u64)>) {
        let later = files.partition_point(|file| file.0.base < checkpoint.closed_below());
        let closed = files.drain(..later).map(|(name, bytes)| self.closed_segment(name, bytes)).collect();
        self.files.list_mut().adopt_closed(closed);
        self.adopt_growing(checkpoint, files);
        self.trust_names();
    }

    /// Completes the replacement of segments by compacted files that were committed before the
    /// crash, which the extension `.merged` shows. Does the same for copies, reads the markers, and
    /// removes temporary files.
    async fn finish_merges(&self) -> Result<(), SegmentError> {
        let entries = self.files.dir().names().await?;
        for (name, _) in &entries {
            if let FileName::Marker(marker, offset) = FileName::parse(name) {
                self.markers.adopt(marker, offset).await?;
            }
        }
        for (name, _) in &entries {
            match FileName::parse(name) {
                FileName::Merged(merged, end) => self.finish_merge(merged, end, &entries).await?,
                FileName::Copied(staged) => self.staging.recover_copy(staged).await?,
                FileName::Temporary => self.files.dir().remove_file(name).await?,
                FileName::Foreign => self.files.dir().note_other_file(),
                FileName::Log(_) | FileName::Index(_) | FileName::Marker(..) => {}
            }
        }
        Ok(())
    }

    async fn finish_merge(
        &self,
        merged: SegmentName,
        end: Offset,
        entries: &[(String, u64)],
    ) -> Result<(), SegmentError> {
        // The directory entry of the merged file may not be durable. It must be, before any file
        // that it replaces is removed.
        self.files.dir().sync().await?;
        for (name, _) in entries {
            let (FileName::Log(old) | FileName::Index(old)) = FileName::parse(name) else { continue };
            let index_file = old == merged && name.ends_with(".index");
            if (old.base >= merged.base && old.base < end && old != merged) || index_file {
                self.files.dir().remove_file(name).await?;
            }
        }
        // Only the merged file's name contains the range. So the file may be renamed only after the
        // removal of the old files is durable.
        self.files.dir().sync().await?;
        let (from, to) = (self.files.dir().path_of(&merged.merged(end)), self.files.dir().path_of(&merged.log()));
        fs::rename(&from, &to).await.map_err(SegmentError::io("rename", &from))?;
        self.files.dir().sync().await
    }

    /// Returns the segment files in ascending order of base offset, and the index files.
    async fn list_files(&self) -> Result<(Vec<(SegmentName, u64)>, Vec<SegmentName>), SegmentError> {
        let (mut files, mut index_files, mut double) = (Vec::new(), Vec::new(), Vec::new());
        for (name, bytes) in self.files.dir().names().await? {
            match FileName::parse(&name) {
                FileName::Log(name) => files.push((name, bytes)),
                FileName::Index(name) => index_files.push(name),
                FileName::Merged(..)
                | FileName::Copied(_)
                | FileName::Marker(..)
                | FileName::Temporary
                | FileName::Foreign => {}
            }
        }
        files.sort();
        // Two files have the same base offset if one of them had no records and its removal did not
        // reach the disk. The file with the later term was written after the removal.
        files.dedup_by(|later, earlier| {
            let same = later.0.base == earlier.0.base;
            if same {
                double.push(earlier.0);
                *earlier = *later;
            }
            same
        });
        for name in double {
            self.files.dir().remove_file(&name.log()).await?;
        }
        Ok((files, index_files))
    }

    fn closed_segment(&self, name: SegmentName, bytes: u64) -> Rc<Segment> {
        Segment::unread(self.files.shard().new_id(), name, self.files.dir().path_of(&name.log()), bytes)
    }

    /// Opens the file that the checkpoint lists as growing, if the file exists and is long enough.
    fn adopt_growing(&self, checkpoint: &SegmentCheckpoint, files: &mut Vec<(SegmentName, u64)>) {
        let Some(GrowingCheckpoint { name, summary, rows }) = &checkpoint.growing else { return };
        let Some(place) = files.iter().position(|(file, bytes)| file == name && *bytes >= summary.bytes) else {
            return;
        };
        let (_, allocated) = files.remove(place);
        let stride = self.files.list().config().index_interval_bytes;
        let index = SparseIndex::from_rows(stride, INDEX_ROWS_MAX, rows.iter().copied());
        let (id, path) = (self.files.shard().new_id(), self.files.dir().path_of(&name.log()));
        let growing = Growing::reopen(id, *name, path, *summary, index, allocated);
        self.files.list_mut().begin_segment(growing);
    }

    /// Marks the names of the files and of the directory as flushed. The durable checkpoint lists
    /// these files, so their names were flushed before it was written.
    fn trust_names(&self) {
        let mut list = self.files.list_mut();
        if list.growing().is_some() || !list.closed().is_empty() {
            list.trust_names();
        }
    }

    /// Returns an error if entries between the log start and the checkpoint are missing.
    fn check_complete(&self, at: OpenAt<'_>) -> Result<(), SegmentError> {
        let Some(checkpoint) = at.checkpoint else { return Ok(()) };
        let (end, start) = (self.files.end(), at.start);
        let needed = checkpoint.end.index;
        let missing = |what: String| Err(SegmentError::Missing { path: self.files.dir().path().to_owned(), what });
        if needed <= start.index {
            return Ok(());
        }
        if end.index < needed {
            return missing(format!("entries up to index {needed} were flushed, the files end at {}", end.index));
        }
        let list = self.files.list();
        let holds = list.growing().is_some() || !list.closed().is_empty();
        let first = list.start_offset();
        if !holds || first > start.offset {
            return missing(format!("the log starts at offset {}, the files at {first}", start.offset));
        }
        if let Some(GrowingCheckpoint { name, .. }) = &checkpoint.growing {
            let growing = list.growing().is_some_and(|growing| growing.name() == *name);
            if !growing && !list.closed().iter().any(|segment| segment.name == *name) {
                return missing(format!("the checkpoint names {}", name.log()));
            }
        }
        Ok(())
    }

    /// Removes the segments before the log start. If the whole log is before it, the log continues
    /// there.
    async fn drop_before(&self, start: LogPosition) -> Result<(), SegmentError> {
        let behind = start.index > self.start_index_bound();
        if behind { self.retention.truncate_prefix(start).await } else { Ok(()) }
    }

    /// Returns a lower bound for the indexes of all entries in the files.
    fn start_index_bound(&self) -> Index {
        let list = self.files.list();
        Index(list.start_offset().0)
    }
}
