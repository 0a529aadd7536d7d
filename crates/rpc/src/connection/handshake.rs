//! The opening of a connection, on both ends.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::{self as rt, Conn, TlsError};
use bytes::Bytes;

use crate::config::Protection;
use crate::connection::transport::{TransportReader, TransportStream};
use crate::protocol::admission::stranger;
use crate::protocol::hello::{ENVELOPE_BYTES, Envelope, Hello, HelloError, MAGIC, Welcome};

/// The reason why a connection was not opened.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum OpenError {
    #[error("{0}")]
    Lost(String),
    /// The machine answers, but no process listens on the port.
    #[error("{0}")]
    NotListening(String),
    #[error(
        "the other end closed the connection instead of answering; is this the port for other brokers, and not the \
         one for Kafka clients?"
    )]
    Closed,
    #[error("{0}")]
    Stranger(&'static str),
    #[error("{0}")]
    Damaged(#[from] HelloError),
    /// One of the brokers refuses the connection for this reason.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Tls(String),
    #[error("the broker requires TLS on this port; set cluster.ssl.mode to connect or require on all brokers")]
    Unencrypted,
    #[error("no answer within {} ms", .0.as_millis())]
    Silent(Duration),
    #[error("broker {0} is not known to this shard")]
    Unknown(NodeId),
    #[error("the identity of one of the brokers changed during the handshake")]
    Outdated,
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => OpenError::Closed,
            io::ErrorKind::ConnectionRefused => OpenError::NotListening(error.to_string()),
            _ => OpenError::Lost(error.to_string()),
        }
    }
}

impl From<TlsError> for OpenError {
    fn from(error: TlsError) -> Self {
        match error {
            TlsError::Io(error) => error.into(),
            // A broker that refuses a certificate says so. This one has only lost interest.
            TlsError::Abandoned => OpenError::Lost("the connection was closed during the TLS handshake".into()),
            TlsError::Unanswered => OpenError::Tls(format!("{error} cluster.ssl.mode must not be off there")),
            other => OpenError::Tls(other.to_string()),
        }
    }
}

/// Connects to `addr` and introduces this end.
pub(crate) async fn connect(
    addr: SocketAddr,
    protection: &Protection,
    hello: &Hello,
) -> Result<(TransportStream, Welcome), OpenError> {
    let mut stream = TransportStream::connect(addr, protection).await?;
    stream.tx.write(vec![hello.encode()]).await?;
    let response = read_envelope(&mut stream.rx).await?;
    match Welcome::decode(response)? {
        Ok(welcome) => Ok((stream, welcome)),
        Err(reason) => Err(OpenError::Refused(reason)),
    }
}

/// Reads the introduction of the end that connects.
pub(crate) async fn read_hello(conn: Conn, protection: &Protection) -> Result<(TransportStream, Hello), OpenError> {
    let (mut stream, is_authenticated) = TransportStream::accept(conn, protection).await?;
    let envelope = read_envelope(&mut stream.rx).await?;
    if protection.is_required() && !is_authenticated {
        stream.tx.write(vec![Welcome::refuse(&OpenError::Unencrypted.to_string())]).await?;
        return Err(OpenError::Unencrypted);
    }
    Ok((stream, Hello::decode(envelope)?))
}

async fn read_envelope(rx: &mut TransportReader) -> Result<Envelope, OpenError> {
    // Another protocol may begin with fewer bytes than an envelope has, so the magic is read first.
    let magic = read(rx, MAGIC.len()).await?;
    if let Some(reason) = stranger(&magic) {
        return Err(OpenError::Stranger(reason));
    }
    let start = read(rx, ENVELOPE_BYTES).await?;
    let rest = read(rx, Envelope::missing_bytes(&start)?).await?;
    Ok(Envelope::decode(&start, rest)?)
}

async fn read(rx: &mut TransportReader, bytes: usize) -> Result<Bytes, OpenError> {
    rx.read(bytes).await?.ok_or(OpenError::Closed)
}

/// Resolves a host name. Returns the addresses of IPv4 first.
pub(crate) async fn resolve(host: &str, port: u16) -> Result<Vec<SocketAddr>, OpenError> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let found = rt::resolve(host, port).await;
    let mut found = found.map_err(|error| OpenError::Lost(format!("host `{host}` cannot be resolved: {error}")))?;
    found.sort_by_key(SocketAddr::is_ipv6);
    Ok(found)
}
