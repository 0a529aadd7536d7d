//! DescribeBalance (API 30003), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_balance.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeBalanceRequest {
    const API: ApiKey = ApiKey::DescribeBalance;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeBalanceRequest {
    type Response = DescribeBalanceResponse;
}

/// Only Ailurus has this request. It describes the load, the moves, and the reasons of the
/// planner.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeBalanceRequest {
    /// A topic whose partitions are described. Null means those that move or should move.
    pub topic: Option<Str>,
    /// Whether the planner ignores `balance.enable`.
    pub is_forced: bool,
    /// A broker whose decommission the planner assumes, or -1. Nothing is changed.
    pub leaving_broker_id: i32,
}

impl Default for DescribeBalanceRequest {
    fn default() -> Self {
        Self { topic: None, is_forced: false, leaving_broker_id: -1 }
    }
}

impl DescribeBalanceRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.opt_str()?;
        m.is_forced = r.bool()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.leaving_broker_id = r.i32()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.topic);
        w.bool(self.is_forced);
        let tag0 = self.leaving_broker_id != -1;
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.i32(self.leaving_broker_id);
            });
        }
    }
}

impl Message for DescribeBalanceResponse {
    const API: ApiKey = ApiKey::DescribeBalance;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeBalanceResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeBalanceRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeBalanceResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The reason why nothing is evened out at present.
    pub pause: Option<Str>,
    /// All brokers. All ids are those of brokers, even with `shard.direct`.
    pub brokers: Vec<BrokerBalance>,
    /// The partitions.
    pub partitions: Vec<PartitionBalance>,
    /// The broker whose decommission was assumed. -1 from brokers that cannot assume one.
    pub leaving_broker_id: i32,
    /// The reason why this decommission would be refused.
    pub refusal: Option<Str>,
}

impl Default for DescribeBalanceResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            pause: Some(Str::new()),
            brokers: Vec::new(),
            partitions: Vec::new(),
            leaving_broker_id: -1,
            refusal: None,
        }
    }
}

impl DescribeBalanceResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.pause = r.opt_str()?;
        m.brokers = r.array(26, |r| BrokerBalance::read_fields(r, version))?;
        m.partitions = r.array(39, |r| PartitionBalance::read_fields(r, version))?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.leaving_broker_id = r.i32()?,
                1 => m.refusal = r.opt_str()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.pause);
        w.array(&self.brokers, |w, x| x.write_fields(w, version));
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        let tag0 = self.leaving_broker_id != -1;
        let tag1 = self.refusal.is_some();
        w.tags(u32::from(tag0) + u32::from(tag1));
        if tag0 {
            w.tag(0, |w| {
                w.i32(self.leaving_broker_id);
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.opt_str(&self.refusal);
            });
        }
    }
}

/// All brokers. All ids are those of brokers, even with `shard.direct`.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerBalance {
    /// The id of the broker.
    pub broker_id: i32,
    /// `drained` or `decommissioning`.
    pub mode: Option<Str>,
    /// The number of partitions that the broker leads.
    pub leaders: i32,
    /// The number of them that no broker in normal service can lead now.
    pub sole_leaders: i32,
    /// The number of its replicas.
    pub replicas: i32,
    /// The share of its usable disk space that is in use, or -1.
    pub disk_percent: i32,
    /// The number of active shards. 0 if the broker does not answer.
    pub active_shards: i32,
    /// All shards, including the spare ones.
    pub shards: Vec<ShardBalance>,
}

impl Default for BrokerBalance {
    fn default() -> Self {
        Self {
            broker_id: 0,
            mode: Some(Str::new()),
            leaders: 0,
            sole_leaders: 0,
            replicas: 0,
            disk_percent: -1,
            active_shards: 0,
            shards: Vec::new(),
        }
    }
}

