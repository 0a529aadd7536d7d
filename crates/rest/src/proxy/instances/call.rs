//! A request to an instance and its result, as they travel between brokers.

use std::net::IpAddr;
use std::time::Duration;

use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::RelayedUser;
use ailurus_security::Principal;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::error::RestError;
use crate::proxy::request::{ProxyReply, ProxyRequest};
use crate::proxy::route::InstanceAction;

/// Identifies an instance in the cluster.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct InstanceKey {
    /// `None` for the anonymous principal.
    pub(super) user: Option<String>,
    pub(super) group: String,
    pub(super) name: String,
}

/// A request to an instance. Its body follows.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct InstanceCall {
    pub(super) key: InstanceKey,
    pub(super) address: IpAddr,
    pub(super) action: InstanceAction,
    pub(super) query: String,
    /// The name of the format that the client accepts.
    pub(super) format: Option<String>,
}

/// The answer of a broker. The body of a reply follows.
#[derive(Serialize, Deserialize)]
enum InstanceResult {
    Absent,
    Served { status: u16, wait_ms: Option<u64> },
    Refused { status: u16, code: i32, message: String, is_transient: bool },
}

/// The outcome of a call. It is `None` if the broker does not have the instance.
pub(super) type InstanceOutcome = Option<Result<ProxyReply, RestError>>;

impl InstanceCall {
    pub(super) fn new(request: &ProxyRequest, group: &str, name: &str, action: InstanceAction) -> Self {
        let RelayedUser { principal, address, .. } = &request.user;
        let user = (!principal.is_anonymous()).then(|| principal.name().to_owned());
        InstanceCall {
            key: InstanceKey { user, group: group.to_owned(), name: name.to_owned() },
            address: *address,
            action,
            query: request.query.clone(),
            format: request.format.map(|format| format.name().to_owned()),
        }
    }

    pub(super) fn user(&self) -> RelayedUser {
        let principal = self.key.user.as_deref().map_or(Principal::ANONYMOUS, Principal::user);
        RelayedUser { principal, address: self.address, listener: HttpListener::Proxy }
    }

    pub(super) fn encode(&self, body: &[u8]) -> Vec<u8> {
        [&postcard::to_vec(self).expect("a call is plain data"), body].concat()
    }

    pub(super) fn decode(bytes: &Bytes) -> Option<(InstanceCall, Bytes)> {
        postcard::take_from_bytes(bytes).ok().map(|(call, body)| (call, bytes.slice_ref(body)))
    }
}

pub(super) fn encode_outcome(outcome: InstanceOutcome) -> Bytes {
    let (result, body) = match outcome {
        None => (InstanceResult::Absent, Bytes::new()),
        Some(Ok(ProxyReply { status, body, wait, .. })) => {
            (InstanceResult::Served { status, wait_ms: wait.map(|wait| wait.as_millis() as u64) }, body)
        }
        Some(Err(RestError { status, code, message, is_transient })) => {
            (InstanceResult::Refused { status, code, message, is_transient }, Bytes::new())
        }
    };
    [&postcard::to_vec(&result).expect("a result is plain data"), &body[..]].concat().into()
}

pub(super) fn decode_outcome(bytes: &Bytes) -> InstanceOutcome {
    match postcard::take_from_bytes(bytes) {
        Ok((InstanceResult::Absent, _)) => None,
        Ok((InstanceResult::Served { status, wait_ms }, body)) => {
            let wait = wait_ms.map(Duration::from_millis);
            Some(Ok(ProxyReply { wait, ..ProxyReply::new(status, bytes.slice_ref(body)) }))
        }
        Ok((InstanceResult::Refused { status, code, message, is_transient }, _)) => {
            Some(Err(RestError { status, code, message, is_transient }))
        }
        Err(error) => Some(Err(RestError::uncertain(format_args!("another broker's answer cannot be read: {error}")))),
    }
}
