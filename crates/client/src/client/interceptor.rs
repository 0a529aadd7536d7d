//! Requests that arrive late, twice or never, for tests of brokers.
//!
//! A request can be stuck in a network or in a broker for any time. Its client then gives up the
//! connection and continues on a new one. An [`Interceptor`] causes this for chosen requests.

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::ApiKey;
use bytes::Bytes;

use crate::ClientError;
use crate::connection::BrokerConnection;

/// Time for which the connection of a delivered request stays open, so that the broker handles it.
const LINGER: Duration = Duration::from_secs(5);

/// Takes requests of a client out of the normal flow.
pub trait Interceptor {
    /// Returns whether to hold the request of `api` that the client is about to send.
    fn holds(&self, api: ApiKey) -> bool;

    /// Takes the request, and returns the error with which the client's attempt fails.
    fn hold(&self, api: ApiKey, request: HeldRequest) -> ClientError;
}

/// A request that was not sent, with its connection. The client sends nothing more on this
/// connection. Dropping the value loses the request.
pub struct HeldRequest {
    pub(crate) connection: Rc<BrokerConnection>,
    pub(crate) frame: Vec<Bytes>,
}

impl HeldRequest {
    /// Sends the request, and ignores the response. The request is lost if its connection was
    /// closed in the meantime.
    pub async fn deliver(self) {
        if self.connection.write(self.frame).await.is_ok() {
            rt::sleep(LINGER).await;
        }
    }
}
