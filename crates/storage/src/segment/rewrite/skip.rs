//! Removes damaged records by rewriting their segment without them.
//!
//! All other records keep their bytes and offsets. The new file replaces the old one in the same
//! way as in compaction, so after a crash one of the two is complete.

use std::path::Path;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt::IoClass;

use super::install::{RewriteInstaller, Rewritten};
use crate::segment::SegmentError;
use crate::segment::damage::DamagedRange;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::SegmentFrame;
use crate::segment::format::summary::Summary;
use crate::segment::list::Segment;
use crate::segment::read::source::{LocalSource, Seek};
use crate::segment::scrub::SegmentChecker;
use crate::segment::write::blocks::BlockWriter;

/// Removes damaged records from the segments of one log.
pub(crate) struct DamageRemover<'a> {
    files: &'a SegmentFiles,
    source: &'a LocalSource,
    checker: SegmentChecker<'a>,
    installer: RewriteInstaller<'a>,
}

impl<'a> DamageRemover<'a> {
    pub(in crate::segment) fn new(
        files: &'a SegmentFiles,
        source: &'a LocalSource,
        checker: SegmentChecker<'a>,
        installer: RewriteInstaller<'a>,
    ) -> Self {
        DamageRemover { files, source, checker, installer }
    }

    /// Rewrites the segment that contains `offset` without its damaged records, and returns the
    /// damage. The last durable checkpoint must list the segment as closed
    /// ([`SegmentFiles::is_checkpointed`]).
    ///
    /// # Errors
    /// [`SegmentError::Full`] leaves the log unchanged. After [`SegmentError::Io`] it may be
    /// offline (`SegmentSet::failed`).
    pub(crate) async fn skip_damage(&self, offset: Offset) -> Result<Vec<DamagedRange>, SegmentError> {
        // Compaction of this log writes the same temporary file, so the two must not overlap.
        let (turns, _) = self.files.compaction_lane();
        let _turn = turns.acquire(1).await;
        let offline = || SegmentError::Offline { path: self.files.dir().path().to_owned() };
        let _pass = self.files.enter().ok_or_else(offline)?;
        self.files.check_online()?;
        let damages = self.checker.damage_around(offset).await?;
        let Some((segment, end)) = self.files.closed_at(offset).filter(|_| !damages.is_empty()) else {
            return Ok(Vec::new());
        };
        assert!(self.files.is_checkpointed(offset), "a segment is replaced only after the journal lists it as closed");
        let temporary = self.files.dir().path_of(&segment.name.temporary());
        let written = self.write_sound(&segment, end, &temporary).await;
        self.installer.replace_by(&segment, written, &temporary).await?;
        Ok(damages)
    }

    async fn write_sound(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        temporary: &Path,
    ) -> Result<Rewritten, SegmentError> {
        let header = self.installer.header_without_damage(segment, end).await?;
        let io = |doing| SegmentError::io(doing, temporary);
        let file = self.files.shard().create_unlisted(temporary).await.map_err(io("create"))?;
        let mut writer =
            BlockWriter::new(0, &[], segment.bytes, self.files.shard().limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.files.new_index());
        match self.source.locate_closed(segment, end, Seek::Start).await {
            Ok(location) => {
                let copy = async |frame: SegmentFrame| {
                    let header = frame.header();
                    index.note(&header, summary.bytes, summary.max_timestamp);
                    summary.push(&header);
                    frame.encode(summary.seal, |piece| writer.put(piece));
                    writer.write_full(&file).await.map_err(io("write"))
                };
                self.checker.each_sound(location, &mut Vec::new(), copy).await?;
            }
            // The whole segment is damaged, so the new one is empty.
            Err(SegmentError::Damaged(_)) => {}
            Err(other) => return Err(other),
        }
        writer.finish(&file).await.map_err(io("write"))?;
        file.set_len(summary.bytes).await.map_err(io("cut"))?;
        file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        summary.end = header.end.expect("the file is written whole");
        Ok(Rewritten { temporary: temporary.to_owned(), file, name: segment.name, end, summary, index })
    }
}
