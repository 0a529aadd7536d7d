//! The thread on which the requests to a store run.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::ObjectStoreError;
use ailurus_rt::objects::{StoreBackend, StoreReply, StoreRequest, StoreResponse};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, oneshot};

use crate::cloud::CloudStore;
use crate::folder::FolderStore;

/// Maximum number of further threads, which look up names or wait for files.
const BLOCKING_THREADS_MAX: usize = 16;

/// The store that a worker serves.
pub(crate) enum StoreTarget {
    Cloud(CloudStore),
    Folder(Arc<FolderStore>),
}

/// The handle to the thread, which ends when the handle is dropped.
pub(crate) struct StoreWorker {
    runtime: Handle,
    target: Arc<StoreTarget>,
    /// Requests wait for a thread here, where a timeout frees their payloads. The queue of the
    /// thread pool would keep the payloads for as long as a file system hangs.
    file_threads: Arc<Semaphore>,
    time_max: Duration,
    _stop: oneshot::Sender<()>,
}

impl StoreWorker {
    pub(crate) fn start(target: StoreTarget, time_max: Duration) -> io::Result<StoreWorker> {
        let mut builder = Builder::new_current_thread();
        let runtime =
            builder.enable_all().max_blocking_threads(BLOCKING_THREADS_MAX).thread_name("store-io").build()?;
        let (stop, stopped) = oneshot::channel();
        let worker = StoreWorker {
            runtime: runtime.handle().clone(),
            target: Arc::new(target),
            file_threads: Arc::new(Semaphore::new(BLOCKING_THREADS_MAX)),
            time_max,
            _stop: stop,
        };
        ailurus_rt::start_thread("store", move || {
            _ = runtime.block_on(stopped);
            runtime.shutdown_background();
        })?;
        Ok(worker)
    }
}

impl StoreBackend for StoreWorker {
    fn start(&self, request: StoreRequest, reply: StoreReply) {
        let (target, file_threads, time_max) = (self.target.clone(), self.file_threads.clone(), self.time_max);
        self.runtime.spawn(async move {
            let result = tokio::time::timeout(time_max, serve(&target, file_threads, request)).await;
            let late = |_| Err(ObjectStoreError::Unavailable(format!("no answer within {} s", time_max.as_secs())));
            reply.send(result.unwrap_or_else(late));
        });
    }
}

async fn serve(
    target: &StoreTarget,
    file_threads: Arc<Semaphore>,
    request: StoreRequest,
) -> Result<StoreResponse, ObjectStoreError> {
    match target {
        StoreTarget::Cloud(cloud) => cloud.serve(request).await,
        StoreTarget::Folder(folder) => {
            let (folder, permit) = (folder.clone(), file_threads.acquire_owned().await);
            let served = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                folder.serve(request)
            });
            served.await.unwrap_or_else(|error| Err(ObjectStoreError::Unavailable(error.to_string())))
        }
    }
}
