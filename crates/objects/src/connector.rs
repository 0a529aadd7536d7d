//! The HTTP/1.1 client through which the library reaches stores and services for credentials.
//!
//! A response is read completely before it is returned, so a connection is either idle or owned by
//! one request. Dropping a request closes its connection. Redirects and proxies are not supported.

#![allow(clippy::disallowed_types, reason = "the library needs `Sync`; only the store's thread takes the lock")]

use std::error::Error;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{HOST, HeaderValue, USER_AGENT};
use hyper::{Response, Uri};
use hyper_util::rt::TokioIo;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};

use crate::names::without_odd_objects;

/// Time limit for the name lookup, the connection and the TLS handshake together.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);

/// Time after which the next address of a server is tried, if there is one.
const ADDRESS_TIME_MAX: Duration = Duration::from_secs(1);

/// Time for which a server may be silent before or within its response.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// The response may begin one second later for each such number of bytes in the request.
const UPLOAD_BYTES_PER_SECOND_MIN: usize = 256 << 10;

/// Time for which an idle connection is used again. Servers close older ones.
const IDLE_TIME_MAX: Duration = Duration::from_secs(15);

/// Maximum number of idle connections. Each has a file descriptor and buffers.
const IDLE_CONNECTIONS_MAX: usize = 32;

/// Maximum size of a response. It is larger than any object of the broker.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

type AnyCause = Box<dyn Error + Send + Sync>;
type RequestSender = SendRequest<HttpRequestBody>;

/// Marks a request whose response is a listing.
#[derive(Clone)]
pub(crate) struct ListingMark;

/// The source of the HTTP clients of one store.
#[derive(Debug)]
pub(crate) struct StoreConnector {
    /// Set by the first connection with TLS.
    pub(crate) tls: Arc<OnceLock<Arc<ClientConfig>>>,
}

/// Returns whether the library takes the value of an option for true.
pub(crate) fn is_true(value: Option<String>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str()))
}

impl HttpConnector for StoreConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // The library asks for one second if the server is a metadata service, which may not exist.
        let is_hurried = options.get_config_value(&ClientConfigKey::ConnectTimeout).as_deref() == Some("1s");
        Ok(HttpClient::new(PooledHttpClient {
            allows_http: is_true(options.get_config_value(&ClientConfigKey::AllowHttp)),
            connect_time_max: if is_hurried { Duration::from_secs(1) } else { CONNECT_TIME_MAX },
            tls: self.tls.clone(),
            idle: Arc::default(),
            cleaner: Once::new(),
        }))
    }
}

#[derive(Debug)]
struct PooledHttpClient {
    allows_http: bool,
    connect_time_max: Duration,
    tls: Arc<OnceLock<Arc<ClientConfig>>>,
    idle: Arc<IdleHttpConnections>,
    cleaner: Once,
}

/// The server of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
struct HttpOrigin {
    has_tls: bool,
    host: String,
    port: u16,
}

/// The idle connections, each with the time of its last use. The latest is the last.
#[derive(Debug, Default)]
struct IdleHttpConnections(Mutex<Vec<(HttpOrigin, Instant, RequestSender)>>);

impl HttpService for PooledHttpClient {
    fn call<'a: 'f, 'f>(
        &'a self,
        request: HttpRequest,
    ) -> Pin<Box<dyn Future<Output = Result<HttpResponse, HttpError>> + Send + 'f>> {
        Box::pin(self.exchange(request))
    }
}

impl PooledHttpClient {
    async fn exchange(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let invalid = |cause: AnyCause| HttpError::new_boxed(HttpErrorKind::InvalidRequest, cause);
        let origin = self.origin(request.uri()).map_err(invalid)?;
        address(&mut request).map_err(invalid)?;
        let is_listing = request.extensions().get::<ListingMark>().is_some();
        let mut sender = match self.idle.take(&origin).await {
            Some(sender) => sender,
            None => within(self.connect_time_max, self.connect(&origin))
                .await
                .map_err(|cause| origin.error(HttpErrorKind::Connect, "cannot connect to", &*cause))?,
        };
        // All requests of the broker may be repeated, which this kind tells the library.
        let lost = |cause: AnyCause| origin.error(HttpErrorKind::Request, "no complete response from", &*cause);
        let upload_time = Duration::from_secs((request.body().content_length() / UPLOAD_BYTES_PER_SECOND_MIN) as u64);
        let sent = within(SILENCE_MAX + upload_time, async { Ok(sender.send_request(request).await?) });
        let (head, body) = sent.await.map_err(lost)?.into_parts();
        let mut body = read_body(body).await.map_err(lost)?;
        // After a refusal, the connection may still be busy with the body of the request.
        if head.status.is_success() || upload_time.is_zero() {
            self.cleaner.call_once(|| drop(tokio::spawn(close_expired(Arc::downgrade(&self.idle)))));
            self.idle.put(origin, sender);
        }
        if is_listing && head.status.is_success() {
            body = without_odd_objects(&String::from_utf8_lossy(&body)).into();
        }
        Ok(Response::from_parts(head, body.into()))
    }

