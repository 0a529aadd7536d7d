//! The opening of a connection, on both ends.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::{self as rt, Conn};
use bytes::Bytes;

use crate::admission::stranger;
use crate::hello::{ENVELOPE_BYTES, Envelope, Hello, HelloError, MAGIC, Welcome};
use crate::transport::{Reader, Stream};

/// The reason why a connection was not opened.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum OpenError {
    #[error("{0}")]
    Lost(String),
    #[error(
        "the other end closed the connection instead of answering; is this the port for other brokers, and not the \
         one for Kafka clients?"
    )]
    Closed,
    #[error("{0}")]
    Stranger(&'static str),
    #[error("{0}")]
    Damaged(#[from] HelloError),
    /// The other broker refuses the connection for this reason.
    #[error("{0}")]
    Refused(String),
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
            _ => OpenError::Lost(error.to_string()),
        }
    }
}

/// Connects to `addr` and introduces this end.
pub(crate) async fn connect(addr: SocketAddr, hello: &Hello) -> Result<(Stream, Welcome), OpenError> {
    let mut stream = Stream::connect(addr).await?;
    stream.tx.write(vec![hello.encode()]).await?;
    let response = read_envelope(&mut stream.rx).await?;
    match Welcome::decode(response)? {
        Ok(welcome) => Ok((stream, welcome)),
        Err(reason) => Err(OpenError::Refused(reason)),
    }
}

/// Reads the introduction of the end that connects.
pub(crate) async fn read_hello(conn: Conn) -> Result<(Stream, Hello), OpenError> {
    let mut stream = Stream::accept(conn);
    let hello = Hello::decode(read_envelope(&mut stream.rx).await?)?;
    Ok((stream, hello))
}

async fn read_envelope(rx: &mut Reader) -> Result<Envelope, OpenError> {
    // Another protocol may begin with fewer bytes than an envelope has, so the magic is read first.
    let magic = read(rx, MAGIC.len()).await?;
    if let Some(reason) = stranger(&magic) {
        return Err(OpenError::Stranger(reason));
    }
    let start = read(rx, ENVELOPE_BYTES).await?;
    let rest = read(rx, Envelope::missing_bytes(&start)?).await?;
    Ok(Envelope::decode(&start, rest)?)
}

async fn read(rx: &mut Reader, bytes: usize) -> Result<Bytes, OpenError> {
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
