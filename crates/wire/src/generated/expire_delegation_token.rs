//! ExpireDelegationToken (API 40), versions 1 to 2.
//!
//! Written by `cargo xtask codegen` from `messages/expire_delegation_token.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, WireError, Writer};

impl Message for ExpireDelegationTokenRequest {
    const API: ApiKey = ApiKey::ExpireDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ExpireDelegationTokenRequest {
    type Response = ExpireDelegationTokenResponse;
}

/// Ends a delegation token, at once or after a period.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExpireDelegationTokenRequest {
    /// The token's secret. In base64, it is the password in SCRAM.
    pub hmac: Bytes,
    /// The time in ms for which the token stays valid; negative to end it at once.
    pub expiry_time_period_ms: i64,
}

impl ExpireDelegationTokenRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.hmac = r.bytes()?;
        m.expiry_time_period_ms = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.bytes(&self.hmac);
        w.i64(self.expiry_time_period_ms);
        w.tags(0);
    }
}

impl Message for ExpireDelegationTokenResponse {
    const API: ApiKey = ApiKey::ExpireDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ExpireDelegationTokenResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ExpireDelegationTokenRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExpireDelegationTokenResponse {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// When the token expires unless it is renewed, in ms since 1970.
    pub expiry_timestamp_ms: i64,
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
}

impl ExpireDelegationTokenResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.expiry_timestamp_ms = r.i64()?;
        m.throttle_time_ms = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.error_code(self.error_code);
        w.i64(self.expiry_timestamp_ms);
        w.i32(self.throttle_time_ms);
        w.tags(0);
    }
}
