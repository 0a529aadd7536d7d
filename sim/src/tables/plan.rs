//! The topics, the catalog and the faults that a seed chooses.

use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_rt::sim::StoreFaults;

use crate::attempt::ATTEMPT_MAX;
use crate::draw::Draw;
use crate::scenario::{FaultPlan, Scenario, store_faults};

/// The tables' `iceberg.delete.delay.ms`. It is longer than a reader waits for a catalog.
pub(super) const DELETE_DELAY: Duration = ATTEMPT_MAX.saturating_add(Duration::from_secs(1));
/// The age up to which files are committed. Outages exceed it, and late commits do not.
pub(super) const FILE_AGE_MAX: Duration = Duration::from_secs(4);

/// The values of `iceberg.partition.by`. The last two need the columns of a schema.
const PARTITIONINGS: [&str; 6] = ["", "", "day(timestamp)", "bucket(2, key)", "region", "bucket(2, id)"];

/// The choices of a seed.
#[derive(Clone, Copy, Debug)]
pub struct TablesRunPlan {
    /// The seed.
    pub seed: u64,
    /// The topics. The first one keeps all its records.
    pub topics: [TablePlan; 2],
    /// The external catalog. `None` stands for the built-in one.
    pub catalog: Option<CatalogPlan>,
}

/// A topic with a table.
#[derive(Clone, Copy, Debug)]
pub struct TablePlan {
    pub(super) name: &'static str,
    pub(super) partitions: i32,
    /// With three replicas a move changes only the leader.
    pub(super) replicas: i16,
    pub(super) cleanup: Cleanup,
    pub(super) has_schema: bool,
    pub(super) is_tiered: bool,
    /// Whether the table is switched on after records were written.
    pub(super) is_late: bool,
    /// The partitioning at first, and after the operator's change.
    pub(super) partitionings: [&'static str; 2],
}

/// The records that a topic removes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cleanup {
    Never,
    /// All records, sooner than the table's lag.
    Retention,
    /// Replaced records.
    Compaction,
    /// Replaced records, and tombstones sooner than the table's lag.
    CompactionOfTombstones,
}

/// The behaviour of an external catalog.
#[derive(Clone, Copy, Debug)]
pub struct CatalogPlan {
    /// Whether it changes the names of columns to lower case, as Glue does.
    pub(super) lowers_names: bool,
    /// Whether another engine changes its tables.
    pub(super) has_engine: bool,
    /// One in this many requests meets each kind of fault.
    pub(super) fault_odds: u64,
}

impl TablesRunPlan {
    /// Draws the plan of a seed. Odd seeds have an external catalog.
    pub fn draw(seed: u64) -> TablesRunPlan {
        let draw = Draw::new(seed, "tables");
        let cleanup =
            [Cleanup::Retention, Cleanup::Compaction, Cleanup::CompactionOfTombstones][draw.below(3) as usize];
        let topics = [TablePlan::draw(&draw, "kept", Cleanup::Never), TablePlan::draw(&draw, "cleaned", cleanup)];
        let catalog =
            CatalogPlan { lowers_names: draw.chance(3), has_engine: !draw.chance(4), fault_odds: 6 + draw.below(15) };
        TablesRunPlan { seed, topics, catalog: (seed % 2 == 1).then_some(catalog) }
    }

    /// Returns the brokers and their faults.
    pub fn scenario(&self) -> Scenario {
        let mut scenario = crate::groups::scenario(self.seed);
        let drawn = store_faults(&Draw::new(self.seed, "store"));
        // A commit needs a dozen requests in a row, so the tier's rates would let few succeed.
        scenario.clusters[0].store = Some(StoreFaults {
            latency: drawn.latency / 6,
            throttled_ppm: drawn.throttled_ppm / 16,
            lost_reply_ppm: drawn.lost_reply_ppm / 16,
            late_ppm: drawn.late_ppm / 16,
            short_ppm: drawn.short_ppm / 16,
            flipped_ppm: 4 * drawn.flipped_ppm,
            ..drawn
        });
        // A cluster that is down most of the time would have few commits for faults to meet.
        let FaultPlan { power, pause, restart, split, blackout, .. } = &mut scenario.faults;
        [power, pause, restart, split, blackout].into_iter().flatten().for_each(|interval| *interval *= 3);
        Scenario { duration: scenario.duration + Duration::from_secs(5), ..scenario }
    }
}

impl TablePlan {
    fn draw(draw: &Draw, name: &'static str, cleanup: Cleanup) -> TablePlan {
        let has_schema = draw.chance(2);
        let choices = PARTITIONINGS.len() as u64 - if has_schema { 0 } else { 2 };
        let [first, second] = [(); 2].map(|()| PARTITIONINGS[draw.below(choices) as usize]);
        TablePlan {
            name,
            partitions: 1 + draw.below(3) as i32,
            replicas: if draw.chance(4) { 2 } else { 3 },
            cleanup,
            has_schema,
            is_tiered: draw.chance(3),
            is_late: cleanup != Cleanup::Retention && draw.chance(3),
            partitionings: [first, if draw.chance(3) { second } else { first }],
        }
    }

    pub(super) fn is_compacted(&self) -> bool {
        matches!(self.cleanup, Cleanup::Compaction | Cleanup::CompactionOfTombstones)
    }

    /// Returns whether the topic keeps the records that a table needs after a rollback.
    pub(super) fn survives_rollback(&self) -> bool {
        matches!(self.cleanup, Cleanup::Never | Cleanup::Compaction)
    }

    pub(super) fn mode(&self) -> &'static str {
        if self.has_schema { "schema" } else { "raw" }
    }

    /// Returns the topic as it is created.
    pub(super) fn spec(&self) -> TopicSpec {
        let delay = DELETE_DELAY.as_millis().to_string();
        let mut configs = vec![
            ("iceberg.mode", if self.is_late { "none" } else { self.mode() }),
            ("iceberg.partition.by", self.partitionings[0]),
            ("iceberg.target.lag.ms", "500"),
            ("iceberg.snapshot.retention.ms", "3000"),
            ("iceberg.delete.delay.ms", &delay),
            ("segment.ms", "500"),
        ];
        configs.push(match self.cleanup {
            Cleanup::Never | Cleanup::Compaction => ("retention.ms", "-1"),
            Cleanup::Retention => ("retention.ms", "200"),
            Cleanup::CompactionOfTombstones => ("delete.retention.ms", "100"),
        });
        if self.is_compacted() {
            configs.extend([("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01")]);
        }
        if self.is_tiered {
            configs.extend([("remote.storage.enable", "true"), ("local.retention.ms", "100")]);
        }
        let configs = configs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        TopicSpec { name: self.name.to_owned(), partitions: self.partitions, replicas: self.replicas, configs }
    }
}
