//! Handles VerifyStore and RestoreStore, two requests about the object store that only Ailurus has.

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_security::acl::Operation;
use ailurus_service::ServiceRequest;
use ailurus_service::protocol::find_partition;
use ailurus_wire::restore_store::{GroupOffset, RestoreStoreRequest, RestoreStoreResponse, TopicOutcome};
use ailurus_wire::verify_store::{VerifyStoreRequest, VerifyStoreResponse};
use ailurus_wire::{ErrorCode, Str};

use crate::restore::{
    self, RestoreError, RestoreKind, RestoreReport, RestoreRequest, RestoreStep, RestoredOffset, RestoredTopic,
    RestoredTopicStatus,
};
use crate::shard::TieringShard;
use crate::verify::{self, VerifyError};

pub(super) async fn verify_store(
    cluster: Rc<TieringShard>,
    request: &mut dyn ServiceRequest,
    body: VerifyStoreRequest,
) -> VerifyStoreResponse {
    // The request changes nothing, but reads as much as the store has.
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return VerifyStoreResponse { error_code, ..Default::default() };
    }
    let (topic, page) = (body.topic.as_deref(), body.page.as_deref().map(str::to_owned));
    let (target, from) =
        (topic.map(|topic| find_partition(&cluster, topic, body.partition_index)), Offset(body.from_offset));
    drop(body);
    request.let_go_of_frame();
    let checked = match target {
        Some(Err(error_code)) => return VerifyStoreResponse { error_code, ..Default::default() },
        Some(Ok(target)) => verify::partition(&cluster, target, from).await.map(|found| VerifyStoreResponse {
            next_offset: found.next.map_or(-1, |next| next.0),
            objects: found.segments as i32,
            size_bytes: found.bytes as i64,
            problems: texts(found.problems),
            ..Default::default()
        }),
        None => verify::listing(&cluster, page).await.map(|found| VerifyStoreResponse {
            next_page: found.next.map(Into::into),
            objects: found.objects as i32,
            problems: texts(found.problems),
            unneeded: texts(found.unneeded),
            ..Default::default()
        }),
    };
    checked.unwrap_or_else(|error| {
        let error_code = match error {
            VerifyError::NoStore | VerifyError::InvalidPage => ErrorCode::InvalidRequest,
            VerifyError::NotLeader => ErrorCode::NotLeaderOrFollower,
            VerifyError::NoController => ErrorCode::RequestTimedOut,
            VerifyError::Store(_) | VerifyError::Stuck(_) => ErrorCode::KafkaStorageError,
        };
        VerifyStoreResponse { error_code, error_message: Some(error.to_string().into()), ..Default::default() }
    })
}

pub(super) async fn restore_store(
    cluster: Rc<TieringShard>,
    request: &mut dyn ServiceRequest,
    body: RestoreStoreRequest,
) -> RestoreStoreResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return RestoreStoreResponse { error_code, ..Default::default() };
    }
    let asked = parse(body);
    request.let_go_of_frame();
    let request = &*request;
    let restored = async {
        let asked = asked?;
        restore::run(&cluster, &asked, &|command| request.submit(command))
            .await
            .map(|report| answer(report, asked.step))
    };
    restored.await.unwrap_or_else(|error| {
        let error_code = match error {
            RestoreError::Refused(_) => ErrorCode::InvalidRequest,
            RestoreError::OwnerRuns => ErrorCode::PolicyViolation,
            RestoreError::NoController => ErrorCode::RequestTimedOut,
            RestoreError::Store(_) => ErrorCode::KafkaStorageError,
        };
        RestoreStoreResponse { error_code, error_message: Some(error.to_string().into()), ..Default::default() }
    })
}

fn parse(
    RestoreStoreRequest { step, topics, until_ms, is_forced, configs, new_name, discards_unfinished }: RestoreStoreRequest,
) -> Result<RestoreRequest, RestoreError> {
    let step = match &*step {
        "plan" => RestoreStep::Plan,
        "topics" => RestoreStep::Topics,
        "rules" => RestoreStep::Rules,
        "finish" => RestoreStep::Finish,
        _ => return Err(RestoreError::Refused("the step must be plan, topics, rules or finish".to_owned())),
    };
    let topics = topics.map(|names| names.iter().map(ToString::to_string).collect());
    let setting = |text: &Str| text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
    let configs = configs.iter().map(setting).collect::<Option<_>>();
    let configs = configs.ok_or_else(|| RestoreError::Refused("a setting must have the form NAME=VALUE".to_owned()))?;
    let (until_ms, new_name) = ((until_ms >= 0).then_some(until_ms), new_name.map(|name| name.to_string()));
    Ok(RestoreRequest { step, topics, until_ms, is_forced, configs, new_name, discards_unfinished })
}

fn answer(report: RestoreReport, step: RestoreStep) -> RestoreStoreResponse {
    let offset = |RestoredOffset { group, topic, partition, offset, metadata }| GroupOffset {
        group_id: group.into(),
        topic: topic.into(),
        partition_index: partition,
        offset,
        metadata: metadata.into(),
    };
    let kind = match report.kind {
        RestoreKind::Takeover => "takeover",
        RestoreKind::Undelete => "undelete",
        RestoreKind::ReadOnly => "read-only",
    };
    RestoreStoreResponse {
        kind: kind.into(),
        warnings: texts(report.warnings),
        stays_open: report.stays_open,
        unlisted_objects: texts(report.unlisted_objects),
        source_cluster_id: report.cluster_id.into(),
        saved_ms: report.saved_ms,
        silent_in_ms: report.silent_in_ms,
        is_open: report.is_open,
        was_restoring: report.was_restoring,
        users: report.users as i32,
        acls: report.acls as i32,
        quotas: report.quotas as i32,
        groups: report.offsets.chunk_by(|one, next| one.group == next.group).count() as i32,
        topics: report.topics.into_iter().map(outcome).collect(),
        offsets: report.offsets.into_iter().filter(|_| step == RestoreStep::Topics).map(offset).collect(),
        problems: texts(report.problems),
        ..Default::default()
    }
}

fn outcome(topic: RestoredTopic) -> TopicOutcome {
    TopicOutcome {
        name: topic.name.into(),
        partitions: topic.partitions as i32,
        is_tiered: topic.is_tiered,
        is_present: topic.status == RestoredTopicStatus::Present,
        failure: if let RestoredTopicStatus::Failed(why) = topic.status { Some(why.into()) } else { None },
        records: topic.records,
        size_bytes: topic.bytes as i64,
        notes: texts(topic.notes),
        expired_records: topic.expired_records,
        rebuilt_partitions: topic.rebuilt_partitions as i32,
    }
}

fn texts(all: Vec<String>) -> Vec<Str> {
    all.into_iter().map(Into::into).collect()
}
