//! The Kafka API without sockets, for benchmarks of the handlers alone. Callers pass in the request
//! frames that a connection would read, and get the response frames that it would write.
//!
//! The other work of a connection is not done here: reading frames, keeping the order of responses,
//! and closing slow connections.

use std::net::Ipv4Addr;
use std::pin::pin;
use std::rc::Rc;

use ailurus_rt as rt;
use ailurus_wire::{LENGTH_BYTES, WireError};
use bytes::Bytes;

use crate::connection::client_context::ClientContext;
use crate::dispatch;
use crate::listener::ClientListener;
use crate::request::{Answer, RequestContext};
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;

thread_local! {
    /// The client of all requests. As on a connection, it is not allocated for each request.
    static CLIENT: Rc<ClientContext> =
        Rc::new(ClientContext::new((Ipv4Addr::LOCALHOST, 0).into(), rt::now(), ClientListener::plaintext().into()));
}

/// Returns the response of `shard` to a request, as the parts of one frame. `frame` begins with its
/// length. Returns `None` if a connection would send nothing or be closed. As on a connection,
/// memory for the frame is granted first, and the handler runs as its own task.
///
/// # Panics
/// If the frame has no valid request header.
pub fn answer(shard: Rc<KafkaShard>, frame: Bytes) -> impl Future<Output = Option<Vec<Bytes>>> {
    answer_for(CLIENT.with(Rc::clone), shard, frame)
}

/// Like [`answer`], for a request of this client.
pub(crate) async fn answer_for(client: Rc<ClientContext>, shard: Rc<KafkaShard>, frame: Bytes) -> Option<Vec<Bytes>> {
    let trace = RequestTrace::new(shard.slow_log(), &client);
    let request =
        admit(client, shard, frame.slice(LENGTH_BYTES..), trace).await.expect("the caller made a valid frame");
    let (answer, trace) = rt::spawn(rt::TaskClass::Kafka, dispatch::answer(request)).await;
    trace.set_response_bytes(answer.len());
    trace.end_now();
    match answer {
        Answer::Send(parts, _held) => Some(parts),
        Answer::Silence | Answer::Close | Answer::Reset => None,
    }
}

/// Waits for the memory of a frame without its length, and returns its request.
///
/// # Errors
/// The header is malformed.
pub(crate) async fn admit(
    client: Rc<ClientContext>,
    shard: Rc<KafkaShard>,
    frame: Bytes,
    trace: RequestTrace,
) -> Result<RequestContext, WireError> {
    let memory = shard.admission().for_frame(frame.len() as u64).all().clone();
    let bytes = (rt::net::footprint(frame.len()) as u64).min(memory.largest());
    let permit = trace.waiting_in(Stage::Memory, pin!(memory.acquire(bytes))).await;
    // The order is dropped, because no earlier response has to be sent first.
    let (request, _order) = RequestContext::new(shard, frame, permit, client, Rc::default(), trace)?;
    Ok(request)
}
