//! The routes of topics: the list, one topic with its partitions, settings, and changes.

mod change;
mod describe;
mod expected;
mod list;
mod settings;
mod totals;
mod trim;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/topics" => list::list,
        POST "/topics" => change::create,
        GET "/topics/{name}" => describe::describe,
        DELETE "/topics/{name}" => change::delete,
        POST "/topics/{name}/partitions" => change::add_partitions,
        GET "/topic-settings" => settings::catalog,
        GET "/topics/{name}/settings" => settings::describe,
        PATCH "/topics/{name}/settings" => settings::alter,
        POST "/topics/{name}/trim/preview" => trim::preview,
        POST "/topics/{name}/trim" => trim::trim,
    }
}
