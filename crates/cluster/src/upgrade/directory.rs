//! Keeps the version of the data directory at the format level of the cluster, or at the one that
//! the controller is about to decide.
//!
//! One task writes the version, so a request that is cancelled leaves no write behind.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_storage::{DataDir, StorageError};

/// The pause after the version could not be written.
const WRITE_RETRY: Duration = Duration::from_secs(1);

/// The data directory with its desired format level: the higher one of `adopted` and `prepared`.
pub(crate) struct DirectoryLevel {
    data_dir: Rc<DataDir>,
    /// The level that the cluster has committed.
    adopted: Cell<FormatLevel>,
    /// The level that the controller has last asked for, with the time of its request.
    prepared: Cell<Option<(FormatLevel, rt::Instant)>>,
    /// The level that is durable. `None` during a write, and after one has failed.
    written: Cell<Option<FormatLevel>>,
    /// The error of the latest write that has failed.
    failure: RefCell<String>,
    changed: Notify,
}

impl DirectoryLevel {
    /// Gives the directory the version of the cluster's `level`. This undoes a preparation of the
    /// previous process, so the controller must have confirmed the level during this start.
    ///
    /// # Errors
    /// The version cannot be written, and the broker must not start.
    pub(crate) async fn new(data_dir: Rc<DataDir>, level: FormatLevel) -> Result<DirectoryLevel, StorageError> {
        let is_early = rt::planted!("finalize the data directory at the start");
        data_dir.set_level(if is_early { FormatLevel::NEWEST } else { level }).await?;
        let (prepared, failure, changed) = Default::default();
        Ok(DirectoryLevel {
            data_dir,
            adopted: Cell::new(level),
            prepared,
            written: Cell::new(Some(level)),
            failure,
            changed,
        })
    }

    /// Writes the desired level whenever it differs. Runs until the future is dropped.
    pub(crate) async fn run(&self) {
        loop {
            let level = self.changed.until(|| Some(self.desired()).filter(|it| Some(*it) != self.written.get())).await;
            self.written.set(None);
            let is_skipped = rt::planted!("keep the version of the data directory");
            let Err(error) = (if is_skipped { Ok(()) } else { self.data_dir.set_level(level).await }) else {
                self.written.set(Some(level));
                self.changed.notify_all();
                continue;
            };
            tracing::error!(%error, %level, "the format level of the data directory cannot be written");
            self.failure.replace(error.to_string());
            self.set_prepared(None);
            rt::sleep(WRITE_RETRY).await;
        }
    }

    /// Gives the directory the version of a level that is not decided yet.
    ///
    /// # Errors
    /// The reason why the version was not written. The preparation is given up then.
    pub(crate) async fn prepare(&self, level: FormatLevel) -> Result<(), String> {
        self.failure.replace("the broker stops".to_owned());
        self.set_prepared(Some((level, rt::now())));
        let outcome = || match self.desired() >= level {
            true => (self.written.get() >= Some(level)).then_some(Ok(())),
            false => Some(Err(self.failure.borrow().clone())),
        };
        self.changed.until(outcome).await
    }

    /// Waits until the directory has the version of a committed level, however long that takes.
    pub(crate) async fn adopt(&self, level: FormatLevel) {
        assert!(level >= self.adopted.replace(level), "the format level never decreases");
        self.changed.notify_all();
        self.changed.until(|| (self.written.get() >= Some(level)).then_some(())).await;
    }

    /// Returns the time of a preparation whose level is not adopted.
    pub(crate) fn prepared_at(&self) -> Option<rt::Instant> {
        self.prepared.get().filter(|(level, _)| *level > self.adopted.get()).map(|(_, at)| at)
    }

    /// Waits until [`DirectoryLevel::prepared_at`] has a value.
    pub(crate) async fn until_prepared(&self) -> rt::Instant {
        self.changed.until(|| self.prepared_at()).await
    }

    /// Undoes the preparation of the time `prepared_at`, unless another one has followed. Waits
    /// until the desired level is durable.
    pub(crate) async fn undo_preparation(&self, prepared_at: rt::Instant) {
        if self.prepared_at() == Some(prepared_at) {
            self.set_prepared(None);
        }
        self.changed.until(|| (self.written.get() == Some(self.desired())).then_some(())).await;
    }

    fn set_prepared(&self, prepared: Option<(FormatLevel, rt::Instant)>) {
        self.prepared.set(prepared);
        self.changed.notify_all();
    }

    fn desired(&self) -> FormatLevel {
        self.adopted.get().max(self.prepared.get().map(|(level, _)| level).unwrap_or_default())
    }
}
