//! Reads the records of a batch as a stream, of which one window is decompressed at a time.
//!
//! The stream never holds a whole decompressed batch, nor a whole record that is larger than the
//! window. Keys are passed to the caller in pieces; values and headers are skipped. Memory for the
//! decoder comes from a [`Workspace`], which also lets other tasks run in between.

use ailurus_model::Offset;
use bytes::Bytes;

use crate::codec::Decompressor;
use crate::error::RecordFault;
use crate::layout::{RecordLayout, SliceSource, walk};
use crate::{BatchHeader, Codec, HEADER_LEN, Limits, RecordError, Workspace, varint};

/// Number of decompressed bytes after which other tasks may run.
const STEP_BYTES: usize = 32 << 10;
/// Decompressed size in bytes from which reading a batch may take seconds.
const LONG_BYTES: u64 = 2 << 30;
/// Maximum length of an encoded number in a record, in bytes.
const NUMBER_BYTES_MAX: usize = 10;

/// The reason why reading failed: a fault of one record, or an error of the whole batch.
pub(crate) enum StreamError {
    Record(RecordFault),
    Batch(RecordError),
}

impl StreamError {
    /// Returns the error for the record with this index.
    pub(crate) fn at(self, index: i32) -> RecordError {
        match self {
            StreamError::Record(fault) => RecordError::Record { index, fault },
            StreamError::Batch(error) => error,
        }
    }
}

impl From<RecordFault> for StreamError {
    fn from(fault: RecordFault) -> Self {
        StreamError::Record(fault)
    }
}

impl From<RecordError> for StreamError {
    fn from(error: RecordError) -> Self {
        StreamError::Batch(error)
    }
}

/// The properties of a record that a stream returns, in addition to the bytes of its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordFacts {
    /// The offset in the partition.
    pub offset: Offset,
    /// The timestamp in milliseconds since 1970, of the timestamp type that the batch has; -1 if
    /// there is none.
    pub timestamp: i64,
    /// Whether the record has a key.
    pub has_key: bool,
    /// Whether the record has a value. On a compacted topic, a record without a value is a
    /// tombstone.
    pub has_value: bool,
}

/// A reader for the records of one batch, in order. In a compacted batch, the offsets may have
/// gaps. No CRC is computed; see [`crate::crc_ok`].
pub struct RecordStream<'a, W: Workspace> {
    header: BatchHeader,
    bytes: RecordBytes<'a, W>,
    index: i32,
    last_delta: i32,
}

/// The fields of a record that a stream reads.
struct StreamedFields {
    timestamp_delta: i64,
    offset_delta: i32,
    has_key: bool,
    has_value: bool,
}

impl<'a, W: Workspace> RecordStream<'a, W> {
    /// Opens a batch, and waits for the memory that its decoder needs.
    ///
    /// # Errors
    /// [`RecordError::Memory`] if `workspace` never grants that much.
    pub async fn open(batch: &'a Bytes, limits: &Limits, workspace: &'a W) -> Result<Self, RecordError> {
        Self::open_with(BatchHeader::parse(batch)?, batch, limits, workspace, 0).await
    }

    /// Like [`RecordStream::open`], for a caller that needs `more` bytes of memory itself.
    pub(crate) async fn open_with(
        header: BatchHeader,
        batch: &'a Bytes,
        limits: &Limits,
        workspace: &'a W,
        more: u64,
    ) -> Result<Self, RecordError> {
        let bytes = RecordBytes::open(&header, batch, limits, workspace, more).await?;
        Ok(RecordStream { header, bytes, index: 0, last_delta: -1 })
    }

    /// Returns the next record. Calls `key` with the bytes of its key, in one or more pieces. No
    /// records are returned after an error.
    #[inline]
    pub fn next(
        &mut self,
        key: &mut impl FnMut(&[u8]),
    ) -> impl Future<Output = Result<Option<RecordFacts>, RecordError>> {
        self.next_shown(key, |_, _| ())
    }

    /// Like [`RecordStream::next`]. Also calls `whole` with a record that fits the window.
    #[inline]
    pub(crate) async fn next_shown(
        &mut self,
        key: &mut impl FnMut(&[u8]),
        mut whole: impl FnMut(&[u8], &RecordLayout),
    ) -> Result<Option<RecordFacts>, RecordError> {
        if let Some(record) = self.next_here(key, &mut whole)? {
            return Ok(Some(record));
        }
        let index = self.index;
        if index >= self.header.records_count {
            return Ok(None);
        }
        // No record is returned after an error, or after a call whose future was dropped.
        self.index = i32::MAX;
        let fields = self.bytes.fields(key, &mut whole).await.map_err(|broken| broken.at(index))?;
        self.take(index, &fields).map(Some)
    }

