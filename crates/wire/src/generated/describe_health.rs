//! DescribeHealth (API 30001), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_health.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeHealthRequest {
    const API: ApiKey = ApiKey::DescribeHealth;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeHealthRequest {
    type Response = DescribeHealthResponse;
}

/// Only Ailurus has this request. It describes the cluster as one broker sees it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeHealthRequest {
    /// A topic whose replicas are described as well.
    pub topic: Option<Str>,
}

impl DescribeHealthRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.topic);
        w.tags(0);
    }
}

impl Message for DescribeHealthResponse {
    const API: ApiKey = ApiKey::DescribeHealth;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeHealthResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeHealthRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeHealthResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The broker that answers. All ids are those of brokers, even with `shard.direct`.
    pub broker_id: i32,
    /// The controller, or -1.
    pub controller_id: i32,
    /// All brokers, including those that are down.
    pub brokers: Vec<BrokerHealth>,
    /// The problems and risks.
    pub findings: Vec<Finding>,
    /// The replicas of the topic in the request.
    pub replicas: Vec<ReplicaHealth>,
    /// The tiered topics, or the partitions of the topic in the request if it is tiered.
    pub tiers: Vec<TierHealth>,
}

impl Default for DescribeHealthResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            broker_id: 0,
            controller_id: -1,
            brokers: Vec::new(),
            findings: Vec::new(),
            replicas: Vec::new(),
            tiers: Vec::new(),
        }
    }
}

impl DescribeHealthResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.broker_id = r.i32()?;
        m.controller_id = r.i32()?;
        m.brokers = r.array(23, |r| BrokerHealth::read_fields(r, version))?;
        m.findings = r.array(17, |r| Finding::read_fields(r, version))?;
        m.replicas = r.array(41, |r| ReplicaHealth::read_fields(r, version))?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.tiers = r.array(49, |r| TierHealth::read_fields(r, version))?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.i32(self.broker_id);
        w.i32(self.controller_id);
        w.array(&self.brokers, |w, x| x.write_fields(w, version));
        w.array(&self.findings, |w, x| x.write_fields(w, version));
        w.array(&self.replicas, |w, x| x.write_fields(w, version));
        let tag0 = !self.tiers.is_empty();
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.array(&self.tiers, |w, x| x.write_fields(w, version));
            });
        }
    }
}

/// All brokers, including those that are down.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerHealth {
    /// The id of the broker.
    pub broker_id: i32,
    /// What the broker is doing.
    pub presence: Str,
    /// The time for which it has been doing so.
    pub age_ms: i64,
    /// The address to which other brokers connect.
    pub cluster_address: Option<Str>,
    /// Whether the broker votes in elections of the controller.
    pub is_voter: bool,
    /// The number of partitions that the broker leads.
    pub leaders: i32,
    /// The number of its replicas.
    pub replicas: i32,
    /// `drained` or `decommissioning`.
    pub mode: Option<Str>,
}

impl Default for BrokerHealth {
    fn default() -> Self {
        Self {
            broker_id: 0,
            presence: Str::new(),
            age_ms: 0,
            cluster_address: Some(Str::new()),
            is_voter: false,
            leaders: 0,
            replicas: 0,
            mode: None,
        }
    }
}

impl BrokerHealth {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.broker_id = r.i32()?;
        m.presence = r.str()?;
        m.age_ms = r.i64()?;
        m.cluster_address = r.opt_str()?;
        m.is_voter = r.bool()?;
        m.leaders = r.i32()?;
        m.replicas = r.i32()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.mode = r.opt_str()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.broker_id);
        w.str(&self.presence);
        w.i64(self.age_ms);
        w.opt_str(&self.cluster_address);
        w.bool(self.is_voter);
        w.i32(self.leaders);
        w.i32(self.replicas);
        let tag0 = self.mode.is_some();
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.opt_str(&self.mode);
            });
        }
    }
}

