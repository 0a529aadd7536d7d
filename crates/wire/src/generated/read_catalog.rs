//! ReadCatalog (API 30021), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/read_catalog.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for ReadCatalogRequest {
    const API: ApiKey = ApiKey::ReadCatalog;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ReadCatalogRequest {
    type Response = ReadCatalogResponse;
}

/// Only Ailurus has this request. It lists or loads the Iceberg tables of the built-in catalog.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReadCatalogRequest {
    /// The namespace; null to list the namespaces.
    pub namespace: Option<Str>,
    /// The table; null to list the tables of the namespace.
    pub table: Option<Str>,
    /// Whether the table is loaded. Otherwise the response only says whether it exists.
    pub with_metadata: bool,
}

impl ReadCatalogRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.namespace = r.opt_str()?;
        m.table = r.opt_str()?;
        m.with_metadata = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.namespace);
        w.opt_str(&self.table);
        w.bool(self.with_metadata);
        w.tags(0);
    }
}

impl Message for ReadCatalogResponse {
    const API: ApiKey = ApiKey::ReadCatalog;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ReadCatalogResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ReadCatalogRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ReadCatalogResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// RESOURCE_NOT_FOUND for an unknown namespace or table.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The namespaces, in order.
    pub namespaces: Vec<Str>,
    /// The tables that the client may describe, in order.
    pub tables: Vec<Str>,
    /// The URL of the loaded table's current metadata file.
    pub metadata_location: Str,
    /// The JSON document in that file.
    pub metadata: Bytes,
}

impl Default for ReadCatalogResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            namespaces: Vec::new(),
            tables: Vec::new(),
            metadata_location: Str::new(),
            metadata: Bytes::new(),
        }
    }
}

impl ReadCatalogResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.namespaces = r.array(1, |r| r.str())?;
        m.tables = r.array(1, |r| r.str())?;
        m.metadata_location = r.str()?;
        m.metadata = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.namespaces, |w, x| w.str(x));
        w.array(&self.tables, |w, x| w.str(x));
        w.str(&self.metadata_location);
        w.bytes(&self.metadata);
        w.tags(0);
    }
}
