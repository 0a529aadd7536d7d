//! ConsumerGroupDescribe (API 69), versions 0 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/consumer_group_describe.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, TopicId, WireError, Writer};

impl Message for ConsumerGroupDescribeRequest {
    const API: ApiKey = ApiKey::ConsumerGroupDescribe;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ConsumerGroupDescribeRequest {
    type Response = ConsumerGroupDescribeResponse;
}

/// Describes consumer groups (KIP-848).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConsumerGroupDescribeRequest {
    /// The ids of the groups.
    pub group_ids: Vec<Str>,
    /// Whether to return the operations that the client may perform on each group.
    pub include_authorized_operations: bool,
}

impl ConsumerGroupDescribeRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_ids = r.array(1, |r| r.str())?;
        m.include_authorized_operations = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.array(&self.group_ids, |w, x| w.str(x));
        w.bool(self.include_authorized_operations);
        w.tags(0);
    }
}

impl Message for ConsumerGroupDescribeResponse {
    const API: ApiKey = ApiKey::ConsumerGroupDescribe;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ConsumerGroupDescribeResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ConsumerGroupDescribeRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConsumerGroupDescribeResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// One entry per group.
    pub groups: Vec<DescribedGroup>,
}

impl ConsumerGroupDescribeResponse {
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
    /// `Empty`, `Assigning`, `Reconciling`, `Stable` or `Dead`.
    pub group_state: Str,
    /// The group's epoch.
    pub group_epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The assignor that the group uses.
    pub assignor_name: Str,
    /// One entry per member.
    pub members: Vec<Member>,
    /// The allowed operations, one bit per ACL operation; `i32::MIN` if not requested.
    pub authorized_operations: i32,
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
            assignor_name: Str::new(),
            members: Vec::new(),
            authorized_operations: i32::MIN,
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
        m.assignor_name = r.str()?;
        m.members = r.array(13, |r| Member::read_fields(r, version))?;
        m.authorized_operations = r.i32()?;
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
        w.str(&self.assignor_name);
        w.array(&self.members, |w, x| x.write_fields(w, version));
        w.i32(self.authorized_operations);
        w.tags(0);
    }
}

/// One entry per member.
#[derive(Debug, Clone, PartialEq)]
pub struct Member {
    /// The member's id.
    pub member_id: Str,
    /// The id of a static member, or null.
    pub instance_id: Option<Str>,
    /// The member's rack, or null.
    pub rack_id: Option<Str>,
    /// The member's epoch.
    pub member_epoch: i32,
    /// The client id.
    pub client_id: Str,
    /// The address of the client.
    pub client_host: Str,
    /// The subscribed topics.
    pub subscribed_topic_names: Vec<Str>,
    /// The subscribed regular expression, or null.
    pub subscribed_topic_regex: Option<Str>,
    /// The partitions that the member owns.
    pub assignment: Assignment,
    /// The partitions that the member will own.
    pub target_assignment: Assignment,
    /// -1 = unknown, 0 = classic protocol, 1 = consumer protocol. (Only from version 1 on; ignored
    /// in others.)
    pub member_type: i8,
}

impl Default for Member {
    fn default() -> Self {
        Self {
            member_id: Str::new(),
            instance_id: None,
            rack_id: None,
            member_epoch: 0,
            client_id: Str::new(),
            client_host: Str::new(),
            subscribed_topic_names: Vec::new(),
            subscribed_topic_regex: None,
            assignment: Assignment::default(),
            target_assignment: Assignment::default(),
            member_type: -1,
        }
    }
}

impl Member {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.member_id = r.str()?;
        m.instance_id = r.opt_str()?;
        m.rack_id = r.opt_str()?;
        m.member_epoch = r.i32()?;
        m.client_id = r.str()?;
        m.client_host = r.str()?;
        m.subscribed_topic_names = r.array(1, |r| r.str())?;
        m.subscribed_topic_regex = r.opt_str()?;
        m.assignment = Assignment::read_fields(r, version)?;
        m.target_assignment = Assignment::read_fields(r, version)?;
        if version >= 1 {
            m.member_type = r.i8()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.member_id);
        w.opt_str(&self.instance_id);
        w.opt_str(&self.rack_id);
        w.i32(self.member_epoch);
        w.str(&self.client_id);
        w.str(&self.client_host);
        w.array(&self.subscribed_topic_names, |w, x| w.str(x));
        w.opt_str(&self.subscribed_topic_regex);
        self.assignment.write_fields(w, version);
        self.target_assignment.write_fields(w, version);
        if version >= 1 {
            w.i8(self.member_type);
        }
        w.tags(0);
    }
}

/// The partitions that the member owns.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Assignment {
    /// One entry per topic.
    pub topic_partitions: Vec<TopicPartitions>,
}

impl Assignment {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_partitions = r.array(18, |r| TopicPartitions::read_fields(r, version))?;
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
    /// The topic's name.
    pub topic_name: Str,
    /// The partitions.
    pub partitions: Vec<i32>,
}

impl TopicPartitions {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic_id = r.topic_id()?;
        m.topic_name = r.str()?;
        m.partitions = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.topic_id(self.topic_id);
        w.str(&self.topic_name);
        w.array(&self.partitions, |w, x| w.i32(*x));
        w.tags(0);
    }
}
