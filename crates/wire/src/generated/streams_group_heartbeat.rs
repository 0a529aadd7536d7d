//! StreamsGroupHeartbeat (API 88), versions 0 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/streams_group_heartbeat.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for StreamsGroupHeartbeatRequest {
    const API: ApiKey = ApiKey::StreamsGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for StreamsGroupHeartbeatRequest {
    type Response = StreamsGroupHeartbeatResponse;
}

/// Joins or leaves a streams group, keeps the membership alive, and exchanges tasks (KIP-1071).
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsGroupHeartbeatRequest {
    /// The group's id.
    pub group_id: Str,
    /// The member's id, which the member chooses.
    pub member_id: Str,
    /// The member's epoch; 0 to join, -1 to leave, -2 for a static member that will return.
    pub member_epoch: i32,
    /// The epoch of the endpoints that the member received last.
    pub endpoint_information_epoch: i32,
    /// The id of a static member, or null.
    pub instance_id: Option<Str>,
    /// The member's rack; null if there is none or it has not changed.
    pub rack_id: Option<Str>,
    /// The time in ms in which the member revokes tasks; -1 if it has not changed.
    pub rebalance_timeout_ms: i32,
    /// The application's topology; null unless the member joins.
    pub topology: Option<Topology>,
    /// The active tasks that the member owns; null if they have not changed.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// The standby tasks that the member owns; null if they have not changed.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// The warm-up tasks that the member owns; null if they have not changed.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// The process in which the member runs; null if it has not changed.
    pub process_id: Option<Str>,
    /// Where the member answers interactive queries; null if nowhere or unchanged.
    pub user_endpoint: Option<Endpoint>,
    /// The member's tags, such as its zone; null if they have not changed.
    pub client_tags: Option<Vec<KeyValue>>,
    /// How far the member has read the changelogs of each task; null if not reported.
    pub task_offsets: Option<Vec<TaskOffset>>,
    /// Where the changelogs of each task end; null if not reported.
    pub task_end_offsets: Option<Vec<TaskOffset>>,
    /// Whether the member asks all members to stop.
    pub shutdown_application: bool,
}

impl Default for StreamsGroupHeartbeatRequest {
    fn default() -> Self {
        Self {
            group_id: Str::new(),
            member_id: Str::new(),
            member_epoch: 0,
            endpoint_information_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            topology: None,
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            process_id: None,
            user_endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
        }
    }
}

impl StreamsGroupHeartbeatRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.str()?;
        m.member_id = r.str()?;
        m.member_epoch = r.i32()?;
        m.endpoint_information_epoch = r.i32()?;
        m.instance_id = r.opt_str()?;
        m.rack_id = r.opt_str()?;
        m.rebalance_timeout_ms = r.i32()?;
        m.topology = if r.present()? { Some(Topology::read_fields(r, version)?) } else { None };
        m.active_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        m.standby_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        m.warmup_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        m.process_id = r.opt_str()?;
        m.user_endpoint = if r.present()? { Some(Endpoint::read_fields(r, version)?) } else { None };
        m.client_tags = r.opt_array(2, |r| KeyValue::read_fields(r, version))?;
        m.task_offsets = r.opt_array(13, |r| TaskOffset::read_fields(r, version))?;
        m.task_end_offsets = r.opt_array(13, |r| TaskOffset::read_fields(r, version))?;
        m.shutdown_application = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.group_id);
        w.str(&self.member_id);
        w.i32(self.member_epoch);
        w.i32(self.endpoint_information_epoch);
        w.opt_str(&self.instance_id);
        w.opt_str(&self.rack_id);
        w.i32(self.rebalance_timeout_ms);
        w.present(self.topology.is_some());
        if let Some(x) = &self.topology {
            x.write_fields(w, version);
        }
        w.opt_array(&self.active_tasks, |w, x| x.write_fields(w, version));
        w.opt_array(&self.standby_tasks, |w, x| x.write_fields(w, version));
        w.opt_array(&self.warmup_tasks, |w, x| x.write_fields(w, version));
        w.opt_str(&self.process_id);
        w.present(self.user_endpoint.is_some());
        if let Some(x) = &self.user_endpoint {
            x.write_fields(w, version);
        }
        w.opt_array(&self.client_tags, |w, x| x.write_fields(w, version));
        w.opt_array(&self.task_offsets, |w, x| x.write_fields(w, version));
        w.opt_array(&self.task_end_offsets, |w, x| x.write_fields(w, version));
        w.bool(self.shutdown_application);
        w.tags(0);
    }
}

/// The application's topology; null unless the member joins.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Topology {
    /// The topology's epoch.
    pub epoch: i32,
    /// The parts of the topology. Each has one task per partition of its sources.
    pub subtopologies: Vec<Subtopology>,
}

