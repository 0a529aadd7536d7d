//! Creates new batches, for clients and for the broker's own records.

use ailurus_model::{Offset, Term, TimestampType};
use bytes::Bytes;

use crate::batches::seal;
use crate::header::{
    BatchHeader, CONTROL_BIT, HEADER_LEN, LENGTH_OVERHEAD, LOG_APPEND_TIME_BIT, MAGIC, NO_PRODUCER_ID, NO_SEQUENCE,
    NO_TIMESTAMP, TRANSACTIONAL_BIT,
};
use crate::{Codec, varint};

/// A builder for a batch of records. The records get consecutive offsets from the base offset on.
///
/// A batch must be smaller than 2 GiB and have fewer than 2^31 records. Otherwise
/// [`BatchBuilder::build`] panics, so the caller must check [`BatchBuilder::body_len`].
#[derive(Clone, Debug)]
pub struct BatchBuilder {
    header: BatchHeader,
    codec: Codec,
    body: Vec<u8>,
}

impl Default for BatchBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl BatchBuilder {
    /// Creates an empty, uncompressed batch at offset 0, with CreateTime and without a producer.
    pub fn new() -> Self {
        BatchBuilder { header: blank_header(), codec: Codec::None, body: Vec::new() }
    }

    /// Sets the compression codec.
    pub fn codec(mut self, codec: Codec) -> Self {
        self.codec = codec;
        self
    }

    /// Sets the offset of the first record, and the term in which the batch is appended.
    pub fn at(mut self, base: Offset, epoch: Term) -> Self {
        self.header.base_offset = base.0;
        self.header.partition_leader_epoch = epoch.0;
        self
    }

    /// Sets the producer (KIP-98). `base_sequence` is the sequence number of the first record.
    pub fn producer(mut self, id: i64, epoch: i16, base_sequence: i32) -> Self {
        self.header.producer_id = id;
        self.header.producer_epoch = epoch;
        self.header.base_sequence = base_sequence;
        self
    }

    /// Marks the batch as part of a transaction.
    pub fn transactional(mut self) -> Self {
        self.header.attributes |= TRANSACTIONAL_BIT;
        self
    }

    /// Marks the batch as a transaction marker.
    pub fn control(mut self) -> Self {
        self.header.attributes |= CONTROL_BIT;
        self
    }

    /// Sets the timestamp of all records to `now`, and the timestamp type to LogAppendTime.
    pub fn log_append_time(mut self, now: i64) -> Self {
        self.header.attributes |= LOG_APPEND_TIME_BIT;
        self.header.max_timestamp = now;
        self
    }

    /// Adds a record. `timestamp` is in milliseconds since 1970.
    pub fn push(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(&[u8], Option<&[u8]>)],
    ) -> &mut Self {
        if self.header.records_count == 0 {
            self.header.base_timestamp = timestamp;
        }
        if self.header.timestamp_type() == TimestampType::CreateTime {
            self.header.max_timestamp = self.header.max_timestamp.max(timestamp);
        }
        self.header.last_offset_delta += 1;
        self.header.records_count += 1;
        let mut rest = Vec::with_capacity(16 + key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len));
        varint::put_i32(&mut rest, self.header.last_offset_delta);
        put_field(&mut rest, key);
        put_field(&mut rest, value);
        varint::put_i32(&mut rest, i32::try_from(headers.len()).expect("fewer than 2^31 headers"));
        for (key, value) in headers {
            put_field(&mut rest, Some(key));
            put_field(&mut rest, *value);
        }
        put_record(&mut self.body, timestamp.wrapping_sub(self.header.base_timestamp), &rest);
        self
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.header.records_count as usize
    }

    /// Returns whether there are no records yet.
    pub fn is_empty(&self) -> bool {
        self.header.records_count == 0
    }

    /// Returns the size of the records in bytes, before compression and without the batch header.
    pub fn body_len(&self) -> usize {
        self.body.len()
    }

    /// Returns the encoded batch, including its CRC.
    ///
    /// # Panics
    /// If there are no records, or if their size is 2 GiB or more.
    pub fn build(self) -> Bytes {
        assert!(!self.is_empty(), "a batch has at least one record when it is made");
        assemble(self.header, self.codec, &self.body)
    }
}

/// Returns the header of a batch without records, timestamps and a producer.
pub(crate) fn blank_header() -> BatchHeader {
    BatchHeader {
        base_offset: 0,
        batch_length: 0,
        partition_leader_epoch: -1,
        magic: MAGIC,
        crc: 0,
        attributes: 0,
        last_offset_delta: -1,
        base_timestamp: NO_TIMESTAMP,
        max_timestamp: NO_TIMESTAMP,
        producer_id: NO_PRODUCER_ID,
        producer_epoch: -1,
        base_sequence: NO_SEQUENCE,
        records_count: 0,
    }
}

/// Returns a batch with this header and the compressed records.
fn assemble(header: BatchHeader, codec: Codec, body: &[u8]) -> Bytes {
    let mut batch = vec![0; HEADER_LEN];
    match codec {
        Codec::None => {
            batch.reserve_exact(body.len());
            batch.extend_from_slice(body);
        }
        codec => batch = codec.compress_behind(batch, body),
    }
    with_header(header, codec, batch)
}

/// Writes the header to the first bytes of `batch`, which are reserved for it. Sets the length, the
/// codec bits and the CRC to match the bytes.
pub(crate) fn with_header(mut header: BatchHeader, codec: Codec, mut batch: Vec<u8>) -> Bytes {
    header.attributes = header.attributes & !crate::header::CODEC_MASK | i16::from(codec.id());
    header.batch_length = i32::try_from(batch.len() - LENGTH_OVERHEAD).expect("batches stay below 2 GiB");
    header.write(&mut batch);
    seal(&mut batch);
    Bytes::from(batch)
}

/// Appends a record: the length, the attributes, the timestamp delta, and `rest`, which begins with
/// the offset delta.
fn put_record(out: &mut Vec<u8>, timestamp_delta: i64, rest: &[u8]) {
    let mut delta = Vec::with_capacity(10);
    varint::put_i64(&mut delta, timestamp_delta);
    let length = 1 + delta.len() + rest.len();
    varint::put_i32(out, i32::try_from(length).expect("records stay below 2 GiB"));
    out.push(0);
    out.extend_from_slice(&delta);
    out.extend_from_slice(rest);
}

fn put_field(out: &mut Vec<u8>, field: Option<&[u8]>) {
    match field {
        None => varint::put_i32(out, -1),
        Some(bytes) => {
            varint::put_i32(out, i32::try_from(bytes.len()).expect("fields stay below 2 GiB"));
            out.extend_from_slice(bytes);
        }
    }
}
