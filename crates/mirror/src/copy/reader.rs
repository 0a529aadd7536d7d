//! Reads one partition outside the fetch session, from the broker that has just answered for it.
//! Another replica of the source may have compacted other records.

use std::time::Duration;

use ailurus_client::{Client, FetchBuilder, FetchPosition, Target};
use ailurus_model::Offset;
use ailurus_rt as rt;
use ailurus_wire::fetch::PartitionData;
use ailurus_wire::{Records, Str};

use super::bandwidth::BandwidthGate;
use super::batches::{self, SourceBatch};
use crate::messages::{CopyFault, FaultKind};
use crate::source;

/// Time limit of one read, including the waits for a quota or an object store of the source.
const READ_TIME_MAX: Duration = Duration::from_secs(30);
/// Time for which the source waits for records.
const READ_WAIT: Duration = Duration::from_millis(100);
/// The pause before a fetch without a result is repeated.
const REPEAT_PAUSE: Duration = Duration::from_millis(100);

/// One partition on one broker of the source.
pub(super) struct SourceReader<'a> {
    pub(super) client: &'a Client,
    /// The limit of the mirror, if it has one.
    pub(super) gate: Option<&'a BandwidthGate>,
    pub(super) topic: &'a Str,
    pub(super) index: i32,
    pub(super) leader_epoch: i32,
}

impl SourceReader<'_> {
    /// Returns at least one batch from the offset `from` on.
    pub(super) async fn batches(&self, from: Offset, bytes_max: i32) -> Result<Vec<SourceBatch>, CopyFault> {
        let answer =
            self.read(from, bytes_max, |answer| answer.records.as_ref().is_some_and(|it| !it.is_empty())).await?;
        let records = answer.records.as_ref().map(Records::to_bytes).unwrap_or_default();
        if let Some(gate) = self.gate {
            gate(records.len() as u64).await;
        }
        match batches::split(&records, from, Offset(answer.high_watermark)) {
            (batches, _) if !batches.is_empty() => Ok(batches),
            (_, fault) => Err(fault.unwrap_or_else(|| unanswered(from))),
        }
    }

    /// Returns whether the log ends at `end`, without a last record or an open transaction.
    pub(super) async fn ends_in_gap(&self, end: Offset) -> Result<bool, CopyFault> {
        let answer = self.read(end.plus(-1), 1, |_| true).await?;
        let is_empty = answer.records.as_ref().is_none_or(Records::is_empty);
        Ok(is_empty && answer.high_watermark == end.0 && answer.last_stable_offset == end.0)
    }

    async fn read(
        &self,
        from: Offset,
        partition_max_bytes: i32,
        is_result: fn(&PartitionData) -> bool,
    ) -> Result<PartitionData, CopyFault> {
        let position =
            FetchPosition { leader_epoch: self.leader_epoch, ..FetchPosition::new(self.topic, self.index, from.0) };
        let request = FetchBuilder::new([position], partition_max_bytes).build(READ_WAIT, i32::MAX);
        let attempts = async {
            loop {
                let response = self.client.call_in(Target::Any, source::FETCH_BY_NAME, &request).await;
                let response = response.map_err(|error| source::fault_of(&error))?;
                match response.responses.into_iter().flat_map(|topic| topic.partitions).next() {
                    Some(answer) if answer.error_code.is_error() => {
                        return Err(source::fault_of_code(answer.error_code));
                    }
                    Some(answer) if is_result(&answer) => return Ok(answer),
                    _ => rt::sleep(REPEAT_PAUSE).await,
                }
            }
        };
        rt::timeout(READ_TIME_MAX, attempts).await.unwrap_or_else(|_| Err(unanswered(from)))
    }
}

fn unanswered(from: Offset) -> CopyFault {
    FaultKind::Unreachable.because(format_args!("the source returns nothing from offset {from} on"))
}
