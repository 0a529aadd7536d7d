//! The routes of the API, one module for each page of the console.

mod cores;
mod document;
mod each_node;
mod groups;
mod mirrors;
mod offsets;
mod overview;
mod records;
pub(crate) mod reports;
mod schemas;
mod security;
mod session;
mod topics;
mod transactions;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::StatusCode;
use axum::routing::get;

use crate::http::{ApiError, ApiRoutes, BODY_BYTES_MAX, Json};

/// The path of the OpenAPI document. It needs no credentials.
pub(crate) const DOCUMENT_PATH: &str = "/api/v1/openapi.json";

/// Returns the router of the whole API.
pub(crate) fn router() -> Router {
    let no_route = async || ApiError::not_found(format!("there is no such path; {DOCUMENT_PATH} lists all"));
    let no_method = async || ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "invalid", "the path lacks this method");
    Router::from(routes())
        .route(DOCUMENT_PATH, get(async || Json(document::complete(routes().into_openapi()))))
        .fallback(no_route)
        .method_not_allowed_fallback(no_method)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
}

fn routes() -> ApiRoutes {
    let parts = [
        session::routes(),
        cores::routes(),
        groups::routes(),
        mirrors::routes(),
        overview::routes(),
        records::routes(),
        schemas::routes(),
        security::routes(),
        topics::routes(),
        transactions::routes(),
    ];
    ApiRoutes::new().nest("/api/v1", parts.into_iter().fold(ApiRoutes::new(), ApiRoutes::merge))
}
