//! Copies between replicas: `source` reads the pieces, and `receiver` installs them.

pub(super) mod receiver;
pub(super) mod source;
