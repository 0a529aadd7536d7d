//! The rules for one record of a queue: whose dead letter it is, and which content goes back.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_record::{BatchBuilder, Record};

use super::tally::Unsendable;
use crate::consumer::offsets::TopicPartition;

/// The start of the names of the headers that a broker adds to a dead letter.
const HEADER_PREFIX: &[u8] = b"__dlq.errors.";
/// Memory that a header takes beside its bytes.
const HEADER_OVERHEAD_BYTES: usize = 96;
/// Characters of a cause that are kept.
const CAUSE_CHARS_MAX: usize = 200;
/// Time by which the clock of a producer may be ahead of that of a broker.
const CLOCK_SKEW_MS_MAX: i64 = 5000;

/// A partition in which the group has offsets.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConsumedPartition {
    pub(super) place: TopicPartition,
    pub(super) topic_id: String,
    /// A short name that changes when the topic is created again.
    pub(super) tag: Rc<str>,
}

impl ConsumedPartition {
    pub(super) fn new(place: TopicPartition, topic_id: String) -> Self {
        ConsumedPartition { tag: format!("{topic_id:.8}/{}", place.1).into(), place, topic_id }
    }
}

/// The place of the original of a dead letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OriginalPlace {
    pub(super) source: Rc<ConsumedPartition>,
    pub(super) offset: i64,
}

/// A record that does not keep the response of its fetch in memory.
pub(super) struct LetterContent {
    pub(super) timestamp: i64,
    /// See [`LetterContent::size_of`].
    pub(super) size: usize,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl LetterContent {
    /// Returns the memory in bytes that a copy of `record` takes.
    pub(super) fn size_of(record: &Record) -> usize {
        let headers = record.headers.iter().map(|(name, value)| name.len() + value.map_or(0, |it| it.len()));
        let fields = record.key.iter().chain(&record.value).map(|field| field.len());
        fields.chain(headers).sum::<usize>() + record.headers.len() * HEADER_OVERHEAD_BYTES
    }

    pub(super) fn new(record: &Record) -> Self {
        LetterContent {
            timestamp: record.timestamp,
            size: LetterContent::size_of(record),
            key: record.key.as_deref().map(Vec::from),
            value: record.value.as_deref().map(Vec::from),
            headers: record.headers.iter().map(|(name, it)| (name.to_vec(), it.as_deref().map(Vec::from))).collect(),
        }
    }

    pub(super) fn push_to(&self, batch: &mut BatchBuilder, timestamp: i64) {
        let headers = Vec::from_iter(self.headers.iter().map(|(name, value)| (&name[..], value.as_deref())));
        batch.push(timestamp, self.key.as_deref(), self.value.as_deref(), &headers);
    }

    /// Returns the index of the first header that the broker has appended, which is `topic`.
    /// Earlier ones with such names belong to an original that was a dead letter itself.
    fn context_start(&self) -> usize {
        self.headers.iter().rposition(|(name, _)| name.strip_prefix(HEADER_PREFIX) == Some(&b"topic"[..])).unwrap_or(0)
    }

    /// Removes the headers that the broker has appended.
    fn without_context(mut self) -> Self {
        let appended = self.headers.split_off(self.context_start());
        self.headers.extend(appended.into_iter().filter(|(name, _)| !name.starts_with(HEADER_PREFIX)));
        self
    }

    /// Returns the text of a broker's header. Of several, the last one counts, as in Kafka.
    fn header(&self, suffix: &str) -> Option<&str> {
        self.header_from(0, suffix)
    }

    /// Like [`LetterContent::header`], for a header that the broker does not always append.
    fn optional_header(&self, suffix: &str) -> Option<&str> {
        self.header_from(self.context_start(), suffix)
    }

    fn header_from(&self, start: usize, suffix: &str) -> Option<&str> {
        let found =
            self.headers[start..].iter().rfind(|(name, _)| name.strip_prefix(HEADER_PREFIX) == Some(suffix.as_bytes()));
        str::from_utf8(found?.1.as_deref()?).ok()
    }

    fn named_origin(&self) -> Option<(TopicPartition, i64)> {
        let place = (self.header("topic")?.to_owned(), self.header("partition")?.parse().ok()?);
        let offset = self.header("offset")?.parse().ok().filter(|offset| (0..i64::MAX).contains(offset))?;
        Some((place, offset))
    }
}

/// A dead letter of the group.
pub(super) struct QueuedLetter {
    pub(super) origin: OriginalPlace,
    pub(super) cause: String,
    /// The time at which the copy was written.
    pub(super) queued_ms: i64,
    pub(super) content: LetterContent,
    /// Whether the original was looked for and is gone.
    pub(super) is_from_copy: bool,
    /// Whether the dead letter was written in another cluster, in which its topic has another id.
    is_mirrored: bool,
}

impl QueuedLetter {
    /// Reads the headers of a record. Returns `None` if it is no dead letter of `group`.
    pub(super) fn parse(
        content: LetterContent,
        group: &str,
        queue_id: &str,
        sources: &BTreeMap<TopicPartition, Rc<ConsumedPartition>>,
    ) -> Result<Option<Self>, Unsendable> {
        if content.header("group") != Some(group) {
            return Ok(None);
        }
        let (place, offset) = content.named_origin().ok_or(Unsendable::Malformed)?;
        let source = sources.get(&place).ok_or(Unsendable::UnknownSource)?.clone();
        // Kafka does not write these headers. A mirror gives new ids to the topic and the queue.
        let differs = |header, id: &str| content.header(header).is_some_and(|named| named != id);
        let is_mirrored = differs("topic.id", &source.topic_id);
        if is_mirrored && !differs("queue.id", queue_id) {
            return Err(Unsendable::Mismatch);
        }
        let cause = content.header("message").unwrap_or("not given").chars().take(CAUSE_CHARS_MAX).collect();
        let origin = OriginalPlace { source, offset };
        Ok(Some(QueuedLetter {
            origin,
            cause,
            queued_ms: content.timestamp,
            content,
            is_from_copy: false,
            is_mirrored,
        }))
    }

