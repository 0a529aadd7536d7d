//! DescribeRoles (API 30010), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_roles.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeRolesRequest {
    const API: ApiKey = ApiKey::DescribeRoles;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeRolesRequest {
    type Response = DescribeRolesResponse;
}

/// Only Ailurus has this request. It lists roles with their members.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeRolesRequest {
    /// The name of a role; null means all roles.
    pub role: Option<Str>,
}

impl DescribeRolesRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.role = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.role);
        w.tags(0);
    }
}

impl Message for DescribeRolesResponse {
    const API: ApiKey = ApiKey::DescribeRoles;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeRolesResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeRolesRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeRolesResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The roles that have members, ordered by name.
    pub roles: Vec<DescribedRole>,
}

impl Default for DescribeRolesResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()), roles: Vec::new() }
    }
}

impl DescribeRolesResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.roles = r.array(2, |r| DescribedRole::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.roles, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The roles that have members, ordered by name.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedRole {
    /// The name of the role, without `Role:`.
    pub name: Str,
    /// The principals.
    pub members: Vec<Str>,
}

impl DescribedRole {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.members = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.array(&self.members, |w, x| w.str(x));
        w.tags(0);
    }
}
