//! ShareGroupHeartbeat (API 76), versions 1 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/share_group_heartbeat.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, TopicId, WireError, Writer};

impl Message for ShareGroupHeartbeatRequest {
    const API: ApiKey = ApiKey::ShareGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ShareGroupHeartbeatRequest {
    type Response = ShareGroupHeartbeatResponse;
}

/// Joins a share group, stays in it or leaves it, and returns the member's assignment
/// (KIP-932).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareGroupHeartbeatRequest {
    /// The group's id.
    pub group_id: Str,
    /// The id that the member has chosen for its lifetime.
    pub member_id: Str,
    /// The epoch that the member knows: 0 to join, -1 to leave.
    pub member_epoch: i32,
    /// The member's rack; null if it has none or has not changed.
    pub rack_id: Option<Str>,
    /// The member's topics; null if they have not changed.
    pub subscribed_topic_names: Option<Vec<Str>>,
}

impl ShareGroupHeartbeatRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.str()?;
        m.member_id = r.str()?;
        m.member_epoch = r.i32()?;
        m.rack_id = r.opt_str()?;
        m.subscribed_topic_names = r.opt_array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.group_id);
        w.str(&self.member_id);
        w.i32(self.member_epoch);
        w.opt_str(&self.rack_id);
        w.opt_array(&self.subscribed_topic_names, |w, x| w.str(x));
        w.tags(0);
    }
}

impl Message for ShareGroupHeartbeatResponse {
    const API: ApiKey = ApiKey::ShareGroupHeartbeat;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ShareGroupHeartbeatResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ShareGroupHeartbeatRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareGroupHeartbeatResponse {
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
    /// The time until the next heartbeat, in ms.
    pub heartbeat_interval_ms: i32,
    /// The member's partitions; null if they have not changed.
    pub assignment: Option<Assignment>,
}

impl ShareGroupHeartbeatResponse {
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

/// The member's partitions; null if they have not changed.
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

/// One entry per topic.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicPartitions {
    /// The topic's id.
    pub topic_id: TopicId,
    /// Partition numbers.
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
