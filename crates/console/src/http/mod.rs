//! The types that handlers use: their routes, their caller, their input and their errors.

mod caller;
mod error;
mod input;
mod paging;
mod route;

pub(crate) use axum::Json;
pub(crate) use caller::ApiCaller;
pub(crate) use error::ApiError;
#[cfg(test)]
pub(crate) use error::ErrorBody;
pub(crate) use input::{BODY_BYTES_MAX, JsonBody, Path, Query};
pub(crate) use paging::Paging;
pub(crate) use route::{ApiRoute, route_table};
