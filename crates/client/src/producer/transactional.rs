//! The transactional producer (KIP-98, KIP-447, KIP-890). It sends one request at a time.
//!
//! A transaction begins with its first batch or offsets, and ends with
//! [`TransactionalProducer::commit`] or [`TransactionalProducer::abort`]. After any error, the
//! caller must not commit: it aborts, bumps the epoch, or drops the producer. The exception is a
//! batch that is refused for its records, which leaves the transaction as it was.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_record::header::sequence_plus;
use ailurus_wire::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ailurus_wire::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::produce::ProduceRequest;
use ailurus_wire::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ailurus_wire::{ErrorCode, Request};

use crate::admin::groups::Committer;
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::producer::produce_request;
use crate::{Client, ClientError, Target};

/// The version of the transaction protocol, as Kafka's feature `transaction.version` counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionProtocol {
    /// The producer adds partitions to a transaction, and keeps its epoch between transactions.
    V1,
    /// Brokers add the partitions, and each transaction has an epoch of its own (KIP-890).
    V2,
}

impl TransactionProtocol {
    /// Returns the versions of an API that belong to this protocol. Version 2 uses `first_of_v2`.
    fn versions(self, oldest: i16, first_of_v2: i16) -> RangeInclusive<i16> {
        match self {
            TransactionProtocol::V1 => oldest..=first_of_v2 - 1,
            TransactionProtocol::V2 => first_of_v2..=first_of_v2,
        }
    }
}

/// Configuration of a transactional producer.
#[derive(Clone, Debug)]
pub struct TransactionalConfig {
    /// The transactional id.
    pub id: String,
    /// The time after which the coordinator aborts an open transaction.
    pub timeout: Duration,
    /// The version of the protocol.
    pub version: TransactionProtocol,
}

/// A producer that owns a transactional id until a later producer fences it.
pub struct TransactionalProducer {
    client: Client,
    config: TransactionalConfig,
    producer_id: i64,
    epoch: i16,
    /// The next sequence number of each partition in this epoch.
    sequences: BTreeMap<TopicPartition, i32>,
    /// The partitions that this producer has added to the open transaction.
    added: BTreeSet<TopicPartition>,
}

impl TransactionalProducer {
    /// Takes over a transactional id. The coordinator fences earlier producers of this id and ends
    /// their transaction first.
    pub async fn start(client: Client, config: TransactionalConfig) -> Result<TransactionalProducer, ClientError> {
        let (sequences, added) = Default::default();
        let mut producer = TransactionalProducer { client, config, producer_id: -1, epoch: -1, sequences, added };
        producer.bump_epoch().await?;
        Ok(producer)
    }