impl Topology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.epoch = r.i32()?;
        m.subtopologies = r.array(7, |r| Subtopology::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.epoch);
        w.array(&self.subtopologies, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The parts of the topology. Each has one task per partition of its sources.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Subtopology {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The application's topics that the tasks read.
    pub source_topics: Vec<Str>,
    /// Regular expressions for further topics that the tasks read.
    pub source_topic_regex: Vec<Str>,
    /// The internal topics that back the state stores.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// The internal topics that the tasks write.
    pub repartition_sink_topics: Vec<Str>,
    /// The internal topics that the tasks read.
    pub repartition_source_topics: Vec<TopicInfo>,
    /// Sets of sources that need equal numbers of partitions.
    pub copartition_groups: Vec<CopartitionGroup>,
}

impl Subtopology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.source_topics = r.array(1, |r| r.str())?;
        m.source_topic_regex = r.array(1, |r| r.str())?;
        m.state_changelog_topics = r.array(8, |r| TopicInfo::read_fields(r, version))?;
        m.repartition_sink_topics = r.array(1, |r| r.str())?;
        m.repartition_source_topics = r.array(8, |r| TopicInfo::read_fields(r, version))?;
        m.copartition_groups = r.array(3, |r| CopartitionGroup::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.subtopology_id);
        w.array(&self.source_topics, |w, x| w.str(x));
        w.array(&self.source_topic_regex, |w, x| w.str(x));
        w.array(&self.state_changelog_topics, |w, x| x.write_fields(w, version));
        w.array(&self.repartition_sink_topics, |w, x| w.str(x));
        w.array(&self.repartition_source_topics, |w, x| x.write_fields(w, version));
        w.array(&self.copartition_groups, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The internal topics that back the state stores.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicInfo {
    /// The topic's name.
    pub name: Str,
    /// The number of partitions; 0 if the broker derives it.
    pub partitions: i32,
    /// The number of replicas; 0 for the broker's default.
    pub replication_factor: i16,
    /// The topic's settings.
    pub topic_configs: Vec<KeyValue>,
}

impl TopicInfo {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.partitions = r.i32()?;
        m.replication_factor = r.i16()?;
        m.topic_configs = r.array(2, |r| KeyValue::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.i32(self.partitions);
        w.i16(self.replication_factor);
        w.array(&self.topic_configs, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The topic's settings.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KeyValue {
    /// The name.
    pub key: Str,
    /// The value.
    pub value: Str,
}

impl KeyValue {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.key = r.str()?;
        m.value = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.key);
        w.str(&self.value);
        w.tags(0);
    }
}

/// Sets of sources that need equal numbers of partitions.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CopartitionGroup {
    /// Indexes into the subtopology's `source_topics`.
    pub source_topics: Vec<i16>,
    /// Indexes into the subtopology's `source_topic_regex`.
    pub source_topic_regex: Vec<i16>,
    /// Indexes into the subtopology's `repartition_source_topics`.
    pub repartition_source_topics: Vec<i16>,
}

impl CopartitionGroup {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.source_topics = r.array(2, |r| r.i16())?;
        m.source_topic_regex = r.array(2, |r| r.i16())?;
        m.repartition_source_topics = r.array(2, |r| r.i16())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.array(&self.source_topics, |w, x| w.i16(*x));
        w.array(&self.source_topic_regex, |w, x| w.i16(*x));
        w.array(&self.repartition_source_topics, |w, x| w.i16(*x));
        w.tags(0);
    }
}

/// The active tasks that the member owns; null if they have not changed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TaskIds {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The partition of each task.
    pub partitions: Vec<i32>,
}

impl TaskIds {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.partitions = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.subtopology_id);
        w.array(&self.partitions, |w, x| w.i32(*x));
        w.tags(0);
    }
}

/// Where the member answers interactive queries; null if nowhere or unchanged.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Endpoint {
    /// The host name or address.
    pub host: Str,
    /// The port.
    pub port: u16,
}

impl Endpoint {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.host = r.str()?;
        m.port = r.u16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.host);
        w.u16(self.port);
        w.tags(0);
    }
}

/// How far the member has read the changelogs of each task; null if not reported.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TaskOffset {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The partition's number.
    pub partition: i32,
    /// The sum of the offsets in the task's changelogs.
    pub offset: i64,
}

impl TaskOffset {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.partition = r.i32()?;
        m.offset = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.subtopology_id);
        w.i32(self.partition);
        w.i64(self.offset);
        w.tags(0);
    }
}

