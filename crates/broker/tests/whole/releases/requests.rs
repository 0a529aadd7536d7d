//! Requests that are repeated while partitions and coordinators have no leader or move.

use std::time::Duration;

use ailurus_client::{Client, ClientConfig, ClientError, Security, Target};
use ailurus_rt as rt;
use ailurus_security::sasl::Login;
use ailurus_wire::{ErrorCode, Request};

use crate::PORT;

pub(super) const SASL_PORT: u16 = PORT + 1;
/// The id of the clients that wrote the fixtures. A heartbeat with another id changes its member.
const CLIENT_ID: &str = "admin";

/// Returns a client with all rights. Requests for any broker go to this one.
pub(super) fn client_of(broker: usize) -> Client {
    client(format!("b{broker}:{PORT}"), None)
}

/// Returns a client that logs in at a broker.
pub(super) fn user_of(broker: usize, login: Login) -> Client {
    client(format!("b{broker}:{SASL_PORT}"), Some(login))
}

fn client(address: String, login: Option<Login>) -> Client {
    let (client_id, security) = (CLIENT_ID.into(), Security { login, ..Security::default() });
    Client::new(ClientConfig { bootstrap: vec![address], client_id, security, ..ClientConfig::default() })
}

/// Sends a request until `error_of` finds no error in the response. Panics if an error is final.
pub(super) async fn ask<R: Request>(
    client: &Client,
    target: Target<'_>,
    version: i16,
    request: &R,
    error_of: impl Fn(&R::Response) -> ErrorCode,
) -> R::Response {
    let what = format!("{} for {target:?}", R::API.name());
    let attempt = async || {
        let response = client.call_in(target, version..=version, request).await?;
        match error_of(&response) {
            ErrorCode::None => Ok(response),
            code => Err(ClientError::refused(&what, code, None)),
        }
    };
    client.retry(&what, attempt).await.unwrap()
}

/// Waits until `condition` is true. The step of the test has a deadline.
pub(super) async fn until(condition: impl AsyncFn() -> bool) {
    while !condition().await {
        rt::sleep(Duration::from_millis(100)).await;
    }
}