    /// Continues with a new epoch, unless another producer has taken over (KIP-360). The
    /// coordinator aborts the open transaction.
    pub async fn bump_epoch(&mut self) -> Result<(), ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: Some((&self.config.id).into()),
            transaction_timeout_ms: i32::try_from(self.config.timeout.as_millis()).unwrap_or(i32::MAX),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
        };
        let response = self.ask(self.coordinator(), 3..=5, &request, |response| response.error_code).await?;
        self.begin_epoch(response.producer_id, response.producer_epoch);
        Ok(())
    }

    /// Appends a batch to a partition, and returns the offset of its first record. The offset is
    /// `None` if the broker reports the batch as a duplicate.
    pub async fn send(&mut self, to: &TopicPartition, batch: BatchBuilder) -> Result<Option<i64>, ClientError> {
        if self.config.version == TransactionProtocol::V1 && !self.added.contains(to) {
            self.add_partition(to).await?;
        }
        // A batch that fails may still be stored, so only a refusal frees its sequence numbers.
        let next = self.sequences.entry(to.clone()).or_default();
        let sequence = std::mem::replace(next, sequence_plus(*next, batch.len() as i32));
        let batch = batch.producer(self.producer_id, self.epoch, sequence).transactional().build();
        let request = ProduceRequest {
            transactional_id: Some((&self.config.id).into()),
            ..produce_request(&to.0, to.1, batch, Acks::All, self.client.config().timeout_ms())
        };
        let outcome = self.client.send_produce(&to.0, to.1, self.config.version.versions(3, 12), &request).await;
        if outcome.as_ref().is_err_and(refuses_records) {
            self.sequences.insert(to.clone(), sequence);
        }
        outcome
    }

    /// Makes committed offsets of a group a part of the transaction. The group's coordinator
    /// refuses them if `committer` is no longer a member.
    pub async fn send_offsets(
        &mut self,
        group: &str,
        committer: &Committer<'_>,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        self.send_offsets_with_text(group, committer, offsets, "").await
    }

    /// Like [`TransactionalProducer::send_offsets`], with a text beside the offsets.
    pub(crate) async fn send_offsets_with_text(
        &mut self,
        group: &str,
        committer: &Committer<'_>,
        offsets: &BTreeMap<TopicPartition, i64>,
        text: &str,
    ) -> Result<(), ClientError> {
        if self.config.version == TransactionProtocol::V1 {
            self.add_group(group).await?;
        }
        let request = TxnOffsetCommitRequest {
            transactional_id: (&self.config.id).into(),
            group_id: group.into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            generation_id: committer.generation,
            member_id: committer.member_id.into(),
            group_instance_id: committer.instance_id.map(Into::into),
            topics: offset_topics(offsets, text),
        };
        let answer = self.ask(Target::Coordinator(group), self.config.version.versions(3, 5), &request, |response| {
            first_error(response.topics.iter().flat_map(|topic| &topic.partitions).map(|answer| answer.error_code))
        });
        answer.await.map(drop)
    }

    /// Commits the transaction. After an error, the transaction may be committed or not.
    pub async fn commit(&mut self) -> Result<(), ClientError> {
        self.end(true).await
    }

    /// Aborts the transaction.
    pub async fn abort(&mut self) -> Result<(), ClientError> {
        self.end(false).await
    }

    async fn end(&mut self, committed: bool) -> Result<(), ClientError> {
        let request = EndTxnRequest {
            transactional_id: (&self.config.id).into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            committed,
        };
        let versions = self.config.version.versions(0, 5);
        let response = self.ask(self.coordinator(), versions, &request, |response| response.error_code).await?;
        match self.config.version {
            TransactionProtocol::V1 => self.added.clear(),
            TransactionProtocol::V2 => self.begin_epoch(response.producer_id, response.producer_epoch),
        }
        Ok(())
    }

    fn begin_epoch(&mut self, producer_id: i64, epoch: i16) {
        (self.producer_id, self.epoch) = (producer_id, epoch);
        self.sequences.clear();
        self.added.clear();
    }

    async fn add_partition(&mut self, partition: &TopicPartition) -> Result<(), ClientError> {
        let topic = AddPartitionsToTxnTopic { name: (&partition.0).into(), partitions: vec![partition.1] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: (&self.config.id).into(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        // Later versions are for brokers.
        let answer = self.ask(self.coordinator(), 0..=3, &request, |response| {
            let answers = response.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
            first_error(answers.map(|answer| answer.partition_error_code))
        });
        answer.await?;
        self.added.insert(partition.clone());
        Ok(())
    }

    async fn add_group(&self, group: &str) -> Result<(), ClientError> {
        let request = AddOffsetsToTxnRequest {
            transactional_id: (&self.config.id).into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            group_id: group.into(),
        };
        self.ask(self.coordinator(), 0..=4, &request, |response| response.error_code).await.map(drop)
    }

    fn coordinator(&self) -> Target<'_> {
        Target::TransactionCoordinator(&self.config.id)
    }

    /// Sends a request, with retries. `error` returns the error code of a response.
    async fn ask<R: Request>(
        &self,
        target: Target<'_>,
        versions: RangeInclusive<i16>,
        request: &R,
        error: impl Fn(&R::Response) -> ErrorCode,
    ) -> Result<R::Response, ClientError> {
        let what = format!("{} of transactional id {}", R::API, self.config.id);
        let attempts = self.client.retry(&what, async || {
            let response = self.client.call_in(target, versions.clone(), request).await?;
            check(|| what.clone(), error(&response), None)?;
            Ok(response)
        });
        attempts.await
    }
}

/// Returns whether a batch was refused for its records, so that none of them is stored.
pub(crate) fn refuses_records(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidRecord))
}

fn first_error(mut codes: impl Iterator<Item = ErrorCode>) -> ErrorCode {
    codes.find(|code| !code.is_none()).unwrap_or(ErrorCode::None)
}

fn offset_topics(offsets: &BTreeMap<TopicPartition, i64>, text: &str) -> Vec<TxnOffsetCommitRequestTopic> {
    let mut topics: BTreeMap<&str, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
    for ((topic, partition), offset) in offsets {
        topics.entry(topic).or_default().push(TxnOffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: *offset,
            committed_metadata: Some(text.into()),
            ..Default::default()
        });
    }
    topics
        .into_iter()
        .map(|(name, partitions)| TxnOffsetCommitRequestTopic { name: name.into(), partitions, ..Default::default() })
        .collect()
}
