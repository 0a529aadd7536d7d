//! Handles DescribeSlowRequests, a request that only Ailurus has.

use ailurus_kafka::request::RequestContext;
use ailurus_kafka::slow;
use ailurus_security::acl::Operation;
use ailurus_wire::describe_slow_requests::{DescribeSlowRequestsRequest, DescribeSlowRequestsResponse};

pub(crate) async fn describe_slow_requests(
    request: &mut RequestContext,
    body: DescribeSlowRequestsRequest,
) -> DescribeSlowRequestsResponse {
    match request.check_cluster(Operation::Describe) {
        Ok(()) => slow::describe(request, &body).await,
        Err(error_code) => DescribeSlowRequestsResponse { error_code, ..Default::default() },
    }
}
