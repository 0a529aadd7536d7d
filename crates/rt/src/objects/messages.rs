//! The requests to an object store, and their results.

use std::ops::Range;

use bytes::Bytes;

/// A request to a store. Names are relative to the store's prefix. They consist of ASCII letters,
/// digits, `-` and `.`, with `/` between folders.
#[derive(Clone, Debug)]
pub enum StoreRequest {
    /// Writes an object.
    Put {
        /// The name, which was never used with another content.
        name: String,
        /// The content, in order.
        parts: Vec<Bytes>,
    },
    /// Reads a part of an object.
    Get {
        /// The name of the object.
        name: String,
        /// The bytes to read. The range is not empty.
        range: Range<u64>,
    },
    /// Asks for the size of an object.
    Size {
        /// The name of the object.
        name: String,
    },
    /// Lists up to 1,000 of the objects in a folder and its subfolders.
    List {
        /// The folder without a final `/`.
        folder: String,
        /// [`ObjectListing::next`] of the previous page.
        page: Option<String>,
    },
    /// Deletes objects. Objects that do not exist count as deleted.
    Delete {
        /// The names of the objects.
        names: Vec<String>,
    },
}

/// The result of a successful [`StoreRequest`].
#[derive(Clone, Debug)]
pub enum StoreResponse {
    /// The response to a write or a deletion.
    Done,
    /// The response to a read.
    Bytes(Bytes),
    /// The size of an object in bytes.
    Size(u64),
    /// The response to a listing.
    Listing(ObjectListing),
}

/// One page of a listing.
#[derive(Clone, Debug, Default)]
pub struct ObjectListing {
    /// The names of the objects, relative to the store's prefix. A page before the last may be
    /// empty.
    pub names: Vec<String>,
    /// The token of the next page, if there is one.
    pub next: Option<String>,
}

/// The reason why a request to a store has failed. The texts contain no credentials.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ObjectStoreError {
    /// The object to read does not exist.
    #[error("the object does not exist")]
    NotFound,
    /// The store has refused the credentials, or they lack a right.
    #[error("the store denies access: {0}")]
    Denied(String),
    /// Any other failure, such as a timeout or throttling. A later request may succeed.
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
}
