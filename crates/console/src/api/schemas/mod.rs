//! The routes of the schema registry: subjects, their versions, the differences between two, and
//! new versions.
//!
//! The registry is asked as the signed-in user. The name of a subject may contain any character,
//! so it is a parameter and not a part of the path.

mod register;
mod subjects;
mod versions;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/schemas/subjects" => subjects::list,
        GET "/schemas/subject" => subjects::describe,
        GET "/schemas/version" => versions::show,
        GET "/schemas/difference" => versions::compare,
        POST "/schemas/versions/preview" => register::check,
        POST "/schemas/versions" => register::register,
    }
}
