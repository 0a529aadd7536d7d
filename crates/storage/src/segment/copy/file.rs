//! Writes the pieces of another replica to a temporary file, which later becomes a segment.

use std::path::PathBuf;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_record::BatchHeader;
use ailurus_rt::{self as rt, DmaBuf, File, IoClass};
use bytes::Bytes;

use super::piece::SegmentPiece;
use crate::log::controls::TERM_START;
use crate::log::epochs::EpochTable;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{CONTROL_BYTES_MAX, FrameBody, PAYLOAD_BYTES_MAX, Seal, SegmentFrame};
use crate::segment::format::header::{FILE_HEADER_LEN, FileHeader};
use crate::segment::format::index::SparseIndex;
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::shard::BLOCK;
use crate::segment::write::blocks::BlockWriter;
use crate::segment::{LogPosition, SegmentError};

/// Maximum number of control entries that may be missing in one piece. Each one takes a row of the
/// epoch table, so an invalid position must not claim any number of them.
const MISSING_CONTROLS_MAX: i64 = 1 << 20;

/// A temporary file with copied entries.
pub(crate) struct CopyFile {
    pub(super) temporary: Temporary,
    pub(super) file: File,
    pub(super) summary: Summary,
    pub(super) index: SparseIndex,
    /// The term in the name of the segment, once it is known.
    pub(super) name_term: Option<Term>,
    /// Tombstones before this offset may be missing in the file; 0 if none are.
    pub(super) tombstones_removed_below: Offset,
    epochs: EpochTable,
    /// The first block of the file. It is written again when the header is known.
    head: Vec<u8>,
    /// `None` after the file was finished, and after a write that failed or was cancelled.
    writer: Option<BlockWriter>,
    finished: bool,
}

/// The name of a temporary file. After this value is dropped, the file is removed by
/// `SegmentDir::remove_abandoned`, unless it was renamed.
pub(super) struct Temporary {
    files: Rc<SegmentFiles>,
    pub(super) name: String,
}

impl Drop for Temporary {
    fn drop(&mut self) {
        self.files.dir().abandon(std::mem::take(&mut self.name));
    }
}

impl CopyFile {
    /// Creates the file for a copy that begins at `base`.
    pub(super) async fn create(files: &Rc<SegmentFiles>, base: LogPosition) -> Result<CopyFile, SegmentError> {
        files.dir().remove_abandoned().await?;
        let _lock = files.lock().await?;
        files.make_dir().await?;
        let seal = Seal { replica: files.replica(), salt: rt::random_u64() };
        let temporary = Temporary { files: files.clone(), name: format!("copy-{:016x}.tmp", seal.salt) };
        let path = files.dir().path_of(&temporary.name);
        let file = files.shard().create_unlisted(&path).await.map_err(SegmentError::io("create", &path))?;
        let header = FileHeader { seal, base, created_ms: rt::unix_ms(), cleaned_below: base.offset, end: None };
        let head = vec![0; FILE_HEADER_LEN];
        let writer =
            BlockWriter::new(head.len() as u64, &head, 0, files.shard().limits.write_bytes, IoClass::Background);
        Ok(CopyFile {
            temporary,
            file,
            summary: Summary::of_empty(&header),
            index: files.new_index(),
            name_term: None,
            tombstones_removed_below: Offset::ZERO,
            epochs: EpochTable::default(),
            head,
            writer: Some(writer),
            finished: false,
        })
    }

    /// Returns the position at which the next piece begins.
    pub(crate) fn end(&self) -> LogPosition {
        self.summary.end
    }

    /// Returns the epochs of the copied range.
    pub(crate) fn epochs(&self) -> &EpochTable {
        &self.epochs
    }

    /// Returns whether the file was created for `files`.
    pub(crate) fn belongs_to(&self, files: &Rc<SegmentFiles>) -> bool {
        Rc::ptr_eq(&self.temporary.files, files)
    }

    /// Returns whether the file covers any offsets. If not, it cannot be a closed segment.
    pub(crate) fn has_records(&self) -> bool {
        self.summary.end.offset > self.summary.base.offset
    }

    pub(crate) fn name(&self) -> SegmentName {
        SegmentName { base: self.summary.base.offset, term: self.name_term.unwrap_or(self.summary.end.term) }
    }

    /// Appends a piece. An invalid piece leaves the file unchanged.
    pub(crate) async fn append(&mut self, piece: &SegmentPiece) -> Result<(), SegmentError> {
        check(self.end(), piece).map_err(|what| self.invalid(what))?;
        let (mut writer, path) = (self.take_writer()?, self.path());
        if piece.tombstones_removed_below > self.end().offset {
            let below = piece.tombstones_removed_below.min(piece.end.offset);
            self.tombstones_removed_below = self.tombstones_removed_below.max(below);
        }
        for frame in &piece.frames {
            let starts_term =
                matches!(&frame.body, FrameBody::Control { payload, .. } if payload.first() == Some(&TERM_START));
            let before = frame.header().base(frame.term);
            let follows_lost_start = before.controls() > self.end().controls() && !starts_term;
            let term = if follows_lost_start { frame.term } else { self.end().term };
            self.skip_to(&mut writer, LogPosition { term, ..before });
            self.put(&mut writer, frame);
            writer.write_full(&self.file).await.map_err(SegmentError::io("write", &path))?;
            rt::yield_if_needed().await;
        }
        self.skip_to(&mut writer, piece.end);
        self.writer = Some(writer);
        Ok(())
    }

