//! A valid request for each API and case.

use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::*;

use super::exchange::{AnyRequest, Names};
use crate::features::{self, DOWNGRADE, UPGRADE};

type Any = Box<dyn AnyRequest>;

const TIMEOUT_MS: i32 = 5000;

/// Returns the request. Cases that the page does not have are those with which a scene is created
/// and described.
pub(super) fn valid(api: ApiKey, case: &str, version: i16, names: &Names) -> Any {
    let builder = Builder { case, version, names };
    let families = [Builder::records, Builder::topics, Builder::configs, Builder::groups, Builder::offsets];
    let more = [
        Builder::shares,
        Builder::transactions,
        Builder::cluster,
        Builder::services,
        Builder::security,
        Builder::tokens,
    ];
    let request = families.into_iter().chain(more).find_map(|family| family(&builder, api));
    request.unwrap_or_else(|| panic!("the test has no request for {api}"))
}

/// Returns the error that remains in the response of a client that has the listed rights.
pub(super) fn error_with_rights(api: ApiKey, case: &str, version: i16) -> Option<ErrorCode> {
    match (api, case, version) {
        // The partition is healthy.
        (ApiKey::ElectLeaders, ..) => Some(ErrorCode::ElectionNotNeeded),
        (ApiKey::RecoverPartition, ..) => Some(ErrorCode::InvalidRequest),
        // The broker is running.
        (ApiKey::UnregisterBroker, ..) => Some(ErrorCode::InvalidRequest),
        // No broker stores descriptions.
        (ApiKey::StreamsGroupTopologyDescriptionUpdate, ..) => Some(ErrorCode::UnsupportedVersion),
        // The broker has no object store.
        (ApiKey::VerifyStore | ApiKey::RestoreStore | ApiKey::UploadStore, ..) => Some(ErrorCode::InvalidRequest),
        // The broker has no store for tables.
        (ApiKey::AlterTable, ..) => Some(ErrorCode::ResourceNotFound),
        // The cluster has no catalog.
        (ApiKey::ReadCatalog, ..) => Some(ErrorCode::ResourceNotFound),
        // The cluster has no mirror.
        (ApiKey::AlterMirror, ..) => Some(ErrorCode::ResourceNotFound),
        (ApiKey::VerifyMirror, ..) => Some(ErrorCode::InvalidRequest),
        // The topic is created, but its settings need another right.
        (ApiKey::CreateTopics, "new topic", 5..) => Some(ErrorCode::TopicAuthorizationFailed),
        _ => None,
    }
}

/// Returns whether the success of the request shows in the state of the scene.
pub(super) fn has_effect(api: ApiKey, case: &str) -> bool {
    use ApiKey::*;
    match api {
        Metadata | CreateTopics => case == "new topic",
        InitProducerId => case == "transactional",
        Fetch | ShareFetch | OffsetFetch | OffsetForLeaderEpoch | FindCoordinator | Heartbeat | ExplainAccess => false,
        // One healthy broker has nothing to move or to repair.
        ElectLeaders | AlterReplicaLogDirs | AlterPartitionReassignments | RecoverPartition | SkipDamage => false,
        UploadStore | VerifyStore | RestoreStore | SchemaRegistry | AlterMirror | VerifyMirror => false,
        AlterTable | ReadCatalog | UnregisterBroker | StreamsGroupTopologyDescriptionUpdate => false,
        _ => !api.name().contains("Describe") && !api.name().starts_with("List"),
    }
}

pub(super) fn join(names: &Names) -> join_group::JoinGroupRequest {
    join_group::JoinGroupRequest {
        group_id: names.group.into(),
        session_timeout_ms: 60_000,
        member_id: names.member.clone(),
        protocol_type: "test".into(),
        protocols: vec![join_group::JoinGroupRequestProtocol { name: "range".into(), ..rest() }],
        ..rest()
    }
}

/// Returns the fields that a request leaves at their defaults.
fn rest<T: Default>() -> T {
    T::default()
}

struct Builder<'a> {
    case: &'a str,
    version: i16,
    names: &'a Names,
}

