//! The client of real object stores: S3, Google Cloud Storage, Azure Blob Storage, and a folder.
//!
//! [`open`] returns the [`ObjectStore`] that the rest of the broker uses. Its requests run on a
//! thread of their own, so no shard waits for a signature, a connection or a disk.
//!
//! Invariants:
//! - A request to a bucket fails when it makes no progress, and never because it is slow.
//! - A deletion succeeds only if the store has confirmed the absence of each object.
//! - No error contains a credential or a signature.
//! - A listing leaves out objects whose names the broker cannot have written.
//!
//! The callers limit the number of requests at a time, and repeat those that fail.
//!
//! | module | concern |
//! |---|---|
//! | `location` | the URL of a store |
//! | `ignored` | the options that have no effect beside the others |
//! | `worker` | the thread |
//! | `link` | the number of uploads at a time, and their time limits |
//! | `cloud` | requests to the three providers, through the crate `object_store` |
//! | `client` | the configuration of that crate |
//! | `credentials` | credentials whose refresh has failed |
//! | `identity` | the machine's keys for AWS, without a store |
//! | `deletion` | deletions in a bucket, and their confirmation |
//! | `copies` | versions and soft deletion, which keep deleted objects |
//! | `connector` | the HTTP requests of `object_store` |
//! | `failure` | short errors without secrets |
//! | `folder` | a store in the file system |
//! | `names` | the names that a listing returns |

mod client;
mod cloud;
mod connector;
mod copies;
mod credentials;
mod deletion;
mod failure;
mod folder;
mod identity;
mod ignored;
mod link;
mod location;
mod names;
#[cfg(test)]
mod tests;
mod worker;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::ObjectStore;

use crate::cloud::CloudStore;
pub use crate::copies::KeptCopies;
use crate::folder::FolderStore;
use crate::link::StoreLink;
use crate::location::StoreLocation;
use crate::worker::{StoreTarget, StoreWorker};

/// Time for which a request may make no progress. `link` extends it on a slow link.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// Checks the URL of a store, without I/O. Returns a sentence if an option of the URL or of the
/// environment has no effect.
///
/// # Errors
/// The URL is invalid. The message does not quote the URL, which may contain a secret.
pub fn check_url(url: &str) -> Result<Option<String>, String> {
    check_with(url, &variables())
}

fn check_with(url: &str, variables: &[(String, String)]) -> Result<Option<String>, String> {
    Ok(match StoreLocation::parse(url)? {
        StoreLocation::Folder(_) => None,
        StoreLocation::Bucket(bucket) => ignored::find(&bucket, variables),
    })
}

/// Starts the client of the store at `url`, with the credentials of the environment. It does not
/// use the network, but it may read a file with credentials or create the folder of a `file:` URL.
/// The client's thread ends when the last handle is dropped.
///
/// # Errors
/// The kind is `InvalidInput` if the URL or the credentials are malformed. If the folder or the
/// thread cannot be created, the kind is that of the operating system's error.
pub fn open(url: &str) -> io::Result<ObjectStore> {
    StoreInspector::open(url).map(|inspector| inspector.store())
}

/// The client of a store, which can also tell what happens to deleted objects.
pub struct StoreInspector(Arc<StoreWorker>);

impl StoreInspector {
    /// Like [`open`].
    ///
    /// # Errors
    /// As [`open`].
    pub fn open(url: &str) -> io::Result<StoreInspector> {
        StoreInspector::open_with(url, &variables(), SILENCE_MAX)
    }

    fn open_with(url: &str, variables: &[(String, String)], silence_max: Duration) -> io::Result<StoreInspector> {
        let link = Arc::new(StoreLink::new(silence_max));
        let invalid = |reason: String| io::Error::new(io::ErrorKind::InvalidInput, reason);
        let target = match StoreLocation::parse(url).map_err(invalid)? {
            StoreLocation::Folder(root) => StoreTarget::Folder(Arc::new(FolderStore::open(root)?)),
            StoreLocation::Bucket(bucket) => {
                StoreTarget::Cloud(Box::new(CloudStore::open(bucket, variables, link.clone()).map_err(invalid)?))
            }
        };
        let worker = StoreWorker::start(target, link)
            .map_err(|error| io::Error::new(error.kind(), format!("cannot start a thread: {error}")))?;
        Ok(StoreInspector(Arc::new(worker)))
    }

    /// Returns the store.
    pub fn store(&self) -> ObjectStore {
        ObjectStore::new(self.0.clone())
    }

    /// Returns what the store has kept of the object `name`, which was written and deleted through
    /// [`StoreInspector::store`].
    pub async fn kept_copies(&self, name: String) -> KeptCopies {
        self.0.kept_copies(name).await
    }
}

/// Returns the id, the secret and the session token of the keys that AWS gives to this machine.
///
/// # Errors
/// The reason, without secrets.
pub async fn aws_keys(sts_region: String) -> Result<(String, String, Option<String>), String> {
    let keys = identity::obtain(&sts_region, &variables()).await?;
    Ok((keys.key_id.clone(), keys.secret_key.clone(), keys.token.clone()))
}

fn variables() -> Vec<(String, String)> {
    std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())).collect()
}
