//! The table of all APIs: the handler of each, and what happens to requests that have none.

use std::pin::pin;

use ailurus_rt as rt;
use ailurus_wire::{ApiKey, RequestHeader, WireError, encode_response};

use crate::api::cluster::{balance, configs, features, health, metadata, quorum, reassignments, topics};
use crate::api::coordinator::{consumer_groups, find_coordinator, groups, offsets, producers, transactions};
use crate::api::logs::{damage, delete_records, list_offsets, log_dirs};
use crate::api::security::{acls, quotas, sasl, users};
use crate::api::{api_versions, fetch, produce, services, share, telemetry};
use crate::request::{Answer, RequestContext};
use crate::sasl::exchange;
use crate::throttling::payer::paid_by;

/// Calls the handler of a request and returns its outcome. This never fails: a request that cannot
/// be decoded closes its connection.
pub(crate) async fn answer(mut request: RequestContext) -> Answer {
    let client = request.client();
    if client.has_sasl() && !exchange::admits(request.shard(), client, request.header().api(), request.received()) {
        return Answer::Close;
    }
    let Some(api) = served_api(request.header()) else { return unsupported(&request) };
    if reads_latest_state(api) {
        request.cluster().catch_up().await;
    }
    let has_quotas = request.shard().accounts().is_active();
    let payer = if has_quotas { request.charge_arrival(api) } else { None };
    let handled = paid_by(payer, pin!(handle(api, &mut request))).await;
    let mut answer = handled.unwrap_or_else(|error| {
        request.log_refusal(format!("a request is malformed: {} {}: {error}", api.name(), request.version()));
        Answer::Close
    });
    if !request.client().pending_audits().is_settled() {
        answer = Box::pin(once_audited(&mut request, answer)).await;
    }
    if request.is_first() {
        request.client().on_first_handled(api);
    }
    request.shard().stats().count(api, rt::now() - request.received());
    if request.shard().accounts().is_active() {
        Box::pin(request.settle(api, &answer)).await;
    }
    answer
}

/// Holds an answer back until the audit records of its request are durable. If they cannot be
/// written, the connection is closed instead: no error code means this to all APIs and clients.
async fn once_audited(request: &mut RequestContext, answer: Answer) -> Answer {
    request.let_go_of_frame();
    if request.until_audited().await {
        return answer;
    }
    drop(answer);
    request.log_refusal("audit.lossless is set, and the audit log takes no further record at the moment");
    request.audit_handle().expect("only the audit log holds connections back").refuse().await;
    request.closing_answer()
}

/// Returns whether requests of `api` should see a change that their client has just made through
/// another broker. Without a controller, they are answered from the state that this broker has.
fn reads_latest_state(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::DescribeTopicPartitions
            | ApiKey::CreateTopics
            | ApiKey::CreatePartitions
            | ApiKey::DescribeConfigs
            | ApiKey::AlterConfigs
            | ApiKey::IncrementalAlterConfigs
            | ApiKey::ListConfigResources
            | ApiKey::DescribeClientQuotas
            | ApiKey::ElectLeaders
            | ApiKey::AlterPartitionReassignments
            | ApiKey::ListPartitionReassignments
            | ApiKey::DescribeBalance
            | ApiKey::AlterBalance
            | ApiKey::DescribeUpgrade
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::DescribeAcls
            | ApiKey::DescribeRoles
            | ApiKey::ExplainAccess
            | ApiKey::OffsetDelete
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets
    )
}

/// Returns the API of the request if the broker serves this version of it. The message table can
/// also decode some newer versions, which the broker does not advertise.
fn served_api(header: &RequestHeader) -> Option<ApiKey> {
    header.supported_api().filter(|api| header.api_version <= *api.advertised().end())
}

