//! The identity of a client.

use std::fmt;
use std::sync::Arc;

/// The identity under which a connection acts, written `User:NAME`. A clone does not allocate.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Principal(Option<Arc<str>>);

const USER_PREFIX: &str = "User:";
const ANONYMOUS_TEXT: &str = "User:ANONYMOUS";

/// The principal with which a broker applies its own files. It is a super user. No client can have
/// it, because the principal of each client begins with `User:`.
pub(crate) const BROKER_TEXT: &str = "Node:ailurus";
const _: () = assert!(BROKER_TEXT.as_bytes()[USER_PREFIX.len() - 1] == b':');

impl Principal {
    /// The principal of a client that has not authenticated.
    pub const ANONYMOUS: Principal = Principal(None);

    /// Returns the principal of an authenticated user.
    pub fn user(name: &str) -> Principal {
        Principal(Some(format!("{USER_PREFIX}{name}").into()))
    }

    /// Returns the principal of requests that a broker makes for itself. It has all rights.
    pub fn broker() -> Principal {
        Principal(Some(BROKER_TEXT.into()))
    }

    /// Returns whether this is [`Principal::broker`].
    pub fn is_broker(&self) -> bool {
        self.as_str() == BROKER_TEXT
    }

    /// Returns whether the client has not authenticated.
    pub fn is_anonymous(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the principal as ACLs name it, for example `User:alice`.
    pub fn as_str(&self) -> &str {
        self.0.as_deref().unwrap_or(ANONYMOUS_TEXT)
    }

    /// Returns the name without `User:`, as quotas name it.
    pub fn name(&self) -> &str {
        &self.as_str()[USER_PREFIX.len()..]
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
