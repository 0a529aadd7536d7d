//! The front of the schema registry: passes each request on as a Kafka request of its caller.
//!
//! The routes, the rights and most errors belong to the registry.

use std::sync::Arc;

use ailurus_http::ShardCalls;
use hyper::Method;
use hyper::body::Body;

use crate::error::RestError;
use crate::http::body::BODY_BYTES_MAX;
use crate::http::connection::{AdmittedRequest, RestApi};
use crate::http::media;
use crate::http::response::{ResponseFuture, whole};
use crate::memory::ByteBudget;
use crate::shard::RestShard;

/// The number of requests that work on the shard at the same time.
pub(crate) const REGISTRY_CALLS_MAX: usize = 64;

/// The registry's API on the HTTP thread.
pub(crate) struct RegistryFront {
    pub(crate) calls: ShardCalls<RestShard>,
    pub(crate) responses: ByteBudget,
}

impl RestApi for RegistryFront {
    /// The registry has found the path, so its shape is enough to tell its methods.
    fn methods(&self, path: &str) -> Vec<&'static str> {
        let segments: Vec<&str> = path.trim_matches('/').split('/').collect();
        let in_context = if let ["contexts", _, _, ..] = segments[..] { &segments[2..] } else { &segments[..] };
        match in_context {
            [""] | ["subjects", _, "versions"] => vec!["GET", "HEAD", "POST"],
            ["subjects", _] => vec!["POST", "DELETE"],
            ["subjects", _, "versions", _] => vec!["GET", "HEAD", "DELETE"],
            ["compatibility", ..] => vec!["POST"],
            ["config" | "mode", ..] => vec!["GET", "HEAD", "PUT", "DELETE"],
            _ => vec!["GET", "HEAD"],
        }
    }

    fn serve(self: Arc<Self>, request: AdmittedRequest) -> ResponseFuture {
        Box::pin(async move {
            let AdmittedRequest { head, body, user, media_type, .. } = request;
            if !body.incoming().is_end_stream() {
                media::check_registry_body(&head.headers)?;
            }
            let body = body.whole(BODY_BYTES_MAX).await?;
            let responses = self.responses.clone();
            let answer = self.calls.run(async move |shard| {
                let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
                // Load balancers check a server's health with HEAD. hyper leaves out the body.
                let method = if head.method == Method::HEAD { "GET" } else { head.method.as_str() };
                let caller = shard.client_of(&user);
                let answer = caller.client.call_registry(method, target, body).await.map_err(RestError::unavailable)?;
                let length = answer.body.len();
                Ok((answer.status, responses.take_soon(length).await?.attach(answer.body, length)))
            });
            let (status, body) = answer.await?;
            Ok(whole(status, media_type, body))
        })
    }
}