    fn origin(&self, uri: &Uri) -> Result<HttpOrigin, AnyCause> {
        let has_tls = uri.scheme_str() != Some("http");
        if !has_tls && !self.allows_http {
            return Err("the endpoint has no TLS; add allow_http=true to the URL to accept that".into());
        }
        let host = uri.host().ok_or("the endpoint has no host")?.trim_matches(['[', ']']).to_owned();
        Ok(HttpOrigin { has_tls, host, port: uri.port_u16().unwrap_or(if has_tls { 443 } else { 80 }) })
    }

    async fn connect(&self, origin: &HttpOrigin) -> Result<RequestSender, AnyCause> {
        let socket = dial(origin).await?;
        socket.set_nodelay(true)?;
        let stream: Box<dyn HttpStream> = match origin.has_tls {
            true => Box::new(self.tls()?.connect(origin.host.clone().try_into()?, socket).await?),
            false => Box::new(socket),
        };
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(sender)
    }

    fn tls(&self) -> Result<TlsConnector, AnyCause> {
        if let Some(config) = self.tls.get() {
            return Ok(config.clone().into());
        }
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if roots.is_empty() {
            return Err("no certificate authority is trusted: install ca-certificates, or set SSL_CERT_FILE".into());
        }
        #[allow(deprecated, reason = "ring is the only library for cryptography in the program")]
        let builder = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()));
        let config = builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth();
        Ok(self.tls.get_or_init(|| Arc::new(config)).clone().into())
    }
}

/// A connection with or without TLS. As a trait object, it lets hyper be compiled once for both.
trait HttpStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> HttpStream for T {}

impl HttpOrigin {
    fn error(&self, kind: HttpErrorKind, what: &str, mut cause: &dyn Error) -> HttpError {
        while let Some(source) = cause.source() {
            cause = source;
        }
        HttpError::new_boxed(kind, format!("{what} {}:{}: {cause}", self.host, self.port).into())
    }
}

impl IdleHttpConnections {
    /// Returns the connections after closing those that have expired.
    fn current(&self) -> MutexGuard<'_, Vec<(HttpOrigin, Instant, RequestSender)>> {
        let mut idle = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|(_, since, sender)| since.elapsed() < IDLE_TIME_MAX && !sender.is_closed());
        idle
    }

    async fn take(&self, origin: &HttpOrigin) -> Option<RequestSender> {
        loop {
            let mut sender = {
                let mut idle = self.current();
                let latest = idle.iter().rposition(|(other, ..)| other == origin)?;
                idle.remove(latest).2
            };
            if let Ok(Ok(())) = timeout(ADDRESS_TIME_MAX, sender.ready()).await {
                return Some(sender);
            }
        }
    }

    fn put(&self, origin: HttpOrigin, sender: RequestSender) {
        let mut idle = self.current();
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push((origin, Instant::now(), sender));
        }
    }
}

async fn close_expired(idle: Weak<IdleHttpConnections>) {
    while idle.upgrade().map(|idle| drop(idle.current())).is_some() {
        tokio::time::sleep(IDLE_TIME_MAX).await;
    }
}

/// Moves the server from the request's URL to its headers, as HTTP/1.1 requires.
fn address(request: &mut HttpRequest) -> Result<(), AnyCause> {
    let uri = request.uri().clone();
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    // The library signs the name of the server without a default port.
    let default_port = if uri.scheme_str() == Some("http") { ":80" } else { ":443" };
    let host = HeaderValue::from_str(authority.strip_suffix(default_port).unwrap_or(authority))?;
    request.headers_mut().entry(HOST).or_insert(host);
    request.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static("ailurus"));
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    *request.uri_mut() = format!("{}{query}", uri.path()).parse()?;
    Ok(())
}

async fn dial(origin: &HttpOrigin) -> Result<TcpStream, AnyCause> {
    let addresses: Vec<_> = tokio::net::lookup_host((origin.host.as_str(), origin.port)).await?.collect();
    let (last, others) = addresses.split_last().ok_or("the name has no address")?;
    for address in others {
        if let Ok(Ok(socket)) = timeout(ADDRESS_TIME_MAX, TcpStream::connect(address)).await {
            return Ok(socket);
        }
    }
    Ok(TcpStream::connect(last).await?)
}

async fn read_body(mut body: Incoming) -> Result<Bytes, AnyCause> {
    let announced = usize::try_from(body.size_hint().lower())?;
    let mut bytes = Vec::with_capacity(announced.min(RESPONSE_BYTES_MAX));
    while let Some(frame) = within(SILENCE_MAX, async { Ok(body.frame().await.transpose()?) }).await? {
        let data = frame.into_data().unwrap_or_default();
        if announced.max(bytes.len() + data.len()) > RESPONSE_BYTES_MAX {
            return Err("the response is too large".into());
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes.into())
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, AnyCause>>) -> Result<T, AnyCause> {
    timeout(limit, work).await.map_err(|_| format!("no answer within {} s", limit.as_secs()))?
}
