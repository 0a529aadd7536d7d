//! Consumers of the copy, which check it while the faults occur.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientError, TopicPartition};
use ailurus_rt::{self as rt, Instant, TaskClass};

use super::logs::{self, RecordsByOffset, ServedBatch};
use super::plan::{COMPACTED, FRAGILE, TRANSACTIONAL, TRIMMED};
use super::sites::{MirrorSite, up_to};

/// The time for which a leader that was cut off may still answer with an old end.
const DEPOSED_MAX: Duration = Duration::from_secs(3);

/// The records that consumers have got from each partition of the copy.
type SeenRecords = Rc<RefCell<BTreeMap<TopicPartition, RecordsByOffset>>>;

/// One consumer for each partition whose source keeps its history.
pub(super) struct CopyWatchers {
    seen: SeenRecords,
    tasks: Vec<rt::Task<()>>,
}

struct CopyWatcher {
    target: Rc<MirrorSite>,
    client: Client,
    partition: TopicPartition,
    seen: SeenRecords,
    next: i64,
    /// A committed offset that no end has reached yet, and the time at which it was noticed.
    excess: Option<(i64, Instant)>,
}

impl CopyWatchers {
    pub(super) fn start(target: &Rc<MirrorSite>) -> CopyWatchers {
        let seen = SeenRecords::default();
        let watch = |partition| {
            let (target, client, seen) = (target.clone(), target.context.client(), seen.clone());
            rt::spawn(TaskClass::Admin, CopyWatcher { target, client, partition, seen, next: 0, excess: None }.run())
        };
        let tasks = target.plan.all_partitions().into_iter().filter(|(topic, _)| topic != FRAGILE).map(watch).collect();
        CopyWatchers { seen, tasks }
    }

    /// Ends the consumers.
    pub(super) fn stop(&mut self) {
        self.tasks.clear();
    }

    /// Checks that the source has acknowledged each record that was seen, at the same offset. Its
    /// clients must have stopped.
    pub(super) fn check(&self, source: &MirrorSite) -> Result<(), String> {
        let acknowledged = source.acknowledged.borrow();
        for (partition, seen) in self.seen.borrow().iter() {
            // A transactional producer does not repeat a batch that has failed.
            let is_right = |offset, record| {
                acknowledged[partition].get(offset).map_or(partition.0 == TRANSACTIONAL, |known| known == record)
            };
            if let Some((offset, _)) = seen.iter().find(|(offset, record)| !is_right(*offset, *record)) {
                return Err(format!("violated: the copy is a prefix: {partition:?} had a wrong record at {offset}"));
            }
        }
        Ok(())
    }
}

impl CopyWatcher {
    async fn run(mut self) {
        loop {
            rt::sleep(up_to(1000)).await;
            if let Err(error) = self.look().await {
                tracing::debug!(%error, "the copy cannot be read");
            }
        }
    }

    async fn look(&mut self) -> Result<(), ClientError> {
        let committed = self.target.group_offsets().await?.get(&self.partition).copied().unwrap_or(0);
        let asked_at = rt::now();
        let Some(answer) = logs::fetch(&self.client, &self.partition, self.next).await? else {
            self.next = self.next.max(logs::start_of(&self.client, &self.partition).await?);
            return Ok(());
        };
        self.check_end(committed, answer.high_watermark, asked_at);
        ServedBatch::all_of(&answer).iter().for_each(|batch| self.take(batch));
        Ok(())
    }

    fn check_end(&mut self, committed: i64, end: i64, asked_at: Instant) {
        let earlier = self.excess.filter(|(offset, _)| *offset > end);
        self.excess = earlier.or((committed > end).then(|| (committed, rt::now())));
        let is_alone = self.target.plan.brokers[1] == 1;
        if let Some((offset, _)) = self.excess.filter(|(_, since)| is_alone || asked_at >= *since + DEPOSED_MAX) {
            let found = format!("{:?} ends at {end}, and the group is at {offset}", self.partition);
            self.target.board.report(format!("violated: copied offsets never exceed the end: {found}"));
        }
    }

    fn take(&mut self, batch: &ServedBatch) {
        let (partition, next, base) = (&self.partition, self.next, batch.header.base_offset);
        if base != next && ![COMPACTED, TRIMMED].contains(&&*partition.0) {
            let found = format!("{partition:?} continues at {base} instead of {next}");
            self.target.board.report(format!("violated: the copy is a prefix: {found}"));
        }
        if !batch.header.is_control() {
            self.seen.borrow_mut().entry(partition.clone()).or_default().extend(batch.records());
        }
        self.next = batch.header.next_offset().0;
    }
}
