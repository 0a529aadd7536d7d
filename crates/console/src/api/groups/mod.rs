//! The routes of classic, consumer and share groups: the list, one group with its lag, and changes.

pub(super) mod ages;
mod change;
mod describe;
mod found;
pub(super) mod history;
mod list;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/groups" => list::list,
        DELETE "/groups" => change::delete,
        GET "/groups/details" => describe::describe,
        POST "/groups/offsets/preview" => change::preview,
        PUT "/groups/offsets" => change::set_offsets,
    }
}
