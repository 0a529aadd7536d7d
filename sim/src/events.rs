//! Counts of the faults and of the work that runs have really had.

use std::collections::BTreeMap;

/// The number of times that each named event has happened.
#[derive(Clone, Debug, Default)]
pub struct EventCounts(BTreeMap<String, usize>);

impl EventCounts {
    /// Adds to the count of an event.
    pub fn add(&mut self, event: &str, count: usize) {
        *self.0.entry(event.to_owned()).or_default() += count;
    }

    /// Adds all counts of `other`.
    pub fn merge(&mut self, other: &EventCounts) {
        other.iter().for_each(|(event, count)| self.add(event, count));
    }

    /// Iterates over the events and their counts, in the order of the names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, usize)> {
        self.0.iter().map(|(event, count)| (event.as_str(), *count))
    }
}
