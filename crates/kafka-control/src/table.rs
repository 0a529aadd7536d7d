//! The handler of each API.

use ailurus_kafka::api::services;
use ailurus_kafka::handler;
use ailurus_kafka::request::{Handling, RequestContext};
use ailurus_wire::ApiKey;

use crate::cluster::{
    balance, configs, features, health, metadata, quorum, reassignments, slow_requests, topics, unregister,
};
use crate::coordinator::{
    consumer_groups, find_coordinator, groups, offsets, producers, topology_descriptions, transactions,
};
use crate::logs::{damage, delete_records, list_offsets, log_dirs};
use crate::security::{acls, quotas, tokens, users};
use crate::{share, streams};

/// Handles a request that `kafka` does not handle itself. A request without a handler here goes to
/// the services of the broker.
pub fn handle(api: ApiKey, request: &mut RequestContext) -> Handling<'_> {
    match api {
        ApiKey::ListOffsets => handler!(request, list_offsets::list_offsets),
        ApiKey::OffsetForLeaderEpoch => handler!(request, list_offsets::offset_for_leader_epoch),
        ApiKey::Metadata => handler!(request, metadata::metadata),
        ApiKey::DescribeTopicPartitions => handler!(request, metadata::describe_topic_partitions),
        ApiKey::DescribeCluster => handler!(request, metadata::describe_cluster),
        ApiKey::InitProducerId => handler!(request, producers::init_producer_id),
        ApiKey::CreateTopics => handler!(request, topics::create_topics),
        ApiKey::DeleteTopics => handler!(request, topics::delete_topics),
        ApiKey::CreatePartitions => handler!(request, topics::create_partitions),
        ApiKey::DeleteRecords => handler!(request, delete_records::delete_records),
        ApiKey::DescribeConfigs => handler!(request, configs::describe_configs),
        ApiKey::AlterConfigs => handler!(request, configs::alter_configs),
        ApiKey::IncrementalAlterConfigs => handler!(request, configs::incremental_alter_configs),
        ApiKey::ListConfigResources => handler!(request, configs::list_config_resources),
        ApiKey::DescribeLogDirs => handler!(request, log_dirs::describe_log_dirs),
        ApiKey::DescribeProducers => handler!(request, producers::describe_producers),
        ApiKey::DescribeHealth => handler!(request, health::describe_health),
        ApiKey::DescribeSlowRequests => handler!(request, slow_requests::describe_slow_requests),
        ApiKey::RecoverPartition => handler!(request, health::recover_partition),
        ApiKey::DescribeBalance => handler!(request, balance::describe_balance),
        ApiKey::AlterBalance => handler!(request, balance::alter_balance),
        ApiKey::UnregisterBroker => handler!(request, unregister::unregister_broker),
        ApiKey::UpdateFeatures => handler!(request, features::update_features),
        ApiKey::DescribeUpgrade => handler!(request, features::describe_upgrade),
        ApiKey::SkipDamage => handler!(request, damage::skip_damage),
        ApiKey::ElectLeaders => handler!(request, reassignments::elect_leaders),
        ApiKey::AlterPartitionReassignments => handler!(request, reassignments::alter_partition_reassignments),
        ApiKey::ListPartitionReassignments => handler!(request, reassignments::list_partition_reassignments),
        ApiKey::AlterReplicaLogDirs => handler!(request, log_dirs::alter_replica_log_dirs),
        ApiKey::DescribeQuorum => handler!(request, quorum::describe_quorum),
        ApiKey::AddPartitionsToTxn => handler!(request, transactions::add_partitions_to_txn),
        ApiKey::AddOffsetsToTxn => handler!(request, transactions::add_offsets_to_txn),
        ApiKey::EndTxn => handler!(request, transactions::end_txn),
        ApiKey::WriteTxnMarkers => handler!(request, transactions::write_txn_markers),
        ApiKey::TxnOffsetCommit => handler!(request, offsets::txn_offset_commit),
        ApiKey::ListTransactions => handler!(request, transactions::list_transactions),
        ApiKey::DescribeTransactions => handler!(request, transactions::describe_transactions),
        ApiKey::DescribeAcls => handler!(request, acls::describe_acls),
        ApiKey::CreateAcls => handler!(request, acls::create_acls),
        ApiKey::DeleteAcls => handler!(request, acls::delete_acls),
        ApiKey::DescribeRoles => handler!(request, acls::describe_roles),
        ApiKey::AlterRoles => handler!(request, acls::alter_roles),
        ApiKey::ExplainAccess => handler!(request, acls::explain_access),
        ApiKey::DescribeClientQuotas => handler!(request, quotas::describe_client_quotas),
        ApiKey::AlterClientQuotas => handler!(request, quotas::alter_client_quotas),
        ApiKey::DescribeThrottling => handler!(request, quotas::describe_throttling),
        ApiKey::DescribeUserScramCredentials => handler!(request, users::describe_user_scram_credentials),
        ApiKey::AlterUserScramCredentials => handler!(request, users::alter_user_scram_credentials),
        ApiKey::CreateDelegationToken => handler!(request, tokens::create_delegation_token),
        ApiKey::RenewDelegationToken => handler!(request, tokens::renew_delegation_token),
        ApiKey::ExpireDelegationToken => handler!(request, tokens::expire_delegation_token),
        ApiKey::DescribeDelegationToken => handler!(request, tokens::describe_delegation_token),
        _ => handle_groups(api, request),
    }
}

/// Continues the table of [`handle`] with the APIs of groups.
fn handle_groups(api: ApiKey, request: &mut RequestContext) -> Handling<'_> {
    match api {
        ApiKey::FindCoordinator => handler!(request, find_coordinator::find_coordinator),
        ApiKey::JoinGroup => handler!(request, groups::join_group),
        ApiKey::SyncGroup => handler!(request, groups::sync_group),
        ApiKey::Heartbeat => handler!(request, groups::heartbeat),
        ApiKey::LeaveGroup => handler!(request, groups::leave_group),
        ApiKey::DescribeGroups => handler!(request, groups::describe_groups),
        ApiKey::ListGroups => handler!(request, groups::list_groups),
        ApiKey::DeleteGroups => handler!(request, groups::delete_groups),
        ApiKey::ConsumerGroupHeartbeat => handler!(request, consumer_groups::consumer_group_heartbeat),
        ApiKey::ConsumerGroupDescribe => handler!(request, consumer_groups::consumer_group_describe),
        ApiKey::StreamsGroupHeartbeat => handler!(request, streams::heartbeat::streams_group_heartbeat),
        ApiKey::StreamsGroupDescribe => handler!(request, streams::describe::streams_group_describe),
        ApiKey::StreamsGroupTopologyDescriptionUpdate => handler!(request, topology_descriptions::update),
        ApiKey::OffsetCommit => handler!(request, offsets::offset_commit),
        ApiKey::OffsetFetch => handler!(request, offsets::offset_fetch),
        ApiKey::OffsetDelete => handler!(request, offsets::offset_delete),
        ApiKey::ShareGroupHeartbeat => handler!(request, share::groups::share_group_heartbeat),
        ApiKey::ShareGroupDescribe => handler!(request, share::groups::share_group_describe),
        ApiKey::DescribeShareGroupOffsets => handler!(request, share::offsets::describe_share_group_offsets),
        ApiKey::AlterShareGroupOffsets => handler!(request, share::offsets::alter_share_group_offsets),
        ApiKey::DeleteShareGroupOffsets => handler!(request, share::offsets::delete_share_group_offsets),
        _ => Box::pin(services::serve(api, request)),
    }
}
