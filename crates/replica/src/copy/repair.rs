//! Replaces damaged batches by those of another replica.

use ailurus_rt as rt;
use ailurus_storage::DamagedRange;

use super::copier::{CopyError, CopyThrottle, SegmentCopier};
use crate::replica::Replica;

/// Tries to repair each damage that readers or the scrubber have found in the replica's log.
/// Returns the last error if some of the damage remains.
pub(crate) async fn repair(replica: &Replica, throttle: &CopyThrottle) -> Result<(), CopyError> {
    let (log, mut result) = (replica.log(), Ok(()));
    for damage in log.repair().known_damage() {
        let _turn = throttle.turn(log).await;
        // The repair of earlier damage may have replaced the same segment.
        if log.repair().known_damage().contains(&damage) {
            result = from_any_member(replica, &damage, throttle).await.and(result);
        }
    }
    result
}

async fn from_any_member(replica: &Replica, damage: &DamagedRange, throttle: &CopyThrottle) -> Result<(), CopyError> {
    let (mut last_error, mut all_have_answered) = (CopyError::Outdated, true);
    for source in replica.members().iter().filter(|member| member.node != replica.node()) {
        let mut copier = SegmentCopier::new(replica, source.replica, throttle);
        let repaired = match copier.replace(damage.from, true).await {
            Err(CopyError::MissedTombstones) => copier.refill(damage.to).await,
            replaced => replaced.map(drop),
        };
        let Err(error) = repaired else {
            rt::rare!("replica: damaged records are replaced");
            let (partition, from, broker) = (replica.log().id().topic, damage.from, source.node);
            tracing::info!(%partition, %from, %broker, "damaged records were replaced by those of another broker");
            replica.note_repaired(damage);
            return Ok(());
        };
        all_have_answered &= !matches!(error, CopyError::Call(_));
        last_error = error;
    }
    if all_have_answered {
        replica.note_failed_repair(damage);
    }
    Err(last_error)
}
