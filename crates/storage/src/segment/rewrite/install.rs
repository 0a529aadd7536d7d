//! Replaces closed segments by a file that was written without some of their records.
//!
//! ```text
//! write <name>.log.tmp, flush it               after a crash, the file is deleted
//! rename to <name>.<end>.merged, flush dir     <- the commit: after a crash, opening the log completes the next steps
//! remove all old files of the range except the one whose name the new file takes, flush dir
//! rename to <name>.log, flush dir
//! write <name>.index
//! ```

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_rt::{File, fs};

use crate::segment::dir::remove_file;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::Seal;
use crate::segment::format::header::FileHeader;
use crate::segment::format::index::SparseIndex;
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Segment;
use crate::segment::read::log_cache::LogCache;
use crate::segment::{LogPosition, SegmentError};

/// A new segment file that is written and flushed.
pub(crate) struct Rewritten {
    pub(crate) temporary: PathBuf,
    pub(crate) file: File,
    pub(crate) name: SegmentName,
    pub(crate) end: Offset,
    pub(crate) summary: Summary,
    pub(crate) index: SparseIndex,
}

/// Puts rewritten files of one log in the place of their segments.
pub(crate) struct RewriteInstaller<'a> {
    files: &'a SegmentFiles,
    cache: &'a LogCache,
    indexes: IndexFiles<'a>,
}

impl<'a> RewriteInstaller<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, cache: &'a LogCache) -> Self {
        RewriteInstaller { files, cache, indexes: IndexFiles::new(files) }
    }

    /// Returns the header of the new file. If the old header is lost, its fields are derived from
    /// the next segment.
    pub(super) async fn header_without_damage(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
    ) -> Result<FileHeader, SegmentError> {
        let behind = self.place_behind(end).await?;
        let seal = Seal { replica: self.files.replica(), salt: ailurus_rt::random_u64() };
        let (base, created_ms, cleaned_below) = match self.indexes.summary(segment).await {
            Ok(summary) => (summary.base, summary.created_ms, summary.cleaned_below),
            Err(SegmentError::Corrupt { .. }) => {
                let base = segment.name.base;
                let index = behind.index.plus(base.0 - end.0);
                let term = Term(segment.name.term.0.min(behind.term.0));
                (LogPosition { index, offset: base, term }, ailurus_rt::unix_ms(), base)
            }
            Err(other) => return Err(other),
        };
        Ok(FileHeader { seal, base, created_ms, cleaned_below, end: Some(behind) })
    }

    /// Returns the position at which the segment with base offset `end` begins.
    async fn place_behind(&self, end: Offset) -> Result<LogPosition, SegmentError> {
        let next = self.files.list().closed().iter().find(|segment| segment.name.base == end).cloned();
        if let Some(next) = next {
            return Ok(self.indexes.summary(&next).await?.base);
        }
        let list = self.files.list();
        Ok(list.growing().map_or(list.end(), |growing| growing.summary().base))
    }

    /// Replaces `segment` by the file that was written to `temporary`, or removes that file if its
    /// writing has failed.
    pub(super) async fn replace_by(
        &self,
        segment: &Rc<Segment>,
        written: Result<Rewritten, SegmentError>,
        temporary: &Path,
    ) -> Result<(), SegmentError> {
        if written.is_err() {
            remove_file(temporary).await?;
        }
        let written = written?;
        let end = written.end;
        let replaced = self.put_in_place(std::slice::from_ref(segment), written).await;
        if replaced.is_err() {
            // After a failure it is not known which of the two files exists.
            self.files.list_mut().fail();
        }
        self.files.fail_on_error(replaced)?;
        self.files.shard().damages.forget(self.files.replica(), segment.name.base, end);
        Ok(())
    }

    /// Replaces the old files by the new one. Returns false if retention removed the old files in
    /// the meantime.
    pub(in crate::segment) async fn put_in_place(
        &self,
        old: &[Rc<Segment>],
        new: Rewritten,
    ) -> Result<bool, SegmentError> {
        let _lock = self.files.lock().await?;
        let places = self.files.list().places_of(old);
        let Some(places) = places else {
            remove_file(&new.temporary).await?;
            return Ok(false);
        };
        let merged = self.files.dir().path_of(&new.name.merged(new.end));
        rename(&new.temporary, &merged).await?;
        self.files.sync_names().await?;
        let segment = self.adopt(places, old, &new, merged.clone());
        for old in old {
            self.files.shard().forget(old.id);
            if old.name != new.name {
                self.files.dir().remove_file(&old.name.log()).await?;
            }
            self.files.dir().remove_file(&old.name.index()).await?;
        }
        // Only the merged file's name contains the range. So the file may be renamed only after the
        // removal of the old files is durable.
        self.files.sync_names().await?;
        let path = self.files.dir().path_of(&new.name.log());
        rename(&merged, &path).await?;
        segment.renamed(path);
        self.files.sync_names().await?;
        self.indexes.write(new.name, &new.summary, &new.index).await;
        Ok(true)
    }

    /// Replaces the old segments by the new one, whose file is at `path` for now.
    fn adopt(&self, places: Range<usize>, old: &[Rc<Segment>], new: &Rewritten, path: PathBuf) -> Rc<Segment> {
        let segment = Segment::known(self.files.shard().new_id(), new.name, path, new.summary);
        segment.pin(new.file.clone());
        self.files.shard().keep(segment.id, new.file.clone());
        let index = Rc::new(new.index.clone());
        self.files.shard().indexes.borrow_mut().put(segment.id, index.clone(), index.memory() as u64);
        self.files.list_mut().replace(places, segment.clone());
        self.cache.forget(old[0].name.base, new.end);
        segment
    }
}

async fn rename(from: &Path, to: &Path) -> Result<(), SegmentError> {
    fs::rename(from, to).await.map_err(SegmentError::io("rename", from))
}
