//! The scenario of a run: clusters, topics, actors and faults, all drawn from the seed.
//!
//! Each concern draws from a random stream of its own. A new kind of fault therefore changes no
//! topic and no actor of an existing seed.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use ailurus_client::TransactionProtocol;
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{DiskFaults, NetworkFaults, StoreFaults};

use crate::draw::Draw;

/// The topic that processors read.
pub const INPUT: &str = "input";
/// The topic to which processors copy their input.
pub const OUTPUT: &str = "output";

/// The way in which a topic's records are kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TopicKind {
    /// All records are kept.
    Plain,
    /// The latest record of each key is kept (`cleanup.policy=compact`).
    Compacted,
    /// Only the latest records are kept. An actor changes the limits, and deletes records.
    Retained,
    /// Records are acknowledged from memory (`write.caching=true`). A crash can lose them.
    Cached,
}

impl TopicKind {
    /// Returns the settings of a topic of this kind.
    pub fn configs(self) -> &'static [(&'static str, &'static str)] {
        match self {
            TopicKind::Plain => &[("retention.ms", "-1")],
            TopicKind::Compacted => {
                &[("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.1"), ("segment.bytes", "65536")]
            }
            TopicKind::Retained => &[("retention.bytes", "20000"), ("segment.bytes", "10000")],
            TopicKind::Cached => &[("retention.ms", "-1"), ("write.caching", "true")],
        }
    }
}

/// A topic that actors write to and read from.
#[derive(Clone, Debug)]
pub struct TopicPlan {
    /// The name.
    pub name: String,
    /// The way in which its records are kept.
    pub kind: TopicKind,
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor.
    pub replicas: i16,
}

/// A broker and its machine.
#[derive(Clone, Debug)]
pub struct BrokerPlan {
    /// Number of shards at the first start.
    pub shards: u16,
    /// Whether each shard is a Kafka node of its own (`shard.direct`).
    pub direct: bool,
    /// The faults of its disk until the run heals.
    pub disk: DiskFaults,
    /// The time between the start of the actors and the first start of this broker. `None` if the
    /// broker is there from the beginning.
    pub joins_after: Option<Duration>,
    /// The highest format level of its first program.
    pub level_max: FormatLevel,
}

impl BrokerPlan {
    /// Returns whether operations of the disk can fail.
    pub fn has_disk_errors(&self) -> bool {
        let DiskFaults { read_error_ppm, write_error_ppm, flush_error_ppm, name_error_ppm, .. } = self.disk;
        read_error_ppm + write_error_ppm + flush_error_ppm + name_error_ppm > 0
    }
}

/// The protocol between a member of a group and its coordinator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupProtocol {
    /// A member computes the assignment.
    Classic,
    /// The coordinator computes the assignment (KIP-848).
    Consumer,
}

/// The actors that use transactions.
#[derive(Clone, Copy, Debug)]
pub struct ProcessorPlan {
    /// Number of processors.
    pub count: i32,
    /// Whether they are members of a group. Otherwise each one has a partition of [`INPUT`].
    pub is_group: bool,
    /// The versions of the protocol, from which each instance draws one.
    pub versions: &'static [TransactionProtocol],
    /// Number of their requests in a million that arrive late, twice or never.
    pub late_ppm: u32,
}

/// A cluster with the clients that use it.
#[derive(Clone, Debug)]
pub struct ClusterPlan {
    /// The brokers.
    pub brokers: Vec<BrokerPlan>,
    /// Number of brokers that found the cluster. They are the first ones, and the others join.
    pub founders: usize,
    /// The topics.
    pub topics: Vec<TopicPlan>,
    /// Number of idempotent producers.
    pub producers: usize,
    /// Number of producers without idempotence, with acks=1.
    pub plain_producers: usize,
    /// Number of consumers that read all partitions.
    pub readers: usize,
    /// Number of members of the consumer group.
    pub members: usize,
    /// The protocols from which each member of a group draws one.
    pub group_protocols: &'static [GroupProtocol],
    /// Number of clients that create, change and delete topics.
    pub admins: usize,
    /// The actors that use transactions, if there are any.
    pub processors: Option<ProcessorPlan>,
    /// Whether an operator moves partitions, and changes brokers and shards.
    pub is_operated: bool,
    /// Whether disks may be lost. The operator then keeps all brokers.
    pub loses_disks: bool,
    /// Whether brokers change their release, and an operator finalizes.
    pub is_upgraded: bool,
    /// Number of clients that register and delete schemas.
    pub registrars: usize,
    /// The faults of the object store until the run heals, if topics are tiered.
    pub store: Option<StoreFaults>,
}

