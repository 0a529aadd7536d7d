//! DescribeQuorum (API 55), versions 0 to 2.
//!
//! Written by `cargo xtask codegen` from `messages/describe_quorum.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeQuorumRequest {
    const API: ApiKey = ApiKey::DescribeQuorum;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeQuorumRequest {
    type Response = DescribeQuorumResponse;
}

/// Describes the quorum of the cluster's metadata log (KIP-595).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeQuorumRequest {
    /// One entry per topic.
    pub topics: Vec<TopicData>,
}

impl DescribeQuorumRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topics = r.array(2, |r| TopicData::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per topic.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicData {
    /// The topic's name.
    pub topic_name: Str,
    /// One entry per partition.
    pub partitions: Vec<PartitionData>,
}

impl TopicData {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_name = r.str()?;
        m.partitions = r.array(4, |r| PartitionData::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.topic_name);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per partition.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionData {
    /// The partition's number.
    pub partition_index: i32,
}

impl PartitionData {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partition_index);
        w.tags(0);
    }
}

impl Message for DescribeQuorumResponse {
    const API: ApiKey = ApiKey::DescribeQuorum;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeQuorumResponse {}

/// The answer to [`DescribeQuorumRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeQuorumResponse {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error. (Only from version 2 on; ignored in
    /// others.)
    pub error_message: Option<Str>,
    /// One entry per topic.
    pub topics: Vec<TopicDataResponse>,
    /// The nodes of the quorum. (Only from version 2 on.)
    pub nodes: Vec<Node>,
}

impl Default for DescribeQuorumResponse {
    fn default() -> Self {
        Self { error_code: ErrorCode::None, error_message: Some(Str::new()), topics: Vec::new(), nodes: Vec::new() }
    }
}

impl DescribeQuorumResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        if version >= 2 {
            m.error_message = r.opt_str()?;
        }
        m.topics = r.array(2, |r| TopicDataResponse::read_fields(r, version))?;
        if version >= 2 {
            m.nodes = r.array(5, |r| Node::read_fields(r, version))?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        if version >= 2 {
            w.opt_str(&self.error_message);
        }
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        if version >= 2 {
            w.array(&self.nodes, |w, x| x.write_fields(w, version));
        } else if !self.nodes.is_empty() {
            w.not_in_version("DescribeQuorumResponse.nodes", version);
        }
        w.tags(0);
    }
}

/// One entry per topic.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicDataResponse {
    /// The topic's name.
    pub topic_name: Str,
    /// One entry per partition.
    pub partitions: Vec<PartitionDataResponse>,
}

impl TopicDataResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_name = r.str()?;
        m.partitions = r.array(24, |r| PartitionDataResponse::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.topic_name);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per partition.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionDataResponse {
    /// The partition's number.
    pub partition_index: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error. (Only from version 2 on; ignored in
    /// others.)
    pub error_message: Option<Str>,
    /// The leader's node id, or -1.
    pub leader_id: i32,
    /// The leader epoch, or -1 if unknown.
    pub leader_epoch: i32,
    /// The high watermark.
    pub high_watermark: i64,
    /// The voters.
    pub current_voters: Vec<ReplicaState>,
    /// The observers, which have no vote.
    pub observers: Vec<ReplicaState>,
}

impl Default for PartitionDataResponse {
    fn default() -> Self {
        Self {
            partition_index: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            leader_id: 0,
            leader_epoch: 0,
            high_watermark: 0,
            current_voters: Vec::new(),
            observers: Vec::new(),
        }
    }
}

impl PartitionDataResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.error_code = r.error_code()?;
        if version >= 2 {
            m.error_message = r.opt_str()?;
        }
        m.leader_id = r.i32()?;
        m.leader_epoch = r.i32()?;
        m.high_watermark = r.i64()?;
        m.current_voters = r.array(12, |r| ReplicaState::read_fields(r, version))?;
        m.observers = r.array(12, |r| ReplicaState::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        if version >= 2 {
            w.opt_str(&self.error_message);
        }
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        w.i64(self.high_watermark);
        w.array(&self.current_voters, |w, x| x.write_fields(w, version));
        w.array(&self.observers, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The voters.
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaState {
    /// The replica's node id.
    pub replica_id: i32,
    /// The replica's directory id; zero if it does not identify voters. (Only from version 2 on.)
    pub replica_directory_id: u128,
    /// The log end offset of the replica, or -1 if unknown.
    pub log_end_offset: i64,
    /// The time of the replica's last fetch from the leader, or -1. (Only from version 1 on;
    /// ignored in others.)
    pub last_fetch_timestamp: i64,
    /// The last time at which the replica had the leader's complete log, or -1. (Only from version
    /// 1 on; ignored in others.)
    pub last_caught_up_timestamp: i64,
}

impl Default for ReplicaState {
    fn default() -> Self {
        Self {
            replica_id: 0,
            replica_directory_id: 0,
            log_end_offset: 0,
            last_fetch_timestamp: -1,
            last_caught_up_timestamp: -1,
        }
    }
}

impl ReplicaState {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.replica_id = r.i32()?;
        if version >= 2 {
            m.replica_directory_id = r.uuid()?;
        }
        m.log_end_offset = r.i64()?;
        if version >= 1 {
            m.last_fetch_timestamp = r.i64()?;
            m.last_caught_up_timestamp = r.i64()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.replica_id);
        if version >= 2 {
            w.uuid(self.replica_directory_id);
        } else if self.replica_directory_id != 0 {
            w.not_in_version("ReplicaState.replica_directory_id", version);
        }
        w.i64(self.log_end_offset);
        if version >= 1 {
            w.i64(self.last_fetch_timestamp);
        }
        if version >= 1 {
            w.i64(self.last_caught_up_timestamp);
        }
        w.tags(0);
    }
}

/// The nodes of the quorum.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Node {
    /// The broker's node id.
    pub node_id: i32,
    /// The addresses of the controller on this node.
    pub listeners: Vec<Listener>,
}

impl Node {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.node_id = r.i32()?;
        m.listeners = r.array(4, |r| Listener::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.node_id);
        w.array(&self.listeners, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The addresses of the controller on this node.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Listener {
    /// The listener's name.
    pub name: Str,
    /// The host name or address of the broker.
    pub host: Str,
    /// The port of the broker.
    pub port: u16,
}

impl Listener {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.host = r.str()?;
        m.port = r.u16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.str(&self.host);
        w.u16(self.port);
        w.tags(0);
    }
}
