//! RecoverPartition (API 30002), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/recover_partition.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for RecoverPartitionRequest {
    const API: ApiKey = ApiKey::RecoverPartition;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for RecoverPartitionRequest {
    type Response = RecoverPartitionResponse;
}

/// Only Ailurus has this request. A partition that has lost its majority continues with one
/// replica.
#[derive(Debug, Clone, PartialEq)]
pub struct RecoverPartitionRequest {
    /// The topic's name.
    pub topic: Str,
    /// The partition's number.
    pub partition_index: i32,
    /// The survivor of the plan that the operator has accepted; -1 only returns the plan.
    pub survivor_id: i32,
    /// The log end offset of that plan.
    pub log_end_offset: i64,
}

impl Default for RecoverPartitionRequest {
    fn default() -> Self {
        Self { topic: Str::new(), partition_index: 0, survivor_id: -1, log_end_offset: -1 }
    }
}

impl RecoverPartitionRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.survivor_id = r.i32()?;
        m.log_end_offset = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.i32(self.survivor_id);
        w.i64(self.log_end_offset);
        w.tags(0);
    }
}

impl Message for RecoverPartitionResponse {
    const API: ApiKey = ApiKey::RecoverPartition;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for RecoverPartitionResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`RecoverPartitionRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct RecoverPartitionResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The broker with the most complete replica that answers.
    pub survivor_id: i32,
    /// The end of this replica. Records from this offset on are lost.
    pub log_end_offset: i64,
    /// The brokers whose replicas are replaced by copies of this one.
    pub discarded_ids: Vec<i32>,
}

impl Default for RecoverPartitionResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            survivor_id: 0,
            log_end_offset: 0,
            discarded_ids: Vec::new(),
        }
    }
}

impl RecoverPartitionResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.survivor_id = r.i32()?;
        m.log_end_offset = r.i64()?;
        m.discarded_ids = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i32(self.survivor_id);
        w.i64(self.log_end_offset);
        w.array(&self.discarded_ids, |w, x| w.i32(*x));
        w.tags(0);
    }
}