impl BrokerBalance {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.broker_id = r.i32()?;
        m.mode = r.opt_str()?;
        m.leaders = r.i32()?;
        m.sole_leaders = r.i32()?;
        m.replicas = r.i32()?;
        m.disk_percent = r.i32()?;
        m.active_shards = r.i32()?;
        m.shards = r.array(12, |r| ShardBalance::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.broker_id);
        w.opt_str(&self.mode);
        w.i32(self.leaders);
        w.i32(self.sole_leaders);
        w.i32(self.replicas);
        w.i32(self.disk_percent);
        w.i32(self.active_shards);
        w.array(&self.shards, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// All shards, including the spare ones.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShardBalance {
    /// The number of the shard's replicas.
    pub replicas: i32,
    /// Microseconds of CPU time per second.
    pub cpu_micros: i64,
}

impl ShardBalance {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.replicas = r.i32()?;
        m.cpu_micros = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.replicas);
        w.i64(self.cpu_micros);
        w.tags(0);
    }
}

/// The partitions.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionBalance {
    /// The topic's name.
    pub topic: Str,
    /// The partition's number.
    pub partition_index: i32,
    /// `staying`, `blocked`, `proposed`, or the step of a move under way.
    pub state: Str,
    /// The reason why the partition moves, or why it does not.
    pub reason: Str,
    /// The reason for its last move.
    pub last_move: Option<Str>,
    /// The time since the end of that move.
    pub last_move_age_ms: i64,
    /// The broker that leads, or -1.
    pub leader_id: i32,
    /// The brokers before the move.
    pub origin: Vec<i32>,
    /// The brokers after the move.
    pub target: Vec<i32>,
    /// The bytes that each new replica must still copy.
    pub bytes_left: i64,
    /// The expected time until the end of the move, or -1.
    pub time_left_ms: i64,
    /// The replicas, if the request names a topic.
    pub replicas: Vec<ReplicaBalance>,
}

impl Default for PartitionBalance {
    fn default() -> Self {
        Self {
            topic: Str::new(),
            partition_index: 0,
            state: Str::new(),
            reason: Str::new(),
            last_move: Some(Str::new()),
            last_move_age_ms: -1,
            leader_id: -1,
            origin: Vec::new(),
            target: Vec::new(),
            bytes_left: 0,
            time_left_ms: -1,
            replicas: Vec::new(),
        }
    }
}

impl PartitionBalance {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.state = r.str()?;
        m.reason = r.str()?;
        m.last_move = r.opt_str()?;
        m.last_move_age_ms = r.i64()?;
        m.leader_id = r.i32()?;
        m.origin = r.array(4, |r| r.i32())?;
        m.target = r.array(4, |r| r.i32())?;
        m.bytes_left = r.i64()?;
        m.time_left_ms = r.i64()?;
        m.replicas = r.array(41, |r| ReplicaBalance::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.str(&self.state);
        w.str(&self.reason);
        w.opt_str(&self.last_move);
        w.i64(self.last_move_age_ms);
        w.i32(self.leader_id);
        w.array(&self.origin, |w, x| w.i32(*x));
        w.array(&self.target, |w, x| w.i32(*x));
        w.i64(self.bytes_left);
        w.i64(self.time_left_ms);
        w.array(&self.replicas, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The replicas, if the request names a topic.
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaBalance {
    /// The id of the broker.
    pub broker_id: i32,
    /// The shard on which the replica is open, or -1.
    pub shard: i32,
    /// Microseconds of CPU time per second.
    pub cpu_micros: i64,
    /// Bytes appended per second.
    pub bytes_in: i64,
    /// Bytes sent per second.
    pub bytes_out: i64,
    /// The size of the log.
    pub size_bytes: i64,
    /// The reason for which the replica last changed its shard.
    pub relocation: Option<Str>,
}

impl Default for ReplicaBalance {
    fn default() -> Self {
        Self {
            broker_id: 0,
            shard: -1,
            cpu_micros: 0,
            bytes_in: 0,
            bytes_out: 0,
            size_bytes: 0,
            relocation: Some(Str::new()),
        }
    }
}

impl ReplicaBalance {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.broker_id = r.i32()?;
        m.shard = r.i32()?;
        m.cpu_micros = r.i64()?;
        m.bytes_in = r.i64()?;
        m.bytes_out = r.i64()?;
        m.size_bytes = r.i64()?;
        m.relocation = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.broker_id);
        w.i32(self.shard);
        w.i64(self.cpu_micros);
        w.i64(self.bytes_in);
        w.i64(self.bytes_out);
        w.i64(self.size_bytes);
        w.opt_str(&self.relocation);
        w.tags(0);
    }
}
