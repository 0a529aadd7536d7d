//! AlterTable (API 30023), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/alter_table.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for AlterTableRequest {
    const API: ApiKey = ApiKey::AlterTable;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for AlterTableRequest {
    type Response = AlterTableResponse;
}

/// Only Ailurus has this request. It converts the rejected records of a topic's Iceberg table
/// again, or changes the table's entry in the catalog.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterTableRequest {
    /// `retry`, `drop` or `register`.
    pub action: Str,
    /// The name of the topic, which must exist only for `retry`.
    pub topic: Str,
    /// For `register`, the URL of the table's folder or of its metadata file.
    pub location: Str,
    /// Whether `register` concerns the table with the rejected records.
    pub is_for_rejected: bool,
    /// Whether the broker only checks the request.
    pub validate_only: bool,
}

impl AlterTableRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.action = r.str()?;
        m.topic = r.str()?;
        m.location = r.str()?;
        m.is_for_rejected = r.bool()?;
        m.validate_only = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.action);
        w.str(&self.topic);
        w.str(&self.location);
        w.bool(self.is_for_rejected);
        w.bool(self.validate_only);
        w.tags(0);
    }
}

impl Message for AlterTableResponse {
    const API: ApiKey = ApiKey::AlterTable;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for AlterTableResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`AlterTableRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterTableResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The URLs of the folders of the dropped or registered tables.
    pub folders: Vec<Str>,
}

impl Default for AlterTableResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()), folders: Vec::new() }
    }
}

impl AlterTableResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.folders = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.folders, |w, x| w.str(x));
        w.tags(0);
    }
}
