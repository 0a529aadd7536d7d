//! [`Reader`]: decodes the protocol's values from a frame that is not trusted.
//!
//! Invariants:
//! - No value extends beyond the end of the frame.
//! - Strings, bytes and records are slices of the frame.
//! - All arrays that are allocated while decoding take at most [`Reader::budget_for`] bytes
//!   together, whatever lengths the frame claims.

use bytes::Bytes;

use crate::{ErrorCode, Records, Str, TopicId, WireError};

/// The arrays decoded from a frame may take this many times its size. The widest valid messages
/// (thousands of topics with names of a few letters) take less. An array of a million empty strings
/// takes more.
pub const DECODED_FACTOR: usize = 16;

/// Bytes that the arrays decoded from any frame may take in addition, so that tiny frames are not
/// refused because of [`DECODED_FACTOR`].
pub const DECODED_MIN: usize = 64 << 10;

type Result<T> = std::result::Result<T, WireError>;

/// A position in a frame, and the memory that decoding it may take.
pub struct Reader {
    frame: Bytes,
    at: usize,
    flexible: bool,
    budget: usize,
    spent: usize,
}

impl Reader {
    /// Returns a reader at the first byte of `frame`. `flexible` selects the compact encodings and
    /// tagged fields of KIP-482.
    pub fn new(frame: Bytes, flexible: bool) -> Self {
        Reader::within(frame, flexible, usize::MAX)
    }

    /// Like [`Reader::new`], but the decoded arrays may take at most `budget` bytes, if that is
    /// less than [`Reader::budget_for`].
    pub fn within(frame: Bytes, flexible: bool, budget: usize) -> Self {
        let budget = Self::budget_for(frame.len()).min(budget);
        Reader { frame, at: 0, flexible, budget, spent: 0 }
    }

    /// Returns the number of bytes that the arrays decoded so far take.
    pub fn spent(&self) -> usize {
        self.spent
    }

    /// Returns the number of bytes that the arrays decoded from a frame of `len` bytes may take.
    pub const fn budget_for(len: usize) -> usize {
        len.saturating_mul(DECODED_FACTOR).saturating_add(DECODED_MIN)
    }

    /// Returns the number of bytes that have been read.
    pub fn position(&self) -> usize {
        self.at
    }

    /// Returns the number of bytes that are left.
    pub(crate) fn remaining(&self) -> usize {
        self.frame.len() - self.at
    }

    /// Returns the remaining bytes as a slice of the frame.
    pub fn rest(self) -> Bytes {
        self.frame.slice(self.at..)
    }

    #[cold]
    fn truncated(&self, needed: u64) -> WireError {
        WireError::Truncated { needed, remaining: self.remaining(), at: self.at }
    }

    fn need(&self, needed: u64) -> Result<()> {
        if needed > self.remaining() as u64 { Err(self.truncated(needed)) } else { Ok(()) }
    }

