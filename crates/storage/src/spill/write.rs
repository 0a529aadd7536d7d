//! Writes one spill file.

use std::rc::Rc;

use ailurus_model::ReplicaId;
use ailurus_rt::{self as rt, File, IoClass};

use super::extent::{Extent, seal};
use super::files::{HeldExtent, SpillFile, SpillFiles};
use crate::segment::{BLOCK, BlockWriter, SegmentError, SegmentFrame};

/// Number of collected bytes at which they are written.
const WRITE_BYTES: usize = 1 << 20;

/// Writes extents to a new spill file. After an error, nothing refers to the file.
pub(crate) struct SpillWriter<'a> {
    files: &'a SpillFiles,
    spill: Rc<SpillFile>,
    file: File,
    blocks: BlockWriter,
    position: u32,
}

impl<'a> SpillWriter<'a> {
    /// Creates a file for frames of `bytes` bytes, at most [`SpillFiles::space`]. `commit` is the
    /// number of the journal's next commit.
    pub(crate) async fn create(files: &'a SpillFiles, bytes: u64, commit: u64) -> Result<Self, SegmentError> {
        let (spill, file) = files.create(bytes.next_multiple_of(BLOCK), commit).await?;
        let blocks = BlockWriter::new(0, &[], bytes, WRITE_BYTES, IoClass::Raft);
        Ok(SpillWriter { files, spill, file, blocks, position: 0 })
    }

    /// Appends consecutive entries of one log, and returns their extent.
    ///
    /// # Panics
    /// If there is no frame.
    pub(crate) async fn append(
        &mut self,
        replica: ReplicaId,
        frames: &[SegmentFrame],
    ) -> Result<HeldExtent, SegmentError> {
        let (number, end) = (self.spill.number, frames.last().expect("an extent has an entry").header().end());
        frames.iter().for_each(|frame| frame.encode(seal(replica, number), |piece| self.blocks.put(piece)));
        let len = frames.iter().map(SegmentFrame::encoded_len).sum::<u64>() as u32;
        let extent =
            Extent { file: number, position: self.position, len, end_index: end.index, end_offset: end.offset };
        self.position += len;
        self.blocks.write_full(&self.file).await.map_err(SegmentError::io("write", &self.spill.path))?;
        Ok(HeldExtent { extent, file: self.spill.clone() })
    }

    /// Makes the file durable.
    pub(crate) async fn finish(self) -> Result<(), SegmentError> {
        self.blocks.finish(&self.file).await.map_err(SegmentError::io("write", &self.spill.path))?;
        if !rt::planted!("forget to flush a spill file") {
            self.file.sync_data(IoClass::Raft).await.map_err(SegmentError::io("flush", &self.spill.path))?;
        }
        self.files.flush_names().await
    }
}
