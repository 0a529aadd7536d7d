//! The checksums of this crate's files, which protect reads of single columns.
//!
//! The library writes no checksums of pages. So the footer lists the CRC-32C of each column chunk,
//! and the four bytes before the footer are its own CRC-32C. Other engines ignore both.

use ailurus_base::crc::crc32c;
use parquet::file::metadata::{FileMetaData, KeyValue};

use crate::error::{ColumnsResult, damaged};

/// The end of `created_by` in a file with checksums. The entry in the footer cannot serve as this
/// mark, because some tools copy such entries into the files that they rewrite.
pub(crate) const WRITER_MARK: &str = " (build ailurus)";

const CHUNKS_KEY: &str = "ailurus.crc32c";

/// The stored form of the footer's checksum.
pub(crate) type FooterChecksum = [u8; 4];

/// Returns the entry of the footer with the checksums of all chunks, row group by row group.
pub(crate) fn footer_entry(chunks: &[u32]) -> KeyValue {
    KeyValue::new(CHUNKS_KEY.to_owned(), Vec::from_iter(chunks.iter().map(|crc| format!("{crc:08x}"))).join(","))
}

/// Returns the checksum of the bytes from the start of the footer to the end of the file.
pub(crate) fn of_footer(footer: &[u8]) -> FooterChecksum {
    crc32c(footer).to_le_bytes()
}

/// Verifies a footer, and returns the checksums of its chunks. A file of another engine has none.
pub(crate) fn of_chunks(stored: FooterChecksum, footer: &[u8], decoded: &FileMetaData) -> ColumnsResult<Vec<u32>> {
    if !decoded.created_by().is_some_and(|writer| writer.ends_with(WRITER_MARK)) {
        return Ok(Vec::new());
    }
    if stored != of_footer(footer) {
        return Err(damaged("the footer does not match its checksum"));
    }
    let entry = decoded.key_value_metadata().into_iter().flatten().find(|entry| entry.key == CHUNKS_KEY);
    let list = entry.and_then(|entry| entry.value.as_ref()).ok_or_else(|| damaged("the footer lacks the checksums"))?;
    list.split(',').map(|crc| u32::from_str_radix(crc, 16).map_err(damaged)).collect()
}
