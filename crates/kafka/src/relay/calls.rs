//! The calls of the HTTP API to other brokers.
//!
//! A call must reserve space for its response before the size is known. So it reserves little, and
//! the other broker keeps a larger response until a second call collects it.
//!
//! Invariants:
//! - The calls to one broker leave half of their connection to the other channels, unless a single
//!   request or response is larger than that.
//! - No request is sent twice.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Semaphore, race};
use ailurus_model::{NodeId, ShardId};
use ailurus_rpc::{CallError, Channel, Content};
use ailurus_rt as rt;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::abortable::Abortable;
use super::error::RelayError;
use crate::shard::KafkaShard;

/// Bytes that the calls to one broker may occupy, of the 8 MiB that a connection allows.
const CALLS_BYTES_MAX: u64 = 4 << 20;
/// Bytes that a call reserves for its response.
const RESPONSE_BYTES: usize = 128 << 10;
/// Bytes that a [`CallResult`] takes at most.
const RESULT_BYTES_MAX: usize = 24;
/// Time limit for a call.
const CALL_TIME_MAX: Duration = Duration::from_secs(15);
/// The time for which a large response is kept.
const KEPT_TIME: Duration = Duration::from_secs(5);
/// Further large responses are refused while the kept ones have this many bytes.
const KEPT_BYTES_MAX: usize = 16 << 20;

/// The beginning of a call.
#[derive(Serialize, Deserialize)]
enum CallPurpose {
    /// The request follows.
    Request,
    /// Asks for the response that is kept under this ticket.
    Collect(u64),
}

/// The beginning of the response to a call.
#[derive(Serialize, Deserialize)]
enum CallResult {
    /// The response follows.
    Answered,
    Refused,
    /// The response is larger than the call allows.
    Kept {
        ticket: u64,
        bytes: u32,
    },
}

/// Makes and serves calls on the channels of the HTTP API.
pub struct RelayCalls {
    shard: Rc<KafkaShard>,
    /// The free part of [`CALLS_BYTES_MAX`] for each broker.
    space: RefCell<BTreeMap<NodeId, Rc<Semaphore>>>,
    /// The responses that wait for their second call, by ticket.
    kept: RefCell<BTreeMap<u64, Bytes>>,
    /// Random at first, so that a ticket from before a restart finds no response.
    next_ticket: Cell<Option<u64>>,
    work: Abortable,
}

impl RelayCalls {
    pub(super) fn new(shard: Rc<KafkaShard>) -> Rc<Self> {
        let (space, kept, next_ticket, work) = Default::default();
        Rc::new(RelayCalls { shard, space, kept, next_ticket, work })
    }

    pub(super) async fn stop(&self) {
        self.work.abort().await;
    }

    /// Answers the requests that members of the cluster send on `channel`. `None` refuses one.
    pub fn serve(
        self: &Rc<Self>,
        channel: Channel,
        answer: impl Fn(Bytes) -> rt::LocalBoxFuture<Option<Bytes>> + 'static,
    ) {
        let (calls, answer) = (Rc::downgrade(self), Rc::new(answer));
        self.shard.cluster().rpc().on_requests(channel, move |connection, call, bytes_max| {
            let calls = calls.upgrade().filter(|_| connection.remote().broker.cluster.is_some());
            let answer = answer.clone();
            Box::pin(async move {
                let Some(calls) = calls else { return Content::default() };
                let response = match postcard::take_from_bytes(&call.head) {
                    Ok((CallPurpose::Request, request)) => {
                        calls.work.run(async { answer(call.head.slice_ref(request)).await }).await.flatten()
                    }
                    Ok((CallPurpose::Collect(ticket), _)) => calls.kept.borrow_mut().remove(&ticket),
                    Err(_) => None,
                };
                Content::head(calls.fit(response, bytes_max as usize))
            })
        });
    }

    /// Returns the response to a call that allows `bytes_max`.
    fn fit(self: &Rc<Self>, response: Option<Bytes>, bytes_max: usize) -> Bytes {
        let has_space = || self.kept.borrow().values().map(Bytes::len).sum::<usize>() < KEPT_BYTES_MAX;
        match response {
            Some(response) if response.len() + RESULT_BYTES_MAX <= bytes_max => {
                encode(&CallResult::Answered, &response)
            }
            Some(response) if has_space() => {
                let bytes = u32::try_from(response.len()).unwrap_or(u32::MAX);
                encode(&CallResult::Kept { ticket: self.keep(response), bytes }, &[])
            }
            _ => encode(&CallResult::Refused, &[]),
        }
    }

    /// Keeps a response for [`KEPT_TIME`], and returns its ticket.
    fn keep(self: &Rc<Self>, response: Bytes) -> u64 {
        let ticket = self.next_ticket.get().unwrap_or_else(rt::random_u64);
        self.next_ticket.set(Some(ticket.wrapping_add(1)));
        self.kept.borrow_mut().insert(ticket, response);
        let calls = self.clone();
        let expiry = async move {
            calls.work.run(rt::sleep(KEPT_TIME)).await;
            calls.kept.borrow_mut().remove(&ticket);
        };
        rt::spawn(rt::TaskClass::Admin, expiry).detach();
        ticket
    }

    /// Sends a request to another broker, and returns the response.
    ///
    /// # Errors
    /// The broker is unreachable or refuses, or the call fails.
    pub async fn call(&self, broker: NodeId, channel: Channel, request: &[u8]) -> Result<Bytes, RelayError> {
        let first = self.exchange(broker, channel, encode(&CallPurpose::Request, request), RESPONSE_BYTES).await?;
        let last = match first {
            (CallResult::Kept { ticket, bytes }, _) => {
                let call = encode(&CallPurpose::Collect(ticket), &[]);
                self.exchange(broker, channel, call, bytes as usize + RESULT_BYTES_MAX).await?
            }
            whole => whole,
        };
        match last {
            (CallResult::Answered, response) => Ok(response),
            _ => Err(RelayError::Refused),
        }
    }

    async fn exchange(
        &self,
        broker: NodeId,
        channel: Channel,
        call: Bytes,
        bytes_max: usize,
    ) -> Result<(CallResult, Bytes), RelayError> {
        if !self.shard.brokers().is_alive(broker) {
            return Err(RelayError::Unreachable(broker));
        }
        let space = self.space.borrow_mut().entry(broker).or_insert_with(|| Semaphore::new(CALLS_BYTES_MAX)).clone();
        let _space = space.acquire(((call.len() + bytes_max) as u64).min(CALLS_BYTES_MAX)).await;
        let bytes_max = u32::try_from(bytes_max).map_err(|_| CallError::TooLarge)?;
        let peer = self.shard.cluster().rpc().peer(broker, ShardId(0));
        // A call to a broker that has just failed would wait for a connection until its time limit.
        let failed = self.shard.cluster().changed().until(|| (!self.shard.brokers().is_alive(broker)).then_some(()));
        let called = race(peer.call(channel, Content::head(call), bytes_max, CALL_TIME_MAX), failed).await;
        let response = called.ok_or(RelayError::Unreachable(broker))??.head;
        let (result, rest) = postcard::take_from_bytes(&response).map_err(|_| CallError::Unserved)?;
        Ok((result, response.slice_ref(rest)))
    }
}

/// Returns `head` in the encoding of postcard, and then `rest`.
pub(super) fn encode(head: &impl Serialize, rest: &[u8]) -> Bytes {
    let mut bytes = postcard::to_vec(head).expect("heads are plain data");
    bytes.extend_from_slice(rest);
    bytes.into()
}
