//! Administration of topics, partitions, configurations and log directories.
//!
//! A request for several objects returns one result per object. The outer error means that the
//! whole request failed.
//!
//! Each other kind of resource has a module of its own. `dry_run` predicts the outcome of requests
//! that brokers cannot validate.

pub mod access;
pub mod cluster;
pub mod dead_letters;
pub(crate) mod dry_run;
pub mod groups;
pub mod mirrors;
pub mod registry;
pub mod tables;
mod totals;
pub mod transactions;

use std::collections::BTreeMap;

use ailurus_wire::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use ailurus_wire::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use ailurus_wire::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::describe_log_dirs::DescribeLogDirsRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::{ApiKey, ErrorCode};

use crate::client::incomplete;
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// A topic to be created. For `partitions` and `replicas`, `-1` selects the broker's default.
#[derive(Clone, Debug)]
pub struct TopicSpec {
    /// The name of the topic.
    pub name: String,
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor.
    pub replicas: i16,
    /// Names and values of configurations that differ from the broker's defaults.
    pub configs: Vec<(String, String)>,
}

/// The name of an object, and the result of the operation on it.
pub type NamedResult<T> = (String, Result<T, ClientError>);

/// A topic that was created, or that would have been created without `validate_only`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    /// The number of partitions. -1 if the broker does not report it.
    pub partitions: i32,
    /// The replication factor. -1 if the broker does not report it.
    pub replicas: i16,
}

/// The owner of a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    /// The topic with this name.
    Topic(String),
    /// The broker with this node id.
    Broker(i32),
    /// The defaults of all brokers.
    Brokers,
    /// The consumer group with this id.
    Group(String),
    /// The log levels of the broker with this node id (KIP-412).
    Loggers(i32),
}

impl Resource {
    fn wire(&self) -> (i8, String) {
        match self {
            Resource::Topic(name) => (2, name.clone()),
            Resource::Broker(id) => (4, id.to_string()),
            Resource::Brokers => (4, String::new()),
            Resource::Group(name) => (32, name.clone()),
            Resource::Loggers(id) => (8, id.to_string()),
        }
    }

    /// Returns the target of requests about this resource. Only the broker itself knows its own
    /// configuration.
    fn target(&self) -> Target<'_> {
        match self {
            Resource::Broker(id) | Resource::Loggers(id) => Target::Node(*id),
            _ => Target::Any,
        }
    }
}

impl std::fmt::Display for Resource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name}"),
            Resource::Broker(id) => write!(f, "broker {id}"),
            Resource::Brokers => write!(f, "all brokers"),
            Resource::Group(name) => write!(f, "group {name}"),
            Resource::Loggers(id) => write!(f, "the loggers of broker {id}"),
        }
    }
}

/// The source of a configuration value. Each variant corresponds to a number in Kafka's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DescribedSource {
    /// Set on the topic.
    Topic,
    /// Set on the group.
    Group,
    /// Set dynamically on this broker.
    DynamicBroker,
    /// Set dynamically as the default of all brokers.
    DynamicDefault,
    /// Set in the broker's configuration file, environment or command line.
    Static,
    /// The default value; the configuration is not set anywhere.
    Default,
    /// A source that this client does not know.
    Other(i8),
}

impl DescribedSource {
    fn from_wire(source: i8) -> Self {
        match source {
            1 => DescribedSource::Topic,
            2 => DescribedSource::DynamicBroker,
            3 => DescribedSource::DynamicDefault,
            4 => DescribedSource::Static,
            5 => DescribedSource::Default,
            8 => DescribedSource::Group,
            other => DescribedSource::Other(other),
        }
    }

    /// Returns the name that Kafka's tools print.
    pub fn name(self) -> &'static str {
        match self {
            DescribedSource::Topic => "DYNAMIC_TOPIC_CONFIG",
            DescribedSource::Group => "DYNAMIC_GROUP_CONFIG",
            DescribedSource::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
            DescribedSource::DynamicDefault => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            DescribedSource::Static => "STATIC_BROKER_CONFIG",
            DescribedSource::Default => "DEFAULT_CONFIG",
            DescribedSource::Other(_) => "UNKNOWN",
        }
    }
}

