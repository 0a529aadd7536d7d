//! Object stores, such as S3: named objects that are written once and read in ranges.
//!
//! A real store is a [`StoreBackend`], which works on threads of its own, so no shard waits for it.
//! A simulated world has one store for all its machines.
//!
//! Callers may rely only on what every supported store guarantees:
//! - An object is visible completely or not at all, and after a successful write it is visible to
//!   all reads and listings.
//! - A request that has failed or was dropped may still take effect, at any later time.
//! - A listing has no order.

pub(crate) mod messages;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

pub use messages::{ObjectListing, ObjectStoreError, StoreRequest, StoreResponse};

/// The pauses after which a [patient](ObjectStore::patient) handle repeats a request.
const RETRY_PAUSES: [Duration; 4] =
    [Duration::from_millis(100), Duration::from_millis(300), Duration::from_millis(900), Duration::from_millis(2700)];
/// The time after which a request is not repeated. A silent store would otherwise multiply the time
/// limit of its backend.
const RETRY_TIME_MAX: Duration = Duration::from_secs(10);

/// A real store.
pub trait StoreBackend: Send + Sync {
    /// Begins a request without blocking. The backend answers every request within a time limit.
    fn start(&self, request: StoreRequest, reply: StoreReply);
}

/// The way back from a [`StoreBackend`] to the task that waits. It may be used on any thread.
pub struct StoreReply(oneshot::Sender<Result<StoreResponse, ObjectStoreError>>);

impl StoreReply {
    /// Completes the request.
    pub fn send(self, result: Result<StoreResponse, ObjectStoreError>) {
        // The task may have given up.
        let _ = self.0.send(result);
    }
}

/// A handle to an object store, which all shards may use.
#[derive(Clone)]
pub struct ObjectStore {
    kind: StoreKind,
    is_read_only: bool,
    is_patient: bool,
}

#[derive(Clone)]
enum StoreKind {
    Real(Arc<dyn StoreBackend>),
    #[cfg(feature = "sim")]
    Simulated,
}

impl ObjectStore {
    /// Returns a handle to a real store.
    pub fn new(backend: Arc<dyn StoreBackend>) -> ObjectStore {
        ObjectStore { kind: StoreKind::Real(backend), is_read_only: false, is_patient: false }
    }

    /// Returns a handle to the store of the simulated world in which it is used.
    #[cfg(feature = "sim")]
    pub fn simulated() -> ObjectStore {
        ObjectStore { kind: StoreKind::Simulated, is_read_only: false, is_patient: false }
    }

    /// Returns a handle that refuses writes and deletions without sending them.
    #[must_use]
    pub fn read_only(self) -> ObjectStore {
        ObjectStore { is_read_only: true, ..self }
    }

    /// Returns a handle that repeats each request a few times while the store is unavailable.
    /// Otherwise one throttled request would fail a job that has many.
    #[must_use]
    pub fn patient(&self) -> ObjectStore {
        ObjectStore { is_patient: true, ..self.clone() }
    }

    /// Returns whether the handle comes from [`ObjectStore::read_only`].
    pub fn is_read_only(&self) -> bool {
        self.is_read_only
    }

    /// Writes an object.
    ///
    /// # Errors
    /// [`ObjectStoreError`]. The object may exist nevertheless, or appear later.
    pub async fn put(&self, name: String, parts: Vec<Bytes>) -> Result<(), ObjectStoreError> {
        self.call(StoreRequest::Put { name, parts }).await.map(drop)
    }

    /// Reads exactly the bytes in `range`.
    ///
    /// # Errors
    /// [`ObjectStoreError`], also if the store returns another number of bytes.
    pub async fn get(&self, name: String, range: Range<u64>) -> Result<Bytes, ObjectStoreError> {
        assert!(range.start < range.end, "stores disagree about empty ranges");
        let wanted = range.end - range.start;
        let check = |response| match response {
            StoreResponse::Bytes(bytes) if bytes.len() as u64 == wanted => Ok(bytes),
            StoreResponse::Bytes(bytes) => {
                Err(ObjectStoreError::Unavailable(format!("it has sent {} of {wanted} bytes", bytes.len())))
            }
            other => panic!("a backend has answered a read with {other:?}"),
        };
        self.call_checked(StoreRequest::Get { name, range }, check).await
    }

    /// Returns the size of an object in bytes.
    ///
    /// # Errors
    /// [`ObjectStoreError`].
    pub async fn size(&self, name: String) -> Result<u64, ObjectStoreError> {
        match self.call(StoreRequest::Size { name }).await? {
            StoreResponse::Size(bytes) => Ok(bytes),
            other => panic!("a backend has answered a request for a size with {other:?}"),
        }
    }

    /// Returns the names of all objects in a `folder` that has few.
    ///
    /// # Errors
    /// [`ObjectStoreError`].
    pub async fn list_all(&self, folder: &str) -> Result<Vec<String>, ObjectStoreError> {
        let ObjectListing { mut names, mut next } = self.list(folder, None).await?;
        while next.is_some() {
            let listing = self.list(folder, next).await?;
            names.extend(listing.names);
            next = listing.next;
        }
        Ok(names)
    }

    /// Returns a page of the objects in `folder` and its subfolders.
    ///
    /// # Errors
    /// [`ObjectStoreError`].
    pub async fn list(&self, folder: &str, page: Option<String>) -> Result<ObjectListing, ObjectStoreError> {
        match self.call(StoreRequest::List { folder: folder.to_owned(), page }).await? {
            StoreResponse::Listing(listing) => Ok(listing),
            other => panic!("a backend has answered a listing with {other:?}"),
        }
    }

    /// Deletes objects.
    ///
    /// # Errors
    /// [`ObjectStoreError`]. Some of the objects may be deleted nevertheless.
    pub async fn delete(&self, names: Vec<String>) -> Result<(), ObjectStoreError> {
        if names.is_empty() {
            return Ok(());
        }
        self.call(StoreRequest::Delete { names }).await.map(drop)
    }

    async fn call(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        self.call_checked(request, Ok).await
    }

    /// Sends a request. An error of `check` counts like an error of the store.
    async fn call_checked<T>(
        &self,
        request: StoreRequest,
        check: impl Fn(StoreResponse) -> Result<T, ObjectStoreError>,
    ) -> Result<T, ObjectStoreError> {
        if self.is_patient {
            let begun = crate::now();
            for pause in RETRY_PAUSES {
                match self.send(request.clone()).await.and_then(&check) {
                    Err(ObjectStoreError::Unavailable(_)) if begun.elapsed() < RETRY_TIME_MAX => {
                        crate::time::sleep(pause).await;
                    }
                    answer => return answer,
                }
            }
        }
        self.send(request).await.and_then(check)
    }

    async fn send(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        let is_read =
            matches!(request, StoreRequest::Get { .. } | StoreRequest::Size { .. } | StoreRequest::List { .. });
        if self.is_read_only && !is_read {
            return Err(ObjectStoreError::Denied("the broker has remote.storage.read.only=true".to_owned()));
        }
        match &self.kind {
            StoreKind::Real(backend) => {
                let (sender, receiver) = oneshot::channel();
                backend.start(request, StoreReply(sender));
                receiver.await.unwrap_or_else(|_| Err(ObjectStoreError::Unavailable("its client has stopped".into())))
            }
            #[cfg(feature = "sim")]
            StoreKind::Simulated => {
                crate::time::sleep(crate::sim::with_store(|store| store.delay())).await;
                let result = crate::sim::with_store(|store| store.serve(request));
                crate::time::sleep(crate::sim::with_store(|store| store.delay())).await;
                result
            }
        }
    }
}
