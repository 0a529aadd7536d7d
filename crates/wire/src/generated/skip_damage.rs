//! SkipDamage (API 30000), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/skip_damage.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for SkipDamageRequest {
    const API: ApiKey = ApiKey::SkipDamage;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for SkipDamageRequest {
    type Response = SkipDamageResponse;
}

/// Only Ailurus has this request. It lists the damaged records of a partition, and removes
/// them.
#[derive(Debug, Clone, PartialEq)]
pub struct SkipDamageRequest {
    /// The topic's name.
    pub topic: Str,
    /// The partition's number.
    pub partition_index: i32,
    /// An offset whose segment is also searched for damage; -1 to return only damage that readers
    /// have found.
    pub offset: i64,
    /// Whether only to list the damage, without removing it.
    pub validate_only: bool,
}

impl Default for SkipDamageRequest {
    fn default() -> Self {
        Self { topic: Str::new(), partition_index: 0, offset: -1, validate_only: false }
    }
}

impl SkipDamageRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.offset = r.i64()?;
        m.validate_only = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.i64(self.offset);
        w.bool(self.validate_only);
        w.tags(0);
    }
}

impl Message for SkipDamageResponse {
    const API: ApiKey = ApiKey::SkipDamage;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for SkipDamageResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`SkipDamageRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct SkipDamageResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The damage that was removed, or that would be removed.
    pub damages: Vec<Damage>,
}

impl Default for SkipDamageResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()), damages: Vec::new() }
    }
}

impl SkipDamageResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.damages = r.array(17, |r| Damage::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.damages, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The damage that was removed, or that would be removed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Damage {
    /// The first offset that cannot be read.
    pub first_offset: i64,
    /// The next offset that can be read.
    pub end_offset: i64,
    /// The file, the position in it, and the expected content.
    pub reason: Str,
}

impl Damage {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.first_offset = r.i64()?;
        m.end_offset = r.i64()?;
        m.reason = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i64(self.first_offset);
        w.i64(self.end_offset);
        w.str(&self.reason);
        w.tags(0);
    }
}