impl Builder<'_> {
    fn topic(&self) -> Str {
        self.names.topic.into()
    }

    fn group(&self) -> Str {
        self.names.group.into()
    }

    fn transaction(&self) -> Str {
        self.names.transaction.into()
    }

    /// Returns `value` in the versions before `first`, and otherwise the default.
    fn before<T: Default>(&self, first: i16, value: T) -> T {
        if self.version < first { value } else { rest() }
    }

    /// Returns `value` from version `first` on, and otherwise the default.
    fn from<T: Default>(&self, first: i16, value: T) -> T {
        if self.version >= first { value } else { rest() }
    }

    /// Returns the topic's name before version `first`, and its id from then on.
    fn id_from(&self, first: i16) -> (Str, TopicId) {
        (self.before(first, self.topic()), self.from(first, self.names.topic_id))
    }

    /// Returns the list of one topic, or `None` for the case "all topics".
    fn unless_all<T>(&self, topic: T) -> Option<Vec<T>> {
        (self.case != "all topics").then(|| vec![topic])
    }

    fn records(&self, api: ApiKey) -> Option<Any> {
        Some(match api {
            ApiKey::Produce => Box::new(self.produce()),
            ApiKey::Fetch => Box::new(self.fetch()),
            ApiKey::ListOffsets => {
                use list_offsets::*;
                let timestamp = if self.case == "earliest" { -2 } else { -1 };
                let partitions = vec![ListOffsetsPartition { timestamp, ..rest() }];
                let topics = vec![ListOffsetsTopic { name: self.topic(), partitions }];
                Box::new(ListOffsetsRequest { replica_id: -1, topics, ..rest() })
            }
            ApiKey::OffsetForLeaderEpoch => {
                use offset_for_leader_epoch::*;
                let topics = vec![OffsetForLeaderTopic { topic: self.topic(), partitions: vec![rest()] }];
                Box::new(OffsetForLeaderEpochRequest { topics, ..rest() })
            }
            ApiKey::DeleteRecords => {
                use delete_records::*;
                let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
                let topics = vec![DeleteRecordsTopic { name: self.topic(), partitions }];
                Box::new(DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS })
            }
            ApiKey::DescribeProducers => {
                use describe_producers::*;
                let topics = vec![TopicRequest { name: self.topic(), partition_indexes: vec![0] }];
                Box::new(DescribeProducersRequest { topics })
            }
            _ => return None,
        })
    }

    fn produce(&self) -> produce::ProduceRequest {
        use produce::*;
        let (transactional_id, producer) = ((!self.case.is_empty()).then(|| self.transaction()), self.names.producer);
        let mut batch = match transactional_id {
            Some(_) => BatchBuilder::new().producer(producer.id, producer.epoch, 0).transactional(),
            None => BatchBuilder::new(),
        };
        batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
        let (name, topic_id) = self.id_from(13);
        let topic_data = vec![TopicProduceData { name, topic_id, partition_data }];
        ProduceRequest { transactional_id, acks: -1, timeout_ms: TIMEOUT_MS, topic_data }
    }

    fn fetch(&self) -> fetch::FetchRequest {
        use fetch::*;
        let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..rest() }];
        let (topic, topic_id) = self.id_from(13);
        let mut request = FetchRequest { topics: vec![FetchTopic { topic, topic_id, partitions }], ..rest() };
        match (self.case, self.version) {
            ("as a replica", ..15) => request.replica_id = 7,
            ("as a replica", 15..) => request.replica_state.replica_id = 7,
            _ => {}
        }
        request
    }

    fn topics(&self, api: ApiKey) -> Option<Any> {
        Some(match api {
            ApiKey::Metadata => Box::new(self.metadata()),
            ApiKey::DescribeTopicPartitions => {
                use describe_topic_partitions::*;
                let topics = self.unless_all(TopicRequest { name: self.topic() }).unwrap_or_default();
                Box::new(DescribeTopicPartitionsRequest { topics, ..rest() })
            }
            ApiKey::CreateTopics => {
                use create_topics::*;
                let topic = CreatableTopic { name: self.topic(), num_partitions: 1, replication_factor: 1, ..rest() };
                // Without the right to see the settings, the topic would still be created.
                let validate_only = self.case != "new topic";
                Box::new(CreateTopicsRequest { topics: vec![topic], validate_only, ..rest() })
            }
            ApiKey::CreatePartitions => {
                use create_partitions::*;
                let topics = vec![CreatePartitionsTopic { name: self.topic(), count: 3, assignments: None }];
                Box::new(CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false })
            }
            ApiKey::DeleteTopics => {
                use delete_topics::*;
                let topic = match self.case {
                    "by id" => DeleteTopicState { name: None, topic_id: self.names.topic_id },
                    _ => DeleteTopicState { name: Some(self.topic()), ..rest() },
                };
                let (topics, topic_names) = (self.from(6, vec![topic]), self.before(6, vec![self.topic()]));
                Box::new(DeleteTopicsRequest { topics, topic_names, timeout_ms: TIMEOUT_MS })
            }
            _ => return None,
        })
    }

    fn metadata(&self) -> metadata::MetadataRequest {
        use metadata::*;
        let topics = match self.case {
            "all topics" => self.before(1, Some(Vec::new())),
            "operations on the cluster" => Some(Vec::new()),
            "by id" => Some(vec![MetadataRequestTopic { name: None, topic_id: self.names.topic_id }]),
            _ => Some(vec![MetadataRequestTopic { name: Some(self.topic()), ..rest() }]),
        };
        MetadataRequest {
            topics,
            include_cluster_authorized_operations: self.case == "operations on the cluster",
            include_topic_authorized_operations: self.from(8, true),
            ..rest()
        }
    }

    fn configs(&self, api: ApiKey) -> Option<Any> {
        let topic = self.topic();
        let (resource_type, resource_name, name, value) = match self.case {
            "topic" => (2, self.topic(), "retention.ms", "123456"),
            "group" => (32, self.group(), "share.auto.offset.reset", "earliest"),
            "dead-letter queue" => (32, self.group(), "errors.deadletterqueue.topic.name", &*topic),
            "telemetry subscription" => (16, "latency".into(), "interval.ms", "60000"),
            "`authorizer.mode`" => (4, "".into(), "authorizer.mode", "observe"),
            _ => (4, self.names.broker.to_string().into(), "balance.enable", "false"),
        };
        let (name, value) = (name.into(), Some(value.into()));
        Some(match api {
            ApiKey::DescribeConfigs => {
                use describe_configs::*;
                let resource =
                    DescribeConfigsResource { resource_type, resource_name, configuration_keys: Some(vec![name]) };
                Box::new(DescribeConfigsRequest { resources: vec![resource], ..rest() })
            }
            ApiKey::AlterConfigs => {
                use alter_configs::*;
                let configs = vec![AlterableConfig { name, value }];
                let resources = vec![AlterConfigsResource { resource_type, resource_name, configs }];
                Box::new(AlterConfigsRequest { resources, validate_only: false })
            }
            ApiKey::IncrementalAlterConfigs => {
                use incremental_alter_configs::*;
                let configs = vec![AlterableConfig { name, value, config_operation: 0 }];
                let resources = vec![AlterConfigsResource { resource_type, resource_name, configs }];
                Box::new(IncrementalAlterConfigsRequest { resources, validate_only: false })
            }
            ApiKey::ListConfigResources => Box::new(list_config_resources::ListConfigResourcesRequest::default()),
            _ => return None,
        })
    }

    fn groups(&self, api: ApiKey) -> Option<Any> {
        let (group_id, member_id, generation_id) = (self.group(), self.names.member.clone(), self.names.generation);
        Some(match api {
            ApiKey::FindCoordinator => {
                let (key, key_type) = if self.case == "group" { (group_id, 0) } else { (self.transaction(), 1) };
                let coordinator_keys = self.from(4, vec![key.clone()]);
                Box::new(find_coordinator::FindCoordinatorRequest {
                    key: self.before(4, key),
                    key_type,
                    coordinator_keys,
                })
            }
            ApiKey::JoinGroup => Box::new(join(self.names)),
            ApiKey::SyncGroup => {
                Box::new(sync_group::SyncGroupRequest { group_id, generation_id, member_id, ..rest() })
            }
            ApiKey::Heartbeat => Box::new(heartbeat::HeartbeatRequest { group_id, generation_id, member_id, ..rest() }),
            ApiKey::LeaveGroup => {
                use leave_group::*;
                let members = self.from(3, vec![MemberIdentity { member_id: member_id.clone(), ..rest() }]);
                Box::new(LeaveGroupRequest { group_id, member_id: self.before(3, member_id), members })
            }
            ApiKey::ConsumerGroupHeartbeat => Box::new(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
                group_id,
                member_id,
                rebalance_timeout_ms: 60_000,
                subscribed_topic_names: Some(vec![self.topic()]),
                topic_partitions: Some(Vec::new()),
                ..rest()
            }),
            ApiKey::DescribeGroups => {
                Box::new(describe_groups::DescribeGroupsRequest { groups: vec![group_id], ..rest() })
            }
            ApiKey::ConsumerGroupDescribe => {
                Box::new(consumer_group_describe::ConsumerGroupDescribeRequest { group_ids: vec![group_id], ..rest() })
            }
            ApiKey::StreamsGroupHeartbeat => {
                Box::new(crate::streams::joining(&group_id, &member_id, &self.topic(), &[]))
            }
            ApiKey::StreamsGroupDescribe => Box::new(crate::streams::describing(&group_id)),
            ApiKey::StreamsGroupTopologyDescriptionUpdate => {
                use streams_group_topology_description_update::*;
                Box::new(StreamsGroupTopologyDescriptionUpdateRequest { group_id, member_id, ..rest() })
            }
            ApiKey::ListGroups => Box::new(list_groups::ListGroupsRequest::default()),
            ApiKey::DeleteGroups => Box::new(delete_groups::DeleteGroupsRequest { groups_names: vec![group_id] }),
            _ => return None,
        })
    }

    /// Returns the offset that a request sets.
    fn offset(&self) -> i64 {
        i64::from(self.case != "to the start")
    }

    fn offsets(&self, api: ApiKey) -> Option<Any> {
        let (group_id, (name, topic_id)) = (self.group(), self.id_from(10));
        Some(match api {
            ApiKey::OffsetCommit => {
                use offset_commit::*;
                let partitions = vec![OffsetCommitRequestPartition { committed_offset: self.offset(), ..rest() }];
                let topics = vec![OffsetCommitRequestTopic { name, topic_id, partitions }];
                Box::new(OffsetCommitRequest { group_id, topics, ..rest() })
            }
            ApiKey::OffsetFetch if self.version < 8 => {
                use offset_fetch::*;
                let topics = self.unless_all(OffsetFetchRequestTopic { name, partition_indexes: vec![0] });
                Box::new(OffsetFetchRequest { group_id, topics, require_stable: self.case == "stable", ..rest() })
            }
            ApiKey::OffsetFetch => {
                use offset_fetch::*;
                let topics = self.unless_all(OffsetFetchRequestTopics { name, topic_id, partition_indexes: vec![0] });
                Box::new(OffsetFetchRequest {
                    groups: vec![OffsetFetchRequestGroup { group_id, topics, ..rest() }],
                    ..rest()
                })
            }
            ApiKey::OffsetDelete => {
                use offset_delete::*;
                let topics = vec![OffsetDeleteRequestTopic { name, partitions: vec![rest()] }];
                Box::new(OffsetDeleteRequest { group_id, topics })
            }
            ApiKey::DescribeShareGroupOffsets => {
                use describe_share_group_offsets::*;
                let topics =
                    self.unless_all(DescribeShareGroupOffsetsRequestTopic { topic_name: name, partitions: vec![0] });
                let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics }];
                Box::new(DescribeShareGroupOffsetsRequest { groups })
            }
            ApiKey::AlterShareGroupOffsets => {
                use alter_share_group_offsets::*;
                let partitions = vec![AlterShareGroupOffsetsRequestPartition { start_offset: self.offset(), ..rest() }];
                let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: name, partitions }];
                Box::new(AlterShareGroupOffsetsRequest { group_id, topics })
            }
            ApiKey::DeleteShareGroupOffsets => {
                use delete_share_group_offsets::*;
                let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: name }];
                Box::new(DeleteShareGroupOffsetsRequest { group_id, topics })
            }
            _ => return None,
        })
    }

    fn shares(&self, api: ApiKey) -> Option<Any> {
        let (group_id, member_id, topic_id) = (self.group(), self.names.member.clone(), self.names.topic_id);
        Some(match api {
            ApiKey::ShareGroupHeartbeat => {
                use share_group_heartbeat::*;
                let subscribed_topic_names = Some(vec![self.topic()]);
                Box::new(ShareGroupHeartbeatRequest { group_id, member_id, subscribed_topic_names, ..rest() })
            }
            ApiKey::ShareGroupDescribe => {
                Box::new(share_group_describe::ShareGroupDescribeRequest { group_ids: vec![group_id], ..rest() })
            }
            ApiKey::ShareFetch => Box::new(share_fetch::ShareFetchRequest {
                group_id: Some(group_id),
                member_id: Some(member_id),
                max_wait_ms: 100,
                max_records: 10,
                batch_size: 10,
                topics: vec![share_fetch::FetchTopic { topic_id, partitions: vec![rest()] }],
                ..rest()
            }),
            ApiKey::ShareAcknowledge => {
                use share_acknowledge::*;
                let acknowledgement_batches = vec![AcknowledgementBatch { acknowledge_types: vec![1], ..rest() }];
                let partitions = vec![AcknowledgePartition { partition_index: 0, acknowledgement_batches }];
                let (group_id, member_id) = (Some(group_id), Some(member_id));
                let topics = vec![AcknowledgeTopic { topic_id, partitions }];
                Box::new(ShareAcknowledgeRequest { group_id, member_id, share_session_epoch: 1, topics, ..rest() })
            }
            _ => return None,
        })
    }

    fn transactions(&self, api: ApiKey) -> Option<Any> {
        let (transactional_id, group_id, name) = (self.transaction(), self.group(), self.topic());
        let (producer_id, producer_epoch) = (self.names.producer.id, self.names.producer.epoch);
        Some(match api {
            ApiKey::InitProducerId => Box::new(init_producer_id::InitProducerIdRequest {
                transactional_id: (self.case == "transactional").then_some(transactional_id),
                transaction_timeout_ms: 60_000,
                ..rest()
            }),
            ApiKey::AddPartitionsToTxn => {
                use add_partitions_to_txn::*;
                let partitions = vec![i32::from(self.case != "first")];
                Box::new(AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: transactional_id,
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_producer_epoch: producer_epoch,
                    v3_and_below_topics: vec![AddPartitionsToTxnTopic { name, partitions }],
                    ..rest()
                })
            }
            ApiKey::AddOffsetsToTxn => Box::new(add_offsets_to_txn::AddOffsetsToTxnRequest {
                transactional_id,
                producer_id,
                producer_epoch,
                group_id,
            }),
            ApiKey::TxnOffsetCommit => {
                use txn_offset_commit::*;
                let (name, topic_id) = self.id_from(6);
                let topics = vec![TxnOffsetCommitRequestTopic { name, topic_id, partitions: vec![rest()] }];
                Box::new(TxnOffsetCommitRequest {
                    transactional_id,
                    group_id,
                    producer_id,
                    producer_epoch,
                    topics,
                    ..rest()
                })
            }
            ApiKey::EndTxn => {
                Box::new(end_txn::EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: true })
            }
            ApiKey::WriteTxnMarkers => {
                use write_txn_markers::*;
                let topics = vec![WritableTxnMarkerTopic { name, partition_indexes: vec![0] }];
                Box::new(WriteTxnMarkersRequest {
                    markers: vec![WritableTxnMarker { producer_id, producer_epoch, topics, ..rest() }],
                })
            }
            ApiKey::DescribeTransactions => Box::new(describe_transactions::DescribeTransactionsRequest {
                transactional_ids: vec![transactional_id],
            }),
            ApiKey::ListTransactions => Box::new(list_transactions::ListTransactionsRequest::default()),
            _ => return None,
        })
    }

    fn cluster(&self, api: ApiKey) -> Option<Any> {
        let (topic, broker_id) = (self.topic(), self.names.broker);
        Some(match api {
            ApiKey::DescribeCluster => Box::new(describe_cluster::DescribeClusterRequest {
                include_cluster_authorized_operations: true,
                ..rest()
            }),
            ApiKey::DescribeQuorum => {
                use describe_quorum::*;
                let topics = vec![TopicData { topic_name: "__cluster_metadata".into(), partitions: vec![rest()] }];
                Box::new(DescribeQuorumRequest { topics })
            }
            ApiKey::DescribeLogDirs => Box::new(describe_log_dirs::DescribeLogDirsRequest { topics: None }),
            ApiKey::AlterReplicaLogDirs => {
                use alter_replica_log_dirs::*;
                let topics = vec![AlterReplicaLogDirTopic { name: topic, partitions: vec![0] }];
                let dirs = vec![AlterReplicaLogDir { path: self.names.log_dir.as_str().into(), topics }];
                Box::new(AlterReplicaLogDirsRequest { dirs })
            }
            ApiKey::ElectLeaders => {
                use elect_leaders::*;
                let topic_partitions = Some(vec![TopicPartitions { topic, partitions: vec![0] }]);
                Box::new(ElectLeadersRequest { topic_partitions, ..rest() })
            }
            ApiKey::ListPartitionReassignments => {
                Box::new(list_partition_reassignments::ListPartitionReassignmentsRequest::default())
            }
            ApiKey::AlterPartitionReassignments => {
                use alter_partition_reassignments::*;
                let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![broker_id]) }];
                Box::new(AlterPartitionReassignmentsRequest {
                    topics: vec![ReassignableTopic { name: topic, partitions }],
                    ..rest()
                })
            }
            ApiKey::DescribeHealth => Box::new(describe_health::DescribeHealthRequest { topic: Some(topic) }),
            ApiKey::DescribeBalance => {
                Box::new(describe_balance::DescribeBalanceRequest { topic: Some(topic), ..rest() })
            }
            ApiKey::AlterBalance => {
                Box::new(alter_balance::AlterBalanceRequest { action: "shards".into(), broker_id, shards: 1, ..rest() })
            }
            ApiKey::UnregisterBroker => Box::new(unregister_broker::UnregisterBrokerRequest { broker_id }),
            ApiKey::UpdateFeatures => {
                let (level, direction) = if self.case == "downgrade" { (1, DOWNGRADE) } else { (2, UPGRADE) };
                Box::new(features::update(&[("transaction.version", level, direction)]))
            }
            ApiKey::DescribeUpgrade => Box::new(describe_upgrade::DescribeUpgradeRequest {}),
            ApiKey::RecoverPartition => Box::new(recover_partition::RecoverPartitionRequest { topic, ..rest() }),
            ApiKey::SkipDamage => Box::new(skip_damage::SkipDamageRequest { topic, ..rest() }),
            _ => return None,
        })
    }

    fn services(&self, api: ApiKey) -> Option<Any> {
        let topic = self.topic();
        Some(match api {
            ApiKey::UploadStore => Box::new(upload_store::UploadStoreRequest::default()),
            ApiKey::VerifyStore => Box::new(verify_store::VerifyStoreRequest { topic: Some(topic), ..rest() }),
            ApiKey::RestoreStore => Box::new(restore_store::RestoreStoreRequest { step: "plan".into(), ..rest() }),
            ApiKey::AlterMirror => Box::new(alter_mirror::AlterMirrorRequest { action: "pause".into(), ..rest() }),
            ApiKey::DescribeMirrors => Box::new(describe_mirrors::DescribeMirrorsRequest::default()),
            ApiKey::VerifyMirror => Box::new(verify_mirror::VerifyMirrorRequest { topic, ..rest() }),
            ApiKey::DescribeTables => Box::new(describe_tables::DescribeTablesRequest { topic: Some(topic) }),
            ApiKey::AlterTable => {
                Box::new(alter_table::AlterTableRequest { action: self.case.into(), topic, ..rest() })
            }
            ApiKey::SchemaRegistry => Box::new(schema_registry::SchemaRegistryRequest {
                method: "GET".into(),
                target: "/subjects".into(),
                ..rest()
            }),
            ApiKey::ReadCatalog => Box::new(read_catalog::ReadCatalogRequest {
                namespace: Some("kafka".into()),
                table: Some(topic),
                with_metadata: self.case == "load",
            }),
            _ => return None,
        })
    }

    fn tokens(&self, api: ApiKey) -> Option<Any> {
        Some(match api {
            ApiKey::CreateDelegationToken => Box::new(create_delegation_token::CreateDelegationTokenRequest {
                owner_principal_type: Some("User".into()),
                owner_principal_name: Some("other".into()),
                ..rest()
            }),
            ApiKey::DescribeDelegationToken => {
                Box::new(describe_delegation_token::DescribeDelegationTokenRequest { owners: None })
            }
            _ => return None,
        })
    }

    fn security(&self, api: ApiKey) -> Option<Any> {
        let (principal, resource_name): (Str, _) = ("User:other".into(), self.topic());
        Some(match api {
            ApiKey::DescribeAcls => Box::new(describe_acls::DescribeAclsRequest {
                resource_type_filter: 2,
                operation: 1,
                permission_type: 1,
                ..rest()
            }),
            ApiKey::CreateAcls => {
                use create_acls::*;
                let acl = AclCreation { resource_type: 2, resource_name, principal, host: "*".into(), ..rest() };
                Box::new(CreateAclsRequest { creations: vec![AclCreation { operation: 3, permission_type: 3, ..acl }] })
            }
            ApiKey::DeleteAcls => {
                use delete_acls::*;
                let filter = DeleteAclsFilter { resource_type_filter: 2, operation: 3, permission_type: 3, ..rest() };
                let texts = DeleteAclsFilter {
                    resource_name_filter: None,
                    principal_filter: None,
                    host_filter: None,
                    ..filter
                };
                Box::new(DeleteAclsRequest { filters: vec![texts] })
            }
            ApiKey::DescribeRoles => Box::new(describe_roles::DescribeRolesRequest::default()),
            ApiKey::AlterRoles => {
                Box::new(alter_roles::AlterRolesRequest { role: "r".into(), added: vec![principal], ..rest() })
            }
            ApiKey::ExplainAccess => {
                use explain_access::*;
                Box::new(ExplainAccessRequest {
                    principal,
                    host: "::1".into(),
                    operation: 3,
                    resource_type: 2,
                    resource_name,
                })
            }
            _ => return self.users_and_quotas(api),
        })
    }

    fn users_and_quotas(&self, api: ApiKey) -> Option<Any> {
        Some(match api {
            ApiKey::DescribeUserScramCredentials => {
                Box::new(describe_user_scram_credentials::DescribeUserScramCredentialsRequest { users: None })
            }
            ApiKey::AlterUserScramCredentials => {
                use alter_user_scram_credentials::*;
                let (salt, salted_password) = (vec![1; 16].into(), vec![2; 32].into());
                let user = ScramCredentialUpsertion {
                    name: "other".into(),
                    mechanism: 1,
                    iterations: 4096,
                    salt,
                    salted_password,
                };
                Box::new(AlterUserScramCredentialsRequest { upsertions: vec![user], ..rest() })
            }
            ApiKey::DescribeClientQuotas => Box::new(describe_client_quotas::DescribeClientQuotasRequest::default()),
            ApiKey::AlterClientQuotas => {
                use alter_client_quotas::*;
                let entity = vec![EntityData { entity_type: "user".into(), entity_name: Some("other".into()) }];
                let ops = vec![OpData { key: "producer_byte_rate".into(), value: 1000.0, remove: false }];
                Box::new(AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false })
            }
            ApiKey::DescribeSlowRequests => Box::new(describe_slow_requests::DescribeSlowRequestsRequest::default()),
            ApiKey::DescribeThrottling => Box::new(describe_throttling::DescribeThrottlingRequest::default()),
            _ => return None,
        })
    }
}