impl ClusterPlan {
    /// Returns the kinds of the topics by name.
    pub fn kinds(&self) -> BTreeMap<String, TopicKind> {
        self.topics.iter().map(|topic| (topic.name.clone(), topic.kind)).collect()
    }

    /// Returns the highest format level of the release from which the cluster is upgraded.
    pub fn previous_level(&self) -> FormatLevel {
        self.brokers.iter().map(|broker| broker.level_max).fold(FormatLevel::NEWEST, Ord::min)
    }
}

/// The mean time between two faults of each kind. `None` means that this kind does not occur.
#[derive(Clone, Debug, Default)]
pub struct FaultPlan {
    /// A broker's machine loses power, with an arbitrary part of the unflushed data.
    pub power: Option<Duration>,
    /// A broker's process is killed (`kill -9`).
    pub kill: Option<Duration>,
    /// A broker's machine stands still for a while.
    pub pause: Option<Duration>,
    /// The network between a broker and the clients is cut, in one or both directions.
    pub cut: Option<Duration>,
    /// All connections between a broker and the clients are reset.
    pub reset: Option<Duration>,
    /// The wall clock of a machine jumps.
    pub clock: Option<Duration>,
    /// The wall clock of a machine changes its rate.
    pub skew: Option<Duration>,
    /// A broker is shut down in an orderly way and started again.
    pub restart: Option<Duration>,
    /// The disk of a broker becomes full, or has space again.
    pub full: Option<Duration>,
    /// The network between brokers is cut, in one or both directions.
    pub split: Option<Duration>,
    /// All brokers lose power at the same moment.
    pub blackout: Option<Duration>,
    /// A broker returns with an empty disk.
    pub disk_loss: Option<Duration>,
    /// A broker returns with the new release, or with the previous one.
    pub release: Option<Duration>,
    /// The operator tries to finalize the upgrade, and a broker may fail meanwhile.
    pub finalize: Option<Duration>,
}

/// Everything that the seed decides before a run starts.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The seed.
    pub seed: u64,
    /// The clusters. They run side by side and do not know each other.
    pub clusters: Vec<ClusterPlan>,
    /// The faults of the network until the run heals.
    pub network: NetworkFaults,
    /// The faults of brokers and of their connections.
    pub faults: FaultPlan,
    /// Duration of the phase with faults in which the brokers found their cluster.
    pub founding: Duration,
    /// Duration of the phase with faults in which the actors run.
    pub duration: Duration,
}

impl Scenario {
    /// Draws the scenario of a seed.
    pub fn draw(seed: u64) -> Scenario {
        Scenario::draw_as(seed, Draw::new(seed, "upgrade").chance(4), Draw::new(seed, "tiering").chance(4))
    }

    /// Like [`Scenario::draw`], always with tiered topics.
    pub fn draw_tiered(seed: u64) -> Scenario {
        Scenario::draw_as(seed, false, true)
    }

    fn draw_as(seed: u64, is_upgraded: bool, is_tiered: bool) -> Scenario {
        use GroupProtocol::{Classic, Consumer};
        let sizes = [1, 1, 3, 3, 3, 3, 3, 3, 5, 5];
        let mut scenario =
            Scenario::with_brokers(seed, sizes[Draw::new(seed, "size").below(sizes.len() as u64) as usize]);
        let protocols = [&[Classic][..], &[Classic], &[Consumer], &[Classic, Consumer]];
        let choice = Draw::new(seed, "group protocols").below(protocols.len() as u64);
        scenario.clusters[0].group_protocols = protocols[choice as usize];
        let scenario = match (is_upgraded, is_tiered) {
            (true, _) => scenario.with_upgrade(),
            (false, true) => scenario.with_tiering(),
            (false, false) => scenario,
        };
        // The registry needs the second format level.
        let has_registry = !scenario.clusters[0].is_upgraded && Draw::new(seed, "registry").chance(3);
        let scenario = if has_registry { scenario.with_registry() } else { scenario };
        if Draw::new(seed, "transactions").chance(2) { scenario.with_transactions() } else { scenario }
    }

