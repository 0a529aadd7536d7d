//! Reads the frames of a connection, each into memory that was granted for it.
//!
//! A client decides how large a frame it announces, and when it sends the frame. So that clients
//! that announce much and send little cannot use up the memory for frames, incomplete frames hold
//! at most half of it:
//!
//! - While incomplete frames hold little, a frame gets all of its memory at once.
//! - Otherwise the frame is received in parts of [`PART`] bytes. Each part waits in the kernel's
//!   receive buffer, where it takes no memory of the broker, and gets memory once it has arrived. A
//!   small frame is one part.
//! - If there is no memory for the next part, the frame waits in a queue for all the memory that it
//!   still needs. This wait ends, because other incomplete frames hold at most half of the memory.
//!   So frames never wait for each other for ever.
//!
//! An incomplete frame that is received in parts and holds memory must arrive at a minimum pace
//! while other frames wait for memory (see `liveness`). Where clients have principals, such frames
//! also take from the allowance of their principal, so one principal cannot fill the queue.

use std::io;
use std::pin::pin;
use std::rc::Rc;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{self as rt, ConnRx, Permit};
use ailurus_wire::LENGTH_BYTES;
use bytes::Bytes;

use crate::connection::client_context::ClientContext;
use crate::connection::liveness::Liveness;
use crate::connection::refusals::{other_protocol, why_too_large};
use crate::request::request_memory::{FrameMemory, Incomplete, SMALL};
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;

/// Size of the parts in which a frame is received, in bytes. The kernel's receive buffer holds this
/// much by default.
const PART: usize = SMALL as usize;

/// A frame without its length prefix, and the memory granted for it.
pub(crate) type RequestFrame = (Bytes, Permit);

/// The reason why no further frame is read.
pub(crate) enum ReadEnd {
    /// The client sent a frame that the broker refuses, for this reason.
    Refused(&'static str),
    /// The connection ended inside a frame.
    Cut,
    /// The connection failed, or must be closed at once.
    Gone,
}

impl ReadEnd {
    fn of(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => ReadEnd::Cut,
            _ => ReadEnd::Gone,
        }
    }
}

/// Reads the next frame, as soon as the quotas of `client` allow it. Returns it with the trace of
/// its request, or `None` at the end of the connection.
pub(crate) async fn next_frame(
    shard: &KafkaShard,
    rx: &mut ConnRx,
    liveness: &Liveness,
    client: &Rc<ClientContext>,
) -> Result<Option<(RequestFrame, RequestTrace)>, ReadEnd> {
    let Some(length) = liveness.reading(rx.read(LENGTH_BYTES)).await.map_err(ReadEnd::of)? else { return Ok(None) };
    let prefix: [u8; LENGTH_BYTES] = length[..].try_into().expect("as many bytes as were asked for");
    let length =
        usize::try_from(i32::from_be_bytes(prefix)).map_err(|_| ReadEnd::Refused("a frame has a negative length"))?;
    if length > frame_bytes_max(shard) {
        log_too_large(shard, length, prefix);
        return Err(ReadEnd::Refused(why_too_large(prefix)));
    }
    let trace = RequestTrace::new(shard.slow_log(), client);
    if length > rx.ahead() {
        trace.enter(Stage::Receive);
    }
    if shard.accounts().is_active() && client.throttle().may_delay(length) {
        // The frame may be charged in advance, so it must be more than an announcement.
        liveness.reading(rx.arrived(length.min(PART))).await.map_err(ReadEnd::of)?;
        let principal = client.principal().clone();
        let readable = Box::pin(client.throttle().until_readable(shard.accounts(), principal, length));
        trace.waiting_in(Stage::Quota, readable).await;
    }
    let frame = read(shard, rx, length, liveness, client, &trace).await;
    let frame = frame.inspect_err(|_| _ = client.throttle().release(shard.accounts(), length))?;
    let bytes_in = &shard.stats().bytes_in;
    bytes_in.set(bytes_in.get() + length as u64 + LENGTH_BYTES as u64);
    Ok(Some((frame, trace)))
}

/// Returns the size in bytes of the largest frame that is read.
fn frame_bytes_max(shard: &KafkaShard) -> usize {
    (shard.settings().socket_request_max_bytes as usize).min(shard.admission().frame_bytes_max() as usize)
}

/// Logs the limit that a request of `length` bytes exceeds.
#[cold]
fn log_too_large(shard: &KafkaShard, length: usize, prefix: [u8; LENGTH_BYTES]) {
    if other_protocol(prefix).is_none() {
        let is_allowed = length <= shard.settings().socket_request_max_bytes as usize;
        let limit = if is_allowed { rt::Limit::RequestMemory } else { rt::Limit::RequestBytes };
        limit.reached(format_args!("a request has {length} bytes, and {} are allowed", frame_bytes_max(shard)));
    }
}

