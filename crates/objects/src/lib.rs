//! The client of real object stores: S3, Google Cloud Storage, Azure Blob Storage, and a folder.
//!
//! [`open`] returns the [`ObjectStore`] that the rest of the broker uses. Its requests run on a
//! thread of their own, so no shard waits for a signature, a connection or a disk.
//!
//! Invariants:
//! - Every request is answered within 60 s.
//! - No error contains a credential or a signature.
//! - A listing leaves out objects whose names the broker cannot have written.
//!
//! The callers limit the number of requests at a time, and repeat those that fail.
//!
//! | module | concern |
//! |---|---|
//! | `location` | the URL of a store |
//! | `worker` | the thread, and the time limit |
//! | `cloud` | requests to the three providers, through the crate `object_store` |
//! | `connector` | the HTTP client of that crate |
//! | `failure` | short errors without secrets |
//! | `folder` | a store in the file system |
//! | `names` | the names that a listing returns |

mod cloud;
mod connector;
mod failure;
mod folder;
mod location;
mod names;
#[cfg(test)]
mod tests;
mod worker;

use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::ObjectStore;

use crate::cloud::CloudStore;
use crate::folder::FolderStore;
use crate::location::StoreLocation;
use crate::worker::{StoreTarget, StoreWorker};

/// Time limit for a request with all its retries. An object of 100 MiB needs 1.7 MiB/s.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60);

/// Checks the URL of a store, without I/O.
///
/// # Errors
/// The URL is invalid. The message does not quote the URL, which may contain a secret.
pub fn check_url(url: &str) -> Result<(), String> {
    StoreLocation::parse(url).map(drop)
}

/// Starts the client of the store at `url`, with the credentials of the environment. It does not
/// use the network, but it may read a file with credentials or create the folder of a `file:` URL.
/// The client's thread ends when the last handle is dropped.
///
/// # Errors
/// The URL or the credentials are malformed, or the folder or the thread cannot be created.
pub fn open(url: &str) -> Result<ObjectStore, String> {
    let variables =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    open_with(url, variables.collect(), REQUEST_TIME_MAX)
}

fn open_with(url: &str, variables: Vec<(String, String)>, time_max: Duration) -> Result<ObjectStore, String> {
    let target = match StoreLocation::parse(url)? {
        StoreLocation::Folder(root) => StoreTarget::Folder(Arc::new(FolderStore::open(root)?)),
        StoreLocation::Bucket(bucket) => StoreTarget::Cloud(CloudStore::open(bucket, variables)?),
    };
    let worker = StoreWorker::start(target, time_max).map_err(|error| format!("cannot start a thread: {error}"))?;
    Ok(ObjectStore::new(Arc::new(worker)))
}
