//! Requests of transactions that get stuck on their connection.
//!
//! The client continues on a new connection. It either repeats the request or gives the
//! transaction up. The stuck request is lost, or arrives on the old connection: at once, or
//! together with one of the client's next requests, often in a later transaction.

use std::cell::RefCell;
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_client::client::interceptor::{HeldRequest, Interceptor};
use ailurus_rt as rt;
use ailurus_wire::ApiKey;

/// The requests that can get stuck.
const APIS: [ApiKey; 6] = [
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::Produce,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
];
/// The mean number of requests that overtake a stuck one. A transaction has about as many.
const OVERTAKING: u64 = 5;

/// The stuck requests of all instances of one processor.
pub(super) struct LateRequests {
    /// Number of requests in a million that get stuck.
    ppm: u32,
    held: RefCell<Vec<(ApiKey, HeldRequest)>>,
}

impl LateRequests {
    pub(super) fn new(ppm: u32) -> LateRequests {
        LateRequests { ppm, held: RefCell::default() }
    }
}

impl Interceptor for LateRequests {
    fn holds(&self, api: ApiKey) -> bool {
        if !APIS.contains(&api) {
            return false;
        }
        for (api, request) in self.held.borrow_mut().extract_if(.., |_| rt::random_below(OVERTAKING) == 0) {
            deliver(api, request);
        }
        rt::random_below(1_000_000) < u64::from(self.ppm)
    }

    fn hold(&self, api: ApiKey, request: HeldRequest) -> ClientError {
        let is_repeated = rt::random_below(2) == 0;
        tracing::info!(%api, is_repeated, "a request is stuck");
        match rt::random_below(6) {
            0 => drop(request),
            1 => deliver(api, request),
            _ => self.held.borrow_mut().push((api, request)),
        }
        match is_repeated {
            true => ClientError::Lost { peer: "a broker".to_owned(), why: format!("{api} is stuck") },
            false => ClientError::Timeout { what: format!("a stuck {api}"), after: Duration::ZERO, last: None },
        }
    }
}

fn deliver(api: ApiKey, request: HeldRequest) {
    tracing::info!(%api, "a stuck request continues");
    rt::spawn(rt::TaskClass::Kafka, request.deliver()).detach();
}
