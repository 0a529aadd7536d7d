//! A consumer instance of Confluent's v2 API.

use std::collections::BTreeMap;

use ailurus_client::{TopicPartition, When};
use ailurus_rt as rt;
use serde::Deserialize;
use serde_json::{Value, json};

use super::call::InstanceCall;
use super::membership::{ConsumerMembership, TopicSelection, commit};
use super::options::ConsumerOptions;
use super::positions::ConsumerPositions;
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::input::{BoundedList, JsonTime, LooseNumber, UrlQuery, parse_body};
use crate::proxy::read::fetch::{fetch, find_offsets};
use crate::proxy::read::page::{PageOptions, page};
use crate::proxy::read::render::PageStyle;
use crate::proxy::request::ProxyReply;
use crate::proxy::route::InstanceAction;

/// The number of topics or partitions in a list of a request.
const ITEMS_MAX: usize = 1000;
/// The heartbeats in a row with which a member follows changes of its assignment.
const HEARTBEATS_MAX: usize = 3;

/// The body of any request to a consumer instance. Each route reads its own fields.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct ConsumerBody {
    topics: Option<BoundedList<String, ITEMS_MAX>>,
    topic_pattern: Option<String>,
    partitions: Option<BoundedList<NamedPosition, ITEMS_MAX>>,
    offsets: Option<BoundedList<NamedPosition, ITEMS_MAX>>,
    timestamps: Option<BoundedList<NamedPosition, ITEMS_MAX>>,
}

#[derive(Deserialize)]
struct NamedPosition {
    topic: String,
    partition: LooseNumber<i32>,
    offset: Option<LooseNumber<i64>>,
    timestamp: Option<JsonTime>,
    metadata: Option<String>,
}

/// A consumer that reads the partitions which its group or its client has assigned.
pub(super) struct RestConsumer {
    group: String,
    options: ConsumerOptions,
    /// Set while the consumer has a subscription.
    member: Option<ConsumerMembership>,
    positions: ConsumerPositions,
    /// A lasting failure between requests. The next request for records reports it.
    failure: Option<RestError>,
}

impl RestConsumer {
    pub(super) fn new(group: String, options: ConsumerOptions) -> Self {
        RestConsumer { group, options, member: None, positions: ConsumerPositions::default(), failure: None }
    }

    pub(super) async fn handle(
        &mut self,
        context: &ProxyContext,
        call: &InstanceCall,
        body: &[u8],
    ) -> Result<ProxyReply, RestError> {
        let body = if body.is_empty() { None } else { parse_body::<Option<ConsumerBody>>(body)? }.unwrap_or_default();
        match call.action {
            InstanceAction::Poll => return self.poll(context, call).await,
            InstanceAction::ShowSubscription => return Ok(self.show_subscription()),
            InstanceAction::ShowAssignment => return Ok(self.show_assignment()),
            InstanceAction::ShowCommitted => return self.show_committed(context, body.partitions()?).await,
            InstanceAction::Commit => return self.commit(context, body).await,
            InstanceAction::Subscribe => self.subscribe(context, body).await?,
            InstanceAction::Unsubscribe => self.release(context, true).await?,
            InstanceAction::Assign => self.assign(context, body.partitions()?).await?,
            InstanceAction::Seek => self.seek(context, body).await?,
            InstanceAction::SeekToBeginning => self.seek_to(context, body.partitions()?, When::Earliest).await?,
            InstanceAction::SeekToEnd => self.seek_to(context, body.partitions()?, When::Latest).await?,
            _ => return Err(RestError::new(40903, "this name belongs to a consumer instance")),
        }
        // The request may have removed the cause. If not, the next tick finds it again.
        self.failure = None;
        Ok(ProxyReply::no_content())
    }

    /// Sends a heartbeat and commits automatically, between requests.
    pub(super) async fn tick(&mut self, context: &ProxyContext) {
        self.failure = self.reconcile(context).await.err().filter(|error| !error.is_transient);
    }

    /// Gives up all partitions and the subscription. With `is_confirmed`, the client has received
    /// its last records.
    pub(super) async fn release(&mut self, context: &ProxyContext, is_confirmed: bool) -> Result<(), RestError> {
        if is_confirmed {
            self.positions.confirm();
        }
        let committed = self.commit_confirmed(context).await;
        (self.positions, self.failure) = (ConsumerPositions::default(), None);
        if let Some(member) = self.member.take() {
            member.leave(context, &self.group).await?;
        }
        committed
    }

    /// Commits automatically, follows the group's assignment, and finds the first offsets of new
    /// partitions.
    fn reconcile<'a>(&'a mut self, context: &'a ProxyContext) -> rt::BorrowingFuture<'a, Result<(), RestError>> {
        Box::pin(async move {
            let mut committed = Ok(());
            for _ in 0..HEARTBEATS_MAX {
                if let Some(member) = &mut self.member
                    && !member.heartbeat(context, &self.group).await?
                {
                    self.positions = ConsumerPositions::default();
                    continue;
                }
                // A commit that fails must not keep revoked partitions from other members.
                committed = self.commit_confirmed(context).await;
                let Some((partitions, has_changed)) = self.member.as_mut().map(|it| it.accept(context)) else { break };
                self.positions.assign(partitions);
                if !has_changed {
                    break;
                }
            }
            self.find_positions(context).await.and(committed)
        })
    }

