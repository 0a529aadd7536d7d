//! The last hour of the whole cluster: the sum of the rings of all brokers that answer.

use std::collections::BTreeMap;

use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use serde::Serialize;

use super::sample::{ActivitySample, INTERVAL_MS, SAMPLES_MAX, interval_start};
use super::sampler::{BrokerHour, LastHour};
use crate::api::cores::rights;
use crate::http::{ApiCaller, ApiError, Json};
use crate::shard::WorkContext;

/// The current interval is shown once it is this old. Before, its rates say little, and brokers
/// whose clocks are slightly behind have not begun it.
const CURRENT_AGE_MIN_MS: i64 = 2000;

/// A broker gets a note if its current interval is further than this from the asking broker's.
/// With equal clocks, an interval may end during the question, and a sampler may be slightly late.
const CLOCK_DIFFERENCE_MAX_MS: i64 = 2 * INTERVAL_MS;

/// The activity of the cluster during the last hour. Each broker keeps its part in memory.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ClusterHistory {
    /// The time of the answer.
    timestamp_ms: i64,
    /// The time between two points.
    interval_ms: i64,
    /// At most 360 points, the oldest first. The interval of the last one may not have ended.
    points: Vec<HistoryPoint>,
    /// The present state of the brokers that have answered.
    brokers: Vec<BrokerActivity>,
    /// One sentence for each broker that is missing from the points, or whose clock differs.
    notes: Vec<String>,
}

/// The activity of the cluster in one interval.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct HistoryPoint {
    /// The beginning of the interval.
    timestamp_ms: i64,
    /// The number of brokers that have a sample for the interval.
    brokers: usize,
    /// The bytes of all requests of clients.
    bytes_in_per_second: u64,
    /// The bytes of records that clients have fetched.
    bytes_out_per_second: u64,
    produce_requests: u64,
    /// The median time from a produce request to its response, estimated from powers of two.
    produce_p50_ms: Option<f64>,
    /// The 99th percentile of this time.
    produce_p99_ms: Option<f64>,
    /// The CPU time of all shards per second.
    cpu_cores: f64,
    /// The size of all replicas.
    log_bytes: u64,
}

/// The present activity of one broker.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct BrokerActivity {
    id: i32,
    bytes_in_per_second: u64,
    bytes_out_per_second: u64,
    log_bytes: u64,
    /// The used bytes of the file system that has the data directory.
    disk_used_bytes: Option<u64>,
    disk_free_bytes: Option<u64>,
}

/// Returns throughput, latency, CPU and disk of the last hour. Needs the right Describe on the
/// cluster.
#[cfg_attr(test, utoipa::path(get, path = "/overview/history", tag = "overview", operation_id = "describe_history",
    responses((status = 200, body = ClusterHistory))))]
pub(super) async fn describe(caller: ApiCaller) -> Result<Json<ClusterHistory>, ApiError> {
    let describe = async move |context: WorkContext| {
        rights::require(&context, Operation::Describe).await?;
        let timestamp_ms = rt::unix_ms();
        let last_ms = interval_start(timestamp_ms - CURRENT_AGE_MIN_MS);
        let (mut hours, mut notes) = (Vec::new(), Vec::new());
        for (broker, answer) in context.ask_brokers(LastHour).await {
            match answer {
                Ok(hour) => {
                    notes.extend(clock_note(broker.0, &hour, timestamp_ms));
                    hours.push((broker.0, hour));
                }
                Err(why) => notes.push(format!("The figures leave out broker {broker} ({why}).")),
            }
        }
        let points = sum(hours.iter().flat_map(|(_, hour)| &hour.samples), last_ms);
        let brokers = hours.iter().map(|(id, hour)| activity(*id, hour, last_ms)).collect();
        Ok(ClusterHistory { timestamp_ms, interval_ms: INTERVAL_MS, points, brokers, notes })
    };
    caller.run(describe).await.map(Json)
}

/// Returns a note if the samples of a broker are added to the wrong points, or to none.
fn clock_note(broker: i32, hour: &BrokerHour, now_ms: i64) -> Option<String> {
    let ahead_ms = hour.samples.last()?.start_ms - interval_start(now_ms);
    let (seconds, direction) = (ahead_ms.abs() / 1000, if ahead_ms > 0 { "late" } else { "early" });
    (ahead_ms.abs() > CLOCK_DIFFERENCE_MAX_MS).then(|| {
        format!(
            "The figures of broker {broker} are dated about {seconds} s too {direction}. Compare the brokers' clocks."
        )
    })
}

/// Adds the samples of each interval in the hour that ends with the interval at `last_ms`.
fn sum<'a>(samples: impl Iterator<Item = &'a ActivitySample>, last_ms: i64) -> Vec<HistoryPoint> {
    let hour = last_ms - (SAMPLES_MAX as i64 - 1) * INTERVAL_MS..=last_ms;
    let mut sums: BTreeMap<i64, (usize, ActivitySample)> = BTreeMap::new();
    for sample in samples.filter(|sample| hour.contains(&sample.start_ms)) {
        let (brokers, sum) = sums.entry(sample.start_ms).or_default();
        *brokers += 1;
        sum.add(sample);
    }
    sums.into_iter().map(|(timestamp_ms, (brokers, sum))| point(timestamp_ms, brokers, &sum)).collect()
}

fn point(timestamp_ms: i64, brokers: usize, sum: &ActivitySample) -> HistoryPoint {
    let rounded = |value: f64| (value * 1000.0).round() / 1000.0;
    HistoryPoint {
        timestamp_ms,
        brokers,
        bytes_in_per_second: sum.bytes_in_per_second as u64,
        bytes_out_per_second: sum.bytes_out_per_second as u64,
        produce_requests: sum.produce_latencies.count(),
        produce_p50_ms: sum.produce_latencies.quantile_ms(0.5).map(rounded),
        produce_p99_ms: sum.produce_latencies.quantile_ms(0.99).map(rounded),
        cpu_cores: rounded(sum.cpu_cores),
        log_bytes: sum.log_bytes,
    }
}

fn activity(id: i32, hour: &BrokerHour, last_ms: i64) -> BrokerActivity {
    let latest = hour.samples.iter().rfind(|sample| sample.start_ms <= last_ms).or(hour.samples.last());
    let latest = latest.copied().unwrap_or_default();
    BrokerActivity {
        id,
        bytes_in_per_second: latest.bytes_in_per_second as u64,
        bytes_out_per_second: latest.bytes_out_per_second as u64,
        log_bytes: latest.log_bytes,
        disk_used_bytes: hour.disk.map(|(used, _)| used),
        disk_free_bytes: hour.disk.map(|(_, free)| free),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_samples_of_one_hour_are_added_by_interval() {
        let sample = |start_ms, log_bytes| ActivitySample { start_ms, log_bytes, ..ActivitySample::default() };
        let samples = [sample(0, 1), sample(10_000, 2), sample(3_600_000, 4), sample(3_610_000, 8), sample(10_000, 16)];
        let points = sum(samples.iter(), 3_600_000);
        let found: Vec<_> = points.iter().map(|point| (point.timestamp_ms, point.brokers, point.log_bytes)).collect();
        assert_eq!(found, [(10_000, 2, 18), (3_600_000, 1, 4)]);
    }
}
