//! One pass through a queue, from the stored progress to the end that was seen before.
//!
//! Counting, the dry run and sending take the same steps, so that their results agree. A pass
//! consists of rounds, each with one fetch from the queue and one transaction.
//!
//! Share groups read aborted records by default. A round that meets an error therefore commits
//! the records that it has written, unless the outcome of a write is unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;

use super::letter::{ConsumedPartition, QueuedLetter};
use super::originals::RoundOriginals;
use super::queue::GroupQueue;
use super::reader::{KeptRecords, ReadingProcess};
use super::recent::RecentOriginals;
use super::tally::{LetterTally, Unsendable, UnsendableLetter};
use super::writer::SendBackWriter;
use crate::admin::groups::Committed;
use crate::{ClientError, Rights, TopicPartition, When};

/// Time after which a round takes no further record.
const ROUND_TIME_MAX: Duration = Duration::from_secs(2);
/// Size of a batch of several records.
const BATCH_BYTES_MAX: usize = 256 << 10;
/// The default of `offsets.retention.minutes`, after which the stored progress expires.
const PROGRESS_RETENTION_MS: i64 = 7 * 24 * 3_600_000;

/// The work that a pass does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PassPurpose {
    /// Reads only the queue.
    Count,
    /// Also reads the originals and checks rights, but changes nothing.
    DryRun,
    /// Sends the dead letters back.
    Send {
        /// Whether the pass continues after a dead letter that cannot be sent. Otherwise it stops
        /// before it.
        skips_unsendable: bool,
    },
}

/// The work of a pass, and its limits.
#[derive(Clone, Copy, Debug)]
pub struct PassOptions {
    /// The work.
    pub purpose: PassPurpose,
    /// Whether a copy takes the place of an original that is gone. It may be forged.
    pub trusts_copies: bool,
    /// The process that does the work.
    pub process: ReadingProcess,
    /// The time after which no further round begins. There is always a first one.
    pub time_max: Option<Duration>,
}

impl GroupQueue {
    /// Goes through the records that were not sent back yet, and calls `observe` after each round.
    ///
    /// After an error, or if the future is dropped, the next pass continues after the last
    /// committed round. A pass that sends makes an earlier one that still runs fail.
    pub fn pass<'a>(
        &'a self,
        options: PassOptions,
        observe: &'a dyn Fn(&LetterTally),
    ) -> rt::BorrowingFuture<'a, Result<LetterTally, ClientError>> {
        Box::pin(async move {
            match self.ends.iter().all(|end| *end == 0) {
                true => Ok(LetterTally::default()),
                false => QueuePass::start(self, options).await?.run(observe).await,
            }
        })
    }
}

struct QueuePass<'a> {
    queue: &'a GroupQueue,
    options: PassOptions,
    sources: BTreeMap<TopicPartition, Rc<ConsumedPartition>>,
    /// The topics on which the right Write was checked.
    writable: BTreeSet<String>,
    writer: Option<SendBackWriter>,
    tally: LetterTally,
}

/// The progress of a pass in one partition of the queue.
struct QueueCursor {
    place: TopicPartition,
    /// All records before this offset are written or skipped, and no later one is written.
    next: i64,
    has_stored_progress: bool,
    recent: RecentOriginals,
    /// The next batch: dead letters of one source in ascending order, with their queue offsets.
    batch: Vec<(i64, QueuedLetter)>,
    batch_bytes: usize,
}

/// The reason why a round ends early.
enum RoundBreak {
    Unsendable,
    /// A later pass continues with this partition of the queue.
    Postponed,
    Failed(ClientError),
}

impl From<ClientError> for RoundBreak {
    fn from(error: ClientError) -> Self {
        RoundBreak::Failed(error)
    }
}

impl<'a> QueuePass<'a> {
    async fn start(queue: &'a GroupQueue, options: PassOptions) -> Result<Self, ClientError> {
        let (client, id, sources) = (&queue.client, queue.progress_id(), queue.sources().await?);
        if options.purpose != PassPurpose::Count {
            let rights = client.group_rights(&id).await?;
            require(rights, Operation::Read, format!("group {id}"), ErrorCode::GroupAuthorizationFailed)?;
        }
        let writer = match options.purpose {
            PassPurpose::Send { .. } => Some(SendBackWriter::start(client, id).await?),
            PassPurpose::Count | PassPurpose::DryRun => None,
        };
        Ok(QueuePass { queue, options, sources, writable: BTreeSet::new(), writer, tally: LetterTally::default() })
    }

