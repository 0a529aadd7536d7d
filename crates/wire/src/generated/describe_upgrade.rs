//! DescribeUpgrade (API 30009), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_upgrade.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeUpgradeRequest {
    const API: ApiKey = ApiKey::DescribeUpgrade;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeUpgradeRequest {
    type Response = DescribeUpgradeResponse;
}

/// Only Ailurus has this request. It describes the format level of the cluster, and the
/// releases of its brokers.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeUpgradeRequest {}

impl DescribeUpgradeRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let m = Self::default();
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.tags(0);
    }
}

impl Message for DescribeUpgradeResponse {
    const API: ApiKey = ApiKey::DescribeUpgrade;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeUpgradeResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeUpgradeRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeUpgradeResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The format level of the cluster.
    pub level: i16,
    /// The highest level that any broker supports.
    pub newest_level: i16,
    /// What the newest level allows beyond the current one.
    pub gains: Vec<Str>,
    /// What prevents the newest level.
    pub obstacles: Vec<Str>,
    /// All brokers, including those that are down.
    pub brokers: Vec<BrokerRelease>,
}

impl DescribeUpgradeResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.level = r.i16()?;
        m.newest_level = r.i16()?;
        m.gains = r.array(1, |r| r.str())?;
        m.obstacles = r.array(1, |r| r.str())?;
        m.brokers = r.array(10, |r| BrokerRelease::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.i16(self.level);
        w.i16(self.newest_level);
        w.array(&self.gains, |w, x| w.str(x));
        w.array(&self.obstacles, |w, x| w.str(x));
        w.array(&self.brokers, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// All brokers, including those that are down.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerRelease {
    /// The id of the broker, even with `shard.direct`.
    pub broker_id: i32,
    /// The version and commit with which it last started; null if it has announced none.
    pub release: Option<Str>,
    /// The lowest format level that it supports.
    pub min_level: i16,
    /// The highest format level that it supports.
    pub max_level: i16,
    /// Whether it answers the broker that describes it.
    pub is_running: bool,
}

impl Default for BrokerRelease {
    fn default() -> Self {
        Self { broker_id: 0, release: Some(Str::new()), min_level: 0, max_level: 0, is_running: false }
    }
}

impl BrokerRelease {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.broker_id = r.i32()?;
        m.release = r.opt_str()?;
        m.min_level = r.i16()?;
        m.max_level = r.i16()?;
        m.is_running = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.broker_id);
        w.opt_str(&self.release);
        w.i16(self.min_level);
        w.i16(self.max_level);
        w.bool(self.is_running);
        w.tags(0);
    }
}
