//! Asks a broker for its slow or its sampled requests.

use ailurus_wire::describe_slow_requests::{DescribeSlowRequestsRequest, DescribeSlowRequestsResponse};

use crate::client::{Client, Target};
use crate::error::{ClientError, check};

impl Client {
    /// Returns the recorded requests of the broker behind this node. The request is not repeated.
    ///
    /// # Errors
    /// A broker that does not know the request closes the connection, which is
    /// [`ClientError::Lost`].
    pub async fn describe_slow_requests(
        &self,
        node: i32,
        request: &DescribeSlowRequestsRequest,
    ) -> Result<DescribeSlowRequestsResponse, ClientError> {
        let attempt = async || self.call_unadvertised(Target::Node(node), 0, request).await;
        let response = self.retry_if("asking for the slow requests", |_| false, attempt).await?;
        check(|| "the slow requests".to_owned(), response.error_code, None).map(|()| response)
    }
}