    #[inline]
    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        match self.frame.get(self.at..).and_then(<[u8]>::first_chunk) {
            Some(&value) => {
                self.at += N;
                Ok(value)
            }
            None => Err(self.truncated(N as u64)),
        }
    }

    fn slice(&mut self, len: usize) -> Result<Bytes> {
        self.need(len as u64)?;
        let slice = self.frame.slice(self.at..self.at + len);
        self.at += len;
        Ok(slice)
    }

    /// Reads a boolean of one byte. As in Kafka, every value except 0 is true.
    pub fn bool(&mut self) -> Result<bool> {
        Ok(self.fixed::<1>()?[0] != 0)
    }

    /// Reads a signed byte.
    pub fn i8(&mut self) -> Result<i8> {
        self.fixed().map(i8::from_be_bytes)
    }

    /// Reads a signed number of two bytes. All numbers are big-endian.
    pub fn i16(&mut self) -> Result<i16> {
        self.fixed().map(i16::from_be_bytes)
    }

    /// Reads an unsigned number of two bytes.
    pub fn u16(&mut self) -> Result<u16> {
        self.fixed().map(u16::from_be_bytes)
    }

    /// Reads a signed number of four bytes.
    #[inline]
    pub fn i32(&mut self) -> Result<i32> {
        self.fixed().map(i32::from_be_bytes)
    }

    /// Reads a signed number of eight bytes.
    #[inline]
    pub fn i64(&mut self) -> Result<i64> {
        self.fixed().map(i64::from_be_bytes)
    }

    /// Reads an IEEE 754 double.
    pub fn f64(&mut self) -> Result<f64> {
        self.fixed().map(f64::from_be_bytes)
    }

    /// Reads a UUID of 16 bytes.
    pub fn uuid(&mut self) -> Result<u128> {
        self.fixed().map(u128::from_be_bytes)
    }

    /// Reads a topic id of 16 bytes.
    pub fn topic_id(&mut self) -> Result<TopicId> {
        self.fixed().map(TopicId::from_bytes)
    }

    /// Reads an error code. As in Kafka's own clients, an unknown code becomes
    /// `UNKNOWN_SERVER_ERROR`.
    pub fn error_code(&mut self) -> Result<ErrorCode> {
        self.i16().map(ErrorCode::from_code)
    }

    /// Reads an unsigned varint of at most five bytes and 32 bits.
    pub fn uvarint(&mut self) -> Result<u32> {
        let start = self.at;
        let mut value = 0u64;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.fixed::<1>()?[0];
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return u32::try_from(value).map_err(|_| WireError::VarintTooLong { at: start });
            }
        }
        Err(WireError::VarintTooLong { at: start })
    }

    /// Reads the length of the next value, or `None` for null. In versions that are not flexible,
    /// the length takes four bytes if `wide` is true, and two otherwise.
    fn length(&mut self, wide: bool) -> Result<Option<usize>> {
        if self.flexible {
            return Ok((self.uvarint()? as usize).checked_sub(1));
        }
        let length = if wide { self.i32()? } else { i32::from(self.i16()?) };
        match length {
            -1 => Ok(None),
            0.. => Ok(Some(length as usize)),
            _ => Err(WireError::NegativeLength { length: length.into(), at: self.at }),
        }
    }

    fn null(&self) -> WireError {
        WireError::UnexpectedNull { at: self.at }
    }

    /// Reads a string.
    pub fn str(&mut self) -> Result<Str> {
        self.opt_str()?.ok_or_else(|| self.null())
    }

    /// Reads a string or null.
    pub fn opt_str(&mut self) -> Result<Option<Str>> {
        let Some(len) = self.length(false)? else { return Ok(None) };
        Str::from_utf8(self.slice(len)?).map(Some)
    }

    /// Reads bytes, as a slice of the frame.
    pub fn bytes(&mut self) -> Result<Bytes> {
        self.opt_bytes()?.ok_or_else(|| self.null())
    }

    /// Reads bytes or null.
    pub fn opt_bytes(&mut self) -> Result<Option<Bytes>> {
        self.length(true)?.map(|len| self.slice(len)).transpose()
    }

    /// Reads records or null, as one slice of the frame.
    pub fn opt_records(&mut self) -> Result<Option<Records>> {
        Ok(self.opt_bytes()?.map(Records::from))
    }

    /// Reads an array. Each encoded element takes at least `size_min` bytes.
    pub fn array<T>(&mut self, size_min: usize, read: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.opt_array(size_min, read)?.ok_or_else(|| self.null())
    }

    /// Reads an array or null. Each encoded element takes at least `size_min` bytes.
    pub fn opt_array<T>(
        &mut self,
        size_min: usize,
        mut read: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Option<Vec<T>>> {
        let Some(count) = self.length(true)? else { return Ok(None) };
        self.need(count as u64 * size_min as u64)?;
        self.spend(count * size_of::<T>())?;
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(read(self)?);
        }
        Ok(Some(elements))
    }

    fn spend(&mut self, bytes: usize) -> Result<()> {
        self.spent += bytes;
        if self.spent > self.budget {
            return Err(WireError::TooMuchMemory { budget: self.budget });
        }
        Ok(())
    }

    /// Reads the byte before a nullable struct, and returns whether the struct follows. The byte is
    /// negative for null.
    pub fn present(&mut self) -> Result<bool> {
        Ok(self.i8()? >= 0)
    }

    /// Starts to read the tagged fields at the end of a struct. There are none if the version is
    /// not flexible.
    pub fn tags(&mut self) -> Result<Tags> {
        let left = if self.flexible { self.uvarint()? } else { 0 };
        Ok(Tags { left, tag: 0, end: None })
    }

    /// Skips the tagged fields of a struct for which no tags are known.
    pub fn skip_tags(&mut self) -> Result<()> {
        let mut tags = self.tags()?;
        while tags.next(self)?.is_some() {
            tags.skip(self);
        }
        Ok(())
    }
}

