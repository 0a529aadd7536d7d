//! Handles AlterMirror, DescribeMirrors and VerifyMirror, three requests that only Ailurus has.

use ailurus_cluster::controller::command::Command;
use ailurus_mirror::MirrorActionError;
use ailurus_model::Offset;
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterMirrorResponse};
use ailurus_wire::describe_mirrors::{DescribeMirrorsRequest, DescribeMirrorsResponse};
use ailurus_wire::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};

use crate::request::RequestContext;
use crate::routing::partitions;

pub(crate) async fn alter_mirror(request: &mut RequestContext, body: AlterMirrorRequest) -> AlterMirrorResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return AlterMirrorResponse { error_code, ..Default::default() };
    }
    let request = &*request;
    let submit = |command: Command| -> rt::BorrowingFuture<'_, _> { Box::pin(request.submit(command)) };
    request.shard().mirrors().alter(&body, &submit).await.unwrap_or_else(|error| {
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

pub(crate) async fn describe_mirrors(
    request: &mut RequestContext,
    body: DescribeMirrorsRequest,
) -> DescribeMirrorsResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeMirrorsResponse { error_code, ..Default::default() };
    }
    let name = body.name.as_deref().map(str::to_owned);
    let mirrors = request.shard().mirrors().describe(name, body.with_partitions).await;
    DescribeMirrorsResponse { mirrors, ..Default::default() }
}

pub(crate) async fn verify_mirror(request: &mut RequestContext, body: VerifyMirrorRequest) -> VerifyMirrorResponse {
    // The request reads the source with the credentials of the mirror, and may stop a partition.
    let right = request.check_cluster(Operation::Alter);
    let partition = match right.and_then(|()| partitions::find(request.cluster(), &body.topic, body.partition_index)) {
        Ok(partition) => partition,
        Err(error_code) => return VerifyMirrorResponse { error_code, ..Default::default() },
    };
    let compared =
        request.shard().mirrors().verify(partition, Offset(body.from_offset), body.wants_keys, body.starts_check);
    drop(body);
    request.let_go_of_frame();
    compared.await.unwrap_or_else(|(error_code, why)| VerifyMirrorResponse {
        error_code,
        error_message: Some(why.into()),
        ..Default::default()
    })
}
