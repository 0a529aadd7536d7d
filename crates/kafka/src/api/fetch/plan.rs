//! Decides which partitions a fetch sends to their owners, and finds those that the client may
//! read.

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_cluster::shard::locality::Locality;
use ailurus_model::{PartitionId, TopicIdPartition};
use ailurus_security::acl::Operation;
use ailurus_wire::{ErrorCode, TopicId};

use super::item::FetchItem;
use super::session::{Fetchable, PartitionKey, TopicKey, WantedPartition};
use super::watcher::{SessionWatcher, WatchBasis};
use crate::api::produce::recompress::compression_of;
use crate::request::RequestContext;

/// The first version whose clients can read zstd (KIP-110).
const ZSTD_VERSION_MIN: i16 = 10;

/// The id of a topic and its number of partitions, or the error for all of its partitions.
type FoundTopic = Result<(TopicId, i32), ErrorCode>;

/// Resolves the topics of one request, and checks the client's rights on them.
pub(super) struct TopicFinder<'a> {
    request: &'a RequestContext,
    /// Set if the client claims to be a replica: whether it may. As in Kafka, it needs a right on
    /// the cluster in place of those on the topics.
    as_replica: Option<bool>,
    last: Option<(TopicKey, FoundTopic)>,
    /// In a session, the partitions of a topic do not stay together. Each right is still decided
    /// and recorded only once.
    found: Option<HashMap<TopicKey, FoundTopic>>,
}

impl<'a> TopicFinder<'a> {
    pub(super) fn new(request: &'a RequestContext, fetchable: &Fetchable, is_replica: bool) -> Self {
        let as_replica = is_replica.then(|| request.allows_cluster(Operation::ClusterAction));
        let found = (fetchable.incremental && request.is_watched()).then(HashMap::default);
        TopicFinder { request, as_replica, last: None, found }
    }

    /// Returns the partition that `key` names.
    pub(super) fn target(&mut self, (topic, number): &PartitionKey) -> Result<TopicIdPartition, ErrorCode> {
        let (topic, count) = match &self.last {
            Some((last, found)) if last == topic => *found,
            _ => self.topic(topic),
        }?;
        match (0..count).contains(number) {
            true => Ok(TopicIdPartition { topic, partition: PartitionId(*number) }),
            false => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    fn topic(&mut self, key: &TopicKey) -> FoundTopic {
        let known = self.found.as_ref().and_then(|found| found.get(key).copied());
        let topic = known.unwrap_or_else(|| self.look_up(key));
        if let (Some(found), None) = (&mut self.found, known) {
            found.insert(key.clone(), topic);
        }
        self.last = Some((key.clone(), topic));
        topic
    }

    fn look_up(&self, key: &TopicKey) -> FoundTopic {
        let (request, state) = (self.request, self.request.cluster().state());
        let (name, topic) = match key {
            _ if self.as_replica == Some(false) => return Err(ErrorCode::TopicAuthorizationFailed),
            TopicKey::Name(name) => (name.as_str(), state.topic(name)),
            TopicKey::Id(id) => {
                state.topic_by_id(*id).map(|it| (&*it.name, Some(it))).ok_or(ErrorCode::UnknownTopicId)?
            }
        };
        if self.as_replica.is_none() {
            request.check_topic(Operation::Read, name)?;
        }
        let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if request.version() < ZSTD_VERSION_MIN && stores_zstd(request.cluster(), topic) {
            return Err(ErrorCode::UnsupportedCompressionType);
        }
        Ok((topic.id, topic.partitions.len() as i32))
    }

    fn items(&mut self, wanted: impl IntoIterator<Item = WantedPartition>) -> Vec<FetchItem> {
        wanted.into_iter().map(|wanted| FetchItem { target: self.target(&wanted.key), wanted }).collect()
    }
}

/// Returns whether `error` is a denial. An unknown id counts too, since no ACL can name it.
pub(super) fn is_denial(error: ErrorCode) -> bool {
    matches!(error, ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicId)
}

/// Returns the partitions to send to their owners. These are all partitions of the fetch, unless
/// there is a watcher. Takes the partitions out of `fetchable`.
pub(super) fn plan(
    mut finder: TopicFinder<'_>,
    fetchable: &mut Fetchable,
    basis: WatchBasis,
    locality: &Locality,
) -> (Vec<FetchItem>, Option<SessionWatcher>) {
    let (request, shard) = (finder.request, finder.request.shard());
    let earlier = shard.watchers().take(fetchable.session);
    // The forgotten partitions hold the frame.
    let (named, forgotten) = (std::mem::take(&mut fetchable.partitions), std::mem::take(&mut fetchable.forgotten));
    let sessions = shard.sessions();
    let Some(session) = fetchable.incremental.then(|| sessions.get(fetchable.session)).flatten() else {
        return (finder.items(named.into_iter().map(WantedPartition::from)), None);
    };
    // A quiet partition is not visited, so no denial or closer replica would be reported for it.
    let lacks_right = request.is_watched() && session.topics().any(|key| finder.topic(key).is_err_and(is_denial));
    let may_watch = !lacks_right && !matches!(locality, Locality::Near(brokers) if !brokers.is_empty());
    let watcher = may_watch.then(|| SessionWatcher::of(fetchable, basis, earlier));
    let mut watcher = watcher.and_then(|watcher| watcher.with_memory(shard.admission().for_waits(), session));
    let wanted =
        watcher.as_mut().map_or_else(|| session.all(), |watcher| watcher.outdated(session, &named, &forgotten));
    (finder.items(wanted), watcher)
}

/// Returns whether the broker compresses the batches of a topic with zstd.
#[cold]
fn stores_zstd(cluster: &ClusterShard, topic: &Topic) -> bool {
    let compression = compression_of(topic, &cluster.topic_config(topic));
    compression.is_some_and(|compression| compression.codec == ailurus_record::Codec::Zstd)
}
