//! The routes of the schema registry: subjects, their versions, and the differences between two.
//!
//! The registry is asked as the signed-in user. The name of a subject may contain any character,
//! so it is a parameter and not a part of the path.

mod subjects;
mod versions;

use utoipa_axum::routes;

use crate::http::ApiRoutes;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .routes(routes!(subjects::list))
        .routes(routes!(subjects::describe))
        .routes(routes!(versions::show))
        .routes(routes!(versions::compare))
}
