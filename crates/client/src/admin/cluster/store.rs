//! Requests about the object store of an Ailurus cluster. Brokers do not advertise them.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_wire::ErrorCode;
use ailurus_wire::restore_store::{GroupOffset, RestoreStoreRequest, RestoreStoreResponse};
use ailurus_wire::verify_store::{VerifyStoreRequest, VerifyStoreResponse};

use crate::error::check;
use crate::{Client, ClientError, Target};

/// Time limit of a step of a restore, which may rewrite one object of each partition.
const RESTORE_TIME_MAX: Duration = Duration::from_secs(6 * 3600);
/// Time limit of a part of a verification, which may wait for the store several times.
const VERIFY_TIME_MAX: Duration = Duration::from_secs(300);
/// Offsets in one commit, so that it stays below the broker's limit for one write.
const COMMIT_OFFSETS_MAX: usize = 100;

impl Client {
    /// Checks a part of the object store.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn verify_store(&self, request: &VerifyStoreRequest) -> Result<VerifyStoreResponse, ClientError> {
        let (topic, partition) = (request.topic.as_deref(), request.partition_index);
        let what = || topic.map_or("the verification".to_owned(), |topic| format!("{topic} partition {partition}"));
        let (target, deadline) = (topic.map_or(Target::Any, |it| Target::Leader(it, partition)), self.deadline());
        let may_pass =
            |error: &ClientError| error.code().is_some() && error.is_retriable() && ailurus_rt::now() < deadline;
        let attempt = async || {
            let response = self.call_unadvertised(target, 0, request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
        };
        self.retry_for(VERIFY_TIME_MAX, &what(), may_pass, attempt).await
    }

    /// Performs a step of a restore.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn restore_store(&self, request: &RestoreStoreRequest) -> Result<RestoreStoreResponse, ClientError> {
        let (what, deadline) = (|| "the restore".to_owned(), self.deadline());
        let may_pass = |error: &ClientError| {
            matches!(error.code(), Some(ErrorCode::RequestTimedOut | ErrorCode::KafkaStorageError))
                && ailurus_rt::now() < deadline
        };
        let attempt = async || {
            let response = self.call_unadvertised(Target::Any, 0, request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
        };
        self.retry_for(RESTORE_TIME_MAX, &what(), may_pass, attempt).await
    }

    /// Commits those restored `offsets` of one group for whose partitions it has none.
    ///
    /// # Errors
    /// The group has members, or the user lacks the right to read it or the topics.
    pub async fn restore_offsets(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), ClientError> {
        let present = self.committed(group).await?;
        let entry =
            |it: &GroupOffset| ((it.topic.to_string(), it.partition_index), (it.offset, it.metadata.to_string()));
        let missing: Vec<_> =
            offsets.iter().map(entry).filter(|(partition, _)| !present.contains_key(partition)).collect();
        for part in missing.chunks(COMMIT_OFFSETS_MAX) {
            self.commit_with_texts(group, &BTreeMap::from_iter(part.iter().cloned())).await?;
        }
        Ok(())
    }

    /// Returns the time after which a refusal is no longer retried.
    pub(super) fn deadline(&self) -> ailurus_rt::Instant {
        ailurus_rt::now() + self.config().timeout
    }
}
