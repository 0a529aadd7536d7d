//! Sends the library's requests to stores and to services for credentials, with the time limits of
//! the link. A response is read completely before it is returned.

use std::error::Error;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ailurus_http_client::{AnyCause, ByteCounter, ConnectRules, HttpConnection, HttpOrigin, HttpPool, store_tls};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::header::{HOST, HeaderValue, USER_AGENT};
use hyper::{Method, Response, Uri};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use tokio_rustls::rustls::ClientConfig;

use crate::copies::CopySigns;
use crate::link::StoreLink;
use crate::location::is_true;
use crate::names::{with_each_key, without_odd_objects};

/// Time limit for the name lookup and the connection together, and for each step of the handshake.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);

/// Time after which the next address of a server is tried, if there is one.
const ADDRESS_TIME_MAX: Duration = Duration::from_secs(1);

/// Bytes that a socket accepts before it has sent them. With the system's default of several MiB,
/// the progress of a slow upload would not be visible.
const UNSENT_BYTES_MAX: u32 = 64 << 10;

/// Maximum size of a response. It is larger than any object of the broker.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// Marks a request whose response is a listing.
#[derive(Clone)]
pub(crate) struct ListingMark;

/// The source of the HTTP clients of one store.
#[derive(Clone, Debug)]
pub(crate) struct StoreConnector {
    /// Set by the first connection with TLS.
    tls: Arc<OnceLock<Arc<ClientConfig>>>,
    link: Arc<StoreLink>,
    /// What the responses have shown about deleted objects.
    pub(crate) signs: Arc<CopySigns>,
}

impl StoreConnector {
    pub(crate) fn new(link: Arc<StoreLink>) -> StoreConnector {
        StoreConnector { tls: Arc::default(), link, signs: Arc::default() }
    }
}

impl HttpConnector for StoreConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // The library asks for one second if the server is a metadata service, which may not exist.
        let is_hurried = options.get_config_value(&ClientConfigKey::ConnectTimeout).as_deref() == Some("1s");
        Ok(HttpClient::new(PooledHttpClient {
            allows_http: is_true(options.get_config_value(&ClientConfigKey::AllowHttp).as_deref()),
            connect_time_max: if is_hurried { Duration::from_secs(1) } else { CONNECT_TIME_MAX },
            shared: self.clone(),
            idle: HttpPool::default(),
        }))
    }
}

#[derive(Debug)]
struct PooledHttpClient {
    allows_http: bool,
    connect_time_max: Duration,
    shared: StoreConnector,
    idle: HttpPool,
}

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
        let is_upload = request.method() == Method::PUT && request.body().content_length() > 0;
        if let Some((scheme, server)) = request.uri().scheme().zip(request.uri().authority()).filter(|_| is_upload) {
            self.shared.signs.server.get_or_init(|| format!("{scheme}://{server}"));
        }
        address(&mut request).map_err(invalid)?;
        let is_listing = request.extensions().get::<ListingMark>().is_some();
        let bulk_deletion = request.body().as_bytes().filter(|_| request.uri().query() == Some("delete")).cloned();
        let (link, sent_bytes) = (&self.shared.link, request.body().content_length());
        let upload_silence = is_upload.then(|| link.upload_silence(sent_bytes));
        let mut connection = self.connection_to(&origin).await?;
        let progress = connection.progress();
        let exchanged = async {
            let (head, body) = connection.send(request).await?.into_parts();
            Ok((head, read_body(body).await?))
        };
        let silence_max = || upload_silence.unwrap_or_else(|| link.stretched(link.silence_max()));
        let (head, mut body) = progress.watch(exchanged, &silence_max).await.map_err(|cause| {
            // All requests of the broker may be repeated, which the kind `Request` tells the
            // library. An upload that has stalled must wait for a new turn on the link instead.
            let has_stalled = is_upload && !cause.is::<hyper::Error>();
            let kind = if has_stalled { HttpErrorKind::Unknown } else { HttpErrorKind::Request };
            failure_at(&origin, kind, "no complete response from", &*cause)
        })?;
        // After a refusal, the connection may still be busy with the body of the request.
        if head.status.is_success() || sent_bytes <= UNSENT_BYTES_MAX as usize {
            self.idle.put(origin, connection);
        }
        if head.status.is_success() {
            self.shared.signs.note(&head.headers);
            if is_listing {
                body = without_odd_objects(&String::from_utf8_lossy(&body)).into();
            } else if let Some(keys) = bulk_deletion {
                body = with_each_key(&String::from_utf8_lossy(&keys), &String::from_utf8_lossy(&body)).into();
            }
        }
        Ok(Response::from_parts(head, body.into()))
    }

    async fn connection_to(&self, origin: &HttpOrigin) -> Result<HttpConnection, HttpError> {
        if let Some(idle) = self.idle.take(origin).await {
            return Ok(idle);
        }
        let tls = || self.tls();
        let rules = ConnectRules {
            address_time_max: Some(ADDRESS_TIME_MAX),
            unsent_bytes_max: Some(UNSENT_BYTES_MAX),
            tls: &tls,
            explain: |error| Box::new(error),
        };
        let (progress, silence_max) = (ByteCounter::default(), || self.shared.link.stretched(self.connect_time_max));
        let connected = progress.watch(HttpConnection::open(origin, &rules, progress.clone()), &silence_max).await;
        connected.map_err(|cause| failure_at(origin, HttpErrorKind::Connect, "cannot connect to", &*cause))
    }

    fn origin(&self, uri: &Uri) -> Result<HttpOrigin, AnyCause> {
        let origin = HttpOrigin::of(uri).ok_or("the endpoint has no host")?;
        if !origin.has_tls && !self.allows_http {
            return Err("the endpoint has no TLS; add allow_http=true to the URL to accept that".into());
        }
        Ok(origin)
    }

    fn tls(&self) -> Result<Arc<ClientConfig>, AnyCause> {
        if let Some(config) = self.shared.tls.get() {
            return Ok(config.clone());
        }
        let config = store_tls()?;
        Ok(self.shared.tls.get_or_init(|| config).clone())
    }
}

fn failure_at(origin: &HttpOrigin, kind: HttpErrorKind, what: &str, mut cause: &dyn Error) -> HttpError {
    while let Some(source) = cause.source() {
        cause = source;
    }
    HttpError::new_boxed(kind, format!("{what} {}:{}: {cause}", origin.host, origin.port).into())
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

async fn read_body(mut body: Incoming) -> Result<Bytes, AnyCause> {
    let announced = usize::try_from(body.size_hint().lower())?;
    let mut bytes = Vec::with_capacity(announced.min(RESPONSE_BYTES_MAX));
    while let Some(frame) = body.frame().await.transpose()? {
        let data = frame.into_data().unwrap_or_default();
        if announced.max(bytes.len() + data.len()) > RESPONSE_BYTES_MAX {
            return Err("the response is too large".into());
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes.into())
}
