//! Reads extents. Those that are neighbours in a file share a read.

use std::ops::Range;

use ailurus_model::ReplicaId;
use ailurus_rt::{self as rt, DmaBuf, IoClass};
use bytes::Bytes;

use super::files::{HeldExtent, SpillFiles};
use crate::segment::{BLOCK, SegmentError, SegmentFrame};

/// Two extents share a read if at most this many bytes lie between them.
const GAP_BYTES_MAX: u64 = 16 << 10;
/// A read takes no further extent once it has this many bytes.
const READ_BYTES: u64 = 256 << 10;
/// Number of reads that are in progress at the same time.
const READS_AT_ONCE: usize = 8;

/// One read from a file, and the places of its extents in the caller's list.
struct SharedRead {
    blocks: Range<u64>,
    places: Vec<usize>,
}

/// Returns the entries of the `extents` of one log.
///
/// # Errors
/// [`SegmentError::Corrupt`], or an error of the disk.
pub(crate) async fn read_frames(
    files: &SpillFiles,
    replica: ReplicaId,
    extents: &[HeldExtent],
    class: IoClass,
) -> Result<Vec<SegmentFrame>, SegmentError> {
    let mut frames = Vec::new();
    for (held, bytes) in extents.iter().zip(read_extents(files, extents, class).await?) {
        frames.extend(held.decode(&bytes, replica)?);
    }
    Ok(frames)
}

/// Returns the bytes of each of the `extents`, unchecked. Each has memory of its own, so that a
/// cache can keep one without the others.
///
/// # Errors
/// An error of the disk.
pub(crate) async fn read_extents(
    files: &SpillFiles,
    extents: &[HeldExtent],
    class: IoClass,
) -> Result<Vec<Bytes>, SegmentError> {
    let mut found = vec![Bytes::new(); extents.len()];
    for reads in plan(extents).chunks(READS_AT_ONCE) {
        let mut tasks = Vec::new();
        for read in reads {
            let (file, blocks) = (files.handle(&extents[read.places[0]].file).await?, read.blocks.clone());
            let buffer = DmaBuf::new((blocks.end - blocks.start) as usize);
            tasks.push(rt::spawn(rt::TaskClass::Raft, async move { file.read_at(class, blocks.start, buffer).await }));
        }
        for (read, task) in reads.iter().zip(tasks) {
            let (result, buffer) = task.await;
            result.map_err(SegmentError::io("read", &extents[read.places[0]].file.path))?;
            for place in &read.places {
                let Range { start, end } = range_of(&extents[*place]);
                // The bytes after the end of a file that is too short are missing, and decoding
                // fails.
                let bytes = buffer.get((start - read.blocks.start) as usize..(end - read.blocks.start) as usize);
                found[*place] = Bytes::copy_from_slice(bytes.unwrap_or_default());
            }
        }
    }
    Ok(found)
}

impl HeldExtent {
    /// Decodes and checks the bytes that [`read_extents`] has returned for this extent.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`].
    pub(crate) fn decode(&self, bytes: &Bytes, replica: ReplicaId) -> Result<Vec<SegmentFrame>, SegmentError> {
        self.extent.decode(bytes, replica, &self.file.path)
    }
}

fn range_of(held: &HeldExtent) -> Range<u64> {
    let start = u64::from(held.extent.position);
    start..start + u64::from(held.extent.len)
}

fn plan(extents: &[HeldExtent]) -> Vec<SharedRead> {
    let mut places: Vec<usize> = (0..extents.len()).collect();
    places.sort_unstable_by_key(|place| (extents[*place].extent.file, extents[*place].extent.position));
    let mut reads = Vec::<SharedRead>::new();
    for place in places {
        let Range { start, end } = range_of(&extents[place]);
        let blocks = start / BLOCK * BLOCK..end.next_multiple_of(BLOCK);
        let is_near = |read: &&mut SharedRead| {
            extents[read.places[0]].extent.file == extents[place].extent.file
                && start <= read.blocks.end + GAP_BYTES_MAX
                && read.blocks.end - read.blocks.start < READ_BYTES
        };
        match reads.last_mut().filter(is_near) {
            Some(read) => {
                read.blocks.end = blocks.end;
                read.places.push(place);
            }
            None => reads.push(SharedRead { blocks, places: vec![place] }),
        }
    }
    reads
}
