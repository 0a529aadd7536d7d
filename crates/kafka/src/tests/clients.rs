//! The clients with which the tests call the broker. They run on the broker's machine.

use std::cell::RefCell;

use ailurus_client::{Client, ClientConfig, ClientError, Target};
use ailurus_wire::Request;

/// Clients whose connections are open and idle.
#[derive(Default)]
pub(super) struct Clients {
    idle: RefCell<Vec<Client>>,
}

impl Clients {
    /// Sends a request in this version and returns the response. Concurrent requests use different
    /// connections, so none of them waits for the response to another one. If the returned future
    /// is dropped, its connection closes.
    pub(super) async fn call<R: Request>(&self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        let idle = self.idle.borrow_mut().pop();
        let client =
            idle.unwrap_or_else(|| Client::new(ClientConfig { honors_throttle: false, ..ClientConfig::default() }));
        let response = client.call_in(Target::Any, version..=version, request).await?;
        self.idle.borrow_mut().push(client);
        Ok(response)
    }
}
