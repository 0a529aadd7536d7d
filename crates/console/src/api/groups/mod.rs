//! The routes of groups of all types: the list, one group with its lag, and changes.

pub(super) mod ages;
mod change;
mod dead_letters;
mod describe;
mod found;
pub(super) mod history;
mod list;
mod tasks;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/groups" => list::list,
        DELETE "/groups" => change::delete,
        GET "/groups/details" => describe::describe,
        POST "/groups/offsets/preview" => change::preview,
        PUT "/groups/offsets" => change::set_offsets,
        GET "/groups/dead-letters" => dead_letters::describe,
        GET "/groups/dead-letters/preview" => dead_letters::preview,
        POST "/groups/dead-letters/send-back" => dead_letters::send_back,
    }
}
