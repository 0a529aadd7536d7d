//! Sends requests over HTTP or HTTPS, and returns small documents.
//!
//! Each [`Get`] and each [`HttpSession`] has a thread of its own, so that it blocks neither a shard
//! nor the thread pool, and does not delay the end of the process.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::TlsError;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::CertificateDer;

use crate::connection::{ConnectRules, HttpConnection, HttpOrigin};
use crate::headers::SessionHeaders;
use crate::progress::{AnyCause, ByteCounter};
use crate::trust::document_tls;

/// Time limit for a request with its whole response.
const TIME_MAX: Duration = Duration::from_secs(10);

/// Maximum size of a document in bytes. A key set has a few kilobytes.
pub(crate) const BYTES_MAX: usize = 1 << 20;

/// A request for a JSON document.
#[derive(Clone, Default)]
pub struct Get {
    /// An `http:` or `https:` URL.
    pub url: String,
    /// The value of the header `Authorization`.
    pub authorization: Option<String>,
    /// The certificate authorities of an HTTPS server. `None` for those of the system, or those in
    /// the file that `SSL_CERT_FILE` names.
    pub trusted: Option<Vec<CertificateDer<'static>>>,
}

/// Requests to one server, which are sent one after the other over a connection that stays open.
/// Without a time limit, a request that the server never answers delays all later ones.
pub struct HttpSession {
    calls: mpsc::Sender<SessionCall>,
}

/// The server of a session, and the rules for its requests.
struct SessionServer {
    server: Get,
    tls: Option<Arc<ClientConfig>>,
    headers: SessionHeaders,
    bytes_max: usize,
    time_max: Duration,
}

/// A request that waits for the thread of its session.
struct SessionCall {
    method: &'static str,
    target: String,
    body: Bytes,
    response: oneshot::Sender<Result<Document, AnyCause>>,
}

/// A response with any status.
#[derive(Debug)]
pub struct Document {
    /// The HTTP status code.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
}

/// The reason why a request got no complete response.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct GetError(AnyCause);

impl GetError {
    /// Returns whether nothing listens at the address.
    pub fn is_refused(&self) -> bool {
        self.0.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// Returns the JSON document at `url`, such as the public keys of a token issuer.
///
/// # Errors
/// The reason, for the log. Any status other than 200 is one.
pub async fn download(url: String) -> Result<Vec<u8>, String> {
    let document = Get { url, ..Get::default() }.send().await.map_err(|error| error.to_string())?;
    match StatusCode::from_u16(document.status).map_err(|error| error.to_string())? {
        StatusCode::OK => Ok(document.body),
        status => Err(format!("the server answers {status}")),
    }
}

impl Get {
    /// Sends the request on a new connection, and waits for the response.
    pub async fn send(self) -> Result<Document, GetError> {
        self.send_with(None, BYTES_MAX).await
    }

    /// Like [`Get::send`], for a document of at most `bytes_max` bytes. `tls` replaces
    /// [`Get::trusted`], and may have a certificate of the client.
    pub async fn send_with(self, tls: Option<Arc<ClientConfig>>, bytes_max: usize) -> Result<Document, GetError> {
        let request = self.request("GET", "", Bytes::new()).map_err(GetError)?;
        self.send_once(request, tls, bytes_max).await
    }

    /// Sends `request` to the server of the URL, on a new connection and a new thread.
    pub(crate) async fn send_once(
        self,
        request: Request<Full<Bytes>>,
        tls: Option<Arc<ClientConfig>>,
        bytes_max: usize,
    ) -> Result<Document, GetError> {
        let (sender, receiver) = oneshot::channel();
        let work = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            // The result is sent before the runtime is dropped, which waits for a name lookup.
            Ok(runtime) => sender.send(runtime.block_on(self.in_time(request, tls, bytes_max))),
            Err(error) => sender.send(Err(error.into())),
        };
        ailurus_rt::start_thread("download", work).map_err(|error| GetError(error.into()))?;
        receiver.await.map_err(|error| GetError(error.into()))?.map_err(GetError)
    }

    async fn in_time(
        &self,
        request: Request<Full<Bytes>>,
        tls: Option<Arc<ClientConfig>>,
        bytes_max: usize,
    ) -> Result<Document, AnyCause> {
        let answer = async { exchange(&mut self.connect(tls).await?, request, bytes_max).await };
        within(TIME_MAX, answer).await
    }

    pub(crate) async fn connect(&self, tls: Option<Arc<ClientConfig>>) -> Result<HttpConnection, AnyCause> {
        let origin = HttpOrigin::of(&self.url.parse()?).ok_or("the URL has no host")?;
        let tls = || tls.clone().map_or_else(|| document_tls(self.trusted.clone()), Ok);
        let rules = ConnectRules { address_time_max: None, unsent_bytes_max: None, tls: &tls, explain };
        HttpConnection::open(&origin, &rules, ByteCounter::default()).await
    }

    /// Returns a request for the URL with `target` appended. `body` is JSON, or empty.
    pub(crate) fn request(&self, method: &str, target: &str, body: Bytes) -> Result<Request<Full<Bytes>>, AnyCause> {
        let url: Uri = format!("{}{target}", self.url).parse()?;
        let request = Request::builder()
            .method(method)
            .uri(url.path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, url.authority().map_or("", |authority| authority.as_str()))
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "ailurus");
        let request = if body.is_empty() { request } else { request.header(CONTENT_TYPE, "application/json") };
        let request = self.authorization.iter().fold(request, |request, value| request.header(AUTHORIZATION, value));
        Ok(request.body(Full::new(body))?)
    }
}

