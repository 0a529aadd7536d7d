//! A log never has fewer voters than it began with. Only the broker's own logs shrink with the
//! cluster.

use ailurus_replica::Inspection;

/// Only the registry's log keeps its tombstones longer. Storage does not mark it as internal.
const YEAR_MS: i64 = 365 * 86_400_000;

/// The number of voters with which the log began.
#[derive(Default)]
pub(super) struct Redundancy(Option<usize>);

impl Redundancy {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let first = *self.0.get_or_insert(replica.voters.len());
        let config = replica.log.config();
        match replica.voters.len() >= first || config.internal || config.delete_retention_ms > YEAR_MS {
            true => Ok(()),
            false => Err(format!("has the voters {:?}, but the log began with {first}", replica.voters)),
        }
    }
}
