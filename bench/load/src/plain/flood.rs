//! The `flood` command: sends one prebuilt batch again and again, as fast as it is acknowledged.
//!
//! This is a closed loop. The latency of a request counts from when its first byte is passed to
//! the socket until its response has been read. Bytes are those of whole batches.

use super::connection::{self, Connection};
use super::protocol::{self, Produce};
use super::routes::{Route, Spread};
use crate::clock::{self, SECOND};
use crate::report::{self, Marks};
use crate::{Measure, latency};
use clap::{ArgGroup, Args, value_parser};
use hdrhistogram::Histogram;
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::Range;

/// Requests in flight on each connection: the most that an idempotent producer may have.
const IN_FLIGHT: usize = 5;
/// The size of a record's value.
const VALUE_BYTES: usize = 1024;

/// Produce prebuilt batches over plain sockets with acks=all, as fast as possible.
#[derive(Args)]
#[command(group(ArgGroup::new("end").required(true)))]
pub(crate) struct Flood {
    #[command(flatten)]
    spread: Spread,
    #[command(flatten)]
    measure: Measure,
    /// Records of 1 KiB in a batch.
    #[arg(long, value_parser = value_parser!(u16).range(1..))]
    records: u16,
    /// Batches in a request, each for another partition.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    batches: u16,
    /// Seconds of load before the window.
    #[arg(long, default_value_t = 0.0, conflicts_with = "megabytes")]
    warmup: f64,
    /// Seconds of the window.
    #[arg(long, group = "end")]
    duration: Option<f64>,
    /// End the window when this number of MB has been acknowledged.
    #[arg(long, group = "end")]
    megabytes: Option<u64>,
}

/// The work of each connection.
struct Plan {
    batch: Vec<u8>,
    batches: usize,
    /// No request is sent after the window, or beyond `requests_max`.
    window: Range<u64>,
    requests_max: u64,
}

/// The results of one connection, or of all.
struct Counts {
    /// Requests that were answered within the window, and their acknowledged batches.
    requests: u64,
    batches: u64,
    /// Refused batches by their error code, at any time.
    refused: BTreeMap<i16, u64>,
    /// The latencies of all requests that were in flight within the window, in microseconds.
    latencies: Histogram<u64>,
}

impl Flood {
    pub(crate) fn carry_out(&self) -> Result<(), String> {
        let connections = Connection::open_all(self.spread.routes(&self.measure.settings, self.batches.into())?)?;
        let plan = self.plan(connections.len());
        let marks = Marks { print: self.measure.marks };
        let (began, cpu_before) = (clock::now(), clock::cpu());
        let mark_window = || {
            clock::sleep_until(plan.window.start);
            marks.begin();
            if self.duration.is_some() {
                clock::sleep_until(plan.window.end);
                marks.end();
            }
        };
        let counts =
            connection::on_each(connections, |route, connection| plan.produce(route, connection), mark_window)?;
        let (ended, cpu) = (clock::now(), clock::cpu() - cpu_before);
        if self.duration.is_none() {
            marks.end();
        }
        let total = counts.into_iter().fold(Counts::new(), Counts::plus);
        let result = json!({
            "seconds": (ended.min(plan.window.end) - plan.window.start) as f64 / SECOND as f64,
            "requests": total.requests,
            "batches": total.batches,
            "bytes": total.batches * plan.batch.len() as u64,
            "refused": total.refused,
            "publish_us": latency::summary(&total.latencies),
            "cores": cpu as f64 / (ended - began) as f64,
        });
        report::write(&self.measure.out, &result)
    }

    fn plan(&self, connections: usize) -> Plan {
        let random = RandomState::new();
        let words = 0..usize::from(self.records) * VALUE_BYTES / size_of::<u64>();
        let values: Vec<u8> = words.flat_map(|word| random.hash_one(word).to_le_bytes()).collect();
        let batch = protocol::batch(values.chunks(VALUE_BYTES), clock::unix_ms() as i64);
        let batches = usize::from(self.batches);
        let round_bytes = (batch.len() * batches * connections) as u64;
        let requests_max = self.megabytes.map_or(u64::MAX, |megabytes| (megabytes * 1_000_000).div_ceil(round_bytes));
        let nanos = |seconds: f64| (seconds * SECOND as f64) as u64;
        let start = clock::now() + nanos(self.warmup);
        let end = self.duration.map_or(u64::MAX, |duration| start + nanos(duration));
        Plan { batch, batches, window: start..end, requests_max }
    }
}

impl Plan {
    /// Writes to the partitions of `route` in turn, and returns when all requests are answered.
    fn produce(&self, route: &Route, mut connection: Connection) -> io::Result<Counts> {
        let mut request = Produce::new(&route.topic, self.batches, &self.batch);
        let mut partitions = route.partitions.iter().copied().cycle();
        let (mut counts, mut in_flight, mut sent) = (Counts::new(), VecDeque::new(), 0);
        loop {
            let now = clock::now();
            if in_flight.len() < IN_FLIGHT && sent < self.requests_max && now < self.window.end {
                connection.send(&mut request.address(&mut partitions))?;
                in_flight.push_back(now);
                sent += 1;
                continue;
            }
            let Some(sent_at) = in_flight.pop_front() else { return Ok(counts) };
            let codes = protocol::produce_codes(connection.receive()?)?;
            if codes.len() != self.batches {
                return Err(io::Error::other(format!("a response for {} of {} batches", codes.len(), self.batches)));
            }
            counts.add(&self.window, sent_at..clock::now(), &codes);
        }
    }
}

impl Counts {
    fn new() -> Counts {
        Counts { requests: 0, batches: 0, refused: BTreeMap::new(), latencies: latency::whole() }
    }

    /// Adds a request that was in flight during `flight`, with the error codes of its batches.
    fn add(&mut self, window: &Range<u64>, flight: Range<u64>, codes: &[i16]) {
        for code in codes.iter().filter(|code| **code != 0) {
            *self.refused.entry(*code).or_default() += 1;
        }
        if flight.end >= window.start {
            self.latencies.saturating_record(latency::micros(flight.end - flight.start));
        }
        if window.contains(&flight.end) {
            self.requests += 1;
            self.batches += codes.iter().filter(|code| **code == 0).count() as u64;
        }
    }

    fn plus(mut self, other: Counts) -> Counts {
        self.requests += other.requests;
        self.batches += other.batches;
        for (code, count) in other.refused {
            *self.refused.entry(code).or_default() += count;
        }
        self.latencies.add(&other.latencies).expect("the same bounds");
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_batches_that_are_acknowledged_within_the_window_count() {
        let mut counts = Counts::new();
        for (flight, codes) in [(0..9, [0, 6]), (5..10, [0, 0]), (12..19, [0, 6]), (19..20, [0, 0])] {
            counts.add(&(10..20), flight, &codes);
        }
        assert_eq!((counts.requests, counts.batches, counts.latencies.len()), (2, 3, 3));
        assert_eq!(counts.refused, BTreeMap::from([(6, 2)]));
    }
}