pub(crate) async fn exchange(
    connection: &mut HttpConnection,
    request: Request<Full<Bytes>>,
    bytes_max: usize,
) -> Result<Document, AnyCause> {
    let response = connection.send(request).await?;
    let status = response.status().as_u16();
    Ok(Document { status, body: Limited::new(response.into_body(), bytes_max).collect().await?.to_bytes().into() })
}

async fn within(
    time_max: Duration,
    answer: impl Future<Output = Result<Document, AnyCause>>,
) -> Result<Document, AnyCause> {
    let late = |_| format!("no complete answer within {} s", time_max.as_secs());
    tokio::time::timeout(time_max, answer).await.map_err(late)?
}

impl HttpSession {
    /// Starts the thread for requests below `url`, whose responses have at most `bytes_max` bytes.
    /// It connects for the first request, and ends when the session is dropped.
    pub fn start(
        url: String,
        authorization: Option<String>,
        tls: Option<Arc<ClientConfig>>,
        bytes_max: usize,
    ) -> io::Result<HttpSession> {
        let (server, headers) = (Get { url, authorization, trusted: None }, SessionHeaders::default());
        Self::start_for(SessionServer { server, tls, headers, bytes_max, time_max: Duration::MAX })
    }

    /// Like [`HttpSession::start`], for requests with these headers and a time limit for each.
    pub fn with_headers(url: String, headers: SessionHeaders, time_max: Duration) -> io::Result<HttpSession> {
        let server = Get { url, ..Get::default() };
        Self::start_for(SessionServer { server, tls: None, headers, bytes_max: BYTES_MAX, time_max })
    }

    fn start_for(server: SessionServer) -> io::Result<HttpSession> {
        let (calls, waiting) = mpsc::channel(1);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        ailurus_rt::start_thread("http-client", move || runtime.block_on(send_all(server, waiting)))?;
        Ok(HttpSession { calls })
    }

    /// Sends a request, and waits for the response. `target` is appended to the session's URL, and
    /// `body` is empty, or has the media type of the session, which is JSON by default.
    pub async fn send(&self, method: &'static str, target: &str, body: Bytes) -> Result<Document, GetError> {
        let ended = || GetError("the thread for HTTP has ended".into());
        let (response, answer) = oneshot::channel();
        self.calls
            .send(SessionCall { method, target: target.to_owned(), body, response })
            .await
            .map_err(|_| ended())?;
        answer.await.map_err(|_| ended())?.map_err(GetError)
    }
}

/// Sends the requests of a session, and connects again whenever the server has closed.
async fn send_all(session: SessionServer, mut calls: mpsc::Receiver<SessionCall>) {
    let SessionServer { server, tls, headers, bytes_max, time_max } = session;
    let mut kept: Option<HttpConnection> = None;
    while let Some(SessionCall { method, target, body, response }) = calls.recv().await {
        let answer = async {
            let is_open = if let Some(connection) = &mut kept { connection.ready().await } else { false };
            let mut connection = match kept.take().filter(|_| is_open) {
                Some(connection) => connection,
                None => server.connect(tls.clone()).await?,
            };
            let mut request = server.request(method, &target, body)?;
            request.headers_mut().extend(headers.0.clone());
            let document = exchange(&mut connection, request, bytes_max).await?;
            kept = Some(connection);
            Ok(document)
        };
        // The caller may have stopped waiting.
        _ = response.send(within(time_max, answer).await);
    }
}

/// Returns the error of a handshake with its remedy.
fn explain(error: io::Error) -> AnyCause {
    Box::new(error.downcast().map_or_else(TlsError::Io, TlsError::Refused))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};

    use tokio::net::TcpListener;

    use super::*;

    /// Downloads from a server that answers with this status and this many bytes.
    async fn download_from(status: &'static str, bytes: usize) -> Result<usize, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let downloaded = tokio::spawn(download(format!("http://{}/keys?a=b", listener.local_addr().unwrap())));
        let mut socket = listener.accept().await.unwrap().0.into_std().unwrap();
        socket.set_nonblocking(false).unwrap();
        let head: Vec<_> =
            BufReader::new(&socket).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        assert_eq!(head[0], "GET /keys?a=b HTTP/1.1");
        // The client closes the connection early if the document is too large.
        _ = socket
            .write_all(format!("HTTP/1.1 {status}\r\nContent-Length: {bytes}\r\n\r\n{}", "x".repeat(bytes)).as_bytes());
        downloaded.await.unwrap().map(|document| document.len())
    }

    #[test]
    fn a_session_with_a_time_limit_leaves_a_silent_server() {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!("http://{}", silent.local_addr().unwrap());
            let session = HttpSession::with_headers(url, SessionHeaders::default(), Duration::from_millis(1)).unwrap();
            for _ in 0..2 {
                let error = session.send("POST", "/", "{}".into()).await.unwrap_err();
                assert!(error.to_string().starts_with("no complete answer"), "{error}");
            }
        });
    }

    #[test]
    fn only_complete_documents_of_limited_size_are_returned() {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            assert_eq!(download_from("200 OK", BYTES_MAX).await, Ok(BYTES_MAX));
            assert_eq!(download_from("200 OK", BYTES_MAX + 1).await, Err("length limit exceeded".into()));
            assert_eq!(download_from("302 Found", 0).await, Err("the server answers 302 Found".into()));
        });
    }
}
