//! One connection to a server.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;

use crate::progress::{AnyCause, ByteCounter};

/// Maximum size of a connection's buffer, and so of the head of a response. Each block that is read
/// ahead from an object store has a connection, and the default of hyper is about 400 KiB.
const BUFFER_BYTES_MAX: usize = 128 << 10;

/// The server of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpOrigin {
    /// Whether connections use TLS.
    pub has_tls: bool,
    /// A name, or an address without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The options for opening a connection.
pub struct ConnectRules<'a> {
    /// The time after which the server's next address is tried. `None` leaves it to the system.
    pub address_time_max: Option<Duration>,
    /// Bytes that the socket accepts before it has sent them. `None` leaves it to the system.
    pub unsent_bytes_max: Option<u32>,
    /// Returns the configuration of TLS. It is called only once a server with TLS has answered.
    pub tls: &'a (dyn Fn() -> Result<Arc<ClientConfig>, AnyCause> + Sync),
    /// Converts the error of a TLS handshake.
    pub explain: fn(io::Error) -> AnyCause,
}

/// An open connection. With one type of body and of stream, hyper is compiled once for all users.
#[derive(Debug)]
pub struct HttpConnection {
    sender: SendRequest<UnsyncBoxBody<Bytes, io::Error>>,
    progress: ByteCounter,
}

/// The bytes of a connection, with or without TLS.
trait HttpStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> HttpStream for T {}

impl HttpOrigin {
    /// Returns the server that `uri` names, if any. Every scheme except `http` means TLS.
    pub fn of(uri: &Uri) -> Option<HttpOrigin> {
        let (has_tls, host) = (uri.scheme_str() != Some("http"), uri.host()?.trim_matches(['[', ']']).to_owned());
        Some(HttpOrigin { has_tls, host, port: uri.port_u16().unwrap_or(if has_tls { 443 } else { 80 }) })
    }

    async fn dial(&self, address_time_max: Option<Duration>) -> Result<TcpStream, AnyCause> {
        let server = (self.host.as_str(), self.port);
        let Some(address_time_max) = address_time_max else { return Ok(TcpStream::connect(server).await?) };
        let addresses: Vec<_> = tokio::net::lookup_host(server).await?.collect();
        let (last, others) = addresses.split_last().ok_or("the name has no address")?;
        for address in others {
            if let Ok(Ok(socket)) = timeout(address_time_max, TcpStream::connect(address)).await {
                return Ok(socket);
            }
        }
        Ok(TcpStream::connect(last).await?)
    }
}

impl HttpConnection {
    /// Connects to `origin`, and counts the connection's bytes in `progress`. The caller limits the
    /// time.
    ///
    /// # Errors
    /// The server cannot be reached, or the TLS handshake fails.
    pub async fn open(origin: &HttpOrigin, rules: &ConnectRules<'_>, progress: ByteCounter) -> Result<Self, AnyCause> {
        let socket = origin.dial(rules.address_time_max).await?;
        socket.set_nodelay(true)?;
        if let Some(bytes) = rules.unsent_bytes_max {
            // Some sandboxes lack the option. The progress of an upload is then seen later.
            _ = socket2::SockRef::from(&socket).set_tcp_notsent_lowat(bytes);
        }
        let socket = progress.counting(socket);
        let stream: Box<dyn HttpStream> = if origin.has_tls {
            let connecting = TlsConnector::from((rules.tls)()?).connect(origin.host.clone().try_into()?, socket);
            Box::new(connecting.await.map_err(rules.explain)?)
        } else {
            Box::new(socket)
        };
        let (sender, connection) =
            Builder::new().max_buf_size(BUFFER_BYTES_MAX).handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(HttpConnection { sender, progress })
    }

    /// Returns the count of the bytes that pass the connection.
    pub fn progress(&self) -> ByteCounter {
        self.progress.clone()
    }

    /// Sends a request as it is, and waits for the head of the response.
    ///
    /// # Errors
    /// The connection fails, or the response is malformed.
    pub async fn send<B>(&mut self, request: Request<B>) -> hyper::Result<Response<Incoming>>
    where
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: std::error::Error + Send + Sync + 'static,
    {
        self.sender.send_request(request.map(|body| body.map_err(io::Error::other).boxed_unsync())).await
    }

    /// Waits until the connection can take another request. Returns `false` if it has closed.
    pub(crate) async fn ready(&mut self) -> bool {
        self.sender.ready().await.is_ok()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }
}
