//! Starts and stops the console, and takes each request through the checks to its handler.

use std::sync::{Arc, OnceLock};

use ailurus_http::{Application, HttpPeer, Responding, ShardCalls};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::relay::{Relay, RelayedUser};
use ailurus_rt::{Lane, Sharded};
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Response as HttpResponse};
use axum::response::{IntoResponse, Response};
use axum::{BoxError, Router};
use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tower_service::Service;

use crate::auth::identify::IdentityAccess;
use crate::auth::policy::Policy;
use crate::http::{ApiCaller, ApiError};
use crate::shard::ConsoleShard;
use crate::{api, assets};

/// The number of requests that work on the shard at the same time. It bounds their memory.
const REQUESTS_MAX: usize = 8;

/// The number of requests that wait for new records at the same time.
const WAITS_MAX: usize = 16;

/// Bytes of large responses that may wait for their clients. A larger one must be alone.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Responses up to this size are always sent. The number of connections bounds their memory.
const SMALL_RESPONSE_BYTES: usize = 256 << 10;

/// The number of credentials that are checked at the same time. Strangers fill no other places.
const CHECKS_MAX: usize = 8;

const OPENER_POLICY: &str = "cross-origin-opener-policy";

/// The headers of every response.
const HEADERS: [(&str, &str); 7] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
         trusted-types 'none'",
    ),
    ("x-frame-options", "DENY"),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-resource-policy", "same-origin"),
    (OPENER_POLICY, "same-origin"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// The console of a broker. Even if its pages are off, it serves the consoles of other brokers.
pub struct Console {
    shards: Sharded<ConsoleShard>,
}

impl Console {
    /// Starts the console. Must be called on shard 0, after the relay has started.
    pub async fn start(kafka: Sharded<KafkaShard>, relays: Sharded<Relay>) -> Console {
        let shards = Sharded::start(move |_| ConsoleShard::new(kafka.local(), relays.local())).await;
        shards.map(Lane::Admin, move |shard| shard.join(shards)).await;
        api::reports::start(&shards.local());
        Console { shards }
    }

    /// Returns the part of the admin server that answers for the console, unless it is off.
    pub fn application<B>(&self) -> Option<Application<B>>
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
    {
        let front = self.front()?;
        Some(Box::new(move |request, peer| front.clone().answer(request.map(Body::new), peer)))
    }

    fn front(&self) -> Option<Arc<Front>> {
        let kafka = self.shards.local().kafka();
        if kafka.cluster().settings().console_mode == "off" {
            return None;
        }
        Some(Arc::new(Front {
            policy: Policy::new(&kafka),
            identities: IdentityAccess {
                sessions: ShardCalls::new(self.shards, CHECKS_MAX),
                checks: ShardCalls::new(self.shards, CHECKS_MAX),
            },
            waits: ShardCalls::new(self.shards, WAITS_MAX),
            unsent: Arc::new(Semaphore::new(UNSENT_BYTES_MAX)),
            requests: ShardCalls::new(self.shards, REQUESTS_MAX),
            router: OnceLock::new(),
        }))
    }

    /// Drops all work of the console. Must be called after the relay has stopped, which calls it
    /// for other brokers, and before the Kafka server is closed.
    pub async fn stop(self) {
        // The first shard calls the others, so it stops before them.
        self.shards.local().stop().await;
        self.shards.map_async(Lane::Admin, |shard| async move { shard.stop().await }).await;
        self.shards.stop().await;
    }
}

/// The console's state on the admin thread.
struct Front {
    policy: Policy,
    identities: IdentityAccess,
    requests: ShardCalls<ConsoleShard>,
    waits: ShardCalls<ConsoleShard>,
    /// The free part of [`UNSENT_BYTES_MAX`].
    unsent: Arc<Semaphore>,
    /// Built on first use, so that a console that nobody opens takes no memory for it.
    router: OnceLock<Router>,
}

impl Front {
    fn answer(self: Arc<Self>, request: Request, peer: HttpPeer) -> Responding {
        let is_untrusted = is_untrusted_page(request.headers());
        Box::pin(async move {
            let mut response = self.finish(self.respond(request, peer).await).await;
            if is_untrusted {
                // The browser would ignore this policy, and log an error.
                response.headers_mut().remove(OPENER_POLICY);
            }
            response
        })
    }

    async fn respond(&self, mut request: Request, peer: HttpPeer) -> Response {
        if request.uri().path().starts_with("/console") {
            return assets::respond(request.method(), request.uri().path());
        }
        if request.uri().path() != api::DOCUMENT_PATH {
            request = match self.admit(request, peer).await {
                Ok(admitted) => admitted,
                Err(refusal) => return refusal.into_response(),
            };
        }
        let Ok(response) = self.router.get_or_init(api::router).clone().call(request).await;
        response
    }

    /// Checks a request to the API, and adds its caller to it.
    async fn admit(&self, request: Request, peer: HttpPeer) -> Result<Request, ApiError> {
        let ((mut head, body), address) = (request.into_parts(), peer.address.to_canonical());
        let presented = self.policy.gate.decide(&peer, &head.headers)?;
        let (principal, proof) = self.identities.identify(&peer, presented).await?;
        self.policy.permit(&head.method, head.uri.path())?;
        head.extensions.insert(ApiCaller::new(
            RelayedUser { principal, address, listener: HttpListener::Admin },
            self.requests.clone(),
            self.waits.clone(),
        ));
        head.extensions.insert(proof);
        Ok(Request::from_parts(head, body))
    }

    /// Adds the headers to a response, and counts its memory until it is sent.
    async fn finish(&self, response: Response) -> HttpResponse<Bytes> {
        let mut response = whole(response).await;
        if response.body().len() > SMALL_RESPONSE_BYTES {
            let bytes = response.body().len().min(UNSENT_BYTES_MAX) as u32;
            response = match self.unsent.clone().try_acquire_many_owned(bytes) {
                Ok(_space) => response.map(|bytes| Bytes::from_owner(CountedBody { bytes, _space })),
                Err(_) => whole(ApiError::unavailable("too many large responses are unsent").into_response()).await,
            };
        }
        for (name, value) in HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}

/// A body that counts towards [`UNSENT_BYTES_MAX`] until it is dropped.
struct CountedBody {
    bytes: Bytes,
    _space: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for CountedBody {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns whether a browser opens the page over plain HTTP at another than the loopback address.
/// Only there does it leave out `Sec-Fetch-Site`.
fn is_untrusted_page(headers: &HeaderMap) -> bool {
    headers.contains_key("upgrade-insecure-requests") && !headers.contains_key("sec-fetch-site")
}

async fn whole(response: Response) -> HttpResponse<Bytes> {
    let (head, body) = response.into_parts();
    HttpResponse::from_parts(head, axum::body::to_bytes(body, usize::MAX).await.expect("handlers return whole bodies"))
}
