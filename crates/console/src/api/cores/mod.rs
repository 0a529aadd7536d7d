//! Brokers, their shards and the replicas on them; moves with their reasons; changes of a broker.
//!
//! Everything here needs the right Describe on the cluster. Partitions of topics that the user may
//! not describe are counted, but not named.
//!
//! Reading order: `map`, `moves` with `groups`, `explanation`, `change` with `forecast`.
//! [`rights`] and `leadership` serve several of them.

mod change;
mod explanation;
mod forecast;
mod groups;
mod leadership;
mod map;
mod moves;
pub(super) mod rights;

use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/cores" => map::describe,
        GET "/cores/moves" => moves::list,
        GET "/cores/partitions/{topic}/{partition}" => explanation::explain,
        POST "/cores/brokers/{id}/change/preview" => change::preview,
        POST "/cores/brokers/{id}/change" => change::apply,
    }
}
