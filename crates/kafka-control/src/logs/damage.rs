//! Handles SkipDamage, a request that only Ailurus has. It lists or removes the damaged records of
//! a partition, on the disk and in the object store.
//!
//! Kafka has no such request. DeleteRecords would also delete all good records before the damage.

use std::rc::Rc;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::{DamagedRange, Partition};
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::skip_damage::{Damage as DamageAnswer, SkipDamageRequest, SkipDamageResponse};

use ailurus_kafka::request::{RequestContext, enqueued};
use ailurus_kafka::routing::partitions::{self, ask_leaders};

/// The damage that was found or removed, or the reason of a failure as text.
type DamageResult = Result<Vec<DamagedRange>, String>;

pub(crate) async fn skip_damage(request: &mut RequestContext, body: SkipDamageRequest) -> SkipDamageResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return SkipDamageResponse { error_code, ..Default::default() };
    }
    if !request.until_audited().await {
        return SkipDamageResponse::default();
    }
    let cluster = request.cluster().clone();
    let at = (body.offset >= 0).then_some(Offset(body.offset));
    let target = match partitions::find(&cluster, &body.topic, body.partition_index) {
        Ok(target) => target,
        Err(error_code) => return SkipDamageResponse { error_code, ..Default::default() },
    };
    let wanted = Ok((target, (at, body.validate_only)));
    let mut answers = enqueued(request, ask_leaders(&cluster, vec![wanted], None, look_or_skip)).await;
    // The repair of an object may have to read the disk, so the store waits for the next request
    // while the disk has damage.
    let both = match answers.pop().expect("one partition was asked about") {
        Ok(Ok(local)) if local.is_empty() => Ok(in_services(request, target, at, body.validate_only).await),
        local => local.map(|local| local.map(|damages| damages.iter().map(answer).collect())),
    };
    match both {
        Ok(Ok(damages)) => SkipDamageResponse { damages, ..Default::default() },
        Ok(Err(why)) => SkipDamageResponse {
            error_code: ErrorCode::KafkaStorageError,
            error_message: Some(why.into()),
            ..Default::default()
        },
        Err(error_code) => SkipDamageResponse { error_code, ..Default::default() },
    }
}

async fn in_services(
    request: &RequestContext,
    partition: TopicIdPartition,
    at: Option<Offset>,
    only_lists: bool,
) -> Result<Vec<DamageAnswer>, String> {
    let mut damages = Vec::new();
    for service in request.shard().services().iter() {
        damages.extend(service.skip_damage(partition, at, only_lists).await?);
    }
    Ok(damages)
}

async fn look_or_skip(
    partition: Rc<Partition>,
    (at, only_look): (Option<Offset>, bool),
) -> Result<DamageResult, ErrorCode> {
    if partition.replica().voters_count() > 1 {
        let known = partition.damage(at).await.map_err(|_| ErrorCode::KafkaStorageError)?;
        if known.iter().any(|damage| partition.replica().may_repair(damage)) {
            return Ok(Err("the records are being copied from another broker; look again in a moment".to_owned()));
        }
    }
    let found = if only_look { partition.damage(at).await } else { partition.skip_damage(at).await };
    Ok(found.map_err(|error| error.to_string()))
}

fn answer(damage: &DamagedRange) -> DamageAnswer {
    let reason = format!("{} at byte {}: {}", damage.path.display(), damage.position, damage.what);
    DamageAnswer { first_offset: damage.from.0, end_offset: damage.to.0, reason: reason.into() }
}