    async fn run(mut self, observe: &dyn Fn(&LetterTally)) -> Result<LetterTally, ClientError> {
        let (queue, started, progress) = (self.queue, rt::now(), self.stored_progress().await?);
        let starts = self.starts(&progress).await?;
        self.tally.unread = starts.iter().zip(&queue.ends).map(|(start, end)| (end - start).max(0)).sum();
        let ranges = queue.partitions().into_iter().zip(starts).zip(queue.ends.iter().copied());
        'pass: for ((place, next), end) in ranges.filter(|((_, next), end)| next < end) {
            let stored = progress.get(&place);
            let recent = stored.and_then(|it| RecentOriginals::decode(&it.metadata)).unwrap_or_default();
            let has_stored_progress = stored.is_some();
            let mut cursor =
                QueueCursor { place, next, has_stored_progress, recent, batch: Vec::new(), batch_bytes: 0 };
            while cursor.next < end {
                let (from, outcome) = (cursor.next, Box::pin(self.round(&mut cursor, end)).await);
                observe(&self.tally);
                let is_late = self.options.time_max.is_some_and(|time| rt::now() >= started + time);
                match outcome {
                    Err(RoundBreak::Failed(error)) => return Err(error),
                    Err(RoundBreak::Unsendable) => break 'pass,
                    // Without progress, the next pass would end at the same place.
                    _ if is_late && cursor.next > from => break 'pass,
                    Err(RoundBreak::Postponed) => break,
                    Ok(()) => {}
                }
            }
        }
        if self.writer.is_some() {
            // A commit returns before its offsets are visible to the next pass that counts.
            self.stored_progress().await?;
        }
        Ok(self.tally)
    }

    /// Returns the progress. Only a writer waits for open transactions, because it has ended them.
    async fn stored_progress(&self) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        let (client, id) = (&self.queue.client, self.queue.progress_id());
        match self.writer {
            Some(_) => client.stable_offsets(&id, &self.queue.partitions()).await,
            None => client.committed(&id).await,
        }
    }

    /// Returns the offset at which the pass begins in each partition.
    async fn starts(&self, progress: &BTreeMap<TopicPartition, Committed>) -> Result<Vec<i64>, ClientError> {
        let (mut starts, ends) = (self.queue.offsets(When::Earliest).await?, self.queue.offsets(When::Latest).await?);
        for ((place, start), end) in self.queue.partitions().iter().zip(&mut starts).zip(ends) {
            match progress.get(place) {
                Some(stored) if stored.offset > end => return Err(self.after_the_end(place)),
                Some(stored) => *start = stored.offset.max(*start),
                None => {}
            }
        }
        Ok(starts)
    }

    fn after_the_end(&self, (topic, partition): &TopicPartition) -> ClientError {
        let why = format!("the offset of group {} is after the end; reset it", self.queue.progress_id());
        ClientError::refused(format!("{topic} partition {partition}"), ErrorCode::OffsetOutOfRange, Some(&why))
    }

    async fn round(&mut self, cursor: &mut QueueCursor, end: i64) -> Result<(), RoundBreak> {
        let (client, from) = (&self.queue.client, cursor.next);
        let kept = KeptRecords::read(client, self.options.process, &cursor.place, from..end, &|_| true).await?;
        if kept.next == from {
            return Err(self.after_the_end(&cursor.place).into());
        }
        if let Some(writer) = self.writer.as_mut().filter(|writer| !writer.has_stored_progress()) {
            // If the progress cannot be stored, the pass must fail before it writes a record.
            writer.finish(&cursor.place, from, &cursor.recent.encode()).await?;
        }
        let handled = Box::pin(self.handle_all(cursor, kept)).await;
        let finished = match &mut self.writer {
            Some(writer) => writer.finish(&cursor.place, cursor.next, &cursor.recent.encode()).await,
            None => Ok(()),
        };
        let reached = if matches!(handled, Err(RoundBreak::Postponed)) { end } else { cursor.next };
        self.tally.unread -= reached - from;
        match handled {
            Err(RoundBreak::Failed(_)) => handled,
            _ => finished.map_err(RoundBreak::Failed).and(handled),
        }
    }

    async fn handle_all(&mut self, cursor: &mut QueueCursor, kept: KeptRecords) -> Result<(), RoundBreak> {
        let parse = |content| QueuedLetter::parse(content, &self.queue.group, &self.queue.topic_id, &self.sources);
        let records = Vec::from_iter(kept.records.into_iter().map(|(offset, it)| (offset, it.and_then(parse))));
        let origins = records.iter().filter_map(|(_, it)| Some(it.as_ref().ok()?.as_ref()?.origin.clone()));
        let mut originals = RoundOriginals::new(self.options.process, origins.collect());
        let (deadline, mut next) = (rt::now() + ROUND_TIME_MAX, kept.next);
        for (offset, record) in records {
            match record {
                Ok(Some(letter)) => self.handle(cursor, offset, letter, &mut originals).await?,
                Ok(None) => self.tally.foreign += 1,
                Err(reason) => {
                    self.flush(cursor).await?;
                    self.note_unsendable(cursor, offset, reason)?;
                }
            }
            if rt::now() >= deadline {
                next = offset + 1;
                break;
            }
            rt::yield_if_needed().await;
        }
        self.flush(cursor).await?;
        cursor.next = next;
        Ok(())
    }

    async fn handle(
        &mut self,
        cursor: &mut QueueCursor,
        offset: i64,
        letter: QueuedLetter,
        originals: &mut RoundOriginals,
    ) -> Result<(), RoundBreak> {
        let origin = letter.origin.clone();
        // The order within a batch ensures that it has no duplicates.
        if cursor.batch.last().is_some_and(|(_, last)| last.origin.source != origin.source || last.origin >= origin) {
            self.flush(cursor).await?;
        }
        if cursor.recent.contains(&origin.source.tag, origin.offset) {
            self.tally.duplicates += 1;
            return Ok(());
        }
        let letter = match self.options.purpose {
            PassPurpose::Count => Ok(letter),
            PassPurpose::DryRun | PassPurpose::Send { .. } => {
                self.check_writable(&origin.source.place.0).await?;
                letter.with_original(originals.take(&self.queue.client, &origin).await?, self.options.trusts_copies)
            }
        };
        if !letter.as_ref().is_ok_and(|letter| cursor.batch_bytes + letter.content.size <= BATCH_BYTES_MAX) {
            self.flush(cursor).await?;
        }
        match letter {
            Ok(letter) => {
                cursor.batch_bytes += letter.content.size;
                cursor.batch.push((offset, letter));
                Ok(())
            }
            Err(reason) => self.note_unsendable(cursor, offset, reason),
        }
    }

    async fn check_writable(&mut self, topic: &str) -> Result<(), ClientError> {
        if !self.writable.contains(topic) {
            let rights = self.queue.client.topic_rights(topic).await?;
            require(rights, Operation::Write, format!("topic {topic}"), ErrorCode::TopicAuthorizationFailed)?;
            self.writable.insert(topic.to_owned());
        }
        Ok(())
    }

    /// Writes the cursor's batch. If the topic refuses it, its halves are written in order.
    async fn flush(&mut self, cursor: &mut QueueCursor) -> Result<(), RoundBreak> {
        let batch = std::mem::take(&mut cursor.batch);
        cursor.batch_bytes = 0;
        let mut parts = vec![&batch[..]];
        while let Some(part @ [(first_offset, first), ..]) = parts.pop() {
            let contents = Vec::from_iter(part.iter().map(|(_, letter)| &letter.content));
            let outcome = match &mut self.writer {
                Some(writer) => writer.send(&first.origin.source.place, &contents).await?,
                None => Ok(()),
            };
            match outcome {
                Ok(()) => part.iter().for_each(|(offset, letter)| self.note_sent(cursor, *offset, letter)),
                Err(reason) if part.len() == 1 => self.note_unsendable(cursor, *first_offset, reason)?,
                Err(_) => parts.extend([&part[part.len() / 2..], &part[..part.len() / 2]]),
            }
        }
        Ok(())
    }

    fn note_sent(&mut self, cursor: &mut QueueCursor, offset: i64, letter: &QueuedLetter) {
        let is_old = letter.queued_ms < rt::unix_ms() - PROGRESS_RETENTION_MS;
        self.tally.add_letter(&letter.origin.source.place.0, &letter.cause);
        self.tally.from_copies += i64::from(letter.is_from_copy);
        self.tally.maybe_repeated += i64::from(is_old && !cursor.has_stored_progress);
        cursor.recent.insert(&letter.origin.source.tag, letter.origin.offset);
        cursor.next = offset + 1;
    }

    fn note_unsendable(&mut self, cursor: &mut QueueCursor, offset: i64, reason: Unsendable) -> Result<(), RoundBreak> {
        if reason == Unsendable::Undecided {
            self.tally.postponed += 1;
            cursor.next = offset;
            return Err(RoundBreak::Postponed);
        }
        self.tally.add_unsendable(UnsendableLetter { partition: cursor.place.1, offset, reason });
        match self.options.purpose {
            PassPurpose::Send { skips_unsendable: false } => Err(RoundBreak::Unsendable),
            _ => Ok(()),
        }
    }
}

/// Fails if a right is known to be missing. A refusal within a transaction would abort it.
fn require(rights: Rights, operation: Operation, resource: String, denial: ErrorCode) -> Result<(), ClientError> {
    match rights.allow(operation) {
        Some(false) => Err(ClientError::refused(resource, denial, Some(&format!("the right {operation} is missing")))),
        _ => Ok(()),
    }
}
