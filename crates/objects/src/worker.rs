//! The thread on which the requests to a store run.

use std::io;
use std::sync::Arc;

use ailurus_rt::ObjectStoreError;
use ailurus_rt::objects::{StoreBackend, StoreReply, StoreRequest, StoreResponse};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, oneshot};

use crate::cloud::CloudStore;
use crate::copies::KeptCopies;
use crate::folder::FolderStore;
use crate::link::StoreLink;

/// Maximum number of further threads, which look up names or wait for files.
const BLOCKING_THREADS_MAX: usize = 16;

/// A file system shows no progress, so a request to a folder may take this many times of silence.
const FOLDER_SILENCES: u32 = 4;

/// The store that a worker serves.
pub(crate) enum StoreTarget {
    Cloud(Box<CloudStore>),
    Folder(Arc<FolderStore>),
}

/// The handle to the thread, which ends when the handle is dropped.
pub(crate) struct StoreWorker {
    runtime: Handle,
    target: Arc<StoreTarget>,
    /// Requests wait for a thread here, where a timeout frees their payloads. The queue of the
    /// thread pool would keep the payloads for as long as a file system hangs.
    file_threads: Arc<Semaphore>,
    link: Arc<StoreLink>,
    _stop: oneshot::Sender<()>,
}

impl StoreWorker {
    pub(crate) fn start(target: StoreTarget, link: Arc<StoreLink>) -> io::Result<StoreWorker> {
        let mut builder = Builder::new_current_thread();
        let runtime =
            builder.enable_all().max_blocking_threads(BLOCKING_THREADS_MAX).thread_name("store-io").build()?;
        let (stop, stopped) = oneshot::channel();
        let worker = StoreWorker {
            runtime: runtime.handle().clone(),
            target: Arc::new(target),
            file_threads: Arc::new(Semaphore::new(BLOCKING_THREADS_MAX)),
            link,
            _stop: stop,
        };
        ailurus_rt::start_background_thread("store", move || {
            _ = runtime.block_on(stopped);
            runtime.shutdown_background();
        })?;
        Ok(worker)
    }

    /// Returns what the store has kept of the deleted object `name`.
    pub(crate) async fn kept_copies(&self, name: String) -> KeptCopies {
        let target = self.target.clone();
        let asked = self.runtime.spawn(async move {
            match &*target {
                StoreTarget::Cloud(cloud) => cloud.kept_copies(&name).await,
                StoreTarget::Folder(_) => KeptCopies::default(),
            }
        });
        asked.await.unwrap_or_else(|error| KeptCopies { unknown: Some(error.to_string()), ..KeptCopies::default() })
    }
}

impl StoreBackend for StoreWorker {
    fn start(&self, request: StoreRequest, reply: StoreReply) {
        let (target, file_threads, link) = (self.target.clone(), self.file_threads.clone(), self.link.clone());
        self.runtime.spawn(async move {
            let turn = match &request {
                StoreRequest::Put { parts, .. } => Some(link.upload_turn(parts.iter().map(|it| it.len()).sum()).await),
                _ => None,
            };
            let result = match &*target {
                StoreTarget::Cloud(cloud) => cloud.serve(request).await,
                StoreTarget::Folder(folder) => {
                    let limit = link.silence_max() * FOLDER_SILENCES * turn.as_ref().map_or(1, |it| it.patience());
                    let late =
                        |_| Err(ObjectStoreError::Unavailable(format!("no answer within {} s", limit.as_secs())));
                    tokio::time::timeout(limit, serve_folder(folder.clone(), file_threads, request))
                        .await
                        .unwrap_or_else(late)
                }
            };
            if let Some(turn) = turn {
                turn.end(result.is_ok());
            }
            reply.send(result);
        });
    }
}

async fn serve_folder(
    folder: Arc<FolderStore>,
    file_threads: Arc<Semaphore>,
    request: StoreRequest,
) -> Result<StoreResponse, ObjectStoreError> {
    let permit = file_threads.acquire_owned().await;
    let served = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        folder.serve(request)
    });
    served.await.unwrap_or_else(|error| Err(ObjectStoreError::Unavailable(error.to_string())))
}
