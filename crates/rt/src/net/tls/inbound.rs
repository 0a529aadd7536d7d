//! The bytes that were received and are not decrypted yet, and their division into records.

use crate::net::frame::{Frame, READ_AHEAD, SMALL_FRAME, footprint};
use rustls::InvalidMessage;

/// The header of a record: type (1), version (2), length (2).
const HEADER_BYTES: usize = 5;
/// The largest plaintext of a record.
pub(super) const PLAINTEXT_BYTES_MAX: usize = 16 << 10;
/// The largest record that TLS allows (RFC 5246, section 6.2.3).
const RECORD_BYTES_MAX: usize = HEADER_BYTES + PLAINTEXT_BYTES_MAX + 2048;
/// The most that a supported cipher suite adds to a record without padding: header, nonce and tag.
pub(super) const OVERHEAD_BYTES_MAX: usize = HEADER_BYTES + 8 + 16;
/// The largest buffer for one receive or send operation. The cipher needs about 100 us for it.
pub(super) const BUFFER_BYTES_MAX: usize = 256 << 10;
/// The types of records, from ChangeCipherSpec to ApplicationData.
const TYPES: std::ops::RangeInclusive<u8> = 20..=23;

/// A buffer for received records.
#[derive(Default)]
pub(super) struct InboundRecords {
    /// `None` before the first receive operation, and while one is in progress.
    buffer: Option<Frame>,
    /// The start of the first record that was not taken.
    from: usize,
}

impl InboundRecords {
    /// Creates a buffer that contains `bytes`.
    pub(super) fn with(bytes: &[u8]) -> InboundRecords {
        let mut buffer = Frame::new(bytes.len().max(READ_AHEAD));
        buffer.append(bytes);
        InboundRecords { buffer: Some(buffer), from: 0 }
    }

    /// Returns the bytes that were not taken.
    pub(super) fn unread(&self) -> &[u8] {
        self.buffer.as_ref().map_or(&[], |buffer| &buffer.received()[self.from..])
    }

    /// Returns the size of the next record, if its header has arrived.
    fn record_bytes(&self) -> Option<usize> {
        let &[_, _, _, high, low] = self.unread().first_chunk::<HEADER_BYTES>()?;
        Some(HEADER_BYTES + usize::from(u16::from_be_bytes([high, low])))
    }

    /// Takes the next record with its header. Returns `None` if it is incomplete.
    pub(super) fn take_record(&mut self) -> Result<Option<&mut [u8]>, InvalidMessage> {
        if self.unread().first().is_some_and(|first| !TYPES.contains(first)) {
            return Err(InvalidMessage::InvalidContentType);
        }
        match self.record_bytes() {
            Some(bytes) if bytes > RECORD_BYTES_MAX => Err(InvalidMessage::MessageTooLarge),
            Some(bytes) if bytes <= self.unread().len() => {
                let record = self.from..self.from + bytes;
                self.from = record.end;
                Ok(self.buffer.as_mut().map(|buffer| &mut buffer.received_mut()[record]))
            }
            _ => Ok(None),
        }
    }

    /// Lends the buffer to a receive operation. It has space for the incomplete record, for about
    /// `wanted` bytes of plaintext, and for the start of the next message.
    pub(super) fn lend(&mut self, wanted: usize) -> Frame {
        let expected = wanted + wanted / PLAINTEXT_BYTES_MAX * OVERHEAD_BYTES_MAX;
        let needed = expected.max(self.record_bytes().unwrap_or(0));
        let bytes = if needed < READ_AHEAD { READ_AHEAD } else { (needed + READ_AHEAD).min(BUFFER_BYTES_MAX) };
        assert!(self.unread().len() < bytes, "more is received only while the next record is incomplete");
        let mut buffer = self.resized(bytes);
        buffer.upto = bytes;
        buffer
    }

    /// Takes the buffer back after `received` bytes were added.
    pub(super) fn restore(&mut self, mut buffer: Frame, received: usize) {
        buffer.filled += received;
        self.buffer = Some(buffer);
    }

    /// Replaces a large buffer with the smallest one that holds the unread bytes.
    pub(super) fn shrink(&mut self) {
        let needed = footprint(self.unread().len().max(READ_AHEAD));
        if self.buffer.as_ref().is_some_and(|buffer| buffer.len > needed.max(SMALL_FRAME)) {
            self.buffer = Some(self.resized(needed));
        }
    }

    /// Returns a buffer for at least `bytes` that begins with the unread bytes.
    fn resized(&mut self, bytes: usize) -> Frame {
        let (len, from) = (footprint(bytes), std::mem::take(&mut self.from));
        match self.buffer.take() {
            Some(mut same) if same.len == len => {
                same.received_mut().copy_within(from.., 0);
                same.filled -= from;
                same
            }
            old => {
                let mut new = Frame::new(len);
                new.append(old.as_ref().map_or(&[], |old| &old.received()[from..]));
                new
            }
        }
    }
}
