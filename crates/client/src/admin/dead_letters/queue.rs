//! Finds the dead-letter queue of a share group, and the reasons why it takes no records.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;

use super::letter::ConsumedPartition;
use crate::admin::Resource;
use crate::error::check;
use crate::{Client, ClientError, Isolation, TopicPartition, When};

/// The dead-letter queue of a share group, up to the end that it had when it was found.
pub struct GroupQueue {
    pub(super) client: Client,
    /// The id of the share group.
    pub group: String,
    /// The topic of the queue.
    pub topic: String,
    /// The id of that topic. Empty if the topic does not exist.
    pub(super) topic_id: String,
    /// The offset in each partition at which a pass ends. Empty if the topic does not exist.
    pub ends: Vec<i64>,
}

impl GroupQueue {
    /// The setting of a group that names its queue.
    pub const SETTING: &'static str = "errors.deadletterqueue.topic.name";

    /// Returns the queue that the settings of a group name, if they name one.
    pub fn find<'a>(
        client: &'a Client,
        group: &'a str,
    ) -> rt::BorrowingFuture<'a, Result<Option<GroupQueue>, ClientError>> {
        Box::pin(async move {
            let settings = client.describe_configs(&Resource::Group(group.to_owned()), false).await?;
            let named = settings.into_iter().find(|it| it.name == GroupQueue::SETTING).and_then(|it| it.value);
            let Some(topic) = named.filter(|topic| !topic.is_empty()) else { return Ok(None) };
            let (count, topic_id) = match client.topic(&topic, false).await {
                Err(error) if error.missing_topic().is_some() => (0, String::new()),
                found => found.map(|it| (it.partitions.len(), it.id.to_string()))?,
            };
            let mut queue =
                GroupQueue { client: client.clone(), group: group.to_owned(), topic, topic_id, ends: vec![0; count] };
            queue.ends = queue.offsets(When::Latest).await?;
            Ok(Some(queue))
        })
    }

    /// Returns the id of the consumer group that holds the progress, and of its transactions. It
    /// begins like the share group's id, so that ACLs for a prefix cover both.
    pub fn progress_id(&self) -> String {
        format!("{}.send-back", self.group)
    }

    /// Returns the reasons why dead letters cannot be written to the queue. Returns `None` if the
    /// brokers do not tell this client.
    pub async fn blockages(&self) -> Result<Option<Vec<String>>, ClientError> {
        let missing = self.ends.is_empty().then(|| vec![format!("topic `{}` does not exist", self.topic)]);
        if self.client.cluster_rights().await?.allow(Operation::Describe) != Some(true) {
            return Ok(missing);
        }
        let Some(health) = self.client.describe_health(None).await? else { return Ok(missing) };
        // A finding names its group only in its text, shortened and without control characters.
        let id = rt::log_excerpt(&self.group).replace(char::is_control, "\u{fffd}");
        let name = format!("the dead-letter queue of share group `{id}` ");
        let own = health.findings.iter().filter(|finding| finding.what.starts_with(&name));
        Ok(Some(own.map(|finding| finding.why.to_string()).collect()))
    }

    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        (0..self.ends.len() as i32).map(|partition| (self.topic.clone(), partition)).collect()
    }

    /// Returns an offset for each partition, in order.
    pub(super) async fn offsets(&self, when: When) -> Result<Vec<i64>, ClientError> {
        let found = self.client.list_offsets(&self.partitions(), when, Isolation::ReadCommitted).await?;
        Ok(found.values().map(|found| found.offset).collect())
    }

    /// Returns the existing partitions in which the group has offsets.
    pub(super) async fn sources(&self) -> Result<BTreeMap<TopicPartition, Rc<ConsumedPartition>>, ClientError> {
        let offsets = self.client.share_offsets(&self.group).await?;
        let names = Vec::from_iter(BTreeSet::from_iter(offsets.keys().map(|(topic, _)| topic.clone())));
        let mut sources = BTreeMap::new();
        for topic in self.client.metadata(Some(&names), false).await?.topics {
            if topic.error != ErrorCode::UnknownTopicOrPartition {
                check(|| format!("topic {}", topic.name), topic.error, None)?;
            }
            let places = topic.partitions.iter().map(|it| (topic.name.clone(), it.partition));
            for place in places.filter(|place| offsets.contains_key(place)) {
                sources.insert(place.clone(), Rc::new(ConsumedPartition::new(place, topic.id.to_string())));
            }
        }
        Ok(sources)
    }
}
