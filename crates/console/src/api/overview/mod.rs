//! The overview: the health of the cluster, and its traffic during the last hour.
//!
//! Reading order: `health`; `sample` (the numbers of one interval), [`sampler`] (the ring that each
//! broker keeps), `history` (the sum of all rings).

mod health;
mod history;
mod sample;
pub(super) mod sampler;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/overview" => health::describe,
        GET "/overview/history" => history::describe,
    }
}
