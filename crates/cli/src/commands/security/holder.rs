//! The brokers and clients for which certificates are issued.

use ailurus_security::tls::rustls::pki_types::ServerName;

/// The organizational unit in the subject of each broker. The subject of a client has none.
pub(super) const BROKER_UNIT: &str = "brokers";
/// The user that `ailurus security init` makes a super user.
pub(super) const ADMIN: &str = "admin";
/// The limit of X.509 for a common name.
const NAME_BYTES_MAX: usize = 64;

/// The holder of a certificate. Its name is safe as the name of a file, and needs no escapes in a
/// subject.
#[derive(Clone, Debug)]
pub(crate) enum Holder {
    /// A broker with its hosts, of which there is at least one.
    Broker(Vec<String>),
    /// A client with the name of its user.
    Client(String),
}

impl Holder {
    /// Parses `HOST[,HOST...]`.
    pub(super) fn broker(text: &str) -> Result<Holder, String> {
        match text.split(',').find(|host| ServerName::try_from(*host).is_err()) {
            Some(host) => Err(format!("`{host}` is neither a host name nor an IP address; leave out the port")),
            None => Ok(Holder::Broker(text.split(',').map(str::to_owned).collect())),
        }
    }

    /// Parses the name of a user.
    pub(super) fn client(name: &str) -> Result<Holder, String> {
        let is_plain = name.chars().all(|character| character.is_ascii_alphanumeric() || "._-@".contains(character));
        match is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.starts_with('.') {
            true => Ok(Holder::Client(name.to_owned())),
            false => Err(format!("a name has 1 to {NAME_BYTES_MAX} letters, digits and ._-@, and no dot at its start")),
        }
    }

    pub(super) fn admin() -> Holder {
        Holder::Client(ADMIN.to_owned())
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Holder::Broker(hosts) => &hosts[0],
            Holder::Client(name) => name,
        }
    }

    pub(super) fn kind(&self) -> &'static str {
        match self {
            Holder::Broker(_) => "broker",
            Holder::Client(_) => "client",
        }
    }
}
