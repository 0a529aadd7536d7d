//! Administration of transactions: listing and describing transactional ids (KIP-664).

use std::time::Duration;

use ailurus_wire::ApiKey;
use ailurus_wire::describe_transactions::DescribeTransactionsRequest;
use ailurus_wire::list_transactions::ListTransactionsRequest;

use crate::client::incomplete;
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// A transactional id as listed by [`Client::list_transactions`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    /// The transactional id.
    pub id: String,
    /// The state of its latest transaction, such as `Ongoing` or `CompleteCommit`.
    pub state: String,
    /// The producer id.
    pub producer_id: i64,
    /// The node id of the coordinator.
    pub coordinator: i32,
}

/// A transactional id with its latest transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedTransaction {
    /// The fields that ListTransactions also returns.
    pub listed: TransactionListing,
    /// The producer's epoch.
    pub epoch: i16,
    /// The transaction timeout in milliseconds.
    pub timeout_ms: i32,
    /// The start of the transaction in milliseconds since 1970, if there is one.
    pub start_ms: Option<i64>,
    /// The partitions of the transaction that have no marker yet, sorted.
    pub partitions: Vec<TopicPartition>,
}

impl Client {
    /// Returns the transactional ids of all brokers, sorted. With `older_than`, returns only those
    /// whose latest transaction began longer ago (KIP-994).
    pub async fn list_transactions(
        &self,
        older_than: Option<Duration>,
    ) -> Result<Vec<TransactionListing>, ClientError> {
        let duration_filter = older_than.map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        let request = ListTransactionsRequest { duration_filter, ..Default::default() };
        let versions = i16::from(older_than.is_some())..=2;
        let ask = async |broker| {
            let what = format!("the transactions of broker {broker}");
            let attempt = async || {
                let response = self.call_in(Target::Node(broker), versions.clone(), &request).await?;
                check(|| what.clone(), response.error_code, None).map(|()| response)
            };
            self.retry(&what, attempt).await
        };
        let mut transactions = Vec::new();
        for (coordinator, response) in self.ask_each_broker(ask).await? {
            transactions.extend(response.transaction_states.iter().map(|found| TransactionListing {
                id: found.transactional_id.to_string(),
                state: found.transaction_state.to_string(),
                producer_id: found.producer_id,
                coordinator,
            }));
        }
        transactions.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(transactions)
    }

    /// Returns a transactional id with its latest transaction.
    pub async fn describe_transaction(&self, id: &str) -> Result<DescribedTransaction, ClientError> {
        let request = DescribeTransactionsRequest { transactional_ids: vec![id.into()] };
        let what = format!("transactional id {id}");
        self.retry(&what, async || {
            let coordinator = self.transaction_coordinator(id).await?;
            let response = self.call(Target::Node(coordinator), &request).await?;
            let found = response.transaction_states.first();
            let found = found.ok_or_else(|| incomplete(ApiKey::DescribeTransactions, &what))?;
            check(|| what.clone(), found.error_code, None)?;
            let mut partitions = Vec::new();
            for topic in &found.topics {
                partitions.extend(topic.partitions.iter().map(|number| (topic.topic.to_string(), *number)));
            }
            partitions.sort();
            let (id, state) = (id.to_owned(), found.transaction_state.to_string());
            Ok(DescribedTransaction {
                listed: TransactionListing { id, state, producer_id: found.producer_id, coordinator },
                epoch: found.producer_epoch,
                timeout_ms: found.transaction_timeout_ms,
                start_ms: Some(found.transaction_start_time_ms).filter(|start| *start >= 0),
                partitions,
            })
        })
        .await
    }
}
