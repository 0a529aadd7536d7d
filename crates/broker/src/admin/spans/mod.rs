//! Sends the slow and the sampled requests to an OTLP receiver over HTTP.
//!
//! One task on shard 0 takes the new requests of each shard, which encodes them itself. At most one
//! batch exists at a time. While the receiver fails, that batch is repeated, and the shards
//! overwrite their oldest requests. So no request waits for the receiver, and memory is bounded.

mod encoding;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_http_client::{HttpSession, SessionHeaders};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::slow::recorded_after;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::BrokerConfig;

use self::encoding::SpanSource;
use crate::error::StartError;

/// The path of traces below the URL of a receiver.
const TRACES_PATH: &str = "/v1/traces";
/// Size from which a batch takes the requests of no further shard. One shard adds less than 1 MiB,
/// and receivers commonly accept 4 MiB.
const BATCH_BYTES: usize = 1 << 20;
/// Time limit for sending a batch.
const SEND_TIME_MAX: Duration = Duration::from_secs(10);
/// The longest pause between two attempts with one batch, unless the interval is longer.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// Time for the last batches when the broker stops.
const STOP_TIME_MAX: Duration = Duration::from_secs(1);
/// The least time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The statuses after which OTLP allows another attempt.
const RETRIABLE_STATUSES: [u16; 4] = [429, 502, 503, 504];

/// The export of spans, if the settings ask for one.
pub(crate) struct SpanExport(Option<SpanExportState>);

enum SpanExportState {
    Prepared { session: HttpSession, interval: Duration },
    Running { exporter: Rc<SpanExporter>, task: rt::Task<()> },
}

struct SpanExporter {
    session: HttpSession,
    shards: Sharded<KafkaShard>,
    source: SpanSource,
    /// For each shard, the sequence number of the last request that was taken.
    cursors: Vec<Cell<i64>>,
    /// The shard with which the next batch begins.
    next_shard: Cell<usize>,
    /// The encoded requests that the receiver has not accepted yet, and their number.
    batch: RefCell<(Vec<u8>, u64)>,
    /// The requests that will never be sent, since the last warning.
    lost: Cell<u64>,
    warned_at: Cell<Option<rt::Instant>>,
}

impl SpanExport {
    /// Checks the settings, and connects to nothing.
    pub(crate) fn check(config: &BrokerConfig) -> Result<(), StartError> {
        headers(config).map(drop)
    }

    /// Checks the settings, and starts the thread for HTTP if they name a receiver.
    pub(crate) fn prepare(config: &BrokerConfig) -> Result<SpanExport, StartError> {
        let headers = headers(config)?;
        let Some(endpoint) = config.slow_request_otlp_endpoint.as_deref().filter(|url| !url.is_empty()) else {
            return Ok(SpanExport(None));
        };
        let session = HttpSession::with_headers(traces_url(endpoint), headers, SEND_TIME_MAX).map_err(|error| {
            StartError::new(rt::Fatal::System, format!("cannot start the thread for spans: {error}"))
        })?;
        let interval = Duration::from_millis(config.slow_request_otlp_interval_ms as u64);
        Ok(SpanExport(Some(SpanExportState::Prepared { session, interval })))
    }

    /// Begins to send the requests that these shards record.
    pub(crate) fn attach(&mut self, shards: Sharded<KafkaShard>) {
        let Some(SpanExportState::Prepared { session, interval }) = self.0.take() else { return };
        let cluster = shards.local().cluster().clone();
        let source = SpanSource {
            cluster_id: cluster.cluster_id().to_owned(),
            broker: cluster.node().0,
            release: cluster.release().name.clone(),
        };
        let exporter = Rc::new(SpanExporter {
            session,
            shards,
            source,
            cursors: (0..rt::shard_count()).map(|_| Cell::new(0)).collect(),
            next_shard: Cell::new(0),
            batch: RefCell::default(),
            lost: Cell::new(0),
            warned_at: Cell::new(None),
        });
        let task = rt::spawn(rt::TaskClass::Admin, exporter.clone().run(interval));
        self.0 = Some(SpanExportState::Running { exporter, task });
    }

