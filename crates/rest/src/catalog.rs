//! Iceberg's REST API for the readers of the built-in catalog.
//!
//! Each read is one Kafka request of its caller. A response names the files of a table, and never
//! has credentials for their store.

use std::sync::Arc;

use ailurus_http::ShardCalls;
use ailurus_kafka::relay::RelayedUser;
use ailurus_wire::ErrorCode;
use ailurus_wire::read_catalog::{ReadCatalogRequest, ReadCatalogResponse};
use bytes::Bytes;
use hyper::Uri;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use crate::error::{NO_NAMESPACE, NO_TABLE, RestError};
use crate::http::body::BODY_BYTES_MAX;
use crate::http::connection::{AdmittedRequest, RestApi};
use crate::http::response::{ResponseFuture, whole};
use crate::memory::{ByteBudget, ByteGrant};
use crate::shard::RestShard;

/// The number of requests that work on the shard at the same time. Each may hold a metadata file.
pub(crate) const CATALOG_CALLS_MAX: usize = 8;

/// The routes that clients may use. Most clients refuse other operations by themselves.
const ENDPOINTS: [&str; 6] = [
    "GET /v1/{prefix}/namespaces",
    "GET /v1/{prefix}/namespaces/{namespace}",
    "HEAD /v1/{prefix}/namespaces/{namespace}",
    "GET /v1/{prefix}/namespaces/{namespace}/tables",
    "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    "HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}",
];

/// The catalog's API on the HTTP thread.
pub(crate) struct CatalogFront {
    pub(crate) calls: ShardCalls<RestShard>,
    pub(crate) responses: ByteBudget,
}

/// The subject of a request.
#[derive(Debug, PartialEq, Eq)]
enum CatalogRoute {
    Config,
    Namespaces {
        parent: Option<String>,
    },
    Namespace(String),
    Tables(String),
    Table(String, String),
    /// The report of a scan, which older clients send to every catalog.
    Report,
}

impl CatalogRoute {
    fn parse(method: &str, uri: &Uri) -> Result<Self, RestError> {
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let segments = Vec::from_iter(uri.path().split('/').filter(|segment| !segment.is_empty()));
        match segments[..] {
            ["v1", "namespaces", _, "tables", _, "metrics"] if method == "POST" => Ok(CatalogRoute::Report),
            _ if !matches!(method, "GET" | "HEAD") => {
                Err(RestError::new(403, "this catalog is read-only: a table changes only through its topic"))
            }
            ["v1", "config"] => Ok(CatalogRoute::Config),
            ["v1", "namespaces"] => {
                let parent = uri.query().unwrap_or_default().split('&').find_map(|pair| pair.strip_prefix("parent="));
                Ok(CatalogRoute::Namespaces { parent: parent.filter(|name| !name.is_empty()).map(decoded) })
            }
            ["v1", "namespaces", namespace] => Ok(CatalogRoute::Namespace(decoded(namespace))),
            ["v1", "namespaces", namespace, "tables"] => Ok(CatalogRoute::Tables(decoded(namespace))),
            ["v1", "namespaces", namespace, "tables", table] => {
                Ok(CatalogRoute::Table(decoded(namespace), decoded(table)))
            }
            _ => Err(RestError::new(404, "this Iceberg catalog has no such path; GET /v1/config lists its routes")),
        }
    }
}

impl CatalogFront {
    /// Returns the broker's answer, with the memory for a response that contains its metadata.
    async fn ask(
        &self,
        user: RelayedUser,
        request: ReadCatalogRequest,
    ) -> Result<(ReadCatalogResponse, ByteGrant), RestError> {
        let responses = self.responses.clone();
        let answer = self.calls.run(async move |shard| {
            let response =
                shard.client_of(&user).client.read_catalog(&request).await.map_err(RestError::unavailable)?;
            let grant = responses.take_soon(response.metadata.len()).await?;
            let names = Vec::from_iter([request.namespace.as_deref(), request.table.as_deref()].into_iter().flatten());
            let why = response.error_message.as_deref().unwrap_or(response.error_code.message());
            let message = if names.is_empty() { why.to_owned() } else { format!("{}: {why}", names.join(".")) };
            match response.error_code {
                ErrorCode::None => Ok((response, grant)),
                ErrorCode::ResourceNotFound if request.table.is_some() => Err(RestError::new(NO_TABLE, message)),
                ErrorCode::ResourceNotFound => Err(RestError::new(NO_NAMESPACE, message)),
                ErrorCode::TopicAuthorizationFailed => Err(RestError::new(403, message)),
                _ => Err(RestError::unavailable(message)),
            }
        });
        answer.await
    }

