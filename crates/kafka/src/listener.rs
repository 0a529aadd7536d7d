//! The listeners through which clients connect.

use ailurus_security::Protocol;

/// A listener for Kafka clients.
pub(crate) struct ClientListener {
    /// The name in `listeners`, in upper case.
    pub(crate) name: String,
    pub(crate) protocol: Protocol,
}

impl ClientListener {
    /// Returns the default listener, which has no protection.
    pub(crate) fn plaintext() -> Self {
        ClientListener { name: Protocol::Plaintext.name().to_owned(), protocol: Protocol::Plaintext }
    }
}
