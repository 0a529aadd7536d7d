//! GetTelemetrySubscriptions (API 71), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/get_telemetry_subscriptions.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for GetTelemetrySubscriptionsRequest {
    const API: ApiKey = ApiKey::GetTelemetrySubscriptions;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for GetTelemetrySubscriptionsRequest {
    type Response = GetTelemetrySubscriptionsResponse;
}

/// Asks which metrics the client should send, and how often (KIP-714).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct GetTelemetrySubscriptionsRequest {
    /// The client's id, or zero if it has none yet.
    pub client_instance_id: u128,
}

impl GetTelemetrySubscriptionsRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.client_instance_id = r.uuid()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.uuid(self.client_instance_id);
        w.tags(0);
    }
}

impl Message for GetTelemetrySubscriptionsResponse {
    const API: ApiKey = ApiKey::GetTelemetrySubscriptions;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for GetTelemetrySubscriptionsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`GetTelemetrySubscriptionsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct GetTelemetrySubscriptionsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The id that the client uses from now on.
    pub client_instance_id: u128,
    /// Identifies the requested metrics and the interval.
    pub subscription_id: i32,
    /// The codecs that the broker accepts, the preferred one first.
    pub accepted_compression_types: Vec<i8>,
    /// The interval at which the client sends its metrics, or asks again.
    pub push_interval_ms: i32,
    /// The maximum size of the metrics in one request.
    pub telemetry_max_bytes: i32,
    /// Whether sums are sent as differences from the last request.
    pub delta_temporality: bool,
    /// Prefixes of the names of the requested metrics; `*` means all.
    pub requested_metrics: Vec<Str>,
}

impl GetTelemetrySubscriptionsResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.client_instance_id = r.uuid()?;
        m.subscription_id = r.i32()?;
        m.accepted_compression_types = r.array(1, |r| r.i8())?;
        m.push_interval_ms = r.i32()?;
        m.telemetry_max_bytes = r.i32()?;
        m.delta_temporality = r.bool()?;
        m.requested_metrics = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.uuid(self.client_instance_id);
        w.i32(self.subscription_id);
        w.array(&self.accepted_compression_types, |w, x| w.i8(*x));
        w.i32(self.push_interval_ms);
        w.i32(self.telemetry_max_bytes);
        w.bool(self.delta_temporality);
        w.array(&self.requested_metrics, |w, x| w.str(x));
        w.tags(0);
    }
}