/// The problems and risks.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    /// False for a risk in a cluster that is healthy.
    pub is_problem: bool,
    /// The effect.
    pub what: Str,
    /// The cause.
    pub why: Str,
    /// What happens next, or what an operator must do.
    pub next: Str,
    /// The time for which this has been so, or -1.
    pub age_ms: i64,
    /// The number of affected partitions.
    pub partition_count: i32,
    /// The first of the partitions, as TOPIC:NUMBER.
    pub partitions: Vec<Str>,
}

impl Default for Finding {
    fn default() -> Self {
        Self {
            is_problem: false,
            what: Str::new(),
            why: Str::new(),
            next: Str::new(),
            age_ms: -1,
            partition_count: 0,
            partitions: Vec::new(),
        }
    }
}

impl Finding {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.is_problem = r.bool()?;
        m.what = r.str()?;
        m.why = r.str()?;
        m.next = r.str()?;
        m.age_ms = r.i64()?;
        m.partition_count = r.i32()?;
        m.partitions = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.bool(self.is_problem);
        w.str(&self.what);
        w.str(&self.why);
        w.str(&self.next);
        w.i64(self.age_ms);
        w.i32(self.partition_count);
        w.array(&self.partitions, |w, x| w.str(x));
        w.tags(0);
    }
}

/// The replicas of the topic in the request.
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaHealth {
    /// The partition's number.
    pub partition_index: i32,
    /// The id of the broker.
    pub broker_id: i32,
    /// Whether the replica leads, is in sync, or why not.
    pub condition: Str,
    /// Like the following fields, -1 if the replica does not answer.
    pub log_start_offset: i64,
    /// The end of the records that the replica knows to be committed.
    pub committed_offset: i64,
    /// The end of its log.
    pub log_end_offset: i64,
    /// The size of its log.
    pub size_bytes: i64,
}

impl Default for ReplicaHealth {
    fn default() -> Self {
        Self {
            partition_index: 0,
            broker_id: 0,
            condition: Str::new(),
            log_start_offset: -1,
            committed_offset: -1,
            log_end_offset: -1,
            size_bytes: -1,
        }
    }
}

impl ReplicaHealth {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.broker_id = r.i32()?;
        m.condition = r.str()?;
        m.log_start_offset = r.i64()?;
        m.committed_offset = r.i64()?;
        m.log_end_offset = r.i64()?;
        m.size_bytes = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partition_index);
        w.i32(self.broker_id);
        w.str(&self.condition);
        w.i64(self.log_start_offset);
        w.i64(self.committed_offset);
        w.i64(self.log_end_offset);
        w.i64(self.size_bytes);
        w.tags(0);
    }
}

/// The tiered topics, or the partitions of the topic in the request if it is tiered.
#[derive(Debug, Clone, PartialEq)]
pub struct TierHealth {
    /// The topic's name.
    pub topic: Str,
    /// The partition; -1 for the sum of all that have a leader.
    pub partition_index: i32,
    /// The first offset on the leader's disk; -1 for a sum.
    pub local_start_offset: i64,
    /// The size on the disks of the leaders.
    pub local_bytes: i64,
    /// The size in the object store.
    pub remote_bytes: i64,
    /// The number of offsets that are not in the object store.
    pub pending_offsets: i64,
    /// The longest time for which records have awaited their upload.
    pub pending_ms: i64,
    /// The number of partitions that a sum lacks, because no leader has answered.
    pub unknown_partitions: i32,
}

impl Default for TierHealth {
    fn default() -> Self {
        Self {
            topic: Str::new(),
            partition_index: 0,
            local_start_offset: -1,
            local_bytes: 0,
            remote_bytes: 0,
            pending_offsets: 0,
            pending_ms: 0,
            unknown_partitions: 0,
        }
    }
}

impl TierHealth {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.local_start_offset = r.i64()?;
        m.local_bytes = r.i64()?;
        m.remote_bytes = r.i64()?;
        m.pending_offsets = r.i64()?;
        m.pending_ms = r.i64()?;
        m.unknown_partitions = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.i64(self.local_start_offset);
        w.i64(self.local_bytes);
        w.i64(self.remote_bytes);
        w.i64(self.pending_offsets);
        w.i64(self.pending_ms);
        w.i32(self.unknown_partitions);
        w.tags(0);
    }
}