    async fn list(&self, user: RelayedUser, namespace: Option<&String>) -> Result<ReadCatalogResponse, RestError> {
        let request = ReadCatalogRequest { namespace: namespace.cloned().map(Into::into), ..Default::default() };
        Ok(self.ask(user, request).await?.0)
    }

    /// Returns the body of the response. The metadata is passed on without being parsed.
    async fn answer(&self, user: RelayedUser, route: CatalogRoute, with_metadata: bool) -> Result<Bytes, RestError> {
        let document = match route {
            CatalogRoute::Report => return Ok(Bytes::new()),
            CatalogRoute::Config => json!({ "defaults": {}, "overrides": {}, "endpoints": ENDPOINTS }),
            CatalogRoute::Namespaces { parent } => {
                let listed = self.list(user, parent.as_ref()).await?;
                let children = listed.namespaces.iter().filter(|_| parent.is_none()).map(|name| json!([name.as_str()]));
                json!({ "namespaces": Value::from_iter(children) })
            }
            CatalogRoute::Namespace(namespace) => {
                self.list(user, Some(&namespace)).await?;
                json!({ "namespace": [namespace], "properties": {} })
            }
            CatalogRoute::Tables(namespace) => {
                let listed = self.list(user, Some(&namespace)).await?;
                let tables =
                    listed.tables.iter().map(|name| json!({ "namespace": [namespace], "name": name.as_str() }));
                json!({ "identifiers": Value::from_iter(tables) })
            }
            CatalogRoute::Table(namespace, table) => {
                let (namespace, table) = (Some(namespace.into()), Some(table.into()));
                let (loaded, grant) = self.ask(user, ReadCatalogRequest { namespace, table, with_metadata }).await?;
                let location = json!(loaded.metadata_location.as_str());
                let start = format!(r#"{{"metadata-location":{location},"config":{{}},"metadata":"#);
                return Ok(grant.cover([start.as_bytes(), &loaded.metadata, b"}"].concat()));
            }
        };
        Ok(document.to_string().into())
    }
}

impl RestApi for CatalogFront {
    fn methods(&self, _: &str) -> Vec<&'static str> {
        vec!["GET", "HEAD"]
    }

    fn serve(self: Arc<Self>, request: AdmittedRequest) -> ResponseFuture {
        Box::pin(async move {
            let AdmittedRequest { head, body, user, media_type, .. } = request;
            let (route, is_get) = (CatalogRoute::parse(head.method.as_str(), &head.uri)?, head.method == "GET");
            // An unread body would end the connection.
            drop(body.whole(BODY_BYTES_MAX).await?);
            let document = self.answer(user, route, is_get).await?;
            Ok(if is_get { whole(200, media_type, document) } else { whole(204, media_type, Bytes::new()) })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_find_their_route_and_writes_are_refused() {
        let cases = [
            ("GET", "//v1/config?warehouse=x", Ok(CatalogRoute::Config)),
            ("GET", "/v1/namespaces?pageToken=&parent=", Ok(CatalogRoute::Namespaces { parent: None })),
            ("GET", "/v1/namespaces?parent=a%1Fb", Ok(CatalogRoute::Namespaces { parent: Some("a\x1fb".into()) })),
            ("HEAD", "/v1/namespaces/kafka/tables/A%2Db", Ok(CatalogRoute::Table("kafka".into(), "A-b".into()))),
            ("POST", "/v1/namespaces/kafka/tables/t/metrics", Ok(CatalogRoute::Report)),
            ("GET", "/v1/namespaces/kafka/tables/t/credentials", Err(404)),
            ("POST", "/v1/namespaces/kafka/tables/t", Err(403)),
            ("DELETE", "/v1/namespaces/kafka", Err(403)),
        ];
        for (method, target, expected) in cases {
            let route = CatalogRoute::parse(method, &target.parse().unwrap());
            assert_eq!(route.map_err(|error| error.status), expected, "{method} {target}");
        }
    }
}