/// One configuration of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConfig {
    /// The name of the configuration.
    pub name: String,
    /// The value. `None` if it is sensitive or absent.
    pub value: Option<String>,
    /// The source of the value.
    pub source: DescribedSource,
    /// Whether the configuration cannot be changed while the broker runs.
    pub read_only: bool,
    /// Whether the value is sensitive and therefore not returned.
    pub sensitive: bool,
    /// The documentation, if the broker sent it.
    pub documentation: Option<String>,
}

/// A change of one configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigUpdate {
    /// Sets the configuration to a value.
    Set(String, String),
    /// Removes the configured value, so that the default applies.
    Delete(String),
    /// Appends a value to a list.
    Append(String, String),
    /// Removes a value from a list.
    Subtract(String, String),
}

/// One log directory of one broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    /// The broker's node id.
    pub broker: i32,
    /// The path of the directory.
    pub path: String,
    /// The error of the directory, if it has one.
    pub error: ErrorCode,
    /// The size of the directory's volume in bytes. -1 if unknown.
    pub total: i64,
    /// The free space of the volume in bytes. -1 if unknown.
    pub usable: i64,
    /// The size in bytes of the journal files, which hold entries that are not yet in segments. -1
    /// if unknown.
    pub journal: i64,
    /// The partitions in this directory, each as topic, partition and size in bytes.
    pub partitions: Vec<(String, i32, i64)>,
}

/// Returns whether a request about an existing object may succeed if it is repeated. An unknown
/// topic is not retriable here, because describing or altering a configuration does not create the
/// topic.
fn may_pass(error: &ClientError) -> bool {
    error.is_retriable() && error.code() != Some(ErrorCode::UnknownTopicOrPartition)
}

impl Client {
    /// Creates topics. With `validate_only`, only checks whether they could be created.
    pub async fn create_topics(
        &self,
        topics: &[TopicSpec],
        validate_only: bool,
    ) -> Result<Vec<NamedResult<Created>>, ClientError> {
        let timeout_ms = self.config().timeout_ms();
        let topics = topics.iter().map(creatable).collect();
        let request = CreateTopicsRequest { topics, timeout_ms, validate_only };
        let response = self.retry("creating topics", async || self.call(Target::Controller, &request).await).await?;
        let outcomes = response.topics.iter().map(|topic| {
            let what = || format!("topic {}", topic.name);
            let mut outcome = check(what, topic.error_code, topic.error_message.as_deref());
            if validate_only && outcome.is_ok() && self.is_too_small_for(topic.replication_factor.max(0) as usize) {
                let why = "the topic would be created, but too few brokers are reachable to elect its leaders";
                outcome = Err(ClientError::refused(what(), ErrorCode::RequestTimedOut, Some(why)));
            }
            let created = Created { partitions: topic.num_partitions, replicas: topic.replication_factor };
            (topic.name.to_string(), outcome.map(|()| created))
        });
        Ok(outcomes.collect())
    }

    /// Deletes topics by name.
    pub async fn delete_topics(&self, names: &[String]) -> Result<Vec<NamedResult<()>>, ClientError> {
        let timeout_ms = self.config().timeout_ms();
        let topic_names = names.iter().map(Into::into).collect();
        let request = DeleteTopicsRequest { topic_names, timeout_ms, ..Default::default() };
        // Up to version 5, topics are identified by name only.
        let response =
            self.retry("deleting topics", async || self.call_in(Target::Controller, 1..=5, &request).await).await?;
        let outcomes = response.responses.iter().map(|topic| {
            let name = topic.name.as_deref().unwrap_or_default().to_owned();
            let outcome = check(|| format!("topic {name}"), topic.error_code, topic.error_message.as_deref());
            (name, outcome)
        });
        Ok(outcomes.collect())
    }