    /// Adds clients of the schema registry to the first cluster.
    pub fn with_registry(mut self) -> Scenario {
        self.clusters[0].registrars = 2;
        self
    }

    /// Keeps only the first cluster, and gives it an object store.
    pub fn with_tiering(mut self) -> Scenario {
        self.clusters.truncate(1);
        self.clusters[0].store = Some(store_faults(&Draw::new(self.seed, "store")));
        self
    }

    /// Keeps only the first cluster, and lets it begin with an earlier release. In a quarter of
    /// the cases, some of its founders have the new one.
    pub fn with_upgrade(mut self) -> Scenario {
        self.clusters.truncate(1);
        let (draw, cluster) = (Draw::new(self.seed, "releases"), &mut self.clusters[0]);
        let previous = if draw.chance(4) { 1 } else { cluster.founders };
        let earlier_levels = u64::from(FormatLevel::NEWEST.0 - 1);
        let level = FormatLevel(1 + Draw::new(self.seed, "previous level").below(earlier_levels) as u16);
        for (number, broker) in cluster.brokers.iter_mut().enumerate() {
            broker.level_max = if number < previous || draw.chance(2) { level } else { FormatLevel::NEWEST };
        }
        cluster.is_upgraded = true;
        self.faults.release = Some(Duration::from_millis(1000 + draw.below(3000)));
        self.faults.finalize = Some(Duration::from_millis(500 + draw.below(8000)));
        self
    }

    /// Adds processors to the first cluster. They take the place of some other actors and topics,
    /// so that the run costs about the same.
    pub fn with_transactions(mut self) -> Scenario {
        use TransactionProtocol::{V1, V2};
        let (draw, cluster) = (Draw::new(self.seed, "processors"), &mut self.clusters[0]);
        let (inputs, is_group) = (1 + draw.below(2) as i32, draw.chance(2));
        cluster.processors = Some(ProcessorPlan {
            count: if is_group { 2 } else { inputs },
            is_group,
            versions: [&[V1][..], &[V2], &[V1, V2]][draw.below(3) as usize],
            late_ppm: if draw.chance(4) { 0 } else { draw.below(100_000) as u32 },
        });
        let kinds = [TopicKind::Plain, TopicKind::Compacted, TopicKind::Retained, TopicKind::Cached];
        let (first, kind) = (cluster.topics[0].clone(), kinds[draw.below(kinds.len() as u64) as usize]);
        let plain =
            |name: &str, partitions| TopicPlan { name: name.into(), kind: TopicKind::Plain, partitions, ..first };
        cluster.topics = vec![
            plain(INPUT, inputs),
            plain(OUTPUT, 1 + draw.below(2) as i32),
            TopicPlan { kind, partitions: first.partitions.min(2), ..first },
        ];
        (cluster.producers, cluster.readers, cluster.members) = (1, 1, cluster.members.min(1));
        self.network.stuck_call_ppm = draw.rate(100_000);
        self
    }

    /// Draws a scenario without transactions whose clusters have 1, 3 or 5 brokers.
    pub fn with_brokers(seed: u64, brokers: usize) -> Scenario {
        let topology = Draw::new(seed, "topology");
        let disks = Draw::new(seed, "disks");
        let workload = Draw::new(seed, "workload");
        let network = Draw::new(seed, "network");
        let faults = Draw::new(seed, "faults");
        let clusters = if topology.chance(3) { 2 + topology.below(2) } else { 1 };
        let mut scenario = Scenario {
            seed,
            founding: Duration::ZERO,
            clusters: (0..clusters).map(|_| cluster(&topology, &disks, &workload)).collect(),
            network: network_faults(&network),
            faults: fault_plan(seed, &faults),
            duration: Duration::from_secs(5 + faults.below(25)),
        };
        scenario.clusters[0].is_operated = !Draw::new(seed, "operator").chance(3);
        if brokers > 1 {
            scenario.clusters.truncate(1);
            scenario.clusters[0].brokers.resize_with(brokers, || broker(&topology, &disks));
            scenario.replicate(&Draw::new(seed, "replication"));
        }
        scenario
    }