    async fn commit_confirmed(&mut self, context: &ProxyContext) -> Result<(), RestError> {
        self.positions.follow_topics(context);
        let due = self.positions.uncommitted().into_iter().filter(|_| self.options.commits_automatically);
        self.store(context, due.map(|(partition, offset)| (partition, (offset, String::new()))).collect()).await
    }

    async fn store(
        &mut self,
        context: &ProxyContext,
        offsets: BTreeMap<TopicPartition, (i64, String)>,
    ) -> Result<(), RestError> {
        commit(context, &self.group, self.member.as_ref(), &offsets).await?;
        offsets.keys().for_each(|partition| self.positions.on_committed(partition));
        Ok(())
    }

    fn find_positions<'a>(&'a mut self, context: &'a ProxyContext) -> rt::BorrowingFuture<'a, Result<(), RestError>> {
        Box::pin(async move {
            self.positions.follow_topics(context);
            let unknown = self.positions.unknown();
            if unknown.is_empty() {
                return Ok(());
            }
            let committed = context.client().stable_offsets(&self.group, &unknown).await?;
            self.positions.seek(committed.into_iter().map(|(partition, found)| (partition, found.offset)).collect());
            self.reset(context, self.positions.unknown()).await
        })
    }

    /// Moves partitions without a valid offset to the place that `auto.offset.reset` names.
    async fn reset(&mut self, context: &ProxyContext, partitions: Vec<TopicPartition>) -> Result<(), RestError> {
        let Some((topic, number)) = partitions.first() else { return Ok(()) };
        let refusal = format_args!("{topic} partition {number} has no valid offset, and auto.offset.reset is none");
        let when = self.options.reset.ok_or_else(|| RestError::new(40903, refusal))?;
        self.positions.seek(find_offsets(context, &partitions, when, self.options.isolation).await?);
        Ok(())
    }

    async fn poll(&mut self, context: &ProxyContext, call: &InstanceCall) -> Result<ProxyReply, RestError> {
        let (query, format) = (UrlQuery(&call.query), self.options.format);
        if call.format.as_deref().is_some_and(|accepted| accepted != format.name()) {
            return Err(RestError::new(40601, format_args!("this instance has the format {}", format.name())));
        }
        let options = PageOptions { formats: [format; 2], ..PageOptions::parse(context, query, usize::MAX)? };
        let wait = query.wait(self.options.wait)?;
        self.positions.confirm();
        self.failure.take().map_or(Ok(()), Err)?;
        self.find_positions(context).await?;
        let round = fetch(context, &self.positions.known(), self.options.isolation).await?;
        let mut grant = options.grant(context, &round.partitions)?;
        self.reset(context, round.out_of_range).await?;
        let page = page(context, round.partitions, options, PageStyle::Confluent, &mut grant).await?;
        self.positions.seek(page.progress.iter().map(|(partition, (_, next))| (partition.clone(), *next)).collect());
        Ok(ProxyReply { wait: page.is_empty().then_some(wait), ..ProxyReply::new(200, grant.cover(page.text)) })
    }

    async fn subscribe(&mut self, context: &ProxyContext, body: ConsumerBody) -> Result<(), RestError> {
        let is_assigned = self.member.is_none() && self.positions.partitions().next().is_some();
        let topics = match (body.topics, body.topic_pattern) {
            (None, None) => return Err(missing("`topics` or `topic_pattern`")),
            (Some(names), None) if names.0.is_empty() => return self.release(context, true).await,
            (Some(names), None) if !is_assigned => TopicSelection::Names(names.0),
            (None, Some(pattern)) if !is_assigned => TopicSelection::Pattern(pattern),
            _ => return Err(exclusive()),
        };
        if let Some(member) = &mut self.member {
            // The partitions that stay keep their positions.
            let before = std::mem::replace(&mut member.topics, topics);
            self.positions.confirm();
            let outcome = self.reconcile(context).await;
            if let (Err(_), Some(member)) = (&outcome, &mut self.member) {
                member.topics = before;
            }
            return outcome;
        }
        self.member = Some(ConsumerMembership::new(topics));
        let outcome = self.reconcile(context).await;
        // A member with partitions has joined, and the next request for records reports the rest.
        if outcome.is_err() && self.positions.partitions().next().is_none() {
            let _the_first_failure_counts = self.release(context, false).await;
            return outcome;
        }
        Ok(())
    }