    /// Adds partitions to topics. `totals` holds topic names with the new total number of
    /// partitions.
    pub async fn create_partitions(
        &self,
        totals: &[(String, i32)],
        validate_only: bool,
    ) -> Result<Vec<NamedResult<()>>, ClientError> {
        let timeout_ms = self.config().timeout_ms();
        let topic = |(name, count): &(String, i32)| CreatePartitionsTopic {
            name: name.into(),
            count: *count,
            assignments: None,
        };
        let topics = totals.iter().map(topic).collect();
        let request = CreatePartitionsRequest { topics, timeout_ms, validate_only };
        let response = self.retry("adding partitions", async || self.call(Target::Controller, &request).await).await?;
        let outcomes = response.results.iter().map(|topic| {
            let what = || format!("topic {}", topic.name);
            (topic.name.to_string(), check(what, topic.error_code, topic.error_message.as_deref()))
        });
        Ok(outcomes.collect())
    }

    /// Deletes all records before the given offsets (-1 means the end of the partition). Returns
    /// the new log start offset of each partition.
    pub async fn delete_records(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Vec<(TopicPartition, Result<i64, ClientError>)>, ClientError> {
        let timeout_ms = self.config().timeout_ms();
        let mut outcomes = Vec::new();
        for ((topic, partition), offset) in offsets {
            let partitions = vec![DeleteRecordsPartition { partition_index: *partition, offset: *offset }];
            let topics = vec![DeleteRecordsTopic { name: topic.into(), partitions }];
            let request = DeleteRecordsRequest { topics, timeout_ms };
            let what = format!("{topic} partition {partition}");
            let outcome = self.retry(&what, async || {
                let response = self.call(Target::Leader(topic, *partition), &request).await?;
                let answer = response.topics.first().and_then(|topic| topic.partitions.first());
                let answer = answer.ok_or_else(|| incomplete(ApiKey::DeleteRecords, &what))?;
                check(|| what.clone(), answer.error_code, None)?;
                Ok(answer.low_watermark)
            });
            outcomes.push(((topic.clone(), *partition), outcome.await));
        }
        Ok(outcomes)
    }

    /// Returns all configurations of a resource, with their documentation if requested.
    pub async fn describe_configs(
        &self,
        of: &Resource,
        documentation: bool,
    ) -> Result<Vec<DescribedConfig>, ClientError> {
        self.ask_for_configs(of, DescribeConfigsRequest { include_documentation: documentation, ..Default::default() })
            .await
    }

    /// Sends `options` as a request for the configurations of one resource.
    pub(crate) async fn ask_for_configs(
        &self,
        of: &Resource,
        options: DescribeConfigsRequest,
    ) -> Result<Vec<DescribedConfig>, ClientError> {
        let (resource_type, name) = of.wire();
        let resource = DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys: None };
        let request = DescribeConfigsRequest { resources: vec![resource], ..options };
        // The documentation field exists from version 3 on and must not be set in older versions.
        let versions = if request.include_documentation { 3..=4 } else { 1..=4 };
        let what = format!("the configuration of {of}");
        self.retry_if(&what, may_pass, async || {
            let mut response = self.call_in(of.target(), versions.clone(), &request).await?;
            let result = response.results.pop().ok_or_else(|| incomplete(ApiKey::DescribeConfigs, &what))?;
            check(|| of.to_string(), result.error_code, result.error_message.as_deref())?;
            let entry = |config: ailurus_wire::describe_configs::DescribeConfigsResourceResult| DescribedConfig {
                name: config.name.into(),
                value: config.value.map(String::from),
                source: DescribedSource::from_wire(config.config_source),
                read_only: config.read_only,
                sensitive: config.is_sensitive,
                documentation: config.documentation.map(String::from),
            };
            Ok(result.configs.into_iter().map(entry).collect())
        })
        .await
    }

    /// Changes the configurations of several topics in one request. It is repeated as a whole.
    pub async fn alter_topic_configs(
        &self,
        topics: &[(String, Vec<ConfigUpdate>)],
        validate_only: bool,
    ) -> Result<Vec<NamedResult<()>>, ClientError> {
        self.alter_each("topics", Resource::Topic, topics, validate_only).await
    }

    /// Like [`Client::alter_topic_configs`], for groups.
    pub async fn alter_group_configs(
        &self,
        groups: &[(String, Vec<ConfigUpdate>)],
        validate_only: bool,
    ) -> Result<Vec<NamedResult<()>>, ClientError> {
        self.alter_each("groups", Resource::Group, groups, validate_only).await
    }