async fn read(
    shard: &KafkaShard,
    rx: &mut ConnRx,
    length: usize,
    liveness: &Liveness,
    client: &ClientContext,
    trace: &RequestTrace,
) -> Result<RequestFrame, ReadEnd> {
    let memory = shard.admission().for_frame(length as u64);
    // A frame that takes more than the largest permit is charged with the largest permit.
    let bytes = (rt::net::footprint(length) as u64).min(memory.all().largest());
    if length <= rx.ahead() {
        let permit = trace.waiting_in(Stage::Memory, pin!(memory.all().acquire(bytes))).await;
        return Ok((receive(rx, length, liveness).await?, permit));
    }
    // Without security, all clients have one principal, and an allowance would only slow them down.
    let has_principal = || !client.principal().is_anonymous() || shard.cluster().authorizer().is_some();
    if (bytes <= memory.allowance_bytes() || !has_principal())
        && let Some(granted) = memory.for_whole(bytes)
    {
        let frame = receive(rx, length, liveness).await?;
        return Ok((frame, granted.permit));
    }
    let allowance = (length > PART && has_principal()).then(|| memory.allowance(&client.principal()));
    let _allowed = match &allowance {
        Some(allowance) => {
            // A client that only announces a frame must hold nothing.
            liveness.reading(rx.arrived(PART)).await.map_err(ReadEnd::of)?;
            Some(trace.waiting_in(Stage::Memory, pin!(allowance.acquire(bytes.min(memory.allowance_bytes())))).await)
        }
        None => None,
    };
    let frame = Box::pin(receive_in_parts(rx, length, bytes, memory, allowance.as_ref(), liveness, trace)).await;
    liveness.end_pace();
    frame
}

async fn receive(rx: &mut ConnRx, length: usize, liveness: &Liveness) -> Result<Bytes, ReadEnd> {
    let frame = liveness.reading(rx.read(length)).await.map_err(ReadEnd::of)?;
    frame.ok_or(ReadEnd::Cut)
}

/// Receives a frame of `length` bytes in parts. The frame takes `bytes` bytes of memory.
async fn receive_in_parts(
    rx: &mut ConnRx,
    length: usize,
    bytes: u64,
    memory: &FrameMemory,
    allowance: Option<&Rc<Semaphore>>,
    liveness: &Liveness,
    trace: &RequestTrace,
) -> Result<RequestFrame, ReadEnd> {
    // The buffer is allocated once memory for its first part is granted, because a client may
    // announce a frame and send nothing of it.
    let mut begun: Option<rt::net::Frame> = None;
    let begin = || rt::net::Frame::in_parts(length);
    let mut held: Option<Incomplete> = None;
    loop {
        let missing = begun.as_ref().map_or(length, rt::net::Frame::missing);
        let part = missing.min(PART);
        let arrived = liveness.reading(rx.arrived(part)).await.map_err(ReadEnd::of)?;
        let is_last = part == missing;
        let granted = if is_last { None } else { memory.for_part(part as u64) };
        let Some(granted) = granted else {
            // A frame that waits for memory is not received, so it cannot keep a pace.
            liveness.end_pace();
            let wanted = bytes - held.as_ref().map_or(0, |held| held.permit.bytes());
            let mut permit = trace.waiting_in(Stage::Memory, pin!(memory.all().acquire(wanted))).await;
            if !(is_last && arrived) {
                liveness.begin_pace(memory.all(), allowance);
            }
            let frame = begun.unwrap_or_else(begin);
            let frame = liveness.reading(rx.read_part(frame, missing)).await.map_err(ReadEnd::of)?;
            held.into_iter().for_each(|held| permit.join(held.permit));
            return Ok((frame.freeze(), permit));
        };
        // Even the first part may be incomplete: with TLS, its last record may lack its end.
        liveness.begin_pace(memory.all(), allowance);
        let frame = begun.unwrap_or_else(begin);
        begun = Some(liveness.reading(rx.read_part(frame, part)).await.map_err(ReadEnd::of)?);
        match &mut held {
            Some(held) => held.join(granted),
            None => held = Some(granted),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use ailurus_rt::sim::{NetworkFaults, Sim, SimConfig};

    use super::*;
    use crate::request::request_memory::RequestMemory;

    /// Sends a little less than one part, and nothing more.
    async fn stop_within_a_part(conn: rt::Conn) {
        let (_rx, mut tx) = conn.split();
        tx.write(vec![vec![0; PART - 1].into()]).await.unwrap();
        std::future::pending::<()>().await;
    }

    /// A small receive buffer ends the wait for a part early, as an incomplete record of TLS does.
    #[test]
    fn a_frame_that_stops_within_its_first_part_is_too_slow() {
        const SECOND: Duration = Duration::from_secs(1);
        let case = || async {
            let listener = rt::Listener::bind((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
            let addr = listener.local_addr();
            let sending = listener.serve_here(rt::Lane::Kafka, rt::StopRequest::new(), stop_within_a_part);
            let _sending = rt::spawn(rt::TaskClass::Kafka, sending);
            let (mut rx, _tx) = rt::Conn::connect(addr).await.unwrap().split();
            let (admission, liveness) = (RequestMemory::of(64 << 20), Liveness::new(rx.closer()));
            let memory = admission.for_frame(2 * SMALL);
            let trace = RequestTrace::default();
            let mut frame = pin!(receive_in_parts(&mut rx, 2 * PART, 2 * SMALL, memory, None, &liveness, &trace));
            assert!(rt::timeout(SECOND, &mut frame).await.is_err());

            let _other = memory.all().acquire(memory.all().largest()).await;
            let mut waiting = pin!(memory.all().acquire(memory.all().largest()));
            assert!(rt::timeout(SECOND, &mut waiting).await.is_err());
            assert!(liveness.is_too_slow(rt::now() + 60 * SECOND));
        };
        let network = NetworkFaults { buffer_bytes: 4000, ..NetworkFaults::default() };
        Sim::new(0, SimConfig { network, ..SimConfig::default() }).run(case).finished();
    }
}
