//! The parts of a request as typed values. They refuse bad input with the API's errors.

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use serde::de::DeserializeOwned;

use super::error::ApiError;

/// The largest body. It holds a record of 1 MiB in Base64.
pub(crate) const BODY_BYTES_MAX: usize = 2 << 20;

/// A body in JSON.
pub(crate) struct JsonBody<T>(pub(crate) T);

/// The parameters after the `?`.
pub(crate) struct Query<T>(pub(crate) T);

/// The parameters in the path.
pub(crate) struct Path<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for JsonBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        match axum::Json::from_request(request, state).await {
            Ok(axum::Json(value)) => Ok(JsonBody(value)),
            Err(rejection) => Err(match rejection.status() {
                StatusCode::PAYLOAD_TOO_LARGE => {
                    ApiError::too_large(format!("a body has at most {BODY_BYTES_MAX} bytes"))
                }
                StatusCode::UNPROCESSABLE_ENTITY => ApiError::invalid(about_field(&rejection.body_text())),
                _ => ApiError::invalid(rejection.body_text()),
            }),
        }
    }
}

/// Returns the part of axum's text about a wrong field that a person at a form can use.
fn about_field(text: &str) -> &str {
    let text = text.strip_prefix("Failed to deserialize the JSON body into the target type: ").unwrap_or(text);
    text.rsplit_once(" at line ").map_or(text, |(reason, _)| reason)
}

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let parsed = axum::extract::Query::try_from_uri(&parts.uri);
        parsed.map(|query| Query(query.0)).map_err(|rejection| ApiError::invalid(rejection.body_text()))
    }
}

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for Path<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let parsed = axum::extract::Path::from_request_parts(parts, state).await;
        parsed.map(|path| Path(path.0)).map_err(|rejection| ApiError::invalid(rejection.body_text()))
    }
}