    async fn alter_each(
        &self,
        plural: &str,
        kind: fn(String) -> Resource,
        all: &[(String, Vec<ConfigUpdate>)],
        validate_only: bool,
    ) -> Result<Vec<NamedResult<()>>, ClientError> {
        let resource = |(name, changes): &(String, Vec<ConfigUpdate>)| {
            let (resource_type, name) = kind(name.clone()).wire();
            let configs = changes.iter().map(alterable).collect();
            AlterConfigsResource { resource_type, resource_name: name.into(), configs }
        };
        let request = IncrementalAlterConfigsRequest { resources: all.iter().map(resource).collect(), validate_only };
        self.retry(&format!("changing the settings of {plural}"), async || {
            let mut outcomes = Vec::new();
            for result in self.call(Target::Any, &request).await?.responses {
                let name = result.resource_name.to_string();
                match check(|| kind(name.clone()).to_string(), result.error_code, result.error_message.as_deref()) {
                    Err(error) if may_pass(&error) => return Err(error),
                    outcome => outcomes.push((name, outcome)),
                }
            }
            Ok(outcomes)
        })
        .await
    }

    /// Changes the given configurations of a resource and keeps the others (KIP-339).
    pub async fn alter_configs(
        &self,
        of: &Resource,
        changes: &[ConfigUpdate],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let (resource_type, name) = of.wire();
        let configs = changes.iter().map(alterable).collect();
        let resource = AlterConfigsResource { resource_type, resource_name: name.into(), configs };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only };
        let what = format!("changing the configuration of {of}");
        self.retry_if(&what, may_pass, async || {
            let response = match of {
                // `call` refuses changes without a majority, which log levels do not need.
                Resource::Loggers(_) => {
                    let (api, connection) = (ApiKey::IncrementalAlterConfigs, self.connection(of.target()).await?);
                    connection.call(connection.version(api, &api.versions())?, &request).await?
                }
                _ => self.call(of.target(), &request).await?,
            };
            let result =
                response.responses.first().ok_or_else(|| incomplete(ApiKey::IncrementalAlterConfigs, &what))?;
            check(|| of.to_string(), result.error_code, result.error_message.as_deref())
        })
        .await
    }

    /// Returns the log directories of one broker with the partitions in them.
    pub async fn describe_log_dirs(&self, broker: i32) -> Result<Vec<LogDir>, ClientError> {
        let request = DescribeLogDirsRequest { topics: None };
        let what = format!("the log directories of broker {broker}");
        self.retry(&what, async || {
            let response = self.call(Target::Node(broker), &request).await?;
            check(|| what.clone(), response.error_code, None)?;
            let dir = |dir: &ailurus_wire::describe_log_dirs::DescribeLogDirsResult| {
                let topics = dir.topics.iter();
                let partitions = topics.flat_map(|topic| {
                    let sized = topic.partitions.iter().map(|p| (p.partition_index, p.partition_size));
                    sized.map(|(partition, size)| (topic.name.to_string(), partition, size))
                });
                LogDir {
                    broker,
                    path: dir.log_dir.to_string(),
                    error: dir.error_code,
                    total: dir.total_bytes,
                    usable: dir.usable_bytes,
                    journal: dir.journal_bytes,
                    partitions: partitions.collect(),
                }
            };
            Ok(response.results.iter().map(dir).collect())
        })
        .await
    }
}

fn creatable(topic: &TopicSpec) -> CreatableTopic {
    let config =
        |(name, value): &(String, String)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    CreatableTopic {
        name: (&topic.name).into(),
        num_partitions: topic.partitions,
        replication_factor: topic.replicas,
        assignments: Vec::new(),
        configs: topic.configs.iter().map(config).collect(),
    }
}

fn alterable(change: &ConfigUpdate) -> AlterableConfig {
    let (name, config_operation, value) = match change {
        ConfigUpdate::Set(name, value) => (name, 0, Some(value.into())),
        ConfigUpdate::Delete(name) => (name, 1, None),
        ConfigUpdate::Append(name, value) => (name, 2, Some(value.into())),
        ConfigUpdate::Subtract(name, value) => (name, 3, Some(value.into())),
    };
    AlterableConfig { name: name.into(), config_operation, value }
}
