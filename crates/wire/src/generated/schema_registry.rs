//! SchemaRegistry (API 30015), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/schema_registry.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for SchemaRegistryRequest {
    const API: ApiKey = ApiKey::SchemaRegistry;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for SchemaRegistryRequest {
    type Response = SchemaRegistryResponse;
}

/// Only Ailurus has this request. It carries a request of the schema registry's REST API.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SchemaRegistryRequest {
    /// The HTTP method.
    pub method: Str,
    /// The path and the query, with percent-encoding.
    pub target: Str,
    /// The JSON body.
    pub body: Bytes,
}

impl SchemaRegistryRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.method = r.str()?;
        m.target = r.str()?;
        m.body = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.method);
        w.str(&self.target);
        w.bytes(&self.body);
        w.tags(0);
    }
}

impl Message for SchemaRegistryResponse {
    const API: ApiKey = ApiKey::SchemaRegistry;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for SchemaRegistryResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`SchemaRegistryRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct SchemaRegistryResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// Not set if the registry has answered, whatever the status is.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// With NOT_COORDINATOR, the node that answers these requests.
    pub leader_id: i32,
    /// The HTTP status.
    pub status: i16,
    /// The JSON body, or the text of a schema.
    pub body: Bytes,
}

impl Default for SchemaRegistryResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            leader_id: -1,
            status: 0,
            body: Bytes::new(),
        }
    }
}

impl SchemaRegistryResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.leader_id = r.i32()?;
        m.status = r.i16()?;
        m.body = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i32(self.leader_id);
        w.i16(self.status);
        w.bytes(&self.body);
        w.tags(0);
    }
}
