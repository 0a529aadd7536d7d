//! Builds one batch of dead letters. Pure.

use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_record::{BatchBuilder, HEADER_LEN, Record};
use bytes::Bytes;

use crate::share::progress::{HeldRecord, HoldCause};

/// Maximum number of headers of a record that is copied. An empty header has two bytes in the log,
/// but takes a hundred while it is copied.
const HEADERS_MAX: usize = 10_000;

/// Maximum size of a batch with more than one dead letter, in bytes.
const COMBINED_BYTES_MAX: usize = 1 << 20;

/// Upper bounds for the lengths and numbers in an encoded record and in a header, in bytes.
const RECORD_FRAME_BYTES: usize = 27;
const HEADER_FRAME_BYTES: usize = 10;

/// The share-partition whose records have failed.
pub(super) struct FailingPartition<'a> {
    pub(super) group_id: &'a str,
    pub(super) topic: &'a str,
    pub(super) partition: TopicIdPartition,
    /// The id of the group's queue.
    pub(super) queue: TopicId,
}

/// The state of a record's transaction, if that is not known to be committed.
#[derive(Clone, Copy)]
pub(super) enum UncommittedTransaction {
    Aborted,
    /// This transaction or an earlier one in the partition has not ended.
    Open,
}

impl UncommittedTransaction {
    fn header(self) -> (&'static str, String) {
        let state = match self {
            UncommittedTransaction::Aborted => "aborted",
            UncommittedTransaction::Open => "open",
        };
        ("__dlq.errors.transaction", state.to_owned())
    }
}

/// The reason why a dead letter lacks the key, the value and the headers of its record.
#[derive(Clone, Copy)]
pub(super) enum ContentOmission {
    /// The group does not copy records.
    NotWanted,
    /// Retention, compaction or an operator has removed the record.
    Removed,
    /// The dead letter would exceed the size of a batch, or [`HEADERS_MAX`].
    TooLarge,
    /// The record is damaged, or there will never be enough memory to decompress it.
    Unreadable,
}

impl ContentOmission {
    fn header(self) -> Option<(&'static str, String)> {
        let reason = match self {
            ContentOmission::NotWanted => return None,
            ContentOmission::Removed => "removed",
            ContentOmission::TooLarge => "too-large",
            ContentOmission::Unreadable => "unreadable",
        };
        Some(("__dlq.errors.omitted", reason.to_owned()))
    }
}

/// A batch with one dead letter for each of the first held records, in the order of their offsets.
///
/// The batch stays within its size, but a single dead letter without content is always accepted.
pub(super) struct LetterBatch<'a> {
    origin: FailingPartition<'a>,
    /// The records that still need a dead letter. Emptied when the batch is full.
    remaining: &'a [HeldRecord],
    bytes_max: usize,
    /// The timestamp of the dead letters. With that of an old original, they would expire at once.
    now_ms: i64,
    builder: BatchBuilder,
    /// The transaction of the record that was offered last.
    transaction: Option<UncommittedTransaction>,
}

impl<'a> LetterBatch<'a> {
    pub(super) fn new(origin: FailingPartition<'a>, held: &'a [HeldRecord], bytes_max: usize, now_ms: i64) -> Self {
        LetterBatch { origin, remaining: held, bytes_max, now_ms, builder: BatchBuilder::new(), transaction: None }
    }

    /// Returns the maximum size of the batch in bytes.
    pub(super) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Returns the number of dead letters.
    pub(super) fn count(&self) -> usize {
        self.builder.len()
    }

    /// Returns the offset of the next held record, unless the batch is finished.
    pub(super) fn next_offset(&self) -> Option<Offset> {
        self.remaining.first().map(|held| held.offset)
    }

    /// Takes the next record of the log, and copies it if it is held.
    pub(super) fn offer(&mut self, record: &Record, transaction: Option<UncommittedTransaction>) {
        self.transaction = transaction;
        self.omit_before(record.offset, ContentOmission::Removed);
        if self.next_offset() == Some(record.offset) {
            self.add(if record.headers.len() <= HEADERS_MAX { Ok(record) } else { Err(ContentOmission::TooLarge) });
        }
    }

    /// Adds dead letters without content for the held records before `end`.
    pub(super) fn omit_before(&mut self, end: Offset, omission: ContentOmission) {
        while self.next_offset().is_some_and(|next| next < end) {
            self.add(Err(omission));
        }
    }

    /// Returns the encoded batch, which must have a dead letter.
    pub(super) fn build(self) -> Bytes {
        self.builder.build()
    }

    /// Adds the dead letter of the next held record, or finishes the batch if it is full.
    fn add(&mut self, content: Result<&Record, ContentOmission>) {
        let (original, context) = (content.ok(), self.context(self.remaining[0], content));
        let own: Vec<_> = original.into_iter().flat_map(|record| record.headers.iter()).collect();
        let own = own.iter().map(|(name, value)| (&name[..], value.as_deref()));
        let context = context.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())));
        let headers: Vec<_> = own.chain(context).collect();
        let (key, value) = original.map_or((None, None), |record| (record.key.as_deref(), record.value.as_deref()));
        let bytes_alone = HEADER_LEN + record_bytes_max(key, value, &headers);
        if original.is_some() && bytes_alone > self.bytes_max {
            self.add(Err(ContentOmission::TooLarge));
        } else if self.builder.is_empty()
            || self.builder.body_len() + bytes_alone <= self.bytes_max.min(COMBINED_BYTES_MAX)
        {
            self.builder.push(self.now_ms, key, value, &headers);
            self.remaining = &self.remaining[1..];
        } else {
            self.remaining = &[];
        }
    }

    /// Returns the headers that the broker adds. The first six are Kafka's.
    fn context(&self, held: HeldRecord, content: Result<&Record, ContentOmission>) -> Vec<(&'static str, String)> {
        // Applications tell the causes apart by these texts, so they equal Kafka's.
        let message = match held.cause {
            HoldCause::Rejected => "Offset rejected by client.",
            HoldCause::Exhausted => "Offset delivery count exceeded the threshold.",
        };
        let always = [
            ("__dlq.errors.topic", self.origin.topic.to_owned()),
            ("__dlq.errors.partition", self.origin.partition.partition.0.to_string()),
            ("__dlq.errors.offset", held.offset.0.to_string()),
            ("__dlq.errors.group", self.origin.group_id.to_owned()),
            ("__dlq.errors.delivery.count", held.deliveries.to_string()),
            ("__dlq.errors.message", message.to_owned()),
            ("__dlq.errors.topic.id", self.origin.partition.topic.to_string()),
            ("__dlq.errors.queue.id", self.origin.queue.to_string()),
        ];
        let about_content = match content {
            Ok(record) => Some(("__dlq.errors.timestamp", record.timestamp.to_string())),
            Err(omission) => omission.header(),
        };
        let transaction = self.transaction.filter(|_| content.is_ok()).map(UncommittedTransaction::header);
        always.into_iter().chain(about_content).chain(transaction).collect()
    }
}

/// Returns an upper bound for the size of an encoded record, in bytes.
fn record_bytes_max(key: Option<&[u8]>, value: Option<&[u8]>, headers: &[(&[u8], Option<&[u8]>)]) -> usize {
    let length = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len);
    let headers = headers.iter().map(|(name, value)| HEADER_FRAME_BYTES + name.len() + length(*value));
    RECORD_FRAME_BYTES + length(key) + length(value) + headers.sum::<usize>()
}
