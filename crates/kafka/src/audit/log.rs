//! Starts and stops the audit log, and runs the tasks that write its outputs.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane, Sharded, Task, TaskClass};
use ailurus_security::audit::AuditRecord;

use super::files::AuditFiles;
use super::output::AuditOutput;
use super::recorder::Recorder;
use super::topic::{self, Appender};

/// The shard that writes the files, and the notes about the start and the stop.
const FIRST: ShardId = ShardId(0);

/// The first pause after a failed write. Each further one is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The longest pause, which is short compared with a failover.
const PAUSE_MAX: Duration = Duration::from_millis(320);

/// Failures are logged once a batch has waited this long. Shorter ones are ordinary failovers.
const QUIET_TIME: Duration = Duration::from_secs(3);

/// The audit log on all shards.
#[derive(Clone, Copy)]
pub struct AuditLog {
    appenders: Sharded<Appender>,
    /// `None` without `audit.enable`.
    parts: Option<Sharded<AuditShard>>,
}

struct AuditShard {
    recorder: Rc<Recorder>,
    /// Used only on [`FIRST`].
    files: Option<AuditFiles>,
    writers: RefCell<Vec<Task<()>>>,
}

impl AuditLog {
    /// Starts the audit log. Must be called on shard 0.
    pub fn start(cluster: Sharded<ClusterShard>) -> rt::LocalBoxFuture<AuditLog> {
        Box::pin(async move {
            let appenders = Appender::start(cluster).await;
            if !cluster.local().settings().audit_enable {
                return AuditLog { appenders, parts: None };
            }
            let run = rt::random_u64();
            let part = move |_| AuditShard {
                recorder: Rc::new(Recorder::new(cluster.local(), run)),
                files: AuditFiles::new(&cluster.local().settings()),
                writers: RefCell::default(),
            };
            let parts = Sharded::start(part).await;
            parts.map(Lane::Kafka, move |part| part.start_writers(appenders, parts)).await;
            parts.local().note("started");
            AuditLog { appenders, parts: Some(parts) }
        })
    }

    /// Returns the recorder of this shard, if auditing is enabled.
    pub(crate) fn recorder(self) -> Option<Rc<Recorder>> {
        self.parts.map(|parts| parts.local().recorder.clone())
    }

    /// Begins to write the events that wait to be merged, and merges no further ones. Call this
    /// early in a stop: if all brokers stop together, the audit topic soon has no majority.
    pub async fn flush_now(self) {
        let Some(parts) = self.parts else { return };
        parts.map(Lane::Kafka, |part| part.recorder.outputs().for_each(AuditOutput::flush_now)).await;
    }

    /// Writes all events, unless an output is stalled for `patience`. The note `stopped` follows
    /// only if nothing is lost. Must be called on shard 0, when no more events can come.
    pub fn stop(self, patience: Duration) -> rt::LocalBoxFuture<()> {
        Box::pin(async move {
            self.flush_now().await;
            if let Some(parts) = self.parts {
                let flushed = parts.map_async(Lane::Kafka, move |part| async move { part.flush(patience).await }).await;
                if !flushed.contains(&false) {
                    parts.local().note("stopped");
                    parts.local().flush(patience).await;
                }
                parts.map_async(Lane::Kafka, |part| async move { part.stop_writers().await }).await;
                // The calls of cancelled writers arrive before these.
                parts.map_async(Lane::Kafka, move |_| async move { parts.map(Lane::Kafka, |_| ()).await }).await;
                parts.stop().await;
            }
            Appender::stop(self.appenders).await;
        })
    }
}

impl AuditShard {
    fn start_writers(&self, appenders: Sharded<Appender>, parts: Sharded<AuditShard>) {
        let to_topic = async move |records: &[AuditRecord]| topic::append(appenders, records).await;
        let to_files = async move |records: &[AuditRecord]| {
            let records = records.to_vec();
            parts.on_async(FIRST, Lane::Kafka, |part| async move { part.append_to_files(&records).await }).await
        };
        self.recorder.cluster().set_auditor(Rc::<Recorder>::downgrade(&self.recorder));
        let mut writers = self.writers.borrow_mut();
        writers.push(rt::spawn(TaskClass::Kafka, write(self.recorder.topic().clone(), to_topic)));
        writers
            .extend(self.recorder.files().map(|output| rt::spawn(TaskClass::Kafka, write(output.clone(), to_files))));
    }

    async fn append_to_files(&self, records: &[AuditRecord]) -> Result<(), String> {
        let files = self.files.as_ref().expect("the output exists only with a directory");
        files.append(records).await.map_err(|error| format!("audit.file.dir: {error}"))
    }

    fn note(&self, kind: &'static str) {
        self.recorder.outputs().for_each(|output| output.add_note(kind));
    }

    /// Returns whether everything was written.
    async fn flush(&self, patience: Duration) -> bool {
        let mut is_complete = true;
        for output in self.recorder.outputs() {
            if !output.until(patience, || output.is_flushed()).await {
                let events = output.unreported();
                tracing::error!(events, "stopping with audit events that are not written");
                is_complete = false;
            }
        }
        is_complete
    }

    async fn stop_writers(&self) {
        for writer in self.writers.take() {
            writer.cancel().await;
        }
    }
}

/// Writes the batches of `output`, each one until it succeeds.
async fn write(output: Rc<AuditOutput>, append: impl AsyncFn(&[AuditRecord]) -> Result<(), String>) {
    loop {
        let batch = output.next_batch().await;
        let (mut pause, mut has_warned) = (PAUSE_MIN, false);
        while let Err(reason) = append(&batch.records).await {
            if !has_warned && output.waiting() >= QUIET_TIME {
                tracing::warn!(reason, "audit records cannot be written; trying again");
                has_warned = true;
            }
            rt::sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
        if has_warned {
            tracing::info!("audit records are written again");
        }
        output.on_written(&batch);
    }
}
