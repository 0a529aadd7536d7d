//! The routes of the schema registry: subjects, their versions, and the differences between two.
//!
//! The registry is asked as the signed-in user. The name of a subject may contain any character,
//! so it is a parameter and not a part of the path.

mod subjects;
mod versions;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/schemas/subjects" => subjects::list,
        GET "/schemas/subject" => subjects::describe,
        GET "/schemas/version" => versions::show,
        GET "/schemas/difference" => versions::compare,
    }
}
