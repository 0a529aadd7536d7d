//! The task that writes the dead letters of one share-partition, one batch in each *round*.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_model::Offset;
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_settings::GroupConfig;

use super::fault::QueueFault;
use super::letters::{ContentOmission, FailingPartition, LetterBatch};
use super::queue::DeadLetterQueue;
use super::{calls, originals};
use crate::share::error::ShareError;
use crate::share::link::CoordinatorLink;
use crate::share::partition::SharePartition;
use crate::share::progress::HeldRecord;

/// Maximum number of dead letters in one round. Building them takes about a millisecond.
const ROUND_RECORDS_MAX: usize = 512;

/// Maximum size of a batch of a group that does not copy records, in bytes.
const BARE_BATCH_BYTES_MAX: usize = 128 << 10;

/// The bounds of [`RoundMemory`] in bytes. The lower one exceeds the default `max.message.bytes`.
const MEMORY_BYTES_MIN: u64 = 2 << 20;
const MEMORY_BYTES_MAX: u64 = 32 << 20;

/// The delay after a round that has failed. It doubles from the first value to the second.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);

/// The limit for the batches of all rounds that one shard runs at the same time.
#[derive(Clone)]
pub(crate) struct RoundMemory {
    free: Rc<Semaphore>,
    /// Repeated rounds take turns, so that those of blocked queues cannot crowd out the others.
    repeating: Rc<Semaphore>,
    bytes_max: usize,
}

impl RoundMemory {
    /// Creates the limit of this shard. A record of this size can also be decompressed here.
    pub(crate) fn of_shard() -> Self {
        let bytes = (rt::decompression_memory().largest() / 2).clamp(MEMORY_BYTES_MIN, MEMORY_BYTES_MAX);
        RoundMemory { free: Semaphore::new(bytes), repeating: Semaphore::new(1), bytes_max: bytes as usize }
    }
}

/// The work of one round. It stays the same when the round is repeated.
struct LetterRound<'a> {
    id: u64,
    /// The name of the records' topic.
    topic: Rc<str>,
    held: &'a [HeldRecord],
}

/// The writer of the dead letters of one share-partition.
pub(crate) struct LetterCopier {
    pub(crate) share: Rc<SharePartition>,
    /// A copy of the link of `share`. The copier stores nothing through it.
    pub(crate) link: CoordinatorLink,
    pub(crate) memory: RoundMemory,
}

impl LetterCopier {
    /// Runs until the share-partition has lost its leadership or its claim, and then ends it.
    pub(crate) async fn run(self) {
        let Err(error) = self.keep_copying().await;
        self.share.end(error);
    }

    async fn keep_copying(&self) -> Result<Infallible, ShareError> {
        loop {
            let held = self.share.until_held(ROUND_RECORDS_MAX).await?;
            // Most share-partitions never need the memory of this future.
            let count = Box::pin(self.repeat_round(&held)).await?;
            self.share.change(|window, _, _| window.archive(&held[..count]))?;
            rt::yield_if_needed().await;
        }
    }

    /// Repeats a round until it succeeds. Returns how many of the first `held` records are done.
    async fn repeat_round(&self, held: &[HeldRecord]) -> Result<usize, ShareError> {
        let round = LetterRound { id: rt::random_u64(), topic: self.share.topic()?, held };
        let mut delay = RETRY_DELAY_MIN;
        loop {
            let outcome = self.attempt(&*self.share.partition()?, &round).await;
            self.share.note_round(outcome.as_ref().err());
            match outcome {
                Ok(count) => return Ok(count),
                Err(_) if rt::planted!("archive a dead letter whose copy has failed") => return Ok(held.len()),
                Err(_) => rt::sleep(delay).await,
            }
            delay = (2 * delay).min(RETRY_DELAY_MAX);
            // An operator may have reset or deleted the group meanwhile.
            self.link.check().await?;
        }
    }

    async fn attempt(&self, partition: &Partition, round: &LetterRound<'_>) -> Result<usize, QueueFault> {
        // A new leader may not have heard of the queue yet, and must not take it for removed. The
        // previous leader may have held records for it before the lease of this one has ended.
        let is_current = match self.share.config().dead_letter_topic.is_empty() && !self.share.is_precaution() {
            true => self.share.cluster().catch_up().await,
            false => self.share.cluster().renew_state_lease().await,
        };
        if self.share.config().dead_letter_topic.is_empty() && !is_current {
            return Err(QueueFault::NoController);
        }
        let (config, group) = (self.share.config(), rt::log_excerpt(self.share.group_id()));
        let (topic, records) = (&*round.topic, round.held.len());
        if config.dead_letter_topic.is_empty() {
            if !self.share.is_precaution() {
                tracing::warn!(group, topic, records, "held records are dropped with their dead-letter queue");
            }
            return Ok(records);
        }
        // Dead letters about the queue's own records would fail again, without end.
        if config.dead_letter_topic == topic {
            tracing::debug!(group, topic, records, "records of a dead-letter queue stay there without a copy");
            return Ok(records);
        }
        self.write(partition, &config, round).await
    }

    /// Commits one batch of dead letters, and returns their number.
    async fn write(
        &self,
        partition: &Partition,
        config: &GroupConfig,
        round: &LetterRound<'_>,
    ) -> Result<usize, QueueFault> {
        let queue = DeadLetterQueue::find_or_create(self.share.cluster(), config).await?;
        let target = queue.partition_for(partition.id().partition);
        let (group_id, topic) = (self.share.group_id(), &*round.topic);
        let origin = FailingPartition { group_id, topic, partition: partition.id(), queue: target.topic };
        if self.share.cluster().leader(target).is_none() {
            return Err(QueueFault::Uncommitted);
        }
        let wanted = if config.dead_letter_copy_enable { self.memory.bytes_max } else { BARE_BATCH_BYTES_MAX };
        let bytes_max = wanted.min(queue.batch_bytes_max);
        let _turn = if self.share.blockage().is_some() { Some(self.memory.repeating.acquire(1).await) } else { None };
        let mut memory = self.memory.free.acquire(bytes_max as u64).await;
        let mut letters = LetterBatch::new(origin, round.held, bytes_max, rt::unix_ms());
        match config.dead_letter_copy_enable {
            true => originals::fill(&mut letters, partition).await?,
            false => letters.omit_before(Offset(i64::MAX), ContentOmission::NotWanted),
        }
        let (count, batch) = (letters.count(), letters.build());
        drop(memory.split(bytes_max.saturating_sub(batch.len()) as u64));
        calls::append(self.link.coordinators(), self.share.group_id(), target, round.id, batch).await?;
        Ok(count)
    }
}