    /// Returns whether `record` can be the original. In a mirror, timestamps take the place of the
    /// topic's id. Without a copy, they reveal a topic that was created again only if its producers
    /// use the current time.
    fn is_about(&self, record: &LetterContent) -> bool {
        let copy = &self.content;
        let fits_in_time = match copy.optional_header("timestamp") {
            Some(timestamp) => timestamp.parse() == Ok(record.timestamp),
            None => record.timestamp <= self.queued_ms.saturating_add(CLOCK_SKEW_MS_MAX),
        };
        let has_content = copy.value.is_none() || (&record.key, &record.value) == (&copy.key, &copy.value);
        has_content && (fits_in_time || !self.is_mirrored)
    }

    /// Chooses the content that goes back. The original is preferred, because it cannot be forged,
    /// and because Kafka's copies lack its headers.
    pub(super) fn with_original(
        self,
        original: Result<LetterContent, Unsendable>,
        trusts_copy: bool,
    ) -> Result<Self, Unsendable> {
        let (has_value, transaction) = (self.content.value.is_some(), self.content.optional_header("transaction"));
        match original {
            Ok(it) if !self.is_about(&it) => Err(Unsendable::Mismatch),
            Ok(content) => Ok(QueuedLetter { content, ..self }),
            Err(Unsendable::Gone) if transaction == Some("aborted") => Err(Unsendable::Aborted),
            Err(Unsendable::Gone) if transaction.is_some() => Err(Unsendable::UnknownOutcome),
            Err(Unsendable::Gone) if has_value && !trusts_copy => Err(Unsendable::OnlyCopy),
            Err(Unsendable::Gone) if has_value => {
                Ok(QueuedLetter { content: self.content.without_context(), is_from_copy: true, ..self })
            }
            Err(reason) => Err(reason),
        }
    }
}
