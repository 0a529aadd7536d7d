//! DescribeSlowRequests (API 30020), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_slow_requests.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeSlowRequestsRequest {
    const API: ApiKey = ApiKey::DescribeSlowRequests;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeSlowRequestsRequest {
    type Response = DescribeSlowRequestsResponse;
}

/// Only Ailurus has this request. It lists the slow or the sampled requests of one broker.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeSlowRequestsRequest {
    /// Whether the sampled requests are listed instead of the slow ones.
    pub is_sampled: bool,
    /// If set, only the requests that name this topic are listed.
    pub topic: Option<Str>,
    /// If not negative, requests that ended earlier than this are left out.
    pub max_age_ms: i64,
    /// The greatest number of requests in the response. At most 1,000 are returned.
    pub max_count: i32,
}

impl Default for DescribeSlowRequestsRequest {
    fn default() -> Self {
        Self { is_sampled: false, topic: None, max_age_ms: -1, max_count: 100 }
    }
}

impl DescribeSlowRequestsRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.is_sampled = r.bool()?;
        m.topic = r.opt_str()?;
        m.max_age_ms = r.i64()?;
        m.max_count = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.bool(self.is_sampled);
        w.opt_str(&self.topic);
        w.i64(self.max_age_ms);
        w.i32(self.max_count);
        w.tags(0);
    }
}

impl Message for DescribeSlowRequestsResponse {
    const API: ApiKey = ApiKey::DescribeSlowRequests;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeSlowRequestsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeSlowRequestsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeSlowRequestsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The id of the broker, even with `shard.direct`.
    pub broker_id: i32,
    /// The value of `slow.request.enable`.
    pub is_enabled: bool,
    /// The value of `slow.request.threshold.ms`.
    pub threshold_ms: i32,
    /// The value of `slow.request.sample.interval`.
    pub sample_interval: i32,
    /// The numbers of slow requests since the broker started, the greatest first.
    pub causes: Vec<SlowCause>,
    /// The requests, beginning with the greatest `delay_us`.
    pub requests: Vec<TimedRequest>,
}

impl DescribeSlowRequestsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.broker_id = r.i32()?;
        m.is_enabled = r.bool()?;
        m.threshold_ms = r.i32()?;
        m.sample_interval = r.i32()?;
        m.causes = r.array(9, |r| SlowCause::read_fields(r, version))?;
        m.requests = r.array(89, |r| TimedRequest::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.i32(self.broker_id);
        w.bool(self.is_enabled);
        w.i32(self.threshold_ms);
        w.i32(self.sample_interval);
        w.array(&self.causes, |w, x| x.write_fields(w, version));
        w.array(&self.requests, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The numbers of slow requests since the broker started, the greatest first.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SlowCause {
    /// The cause of the requests.
    pub stage: Str,
    /// The number of requests.
    pub count: i64,
}

impl SlowCause {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.stage = r.str()?;
        m.count = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.stage);
        w.i64(self.count);
        w.tags(0);
    }
}

/// The requests, beginning with the greatest `delay_us`.
#[derive(Debug, Clone, PartialEq)]
pub struct TimedRequest {
    /// The shard of the connection.
    pub shard: i32,
    /// The number of the request among those that the shard has recorded, from 1 on.
    pub sequence: i64,
    /// The name of the API, such as `Produce`.
    pub api: Str,
    /// The version of the request.
    pub api_version: i16,
    /// The number that the client gave the request.
    pub correlation_id: i32,
    /// The start of the request, in microseconds since 1970.
    pub start_us: i64,
    /// The time until the response was sent. The stages divide this time.
    pub duration_us: i64,
    /// The time for which a quota makes the client wait after the response.
    pub throttle_us: i64,
    /// The duration without requested waits, plus `throttle_us`.
    pub delay_us: i64,
    /// The stage with the greatest part of the delay. `throttle_us` counts for `quota`.
    pub cause: Str,
    /// The follower if the cause is `follower` and it is known, or -1.
    pub cause_broker_id: i32,
    /// Whether the delay has reached the threshold.
    pub is_slow: bool,
    /// Whether the request was chosen as a sample.
    pub is_sampled: bool,
    /// Whether the connection ended before the response was sent.
    pub is_abandoned: bool,
    /// The size of the request.
    pub request_bytes: i64,
    /// The size of the response.
    pub response_bytes: i64,
    /// The first 96 bytes of the client id. Null without the right to see it.
    pub client_id: Option<Str>,
    /// The user, such as `User:alice`. Null without the right to see it.
    pub principal: Option<Str>,
    /// The client's address. Null without the right to see it.
    pub client_address: Option<Str>,
    /// The topic that took longest. Null if there is none, or without the right.
    pub topic: Option<Str>,
    /// The partition of `topic` that took longest, or -1.
    pub partition_index: i32,
    /// The number of partitions that the request has written or read.
    pub partition_count: i32,
    /// The followers that had not confirmed the batch when it was acknowledged.
    pub lagging_ids: Vec<i32>,
    /// The stages in their order, without gaps. A name may occur more than once.
    pub stages: Vec<RequestStage>,
}

