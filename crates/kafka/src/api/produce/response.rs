//! The response to a produce request, which is filled in partition by partition.

use ailurus_partition::AppendRefusal;
use ailurus_record::RecordError;
use ailurus_record::error::RecordFault;
use ailurus_rt::Limit;
use ailurus_service::ValidationFailure;
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::{
    BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TopicProduceResponse,
};

use crate::errors;

/// The position of a partition in the request: that of its topic, and its own in the topic.
pub(crate) type RequestPosition = (usize, usize);

/// The owner's answer for one appended batch.
pub(crate) struct OwnerAppendResult {
    pub(crate) base_offset: i64,
    pub(crate) log_append_time: i64,
    pub(crate) log_start: i64,
}

pub(crate) type ItemResult = Result<OwnerAppendResult, AppendFailure>;

/// The response for a partition whose batch was not appended.
#[derive(Clone)]
pub(crate) struct AppendFailure {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<String>,
    /// Indexes of the faulty records in the batch, counted from 0. Empty if the error concerns the
    /// whole batch.
    pub(crate) records: Vec<i32>,
}

impl AppendFailure {
    pub(crate) fn of(code: ErrorCode) -> Self {
        AppendFailure { code, message: None, records: Vec::new() }
    }

    pub(crate) fn because(code: ErrorCode, message: impl Into<String>) -> Self {
        AppendFailure { code, message: Some(message.into()), records: Vec::new() }
    }
}

impl From<RecordError> for AppendFailure {
    fn from(error: RecordError) -> Self {
        let (code, reason) = errors::of_record(&error);
        match error {
            RecordError::Memory { .. } => Limit::CompressionMemory.reached(&reason),
            RecordError::Record { fault: RecordFault::TooLarge(_), .. } => Limit::RecordBytes.reached(&reason),
            _ => {}
        }
        AppendFailure { code, message: Some(reason), records: error.record_index().into_iter().collect() }
    }
}

impl From<ValidationFailure> for AppendFailure {
    fn from(failure: ValidationFailure) -> Self {
        match failure {
            ValidationFailure::Invalid(record, reason) => {
                AppendFailure { code: ErrorCode::InvalidRecord, message: Some(reason), records: vec![record] }
            }
            ValidationFailure::Unreadable(error) => error.into(),
            // All producers send a batch again after this error.
            ValidationFailure::Unavailable(reason) => AppendFailure::because(ErrorCode::NotEnoughReplicas, reason),
        }
    }
}

impl From<AppendRefusal> for AppendFailure {
    fn from(refusal: AppendRefusal) -> Self {
        let (code, message) = errors::of_append(&refusal);
        let records = match refusal {
            AppendRefusal::KeyMissing { record } => vec![record],
            _ => Vec::new(),
        };
        AppendFailure { code, message, records }
    }
}

/// Returns a response with an entry for each partition, in the order of the request.
pub(crate) fn blank(body: &ProduceRequest) -> ProduceResponse {
    let partition = |data: &PartitionProduceData| PartitionProduceResponse {
        index: data.index,
        base_offset: -1,
        ..Default::default()
    };
    let topics = body.topic_data.iter().map(|topic| TopicProduceResponse {
        // The name is copied, because a slice would keep the frame in memory. The frame is released
        // when the batches are appended, long before they are flushed.
        name: topic.name.detached(),
        topic_id: topic.topic_id,
        partition_responses: topic.partition_data.iter().map(partition).collect(),
    });
    ProduceResponse { responses: topics.collect(), ..Default::default() }
}

pub(crate) fn fill(response: &mut ProduceResponse, results: impl IntoIterator<Item = (RequestPosition, ItemResult)>) {
    for ((topic, partition), result) in results {
        let answer = &mut response.responses[topic].partition_responses[partition];
        match result {
            Ok(outcome) => {
                answer.base_offset = outcome.base_offset;
                answer.log_append_time_ms = outcome.log_append_time;
                answer.log_start_offset = outcome.log_start;
            }
            Err(failure) => {
                answer.error_code = failure.code;
                answer.record_errors = failure.records.into_iter().map(record_error).collect();
                answer.error_message = failure.message.map(Into::into);
            }
        }
    }
}

fn record_error(batch_index: i32) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage { batch_index, ..Default::default() }
}

pub(crate) fn errors(response: &ProduceResponse) -> impl Iterator<Item = ErrorCode> + '_ {
    response.responses.iter().flat_map(|topic| &topic.partition_responses).map(|partition| partition.error_code)
}
