//! The routes of a member of a share group: it takes records, and acknowledges them.
//!
//! Invariants:
//! - An acquired offset that does not fit the response stays locked for the next take. Giving it
//!   back would count as a failed delivery.
//! - A record that cannot be read stays locked until a take has no other record. That take fails,
//!   and releases only this record.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use ailurus_client::{Isolation, OffsetAcknowledgements, ShareGroupMember, TopicPartition};
use serde::Deserialize;

use super::call::InstanceCall;
use super::share_leaders::{acknowledge, acquire};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::input::{BoundedList, LooseNumber, UrlQuery, parse_body};
use crate::proxy::read::decode::PartitionBatches;
use crate::proxy::read::fetch::{FETCH_BYTES_MAX, FETCH_TIME_MAX, fetch};
use crate::proxy::read::page::{PageOptions, page};
use crate::proxy::read::render::{PageStyle, RecordPage};
use crate::proxy::request::ProxyReply;
use crate::proxy::route::InstanceAction;

/// The number of records of a take without `max_records`.
const RECORDS_DEFAULT: usize = 10;
/// The number of records that one request takes or acknowledges.
const RECORDS_MAX: usize = 1000;
/// The time for which a take without `timeout` waits for records.
const WAIT_DEFAULT: Duration = Duration::from_secs(1);
/// The type of the acknowledgement for an offset that has no record.
const GAP: i8 = 0;

#[derive(Deserialize)]
struct AcknowledgeBody {
    records: BoundedList<PostedAcknowledgement, RECORDS_MAX>,
}

#[derive(Deserialize)]
struct PostedAcknowledgement {
    topic: String,
    partition: LooseNumber<i32>,
    offset: LooseNumber<i64>,
    #[serde(default, rename = "type")]
    kind: PostedAcknowledgeType,
}

/// The type of an acknowledgement, with its number in Kafka's protocol.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
#[repr(i8)]
enum PostedAcknowledgeType {
    #[default]
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = ShareGroupMember::RENEW,
}

/// Acquired offsets with the numbers of their deliveries, in ascending order, by partition.
type HeldOffsets = BTreeMap<TopicPartition, Vec<(RangeInclusive<i64>, i16)>>;

/// A member of a share group that an HTTP client drives.
pub(super) struct ShareWorker {
    member: ShareGroupMember,
    /// The offsets that the client has not received yet.
    held: HeldOffsets,
    /// A lasting failure between requests. The next take reports it.
    failure: Option<RestError>,
}

impl ShareWorker {
    /// Creates the member for its first take. Its id follows from its key, so that it finds its
    /// sessions again after its broker has failed.
    pub(super) fn new(take: &InstanceCall) -> Result<Self, RestError> {
        topics(UrlQuery(&take.query))?;
        let id = format!("{}/{}", take.user().principal.as_str(), take.key.name);
        Ok(ShareWorker {
            member: ShareGroupMember::new(take.key.group.clone(), id, FETCH_BYTES_MAX as i32),
            held: HeldOffsets::new(),
            failure: None,
        })
    }

    pub(super) async fn handle(
        &mut self,
        context: &ProxyContext,
        call: &InstanceCall,
        body: &[u8],
    ) -> Result<ProxyReply, RestError> {
        match call.action {
            InstanceAction::Take => self.take(context, UrlQuery(&call.query)).await,
            InstanceAction::Acknowledge => self.acknowledge(context, parse_body(body)?).await,
            _ => Err(RestError::new(40903, "this name belongs to a member of a share group")),
        }
    }

    pub(super) async fn tick(&mut self, context: &ProxyContext) {
        let failure = self.member.heartbeat(context.client()).await.err().map(RestError::from);
        self.failure = failure.filter(|error| !error.is_transient);
        let _the_next_take_tries_again =
            acknowledge(context, &mut self.member, &all_as(&self.held, ShareGroupMember::RENEW)).await;
    }

    pub(super) async fn close(self, context: &ProxyContext) -> Result<(), RestError> {
        Ok(self.member.leave(context.client(), FETCH_TIME_MAX).await?)
    }

