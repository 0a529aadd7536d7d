//! The measured load of replicas, shards and brokers.
//!
//! The owner of a replica counts its operations and bytes, and smooths their rates. Most CPU time
//! is spent outside of any replica, in sockets and in the shared journal, and often on another
//! shard. So the broker's CPU time is divided among its replicas in proportion to their work.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_model::{ShardId, TopicIdPartition};
use ailurus_partition::Traffic;
use ailurus_rt::Instant;
use serde::{Deserialize, Serialize};

use crate::planner::FULL_LOAD;
use crate::planner::shards::RelocationCause;

/// The time constant with which rates follow a change.
const SMOOTHING: Duration = Duration::from_secs(15);
/// One append or read costs about as much CPU time as this many bytes.
const OPERATION_BYTES: f64 = 16384.0;
/// The highest plausible cost of one byte of work, in microseconds of CPU time. A broker that uses
/// more is busy with something other than its replicas.
const BYTE_COST_MAX: f64 = 0.02;
/// A replica with less load counts as idle.
const LOAD_MIN: u64 = FULL_LOAD / 10_000;

/// The load of one broker.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct BrokerLoad {
    /// All shards, including the spare ones.
    pub shards: Vec<ShardLoad>,
    /// The number of active shards.
    pub active_shards: u16,
    /// The bytes that the broker can store before it refuses records, if this is known.
    pub disk_bytes: Option<u64>,
    /// The bytes that are in use on the disk.
    pub used_bytes: u64,
    /// The number of replicas for which the broker has memory.
    pub replicas_max: Option<u64>,
}

/// The load of one shard.
#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
pub struct ShardLoad {
    /// Microseconds of CPU time per second.
    pub cpu: u64,
    /// The number of replicas.
    pub replicas: u32,
}

/// The load of one replica.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ReplicaLoad {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The shard that owns the replica.
    pub shard: ShardId,
    /// Microseconds of CPU time per second.
    pub cpu: u64,
    /// The smoothed traffic.
    pub rates: Rates,
    /// The size of the log. 0 if it has no records.
    pub bytes: u64,
    /// The cause of the last relocation, and the time since then.
    pub relocated: Option<(RelocationCause, Duration)>,
}

/// Smoothed traffic per second.
#[derive(Clone, Copy, Default, Debug, Serialize, Deserialize)]
pub struct Rates {
    /// Appends and reads.
    pub operations: f64,
    /// Bytes appended.
    pub bytes_in: f64,
    /// Bytes sent to consumers and followers.
    pub bytes_out: f64,
}

/// The load of a broker and of its replicas, which are ordered by partition.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct LoadReport {
    /// The broker as a whole.
    pub broker: BrokerLoad,
    /// The replicas. A report to another broker leaves out replicas that are empty and idle, and
    /// were never relocated.
    pub replicas: Vec<ReplicaLoad>,
}

/// The history of one replica.
#[derive(Clone, Copy, Default)]
pub(crate) struct Meter {
    rates: Rates,
    pub(crate) relocated: Option<(RelocationCause, Instant)>,
}

/// The meters of one shard. An idle replica has a meter only if it was relocated.
pub(crate) struct Meters {
    pub(crate) replicas: HashMap<TopicIdPartition, Meter>,
    cpu: f64,
    /// The time of the last reading, and the shard's CPU time then.
    read_at: (Instant, Duration),
}

impl Rates {
    fn work(&self) -> f64 {
        self.operations * OPERATION_BYTES + self.bytes_in + self.bytes_out
    }
}

impl ReplicaLoad {
    /// Returns the share of a shard that the replica uses, by CPU time or by bytes.
    pub fn load(&self, shard_bytes_per_second: u64) -> u64 {
        let by_bytes = (self.rates.bytes_in + self.rates.bytes_out) * FULL_LOAD as f64 / shard_bytes_per_second as f64;
        Some(self.cpu.max(by_bytes as u64).min(100 * FULL_LOAD)).filter(|load| *load >= LOAD_MIN).unwrap_or(0)
    }

    /// Returns whether the replica is empty and idle, and was never relocated.
    pub(crate) fn is_blank(&self) -> bool {
        self.bytes == 0 && self.rates.work() < 1.0 && self.relocated.is_none()
    }
}

impl LoadReport {
    /// Orders the replicas, and divides the CPU time of all shards among them.
    pub(crate) fn new(broker: BrokerLoad, mut replicas: Vec<ReplicaLoad>) -> LoadReport {
        let cpu: u64 = broker.shards.iter().map(|shard| shard.cpu).sum();
        let work: f64 = replicas.iter().map(|replica| replica.rates.work()).sum();
        let cost = (cpu as f64 / work.max(1.0)).min(BYTE_COST_MAX);
        replicas.iter_mut().for_each(|replica| replica.cpu = (replica.rates.work() * cost) as u64);
        replicas.sort_unstable_by_key(|replica| replica.partition);
        LoadReport { broker, replicas }
    }

    /// Returns the load of the replica of `partition`.
    pub fn replica(&self, partition: TopicIdPartition) -> Option<&ReplicaLoad> {
        self.replicas.get(self.replicas.binary_search_by_key(&partition, |replica| replica.partition).ok()?)
    }
}

impl Meters {
    pub(crate) fn new(now: Instant, cpu_time: Duration) -> Meters {
        Meters { replicas: HashMap::default(), cpu: 0.0, read_at: (now, cpu_time) }
    }

    /// Updates the meters, and returns the load of `shard` and of its replicas. `counts` has each
    /// replica's traffic since the last call, and its size in bytes.
    pub(crate) fn read(
        &mut self,
        shard: ShardId,
        (now, cpu_time): (Instant, Duration),
        counts: Vec<(TopicIdPartition, Traffic, u64)>,
    ) -> (ShardLoad, Vec<ReplicaLoad>) {
        let (before, cpu_before) = std::mem::replace(&mut self.read_at, (now, cpu_time));
        let (weight, seconds) = (SMOOTHING.as_secs_f64(), (now - before).as_secs_f64());
        let smooth = |rate: f64, count: u64| (rate * weight + count as f64) / (weight + seconds);
        self.cpu = smooth(self.cpu, cpu_time.saturating_sub(cpu_before).as_micros() as u64);
        let earlier = std::mem::take(&mut self.replicas);
        let read = |(partition, traffic, bytes): (_, Traffic, _)| {
            let Meter { rates, relocated } = earlier.get(&partition).copied().unwrap_or_default();
            let rates = Rates {
                operations: smooth(rates.operations, traffic.operations),
                bytes_in: smooth(rates.bytes_in, traffic.bytes_in),
                bytes_out: smooth(rates.bytes_out, traffic.bytes_out),
            };
            if rates.work() >= 1.0 || relocated.is_some() {
                self.replicas.insert(partition, Meter { rates, relocated });
            }
            ReplicaLoad {
                partition,
                shard,
                cpu: 0,
                rates,
                bytes,
                relocated: relocated.map(|(cause, at)| (cause, now - at)),
            }
        };
        let replicas: Vec<ReplicaLoad> = counts.into_iter().map(read).collect();
        (ShardLoad { cpu: self.cpu as u64, replicas: replicas.len() as u32 }, replicas)
    }
}
