//! The rows of the table of routes.

use std::pin::Pin;

use axum::extract::Request;
use axum::response::Response;
use axum::routing::MethodFilter;

/// The future of a handler.
type HandlerFuture = Pin<Box<dyn Future<Output = Response> + Send>>;

/// One method of one path below `/api/v1`.
pub(crate) struct ApiRoute {
    pub(crate) method: MethodFilter,
    pub(crate) path: &'static str,
    /// All handlers have this type, so that axum's services are compiled once, not for each route.
    pub(crate) handler: fn(Request) -> HandlerFuture,
    /// The description in the handler's attribute `utoipa::path`.
    #[cfg(test)]
    pub(crate) description: utoipa::openapi::OpenApi,
}

/// Returns an [`ApiRoute`] for each row of the form `GET "/topics" => list::list,`.
macro_rules! route_table {
    ($($method:ident $path:literal => $($handler:ident)::+,)+) => {
        vec![$($crate::http::ApiRoute {
            method: axum::routing::MethodFilter::$method,
            path: $path,
            handler: |request| axum::handler::Handler::call($($handler)::+, request, ()),
            #[cfg(test)]
            description: {
                #[derive(utoipa::OpenApi)]
                #[openapi(paths($($handler)::+))]
                struct RouteDescription;
                <RouteDescription as utoipa::OpenApi>::openapi()
            },
        }),+]
    };
}

pub(crate) use route_table;