    /// Like [`RecordStream::next_shown`], but returns `None` if that would need a pause or more
    /// decompressed bytes. Reading most records with this method avoids the cost of a future for
    /// each record.
    #[inline]
    pub(crate) fn next_here(
        &mut self,
        key: &mut impl FnMut(&[u8]),
        whole: &mut impl FnMut(&[u8], &RecordLayout),
    ) -> Result<Option<RecordFacts>, RecordError> {
        let index = self.index;
        if index >= self.header.records_count || self.bytes.position() >= self.bytes.pause_at {
            return Ok(None);
        }
        self.index = i32::MAX;
        match self.bytes.fields_here(key, whole) {
            Ok(Some(fields)) => self.take(index, &fields).map(Some),
            Ok(None) => {
                self.index = index;
                Ok(None)
            }
            Err(fault) => Err(RecordError::Record { index, fault }),
        }
    }

    #[inline]
    fn take(&mut self, index: i32, fields: &StreamedFields) -> Result<RecordFacts, RecordError> {
        self.last_delta = check_delta(&self.header, self.last_delta, fields.offset_delta, index)?;
        self.index = index + 1;
        Ok(RecordFacts {
            offset: Offset(self.header.base_offset + i64::from(fields.offset_delta)),
            timestamp: self.header.record_timestamp(fields.timestamp_delta),
            has_key: fields.has_key,
            has_value: fields.has_value,
        })
    }

    /// Returns the bytes of the next record, including its length field. Fails if the record is
    /// larger than `bytes_max`. No records are returned after an error.
    pub(crate) async fn next_whole(&mut self, bytes_max: usize) -> Result<Option<Bytes>, RecordError> {
        let index = self.index;
        if index >= self.header.records_count {
            return Ok(None);
        }
        self.index = i32::MAX;
        let record = self.bytes.whole(bytes_max).await.map_err(|broken| broken.at(index))?;
        self.index = index + 1;
        Ok(Some(record))
    }

    /// Passes over the next record if it is larger than `bytes_max`, and then returns its offset.
    pub(crate) async fn skip_if_larger(&mut self, bytes_max: usize) -> Result<Option<Offset>, RecordError> {
        if self.index >= self.header.records_count || self.bytes.next_len().await?.is_none_or(|len| len <= bytes_max) {
            return Ok(None);
        }
        Ok(Box::pin(self.next(&mut |_| ())).await?.map(|record| record.offset))
    }

    /// Returns the header of the batch.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Returns the number of decompressed bytes that have been read.
    pub(crate) fn position(&self) -> usize {
        self.bytes.position()
    }

    /// Returns whether no bytes follow the last record.
    pub(crate) async fn is_at_end(&mut self) -> Result<bool, RecordError> {
        Ok(self.bytes.here().is_empty() && !self.bytes.fill(1).await?)
    }
}

/// Checks that the offset delta of a record is larger than that of the previous record and within
/// the batch, and returns it.
pub(crate) fn check_delta(header: &BatchHeader, last: i32, delta: i32, index: i32) -> Result<i32, RecordError> {
    if delta <= last || delta > header.last_offset_delta {
        return Err(RecordError::Record { index, fault: RecordFault::OffsetDelta(delta) });
    }
    Ok(delta)
}

/// A forward reader for the bytes after the header of a batch, which are decompressed if necessary.
pub(crate) struct RecordBytes<'a, W: Workspace> {
    /// All bytes of records that are not compressed; empty otherwise.
    plain: &'a [u8],
    decoder: Option<Decompressor<'a>>,
    /// The window; empty for records that are not compressed.
    window: Vec<u8>,
    filled: usize,
    /// Current position in the window, or in the plain bytes.
    at: usize,
    /// Number of decompressed bytes that were removed from the window.
    before: usize,
    /// The position at which other tasks may run next.
    pause_at: usize,
    /// The limit for records that are larger than the window.
    record_bytes_max: u32,
    workspace: &'a W,
    // This must be the last field, so that the memory is released after the fields above are freed.
    permit: Option<W::Permit>,
}

