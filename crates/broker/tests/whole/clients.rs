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
    /// Returns a client that no other request uses.
    pub(super) fn take(&self) -> Client {
        self.idle.borrow_mut().pop().unwrap_or_else(new_client)
    }

    /// Sends a request in this version and returns the response. Concurrent requests use different
    /// connections, so none of them waits for the response to another one. If the returned future
    /// is dropped, its connection closes.
    pub(super) async fn call<R: Request>(&self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        let client = self.take();
        let response = client.call_in(Target::Any, version..=version, request).await?;
        self.idle.borrow_mut().push(client);
        Ok(response)
    }
}

/// A client that sends all of its requests over one connection.
pub(super) struct OneConnection(Client);

impl OneConnection {
    pub(super) fn new() -> Self {
        OneConnection(new_client())
    }

    /// Sends a request in this version and returns the response.
    pub(super) async fn call<R: Request>(&self, version: i16, request: &R) -> R::Response {
        self.try_call(version, request).await.unwrap()
    }

    /// Sends a request. Returns the response, or an error if the broker closes the connection.
    pub(super) async fn try_call<R: Request>(&self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        self.0.call_in(Target::Any, version..=version, request).await
    }
}

fn new_client() -> Client {
    Client::new(ClientConfig { honors_throttle: false, ..ClientConfig::default() })
}
