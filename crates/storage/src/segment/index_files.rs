//! The summaries and indexes of closed segments. An index file only makes reads faster: if it is
//! lost, it is rebuilt from its segment.

use std::io;
use std::path::Path;
use std::rc::Rc;

use ailurus_rt::{File, IoClass, TaskClass, fs};

use super::SegmentError;
use super::files::SegmentFiles;
use super::format::frame::Seal;
use super::format::header::{FILE_HEADER_LEN, FileHeader};
use super::format::index::SparseIndex;
use super::format::name::SegmentName;
use super::format::summary;
use super::format::summary::Summary;
use super::list::Segment;
use super::read::walker::{FrameOrDamage, OffsetSpan, Walk, Walker, read_head};
use crate::disk_error::is_out_of_handles;

/// The result of reading the index file of a closed segment.
enum IndexFile {
    /// The index file is valid and belongs to this segment file.
    Sound(Summary, SparseIndex),
    /// The index file is missing, damaged, or belongs to another segment file. It may be written
    /// again.
    Lost,
    /// The operating system cannot read the index file. The file may still be valid.
    Unreadable,
}

/// Loads and stores the summaries and indexes of a log's closed segments.
pub(crate) struct IndexFiles<'a> {
    files: &'a SegmentFiles,
}

impl<'a> IndexFiles<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles) -> Self {
        IndexFiles { files }
    }

    /// Returns the summary and the index of a closed segment: from memory, from its index file, or
    /// by reading the segment.
    pub(super) async fn load(&self, segment: &Rc<Segment>) -> Result<(Summary, Rc<SparseIndex>), SegmentError> {
        let known = self.files.shard().indexes.borrow_mut().get(segment.id);
        if let (Some(summary), Some(index)) = (segment.summary(), known) {
            return Ok((summary, index));
        }
        let (path, pinned) = segment.file();
        let file = match pinned {
            Some(file) => file,
            None => self.files.open_to_read(segment.id, segment.name.base, &path).await?,
        };
        let head = read_head(&file, &path, FILE_HEADER_LEN, IoClass::Fetch).await?;
        let header = FileHeader::parse(&head, self.files.replica()).and_then(|header| match header.base.offset {
            base if base == segment.name.base => Ok(header),
            base => Err(format!("begins at offset {base}, which is not the offset in its name")),
        });
        let index_file = self.read(segment, header.as_ref().ok().map(|header| header.seal)).await?;
        let lost = matches!(index_file, IndexFile::Lost);
        let (summary, index, sound) = match (index_file, header) {
            (IndexFile::Sound(summary, index), header) => {
                // If the header is damaged, assume gaps: it is not known whether the file was
                // compacted.
                let gaps = header.map_or(true, |header| header.end.is_some());
                (Summary { gaps, ..summary }, index, true)
            }
            (IndexFile::Lost | IndexFile::Unreadable, Ok(header)) => {
                self.rebuild(&file, &path, header, segment.bytes).await?
            }
            (IndexFile::Lost | IndexFile::Unreadable, Err(what)) => return Err(SegmentError::corrupt(&path, 0, what)),
        };
        let index = Rc::new(index);
        segment.on_loaded(summary);
        self.files.shard().indexes.borrow_mut().put(segment.id, index.clone(), index.memory() as u64);
        if lost && sound {
            self.restore(segment, &summary, &index).await;
        }
        Ok((summary, index))
    }

    /// Returns the summary of a closed segment.
    pub(super) async fn summary(&self, segment: &Rc<Segment>) -> Result<Summary, SegmentError> {
        match segment.summary() {
            Some(summary) => Ok(summary),
            None => Ok(self.load(segment).await?.0),
        }
    }

    /// Returns the summary of a closed segment; `None` if its header and its index file are lost.
    pub(super) async fn readable_summary(&self, segment: &Rc<Segment>) -> Result<Option<Summary>, SegmentError> {
        match self.summary(segment).await {
            Err(SegmentError::Corrupt { .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Reads the index file of a closed segment. It is valid if it has the seal of the segment
    /// file. If the header of the segment file is damaged, only the index file has the seal, and is
    /// trusted. If there is no free file handle, the shard closes one of its open files.
    async fn read(&self, segment: &Segment, seal: Option<Seal>) -> Result<IndexFile, SegmentError> {
        let path = self.files.dir().path_of(&segment.name.index());
        let mut read = fs::read(&path).await;
        if read.as_ref().is_err_and(is_out_of_handles) {
            self.files.shard().close_oldest();
            read = fs::read(&path).await;
        }
        match read {
            Ok(bytes) => {
                let is_of_file = |summary: &Summary| {
                    summary.bytes == segment.bytes
                        && summary.base.offset == segment.name.base
                        && summary.seal.replica == self.files.replica()
                        && seal.is_none_or(|seal| summary.seal == seal)
                };
                let found = summary::decode_index_file(&bytes).filter(|(summary, _)| is_of_file(summary));
                Ok(found.map_or(IndexFile::Lost, |(summary, index)| IndexFile::Sound(summary, index)))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(IndexFile::Lost),
            Err(error) if is_out_of_handles(&error) => Err(SegmentError::NoHandles { path }),
            Err(_) => Ok(IndexFile::Unreadable),
        }
    }

    /// Rebuilds the summary and index of a closed segment from its frames, because the index file
    /// is lost. Also returns whether all frames are undamaged.
    async fn rebuild(
        &self,
        file: &File,
        path: &Path,
        header: FileHeader,
        bytes: u64,
    ) -> Result<(Summary, SparseIndex, bool), SegmentError> {
        let walker = Walker::new(Walk {
            file: file.clone(),
            path: path.to_owned(),
            seal: header.seal,
            position: Summary::of_empty(&header).bytes,
            limit: bytes,
            from: Some(header.base),
            span: OffsetSpan::from(header.base.offset),
            gaps: header.end.is_some(),
            class: IoClass::Fetch,
            pieces: self.files.shard().limits.read_bytes,
        });
        let work = Box::pin(index_frames(walker, header, self.files.new_index()));
        match ailurus_rt::is_deferring() {
            // With rationed reads, a search would time out before it has read a whole segment.
            true => ailurus_rt::spawn(TaskClass::Fetch, work).await,
            false => work.await,
        }
    }

    /// Writes the lost index file of a segment again, unless the segment or the log is being
    /// removed.
    async fn restore(&self, segment: &Rc<Segment>, summary: &Summary, index: &SparseIndex) {
        let Some(_inside) = self.files.enter() else { return };
        let is_there = || self.files.list().closed().iter().any(|closed| Rc::ptr_eq(closed, segment));
        if !is_there() || self.files.failed() {
            return;
        }
        self.write(segment.name, summary, index).await;
        // The segment was removed or compacted during the write. The new index file belongs to no
        // segment, or will be written again.
        if !is_there() {
            let _ = self.files.dir().remove_file(&segment.name.index()).await;
        }
    }

    /// Writes the index file of a segment. The file only makes reads faster, so it is not flushed,
    /// and a failure is only logged.
    pub(super) async fn write(&self, name: SegmentName, summary: &Summary, index: &SparseIndex) {
        let path = self.files.dir().path_of(&name.index());
        if let Err(error) = fs::write(&path, &summary::encode_index_file(summary, index)).await {
            ailurus_rt::rare!("storage: an index file cannot be written");
            tracing::warn!(path = %path.display(), %error, "an index file could not be written; it is created again when it is needed");
        }
    }
}

/// Adds all frames of a segment to an empty `index`, and returns it with the segment's summary and
/// whether all frames are undamaged. Damaged frames are left out of the summary.
async fn index_frames(
    mut walker: Walker,
    header: FileHeader,
    mut index: SparseIndex,
) -> Result<(Summary, SparseIndex, bool), SegmentError> {
    let (mut summary, mut sound) = (Summary::of_empty(&header), true);
    while let Some(met) = walker.meet(|_| true).await? {
        match met {
            FrameOrDamage::Frame(walked) => {
                index.note(&walked.header, walked.position, summary.max_timestamp);
                summary.push(&walked.header);
            }
            // A reader of this range finds the damage again, and records it.
            FrameOrDamage::Damage(_) => sound = false,
        }
        summary.bytes = walker.position();
        ailurus_rt::yield_if_needed().await;
    }
    summary.end = header.end.unwrap_or(summary.end);
    Ok((summary, index, sound))
}
