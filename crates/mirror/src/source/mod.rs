//! The source of a mirror: a client of that cluster, and the meaning of its errors.

pub(crate) mod credentials;
pub(crate) mod supplies;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use ailurus_client::admin::Resource;
use ailurus_client::{BrokerMetadata, Client, ClientConfig, ClientError, Isolation, Metadata, TopicPartition, When};
use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_cluster::metadata::mirrors::SourceAccess;
use ailurus_model::Offset;
use ailurus_security::login::BearerSource;
use ailurus_security::sasl::Mechanism;
use ailurus_settings::BrokerConfig;
use ailurus_wire::ErrorCode;

use crate::copy::batches::OFFSET_MAX;
use crate::messages::{CopyFault, FaultKind};
use supplies::SourceSupplies;

/// The client id of all requests to a source, for its quotas and logs.
const CLIENT_ID: &str = "ailurus-mirror";
/// Time limit of one operation on the source, including its retries.
const OPERATION_TIME_MAX: Duration = Duration::from_secs(8);
/// Time limit of one attempt to connect. An operation can try several brokers.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
/// Size of the largest batch in bytes that fits a message between brokers.
const BATCH_BYTES_MAX: u64 = 100 << 20;
/// A batch may have `memory.bytes` divided by this number.
const BATCH_PART: u64 = 8;
/// A batch may have a shard's part of `memory.bytes` divided by this number. The response and the
/// copy in the log then use half of that part.
const SHARD_BATCH_PART: u64 = 4;

/// The versions of Fetch that have sessions, and identify topics by name.
pub(crate) const FETCH_BY_NAME: RangeInclusive<i16> = 7..=12;
/// The settings with which Kafka and Redpanda read records from an object store.
const TIERING_SETTINGS: [&str; 2] = ["remote.storage.enable", "redpanda.remote.read"];

const FIXED_TOKEN_NOTE: &str = "the token is fixed, and the copy stops when it expires; for a token file, reach \
                                format level 3, set mirror.token.allowed.urls, and give the credentials again";
const IAM_NOTE: &str = "the rights in IAM policies are not copied; create users and ACLs here for the clients of IAM";

/// The settings of a topic of the source that explain missing records.
#[derive(Clone, Copy)]
pub(crate) struct SourceTopicTraits {
    /// Whether the source is known to compact the topic.
    pub(crate) is_compacted: bool,
    /// Whether the source may return nothing because it waits for an object store.
    pub(crate) may_be_tiered: bool,
}

/// A client of the source.
#[derive(Clone)]
pub(crate) struct SourceCluster {
    client: Client,
    /// Empty while the mirror is being created.
    cluster_id: String,
}

impl SourceCluster {
    /// Creates the client. It connects at its first request.
    pub(crate) async fn new(
        access: &SourceAccess,
        settings: &BrokerConfig,
        supplies: &SourceSupplies,
    ) -> Result<SourceCluster, CopyFault> {
        let security = credentials::open(&access.credentials, settings, supplies).await;
        let config = ClientConfig {
            bootstrap: access.addresses.clone(),
            client_id: CLIENT_ID.to_owned(),
            timeout: OPERATION_TIME_MAX,
            connect_timeout: CONNECT_TIME_MAX,
            security: security.map_err(|why| FaultKind::Denied.because(why))?,
            probes_for_sasl: true,
            ..ClientConfig::default()
        };
        Ok(SourceCluster { client: Client::new(config), cluster_id: access.cluster_id.clone() })
    }

    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Returns what an operator should know about the login at the source.
    pub(crate) fn login_notes(&self) -> Vec<String> {
        let security = &self.client.config().security;
        if let Some(why) = security.tickets.as_ref().and_then(|tickets| tickets.failure()) {
            return vec![format!("the Kerberos ticket cannot be renewed: {why}")];
        }
        let Some(tokens) = &security.tokens else {
            let has_token = security.login.as_ref().is_some_and(|login| login.mechanism() == Mechanism::OAuthBearer);
            return Vec::from_iter(has_token.then(|| FIXED_TOKEN_NOTE.to_owned()));
        };
        let rights = matches!(tokens.source(), BearerSource::Aws(_)).then(|| IAM_NOTE.to_owned());
        rights.into_iter().chain(tokens.failure().map(|why| format!("the token cannot be renewed: {why}"))).collect()
    }

    /// Returns a client with its own connection to one broker. A fetch that waits for records holds
    /// up all other requests of its connection.
    pub(crate) fn client_of(&self, broker: &BrokerMetadata, frame_max: usize) -> Client {
        let host = if broker.host.contains(':') { format!("[{}]", broker.host) } else { broker.host.clone() };
        let bootstrap = vec![format!("{host}:{}", broker.port)];
        Client::new(ClientConfig { bootstrap, frame_max, ..self.client.config().clone() })
    }

