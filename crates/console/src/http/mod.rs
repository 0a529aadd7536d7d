//! The types that handlers use: their caller, their input and their errors.

mod caller;
mod error;
mod input;
mod paging;

pub(crate) use axum::Json;
pub(crate) use caller::ApiCaller;
pub(crate) use error::{ApiError, ErrorBody};
pub(crate) use input::{BODY_BYTES_MAX, JsonBody, Path, Query};
pub(crate) use paging::Paging;

/// The routes of a part of the API, with their description.
pub(crate) type ApiRoutes = utoipa_axum::router::OpenApiRouter;