    /// Draws the choices that only a cluster of several brokers has.
    fn replicate(&mut self, draw: &Draw) {
        self.founding = Duration::from_millis(draw.rate(4000).into());
        self.faults.split = every(4, draw).or(every(4, draw));
        self.faults.blackout = every(20, draw).filter(|_| draw.chance(2));
        self.faults.disk_loss = every(6, draw);
        let (cluster, loses_disks) = (&mut self.clusters[0], self.faults.disk_loss.is_some());
        let (count, direct) = (cluster.brokers.len(), cluster.brokers[0].direct);
        cluster.loses_disks = loses_disks;
        cluster.founders = [1, 3, count][draw.below(3) as usize];
        let present = if draw.chance(2) { cluster.founders } else { count };
        // A replica whose disk fails is replaced. With a lost disk, this could be a majority.
        let has_disk_errors = !loses_disks && draw.chance(2);
        for (number, broker) in cluster.brokers.iter_mut().enumerate() {
            broker.direct = direct;
            broker.joins_after = (number >= present).then(|| Duration::from_millis(draw.below(5000)));
            if !has_disk_errors {
                let DiskFaults { sector_bytes, latency, slow_ppm, latency_slow, .. } = broker.disk;
                broker.disk = DiskFaults { sector_bytes, latency, slow_ppm, latency_slow, ..DiskFaults::default() };
            }
        }
        for topic in &mut cluster.topics {
            let factors = [if loses_disks { 3 } else { 1 }, 2, 3, 3, 4, 5];
            topic.replicas = factors[draw.below(factors.len() as u64) as usize].min(present as i16);
        }
    }
}

fn broker(topology: &Draw, disks: &Draw) -> BrokerPlan {
    BrokerPlan {
        joins_after: None,
        level_max: FormatLevel::NEWEST,
        shards: 1 + topology.below(4) as u16,
        direct: topology.chance(4),
        disk: DiskFaults {
            sector_bytes: if disks.chance(2) { 512 } else { 4096 },
            latency: Duration::from_micros(disks.below(3000)),
            slow_ppm: disks.rate(20_000),
            latency_slow: Duration::from_millis(disks.below(500)),
            write_error_ppm: disks.rate(200),
            flush_error_ppm: disks.rate(200),
            name_error_ppm: disks.rate(200),
            read_error_ppm: disks.rate(200),
            ..DiskFaults::default()
        },
    }
}

fn cluster(topology: &Draw, disks: &Draw, workload: &Draw) -> ClusterPlan {
    let topics = 1 + workload.below(4);
    let topics = (0..topics).map(|number| {
        let kind = match workload.below(8) {
            0 => TopicKind::Compacted,
            1 => TopicKind::Retained,
            2 => TopicKind::Cached,
            _ => TopicKind::Plain,
        };
        TopicPlan { name: format!("topic-{number}"), kind, partitions: 1 + workload.below(4) as i32, replicas: 1 }
    });
    ClusterPlan {
        brokers: vec![broker(topology, disks)],
        founders: 1,
        topics: topics.collect(),
        producers: 1 + workload.below(3) as usize,
        plain_producers: workload.below(2) as usize,
        readers: 1 + workload.below(2) as usize,
        members: workload.below(4) as usize,
        group_protocols: &[GroupProtocol::Classic],
        admins: workload.below(2) as usize,
        processors: None,
        is_operated: false,
        loses_disks: false,
        is_upgraded: false,
        registrars: 0,
        store: None,
    }
}

pub(crate) fn store_faults(draw: &Draw) -> StoreFaults {
    StoreFaults {
        latency: Duration::from_millis(draw.below(100)),
        throttled_ppm: draw.rate(200_000),
        lost_reply_ppm: draw.rate(200_000),
        late_ppm: draw.rate(200_000),
        lateness: Duration::from_millis(draw.below(5000)),
        short_ppm: draw.rate(100_000),
        flipped_ppm: draw.rate(5_000),
        ..StoreFaults::default()
    }
}

