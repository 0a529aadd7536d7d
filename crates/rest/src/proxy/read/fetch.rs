//! Fetches batches from the leaders of some partitions, without waiting for records.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::{
    ClientError, FetchBuilder, FetchPosition, FetchedBatches, Isolation, Target, TopicMetadata, TopicPartition, When,
};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::PartitionData;

use super::decode::PartitionBatches;
use crate::error::RestError;
use crate::proxy::context::{ProxyContext, partition_of};

/// The size of the batches of one fetch. A first batch that is larger is still returned.
pub(in crate::proxy) const FETCH_BYTES_MAX: usize = 512 << 10;
/// Time limit for the answer of one leader.
pub(in crate::proxy) const FETCH_TIME_MAX: Duration = Duration::from_secs(5);

/// The next offset of each of some partitions.
pub(in crate::proxy) type ReadPositions = BTreeMap<TopicPartition, i64>;

/// The result of asking leaders until one has had batches.
#[derive(Default)]
pub(in crate::proxy) struct FetchRound {
    pub(in crate::proxy) partitions: Vec<PartitionBatches>,
    /// The partitions whose position is outside of their log.
    pub(in crate::proxy) out_of_range: Vec<TopicPartition>,
    failure: Option<RestError>,
}

/// Fetches from one leader after the other, until one has batches. Partitions take turns.
///
/// # Errors
/// No partition has batches, and one has failed.
pub(in crate::proxy) async fn fetch(
    context: &ProxyContext,
    positions: &ReadPositions,
    isolation: Isolation,
) -> Result<FetchRound, RestError> {
    let (leaders, failure) = by_leader(context, &mut positions.keys()).await;
    let mut round = FetchRound { failure, ..FetchRound::default() };
    for (leader, partitions) in leaders {
        let wanted = partitions.iter().map(|it| FetchPosition::new(&it.0, it.1, positions[*it]));
        let max_bytes = FETCH_BYTES_MAX as i32;
        let request = FetchBuilder::new(wanted, max_bytes).isolation(isolation).build(Duration::ZERO, max_bytes);
        let call = context.client().call_in(Target::Node(leader), FetchBuilder::VERSIONS_BY_NAME, &request);
        match in_time(leader, call).await {
            Ok(response) => {
                round.failure = refusal(format_args!("broker {leader}"), response.error_code, None).or(round.failure);
                for topic in response.responses {
                    topic.partitions.into_iter().for_each(|data| round.add(&topic.topic, data, positions, isolation));
                }
            }
            Err(error) => round.failure = Some(error),
        }
        if round.has_batches() {
            break;
        }
    }
    let Some(failure) = round.failure.take() else { return Ok(round) };
    refresh_leaders(context, &mut positions.keys()).await;
    if round.has_batches() || !round.out_of_range.is_empty() { Ok(round) } else { Err(failure) }
}

/// Groups partitions by their leaders, in an order that differs from call to call. Also returns why
/// partitions are left out, if some are.
pub(in crate::proxy) async fn by_leader<'a>(
    context: &ProxyContext,
    partitions: &mut dyn Iterator<Item = &'a TopicPartition>,
) -> (Vec<(i32, Vec<&'a TopicPartition>)>, Option<RestError>) {
    let (mut leaders, mut failure) = (BTreeMap::<i32, Vec<_>>::new(), None);
    let mut known: Option<(&str, Result<TopicMetadata, RestError>)> = None;
    for partition @ (topic, number) in partitions {
        let (_, metadata) = match known.take().filter(|(name, _)| name == topic) {
            Some(same) => known.insert(same),
            None => known.insert((topic, context.topic(topic, false).await)),
        };
        match metadata.as_ref().map_err(RestError::clone).and_then(|it| partition_of(it, *number)).map(|it| it.leader) {
            Ok(leader @ 0..) => leaders.entry(leader).or_default().push(partition),
            Ok(_) => failure = Some(RestError::unavailable(format_args!("{topic} partition {number} has no leader"))),
            Err(error) => failure = Some(error),
        }
    }
    let mut leaders = Vec::from_iter(leaders);
    leaders.iter_mut().for_each(|(_, partitions)| rotate(partitions));
    rotate(&mut leaders);
    (leaders, failure)
}

fn rotate<T>(items: &mut [T]) {
    items.rotate_left(rt::random_u64().checked_rem(items.len() as u64).unwrap_or(0) as usize);
}

/// Updates the leaders in the client's cache after a failure.
pub(in crate::proxy) async fn refresh_leaders(
    context: &ProxyContext,
    partitions: &mut dyn Iterator<Item = &TopicPartition>,
) {
    let mut topics: Vec<String> = partitions.map(|(topic, _)| topic.clone()).collect();
    topics.dedup();
    let _the_next_attempt_fails_as_well = context.client().metadata(Some(&topics), false).await;
}

/// Waits for the answer of a leader, at most for [`FETCH_TIME_MAX`].
pub(in crate::proxy) async fn in_time<T>(
    leader: i32,
    call: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, RestError> {
    let seconds = FETCH_TIME_MAX.as_secs();
    let late = |_| RestError::unavailable(format_args!("broker {leader} has not answered within {seconds} s"));
    Ok(rt::timeout(FETCH_TIME_MAX, call).await.map_err(late)??)
}

/// Returns the error for the code in a response about `what`, if it is one.
pub(in crate::proxy) fn refusal(
    what: std::fmt::Arguments<'_>,
    code: ErrorCode,
    message: Option<&str>,
) -> Option<RestError> {
    code.is_error().then(|| ClientError::refused(format!("reading from {what}"), code, message).into())
}

/// Looks up an offset in each partition. A time after the last record stands for the end.
pub(in crate::proxy) fn find_offsets<'a>(
    context: &'a ProxyContext,
    partitions: &'a [TopicPartition],
    when: When,
    isolation: Isolation,
) -> rt::BorrowingFuture<'a, Result<ReadPositions, RestError>> {
    Box::pin(async move {
        let found = context.client().list_offsets(partitions, when, isolation).await?;
        let mut positions: ReadPositions =
            found.into_iter().map(|(partition, found)| (partition, found.offset)).collect();
        let beyond: Vec<_> = positions.iter().filter(|(_, offset)| **offset < 0).map(|(it, _)| it.clone()).collect();
        if !beyond.is_empty() && when != When::Latest {
            positions.extend(find_offsets(context, &beyond, When::Latest, isolation).await?);
        }
        Ok(positions)
    })
}

impl FetchRound {
    fn has_batches(&self) -> bool {
        self.partitions.iter().any(|partition| !partition.batches.is_empty())
    }

    fn add(&mut self, topic: &str, data: PartitionData, positions: &ReadPositions, isolation: Isolation) {
        let partition = (topic.to_owned(), data.partition_index);
        let Some(&from) = positions.get(&partition) else { return };
        match refusal(format_args!("{topic} partition {}", partition.1), data.error_code, None) {
            Some(_) if data.error_code == ErrorCode::OffsetOutOfRange => self.out_of_range.push(partition),
            Some(error) => self.failure = Some(error),
            None => self.partitions.push(PartitionBatches {
                partition,
                from,
                end: isolation.end_of(&data),
                batches: FetchedBatches::of(&data),
                acquired: None,
            }),
        }
    }
}