    async fn take(&mut self, context: &ProxyContext, query: UrlQuery<'_>) -> Result<ProxyReply, RestError> {
        let (options, wait) = (PageOptions::parse(context, query, RECORDS_DEFAULT)?, query.wait(WAIT_DEFAULT)?);
        let topics = topics(query)?;
        self.held.retain(|(topic, _), _| topics.contains(topic));
        self.member.subscribe(context.client(), topics).await?;
        self.failure.take().map_or(Ok(()), Err)?;
        let mut grant = options.grant_ahead(context)?;
        let mut batches = Box::pin(self.read_held(context)).await?;
        if batches.is_empty() {
            batches = acquire(context, &mut self.member, options.records_max.min(RECORDS_MAX) as i32).await?;
            self.held =
                batches.iter().map(|it| (it.partition.clone(), it.acquired.clone().unwrap_or_default())).collect();
        }
        let mut page = match page(context, batches, options, PageStyle::Detailed, &mut grant).await {
            Ok(page) => page,
            Err(error) if error.is_transient => return Err(error),
            Err(error) => {
                let all = all_as(&std::mem::take(&mut self.held), PostedAcknowledgeType::Release as i8);
                let _their_locks_expire = acknowledge(context, &mut self.member, &all).await;
                return Err(error);
            }
        };
        let done = self.end_holding(&page);
        let _their_locks_expire = acknowledge(context, &mut self.member, &done).await;
        if let Some(first) = page.unreadable.first().filter(|_| page.is_empty()) {
            return Err(first.error.clone());
        }
        page.text.push(b'}');
        Ok(ProxyReply { wait: page.is_empty().then_some(wait), ..ProxyReply::new(200, grant.cover(page.text)) })
    }

    /// Stops holding the offsets that `page` has dealt with. Returns the acknowledgements for those
    /// that the client does not get: gaps, and unreadable records if the page has no others.
    fn end_holding(&mut self, page: &RecordPage) -> OffsetAcknowledgements {
        let mut done = OffsetAcknowledgements::new();
        for (partition, ranges) in &mut self.held {
            let Some((written, next)) = page.progress.get(partition) else { continue };
            for (range, count) in std::mem::take(ranges) {
                for offset in range.filter(|offset| written.binary_search(offset).is_err()) {
                    let is_unreadable =
                        page.unreadable.iter().any(|it| it.offsets.contains(&offset) && it.partition == *partition);
                    if offset >= *next || (is_unreadable && !page.is_empty()) {
                        ranges.push((offset..=offset, count));
                    } else {
                        let kind = if is_unreadable { PostedAcknowledgeType::Release as i8 } else { GAP };
                        done.entry(partition.clone()).or_default().insert(offset, kind);
                    }
                }
            }
        }
        self.held.retain(|_, ranges| !ranges.is_empty());
        done
    }

    /// Renews the locks of the held offsets, and reads their batches again. Returns none if the
    /// locks or the records are gone.
    async fn read_held(&mut self, context: &ProxyContext) -> Result<Vec<PartitionBatches>, RestError> {
        if self.held.is_empty()
            || acknowledge(context, &mut self.member, &all_as(&self.held, ShareGroupMember::RENEW)).await.is_err()
        {
            return Ok(Vec::new());
        }
        let first =
            self.held.iter().filter_map(|(it, ranges)| Some((it.clone(), *ranges.first()?.0.start()))).collect();
        let mut batches = fetch(context, &first, Isolation::ReadUncommitted).await?.partitions;
        batches.retain(|it| !it.batches.is_empty());
        batches.iter_mut().for_each(|it| it.acquired = self.held.get(&it.partition).cloned());
        Ok(batches)
    }

    async fn acknowledge(&mut self, context: &ProxyContext, body: AcknowledgeBody) -> Result<ProxyReply, RestError> {
        let mut types = OffsetAcknowledgements::new();
        for PostedAcknowledgement { topic, partition, offset, kind } in body.records.0 {
            types.entry((topic, partition.0)).or_default().insert(offset.0, kind as i8);
        }
        acknowledge(context, &mut self.member, &types).await.map(|()| ProxyReply::no_content())
    }
}

/// Returns an acknowledgement of the same type for each offset.
fn all_as(held: &HeldOffsets, kind: i8) -> OffsetAcknowledgements {
    let offsets = |ranges: &[(RangeInclusive<i64>, i16)]| {
        ranges.iter().flat_map(|it| it.0.clone()).map(|offset| (offset, kind)).collect()
    };
    held.iter().map(|(partition, ranges)| (partition.clone(), offsets(ranges))).collect()
}

/// Returns the topics of a take.
fn topics(query: UrlQuery<'_>) -> Result<Vec<String>, RestError> {
    if !query.all("isolation")?.is_empty() {
        return Err(RestError::new(400, "the group's setting share.isolation.level decides the isolation of a take"));
    }
    let mut topics = query.all("topic")?;
    topics.sort();
    topics.dedup();
    if topics.is_empty() { Err(RestError::new(400, "a take needs the parameter `topic`")) } else { Ok(topics) }
}