impl<'a, W: Workspace> RecordBytes<'a, W> {
    /// Opens a batch, and waits for the memory that reading it needs, plus `more` bytes for the
    /// caller.
    pub(crate) async fn open(
        header: &BatchHeader,
        batch: &'a Bytes,
        limits: &Limits,
        workspace: &'a W,
        more: u64,
    ) -> Result<Self, RecordError> {
        let size = header.size_in_bytes();
        let Some(batch) = batch.get(..size) else {
            return Err(RecordError::Truncated { needed: size, present: batch.len() });
        };
        let body = &batch[HEADER_LEN..];
        // Compaction removes all bytes after the header of an empty batch, whatever its codec was.
        let codec = if body.is_empty() && header.records_count == 0 { Codec::None } else { header.codec()? };
        assert!(limits.window_bytes >= NUMBER_BYTES_MAX, "a number must fit into the window");
        let need = codec.need(body, limits);
        let window_bytes = if codec == Codec::None { 0 } else { limits.window_bytes };
        let needed = need.memory + window_bytes as u64 + more;
        let in_one_step = need.content.max(body.len() as u64) <= workspace.one_step_bytes_max();
        let permit = match in_one_step || needed == 0 {
            true => None,
            false if need.content > LONG_BYTES => {
                Some(Box::pin(workspace.memory_for_long(needed)).await.ok_or(RecordError::Memory { needed })?)
            }
            false => Some(workspace.memory(needed).await.ok_or(RecordError::Memory { needed })?),
        };
        let small = if in_one_step { codec.decompress_small(body, need.content as usize) } else { None };
        let (plain, decoder, window) = match (codec, small) {
            (Codec::None, _) => (body, None, Vec::new()),
            (_, Some(records)) => (&body[..0], None, records?),
            (codec, None) => (&body[..0], Some(Decompressor::new(codec, body, limits)?), vec![0; window_bytes]),
        };
        let filled = if decoder.is_some() { 0 } else { plain.len() + window.len() };
        let pause_at = if in_one_step { usize::MAX } else { STEP_BYTES };
        let record_bytes_max = limits.record_bytes_max;
        Ok(RecordBytes {
            plain,
            decoder,
            window,
            filled,
            at: 0,
            before: 0,
            pause_at,
            record_bytes_max,
            workspace,
            permit,
        })
    }

    /// Frees the decoder, and returns the permit that covered it and the caller's memory.
    pub(crate) fn into_permit(self) -> Option<W::Permit> {
        self.permit
    }

    /// Returns the next bytes, at most `bytes_max`; `None` at the end of the records.
    pub(crate) async fn next_piece(&mut self, bytes_max: usize) -> Result<Option<&[u8]>, RecordError> {
        self.fill(bytes_max).await?;
        let len = self.here().len().min(bytes_max);
        self.at += len;
        let bytes = if self.window.is_empty() { self.plain } else { &self.window };
        Ok((len > 0).then(|| &bytes[self.at - len..self.at]))
    }

    pub(crate) fn position(&self) -> usize {
        self.before + self.at
    }

    /// Returns the available bytes that have not been read yet.
    fn here(&self) -> &[u8] {
        let bytes = if self.window.is_empty() { self.plain } else { &self.window };
        &bytes[self.at..self.filled]
    }

    /// Decompresses until `wanted` bytes are available or the window is full. Returns false if the
    /// records end before.
    async fn fill(&mut self, wanted: usize) -> Result<bool, RecordError> {
        let wanted = wanted.min(self.window.len());
        if self.decoder.is_some() && self.at + wanted > self.window.len() {
            self.window.copy_within(self.at..self.filled, 0);
            self.before += self.at;
            self.filled -= self.at;
            self.at = 0;
        }
        while let Some(decoder) = self.decoder.as_mut().filter(|_| self.filled - self.at < wanted) {
            match decoder.read(&mut self.window[self.filled..])? {
                None if self.pause_at < usize::MAX => self.workspace.pause().await,
                None => {}
                Some(0) => self.decoder = None,
                Some(read) => self.filled += read,
            }
            self.pause_if_due().await;
        }
        Ok(!self.here().is_empty() && self.here().len() >= wanted)
    }

    #[inline]
    async fn pause_if_due(&mut self) {
        if self.position() >= self.pause_at {
            self.pause_at = self.position() + STEP_BYTES;
            self.workspace.pause().await;
        }
    }

    /// Reads one record.
    #[inline]
    async fn fields(
        &mut self,
        key: &mut impl FnMut(&[u8]),
        whole: &mut impl FnMut(&[u8], &RecordLayout),
    ) -> Result<StreamedFields, StreamError> {
        self.pause_if_due().await;
        if let Some(fields) = self.fields_here(key, whole)? {
            return Ok(fields);
        }
        self.fill(usize::MAX).await?;
        match self.fields_here(key, whole)? {
            Some(fields) => Ok(fields),
            None => self.fields_in_pieces(key).await,
        }
    }

