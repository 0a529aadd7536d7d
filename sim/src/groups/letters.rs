//! The checks of a dead-letter queue, once its group has finished all records.
//!
//! A worker cannot know that a record is exhausted, because deliveries may be lost. But a finished
//! record that no worker has tried to accept was rejected or exhausted, so it must have a copy.
//! A record may have several copies.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::time::Duration;

use ailurus_record::Record;
use ailurus_rt::Instant;

/// The topic that both groups read.
pub(super) const JOBS: &str = "jobs";
/// The share group.
pub(super) const WORKERS: &str = "workers";
/// The number of deliveries after which a record is exhausted.
pub(super) const DELIVERY_LIMIT: i16 = 3;
/// The duration of a record's lock, in milliseconds.
pub(super) const LOCK_MS: u64 = 1000;
/// The beginning of the names of the headers that a copy gains.
const HEADER_PREFIX: &str = "__dlq.";

/// A partition and an offset.
pub(super) type Position = (i32, i64);

/// A type of acknowledgement, with its number in Kafka's protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Decision {
    Accept = 1,
    Release = 2,
    Reject = 3,
}

/// The acknowledgements of all workers.
#[derive(Default)]
pub(super) struct Acknowledgements {
    /// The decisions that may have reached a broker.
    pub(super) sent: BTreeSet<(Position, Decision)>,
    /// The decisions that a broker has confirmed while their workers still had the locks.
    confirmed: BTreeSet<(Position, Decision)>,
    /// The times at which each record has arrived at a worker.
    deliveries: BTreeMap<Position, Vec<Instant>>,
}

impl Acknowledgements {
    pub(super) fn on_delivered(&mut self, positions: &[Position], now: Instant) {
        positions.iter().for_each(|position| self.deliveries.entry(*position).or_default().push(now));
    }

    /// Notes a successful acknowledgement of records whose fetch began at `fetched_at`.
    ///
    /// As in Kafka, it also succeeds, without any effect, for records before the start offset. So
    /// it proves nothing if the lock may have expired, or if another worker has got the record.
    pub(super) fn on_confirmed(&mut self, decisions: &[(Position, Decision)], fetched_at: Instant, now: Instant) {
        // Brokers count locks in whole milliseconds.
        let is_timely = now - fetched_at < Duration::from_millis(LOCK_MS - 1);
        let is_alone =
            |position: Position| self.deliveries[&position].iter().filter(|at| **at > fetched_at).count() <= 1;
        self.confirmed.extend(decisions.iter().filter(|(position, _)| is_timely && is_alone(*position)));
    }

    /// Returns whether an acknowledgement of each type was confirmed.
    pub(super) fn has_each_type(&self) -> bool {
        let is_confirmed = |decision: &Decision| self.confirmed.iter().any(|(_, other)| other == decision);
        [Decision::Accept, Decision::Release, Decision::Reject].iter().all(is_confirmed)
    }

    /// Compares the content of the queues with the finished records.
    pub(super) fn check(&self, originals: &BTreeMap<Position, Record>, letters: &[Record]) -> Result<(), String> {
        let copied = letters.iter().map(|letter| self.check_letter(originals, letter));
        let copied = copied.collect::<Result<BTreeSet<_>, _>>()?;
        if let Some(lost) = originals.keys().find(|position| self.is_dead(**position) && !copied.contains(*position)) {
            return Err(format!("violated: no dead letter is lost: the record at {lost:?} is in no queue"));
        }
        if copied.iter().all(|position| self.sent.contains(&(*position, Decision::Reject))) {
            return Err("violated: the run tests something: no record was exhausted".to_owned());
        }
        Ok(())
    }

    fn is_dead(&self, position: Position) -> bool {
        self.confirmed.contains(&(position, Decision::Reject)) || !self.sent.contains(&(position, Decision::Accept))
    }

    /// Checks one copy, and returns the position of its original.
    fn check_letter(&self, originals: &BTreeMap<Position, Record>, letter: &Record) -> Result<Position, String> {
        let (position, deliveries) =
            origin(letter).ok_or_else(|| format!("violated: a dead letter names its origin: {letter:?}"))?;
        let original = originals.get(&position);
        if !original.is_some_and(|original| is_copy(letter, original)) {
            return Err(format!("violated: a dead letter equals its original: {letter:?} and {original:?}"));
        }
        let has_cause = deliveries >= DELIVERY_LIMIT || self.sent.contains(&(position, Decision::Reject));
        if !has_cause || self.confirmed.contains(&(position, Decision::Accept)) {
            return Err(format!("violated: only rejected and exhausted records are dead letters: {letter:?}"));
        }
        Ok(position)
    }
}

/// Returns the position of the original and its number of deliveries, if the headers are complete.
fn origin(letter: &Record) -> Option<(Position, i16)> {
    let text = |name| header::<String>(letter, name);
    let is_complete = text("topic")? == JOBS && text("group")? == WORKERS && !text("message")?.is_empty();
    let position = (header(letter, "partition")?, header(letter, "offset")?);
    is_complete.then_some((position, header(letter, "delivery.count")?))
}

fn header<T: FromStr>(letter: &Record, name: &str) -> Option<T> {
    let name = format!("{HEADER_PREFIX}errors.{name}");
    let (_, value) = letter.headers.iter().find(|(key, _)| *key == name.as_bytes())?;
    std::str::from_utf8(&value?).ok()?.parse().ok()
}

fn is_copy(letter: &Record, original: &Record) -> bool {
    let own_headers = letter.headers.iter().filter(|(key, _)| !key.starts_with(HEADER_PREFIX.as_bytes()));
    letter.key == original.key && letter.value == original.value && own_headers.eq(original.headers.iter())
}
