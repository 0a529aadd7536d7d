//! DescribeThrottling (API 30008), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_throttling.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeThrottlingRequest {
    const API: ApiKey = ApiKey::DescribeThrottling;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeThrottlingRequest {
    type Response = DescribeThrottlingResponse;
}

/// Only Ailurus has this request. It lists the clients that one broker throttles.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeThrottlingRequest {}

impl DescribeThrottlingRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let m = Self::default();
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.tags(0);
    }
}

impl Message for DescribeThrottlingResponse {
    const API: ApiKey = ApiKey::DescribeThrottling;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeThrottlingResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeThrottlingRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeThrottlingResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The id of the broker, even with `shard.direct`.
    pub broker_id: i32,
    /// The clients that wait, or that have waited within the last 30 seconds.
    pub clients: Vec<ThrottledClient>,
}

impl DescribeThrottlingResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.broker_id = r.i32()?;
        m.clients = r.array(44, |r| ThrottledClient::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.i32(self.broker_id);
        w.array(&self.clients, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The clients that wait, or that have waited within the last 30 seconds.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ThrottledClient {
    /// The clients that share the budget, such as `user=alice`. Empty for all clients.
    pub client: Str,
    /// The key of the quota, or the name of the setting.
    pub quota: Str,
    /// The entity that has the quota, or `broker`, or `listener NAME`.
    pub rule: Str,
    /// The value of the quota or setting.
    pub limit: f64,
    /// Whether only the first requests of connections wait.
    pub is_for_new_connections: bool,
    /// The begin of the first wait, in ms since 1970.
    pub since_ms: i64,
    /// The time until the latest wait ends, or 0.
    pub remaining_ms: i64,
    /// The number of waits since then.
    pub count: i64,
    /// The sum of their lengths.
    pub waited_ms: i64,
}

impl ThrottledClient {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.client = r.str()?;
        m.quota = r.str()?;
        m.rule = r.str()?;
        m.limit = r.f64()?;
        m.is_for_new_connections = r.bool()?;
        m.since_ms = r.i64()?;
        m.remaining_ms = r.i64()?;
        m.count = r.i64()?;
        m.waited_ms = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.client);
        w.str(&self.quota);
        w.str(&self.rule);
        w.f64(self.limit);
        w.bool(self.is_for_new_connections);
        w.i64(self.since_ms);
        w.i64(self.remaining_ms);
        w.i64(self.count);
        w.i64(self.waited_ms);
        w.tags(0);
    }
}