    /// Reads one record if it is completely available; `None` if more bytes must be decompressed.
    #[inline]
    fn fields_here(
        &mut self,
        key: &mut impl FnMut(&[u8]),
        whole: &mut impl FnMut(&[u8], &RecordLayout),
    ) -> Result<Option<StreamedFields>, RecordFault> {
        let here = self.here();
        let layout = match walk(&mut SliceSource::new(here, 0)) {
            Ok(layout) => layout,
            Err(RecordFault::Truncated) if self.decoder.is_some() => return Ok(None),
            Err(fault) => return Err(fault),
        };
        if let Some(range) = &layout.key {
            key(&here[range.clone()]);
        }
        whole(here, &layout);
        self.at += layout.whole.end;
        Ok(Some(StreamedFields {
            timestamp_delta: layout.timestamp_delta,
            offset_delta: layout.offset_delta,
            has_key: layout.key.is_some(),
            has_value: layout.value.is_some(),
        }))
    }

    /// Reads one record that is larger than the window. Makes the same checks as [`walk`].
    async fn fields_in_pieces(&mut self, key: &mut impl FnMut(&[u8])) -> Result<StreamedFields, StreamError> {
        let length = self.read(|source| source.varint()).await?;
        let end = self.position() + usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
        if length as u32 > self.record_bytes_max {
            return Err(RecordFault::TooLarge(self.record_bytes_max).into());
        }
        self.read(|source| source.byte()).await?;
        let timestamp_delta = self.read(|source| source.varlong()).await?;
        let offset_delta = self.read(|source| source.varint()).await?;
        let has_key = self.field(end, key).await?;
        let has_value = self.field(end, &mut |_| ()).await?;
        let headers_count = self.read(|source| source.varint()).await?;
        if headers_count < 0 || headers_count as usize > end.saturating_sub(self.position()) / 2 {
            return Err(RecordFault::Length(headers_count).into());
        }
        for _ in 0..headers_count {
            if !self.field(end, &mut |_| ()).await? {
                return Err(RecordFault::HeaderKey.into());
            }
            self.field(end, &mut |_| ()).await?;
        }
        match self.position() == end {
            true => Ok(StreamedFields { timestamp_delta, offset_delta, has_key, has_value }),
            false => Err(RecordFault::Size.into()),
        }
    }

    /// Reads a length and a field of that length, which must end at or before `end`. Returns false
    /// if the length is -1.
    async fn field(&mut self, end: usize, piece: &mut impl FnMut(&[u8])) -> Result<bool, StreamError> {
        let length = self.read(|source| source.varint()).await?;
        if length == -1 {
            return Ok(false);
        }
        let len = usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
        if len > end.saturating_sub(self.position()) {
            return Err(RecordFault::Length(length).into());
        }
        self.pass(len, &mut |bytes| {
            piece(bytes);
            Ok(())
        })
        .await?;
        Ok(true)
    }

    /// Returns the length of the next record without reading it; `None` if it is not valid.
    async fn next_len(&mut self) -> Result<Option<usize>, RecordError> {
        if self.here().len() < NUMBER_BYTES_MAX {
            self.fill(NUMBER_BYTES_MAX).await?;
        }
        Ok(SliceSource::new(self.here(), 0).varint().ok().and_then(|length| usize::try_from(length).ok()))
    }

    async fn whole(&mut self, bytes_max: usize) -> Result<Bytes, StreamError> {
        let length = self.read(|source| source.varint()).await?;
        let len = usize::try_from(length).map_err(|_| RecordFault::Length(length))?;
        if len > bytes_max {
            return Err(RecordError::TooLarge { limit: bytes_max as u64 }.into());
        }
        let mut record = Vec::with_capacity(NUMBER_BYTES_MAX + len);
        varint::put_i32(&mut record, length);
        self.pass(len, &mut |piece| {
            record.extend_from_slice(piece);
            Ok(())
        })
        .await?;
        Ok(Bytes::from(record))
    }

    /// Reads one number with the function `read`.
    pub(crate) async fn read<T>(
        &mut self,
        read: impl FnOnce(&mut SliceSource<'_>) -> Result<T, RecordFault>,
    ) -> Result<T, StreamError> {
        if self.here().len() < NUMBER_BYTES_MAX {
            self.fill(NUMBER_BYTES_MAX).await?;
        }
        let mut source = SliceSource::new(self.here(), 0);
        let number = read(&mut source)?;
        self.at += source.position();
        Ok(number)
    }

    /// Reads `len` bytes, and passes them to `piece` in pieces.
    pub(crate) async fn pass(
        &mut self,
        mut len: usize,
        piece: &mut impl FnMut(&[u8]) -> Result<(), RecordError>,
    ) -> Result<(), StreamError> {
        while len > 0 {
            self.pause_if_due().await;
            if self.here().is_empty() && !self.fill(1).await? {
                return Err(RecordFault::Truncated.into());
            }
            let step = self.here().len().min(len).min(STEP_BYTES);
            piece(&self.here()[..step])?;
            self.at += step;
            len -= step;
        }
        Ok(())
    }
}
