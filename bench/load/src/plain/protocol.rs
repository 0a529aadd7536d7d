//! Record batches, Produce (version 7) and Fetch (version 4), which all brokers of the comparison
//! support. The code is independent of the broker's own, like that of the other clients.

use crc_fast::CrcAlgorithm;
use std::io::{self, IoSlice};

const PRODUCE: [i16; 2] = [0, 7];
const FETCH: [i16; 2] = [1, 4];
const CLIENT_ID: &str = "ailurus-load";
const ACKS_ALL: i16 = -1;
const PRODUCE_TIMEOUT_MS: i32 = 30_000;
/// The limits of a fetch in bytes, and its wait. These are the defaults of Kafka's consumer.
const FETCH_BYTES_MAX: i32 = 50 << 20;
const FETCH_PARTITION_BYTES_MAX: i32 = 1 << 20;
const FETCH_WAIT_MS: i32 = 500;
/// The bytes of a batch that its length does not count: the base offset and the length itself.
const BATCH_PREFIX_BYTES: usize = 12;
/// The position of the last offset delta in a batch.
const LAST_OFFSET_DELTA_AT: usize = 23;

/// Returns a batch without a producer id that has one record for each of `values`.
pub(super) fn batch<'a>(values: impl ExactSizeIterator<Item = &'a [u8]>, unix_ms: i64) -> Vec<u8> {
    let count = values.len() as i32;
    let mut checked = Encoder::default();
    checked.i16(0).i32(count - 1).i64(unix_ms).i64(unix_ms); // attributes, last delta, timestamps
    checked.i64(-1).i16(-1).i32(-1).i32(count); // producer id, epoch, sequence, records
    for (delta, value) in values.enumerate() {
        let mut record = Encoder::default();
        record.bytes(&[0]).varint(0).varint(delta as i64).varint(-1); // attributes, deltas, no key
        record.varint(value.len() as i64).bytes(value).varint(0); // no headers
        checked.varint(record.0.len() as i64).bytes(&record.0);
    }
    let crc = crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, &checked.0) as u32;
    let mut body = Encoder::default();
    body.i32(-1).bytes(&[2]).bytes(&crc.to_be_bytes()).bytes(&checked.0); // epoch, magic
    let mut batch = Encoder::default();
    batch.i64(0).i32(body.0.len() as i32).bytes(&body.0);
    batch.0
}

/// A produce request that has the same batch for each of its partitions, without a copy of it.
pub(super) struct Produce<'a> {
    /// The request up to its first partition.
    head: Vec<u8>,
    /// The index of each partition, and the length of the batch.
    entries: Vec<[u8; 8]>,
    batch: &'a [u8],
}

impl<'a> Produce<'a> {
    /// Returns a request for `partitions` partitions, which [`Self::address`] chooses.
    pub(super) fn new(topic: &str, partitions: usize, batch: &'a [u8]) -> Self {
        let mut head = Encoder::request(PRODUCE);
        head.i16(-1).i16(ACKS_ALL).i32(PRODUCE_TIMEOUT_MS).i32(1).string(topic).i32(partitions as i32);
        let mut entry = [0; 8];
        entry[4..].copy_from_slice(&(batch.len() as i32).to_be_bytes());
        Produce { head: head.framed(partitions * (entry.len() + batch.len())), entries: vec![entry; partitions], batch }
    }

    /// Takes the request's partitions from `partitions`, and returns the parts to send.
    pub(super) fn address(&mut self, partitions: &mut impl Iterator<Item = i32>) -> Vec<IoSlice<'_>> {
        for (entry, partition) in self.entries.iter_mut().zip(partitions) {
            entry[..4].copy_from_slice(&partition.to_be_bytes());
        }
        let entries = self.entries.iter().flat_map(|entry| [&entry[..], self.batch]);
        [&self.head[..]].into_iter().chain(entries).map(IoSlice::new).collect()
    }
}

/// Returns the error code of each partition in a produce response.
pub(super) fn produce_codes(response: &[u8]) -> io::Result<Vec<i16>> {
    let mut decoder = Decoder(response);
    decoder.take(4)?; // correlation id
    decoder.partitions(|partition| {
        partition.take(4)?; // index
        let code = partition.i16()?;
        partition.take(24)?; // base offset, append time, log start offset
        Ok(code)
    })
}

/// Returns a fetch request for these pairs of partition and offset.
pub(super) fn fetch(topic: &str, positions: &[(i32, i64)]) -> Vec<u8> {
    let mut request = Encoder::request(FETCH);
    request.i32(-1).i32(FETCH_WAIT_MS).i32(1).i32(FETCH_BYTES_MAX).bytes(&[0]); // a consumer, uncommitted
    request.i32(1).string(topic).i32(positions.len() as i32);
    for (partition, offset) in positions {
        request.i32(*partition).i64(*offset).i32(FETCH_PARTITION_BYTES_MAX);
    }
    request.framed(0)
}

/// One partition of a fetch response.
pub(super) struct Fetched {
    pub(super) partition: i32,
    pub(super) code: i16,
    pub(super) high_watermark: i64,
    /// The bytes of all complete batches.
    pub(super) bytes: usize,
    /// The offset after the last complete batch, if there is one.
    pub(super) next_offset: Option<i64>,
}

