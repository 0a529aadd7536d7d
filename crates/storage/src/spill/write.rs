//! Writes one spill file.

use std::rc::Rc;

use ailurus_base::crc::crc32c;
use ailurus_model::ReplicaId;
use ailurus_rt::{self as rt, File, IoClass};

use super::extent::OwnedExtent;
use super::file::SpillFile;
use super::files::SpillFiles;
use super::format::{Extent, ExtentRow, KeptRun, SpillTable, seal};
use crate::journal::Journal;
use crate::journal::journaled_log::JournalPlace;
use crate::segment::{BLOCK, BlockWriter, SegmentError, SegmentFrame};

/// Number of collected bytes at which they are written.
const WRITE_BYTES: usize = 1 << 20;

/// An entry for a spill file.
pub(crate) struct SpillEntry {
    pub(crate) frame: SegmentFrame,
    /// See [`Extent::max_timestamp`].
    pub(crate) max_timestamp: i64,
    /// The place of a batch that may stay in the journal.
    pub(crate) place: Option<JournalPlace>,
}

/// Writes extents to a new spill file. After an error, its extents must be dropped.
pub(crate) struct SpillWriter<'a> {
    files: &'a SpillFiles,
    journal: &'a Journal,
    spill: Rc<SpillFile>,
    file: File,
    blocks: BlockWriter,
    position: u32,
    table: SpillTable,
    /// The sequence number of each kept file, by slot.
    kept: Vec<u64>,
}

impl<'a> SpillWriter<'a> {
    /// Maximum bytes of the entries of one file, because a position has 32 bits.
    pub(crate) const BYTES_MAX: u64 = 2 << 30;

    /// Creates the next file.
    pub(crate) async fn create(files: &'a SpillFiles, journal: &'a Journal) -> Result<Self, SegmentError> {
        let spill = files.add_next();
        let (file, blocks) = (spill.file.create().await?, BlockWriter::new(0, &[], 0, WRITE_BYTES, IoClass::Raft));
        let table = SpillTable { created_ms: spill.created_ms, ..SpillTable::default() };
        Ok(SpillWriter { files, journal, spill, file, blocks, position: 0, table, kept: Vec::new() })
    }

    /// Appends consecutive entries of one log, and adds their extents to `extents`. `previous` is
    /// the number of the file with the log's last extent, if it has one.
    pub(crate) async fn append(
        &mut self,
        (replica, previous): (ReplicaId, Option<u64>),
        mut entries: &[SpillEntry],
        extents: &mut Vec<OwnedExtent>,
    ) -> Result<(), SegmentError> {
        let mut previous = previous.unwrap_or(0);
        while !entries.is_empty() {
            let mut bytes = 0;
            let fits = |entry: &&SpillEntry| {
                bytes += entry.frame.encoded_len();
                bytes <= self.files.config.extent_bytes
            };
            let (first, rest) = entries.split_at(entries.iter().take_while(fits).count().max(1));
            let row = ExtentRow { replica, base: first[0].frame.index, previous, extent: self.put(replica, first) };
            extents.push(OwnedExtent::new(&self.spill, self.table.rows.len(), row.extent));
            self.table.rows.push(row);
            (entries, previous) = (rest, self.spill.file.number);
            self.blocks.write_full(&self.file).await.map_err(self.error("write"))?;
        }
        Ok(())
    }

    /// Adds the runs and frames of one extent to the blocks.
    fn put(&mut self, replica: ReplicaId, entries: &[SpillEntry]) -> Extent {
        let oldest = self.journal.oldest_file();
        let place_of = |entry: &SpillEntry| entry.place.filter(|place| place.file_seq >= oldest);
        let mut places = Vec::<JournalPlace>::new();
        for place in entries.iter().filter_map(place_of) {
            match places.last_mut().filter(|last| last.is_followed_by(place)) {
                Some(last) => last.len += place.len,
                None => places.push(place),
            }
        }
        let mut runs = Vec::new();
        for JournalPlace { file_seq, position, len } in &places {
            KeptRun { slot: self.slot_of(*file_seq), position: *position, len: *len }.encode(&mut runs);
        }
        self.blocks.put(&runs);
        let (seal, mut frames_len) = (seal(replica, self.spill.file.number), 0);
        for entry in entries.iter().filter(|entry| place_of(entry).is_none()) {
            entry.frame.encode(seal, |piece| self.blocks.put(piece));
            frames_len += entry.frame.encoded_len() as u32;
        }
        let extent = Extent {
            end: entries[entries.len() - 1].frame.header().end(),
            max_timestamp: entries.iter().map(|entry| entry.max_timestamp).fold(-1, i64::max),
            bytes: entries.iter().map(|entry| entry.frame.encoded_len() as u32).sum(),
            position: self.position,
            runs: places.len() as u32,
            runs_crc: crc32c(&runs),
            frames_len,
        };
        self.position = u32::try_from(extent.range().end).expect("the caller keeps to the limit");
        extent
    }

    /// Returns the slot of the journal file `file_seq`, which is kept from then on.
    fn slot_of(&mut self, file_seq: u64) -> u32 {
        let known = self.kept.iter().position(|kept| *kept == file_seq);
        let add = || {
            rt::rare!("storage: batches stay in a journal file");
            let kept = self.files.keep(self.journal, file_seq);
            self.table.kept.push(kept.number);
            self.spill.kept.borrow_mut().push(kept);
            self.kept.push(file_seq);
            self.kept.len() - 1
        };
        known.unwrap_or_else(add) as u32
    }

    /// Writes the table, and makes the file durable.
    pub(crate) async fn finish(mut self) -> Result<(), SegmentError> {
        let (table, path) = (self.table.encode(self.spill.file.number), self.spill.file.path());
        let used = u64::from(self.position) + table.len() as u64;
        self.blocks.put(&[0; BLOCK as usize][..(used.next_multiple_of(BLOCK) - used) as usize]);
        self.blocks.put(&table);
        self.blocks.finish(&self.file).await.map_err(SegmentError::io("write", &path))?;
        self.spill.file.bytes.set(used.next_multiple_of(BLOCK));
        self.files.bytes.update(|bytes| bytes + used.next_multiple_of(BLOCK));
        if !rt::planted!("forget to flush a spill file") {
            self.file.sync_data(IoClass::Raft).await.map_err(SegmentError::io("flush", &path))?;
        }
        self.files.flush_names().await
    }

    fn error(&self, doing: &'static str) -> impl FnOnce(std::io::Error) -> SegmentError + use<> {
        let spill = self.spill.clone();
        move |error| SegmentError::io(doing, &spill.file.path())(error)
    }
}
