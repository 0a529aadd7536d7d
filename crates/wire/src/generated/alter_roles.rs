//! AlterRoles (API 30011), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/alter_roles.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for AlterRolesRequest {
    const API: ApiKey = ApiKey::AlterRoles;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for AlterRolesRequest {
    type Response = AlterRolesResponse;
}

/// Only Ailurus has this request. It adds members to a role and removes members from it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterRolesRequest {
    /// The name of the role, without `Role:`.
    pub role: Str,
    /// The principals that leave the role.
    pub removed: Vec<Str>,
    /// The principals that join the role afterwards.
    pub added: Vec<Str>,
}

impl AlterRolesRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.role = r.str()?;
        m.removed = r.array(1, |r| r.str())?;
        m.added = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.role);
        w.array(&self.removed, |w, x| w.str(x));
        w.array(&self.added, |w, x| w.str(x));
        w.tags(0);
    }
}

impl Message for AlterRolesResponse {
    const API: ApiKey = ApiKey::AlterRoles;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for AlterRolesResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`AlterRolesRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterRolesResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
}

impl Default for AlterRolesResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()) }
    }
}

impl AlterRolesResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.tags(0);
    }
}