impl Default for TimedRequest {
    fn default() -> Self {
        Self {
            shard: 0,
            sequence: 0,
            api: Str::new(),
            api_version: 0,
            correlation_id: 0,
            start_us: 0,
            duration_us: 0,
            throttle_us: 0,
            delay_us: 0,
            cause: Str::new(),
            cause_broker_id: -1,
            is_slow: false,
            is_sampled: false,
            is_abandoned: false,
            request_bytes: 0,
            response_bytes: 0,
            client_id: None,
            principal: None,
            client_address: None,
            topic: None,
            partition_index: -1,
            partition_count: 0,
            lagging_ids: Vec::new(),
            stages: Vec::new(),
        }
    }
}

impl TimedRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.shard = r.i32()?;
        m.sequence = r.i64()?;
        m.api = r.str()?;
        m.api_version = r.i16()?;
        m.correlation_id = r.i32()?;
        m.start_us = r.i64()?;
        m.duration_us = r.i64()?;
        m.throttle_us = r.i64()?;
        m.delay_us = r.i64()?;
        m.cause = r.str()?;
        m.cause_broker_id = r.i32()?;
        m.is_slow = r.bool()?;
        m.is_sampled = r.bool()?;
        m.is_abandoned = r.bool()?;
        m.request_bytes = r.i64()?;
        m.response_bytes = r.i64()?;
        m.client_id = r.opt_str()?;
        m.principal = r.opt_str()?;
        m.client_address = r.opt_str()?;
        m.topic = r.opt_str()?;
        m.partition_index = r.i32()?;
        m.partition_count = r.i32()?;
        m.lagging_ids = r.array(4, |r| r.i32())?;
        m.stages = r.array(21, |r| RequestStage::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.shard);
        w.i64(self.sequence);
        w.str(&self.api);
        w.i16(self.api_version);
        w.i32(self.correlation_id);
        w.i64(self.start_us);
        w.i64(self.duration_us);
        w.i64(self.throttle_us);
        w.i64(self.delay_us);
        w.str(&self.cause);
        w.i32(self.cause_broker_id);
        w.bool(self.is_slow);
        w.bool(self.is_sampled);
        w.bool(self.is_abandoned);
        w.i64(self.request_bytes);
        w.i64(self.response_bytes);
        w.opt_str(&self.client_id);
        w.opt_str(&self.principal);
        w.opt_str(&self.client_address);
        w.opt_str(&self.topic);
        w.i32(self.partition_index);
        w.i32(self.partition_count);
        w.array(&self.lagging_ids, |w, x| w.i32(*x));
        w.array(&self.stages, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The stages in their order, without gaps. A name may occur more than once.
#[derive(Debug, Clone, PartialEq)]
pub struct RequestStage {
    /// The name of the stage, such as `flush`.
    pub name: Str,
    /// The follower in the stage `follower` if it is known, or -1.
    pub broker_id: i32,
    /// The start of the stage, counted from the start of the request.
    pub offset_us: i64,
    /// The length of the stage.
    pub duration_us: i64,
}

impl Default for RequestStage {
    fn default() -> Self {
        Self { name: Str::new(), broker_id: -1, offset_us: 0, duration_us: 0 }
    }
}

impl RequestStage {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.broker_id = r.i32()?;
        m.offset_us = r.i64()?;
        m.duration_us = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i32(self.broker_id);
        w.i64(self.offset_us);
        w.i64(self.duration_us);
        w.tags(0);
    }
}
