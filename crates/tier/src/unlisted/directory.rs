//! Reads the directory at the end of an object, which says what the object has without any list.

use ailurus_base::crc::crc32c;
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_rt::{ObjectStore, ObjectStoreError};
use bytes::{Buf, Bytes};

use crate::names::ObjectName;
use crate::object::MAGIC;
use crate::root::FORMAT_VERSION;
use crate::row::{ROW_BYTES, SEGMENT_HEIGHT, TierRow, decode_rows};

/// Size of the trailer of an object in bytes.
const TRAILER_BYTES: usize = 16;
/// Size of an entry of a directory in bytes: a topic id, a partition and a row.
const ENTRY_BYTES: usize = 20 + ROW_BYTES;
/// The bytes at the end of an object that the first request reads. Most directories are shorter.
const FIRST_READ_BYTES: u64 = 8 << 10;
/// No broker writes a longer directory. It has one entry for each partition of a shard at most.
const DIRECTORY_BYTES_MAX: u64 = 16 << 20;
/// Reads with a wrong checksum, after which the directory counts as damaged.
const ATTEMPTS_MAX: u32 = 3;
/// No partition reaches this offset. Sums of lower ones cannot overflow.
const OFFSET_MAX: i64 = 1 << 61;

/// The remote segments of an object, each with its partition.
pub type ObjectDirectory = Vec<(TopicIdPartition, TierRow)>;

/// Returns the directory of the object `name`, or `None` if the end of the object is damaged.
///
/// # Errors
/// [`ObjectStoreError`].
pub async fn read_directory(
    store: &ObjectStore,
    name: ObjectName,
) -> Result<Option<ObjectDirectory>, ObjectStoreError> {
    let size = store.size(name.to_string()).await?;
    // The fault may have happened on the way.
    for _ in (0..ATTEMPTS_MAX).take_while(|_| size > TRAILER_BYTES as u64) {
        if let Some(bytes) = read_checked(store, name, size).await? {
            return Ok(decode(name, &bytes));
        }
    }
    Ok(None)
}

/// Returns the bytes of the directory if they match their checksum.
async fn read_checked(store: &ObjectStore, name: ObjectName, size: u64) -> Result<Option<Bytes>, ObjectStoreError> {
    let mut tail = store.get(name.to_string(), size.saturating_sub(FIRST_READ_BYTES)..size).await?;
    let (mut trailer, end) = (tail.split_off(tail.len() - TRAILER_BYTES), size - TRAILER_BYTES as u64);
    let (length, crc, version) = (u64::from(trailer.get_u32_le()), trailer.get_u32_le(), trailer.get_u8());
    if version != FORMAT_VERSION || trailer != MAGIC[..] || !(1..=end.min(DIRECTORY_BYTES_MAX)).contains(&length) {
        return Ok(None);
    }
    let bytes = match tail.len().checked_sub(length as usize) {
        Some(position) => tail.split_off(position),
        None => store.get(name.to_string(), end - length..end).await?,
    };
    Ok((crc32c(&bytes) == crc).then_some(bytes))
}

/// Returns `None` unless each entry describes a segment in the object `name`.
fn decode(name: ObjectName, bytes: &[u8]) -> Option<ObjectDirectory> {
    let entry = |entry: &[u8; ENTRY_BYTES]| {
        let mut entry = &entry[..];
        let (topic, partition) = (TopicId(entry.get_u128_le()), PartitionId(entry.get_i32_le()));
        let id = TopicIdPartition { topic, partition };
        let row = decode_rows(id, entry)?.pop()?;
        let is_plausible = partition.0 >= 0 && row.base.0 >= 0 && row.end.0 < OFFSET_MAX && row.bytes < 1 << 32;
        (is_plausible && row.object() == name && row.height <= SEGMENT_HEIGHT).then_some((id, row))
    };
    let (entries, rest) = bytes.as_chunks::<ENTRY_BYTES>();
    entries.iter().map(entry).collect::<Option<_>>().filter(|_| rest.is_empty())
}