/// Answers a request whose API or version is not served. An ApiVersions request of an unknown
/// version is answered in version 0, with an error (KIP-511). Any other such request closes the
/// connection, because the layout of its response is unknown.
fn unsupported(request: &RequestContext) -> Answer {
    let header = request.header();
    if header.api() != Some(ApiKey::ApiVersions) {
        let (api, version) = (header.api_key, header.api_version);
        let api = header.api().map_or_else(|| format!("API {api}"), |api| api.name().to_owned());
        request.log_refusal(format!("{api} version {version} is not supported"));
        return Answer::Close;
    }
    if request.shard().accounts().is_active() {
        request.charge_arrival(ApiKey::ApiVersions);
    }
    let response = api_versions::unsupported_version(request.shard());
    let encoded = encode_response(header.correlation_id, 0, &response);
    encoded.map_or(Answer::Close, |parts| Answer::Send(parts, Vec::new()))
}

#[expect(clippy::too_many_lines, reason = "a flat table of all APIs")]
async fn handle(api: ApiKey, request: &mut RequestContext) -> Result<Answer, WireError> {
    // Handlers are boxed, so that the task of each produce and fetch request stays small.
    macro_rules! handle {
        ($handler:path) => {
            Box::pin(async {
                let body = request.take().await?;
                let mut response = $handler(request, body).await;
                request.tell_throttle(&mut response);
                request.reply(&response)
            })
            .await
        };
    }
    match api {
        ApiKey::Produce => {
            let body = request.take().await?;
            match produce::produce(request, body).await {
                produce::Produced::Reply(mut response) => {
                    request.tell_throttle(&mut response);
                    request.reply(&response)
                }
                produce::Produced::Silence => Ok(Answer::Silence),
                produce::Produced::Close => Ok(Answer::Close),
            }
        }
        ApiKey::Fetch => {
            let body = request.take().await?;
            match fetch::fetch(request, body).await {
                Some(mut response) => {
                    request.tell_throttle(&mut response);
                    request.reply(&response)
                }
                None => Ok(Answer::Close),
            }
        }
        ApiKey::ListOffsets => handle!(list_offsets::list_offsets),
        ApiKey::OffsetForLeaderEpoch => handle!(list_offsets::offset_for_leader_epoch),
        ApiKey::Metadata => handle!(metadata::metadata),
        ApiKey::DescribeTopicPartitions => handle!(metadata::describe_topic_partitions),
        ApiKey::DescribeCluster => handle!(metadata::describe_cluster),
        ApiKey::ApiVersions => handle!(api_versions::api_versions),
        ApiKey::InitProducerId => handle!(producers::init_producer_id),
        ApiKey::CreateTopics => handle!(topics::create_topics),
        ApiKey::DeleteTopics => handle!(topics::delete_topics),
        ApiKey::CreatePartitions => handle!(topics::create_partitions),
        ApiKey::DeleteRecords => handle!(delete_records::delete_records),
        ApiKey::DescribeConfigs => handle!(configs::describe_configs),
        ApiKey::AlterConfigs => handle!(configs::alter_configs),
        ApiKey::IncrementalAlterConfigs => handle!(configs::incremental_alter_configs),
        ApiKey::ListConfigResources => handle!(configs::list_config_resources),
        ApiKey::DescribeLogDirs => handle!(log_dirs::describe_log_dirs),
        ApiKey::DescribeProducers => handle!(producers::describe_producers),
        ApiKey::DescribeHealth => handle!(health::describe_health),
        ApiKey::RecoverPartition => handle!(health::recover_partition),
        ApiKey::DescribeBalance => handle!(balance::describe_balance),
        ApiKey::AlterBalance => handle!(balance::alter_balance),
        ApiKey::UpdateFeatures => handle!(features::update_features),
        ApiKey::DescribeUpgrade => handle!(features::describe_upgrade),
        ApiKey::SkipDamage => handle!(damage::skip_damage),
        ApiKey::ElectLeaders => handle!(reassignments::elect_leaders),
        ApiKey::AlterPartitionReassignments => handle!(reassignments::alter_partition_reassignments),
        ApiKey::ListPartitionReassignments => handle!(reassignments::list_partition_reassignments),
        ApiKey::AlterReplicaLogDirs => handle!(log_dirs::alter_replica_log_dirs),
        ApiKey::DescribeQuorum => handle!(quorum::describe_quorum),
        ApiKey::AddPartitionsToTxn => handle!(transactions::add_partitions_to_txn),
        ApiKey::AddOffsetsToTxn => handle!(transactions::add_offsets_to_txn),
        ApiKey::EndTxn => handle!(transactions::end_txn),
        ApiKey::WriteTxnMarkers => handle!(transactions::write_txn_markers),
        ApiKey::TxnOffsetCommit => handle!(offsets::txn_offset_commit),
        ApiKey::ListTransactions => handle!(transactions::list_transactions),
        ApiKey::DescribeTransactions => handle!(transactions::describe_transactions),
        ApiKey::DescribeAcls => handle!(acls::describe_acls),
        ApiKey::CreateAcls => handle!(acls::create_acls),
        ApiKey::DeleteAcls => handle!(acls::delete_acls),
        ApiKey::DescribeRoles => handle!(acls::describe_roles),
        ApiKey::AlterRoles => handle!(acls::alter_roles),
        ApiKey::ExplainAccess => handle!(acls::explain_access),
        ApiKey::DescribeClientQuotas => handle!(quotas::describe_client_quotas),
        ApiKey::AlterClientQuotas => handle!(quotas::alter_client_quotas),
        ApiKey::DescribeThrottling => handle!(quotas::describe_throttling),
        ApiKey::DescribeUserScramCredentials => handle!(users::describe_user_scram_credentials),
        ApiKey::AlterUserScramCredentials => handle!(users::alter_user_scram_credentials),
        ApiKey::SaslHandshake => handle!(sasl::sasl_handshake),
        ApiKey::SaslAuthenticate => handle!(sasl::sasl_authenticate),
        ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry if !request.shard().settings().telemetry_enable => {
            request.log_refusal("the client sends telemetry, and telemetry.enable is false");
            Ok(Answer::Close)
        }
        ApiKey::GetTelemetrySubscriptions => handle!(telemetry::get_subscriptions),
        ApiKey::PushTelemetry => handle!(telemetry::push),
        ApiKey::FindCoordinator => handle!(find_coordinator::find_coordinator),
        ApiKey::JoinGroup => handle!(groups::join_group),
        ApiKey::SyncGroup => handle!(groups::sync_group),
        ApiKey::Heartbeat => handle!(groups::heartbeat),
        ApiKey::LeaveGroup => handle!(groups::leave_group),
        ApiKey::DescribeGroups => handle!(groups::describe_groups),
        ApiKey::ListGroups => handle!(groups::list_groups),
        ApiKey::DeleteGroups => handle!(groups::delete_groups),
        ApiKey::ConsumerGroupHeartbeat => handle!(consumer_groups::consumer_group_heartbeat),
        ApiKey::ConsumerGroupDescribe => handle!(consumer_groups::consumer_group_describe),
        ApiKey::OffsetCommit => handle!(offsets::offset_commit),
        ApiKey::OffsetFetch => handle!(offsets::offset_fetch),
        ApiKey::OffsetDelete => handle!(offsets::offset_delete),
        ApiKey::ShareGroupHeartbeat => handle!(share::groups::share_group_heartbeat),
        ApiKey::ShareGroupDescribe => handle!(share::groups::share_group_describe),
        ApiKey::ShareFetch => handle!(share::fetch::share_fetch),
        ApiKey::ShareAcknowledge => handle!(share::acknowledge::share_acknowledge),
        ApiKey::DescribeShareGroupOffsets => handle!(share::offsets::describe_share_group_offsets),
        ApiKey::AlterShareGroupOffsets => handle!(share::offsets::alter_share_group_offsets),
        ApiKey::DeleteShareGroupOffsets => handle!(share::offsets::delete_share_group_offsets),
        _ => Box::pin(services::serve(api, request)).await,
    }
}
