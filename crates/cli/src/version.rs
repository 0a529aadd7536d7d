//! The version and the commit of this program. `build.rs` finds the commit.

/// The version alone, such as `0.2.0`. Between releases it ends with `-dev`.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The version and the commit, such as `0.2.0 (eef9d401)` or `0.2.0 (unknown commit)`.
pub(crate) const RELEASE: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILT_COMMIT"), ")");
