//! The requests that take several steps on the shard: reads that wait, server-sent events, and the
//! streamed records of the v3 API.
//!
//! Each step checks the caller's credentials again. A step begins only after the client has taken
//! the result of the previous one.

use std::time::Duration;

use ailurus_http::ShardCalls;
use ailurus_rt::{self as rt, Sharded};
use bytes::Bytes;
use hyper::Response;
use tokio::time::{Instant, sleep, timeout_at};

use super::dispatch::ProxyShard;
use super::request::{ProxyReply, ProxyRequest};
use super::write::splitter::ObjectSplitter;
use super::write::v3::ENTRIES_MAX;
use crate::error::RestError;
use crate::http::body::{BODY_BYTES_MAX, BODY_TIME_MAX, BodyReader, check_size, too_slow};
use crate::http::caller::RestCaller;
use crate::http::media;
use crate::http::response::{LaterParts, ResponseParts, streamed};
use crate::shard::RestShard;

/// The first pause of a read that has found nothing. Each further one is twice as long.
const FIRST_PAUSE: Duration = Duration::from_millis(4);
/// The longest pause, and so the longest time for which a waiting read misses a new record.
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// The time for which a read is repeated after transient failures, such as an election.
const RETRY_TIME_MAX: Duration = Duration::from_secs(10);
/// The time for which a streamed record waits for further ones to share its batch.
const LINGER_TIME: Duration = Duration::from_millis(1);
/// The size of the streamed records at which they wait for no further ones.
const STEP_BYTES: usize = 256 << 10;

/// A request with its way to the shard.
pub(super) struct ProxyExchange {
    pub(super) calls: ShardCalls<RestShard>,
    pub(super) proxy: Sharded<ProxyShard>,
    pub(super) caller: RestCaller,
    pub(super) request: ProxyRequest,
}

impl ProxyExchange {
    /// Takes one step on the shard.
    async fn ask(&mut self) -> Result<ProxyReply, RestError> {
        self.request.user = self.caller.user().await?;
        let (proxy, request) = (self.proxy, self.request.clone());
        let mut reply = self.calls.run(async move |_| proxy.local().handle(request).await).await?;
        self.request.cursor = reply.cursor.take();
        Ok(reply)
    }

    /// Takes steps until the request has a result, or may wait no longer.
    pub(super) async fn ask_until_done(&mut self) -> Result<ProxyReply, RestError> {
        let (began, mut pause) = (rt::now(), FIRST_PAUSE);
        let mut worked_at = began;
        loop {
            let outcome = self.ask().await;
            let time_left = match &outcome {
                Ok(reply) => {
                    worked_at = rt::now();
                    reply.wait.unwrap_or_default().saturating_sub(began.elapsed())
                }
                Err(error) if error.is_transient && self.request.route.waits() => {
                    RETRY_TIME_MAX.saturating_sub(worked_at.elapsed())
                }
                Err(_) => Duration::ZERO,
            };
            if time_left.is_zero() {
                return outcome;
            }
            drop(outcome);
            sleep(pause.min(time_left)).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}

/// Answers with the events of a topic until the client leaves or a step fails.
pub(super) async fn follow(mut exchange: ProxyExchange) -> Result<Response<ResponseParts>, RestError> {
    // The first step does not wait, so that the client gets the head and its position at once.
    let first = match exchange.ask().await {
        Err(error) if error.is_transient => exchange.ask_until_done().await?,
        outcome => outcome?,
    };
    Ok(streamed(200, "text/event-stream", ResponseParts { first: first.body, later: Some(later_events(exchange)) }))
}

fn later_events(mut exchange: ProxyExchange) -> LaterParts {
    Box::pin(async move {
        match exchange.ask_until_done().await {
            Ok(reply) => ResponseParts { first: reply.body, later: Some(later_events(exchange)) },
            Err(error) => last_part(&[b"event: error\ndata: ", &error.body(), b"\n\n"]),
        }
    })
}

fn last_part(pieces: &[&[u8]]) -> ResponseParts {
    ResponseParts { first: pieces.concat().into(), later: None }
}

/// A body of concatenated records.
struct RecordUpload {
    exchange: ProxyExchange,
    body: BodyReader,
    splitter: ObjectSplitter,
    has_ended: bool,
}

/// Writes the records of a body as they arrive, and answers with one line for each.
pub(super) async fn produce(exchange: ProxyExchange, body: BodyReader) -> Result<Response<ResponseParts>, RestError> {
    let mut upload = Box::new(RecordUpload { exchange, body, splitter: ObjectSplitter::default(), has_ended: false });
    let first = upload.step().await?.ok_or_else(|| RestError::new(422, "the body has no record"))?;
    Ok(streamed(200, media::JSON, upload.parts(first)))
}

impl RecordUpload {
    fn parts(mut self: Box<Self>, first: Bytes) -> ResponseParts {
        if self.has_ended && self.body.buffer().trim_ascii().is_empty() {
            return ResponseParts { first, later: None };
        }
        let later = async move {
            match self.step().await {
                Ok(Some(results)) => self.parts(results),
                Ok(None) => last_part(&[]),
                Err(error) => last_part(&[&error.body(), b"\r\n"]),
            }
        };
        ResponseParts { first, later: Some(Box::pin(later)) }
    }

    /// Writes the next records, and returns their results. Returns `None` after the last record.
    async fn step(&mut self) -> Result<Option<Bytes>, RestError> {
        let Some(length) = self.receive_records().await? else { return Ok(None) };
        self.exchange.request.body = self.body.take(length);
        let reply = self.exchange.ask().await;
        self.exchange.request.body = Bytes::new();
        Ok(Some(reply?.body))
    }

    /// Waits for complete records, and returns the number of their bytes.
    async fn receive_records(&mut self) -> Result<Option<usize>, RestError> {
        let mut deadline = Instant::now() + BODY_TIME_MAX;
        loop {
            let (has_more, length) = (self.splitter.scan(self.body.buffer(), ENTRIES_MAX)?, self.body.buffer().len());
            self.body.reserve(self.body.capacity()).await?;
            if self.splitter.has_objects() {
                deadline = deadline.min(Instant::now() + LINGER_TIME);
            }
            if self.splitter.has_objects() && (has_more || self.has_ended || length >= STEP_BYTES) {
                return Ok(Some(self.splitter.take()));
            }
            if self.has_ended {
                let is_complete = self.body.buffer().trim_ascii().is_empty();
                return if is_complete { Ok(None) } else { Err(RestError::new(400, "the body ends within a record")) };
            }
            check_size(length, BODY_BYTES_MAX)?;
            match timeout_at(deadline, self.body.receive()).await {
                Ok(received) => self.has_ended = !received?,
                Err(_) if self.splitter.has_objects() => return Ok(Some(self.splitter.take())),
                Err(_) => return Err(too_slow()),
            }
        }
    }
}
