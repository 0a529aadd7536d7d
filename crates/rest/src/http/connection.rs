//! Serves the connections of one listener, and takes each request through the checks to its API.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_http::{Converse, HttpPeer, ThreadStop, linger, open_stream};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::RelayedUser;
use ailurus_rt as rt;
use ailurus_security::tls::Tls;
use hyper::body::Incoming;
use hyper::header::{ALLOW, CONNECTION, HeaderValue};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::body::BodyReader;
use super::caller::{ConnectedPeer, Gatekeeper, RestCaller};
use super::counts::ListenerCounts;
use super::deadline::DeadlineStream;
use super::response::{ResponseFuture, ResponseParts, whole};
use super::{media, readers};
use crate::error::RestError;
use crate::memory::ByteBudget;

/// Buffer size of a connection, which also limits the length of a request head.
const BUFFER_BYTES: usize = 16 << 10;
/// Time limit of a TLS handshake.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);
/// The time in which the head of the next request must arrive. It is longer than the minute for
/// which load balancers commonly keep an idle connection.
const IDLE_TIME_MAX: Duration = Duration::from_secs(75);

/// A request whose caller is known, and whose body is unread.
pub(crate) struct AdmittedRequest {
    pub(crate) head: Parts,
    pub(crate) body: BodyReader,
    pub(crate) caller: RestCaller,
    pub(crate) user: RelayedUser,
    /// The type of a response without records.
    pub(crate) media_type: &'static str,
    pub(crate) has_tls: bool,
}

/// The API behind a listener.
pub(crate) trait RestApi: Send + Sync {
    fn serve(self: Arc<Self>, request: AdmittedRequest) -> ResponseFuture;

    /// Returns the methods of a path for which a request has got the status 405.
    fn methods(&self, path: &str) -> Vec<&'static str>;
}

/// The state that the connections of one listener share.
pub(crate) struct ListenerState {
    pub(crate) kind: HttpListener,
    pub(crate) addr: SocketAddr,
    pub(crate) counts: Arc<ListenerCounts>,
    tls: Option<Tls>,
    bodies: ByteBudget,
    /// Empty while the broker starts.
    attached: OnceLock<(Arc<Gatekeeper>, Arc<dyn RestApi>)>,
}

impl ListenerState {
    pub(crate) fn new(kind: HttpListener, addr: SocketAddr, tls: Option<Tls>, bodies: ByteBudget) -> Self {
        ListenerState { kind, addr, counts: Arc::default(), tls, bodies, attached: OnceLock::new() }
    }

    pub(crate) fn attach(&self, gatekeeper: Gatekeeper, api: Arc<dyn RestApi>) {
        assert!(self.attached.set((Arc::new(gatekeeper), api)).is_ok(), "a broker starts once");
    }

    /// Returns the function that serves each connection.
    pub(crate) fn converse(self: &Arc<Self>) -> Converse {
        let listener = self.clone();
        Box::new(move |stream, peer, stop| {
            let listener = listener.clone();
            Box::pin(async move {
                let _counted = listener.counts.on_connection();
                if let Err(error) = listener.serve(stream, peer, stop).await {
                    tracing::debug!(listener = listener.kind.name(), %error, "an HTTP connection failed");
                }
            })
        })
    }

    async fn serve(self: &Arc<Self>, stream: TcpStream, mut peer: HttpPeer, mut stop: ThreadStop) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let stream = timeout(HANDSHAKE_TIME_MAX, open_stream(stream, self.tls.as_ref(), &mut peer)).await??;
        let (mut stream, peer) = (DeadlineStream::new(stream), Arc::new(ConnectedPeer::new(peer)));
        let service = service_fn(|request| Box::pin(self.clone().respond(peer.clone(), request)));
        let mut server = http1::Builder::new();
        // Without `writev`, a response would be copied into a buffer that no grant covers.
        server.timer(TokioTimer::new()).header_read_timeout(IDLE_TIME_MAX).max_buf_size(BUFFER_BYTES).writev(true);
        let ended = {
            let mut connection = pin!(server.serve_connection(TokioIo::new(&mut stream), service));
            let Some(ended) = race(connection.as_mut(), stop.wait()).await else {
                connection.as_mut().graceful_shutdown();
                return connection.await.map_err(io::Error::other);
            };
            ended
        };
        if !ended.as_ref().is_err_and(hyper::Error::is_timeout) {
            race(linger(&mut stream), stop.wait()).await;
        }
        ended.map_err(io::Error::other)
    }

    async fn respond(
        self: Arc<Self>,
        peer: Arc<ConnectedPeer>,
        request: Request<Incoming>,
    ) -> Result<Response<ResponseParts>, Infallible> {
        let began = rt::now();
        let media_type = match self.kind {
            HttpListener::Registry => media::of_registry_response(request.headers()),
            HttpListener::Iceberg => media::JSON,
            _ => media::of_proxy_response(request.uri().path(), request.headers()),
        };
        let (place, uri) = (peer.place().clone(), request.uri().clone());
        let request = request.map(|body| BodyReader::new(body, self.bodies.clone()));
        let progress = request.body().progress();
        let dismissed =
            || RestError::uncertain("the broker has too many connections; the request may be partly carried out");
        let response = place.answer(self.admit_and_serve(peer, request, media_type)).await;
        let response = response.unwrap_or_else(|| Err(dismissed()));
        let body_of = if self.kind == HttpListener::Iceberg { RestError::iceberg_body } else { RestError::body };
        let mut response = response.unwrap_or_else(|error| whole(error.status, media_type, body_of(&error)));
        if let Some((_, api)) = self.attached.get().filter(|_| response.status() == 405) {
            let methods = api.methods(uri.path()).join(", ");
            response.headers_mut().insert(ALLOW, methods.parse().expect("the names of methods are plain words"));
        }
        let is_streamed = response.body().later.is_some();
        if is_streamed {
            place.on_stream();
        }
        // hyper closes the connection if the rest of an abandoned body has not arrived yet. Without
        // the header, the client would send its next request on that connection.
        if place.is_wanted() || progress.is_abandoned(is_streamed) {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        self.counts.on_response(response.status().as_u16(), began.elapsed());
        Ok(response)
    }

    async fn admit_and_serve(
        &self,
        peer: Arc<ConnectedPeer>,
        request: Request<BodyReader>,
        media_type: &'static str,
    ) -> Result<Response<ResponseParts>, RestError> {
        let (gatekeeper, api) = self.attached.get().ok_or_else(|| RestError::unavailable("the broker is starting"))?;
        let (mut head, body) = request.into_parts();
        if self.kind == HttpListener::Iceberg {
            readers::adapt_login(&mut head)?;
        }
        let caller = RestCaller::new(gatekeeper.clone(), peer, &head.headers)?;
        let user = caller.user().await?;
        api.clone().serve(AdmittedRequest { head, body, caller, user, media_type, has_tls: self.tls.is_some() }).await
    }
}
