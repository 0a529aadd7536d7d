//! Skipping of damaged records. Only Ailurus brokers support this request, and they do not
//! advertise it.

use ailurus_wire::ErrorCode;
use ailurus_wire::skip_damage::SkipDamageRequest;

use crate::error::check;
use crate::{Client, ClientError, Target};

/// A range of records that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedDamage {
    /// The first offset that cannot be read.
    pub from: i64,
    /// The next offset that can be read.
    pub to: i64,
    /// The broker's file, the position in it, and the expected content.
    pub reason: String,
}

impl Client {
    /// Permanently removes the damaged records of a partition and returns their ranges. With
    /// `validate_only`, nothing is changed. The broker knows the damage that readers have found. It
    /// also searches the segment that holds `offset`.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if the broker does not know the request
    /// because it is not Ailurus or too old.
    pub async fn skip_damage(
        &self,
        topic: &str,
        partition: i32,
        offset: Option<i64>,
        validate_only: bool,
    ) -> Result<Vec<ReportedDamage>, ClientError> {
        let request = SkipDamageRequest {
            topic: topic.into(),
            partition_index: partition,
            offset: offset.unwrap_or(-1),
            validate_only,
        };
        let what = || format!("{topic} partition {partition}");
        // Only a change of the leader is retried. A broker that does not know the request closes
        // the connection each time, and a full disk needs an operator.
        let moved = |error: &ClientError| {
            matches!(error.code(), Some(ErrorCode::NotLeaderOrFollower | ErrorCode::LeaderNotAvailable))
        };
        let response = self
            .retry_if(&what(), moved, async || {
                let response = self.call_unadvertised(Target::Leader(topic, partition), 0, &request).await?;
                check(what, response.error_code, response.error_message.as_deref())?;
                Ok(response)
            })
            .await?;
        let damage = |damage: &ailurus_wire::skip_damage::Damage| ReportedDamage {
            from: damage.first_offset,
            to: damage.end_offset,
            reason: damage.reason.to_string(),
        };
        Ok(response.damages.iter().map(damage).collect())
    }
}
