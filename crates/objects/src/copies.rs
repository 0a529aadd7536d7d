//! Versions and soft deletion, with which a store keeps the content of deleted objects.
//!
//! S3 and Azure show them in their responses to writes and deletions. Google must be asked.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use hyper::HeaderMap;

/// The copies that a store keeps of a deleted object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeptCopies {
    /// Whether the object stays as an old version.
    pub has_versions: bool,
    /// Whether the object stays until a period of soft deletion ends.
    pub has_soft_deletion: bool,
    /// The reason why the store may keep further copies, if it could not be asked.
    pub unknown: Option<String>,
}

/// The signs of kept copies in the responses so far.
#[derive(Debug, Default)]
pub(crate) struct CopySigns {
    has_versions: AtomicBool,
    has_soft_deletion: AtomicBool,
    /// The server of the first upload, with its scheme. A file of credentials may have chosen it.
    pub(crate) server: OnceLock<String>,
}

impl CopySigns {
    /// Notes the headers of a successful response.
    pub(crate) fn note(&self, headers: &HeaderMap) {
        // While versioning is suspended, S3 names the version `null`, which a deletion removes.
        let is_version = |name| headers.get(name).is_some_and(|id| !id.is_empty() && id != "null");
        if is_version("x-amz-version-id") || is_version("x-ms-version-id") {
            self.has_versions.store(true, Ordering::Relaxed);
        }
        if headers.get("x-ms-delete-type-permanent").is_some_and(|value| value == "false") {
            self.has_soft_deletion.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn seen(&self) -> KeptCopies {
        KeptCopies {
            has_versions: self.has_versions.load(Ordering::Relaxed),
            has_soft_deletion: self.has_soft_deletion.load(Ordering::Relaxed),
            unknown: None,
        }
    }
}
