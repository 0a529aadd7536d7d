//! StreamsGroupDescribe (API 89), versions 0 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/streams_group_describe.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for StreamsGroupDescribeRequest {
    const API: ApiKey = ApiKey::StreamsGroupDescribe;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for StreamsGroupDescribeRequest {
    type Response = StreamsGroupDescribeResponse;
}

/// Describes streams groups (KIP-1071).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupDescribeRequest {
    /// The ids of the groups.
    pub group_ids: Vec<Str>,
    /// Whether to return the operations that the client may perform on each group.
    pub include_authorized_operations: bool,
    /// Whether to return the nodes of each topology (KIP-1331). (Only from version 1 on.)
    pub include_topology_description: bool,
}

impl StreamsGroupDescribeRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_ids = r.array(1, |r| r.str())?;
        m.include_authorized_operations = r.bool()?;
        if version >= 1 {
            m.include_topology_description = r.bool()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.group_ids, |w, x| w.str(x));
        w.bool(self.include_authorized_operations);
        if version >= 1 {
            w.bool(self.include_topology_description);
        } else if self.include_topology_description {
            w.not_in_version("StreamsGroupDescribeRequest.include_topology_description", version);
        }
        w.tags(0);
    }
}

impl Message for StreamsGroupDescribeResponse {
    const API: ApiKey = ApiKey::StreamsGroupDescribe;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for StreamsGroupDescribeResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`StreamsGroupDescribeRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupDescribeResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// One entry per group.
    pub groups: Vec<DescribedGroup>,
}

impl StreamsGroupDescribeResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.groups = r.array(19, |r| DescribedGroup::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.array(&self.groups, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per group.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedGroup {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The group's id.
    pub group_id: Str,
    /// `Empty`, `NotReady`, `Assigning`, `Reconciling`, `Stable` or `Dead`.
    pub group_state: Str,
    /// The group's epoch.
    pub group_epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The group's topology; null after an error.
    pub topology: Option<Topology>,
    /// One entry per member.
    pub members: Vec<Member>,
    /// The allowed operations, one bit per ACL operation; `i32::MIN` if not requested.
    pub authorized_operations: i32,
    /// The nodes of the topology, or null. (Only from version 1 on.)
    pub topology_description: Option<TopologyDescription>,
    /// 0 = not requested, 1 = not stored, 2 = error, 3 = available. (Only from version 1 on.)
    pub topology_description_status: i8,
    /// The assignor that the group uses, or null. (Only from version 1 on; ignored in others.)
    pub assignor_name: Option<Str>,
}

impl Default for DescribedGroup {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::None,
            error_message: None,
            group_id: Str::new(),
            group_state: Str::new(),
            group_epoch: 0,
            assignment_epoch: 0,
            topology: None,
            members: Vec::new(),
            authorized_operations: i32::MIN,
            topology_description: None,
            topology_description_status: 0,
            assignor_name: None,
        }
    }
}

impl DescribedGroup {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.group_id = r.str()?;
        m.group_state = r.str()?;
        m.group_epoch = r.i32()?;
        m.assignment_epoch = r.i32()?;
        m.topology = if r.present()? { Some(Topology::read_fields(r, version)?) } else { None };
        m.members = r.array(25, |r| Member::read_fields(r, version))?;
        m.authorized_operations = r.i32()?;
        if version >= 1 {
            m.topology_description =
                if r.present()? { Some(TopologyDescription::read_fields(r, version)?) } else { None };
            m.topology_description_status = r.i8()?;
            m.assignor_name = r.opt_str()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.str(&self.group_id);
        w.str(&self.group_state);
        w.i32(self.group_epoch);
        w.i32(self.assignment_epoch);
        w.present(self.topology.is_some());
        if let Some(x) = &self.topology {
            x.write_fields(w, version);
        }
        w.array(&self.members, |w, x| x.write_fields(w, version));
        w.i32(self.authorized_operations);
        if version >= 1 {
            w.present(self.topology_description.is_some());
            if let Some(x) = &self.topology_description {
                x.write_fields(w, version);
            }
        } else if self.topology_description.is_some() {
            w.not_in_version("DescribedGroup.topology_description", version);
        }
        if version >= 1 {
            w.i8(self.topology_description_status);
        } else if self.topology_description_status != 0 {
            w.not_in_version("DescribedGroup.topology_description_status", version);
        }
        if version >= 1 {
            w.opt_str(&self.assignor_name);
        }
        w.tags(0);
    }
}

/// The group's topology; null after an error.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Topology {
    /// The topology's epoch.
    pub epoch: i32,
    /// The parts of the topology, or null if they are not known.
    pub subtopologies: Option<Vec<Subtopology>>,
}

impl Topology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.epoch = r.i32()?;
        m.subtopologies = r.opt_array(5, |r| Subtopology::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.epoch);
        w.opt_array(&self.subtopologies, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The parts of the topology, or null if they are not known.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Subtopology {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The application's topics that the tasks read.
    pub source_topics: Vec<Str>,
    /// The internal topics that the tasks write.
    pub repartition_sink_topics: Vec<Str>,
    /// The internal topics that back the state stores.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// The internal topics that the tasks read.
    pub repartition_source_topics: Vec<TopicInfo>,
}

impl Subtopology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.source_topics = r.array(1, |r| r.str())?;
        m.repartition_sink_topics = r.array(1, |r| r.str())?;
        m.state_changelog_topics = r.array(8, |r| TopicInfo::read_fields(r, version))?;
        m.repartition_source_topics = r.array(8, |r| TopicInfo::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.subtopology_id);
        w.array(&self.source_topics, |w, x| w.str(x));
        w.array(&self.repartition_sink_topics, |w, x| w.str(x));
        w.array(&self.state_changelog_topics, |w, x| x.write_fields(w, version));
        w.array(&self.repartition_source_topics, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The internal topics that back the state stores.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicInfo {
    /// The topic's name.
    pub name: Str,
    /// The number of partitions; 0 if it has not been derived.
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

/// One entry per member.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Member {
    /// The member's id.
    pub member_id: Str,
    /// The member's epoch.
    pub member_epoch: i32,
    /// The id of a static member, or null.
    pub instance_id: Option<Str>,
    /// The member's rack, or null.
    pub rack_id: Option<Str>,
    /// The client id.
    pub client_id: Str,
    /// The address of the client.
    pub client_host: Str,
    /// The epoch of the topology that the member runs.
    pub topology_epoch: i32,
    /// The process in which the member runs.
    pub process_id: Str,
    /// Where the member answers interactive queries, or null.
    pub user_endpoint: Option<Endpoint>,
    /// The member's tags, such as its zone.
    pub client_tags: Vec<KeyValue>,
    /// How far the member has read the changelogs of each task.
    pub task_offsets: Vec<TaskOffset>,
    /// Where the changelogs of each task end.
    pub task_end_offsets: Vec<TaskOffset>,
    /// The tasks that the member owns.
    pub assignment: Assignment,
    /// The tasks that the member will own.
    pub target_assignment: Assignment,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
}

impl Member {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.member_id = r.str()?;
        m.member_epoch = r.i32()?;
        m.instance_id = r.opt_str()?;
        m.rack_id = r.opt_str()?;
        m.client_id = r.str()?;
        m.client_host = r.str()?;
        m.topology_epoch = r.i32()?;
        m.process_id = r.str()?;
        m.user_endpoint = if r.present()? { Some(Endpoint::read_fields(r, version)?) } else { None };
        m.client_tags = r.array(2, |r| KeyValue::read_fields(r, version))?;
        m.task_offsets = r.array(13, |r| TaskOffset::read_fields(r, version))?;
        m.task_end_offsets = r.array(13, |r| TaskOffset::read_fields(r, version))?;
        m.assignment = Assignment::read_fields(r, version)?;
        m.target_assignment = Assignment::read_fields(r, version)?;
        m.is_classic = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.member_id);
        w.i32(self.member_epoch);
        w.opt_str(&self.instance_id);
        w.opt_str(&self.rack_id);
        w.str(&self.client_id);
        w.str(&self.client_host);
        w.i32(self.topology_epoch);
        w.str(&self.process_id);
        w.present(self.user_endpoint.is_some());
        if let Some(x) = &self.user_endpoint {
            x.write_fields(w, version);
        }
        w.array(&self.client_tags, |w, x| x.write_fields(w, version));
        w.array(&self.task_offsets, |w, x| x.write_fields(w, version));
        w.array(&self.task_end_offsets, |w, x| x.write_fields(w, version));
        self.assignment.write_fields(w, version);
        self.target_assignment.write_fields(w, version);
        w.bool(self.is_classic);
        w.tags(0);
    }
}

/// Where the member answers interactive queries, or null.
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

/// How far the member has read the changelogs of each task.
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

/// The tasks that the member owns.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Assignment {
    /// The tasks that process records.
    pub active_tasks: Vec<TaskIds>,
    /// The tasks that keep a copy of the state.
    pub standby_tasks: Vec<TaskIds>,
    /// The tasks that restore the state before they become active.
    pub warmup_tasks: Vec<TaskIds>,
}

impl Assignment {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.active_tasks = r.array(2, |r| TaskIds::read_fields(r, version))?;
        m.standby_tasks = r.array(2, |r| TaskIds::read_fields(r, version))?;
        m.warmup_tasks = r.array(2, |r| TaskIds::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.active_tasks, |w, x| x.write_fields(w, version));
        w.array(&self.standby_tasks, |w, x| x.write_fields(w, version));
        w.array(&self.warmup_tasks, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The tasks that process records.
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

/// The nodes of the topology, or null.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescription {
    /// One entry per subtopology.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// The stores of which each process has a full copy.
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}

impl TopologyDescription {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopologies = r.array(2, |r| TopologyDescriptionSubtopology::read_fields(r, version))?;
        m.global_stores = r.array(12, |r| TopologyDescriptionGlobalStore::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.subtopologies, |w, x| x.write_fields(w, version));
        w.array(&self.global_stores, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per subtopology.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The sources, processors and sinks.
    pub nodes: Vec<TopologyDescriptionNode>,
}

impl TopologyDescriptionSubtopology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.nodes = r.array(6, |r| TopologyDescriptionNode::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.subtopology_id);
        w.array(&self.nodes, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The sources, processors and sinks.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// The name of the node.
    pub name: Str,
    /// 1 = source, 2 = processor, 3 = sink.
    pub node_type: i8,
    /// The topics that a source reads.
    pub source_topics: Vec<Str>,
    /// The topic that a sink writes, or null.
    pub sink_topic: Option<Str>,
    /// The state stores that a processor uses.
    pub stores: Vec<Str>,
    /// The nodes that get the output of this one.
    pub successors: Vec<Str>,
}

impl TopologyDescriptionNode {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.node_type = r.i8()?;
        m.source_topics = r.array(1, |r| r.str())?;
        m.sink_topic = r.opt_str()?;
        m.stores = r.array(1, |r| r.str())?;
        m.successors = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i8(self.node_type);
        w.array(&self.source_topics, |w, x| w.str(x));
        w.opt_str(&self.sink_topic);
        w.array(&self.stores, |w, x| w.str(x));
        w.array(&self.successors, |w, x| w.str(x));
        w.tags(0);
    }
}

/// The stores of which each process has a full copy.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// The node that reads the topic of the store.
    pub source: TopologyDescriptionNode,
    /// The node that updates the store.
    pub processor: TopologyDescriptionNode,
}

impl TopologyDescriptionGlobalStore {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.source = TopologyDescriptionNode::read_fields(r, version)?;
        m.processor = TopologyDescriptionNode::read_fields(r, version)?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        self.source.write_fields(w, version);
        self.processor.write_fields(w, version);
        w.tags(0);
    }
}
