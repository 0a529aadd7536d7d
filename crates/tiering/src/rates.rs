//! Divides the broker's byte rates for uploads and reads among its shards.
//!
//! At each tick, the bytes of that time go in equal parts to the shards that have no credit. So a
//! single busy shard gets the whole rate.

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Lane};
use ailurus_settings::BrokerConfig;
use ailurus_tier::ByteQuota;

use crate::shard::{Tiering, TieringShard};

/// The time between two grants.
const TICK: Duration = Duration::from_millis(100);
/// The time between two looks at the settings while there is no limit.
const IDLE_TICK: Duration = Duration::from_millis(500);

/// Returns the bytes per second for uploads and for reads. `None` means no limit.
pub(super) fn limits(broker: &BrokerConfig) -> [Option<u64>; 2] {
    [broker.remote_log_manager_copy_max_bytes_per_second, broker.remote_log_manager_fetch_max_bytes_per_second]
        .map(|rate| (rate < i64::MAX).then_some(rate.unsigned_abs()))
}

/// Returns the quotas of a shard, in the order of [`limits`].
fn quotas(tiering: &Tiering) -> [&ByteQuota; 2] {
    [&tiering.upload_quota, tiering.cache.quota()]
}

/// Lets the quotas of this shard follow the `limits`. Returns which of them are exhausted.
fn apply(cluster: &TieringShard, limits: [Option<u64>; 2]) -> [bool; 2] {
    let Some(tiering) = cluster.tiering() else { return [false; 2] };
    quotas(tiering).iter().zip(limits).for_each(|(quota, limit)| quota.set_limited(limit.is_some()));
    quotas(tiering).map(ByteQuota::is_exhausted)
}

/// Grants bytes to all shards, until it is dropped.
pub(super) async fn run(cluster: Rc<TieringShard>) {
    let (mut granted_at, mut is_limited, mut spare) = (rt::now(), true, [0.0; 2]);
    loop {
        let limits = limits(&cluster.settings());
        if limits == [None; 2] && !is_limited {
            rt::sleep_coarse(IDLE_TICK).await;
            granted_at = rt::now();
            continue;
        }
        is_limited = limits != [None; 2];
        let exhausted = cluster.shards().map(Lane::Cluster, move |local: &Rc<TieringShard>| apply(local, limits)).await;
        let seconds = std::mem::replace(&mut granted_at, rt::now()).elapsed().min(IDLE_TICK).as_secs_f64();
        let shares = [0, 1].map(|kind| {
            let takers = exhausted.iter().filter(|shard| shard[kind]).count() as f64;
            let bytes = spare[kind] + limits[kind].unwrap_or(0) as f64 * seconds;
            // Only the fractions of a byte are kept, so an idle time allows no burst.
            let (share, rest) = if takers > 0.0 { (bytes / takers, bytes % takers) } else { (0.0, 0.0) };
            spare[kind] = rest;
            share as u64
        });
        let grant = move |local: &Rc<TieringShard>| {
            let (quotas, wanted) = (local.tiering().map(|it| quotas(it)), exhausted[usize::from(rt::this_shard().0)]);
            for (kind, quota) in quotas.into_iter().flatten().enumerate() {
                quota.grant(if wanted[kind] { shares[kind] } else { 0 });
            }
        };
        cluster.shards().map(Lane::Cluster, grant).await;
        rt::sleep(TICK).await;
    }
}
