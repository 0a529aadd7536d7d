//! The options for opening a file, on a real or a simulated disk.

/// Options for opening a file. Reading is always allowed.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenOptions {
    /// Bypasses the page cache. If the file system does not support this, the file uses the page
    /// cache: see [`File::is_direct`].
    pub direct: bool,
    /// Creates the file if it does not exist.
    pub create: bool,
    /// Creates the file, and fails with `AlreadyExists` if it exists.
    pub create_new: bool,
    /// Allows writes.
    pub write: bool,
    /// Truncates the file to zero bytes.
    pub truncate: bool,
    /// Each write is durable when it completes (`O_DSYNC`). It makes no other write durable, and
    /// its error may be that of a flush.
    pub synchronous: bool,
}
