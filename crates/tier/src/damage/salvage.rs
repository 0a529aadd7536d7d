//! Finds the intact batches in a block with a wrong checksum, or in an object without an index.
//!
//! A batch has a checksum of its own, which covers neither its offset nor its leader epoch, nor the
//! byte that says whether it was aborted. A batch is left out unless all three can be trusted.

use ailurus_base::crc::crc32c;
use ailurus_model::{Offset, Term};
use ailurus_record::{BatchHeader, crc_ok};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use bytes::Bytes;

use crate::block::{COUNT_BYTES, RemoteBatch};
use crate::reading::cache::is_refused_alone;
use crate::root::TierRoot;
use crate::row::{BLOCK_HEIGHT, TierRow};

/// Reads of the damaged bytes, of which two in a row must agree.
const READS_MAX: u32 = 5;
/// Bytes that are searched for a batch before other tasks get their turn.
const SEARCH_STEP_BYTES: usize = 4096;

/// The intact batches of a row.
#[derive(Default, Debug)]
pub struct Salvage {
    /// The batches in order. The flag says that no batch is missing directly before this one.
    pub batches: Vec<(RemoteBatch, bool)>,
    /// Whether no batch at all is missing.
    pub is_complete: bool,
}

/// Batches with right checksums that follow each other directly.
struct BatchRun {
    start: usize,
    end: usize,
    batches: Vec<(BatchHeader, Bytes)>,
}

/// Returns the intact batches of the block or the segment of `row`, which cannot be read.
///
/// # Errors
/// The store does not answer.
pub async fn salvage(store: &ObjectStore, root: &TierRoot, row: &TierRow) -> Result<Salvage, ObjectStoreError> {
    let (is_block, bytes) = (row.height == BLOCK_HEIGHT, read_damaged(store, row).await?);
    let (runs, mut found) = (runs_in(&bytes).await, Salvage::default());
    // If all batches of a block match their checksums, the damage is in the bytes that these omit.
    let has_all = |run: &BatchRun| run.start == 0 && run.end as u64 == row.bytes;
    let is_suspect = is_block && bytes.len() == row.section.length as usize && runs.first().is_some_and(has_all);
    // The earlier reads may have failed on the way.
    let is_suspect = is_suspect && crc32c(&bytes) != row.section.crc;
    let (mut next, mut follows_at) = (row.base, Some(0));
    for (number, run) in runs.iter().enumerate() {
        let next_start = runs.get(number + 1).map_or(row.section.position as usize, |next| next.start);
        let own_flags = flags_after(&bytes, row, run, next_start);
        let flags = own_flags.map(|flags| &flags[flags.len() - run.batches.len()..]);
        let flags = flags.or_else(|| flags_at_end(&bytes, row).filter(|_| run.start == 0)).filter(|_| !is_suspect);
        let mut follows = follows_at == Some(run.start);
        for (place, (header, bytes)) in run.batches.iter().enumerate() {
            let (base, end) = (Offset(header.base_offset), header.next_offset());
            let after = run.batches.get(place + 1).map_or(row.end, |(after, _)| Offset(after.base_offset));
            let is_ordered = (base >= next || found.batches.is_empty()) && next < end && end <= row.end;
            let is_placed = base == next || end == after || (!is_suspect && end < after);
            let has_term =
                root.term_of(header.last_offset()).is_none_or(|it| it == Term(header.partition_leader_epoch));
            let has_outcome = header.is_transactional() && !header.is_control();
            let flag = if has_outcome { flags.and_then(|flags| flags.get(place)) } else { Some(&0) };
            let flag = flag.filter(|_| is_ordered && is_placed && has_term);
            if let Some(flag) = flag {
                let batch = RemoteBatch { header: *header, bytes: bytes.clone(), is_aborted: *flag == 1 };
                found.batches.push((batch, follows));
                next = end;
            }
            follows = flag.is_some();
        }
        follows_at = own_flags.filter(|_| follows).map(|flags| run.end + flags.len() + COUNT_BYTES);
    }
    let found_bytes: u64 = found.batches.iter().map(|(batch, _)| batch.bytes.len() as u64).sum();
    found.is_complete = !row.is_lost() && !bytes.is_empty() && found_bytes == row.bytes;
    Ok(found)
}