/// Returns the partitions of a fetch response.
pub(super) fn fetched(response: &[u8]) -> io::Result<Vec<Fetched>> {
    let mut decoder = Decoder(response);
    decoder.take(8)?; // correlation id, throttle time
    decoder.partitions(|entry| {
        let (partition, code, high_watermark) = (entry.i32()?, entry.i16()?, entry.i64()?);
        entry.take(8)?; // last stable offset
        let aborted = entry.length()?;
        entry.take(16 * aborted)?;
        let length = entry.length()?;
        let (bytes, next_offset) = complete_batches(entry.take(length)?)?;
        Ok(Fetched { partition, code, high_watermark, bytes, next_offset })
    })
}

/// Returns the bytes of the complete batches, and the offset after them. A broker may cut the last
/// batch short.
fn complete_batches(records: &[u8]) -> io::Result<(usize, Option<i64>)> {
    let (mut bytes, mut next_offset) = (0, None);
    while records.len() - bytes >= BATCH_PREFIX_BYTES {
        let mut batch = Decoder(&records[bytes..]);
        let (base_offset, length) = (batch.i64()?, batch.length()?);
        if batch.0.len() < length {
            break;
        }
        batch.take(LAST_OFFSET_DELTA_AT - BATCH_PREFIX_BYTES)?;
        next_offset = Some(base_offset + i64::from(batch.i32()?) + 1);
        bytes += BATCH_PREFIX_BYTES + length;
    }
    Ok((bytes, next_offset))
}

#[derive(Default)]
struct Encoder(Vec<u8>);

impl Encoder {
    /// Begins a request. Responses arrive in order, so all requests have the correlation id 0.
    fn request([key, version]: [i16; 2]) -> Self {
        let mut request = Encoder::default();
        request.i16(key).i16(version).i32(0).string(CLIENT_ID);
        request
    }

    /// Returns the request behind its length, which includes `following` more bytes.
    fn framed(&self, following: usize) -> Vec<u8> {
        [&((self.0.len() + following) as i32).to_be_bytes(), &self.0[..]].concat()
    }

    fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend_from_slice(bytes);
        self
    }

    fn i16(&mut self, value: i16) -> &mut Self {
        self.bytes(&value.to_be_bytes())
    }

    fn i32(&mut self, value: i32) -> &mut Self {
        self.bytes(&value.to_be_bytes())
    }

    fn i64(&mut self, value: i64) -> &mut Self {
        self.bytes(&value.to_be_bytes())
    }

    fn string(&mut self, text: &str) -> &mut Self {
        self.i16(text.len() as i16).bytes(text.as_bytes())
    }

    fn varint(&mut self, value: i64) -> &mut Self {
        let mut zigzag = ((value << 1) ^ (value >> 63)) as u64;
        while zigzag >= 0x80 {
            self.0.push(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        self.bytes(&[zigzag as u8])
    }
}

struct Decoder<'a>(&'a [u8]);

impl<'a> Decoder<'a> {
    /// Reads an array of topics, and calls `read` for each partition of each topic.
    fn partitions<T>(&mut self, read: impl Fn(&mut Self) -> io::Result<T>) -> io::Result<Vec<T>> {
        let mut found = Vec::new();
        for _ in 0..self.length()? {
            let name = self.i16()?;
            self.take(name.max(0) as usize)?;
            for _ in 0..self.length()? {
                found.push(read(self)?);
            }
        }
        Ok(found)
    }

    fn take(&mut self, count: usize) -> io::Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(|| io::Error::other("a response ends too early"))
    }

    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("N bytes were taken"))
    }

    fn i16(&mut self) -> io::Result<i16> {
        self.array().map(i16::from_be_bytes)
    }

    fn i32(&mut self) -> io::Result<i32> {
        self.array().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> io::Result<i64> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads the length of an array or of records. Null counts as empty.
    fn length(&mut self) -> io::Result<usize> {
        Ok(self.i32()?.max(0) as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_that_is_cut_short_does_not_count() {
        let whole = batch([&b"one"[..], b"two"].into_iter(), 0);
        let two = whole.repeat(2);
        for length in whole.len()..two.len() {
            assert_eq!(complete_batches(&two[..length]).unwrap(), (whole.len(), Some(2)));
        }
        assert_eq!(complete_batches(&two).unwrap().0, two.len());
        assert_eq!(complete_batches(&whole[..20]).unwrap(), (0, None));
    }

    #[test]
    fn requests_take_the_partitions_in_turn() {
        let (mut request, mut partitions) = (Produce::new("t", 2, b"batch"), [4, 5, 6].into_iter().cycle());
        for expected in [[4, 5], [6, 4], [5, 6]] {
            let parts = request.address(&mut partitions);
            assert_eq!([parts[1][3], parts[3][3]], expected);
            let length: usize = parts.iter().map(|part| part.len()).sum();
            assert_eq!(Decoder(&parts[0]).length().unwrap(), length - 4);
        }
    }
}
