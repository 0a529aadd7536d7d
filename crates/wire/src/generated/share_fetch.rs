//! ShareFetch (API 78), versions 1 to 2.
//!
//! Written by `cargo xtask codegen` from `messages/share_fetch.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Records, Request, Response, Str, TopicId, WireError, Writer};

impl Message for ShareFetchRequest {
    const API: ApiKey = ApiKey::ShareFetch;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ShareFetchRequest {
    type Response = ShareFetchResponse;
}

/// Acquires records for a member of a share group, and acknowledges earlier ones (KIP-932).
#[derive(Debug, Clone, PartialEq)]
pub struct ShareFetchRequest {
    /// The group's id.
    pub group_id: Option<Str>,
    /// The member's id.
    pub member_id: Option<Str>,
    /// The epoch of the share session: 0 opens it, -1 closes it.
    pub share_session_epoch: i32,
    /// The maximum time to wait for records, in ms.
    pub max_wait_ms: i32,
    /// The number of bytes that should be available before the broker responds.
    pub min_bytes: i32,
    /// The maximum number of bytes in the response. A first batch that is larger is still returned.
    pub max_bytes: i32,
    /// The number of records to acquire at most.
    pub max_records: i32,
    /// The preferred number of records in a range of acquired records.
    pub batch_size: i32,
    /// 0 = whole batches, which may exceed `max_records`; 1 = at most `max_records` (KIP-1206).
    /// (Only from version 2 on; ignored in others.)
    pub share_acquire_mode: i8,
    /// Whether some acknowledgements renew acquisition locks (KIP-1222). (Only from version 2 on.)
    pub is_renew_ack: bool,
    /// The partitions to add to the session, and those with acknowledgements.
    pub topics: Vec<FetchTopic>,
    /// The partitions to remove from the session.
    pub forgotten_topics_data: Vec<ForgottenTopic>,
}

impl Default for ShareFetchRequest {
    fn default() -> Self {
        Self {
            group_id: None,
            member_id: Some(Str::new()),
            share_session_epoch: 0,
            max_wait_ms: 0,
            min_bytes: 0,
            max_bytes: i32::MAX,
            max_records: 0,
            batch_size: 0,
            share_acquire_mode: 0,
            is_renew_ack: false,
            topics: Vec::new(),
            forgotten_topics_data: Vec::new(),
        }
    }
}

impl ShareFetchRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.opt_str()?;
        m.member_id = r.opt_str()?;
        m.share_session_epoch = r.i32()?;
        m.max_wait_ms = r.i32()?;
        m.min_bytes = r.i32()?;
        m.max_bytes = r.i32()?;
        m.max_records = r.i32()?;
        m.batch_size = r.i32()?;
        if version >= 2 {
            m.share_acquire_mode = r.i8()?;
            m.is_renew_ack = r.bool()?;
        }
        m.topics = r.array(17, |r| FetchTopic::read_fields(r, version))?;
        m.forgotten_topics_data = r.array(17, |r| ForgottenTopic::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.opt_str(&self.group_id);
        w.opt_str(&self.member_id);
        w.i32(self.share_session_epoch);
        w.i32(self.max_wait_ms);
        w.i32(self.min_bytes);
        w.i32(self.max_bytes);
        w.i32(self.max_records);
        w.i32(self.batch_size);
        if version >= 2 {
            w.i8(self.share_acquire_mode);
        }
        if version >= 2 {
            w.bool(self.is_renew_ack);
        } else if self.is_renew_ack {
            w.not_in_version("ShareFetchRequest.is_renew_ack", version);
        }
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        w.array(&self.forgotten_topics_data, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The partitions to add to the session, and those with acknowledgements.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FetchTopic {
    /// The topic's id.
    pub topic_id: TopicId,
    /// One entry per partition.
    pub partitions: Vec<FetchPartition>,
}

impl FetchTopic {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_id = r.topic_id()?;
        m.partitions = r.array(5, |r| FetchPartition::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.topic_id(self.topic_id);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per partition.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FetchPartition {
    /// The partition's number.
    pub partition_index: i32,
    /// The acknowledgements, in the order of their offsets.
    pub acknowledgement_batches: Vec<AcknowledgementBatch>,
}

impl FetchPartition {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.acknowledgement_batches = r.array(17, |r| AcknowledgementBatch::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.partition_index);
        w.array(&self.acknowledgement_batches, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The acknowledgements, in the order of their offsets.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AcknowledgementBatch {
    /// The first offset of the range.
    pub first_offset: i64,
    /// The last offset of the range.
    pub last_offset: i64,
    /// One type for the range or one per offset: 0 = gap, 1 = accept, 2 = release, 3 = reject, 4 =
    /// renew.
    pub acknowledge_types: Vec<i8>,
}

impl AcknowledgementBatch {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.first_offset = r.i64()?;
        m.last_offset = r.i64()?;
        m.acknowledge_types = r.array(1, |r| r.i8())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i64(self.first_offset);
        w.i64(self.last_offset);
        w.array(&self.acknowledge_types, |w, x| w.i8(*x));
        w.tags(0);
    }
}

/// The partitions to remove from the session.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ForgottenTopic {
    /// The topic's id.
    pub topic_id: TopicId,
    /// Partition numbers.
    pub partitions: Vec<i32>,
}

impl ForgottenTopic {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_id = r.topic_id()?;
        m.partitions = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.topic_id(self.topic_id);
        w.array(&self.partitions, |w, x| w.i32(*x));
        w.tags(0);
    }
}

impl Message for ShareFetchResponse {
    const API: ApiKey = ApiKey::ShareFetch;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ShareFetchResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ShareFetchRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareFetchResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error of the whole request.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The time for which the acquired records are locked, in ms.
    pub acquisition_lock_timeout_ms: i32,
    /// One result per requested item.
    pub responses: Vec<ShareFetchableTopicResponse>,
    /// The addresses of the leaders that this response names.
    pub node_endpoints: Vec<NodeEndpoint>,
}

impl ShareFetchResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.acquisition_lock_timeout_ms = r.i32()?;
        m.responses = r.array(17, |r| ShareFetchableTopicResponse::read_fields(r, version))?;
        m.node_endpoints = r.array(10, |r| NodeEndpoint::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i32(self.acquisition_lock_timeout_ms);
        w.array(&self.responses, |w, x| x.write_fields(w, version));
        w.array(&self.node_endpoints, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One result per requested item.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareFetchableTopicResponse {
    /// The topic's id.
    pub topic_id: TopicId,
    /// One entry per partition.
    pub partitions: Vec<PartitionData>,
}

impl ShareFetchableTopicResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_id = r.topic_id()?;
        m.partitions = r.array(20, |r| PartitionData::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.topic_id(self.topic_id);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per partition.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionData {
    /// The partition's number.
    pub partition_index: i32,
    /// The error of the fetch.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The error of the acknowledgements.
    pub acknowledge_error_code: ErrorCode,
    /// The message of that error, or null.
    pub acknowledge_error_message: Option<Str>,
    /// The current leader, if the error is about the leader.
    pub current_leader: LeaderIdAndEpoch,
    /// Complete batches. They may contain records that were not acquired. Never null from a broker.
    pub records: Option<Records>,
    /// The offsets that were acquired, in ascending order.
    pub acquired_records: Vec<AcquiredRecords>,
}

impl PartitionData {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.acknowledge_error_code = r.error_code()?;
        m.acknowledge_error_message = r.opt_str()?;
        m.current_leader = LeaderIdAndEpoch::read_fields(r, version)?;
        m.records = r.opt_records()?;
        m.acquired_records = r.array(18, |r| AcquiredRecords::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.partition_index);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.error_code(self.acknowledge_error_code);
        w.opt_str(&self.acknowledge_error_message);
        self.current_leader.write_fields(w, version);
        w.opt_records(&self.records);
        w.array(&self.acquired_records, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The current leader, if the error is about the leader.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LeaderIdAndEpoch {
    /// The leader's node id, or -1.
    pub leader_id: i32,
    /// The leader epoch, or -1 if unknown.
    pub leader_epoch: i32,
}

impl LeaderIdAndEpoch {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.leader_id = r.i32()?;
        m.leader_epoch = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.leader_id);
        w.i32(self.leader_epoch);
        w.tags(0);
    }
}

/// The offsets that were acquired, in ascending order.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AcquiredRecords {
    /// The first offset of the range.
    pub first_offset: i64,
    /// The last offset of the range.
    pub last_offset: i64,
    /// The number of deliveries of these records, including this one.
    pub delivery_count: i16,
}

impl AcquiredRecords {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.first_offset = r.i64()?;
        m.last_offset = r.i64()?;
        m.delivery_count = r.i16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i64(self.first_offset);
        w.i64(self.last_offset);
        w.i16(self.delivery_count);
        w.tags(0);
    }
}

/// The addresses of the leaders that this response names.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct NodeEndpoint {
    /// The broker's node id.
    pub node_id: i32,
    /// The host name or address of the broker.
    pub host: Str,
    /// The port of the broker.
    pub port: i32,
    /// The broker's rack, or null.
    pub rack: Option<Str>,
}

impl NodeEndpoint {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.node_id = r.i32()?;
        m.host = r.str()?;
        m.port = r.i32()?;
        m.rack = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.node_id);
        w.str(&self.host);
        w.i32(self.port);
        w.opt_str(&self.rack);
        w.tags(0);
    }
}
