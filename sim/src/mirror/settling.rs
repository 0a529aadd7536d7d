//! Without faults and writes, each copy becomes equal to its source, or reports that it differs.
//! The operator repairs those that differ, and the mirror's own verification must then agree.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_client::TopicPartition;
use ailurus_client::admin::mirrors::PartitionComparison;
use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::logs::ServedLog;
use super::plan::{COMPACTED, FRAGILE, PLAIN, SourceMishap};
use super::sites::{MirrorSite, action};

/// The expectations for one direction of the mirror.
pub(super) struct SettlingCheck<'a> {
    pub(super) source: &'a MirrorSite,
    pub(super) copy: &'a MirrorSite,
    /// The partitions that may differ from their source.
    pub(super) suspects: BTreeSet<TopicPartition>,
    /// The log starts that adopted partitions had before.
    pub(super) own_starts: BTreeMap<TopicPartition, i64>,
}

impl SettlingCheck<'_> {
    /// Waits until all partitions are equal. The faults and the clients must have ended.
    pub(super) async fn run(&self) -> Result<(), String> {
        let (board, partitions) = (&self.copy.board, self.copy.plan.all_partitions());
        // The partitions of a topic are repaired together, so the suspects are looked at twice.
        for partition in self.suspects.iter().chain(&partitions) {
            let what = format!("{partition:?} catches up or reports a fault");
            board.persist(&what, async || self.look(partition).await).await??;
        }
        for partition in &partitions {
            let differences = verify(self.copy, partition).await?.differences;
            if !differences.is_empty() {
                return Err(format!("violated: verify agrees: {partition:?} is equal, but has {differences:?}"));
            }
        }
        self.check_read_only().await
    }

    /// Returns an error while the partition has not settled, and an inner one for a violation.
    async fn look(&self, partition: &TopicPartition) -> Result<Result<(), String>, String> {
        let copy = ServedLog::read(&self.copy.client, partition).await?;
        let source = ServedLog::read(&self.source.client, partition).await?;
        let (fault, is_compacted) = (self.copy.fault(partition).await?, partition.0 == COMPACTED);
        let violated = |found: String| Ok(Err(format!("violated: the copy is a prefix: {partition:?} {found}")));
        if let Some(offset) = copy.first_difference(&source, is_compacted) {
            if !self.suspects.contains(partition) {
                return violated(format!("differs at offset {offset}"));
            } else if !is_compacted && copy.batches.range(offset..).any(|(_, batch)| source.has(batch)) {
                return violated(format!("was continued although it differs at offset {offset}"));
            }
            self.repair(partition, fault.is_some()).await?;
            return Err(format!("it differs at offset {offset}, and its fault is {fault:?}"));
        }
        if copy.start > source.start.max(self.own_starts.get(partition).copied().unwrap_or(0)) {
            return violated(format!("starts at {}, and its source at {}", copy.start, source.start));
        }
        if copy.start > source.start {
            // `verify` reports an adopted partition that has deleted more than its new source.
            self.repair(partition, true).await?;
            return Err(format!("it starts at {}, and its source at {}", copy.start, source.start));
        }
        let (own, other) = (copy.start..copy.end, source.start..source.end);
        match fault {
            None if own.end == other.end && own.start >= other.start => Ok(Ok(())),
            fault => Err(format!("it has {own:?} of the offsets {other:?}, and its fault is {fault:?}")),
        }
    }

    /// Applies the remedy of the manual to a partition that differs, if the cluster has noticed it.
    async fn repair(&self, partition: &TopicPartition, is_stopped: bool) -> Result<(), String> {
        let is_recreated = self.copy.place == 1 && self.copy.plan.mishap == Some(SourceMishap::RecreatesTopic);
        // The manual has two remedies for a topic that the source has created again.
        if is_stopped && partition.0 == FRAGILE && is_recreated && self.copy.plan.seed.is_multiple_of(2) {
            tracing::info!(topic = partition.0, "the operator deletes a copy");
            let deleted = self.copy.client.delete_topics(std::slice::from_ref(&partition.0)).await;
            deleted.map(drop).map_err(|error| error.to_string())
        } else if is_stopped {
            self.copy.alter_mirror(action("recopy")).await
        } else {
            Ok(())
        }
    }

    async fn check_read_only(&self) -> Result<(), String> {
        let mut builder = BatchBuilder::new();
        builder.push(rt::unix_ms(), None, Some(b"refused"), &[]);
        let batch = builder.build();
        let attempt = async || match self.copy.client.produce(PLAIN, 0, batch.clone(), Acks::All).await {
            Ok(_) => Ok(Err("violated: a copy is read-only: a batch was acknowledged".to_owned())),
            Err(error) if error.code() == Some(ErrorCode::PolicyViolation) => Ok(Ok(())),
            Err(error) => Err(error),
        };
        self.copy.board.persist("the copy refuses a batch", attempt).await?
    }
}

/// Returns what the mirror's own verification finds in a partition.
pub(super) async fn verify(copy: &MirrorSite, (topic, index): &TopicPartition) -> Result<PartitionComparison, String> {
    let attempt = async || copy.client.verify_mirror(topic, *index).await;
    copy.board.persist("a partition is verified", attempt).await
}