    /// Moves the end over a gap.
    fn skip_to(&mut self, writer: &mut BlockWriter, to: LogPosition) {
        // A file without records becomes the growing segment, which must not have gaps. So control
        // entries that were lost to damage are replaced by entries without an effect.
        while to.offset == self.summary.base.offset && self.end().index < to.index {
            let body = FrameBody::Control { offset: to.offset, payload: Bytes::from_static(&[TERM_START]) };
            self.put(writer, &SegmentFrame { term: to.term, index: self.end().index, body });
        }
        self.epochs.on_gap(self.summary.end, to);
        self.summary.end = to;
    }

    fn put(&mut self, writer: &mut BlockWriter, frame: &SegmentFrame) {
        let header = frame.header();
        self.name_term.get_or_insert(frame.term);
        if self.summary.max_timestamp < 0 && header.max_timestamp() >= 0 {
            // The age of the segment counts from its first batch, as on the other replica.
            self.summary.created_ms = self.summary.created_ms.min(header.max_timestamp());
        }
        self.epochs.on_appended(header.index, header.offset, header.term, header.batch.is_none());
        self.index.note(&header, self.summary.bytes, self.summary.max_timestamp);
        self.summary.push(&header);
        frame.encode(self.summary.seal, |bytes| {
            let space = BLOCK as usize - self.head.len();
            self.head.extend_from_slice(&bytes[..bytes.len().min(space)]);
            writer.put(bytes);
        });
    }

    /// Writes the header and flushes the file, unless this was done before.
    pub(crate) async fn finish(&mut self) -> Result<(), SegmentError> {
        if self.finished {
            return Ok(());
        }
        let (writer, path) = (self.take_writer()?, self.path());
        let io = |doing| SegmentError::io(doing, &path);
        writer.finish(&self.file).await.map_err(io("write"))?;
        self.summary.gaps = self.has_records();
        let Summary { seal, base, end, created_ms, cleaned_below, gaps, bytes, .. } = self.summary;
        let header = FileHeader { seal, base, created_ms, cleaned_below, end: gaps.then_some(end) };
        self.head[..FILE_HEADER_LEN].copy_from_slice(&header.encode());
        self.head.resize(BLOCK as usize, 0);
        self.file.write_at(IoClass::Background, 0, DmaBuf::from_slice(&self.head)).await.0.map_err(io("write"))?;
        self.file.set_len(bytes).await.map_err(io("cut"))?;
        self.file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        self.finished = true;
        Ok(())
    }

    fn take_writer(&mut self) -> Result<BlockWriter, SegmentError> {
        self.temporary.files.check_online()?;
        self.writer.take().ok_or_else(|| self.invalid("it is finished, or an earlier write did not complete".into()))
    }

    fn path(&self) -> PathBuf {
        self.temporary.files.dir().path_of(&self.temporary.name)
    }

    /// Returns the error for an operation that does not fit this copy.
    pub(crate) fn invalid(&self, what: String) -> SegmentError {
        SegmentError::InvalidCopy { path: self.path(), what }
    }
}

/// Checks that `piece` can continue a log at `from`.
fn check(from: LogPosition, piece: &SegmentPiece) -> Result<(), String> {
    let mut end = from;
    for frame in &piece.frames {
        if !is_storable(frame) {
            return Err(format!("the entry at index {} is not valid", frame.index));
        }
        let header = frame.header();
        if !end.leads_to(header.base(end.term)) || frame.term < end.term {
            return Err(format!("the entry at index {} of term {} does not follow {end}", frame.index, frame.term));
        }
        end = header.end();
    }
    let controls_max = piece.frames.len() as i64 + MISSING_CONTROLS_MAX;
    match end.leads_to(piece.end) && piece.end.controls() - from.controls() <= controls_max {
        true => Ok(()),
        false => Err(format!("a piece ends at {}, but its entries at {end}", piece.end)),
    }
}

fn is_storable(frame: &SegmentFrame) -> bool {
    let (width, bytes_max) = match &frame.body {
        FrameBody::Batch(bytes) => match BatchHeader::parse(bytes) {
            Ok(header) if header.size_in_bytes() == bytes.len() => (header.offsets_count(), PAYLOAD_BYTES_MAX),
            _ => return false,
        },
        FrameBody::Control { .. } => (1, CONTROL_BYTES_MAX),
    };
    frame.payload_len() <= bytes_max as usize && frame.index.0.checked_add(width).is_some()
}
