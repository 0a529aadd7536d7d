//! A log never has fewer voters than it began with. Only the broker's own logs shrink with the
//! cluster.

use ailurus_replica::Inspection;

/// The number of voters with which the log began.
#[derive(Default)]
pub(super) struct Redundancy(Option<usize>);

impl Redundancy {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let first = *self.0.get_or_insert(replica.voters.len());
        match replica.voters.len() >= first || replica.log.config().internal {
            true => Ok(()),
            false => Err(format!("has the voters {:?}, but the log began with {first}", replica.voters)),
        }
    }
}