/// Returns the part of a block that the store still has, or the whole object of a segment.
async fn read_damaged(store: &ObjectStore, row: &TierRow) -> Result<Bytes, ObjectStoreError> {
    let (name, start) = (row.object().to_string(), u64::from(row.section.position));
    let size = match store.size(name.clone()).await {
        Err(ObjectStoreError::NotFound) => 0,
        Err(ObjectStoreError::Denied(_)) if is_refused_alone(store, row.object(), 0..1).await => 0,
        size => size?,
    };
    let range = match row.height {
        BLOCK_HEIGHT if row.is_lost() => 0..0,
        BLOCK_HEIGHT => start..size.min(start + u64::from(row.section.length)),
        // The blocks are before the index. The name may have been given to a far larger file.
        _ if row.is_lost() => 0..size.min(2 * crate::object::OBJECT_BYTES_MAX as u64),
        _ => 0..size.min(start),
    };
    if range.is_empty() {
        return Ok(Bytes::new());
    }
    let mut known = None;
    for _ in 0..READS_MAX {
        let bytes = match store.get(name.clone(), range.clone()).await {
            Err(ObjectStoreError::Denied(_)) if is_refused_alone(store, row.object(), range.clone()).await => {
                return Ok(Bytes::new());
            }
            bytes => bytes?,
        };
        if known.replace(crc32c(&bytes)) == known {
            return Ok(bytes);
        }
    }
    Err(ObjectStoreError::Unavailable(format!("it returns other bytes for each read of {name}")))
}

async fn runs_in(bytes: &Bytes) -> Vec<BatchRun> {
    let (mut runs, mut position) = (Vec::<BatchRun>::new(), 0);
    while position < bytes.len() {
        let rest = &bytes[position..];
        let header = BatchHeader::parse(rest).ok().filter(|it| rest.get(..it.size_in_bytes()).is_some_and(crc_ok));
        let end = position + header.map_or(1, |header| header.size_in_bytes());
        if let Some(header) = header {
            let batch = (header, bytes.slice(position..end));
            match runs.last_mut().filter(|run| run.end == position) {
                Some(run) => {
                    run.end = end;
                    run.batches.push(batch);
                }
                None => runs.push(BatchRun { start: position, end, batches: vec![batch] }),
            }
        }
        if position / SEARCH_STEP_BYTES != end / SEARCH_STEP_BYTES {
            rt::yield_if_needed().await;
        }
        position = end;
    }
    runs
}

/// Returns the flags of the block that ends with `run`, if its end is intact. The next run of `row`
/// begins at `next_start`.
fn flags_after<'a>(bytes: &'a [u8], row: &TierRow, run: &BatchRun, next_start: usize) -> Option<&'a [u8]> {
    let (rest, batches) = (&bytes[run.end..], run.batches.len());
    if row.height == BLOCK_HEIGHT {
        return flags_at_end(bytes, row).filter(|flags| run.end as u64 == row.bytes && flags.len() >= batches);
    }
    // The zeros with which a damaged batch begins may look like flags, and its offset like a count.
    let later = run.batches[batches - 1].0.next_offset()..row.end;
    let may_be_batch = rest.first_chunk::<8>().is_some_and(|base| later.contains(&Offset(i64::from_be_bytes(*base))));
    let is_end = |count: &usize| {
        let is_placed = run.end + count + COUNT_BYTES == next_start || (*count == batches && !may_be_batch);
        is_placed && rest[*count..].starts_with(&(*count as u32).to_le_bytes())
    };
    let count_max = rest.iter().take_while(|flag| **flag <= 1).count();
    (batches..=count_max).find(is_end).map(|count| &rest[..count])
}

/// Returns the flags of the block of `row`, if its end is intact.
fn flags_at_end<'a>(bytes: &'a [u8], row: &TierRow) -> Option<&'a [u8]> {
    let (flags, count) = bytes.get(row.bytes as usize..)?.split_last_chunk::<COUNT_BYTES>()?;
    let is_intact = u32::from_le_bytes(*count) as usize == flags.len() && flags.iter().all(|flag| *flag <= 1);
    (row.height == BLOCK_HEIGHT && is_intact).then_some(flags)
}
