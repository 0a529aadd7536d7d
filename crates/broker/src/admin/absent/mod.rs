//! The replacements for the HTTP servers that the features of a build leave out.

#[cfg(not(feature = "console"))]
pub(super) mod console;
#[cfg(not(feature = "rest"))]
pub(super) mod rest;
#[cfg(not(feature = "monitoring"))]
pub(super) mod server;
#[cfg(not(feature = "monitoring"))]
pub(super) mod spans;
