//! ConsumerGroupHeartbeat (API 68), versions 0 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/consumer_group_heartbeat.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, TopicId, WireError, Writer};

impl Message for ConsumerGroupHeartbeatRequest {
    const API: ApiKey = ApiKey::ConsumerGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ConsumerGroupHeartbeatRequest {
    type Response = ConsumerGroupHeartbeatResponse;
}

/// Joins or leaves a consumer group, keeps the membership alive, and exchanges assignments
/// (KIP-848).
#[derive(Debug, Clone, PartialEq)]
pub struct ConsumerGroupHeartbeatRequest {
    /// The group's id.
    pub group_id: Str,
    /// The member's id. From version 1 on, the member chooses it.
    pub member_id: Str,
    /// The member's epoch; 0 to join, -1 to leave, -2 for a static member that will return.
    pub member_epoch: i32,
    /// The id of a static member, or null.
    pub instance_id: Option<Str>,
    /// The member's rack; null if there is none or it has not changed.
    pub rack_id: Option<Str>,
    /// The time in ms in which the member revokes partitions; -1 if it has not changed.
    pub rebalance_timeout_ms: i32,
    /// The subscribed topics; null if they have not changed.
    pub subscribed_topic_names: Option<Vec<Str>>,
    /// The subscribed regular expression; empty for none, null if it has not changed. (Only from
    /// version 1 on.)
    pub subscribed_topic_regex: Option<Str>,
    /// The assignor that the member prefers; null if there is none or it has not changed.
    pub server_assignor: Option<Str>,
    /// The partitions that the member owns; null if they have not changed.
    pub topic_partitions: Option<Vec<TopicPartitions>>,
}

impl Default for ConsumerGroupHeartbeatRequest {
    fn default() -> Self {
        Self {
            group_id: Str::new(),
            member_id: Str::new(),
            member_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            subscribed_topic_names: None,
            subscribed_topic_regex: None,
            server_assignor: None,
            topic_partitions: None,
        }
    }
}

impl ConsumerGroupHeartbeatRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.str()?;
        m.member_id = r.str()?;
        m.member_epoch = r.i32()?;
        m.instance_id = r.opt_str()?;
        m.rack_id = r.opt_str()?;
        m.rebalance_timeout_ms = r.i32()?;
        m.subscribed_topic_names = r.opt_array(1, |r| r.str())?;
        if version >= 1 {
            m.subscribed_topic_regex = r.opt_str()?;
        }
        m.server_assignor = r.opt_str()?;
        m.topic_partitions = r.opt_array(17, |r| TopicPartitions::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.group_id);
        w.str(&self.member_id);
        w.i32(self.member_epoch);
        w.opt_str(&self.instance_id);
        w.opt_str(&self.rack_id);
        w.i32(self.rebalance_timeout_ms);
        w.opt_array(&self.subscribed_topic_names, |w, x| w.str(x));
        if version >= 1 {
            w.opt_str(&self.subscribed_topic_regex);
        } else if self.subscribed_topic_regex.is_some() {
            w.not_in_version("ConsumerGroupHeartbeatRequest.subscribed_topic_regex", version);
        }
        w.opt_str(&self.server_assignor);
        w.opt_array(&self.topic_partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The partitions that the member owns; null if they have not changed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicPartitions {
    /// The topic's id.
    pub topic_id: TopicId,
    /// The partitions.
    pub partitions: Vec<i32>,
}

impl TopicPartitions {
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

impl Message for ConsumerGroupHeartbeatResponse {
    const API: ApiKey = ApiKey::ConsumerGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ConsumerGroupHeartbeatResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ConsumerGroupHeartbeatRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConsumerGroupHeartbeatResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The member's id.
    pub member_id: Option<Str>,
    /// The member's epoch.
    pub member_epoch: i32,
    /// The time in ms after which the member sends its next heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The partitions that the member may own; null if they have not changed.
    pub assignment: Option<Assignment>,
}

impl ConsumerGroupHeartbeatResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.member_id = r.opt_str()?;
        m.member_epoch = r.i32()?;
        m.heartbeat_interval_ms = r.i32()?;
        m.assignment = if r.present()? { Some(Assignment::read_fields(r, version)?) } else { None };
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.opt_str(&self.member_id);
        w.i32(self.member_epoch);
        w.i32(self.heartbeat_interval_ms);
        w.present(self.assignment.is_some());
        if let Some(x) = &self.assignment {
            x.write_fields(w, version);
        }
        w.tags(0);
    }
}

/// The partitions that the member may own; null if they have not changed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Assignment {
    /// One entry per topic.
    pub topic_partitions: Vec<TopicPartitions>,
}

impl Assignment {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_partitions = r.array(17, |r| TopicPartitions::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.topic_partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}