impl Message for StreamsGroupHeartbeatResponse {
    const API: ApiKey = ApiKey::StreamsGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for StreamsGroupHeartbeatResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`StreamsGroupHeartbeatRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsGroupHeartbeatResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The member's id.
    pub member_id: Str,
    /// The member's epoch.
    pub member_epoch: i32,
    /// The time in ms after which the member sends its next heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The predecessor of `acceptable_recovery_lag`. (Only up to version 0.)
    pub acceptable_recovery_lag_legacy: i32,
    /// The time in ms between two reports of the task offsets.
    pub task_offset_interval_ms: i32,
    /// The lag in records up to which a task counts as caught up, or -1. (Only from version 1 on;
    /// ignored in others.)
    pub acceptable_recovery_lag: i64,
    /// The conditions of the group that the member should know.
    pub status: Option<Vec<Status>>,
    /// The active tasks that the member may own; null if they have not changed.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// The standby tasks that the member may own; null if they have not changed.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// The warm-up tasks that the member may own; null if they have not changed.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// Whether the broker asks for a description of the topology (KIP-1331). (Only from version 1
    /// on.)
    pub topology_description_required: bool,
    /// The epoch of `partitions_by_user_endpoint`.
    pub endpoint_information_epoch: i32,
    /// One entry per member with an endpoint; null if they have not changed.
    pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
}

impl Default for StreamsGroupHeartbeatResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: None,
            member_id: Str::new(),
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            acceptable_recovery_lag_legacy: 0,
            task_offset_interval_ms: 0,
            acceptable_recovery_lag: -1,
            status: Some(Vec::new()),
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 0,
            partitions_by_user_endpoint: None,
        }
    }
}

impl StreamsGroupHeartbeatResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.member_id = r.str()?;
        m.member_epoch = r.i32()?;
        m.heartbeat_interval_ms = r.i32()?;
        if version <= 0 {
            m.acceptable_recovery_lag_legacy = r.i32()?;
        }
        m.task_offset_interval_ms = r.i32()?;
        if version >= 1 {
            m.acceptable_recovery_lag = r.i64()?;
        }
        m.status = r.opt_array(2, |r| Status::read_fields(r, version))?;
        m.active_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        m.standby_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        m.warmup_tasks = r.opt_array(2, |r| TaskIds::read_fields(r, version))?;
        if version >= 1 {
            m.topology_description_required = r.bool()?;
        }
        m.endpoint_information_epoch = r.i32()?;
        m.partitions_by_user_endpoint = r.opt_array(5, |r| EndpointToPartitions::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.str(&self.member_id);
        w.i32(self.member_epoch);
        w.i32(self.heartbeat_interval_ms);
        if version <= 0 {
            w.i32(self.acceptable_recovery_lag_legacy);
        } else if self.acceptable_recovery_lag_legacy != 0 {
            w.not_in_version("StreamsGroupHeartbeatResponse.acceptable_recovery_lag_legacy", version);
        }
        w.i32(self.task_offset_interval_ms);
        if version >= 1 {
            w.i64(self.acceptable_recovery_lag);
        }
        w.opt_array(&self.status, |w, x| x.write_fields(w, version));
        w.opt_array(&self.active_tasks, |w, x| x.write_fields(w, version));
        w.opt_array(&self.standby_tasks, |w, x| x.write_fields(w, version));
        w.opt_array(&self.warmup_tasks, |w, x| x.write_fields(w, version));
        if version >= 1 {
            w.bool(self.topology_description_required);
        } else if self.topology_description_required {
            w.not_in_version("StreamsGroupHeartbeatResponse.topology_description_required", version);
        }
        w.i32(self.endpoint_information_epoch);
        w.opt_array(&self.partitions_by_user_endpoint, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The conditions of the group that the member should know.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Status {
    /// 0 = stale topology, 1 = missing source topics, 2 = incorrectly partitioned topics, 3 =
    /// missing internal topics, 4 = shutdown, 5 = assignment delayed, 6 = missing client tags (from
    /// version 1 on).
    pub status_code: i8,
    /// The explanation for users.
    pub status_detail: Str,
}

impl Status {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.status_code = r.i8()?;
        m.status_detail = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i8(self.status_code);
        w.str(&self.status_detail);
        w.tags(0);
    }
}

/// One entry per member with an endpoint; null if they have not changed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndpointToPartitions {
    /// Where the member answers interactive queries.
    pub user_endpoint: Endpoint,
    /// The partitions that the member's active tasks read.
    pub active_partitions: Vec<TopicPartition>,
    /// The source partitions of the member's standby and warm-up tasks.
    pub standby_partitions: Vec<TopicPartition>,
}

impl EndpointToPartitions {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.user_endpoint = Endpoint::read_fields(r, version)?;
        m.active_partitions = r.array(2, |r| TopicPartition::read_fields(r, version))?;
        m.standby_partitions = r.array(2, |r| TopicPartition::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        self.user_endpoint.write_fields(w, version);
        w.array(&self.active_partitions, |w, x| x.write_fields(w, version));
        w.array(&self.standby_partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The partitions that the member's active tasks read.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: Str,
    /// The partitions.
    pub partitions: Vec<i32>,
}

impl TopicPartition {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partitions = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.array(&self.partitions, |w, x| w.i32(*x));
        w.tags(0);
    }
}
