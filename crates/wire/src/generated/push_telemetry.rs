//! PushTelemetry (API 72), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/push_telemetry.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, WireError, Writer};

impl Message for PushTelemetryRequest {
    const API: ApiKey = ApiKey::PushTelemetry;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for PushTelemetryRequest {
    type Response = PushTelemetryResponse;
}

/// Sends the metrics of a client (KIP-714).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PushTelemetryRequest {
    /// The id from GetTelemetrySubscriptions.
    pub client_instance_id: u128,
    /// The id from GetTelemetrySubscriptions.
    pub subscription_id: i32,
    /// Whether the client is closing.
    pub terminating: bool,
    /// The codec of `metrics`.
    pub compression_type: i8,
    /// A `MetricsData` message of OpenTelemetry.
    pub metrics: Bytes,
}

impl PushTelemetryRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.client_instance_id = r.uuid()?;
        m.subscription_id = r.i32()?;
        m.terminating = r.bool()?;
        m.compression_type = r.i8()?;
        m.metrics = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.uuid(self.client_instance_id);
        w.i32(self.subscription_id);
        w.bool(self.terminating);
        w.i8(self.compression_type);
        w.bytes(&self.metrics);
        w.tags(0);
    }
}

impl Message for PushTelemetryResponse {
    const API: ApiKey = ApiKey::PushTelemetry;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for PushTelemetryResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`PushTelemetryRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PushTelemetryResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
}

impl PushTelemetryResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.tags(0);
    }
}
