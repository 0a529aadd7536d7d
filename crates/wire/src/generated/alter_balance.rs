//! AlterBalance (API 30004), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/alter_balance.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for AlterBalanceRequest {
    const API: ApiKey = ApiKey::AlterBalance;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for AlterBalanceRequest {
    type Response = AlterBalanceResponse;
}

/// Only Ailurus has this request. It carries the commands of an operator to the planner.
#[derive(Debug, Clone, PartialEq)]
pub struct AlterBalanceRequest {
    /// `balance`, `drain`, `decommission`, `resume`, `shards` or `release`.
    pub action: Str,
    /// The broker, even with `shard.direct`.
    pub broker_id: i32,
    /// For `shards`: the number of active shards, or 0 to follow the setting `shards`.
    pub shards: i32,
    /// For `release`: the topic.
    pub topic: Str,
    /// For `release`: the partitions.
    pub partition_indexes: Vec<i32>,
}

impl Default for AlterBalanceRequest {
    fn default() -> Self {
        Self { action: Str::new(), broker_id: -1, shards: 0, topic: Str::new(), partition_indexes: Vec::new() }
    }
}

impl AlterBalanceRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.action = r.str()?;
        m.broker_id = r.i32()?;
        m.shards = r.i32()?;
        m.topic = r.str()?;
        m.partition_indexes = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.action);
        w.i32(self.broker_id);
        w.i32(self.shards);
        w.str(&self.topic);
        w.array(&self.partition_indexes, |w, x| w.i32(*x));
        w.tags(0);
    }
}

impl Message for AlterBalanceResponse {
    const API: ApiKey = ApiKey::AlterBalance;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for AlterBalanceResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`AlterBalanceRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterBalanceResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
}

impl Default for AlterBalanceResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()) }
    }
}

impl AlterBalanceResponse {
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
