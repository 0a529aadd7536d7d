//! Handles AlterMirror, DescribeMirrors and VerifyMirror, three requests that only Ailurus has.

use std::rc::Rc;

use ailurus_base::sync::race;
use ailurus_model::Offset;
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_security::acl::Operation;
use ailurus_service::ServiceRequest;
use ailurus_service::protocol::find_partition;
use ailurus_service::routing::LeaderService;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterMirrorResponse};
use ailurus_wire::describe_mirrors::{DescribeMirrorsRequest, DescribeMirrorsResponse};
use ailurus_wire::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};

use crate::actions::{self, MirrorActionError};
use crate::service::MirrorService;
use crate::{status, verify};

pub(super) async fn alter_mirror(
    parts: Sharded<MirrorService>,
    request: &mut dyn ServiceRequest,
    body: AlterMirrorRequest,
) -> AlterMirrorResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return AlterMirrorResponse { error_code, ..Default::default() };
    }
    let request = &*request;
    let service = parts.local();
    actions::run(&service, &body, &|command| request.submit(command)).await.unwrap_or_else(|error| {
        let (error_code, why) = match error {
            MirrorActionError::UnknownMirror => (ErrorCode::ResourceNotFound, "there is no such mirror".to_owned()),
            MirrorActionError::Refused(why) => (ErrorCode::InvalidRequest, why),
            MirrorActionError::SourceUnreachable(why) => (ErrorCode::NetworkException, why),
            MirrorActionError::NoController => {
                (ErrorCode::RequestTimedOut, "the controller has not answered".to_owned())
            }
        };
        AlterMirrorResponse { error_code, error_message: Some(why.into()), ..Default::default() }
    })
}

pub(super) async fn describe_mirrors(
    parts: Sharded<MirrorService>,
    request: &mut dyn ServiceRequest,
    body: DescribeMirrorsRequest,
) -> DescribeMirrorsResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeMirrorsResponse { error_code, ..Default::default() };
    }
    let (service, mut mirrors) = (parts.local(), Vec::new());
    for id in service.ids(body.name.as_deref()) {
        mirrors.extend(status::describe(&service, id, body.with_partitions).await);
    }
    DescribeMirrorsResponse { mirrors, ..Default::default() }
}

pub(super) async fn verify_mirror(
    parts: Sharded<MirrorService>,
    request: &mut dyn ServiceRequest,
    body: VerifyMirrorRequest,
) -> VerifyMirrorResponse {
    // The request reads the source with the credentials of the mirror, and may stop a partition.
    let right = request.check_cluster(Operation::Alter);
    let partition = match right.and_then(|()| find_partition(request.cluster(), &body.topic, body.partition_index)) {
        Ok(partition) => partition,
        Err(error_code) => return VerifyMirrorResponse { error_code, ..Default::default() },
    };
    let (from, wants_keys, starts_check) = (Offset(body.from_offset), body.wants_keys, body.starts_check);
    drop(body);
    request.let_go_of_frame();
    let compare = async move |part: Rc<MirrorService>| {
        let _pass = part.gate().enter().map_err(|_| verify::not_leader())?;
        let compared = async move {
            let answer = verify::answer(&part, partition, from, wants_keys, starts_check);
            race(answer, part.closing.requested()).await.unwrap_or_else(|| Err(verify::not_leader()))
        };
        rt::spawn(rt::TaskClass::Admin, compared).await
    };
    let compared = match request.cluster().shard_of(partition) {
        Some(owner) => parts.on_async(owner, Lane::Kafka, compare).await,
        None => Err(verify::not_leader()),
    };
    compared.unwrap_or_else(|(error_code, why)| VerifyMirrorResponse {
        error_code,
        error_message: Some(why.into()),
        ..Default::default()
    })
}
