//! The functions with which the program reaches an external catalog. A simulation brings its own.

use std::future::ready;
use std::sync::Arc;

use ailurus_client::BearerEffects;
use ailurus_rt::LocalBoxFuture;
use bytes::Bytes;

/// An HTTP request to a catalog. It has no `Debug` output, because its headers contain secrets.
pub struct CatalogRequest {
    /// The HTTP method.
    pub method: &'static str,
    /// The whole URL.
    pub url: String,
    /// The headers that authenticate the request, with names in lower case.
    pub headers: Vec<(&'static str, String)>,
    /// A JSON document, or nothing.
    pub body: Bytes,
    /// The server's certificate authorities in DER. `None` for those of the machine.
    pub authorities: Option<Vec<Vec<u8>>>,
}

/// The response of a catalog.
pub struct CatalogResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The body.
    pub body: Bytes,
}

/// A function that sends a request once, without blocking the shard. Its errors have no secrets.
/// The caller limits the time, by dropping the future.
pub type CatalogTransport =
    Arc<dyn Fn(CatalogRequest) -> LocalBoxFuture<Result<CatalogResponse, String>> + Send + Sync>;

/// The effects of the client of an external catalog.
#[derive(Clone)]
pub struct CatalogEffects {
    /// Sends the requests.
    pub transport: CatalogTransport,
    /// Obtains tokens, and keys for AWS.
    pub bearer: BearerEffects,
}

impl CatalogEffects {
    /// Returns effects that reach nothing but `transport`. Logins with OAuth or SigV4 then fail.
    pub fn with_transport(transport: CatalogTransport) -> Self {
        let bearer = BearerEffects {
            ask_issuer: |_| Box::pin(ready(Err("this program reaches no issuer".to_owned()))),
            machine_keys: |_| Box::pin(ready(Err("this program does not reach AWS".to_owned()))),
            variable: |_| None,
            decode: |bytes| ailurus_settings::files::text::decode(bytes).map_err(|error| error.to_string()),
            warn: |error| tracing::warn!(error, "cannot renew the token for the catalog; trying again"),
        };
        CatalogEffects { transport, bearer }
    }
}