fn network_faults(draw: &Draw) -> NetworkFaults {
    NetworkFaults {
        latency: Duration::from_micros(20 + draw.below(2000)),
        slow_ppm: draw.rate(20_000),
        latency_slow: Duration::from_millis(1 + draw.below(400)),
        partial_ppm: draw.rate(500_000),
        buffer_bytes: 1 << (9 + draw.below(10)),
        refused_ppm: draw.rate(100_000),
        unanswered_ppm: draw.rate(50_000),
        reset_ppm: draw.rate(5_000),
        slow_reader_ppm: draw.rate(200_000),
        stopped_reader_ppm: draw.rate(50_000),
        stuck_call_ppm: 0,
    }
}

/// Draws the rates of the faults. A new kind gets a stream of its own, because another number from
/// `draw` would change the scenarios of existing seeds.
fn fault_plan(seed: u64, draw: &Draw) -> FaultPlan {
    FaultPlan {
        power: every(10, draw),
        kill: every(10, draw),
        pause: every(10, draw),
        cut: every(10, draw),
        reset: every(5, draw),
        clock: every(5, draw),
        restart: every(10, draw),
        full: every(5, &Draw::new(seed, "full disks")),
        skew: every(10, &Draw::new(seed, "clock skew")),
        ..FaultPlan::default()
    }
}

/// Returns the mean time between two faults: none in half of the cases, otherwise up to about
/// `seconds`.
fn every(seconds: u64, draw: &Draw) -> Option<Duration> {
    draw.chance(2).then(|| Duration::from_millis(500 + draw.below(seconds * 1000)))
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}, {} s with faults, then healing", self.seed, self.duration.as_secs())?;
        writeln!(f, "{:?}", self.network)?;
        for (place, cluster) in self.clusters.iter().enumerate() {
            writeln!(f, "cluster {place}, {} founders, {:?} of faults at first", cluster.founders, self.founding)?;
            for broker in &cluster.brokers {
                let mode = if broker.direct { ", each a node" } else { "" };
                let joins = broker.joins_after.map(|after| format!(", joins after {after:?}")).unwrap_or_default();
                writeln!(
                    f,
                    "  broker with {} shards{mode}{joins}, up to level {}; {:?}",
                    broker.shards, broker.level_max, broker.disk
                )?;
            }
            for topic in &cluster.topics {
                writeln!(
                    f,
                    "  {}: {:?}, {} partitions x {}",
                    topic.name, topic.kind, topic.partitions, topic.replicas
                )?;
            }
            let ClusterPlan { producers, plain_producers, readers, members, admins, is_operated, .. } = cluster;
            let protocols = cluster.group_protocols;
            writeln!(
                f,
                "  {producers} idempotent and {plain_producers} plain producers, {readers} readers, {members} group \
                 members {protocols:?}, {admins} admins, an operator: {is_operated}"
            )?;
            cluster.store.iter().try_for_each(|store| writeln!(f, "  tiered; {store:?}"))?;
            cluster.processors.iter().try_for_each(|processors| writeln!(f, "  {processors:?}"))?;
        }
        let FaultPlan {
            power,
            kill,
            pause,
            cut,
            reset,
            clock,
            skew,
            restart,
            full,
            split,
            blackout,
            disk_loss,
            release,
            finalize,
        } = &self.faults;
        let faults = [
            ("power loss", power),
            ("kill", kill),
            ("pause", pause),
            ("cut network", cut),
            ("reset connections", reset),
            ("clock jump", clock),
            ("clock skew", skew),
            ("restart", restart),
            ("full disk", full),
            ("cut between brokers", split),
            ("power loss of all", blackout),
            ("lost disk", disk_loss),
            ("other release", release),
            ("finalizing", finalize),
        ];
        for (name, every) in faults {
            match every {
                Some(every) => writeln!(f, "{name}: about every {} ms", every.as_millis())?,
                None => writeln!(f, "{name}: never")?,
            }
        }
        Ok(())
    }
}
