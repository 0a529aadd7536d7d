//! The errors of a batch, and Kafka's error codes for them.

use thiserror::Error;

use crate::Codec;

/// The reason why a batch is invalid or cannot be read. [`RecordError::kind`] returns the error for
/// the client.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RecordError {
    /// The bytes end before the end of the batch.
    #[error("a batch of {needed} bytes was announced and {present} are there")]
    Truncated {
        /// The size of the batch according to its header, in bytes.
        needed: usize,
        /// The number of available bytes.
        present: usize,
    },
    /// The length field is smaller than the length of a header.
    #[error("batch length {0} is below the 49 bytes of a header")]
    BatchLength(i32),
    /// The message format version is not supported.
    #[error("message format version {0}; only version 2 is accepted")]
    Magic(i8),
    /// The bytes have more than one batch, or other bytes follow the batch.
    #[error("{trailing} bytes follow the one batch that is allowed")]
    NotOneBatch {
        /// The number of bytes after the first batch.
        trailing: usize,
    },
    /// The CRC does not match: the bytes are not the ones that were sent.
    #[error("crc32c is {computed:#010x}, the header says {expected:#010x}")]
    Crc {
        /// The CRC in the header.
        expected: u32,
        /// The CRC of the bytes.
        computed: u32,
    },
    /// Invalid counts: a negative count, offsets out of range, or a number of records other than
    /// `last_offset_delta + 1`.
    #[error(
        "base offset {base_offset}, last offset delta {last_offset_delta} and {records} records do not fit together"
    )]
    Counts {
        /// The header's base offset.
        base_offset: i64,
        /// The header's last offset delta.
        last_offset_delta: i32,
        /// The header's record count.
        records: i32,
    },
    /// The batch has a producer id, but no sequence number.
    #[error("producer {producer_id} sent base sequence {base_sequence}")]
    Sequence {
        /// The header's producer id.
        producer_id: i64,
        /// The header's base sequence.
        base_sequence: i32,
    },
    /// A client set an attribute bit that only brokers may set.
    #[error("attributes {0:#06x} carry a bit that only brokers set")]
    BrokerOnlyAttributes(i16),
    /// A client sent a batch with LogAppendTime, which only the broker may set.
    #[error("a producer cannot send LogAppendTime")]
    SentLogAppendTime,
    /// The compression type does not exist.
    #[error("compression type {0} is unknown")]
    UnknownCodec(u8),
    /// The compressed bytes are not valid for their codec.
    #[error("{codec:?} data cannot be decompressed: {reason}")]
    Decompression {
        /// The codec of the batch.
        codec: Codec,
        /// The error message of the compression library.
        reason: String,
    },
    /// The size of the decompressed records exceeds the limit of their reader.
    #[error("the records decompress to more than the {limit} bytes allowed")]
    TooLarge {
        /// The limit in bytes.
        limit: u64,
    },
    /// Reading the records takes more memory than the broker ever grants for this purpose.
    #[error("the codec takes {needed} bytes of memory for these records, which is more than memory.bytes allows")]
    Memory {
        /// The size of the decoder and its buffers in bytes.
        needed: u64,
    },
    /// The rewritten batch is larger than its limit.
    #[error("the records take more than {limit} bytes when they are compressed again")]
    Grown {
        /// The limit in bytes.
        limit: usize,
    },
    /// A record is malformed.
    #[error("record {index}: {fault}")]
    Record {
        /// The index of the record in the batch.
        index: i32,
        /// The fault of the record.
        fault: RecordFault,
    },
    /// Bytes follow the last record.
    #[error("bytes follow the last of {records} records")]
    TrailingBytes {
        /// The header's record count.
        records: i32,
    },
}

/// The fault of a malformed record.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum RecordFault {
    /// The records end before the end of this record.
    #[error("the batch ends inside it")]
    Truncated,
    /// A variable-length number has more than 5 bytes (VARINT) or 10 bytes (VARLONG).
    #[error("a variable-length number is too long")]
    Varint,
    /// A length is negative, or extends beyond the record.
    #[error("length {0} does not fit")]
    Length(i32),
    /// The fields do not end where the length of the record says.
    #[error("its fields do not have the declared length")]
    Size,
    /// The offset delta is not the expected one.
    #[error("offset delta {0} is out of order")]
    OffsetDelta(i32),
    /// The record is larger than [`crate::Limits::record_bytes_max`], which is given.
    #[error("it has more than {0} bytes when it is decompressed, which is max.decompressed.message.bytes")]
    TooLarge(u32),
    /// A header without a key.
    #[error("a header has no key")]
    HeaderKey,
}

/// The Kafka error for a [`RecordError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ErrorKind {
    /// CORRUPT_MESSAGE (2): the batch was damaged in transit. The client may send it again.
    CorruptMessage,
    /// MESSAGE_TOO_LARGE (10).
    MessageTooLarge,
    /// INVALID_TIMESTAMP (32).
    InvalidTimestamp,
    /// UNSUPPORTED_COMPRESSION_TYPE (76).
    UnsupportedCompressionType,
    /// INVALID_RECORD (87): sending the batch again does not help.
    InvalidRecord,
}

impl ErrorKind {
    /// Returns Kafka's error code.
    pub fn code(self) -> i16 {
        match self {
            ErrorKind::CorruptMessage => 2,
            ErrorKind::MessageTooLarge => 10,
            ErrorKind::InvalidTimestamp => 32,
            ErrorKind::UnsupportedCompressionType => 76,
            ErrorKind::InvalidRecord => 87,
        }
    }
}

impl RecordError {
    /// Returns the error for the client.
    pub fn kind(&self) -> ErrorKind {
        match self {
            RecordError::Truncated { .. } | RecordError::BatchLength(_) | RecordError::Crc { .. } => {
                ErrorKind::CorruptMessage
            }
            RecordError::UnknownCodec(_) => ErrorKind::UnsupportedCompressionType,
            // Producers handle this error by splitting the batch, and each part needs less memory.
            RecordError::TooLarge { .. } | RecordError::Memory { .. } => ErrorKind::MessageTooLarge,
            RecordError::SentLogAppendTime => ErrorKind::InvalidTimestamp,
            _ => ErrorKind::InvalidRecord,
        }
    }

    /// Returns the index of the invalid record, if the error concerns a single record. Produce
    /// responses have it in `record_errors` (version 8 and later).
    pub fn record_index(&self) -> Option<i32> {
        match self {
            RecordError::Record { index, .. } => Some(*index),
            _ => None,
        }
    }
}
