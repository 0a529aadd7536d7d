//! Open transactions as their coordinators know them, and the partitions that they hold back.

mod held;
mod open;
mod unstable;

pub(super) use self::unstable::UnstablePartitions;
use crate::http::{ApiRoute, route_table};

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/transactions" => open::list,
        GET "/transactions/held-partitions" => held::list,
    }
}
