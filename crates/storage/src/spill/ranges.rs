//! Reads ranges of shared files. Those that are neighbours in a file share a read.

use std::collections::VecDeque;
use std::ops::Range;

use ailurus_rt::{self as rt, IoClass};
use bytes::Bytes;

use super::file::SharedFile;
use crate::segment::{BLOCK, SegmentError};

/// Two ranges share a read if at most this many bytes lie between them.
const GAP_BYTES_MAX: u64 = 16 << 10;
/// Ranges share a read only up to this many bytes.
const READ_BYTES: u64 = 256 << 10;
/// Number of reads that are in progress at the same time.
const READS_AT_ONCE: usize = 16;

/// One read from a file, and the places of its ranges in the caller's list.
pub(super) struct SharedRead {
    pub(super) blocks: Range<u64>,
    pub(super) places: Vec<usize>,
}

/// Returns the bytes of each of the `ranges`, unchecked. Each has memory of its own, so that a
/// cache can keep one without the others. The bytes after the end of a file are missing.
///
/// # Errors
/// An error of the disk.
pub(super) async fn read_ranges(
    ranges: &[(&SharedFile, Range<u64>)],
    class: IoClass,
) -> Result<Vec<Bytes>, SegmentError> {
    let mut found = vec![Bytes::new(); ranges.len()];
    let (mut planned, mut reading) = (plan(ranges).into_iter(), VecDeque::new());
    loop {
        for read in planned.by_ref().take(READS_AT_ONCE - reading.len()) {
            let (file, blocks) = (ranges[read.places[0]].0.open().await?, read.blocks.clone());
            let task = rt::spawn(rt::TaskClass::Raft, async move { file.read_range(class, blocks).await });
            reading.push_back((read, task));
        }
        let Some((read, task)) = reading.pop_front() else { return Ok(found) };
        let buffer = task.await.map_err(|error| SegmentError::io("read", &ranges[read.places[0]].0.path())(error))?;
        let within = |position: u64| buffer.len().min((position - read.blocks.start) as usize);
        for place in &read.places {
            let Range { start, end } = ranges[*place].1;
            found[*place] = Bytes::copy_from_slice(&buffer[within(start)..within(end)]);
        }
        rt::yield_if_needed().await;
    }
}

/// Returns the reads for `ranges`, which are all in spill files or all in kept files.
pub(super) fn plan(ranges: &[(&SharedFile, Range<u64>)]) -> Vec<SharedRead> {
    let mut places: Vec<usize> = (0..ranges.len()).filter(|place| !ranges[*place].1.is_empty()).collect();
    places.sort_by_key(|place| (ranges[*place].0.number, ranges[*place].1.start));
    let mut reads = Vec::<SharedRead>::new();
    for place in places {
        let (file, Range { start, end }) = &ranges[place];
        let blocks = start / BLOCK * BLOCK..end.next_multiple_of(BLOCK);
        let is_near = |read: &&mut SharedRead| {
            ranges[read.places[0]].0.number == file.number
                && *start <= read.blocks.end + GAP_BYTES_MAX
                && blocks.end - read.blocks.start <= READ_BYTES
        };
        match reads.last_mut().filter(is_near) {
            Some(read) => {
                read.blocks.end = read.blocks.end.max(blocks.end);
                read.places.push(place);
            }
            None => reads.push(SharedRead { blocks, places: vec![place] }),
        }
    }
    reads
}
