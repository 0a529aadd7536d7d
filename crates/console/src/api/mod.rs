//! The routes of the API, one module for each page of the console.

mod brokers;
mod cores;
#[cfg(test)]
mod document;
mod each_node;
mod groups;
mod mirrors;
mod offsets;
mod overview;
mod records;
pub(crate) mod reports;
mod requests;
mod schemas;
mod security;
mod session;
mod tables;
mod topics;
mod transactions;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::StatusCode;
use axum::routing::{get, on};
use serde_json::Value;

use crate::http::{ApiError, ApiRoute, BODY_BYTES_MAX, Json};

/// The start of the path of every route.
const PREFIX: &str = "/api/v1";

/// The path of the OpenAPI document. It needs no credentials.
pub(crate) const DOCUMENT_PATH: &str = "/api/v1/openapi.json";

/// Returns the router of the whole API.
pub(crate) fn router() -> Router {
    let no_route = async || ApiError::not_found(format!("there is no such path; {DOCUMENT_PATH} lists all"));
    let no_method = async || ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "invalid", "the path lacks this method");
    let add = |router: Router, ApiRoute { method, path, handler, .. }| {
        router.route(path, on(method, move |request: Request| handler(request)))
    };
    Router::new()
        .nest(PREFIX, routes().into_iter().fold(Router::new(), add))
        .route(DOCUMENT_PATH, get(async || Json(served_document())))
        .fallback(no_route)
        .method_not_allowed_fallback(no_method)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
}

/// Returns the OpenAPI document. A test in `document` generates its file from the handlers, so the
/// program is built without `utoipa`.
fn served_document() -> Value {
    let mut document: Value = serde_json::from_str(include_str!("openapi.json")).expect("a test checks the file");
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    document
}

fn routes() -> Vec<ApiRoute> {
    let parts = [
        session::routes(),
        brokers::routes(),
        cores::routes(),
        groups::routes(),
        mirrors::routes(),
        overview::routes(),
        records::routes(),
        requests::routes(),
        schemas::routes(),
        security::routes(),
        tables::routes(),
        topics::routes(),
        transactions::routes(),
    ];
    parts.into_iter().flatten().collect()
}