    /// Returns the metadata of `topics`, or of all topics.
    ///
    /// # Errors
    /// The source does not answer, or another cluster does.
    pub(crate) async fn metadata(&self, topics: Option<&[String]>) -> Result<Metadata, CopyFault> {
        let metadata = self.client.metadata(topics, false).await.map_err(|error| fault_of(&error))?;
        let found = metadata.cluster_id.as_deref().unwrap_or_default();
        if !self.cluster_id.is_empty() && found != self.cluster_id {
            let expected = &self.cluster_id;
            let why = format!("cluster {found} answers at the addresses of the source, which is {expected}");
            return Err(FaultKind::Unreachable.because(why));
        }
        Ok(metadata)
    }

    /// Returns the present traits of a topic. The settings of its copy may be older, or replaced.
    pub(crate) async fn traits(&self, topic: &str) -> Result<SourceTopicTraits, CopyFault> {
        let settings = match self.client.describe_configs(&Resource::Topic(topic.to_owned()), false).await {
            // After a promotion, the right to read may be the only one that is left.
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                return Ok(SourceTopicTraits { is_compacted: false, may_be_tiered: true });
            }
            settings => settings.map_err(|error| fault_of(&error))?,
        };
        let has = |name: &str, word: &str| {
            settings.iter().any(|it| it.name == name && it.value.as_ref().is_some_and(|value| value.contains(word)))
        };
        Ok(SourceTopicTraits {
            is_compacted: has("cleanup.policy", "compact"),
            may_be_tiered: TIERING_SETTINGS.iter().any(|name| has(name, "true")),
        })
    }

    /// Returns the leader and its epoch for each partition with the offsets of groups, once all of
    /// these leaders answer. The list is empty if the source hides that topic, or has none.
    pub(crate) async fn coordinators(&self) -> Result<Vec<(i32, i32)>, CopyFault> {
        let partitions = async || {
            let topics = self.metadata(Some(&[OFFSETS_TOPIC.to_owned()])).await?.topics.into_iter();
            Ok::<_, CopyFault>(Vec::from_iter(
                topics.filter(|it| it.name == OFFSETS_TOPIC).flat_map(|it| it.partitions),
            ))
        };
        let names = Vec::from_iter(partitions().await?.iter().map(|it| (OFFSETS_TOPIC.to_owned(), it.partition)));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        self.offsets(&names, When::Latest, Isolation::ReadUncommitted).await?;
        Ok(partitions().await?.iter().map(|it| (it.leader, it.leader_epoch)).collect())
    }

    /// Returns the start or the end of each of these partitions.
    pub(crate) async fn offsets(
        &self,
        partitions: &[TopicPartition],
        when: When,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, Offset>, CopyFault> {
        let mut topics: Vec<_> = partitions.iter().map(|(topic, _)| topic.clone()).collect();
        topics.dedup();
        // The client would ask for the leaders of one unknown topic after the other.
        if topics.len() > 1 {
            self.metadata(Some(&topics)).await?;
        }
        let found = self.client.list_offsets(partitions, when, isolation).await.map_err(|error| fault_of(&error))?;
        if let Some(((topic, index), it)) = found.iter().find(|(_, it)| !(-1..OFFSET_MAX.0).contains(&it.offset)) {
            return Err(
                FaultKind::Damaged.because(format_args!("the source claims offset {} in {topic}:{index}", it.offset))
            );
        }
        Ok(found.into_iter().map(|(partition, found)| (partition, Offset(found.offset))).collect())
    }

    /// Returns the start and the high watermark of each of these partitions.
    pub(crate) async fn ranges(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, (Offset, Offset)>, CopyFault> {
        let starts = self.offsets(partitions, When::Earliest, Isolation::ReadUncommitted).await?;
        let ends = self.offsets(partitions, When::Latest, Isolation::ReadUncommitted).await?;
        Ok(starts.into_iter().filter_map(|(key, start)| ends.get(&key).map(|end| (key, (start, *end)))).collect())
    }
}

/// Returns the size in bytes of the largest batch that a broker with these settings copies.
pub(crate) fn batch_bytes_max(settings: &BrokerConfig) -> usize {
    let part = BATCH_PART.max(SHARD_BATCH_PART * u64::from(ailurus_rt::shard_count()));
    settings.memory_bytes.map_or(BATCH_BYTES_MAX, |bytes| BATCH_BYTES_MAX.min(bytes as u64 / part)) as usize
}

/// Returns the fault that an error of the client stands for.
pub(crate) fn fault_of(error: &ClientError) -> CopyFault {
    let is_denied = matches!(
        error.code(),
        Some(
            ErrorCode::TopicAuthorizationFailed
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed
        )
    );
    if is_denied || error.is_of_security() { FaultKind::Denied } else { FaultKind::Unreachable }.because(error)
}

/// Returns the fault that the error code of a topic or a partition stands for.
pub(crate) fn fault_of_code(code: ErrorCode) -> CopyFault {
    match code {
        ErrorCode::TopicAuthorizationFailed => {
            FaultKind::Denied.because("the source denies the right to read the topic")
        }
        ErrorCode::CorruptMessage | ErrorCode::UnsupportedCompressionType | ErrorCode::UnsupportedForMessageFormat => {
            FaultKind::Damaged.because(format_args!("the source cannot read the next batch ({code})"))
        }
        _ => FaultKind::Unreachable.because(format_args!("the source answers {code}")),
    }
}
