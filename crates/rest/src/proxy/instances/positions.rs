//! The positions of a consumer instance in its partitions, without I/O.
//!
//! Invariant: an automatic commit covers only records after which the client has asked again, so a
//! client that fails gets its last records once more.

use std::collections::BTreeMap;

use ailurus_client::TopicPartition;
use ailurus_model::TopicId;

use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::read::fetch::ReadPositions;

#[derive(Default)]
struct ConsumerPosition {
    /// The offset of the next record, once it is known.
    next: Option<i64>,
    /// An offset that is to be committed automatically.
    confirmed: Option<i64>,
    /// Whether `next` has changed since it was last confirmed.
    has_moved: bool,
    /// The topic to which the offsets belong, once it is known.
    topic: Option<TopicId>,
}

/// The partitions that an instance reads.
#[derive(Default)]
pub(super) struct ConsumerPositions(BTreeMap<TopicPartition, ConsumerPosition>);

impl ConsumerPositions {
    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.0.keys()
    }

    /// Replaces the partitions. Those that stay keep their positions.
    pub(super) fn assign(&mut self, partitions: Vec<TopicPartition>) {
        let mut old = std::mem::take(&mut self.0);
        for partition in partitions {
            let position = old.remove(&partition).unwrap_or_default();
            self.0.entry(partition).or_insert(position);
        }
    }

    /// Forgets the positions in topics that were deleted and created again.
    pub(super) fn follow_topics(&mut self, context: &ProxyContext) {
        let state = context.shared.shard.kafka.cluster().state();
        for ((name, _), position) in &mut self.0 {
            let Some(id) = state.topic(name).map(|topic| topic.id) else { continue };
            if position.topic.replace(id).is_some_and(|before| before != id) {
                *position = ConsumerPosition { topic: Some(id), ..ConsumerPosition::default() };
            }
        }
    }

    pub(super) fn check_assigned(&self, partition @ (topic, number): &TopicPartition) -> Result<(), RestError> {
        let refusal =
            || RestError::new(40903, format_args!("{topic} partition {number} is not assigned to this instance"));
        self.0.get(partition).map(drop).ok_or_else(refusal)
    }

    /// Returns the partitions whose position is not known yet.
    pub(super) fn unknown(&self) -> Vec<TopicPartition> {
        self.0.iter().filter(|(_, position)| position.next.is_none()).map(|(partition, _)| partition.clone()).collect()
    }

    pub(super) fn known(&self) -> ReadPositions {
        self.0.iter().filter_map(|(partition, position)| Some((partition.clone(), position.next?))).collect()
    }

    /// Sets the positions of the assigned ones among these partitions.
    pub(super) fn seek(&mut self, offsets: ReadPositions) {
        for (partition, offset) in offsets {
            if let Some(position) = self.0.get_mut(&partition) {
                position.has_moved |= position.next.replace(offset) != Some(offset);
            }
        }
    }

    /// Notes that the client has received all records before the current positions.
    pub(super) fn confirm(&mut self) {
        for position in self.0.values_mut().filter(|position| position.has_moved) {
            (position.confirmed, position.has_moved) = (position.next, false);
        }
    }

    /// Returns the confirmed offsets that are not committed yet.
    pub(super) fn uncommitted(&self) -> ReadPositions {
        self.0.iter().filter_map(|(partition, position)| Some((partition.clone(), position.confirmed?))).collect()
    }

    pub(super) fn on_committed(&mut self, partition: &TopicPartition) {
        self.0.get_mut(partition).into_iter().for_each(|position| position.confirmed = None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_records_before_the_latest_request_are_committed() {
        let ([zero, one], mut positions) =
            ([0, 1].map(|number| ("t".to_owned(), number)), ConsumerPositions::default());
        positions.assign(vec![zero.clone(), zero.clone()]);
        positions.seek([(zero.clone(), 5), (one.clone(), 1)].into());
        assert!(positions.uncommitted().is_empty() && positions.check_assigned(&one).is_err());
        positions.confirm();
        positions.seek([(zero.clone(), 9)].into());
        assert_eq!(positions.uncommitted(), [(zero.clone(), 5)].into());
        positions.on_committed(&zero);
        positions.assign(vec![zero.clone(), one.clone()]);
        assert_eq!((positions.known(), positions.unknown()), ([(zero, 9)].into(), vec![one]));
        assert!(positions.uncommitted().is_empty());
    }
}