    /// Makes one short attempt to send the remaining requests.
    pub(crate) async fn stop(self) {
        let Some(SpanExportState::Running { exporter, task }) = self.0 else { return };
        task.cancel().await;
        if !matches!(rt::timeout(STOP_TIME_MAX, exporter.send_new()).await, Ok(Ok(()))) {
            tracing::warn!("the last spans were not accepted by slow.request.otlp.endpoint");
        }
    }
}

impl SpanExporter {
    async fn run(self: Rc<Self>, interval: Duration) {
        let mut pause = interval;
        loop {
            rt::sleep(pause).await;
            let outcome = self.send_new().await;
            pause = if outcome.is_ok() { interval } else { (2 * pause).min(PAUSE_MAX).max(interval) };
            self.warn(outcome.err());
        }
    }

    /// Sends the batch that has failed before, and then the new requests of each shard.
    async fn send_new(&self) -> Result<(), String> {
        self.send_batch().await?;
        for _ in &self.cursors {
            let shard = self.next_shard.get();
            self.take_from(shard).await;
            self.next_shard.set((shard + 1) % self.cursors.len());
            if self.batch.borrow().0.len() >= BATCH_BYTES {
                self.send_batch().await?;
            }
        }
        self.send_batch().await
    }

    async fn take_from(&self, shard: usize) {
        let (source, after) = (self.source.clone(), self.cursors[shard].get());
        let take = move |shard: &Rc<KafkaShard>| {
            let new = recorded_after(shard, after);
            let encoded = (!new.requests.is_empty()).then(|| source.encode(&new.requests, rt::random_u64));
            (encoded.unwrap_or_default(), new.requests.len() as u64, new.last, new.missed)
        };
        let (encoded, count, last, missed) = self.shards.on(ShardId(shard as u16), Lane::Admin, take).await;
        self.cursors[shard].set(last);
        self.lost.set(self.lost.get() + missed);
        let mut batch = self.batch.borrow_mut();
        batch.0.extend(encoded);
        batch.1 += count;
    }

    /// Sends the batch, and keeps it only if another attempt can succeed.
    async fn send_batch(&self) -> Result<(), String> {
        let body = self.batch.borrow().0.clone();
        if body.is_empty() {
            return Ok(());
        }
        let status = self.session.send("POST", "", body.into()).await.map_err(|error| error.to_string())?.status;
        if !RETRIABLE_STATUSES.contains(&status) {
            let (_, count) = self.batch.take();
            if (200..300).contains(&status) {
                return Ok(());
            }
            self.lost.set(self.lost.get() + count);
        }
        Err(format!("it answers with the status {status}"))
    }

    /// Logs a failure and the lost requests, unless the last warning is recent.
    fn warn(&self, failure: Option<String>) {
        let is_due = self.warned_at.get().is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if !is_due || (failure.is_none() && self.lost.get() == 0) {
            return;
        }
        self.warned_at.set(Some(rt::now()));
        let lost_requests = self.lost.take();
        match failure {
            Some(reason) => tracing::warn!(lost_requests, "cannot send spans to slow.request.otlp.endpoint: {reason}"),
            None => tracing::warn!(lost_requests, "some requests were not sent to slow.request.otlp.endpoint"),
        }
    }
}

fn headers(config: &BrokerConfig) -> Result<SessionHeaders, StartError> {
    let list = config.slow_request_otlp_headers.as_ref().map_or("", |secret| secret.expose());
    SessionHeaders::parse(list, "application/x-protobuf")
        .map_err(|reason| StartError::settings(format!("slow.request.otlp.headers: {reason}")))
}

/// Returns the URL for traces, from that URL or from the one of the whole receiver.
fn traces_url(endpoint: &str) -> String {
    let base = endpoint.trim_end_matches('/');
    format!("{}{TRACES_PATH}", base.strip_suffix(TRACES_PATH).unwrap_or(base))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_traces_is_added_once() {
        for endpoint in ["http://a:4318", "http://a:4318/", "http://a:4318/v1/traces", "http://a:4318/v1/traces/"] {
            assert_eq!(traces_url(endpoint), "http://a:4318/v1/traces");
        }
        assert_eq!(traces_url("https://a/otlp"), "https://a/otlp/v1/traces");
    }
}
