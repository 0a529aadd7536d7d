//! The positions of the fields of a record.
//!
//! ```text
//! length varint | attributes i8 | timestamp delta varlong | offset delta varint
//! key length varint (-1: none) | key | value length varint (-1: none) | value
//! headers varint | per header: key length varint | key | value length varint (-1: none) | value
//! ```
//! This module reads records that are in memory; [`crate::stream`] reads the others.

use std::ops::Range;

use crate::error::RecordFault;
use crate::varint;

/// The fields of one record. Positions are relative to the start of the (decompressed) records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RecordLayout {
    /// The whole record, including its length field.
    pub whole: Range<usize>,
    /// The timestamp, relative to the base timestamp of the batch.
    pub timestamp_delta: i64,
    /// The offset, relative to the base offset of the batch.
    pub offset_delta: i32,
    /// Position of the offset delta. The bytes from there to the end of the record do not depend on
    /// the base timestamp.
    pub behind_timestamp: usize,
    /// The key, if there is one.
    pub key: Option<Range<usize>>,
    /// The value, if there is one.
    pub value: Option<Range<usize>>,
    /// The number of headers.
    pub headers_count: i32,
    /// The position of the headers.
    pub headers: Range<usize>,
}

/// Parses one record, and checks that no field extends beyond it. Inlined, so that the compiler can
/// remove the results that the caller does not use: every produced record is parsed here.
#[inline]
pub(crate) fn walk(source: &mut SliceSource<'_>) -> Result<RecordLayout, RecordFault> {
    let start = source.position();
    let length = source.varint()?;
    let body = source.position();
    let end = body + usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
    source.byte()?;
    let timestamp_delta = source.varlong()?;
    let behind_timestamp = source.position();
    let offset_delta = source.varint()?;
    let key = field(source, end)?;
    let value = field(source, end)?;
    let headers_count = source.varint()?;
    let headers_start = source.position();
    // A header takes at least two bytes.
    if headers_count < 0 || headers_count as usize > end.saturating_sub(headers_start) / 2 {
        return Err(RecordFault::Length(headers_count));
    }
    for _ in 0..headers_count {
        field(source, end)?.ok_or(RecordFault::HeaderKey)?;
        field(source, end)?;
    }
    if source.position() != end {
        return Err(RecordFault::Size);
    }
    let (whole, headers) = (start..end, headers_start..end);
    Ok(RecordLayout { whole, timestamp_delta, offset_delta, behind_timestamp, key, value, headers_count, headers })
}

/// Reads a length and a field of that length, which must end at or before `end`; `None` if the
/// length is -1.
#[inline]
pub(crate) fn field(source: &mut SliceSource<'_>, end: usize) -> Result<Option<Range<usize>>, RecordFault> {
    let length = source.varint()?;
    let start = source.position();
    if length == -1 {
        return Ok(None);
    }
    let len = usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
    if len > end.saturating_sub(start) {
        return Err(RecordFault::Length(length));
    }
    source.skip(len)?;
    Ok(Some(start..start + len))
}

/// A reader for records in memory.
pub(crate) struct SliceSource<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> SliceSource<'a> {
    pub(crate) fn new(bytes: &'a [u8], at: usize) -> Self {
        SliceSource { bytes, at }
    }
}

impl SliceSource<'_> {
    /// Returns the position of the next byte.
    #[inline]
    pub(crate) fn position(&self) -> usize {
        self.at
    }

    #[inline]
    pub(crate) fn varint(&mut self) -> Result<i32, RecordFault> {
        let raw = self.raw(5)?;
        Ok(varint::zigzag_i32(u32::try_from(raw).map_err(|_| RecordFault::Varint)?))
    }

    #[inline]
    pub(crate) fn varlong(&mut self) -> Result<i64, RecordFault> {
        Ok(varint::zigzag_i64(self.raw(10)?))
    }

    pub(crate) fn byte(&mut self) -> Result<u8, RecordFault> {
        let byte = *self.bytes.get(self.at).ok_or(RecordFault::Truncated)?;
        self.at += 1;
        Ok(byte)
    }

    #[inline]
    fn skip(&mut self, len: usize) -> Result<(), RecordFault> {
        if len > self.bytes.len() - self.at {
            return Err(RecordFault::Truncated);
        }
        self.at += len;
        Ok(())
    }

    /// Reads an encoded number of at most `bytes_max` bytes, before zig-zag decoding. Nearly all
    /// numbers have one or two bytes.
    #[inline]
    fn raw(&mut self, bytes_max: u32) -> Result<u64, RecordFault> {
        match self.bytes.get(self.at..) {
            Some([first @ 0..0x80, ..]) => {
                self.at += 1;
                Ok(u64::from(*first))
            }
            Some([first, second @ 0..0x80, ..]) => {
                self.at += 2;
                Ok(u64::from(first & 0x7f) | u64::from(*second) << 7)
            }
            _ => self.raw_by_bytes(bytes_max),
        }
    }

    fn raw_by_bytes(&mut self, bytes_max: u32) -> Result<u64, RecordFault> {
        let mut raw = 0u64;
        for place in 0..bytes_max {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            // The tenth byte has space for one bit.
            if place == 9 && bits > 1 {
                return Err(RecordFault::Varint);
            }
            raw |= bits << (7 * place);
            if byte & 0x80 == 0 {
                return Ok(raw);
            }
        }
        Err(RecordFault::Varint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number at the start of `bytes` and its length, or `None` if there is no valid
    /// number.
    fn read(bytes: &[u8], raw: impl FnOnce(&mut SliceSource<'_>) -> Result<u64, RecordFault>) -> Option<(u64, usize)> {
        let mut source = SliceSource::new(bytes, 0);
        raw(&mut source).ok().map(|number| (number, source.position()))
    }

    #[test]
    fn numbers_are_the_same_as_when_read_byte_by_byte() {
        let ends = [0x00, 0x01, 0x7f, 0x80, 0x81, 0xff];
        // Every sequence of up to three of these bytes, followed by enough bytes to make the number
        // too short, just long enough or too long.
        let heads = (0..ends.len().pow(3)).map(|code| [code / 36, code / 6 % 6, code % 6].map(|place| ends[place]));
        for head in heads {
            for (length, behind) in [(0, 0), (1, 0), (2, 0), (3, 0), (3, 2), (3, 7), (3, 8), (3, 9)] {
                let mut bytes = head[..length].to_vec();
                bytes.extend(std::iter::repeat_n(0xff, behind));
                bytes.extend((behind > 0).then_some(0x01));
                for bytes_max in [5, 10] {
                    let fast = read(&bytes, |source| source.raw(bytes_max));
                    assert_eq!(fast, read(&bytes, |source| source.raw_by_bytes(bytes_max)), "{bytes:02x?}");
                }
            }
        }
    }
}