    async fn assign(&mut self, context: &ProxyContext, partitions: Vec<TopicPartition>) -> Result<(), RestError> {
        if self.member.is_some() {
            return Err(exclusive());
        }
        for (topic, partition) in &partitions {
            context.check_partition(topic, *partition).await?;
        }
        self.positions.confirm();
        self.commit_confirmed(context).await?;
        self.positions.assign(partitions);
        // The client may still seek, and the next request for records tries again.
        let _reported_later = self.find_positions(context).await;
        Ok(())
    }

    async fn commit(&mut self, context: &ProxyContext, body: ConsumerBody) -> Result<ProxyReply, RestError> {
        if body.offsets.is_none() && (body.partitions.is_some() || body.timestamps.is_some()) {
            return Err(missing("`offsets`, or must be empty"));
        }
        self.positions.follow_topics(context);
        let mut offsets = BTreeMap::new();
        for named in body.offsets.iter().flat_map(|list| &list.0) {
            context.check_partition(&named.topic, named.partition.0).await?;
            // Confluent's API names the last record that was processed, and Kafka the next one.
            let next = named.offset.and_then(|offset| offset.0.checked_add(1)).filter(|next| *next >= 0);
            let next = next.ok_or_else(|| missing("a valid `offset` for each partition"))?;
            offsets.insert(named.partition(), (next, named.metadata.clone().unwrap_or_default()));
        }
        if body.offsets.is_none() {
            offsets
                .extend(self.positions.known().into_iter().map(|(partition, next)| (partition, (next, String::new()))));
        }
        self.store(context, offsets).await.map(|()| ProxyReply::json(&json!([])))
    }

    async fn seek(&mut self, context: &ProxyContext, body: ConsumerBody) -> Result<(), RestError> {
        if body.offsets.is_none() && body.timestamps.is_none() {
            return Err(missing("`offsets` or `timestamps`"));
        }
        let mut offsets = BTreeMap::new();
        for named in body.offsets.iter().chain(&body.timestamps).flat_map(|list| &list.0) {
            let partition = named.partition();
            self.positions.check_assigned(&partition)?;
            match (named.offset, named.timestamp) {
                (Some(LooseNumber(offset @ 0..)), None) => _ = offsets.insert(partition, offset),
                (None, Some(JsonTime(time))) => {
                    offsets
                        .extend(find_offsets(context, &[partition], When::Time(time), self.options.isolation).await?);
                }
                _ => return Err(missing("a valid `offset` or `timestamp` for each partition")),
            }
        }
        self.positions.seek(offsets);
        Ok(())
    }

    /// Moves these partitions, or all if none is named.
    async fn seek_to(
        &mut self,
        context: &ProxyContext,
        mut partitions: Vec<TopicPartition>,
        when: When,
    ) -> Result<(), RestError> {
        partitions.iter().try_for_each(|partition| self.positions.check_assigned(partition))?;
        if partitions.is_empty() {
            partitions.extend(self.positions.partitions().cloned());
        }
        self.positions.seek(find_offsets(context, &partitions, when, self.options.isolation).await?);
        Ok(())
    }

    fn show_subscription(&self) -> ProxyReply {
        let mut topics: Vec<&String> = match self.member.as_ref().map(|member| &member.topics) {
            Some(TopicSelection::Names(names)) => names.iter().collect(),
            Some(TopicSelection::Pattern(_)) => self.positions.partitions().map(|(topic, _)| topic).collect(),
            None => Vec::new(),
        };
        topics.dedup();
        ProxyReply::json(&json!({ "topics": topics }))
    }

    fn show_assignment(&self) -> ProxyReply {
        let partitions =
            self.positions.partitions().map(|(topic, number)| json!({ "topic": topic, "partition": number }));
        ProxyReply::json(&json!({ "partitions": Value::from_iter(partitions) }))
    }

    async fn show_committed(
        &self,
        context: &ProxyContext,
        partitions: Vec<TopicPartition>,
    ) -> Result<ProxyReply, RestError> {
        let committed = context.client().stable_offsets(&self.group, &partitions).await?;
        let offsets = committed.iter().map(|((topic, number), found)| {
            json!({ "topic": topic, "partition": number, "offset": found.offset, "metadata": found.metadata })
        });
        let text = json!({ "offsets": Value::from_iter(offsets) }).to_string().into_bytes();
        Ok(ProxyReply::new(200, context.shared.responses.try_take(text.len())?.cover(text)))
    }
}

impl ConsumerBody {
    /// Returns the list `partitions`, in order and without repetitions.
    fn partitions(&self) -> Result<Vec<TopicPartition>, RestError> {
        let named = self.partitions.as_ref().ok_or_else(|| missing("`partitions`"))?;
        let partitions: BTreeMap<_, _> = named.0.iter().map(|named| (named.partition(), ())).collect();
        Ok(partitions.into_keys().collect())
    }
}

impl NamedPosition {
    fn partition(&self) -> TopicPartition {
        (self.topic.clone(), self.partition.0)
    }
}

fn missing(what: &str) -> RestError {
    RestError::new(422, format_args!("the body needs {what}"))
}

fn exclusive() -> RestError {
    RestError::new(40903, "an instance has either topics, or a pattern, or assigned partitions")
}
