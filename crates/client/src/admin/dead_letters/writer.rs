//! Writes records together with the progress in the queue, in transactions.

use std::time::Duration;

use ailurus_record::{BatchBuilder, Codec};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::letter::LetterContent;
use super::tally::Unsendable;
use crate::admin::groups::OUTSIDER;
use crate::producer::transactional::refuses_records;
use crate::{Client, ClientError, TopicPartition, TransactionProtocol, TransactionalConfig, TransactionalProducer};

/// The time after which the coordinator aborts the transaction of a killed pass.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The only writer of a group's progress.
pub(super) struct SendBackWriter {
    /// The transactional id, which is also the id of the group that holds the progress.
    id: String,
    producer: TransactionalProducer,
    /// Whether the open transaction may or may not contain a batch.
    is_in_doubt: bool,
    has_stored_progress: bool,
}

impl SendBackWriter {
    /// Fences an earlier writer, and aborts its open transaction.
    pub(super) async fn start(client: &Client, id: String) -> Result<Self, ClientError> {
        let config =
            TransactionalConfig { id: id.clone(), timeout: TRANSACTION_TIMEOUT, version: TransactionProtocol::V1 };
        let producer = TransactionalProducer::start(client.clone(), config).await?;
        Ok(SendBackWriter { id, producer, is_in_doubt: false, has_stored_progress: false })
    }

    /// Returns whether the group's coordinator has accepted an offset from this writer.
    pub(super) fn has_stored_progress(&self) -> bool {
        self.has_stored_progress
    }

    /// Appends records as one batch. After the inner error, the transaction continues without them.
    pub(super) async fn send(
        &mut self,
        to: &TopicPartition,
        records: &[&LetterContent],
    ) -> Result<Result<(), Unsendable>, ClientError> {
        match self.send_as(Codec::None, to, records).await? {
            // The original may have fitted its topic only because it was compressed.
            Err(_) if records.len() == 1 => self.send_as(Codec::Zstd, to, records).await,
            outcome => Ok(outcome),
        }
    }

    async fn send_as(
        &mut self,
        codec: Codec,
        to: &TopicPartition,
        records: &[&LetterContent],
    ) -> Result<Result<(), Unsendable>, ClientError> {
        // With its old timestamp, retention might delete a record before the group reads it.
        let (mut batch, now) = (BatchBuilder::new().codec(codec), rt::unix_ms());
        records.iter().for_each(|record| record.push_to(&mut batch, now));
        match Box::pin(self.producer.send(to, batch)).await {
            Ok(_) => Ok(Ok(())),
            Err(error) if refuses_records(&error) => Ok(Err(Unsendable::Refused(error.to_string()))),
            Err(error) => {
                self.is_in_doubt = true;
                Err(error)
            }
        }
    }

    /// Commits the records with the offset at which the queue continues. Aborts them instead if
    /// [`SendBackWriter::send`] has failed. The last words of `text` are dropped if it is too long.
    pub(super) async fn finish(&mut self, queue: &TopicPartition, offset: i64, text: &str) -> Result<(), ClientError> {
        if self.is_in_doubt {
            return self.producer.abort().await;
        }
        let (offsets, mut text) = ([(queue.clone(), offset)].into(), text);
        while let Err(error) = self.producer.send_offsets_with_text(&self.id, &OUTSIDER, &offsets, text).await {
            if error.code() != Some(ErrorCode::OffsetMetadataTooLarge) || text.is_empty() {
                // If the abort fails too, the next pass or the timeout ends the transaction.
                let _aborted = self.producer.abort().await;
                return Err(error);
            }
            text = &text[..text.bytes().take(text.len() / 2).rposition(|byte| byte == b' ').unwrap_or(0)];
        }
        self.has_stored_progress = true;
        self.producer.commit().await
    }
}
