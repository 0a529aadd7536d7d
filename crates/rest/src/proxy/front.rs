//! The proxy on the HTTP thread: finds the route of a request, and reads its body.

use std::sync::Arc;

use ailurus_http::{ShardCalls, outer_url};
use ailurus_rt::Sharded;
use bytes::Bytes;
use hyper::HeaderMap;

use super::dispatch::ProxyShard;
use super::format::EmbeddedFormat;
use super::request::ProxyRequest;
use super::route::{InstanceAction, ProxyRoute};
use super::streams::{self, ProxyExchange};
use crate::http::body::BODY_BYTES_MAX;
use crate::http::connection::{AdmittedRequest, RestApi};
use crate::http::media;
use crate::http::response::{ResponseFuture, whole};
use crate::shard::RestShard;

/// The size of a body without records. Such a body is parsed on the shard.
const CONTROL_BYTES_MAX: usize = 128 << 10;

/// The proxy's API on the HTTP thread.
pub(crate) struct ProxyFront {
    calls: ShardCalls<RestShard>,
    proxy: Sharded<ProxyShard>,
    /// The beginning of all URLs in responses, if the settings name it.
    advertised_url: Option<String>,
}

impl ProxyFront {
    pub(crate) fn new(
        calls: ShardCalls<RestShard>,
        proxy: Sharded<ProxyShard>,
        advertised_url: Option<String>,
    ) -> Self {
        ProxyFront { calls, proxy, advertised_url }
    }
}

impl RestApi for ProxyFront {
    fn methods(&self, path: &str) -> Vec<&'static str> {
        ProxyRoute::methods(path)
    }

    fn serve(self: Arc<Self>, request: AdmittedRequest) -> ResponseFuture {
        Box::pin(async move {
            let AdmittedRequest { head, body, caller, user, mut media_type, has_tls } = request;
            let (route, headers) = (ProxyRoute::parse(head.method.as_str(), head.uri.path())?, &head.headers);
            let (mut format, mut cursor, mut bytes_max) = (None, None, CONTROL_BYTES_MAX);
            match &route {
                ProxyRoute::Produce(..) => {
                    (format, bytes_max) = (Some(EmbeddedFormat::of_body(headers)?), BODY_BYTES_MAX)
                }
                ProxyRoute::ProduceStream { .. } | ProxyRoute::ProduceBatch { .. } => {
                    let named = media::of_body(headers).filter(|named| named.eq_ignore_ascii_case(media::JSON));
                    bytes_max = named.map(|_| BODY_BYTES_MAX).ok_or_else(|| media::unsupported(media::JSON))?;
                }
                ProxyRoute::Instance { action: InstanceAction::Poll, .. } => {
                    if let Some((accepted, its_type)) = EmbeddedFormat::accepted(headers) {
                        (format, media_type) = (Some(accepted), its_type);
                    }
                }
                ProxyRoute::Follow(_) => cursor = text(headers, "last-event-id").filter(|id| !id.is_empty()),
                _ => {}
            }
            let query = head.uri.query().unwrap_or_default().to_owned();
            let base_url = self.advertised_url.clone().unwrap_or_else(|| outer_url(headers, has_tls));
            let request = ProxyRequest { user, route, query, format, base_url, cursor, body: Bytes::new() };
            let mut exchange = ProxyExchange { calls: self.calls.clone(), proxy: self.proxy, caller, request };
            match exchange.request.route {
                ProxyRoute::ProduceStream { .. } => streams::produce(exchange, body).await,
                ProxyRoute::Follow(_) => streams::follow(exchange).await,
                _ => {
                    exchange.request.body = body.whole(bytes_max).await?;
                    let reply = exchange.ask_until_done().await?;
                    Ok(whole(reply.status, media_type, reply.body))
                }
            }
        })
    }
}

fn text(headers: &HeaderMap, name: &str) -> Option<String> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}
