//! DescribeGroups (API 15), versions 0 to 6.
//!
//! Written by `cargo xtask codegen` from `messages/describe_groups.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeGroupsRequest {
    const API: ApiKey = ApiKey::DescribeGroups;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeGroupsRequest {
    type Response = DescribeGroupsResponse;
}

/// Describes classic groups.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeGroupsRequest {
    /// The ids of the groups.
    pub groups: Vec<Str>,
    /// Whether to return the operations that the client may perform on each group. (Only from
    /// version 3 on.)
    pub include_authorized_operations: bool,
}

impl DescribeGroupsRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.groups = r.array(1, |r| r.str())?;
        if version >= 3 {
            m.include_authorized_operations = r.bool()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.groups, |w, x| w.str(x));
        if version >= 3 {
            w.bool(self.include_authorized_operations);
        } else if self.include_authorized_operations {
            w.not_in_version("DescribeGroupsRequest.include_authorized_operations", version);
        }
        w.tags(0);
    }
}

impl Message for DescribeGroupsResponse {
    const API: ApiKey = ApiKey::DescribeGroups;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeGroupsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeGroupsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeGroupsResponse {
    /// The time in ms for which a quota delayed the request. (Only from version 1 on; ignored in
    /// others.)
    pub throttle_time_ms: i32,
    /// One entry per group.
    pub groups: Vec<DescribedGroup>,
}

impl DescribeGroupsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        if version >= 1 {
            m.throttle_time_ms = r.i32()?;
        }
        m.groups = r.array(7, |r| DescribedGroup::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        if version >= 1 {
            w.i32(self.throttle_time_ms);
        }
        w.array(&self.groups, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per group.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedGroup {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error. (Only from version 6 on.)
    pub error_message: Option<Str>,
    /// The group's id.
    pub group_id: Str,
    /// `Empty`, `PreparingRebalance`, `CompletingRebalance`, `Stable` or `Dead`.
    pub group_state: Str,
    /// The type of the group, such as `consumer` or `connect`.
    pub protocol_type: Str,
    /// The assignment protocol that the group chose.
    pub protocol_data: Str,
    /// One entry per member.
    pub members: Vec<DescribedGroupMember>,
    /// The allowed operations, one bit per ACL operation; `i32::MIN` if not requested. (Only from
    /// version 3 on.)
    pub authorized_operations: i32,
}

impl Default for DescribedGroup {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::None,
            error_message: None,
            group_id: Str::new(),
            group_state: Str::new(),
            protocol_type: Str::new(),
            protocol_data: Str::new(),
            members: Vec::new(),
            authorized_operations: i32::MIN,
        }
    }
}

impl DescribedGroup {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        if version >= 6 {
            m.error_message = r.opt_str()?;
        }
        m.group_id = r.str()?;
        m.group_state = r.str()?;
        m.protocol_type = r.str()?;
        m.protocol_data = r.str()?;
        m.members = r.array(5, |r| DescribedGroupMember::read_fields(r, version))?;
        if version >= 3 {
            m.authorized_operations = r.i32()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        if version >= 6 {
            w.opt_str(&self.error_message);
        } else if self.error_message.is_some() {
            w.not_in_version("DescribedGroup.error_message", version);
        }
        w.str(&self.group_id);
        w.str(&self.group_state);
        w.str(&self.protocol_type);
        w.str(&self.protocol_data);
        w.array(&self.members, |w, x| x.write_fields(w, version));
        if version >= 3 {
            w.i32(self.authorized_operations);
        } else if self.authorized_operations != i32::MIN {
            w.not_in_version("DescribedGroup.authorized_operations", version);
        }
        w.tags(0);
    }
}

/// One entry per member.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedGroupMember {
    /// The member's id, given by the coordinator; empty on the first join.
    pub member_id: Str,
    /// The id of a static member (KIP-345), or null. (Only from version 4 on; ignored in others.)
    pub group_instance_id: Option<Str>,
    /// The client id.
    pub client_id: Str,
    /// The address of the client.
    pub client_host: Str,
    /// The member's metadata, in the format of its protocol.
    pub member_metadata: Bytes,
    /// The member's assignment from the leader, in the format of its protocol.
    pub member_assignment: Bytes,
}

impl DescribedGroupMember {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.member_id = r.str()?;
        if version >= 4 {
            m.group_instance_id = r.opt_str()?;
        }
        m.client_id = r.str()?;
        m.client_host = r.str()?;
        m.member_metadata = r.bytes()?;
        m.member_assignment = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.member_id);
        if version >= 4 {
            w.opt_str(&self.group_instance_id);
        }
        w.str(&self.client_id);
        w.str(&self.client_host);
        w.bytes(&self.member_metadata);
        w.bytes(&self.member_assignment);
        w.tags(0);
    }
}
