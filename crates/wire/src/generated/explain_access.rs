//! ExplainAccess (API 30012), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/explain_access.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for ExplainAccessRequest {
    const API: ApiKey = ApiKey::ExplainAccess;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ExplainAccessRequest {
    type Response = ExplainAccessResponse;
}

/// Only Ailurus has this request. It tells whether a client has a right, and which rule
/// decides.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExplainAccessRequest {
    /// The principal to which the ACL applies, such as `User:alice`.
    pub principal: Str,
    /// The address from which the client connects.
    pub host: Str,
    /// Kafka's number of an ACL operation; 1 = any, 2 = all, 3 = read, 4 = write and so on.
    pub operation: i8,
    /// 2 = topic, 3 = group, 4 = cluster, 5 = transactional id, 6 = delegation token, 7 = user.
    pub resource_type: i8,
    /// The name of the resource, such as a topic's name or a broker's id.
    pub resource_name: Str,
}

impl ExplainAccessRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.principal = r.str()?;
        m.host = r.str()?;
        m.operation = r.i8()?;
        m.resource_type = r.i8()?;
        m.resource_name = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.principal);
        w.str(&self.host);
        w.i8(self.operation);
        w.i8(self.resource_type);
        w.str(&self.resource_name);
        w.tags(0);
    }
}

impl Message for ExplainAccessResponse {
    const API: ApiKey = ApiKey::ExplainAccess;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ExplainAccessResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ExplainAccessRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ExplainAccessResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// Whether the client has the right.
    pub is_allowed: bool,
    /// False if `authorizer.mode` is `observe`.
    pub is_enforced: bool,
    /// The rule that decides, as a text for users.
    pub reason: Str,
    /// The names of the principal's roles.
    pub roles: Vec<Str>,
}

impl Default for ExplainAccessResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            is_allowed: false,
            is_enforced: false,
            reason: Str::new(),
            roles: Vec::new(),
        }
    }
}

impl ExplainAccessResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.is_allowed = r.bool()?;
        m.is_enforced = r.bool()?;
        m.reason = r.str()?;
        m.roles = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.bool(self.is_allowed);
        w.bool(self.is_enforced);
        w.str(&self.reason);
        w.array(&self.roles, |w, x| w.str(x));
        w.tags(0);
    }
}