/// The tagged fields of a struct. Each field must be read or skipped before [`Tags::next`] is
/// called again.
pub struct Tags {
    left: u32,
    tag: u32,
    end: Option<usize>,
}

impl Tags {
    /// Returns the next tag, or `None` after the last. Fails if the previous field did not end
    /// where its declared size says.
    pub fn next(&mut self, reader: &mut Reader) -> Result<Option<u32>> {
        if let Some(declared) = self.end.take()
            && declared != reader.at
        {
            return Err(WireError::TagSize { tag: self.tag, at: reader.at, declared });
        }
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        self.tag = reader.uvarint()?;
        let size = reader.uvarint()?;
        reader.need(size.into())?;
        self.end = Some(reader.at + size as usize);
        Ok(Some(self.tag))
    }

    /// Skips the field whose tag [`Tags::next`] returned.
    pub fn skip(&self, reader: &mut Reader) {
        reader.at = self.end.expect("skip follows a next that gave a tag");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(bytes: &[u8], flexible: bool) -> Reader {
        Reader::new(Bytes::copy_from_slice(bytes), flexible)
    }

    #[test]
    fn uvarints_end_at_five_bytes_and_32_bits() {
        assert_eq!(reader(&[0x80, 0x01], true).uvarint(), Ok(128));
        assert_eq!(reader(&[0xff, 0xff, 0xff, 0xff, 0x0f], true).uvarint(), Ok(u32::MAX));
        for long in [[0xff, 0xff, 0xff, 0xff, 0x1f, 0], [0x80, 0x80, 0x80, 0x80, 0x80, 0]] {
            assert_eq!(reader(&long, true).uvarint(), Err(WireError::VarintTooLong { at: 0 }));
        }
        assert!(matches!(reader(&[0x80], true).uvarint(), Err(WireError::Truncated { .. })));
    }

    #[test]
    fn a_null_that_is_not_allowed_is_an_error() {
        assert_eq!(reader(&[0], true).str(), Err(WireError::UnexpectedNull { at: 1 }));
        assert_eq!(reader(&[0xff, 0xff], false).str(), Err(WireError::UnexpectedNull { at: 2 }));
        assert_eq!(reader(&[0xff, 0xff], false).opt_str(), Ok(None));
        assert_eq!(reader(&[0xff, 0xfe], false).opt_str(), Err(WireError::NegativeLength { length: -2, at: 2 }));
    }

    #[test]
    fn an_array_longer_than_its_frame_is_refused() {
        let huge = reader(&[0x7f, 0xff, 0xff, 0xff], false).array(1, |r| r.i8());
        assert!(matches!(huge, Err(WireError::Truncated { .. })));
        let mut frame = vec![0xff, 0xff, 0x3f];
        frame.resize(3 + 1_048_574, 1);
        let empty_strings = reader(&frame, true).array(1, |r| r.str());
        assert!(matches!(empty_strings, Err(WireError::TooMuchMemory { .. })));
    }

    #[test]
    fn unknown_tags_are_skipped_and_sizes_are_checked() {
        let mut ok = reader(&[2, 7, 3, 1, 2, 3, 9, 0], true);
        assert_eq!(ok.skip_tags(), Ok(()));
        assert_eq!(ok.remaining(), 0);
        let mut short = reader(&[1, 0, 2, 1, 2], true);
        let mut tags = short.tags().unwrap();
        assert_eq!(tags.next(&mut short), Ok(Some(0)));
        short.bool().unwrap();
        assert_eq!(tags.next(&mut short), Err(WireError::TagSize { tag: 0, at: 4, declared: 5 }));
    }
}
