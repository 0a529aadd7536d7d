//! DescribeTables (API 30022), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_tables.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeTablesRequest {
    const API: ApiKey = ApiKey::DescribeTables;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeTablesRequest {
    type Response = DescribeTablesResponse;
}

/// Only Ailurus has this request. It describes the Iceberg tables of topics, and how readers
/// find them.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeTablesRequest {
    /// The topic; null for all topics that the client may describe.
    pub topic: Option<Str>,
}

impl DescribeTablesRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.topic);
        w.tags(0);
    }
}

impl Message for DescribeTablesResponse {
    const API: ApiKey = ApiKey::DescribeTables;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeTablesResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeTablesRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeTablesResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The catalog that has the tables.
    pub catalog: DescribedCatalog,
    /// The tables, in the order of their topics' names.
    pub tables: Vec<DescribedTable>,
}

impl DescribeTablesResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.catalog = DescribedCatalog::read_fields(r, version)?;
        m.tables = r.array(97, |r| DescribedTable::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        self.catalog.write_fields(w, version);
        w.array(&self.tables, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The catalog that has the tables.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedCatalog {
    /// Whether the brokers are the catalog.
    pub is_built_in: bool,
    /// The URL for readers; empty if this broker has no listener for the built-in catalog.
    pub url: Str,
    /// The warehouse in an external catalog; empty for none.
    pub warehouse: Str,
    /// Whether the catalog requires a login.
    pub needs_login: bool,
    /// Whether the catalog requires AWS's SigV4.
    pub needs_signature: bool,
    /// The URL of the object store, without its options.
    pub store_url: Str,
    /// The URL of the object store's server, if it is not that of a cloud; otherwise empty.
    pub store_endpoint: Str,
    /// The reason why the response may lack detached tables.
    pub error: Option<Str>,
}

impl DescribedCatalog {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.is_built_in = r.bool()?;
        m.url = r.str()?;
        m.warehouse = r.str()?;
        m.needs_login = r.bool()?;
        m.needs_signature = r.bool()?;
        m.store_url = r.str()?;
        m.store_endpoint = r.str()?;
        m.error = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.bool(self.is_built_in);
        w.str(&self.url);
        w.str(&self.warehouse);
        w.bool(self.needs_login);
        w.bool(self.needs_signature);
        w.str(&self.store_url);
        w.str(&self.store_endpoint);
        w.opt_str(&self.error);
        w.tags(0);
    }
}

/// The tables, in the order of their topics' names.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedTable {
    /// The name of the topic.
    pub topic: Str,
    /// The namespace of the table.
    pub namespace: Str,
    /// The name of the table.
    pub name: Str,
    /// The namespace in which the table with this name has the rejected records.
    pub rejected_namespace: Str,
    /// The topic's `iceberg.mode`; `none` if the topic does not exist.
    pub mode: Str,
    /// `starting`, `backfilling`, `following`, `waiting`, `stopped`, `detached`, or `unknown` if
    /// the committer does not answer.
    pub state: Str,
    /// The reason why the table waits or has stopped.
    pub error: Option<Str>,
    /// The time for which the table has waited or stood still.
    pub error_age_ms: i64,
    /// The URL of the current metadata file. If it is empty, all following numbers are unknown.
    /// Otherwise -1 stands for an unknown number.
    pub metadata_location: Str,
    /// The time of the current snapshot; -1 without one.
    pub committed_at_ms: i64,
    /// The stable offsets that the table does not cover yet.
    pub lag_offsets: i64,
    /// The time for which the oldest of these offsets has waited.
    pub lag_ms: i64,
    /// The retained offsets that the table covers.
    pub covered_offsets: i64,
    /// The offsets that the topic has deleted before they reached the table.
    pub missed_offsets: i64,
    /// The rows of the current snapshot.
    pub rows: i64,
    /// The rows of the table with the rejected records.
    pub rejected_rows: i64,
    /// The data files and delete files of the current snapshot.
    pub files: i64,
    /// The size of these files.
    pub size_bytes: i64,
    /// The number of retained snapshots.
    pub snapshots: i64,
    /// Whether the rejected records are being converted again.
    pub is_retrying: bool,
}

impl Default for DescribedTable {
    fn default() -> Self {
        Self {
            topic: Str::new(),
            namespace: Str::new(),
            name: Str::new(),
            rejected_namespace: Str::new(),
            mode: Str::new(),
            state: Str::new(),
            error: None,
            error_age_ms: 0,
            metadata_location: Str::new(),
            committed_at_ms: -1,
            lag_offsets: 0,
            lag_ms: 0,
            covered_offsets: 0,
            missed_offsets: 0,
            rows: 0,
            rejected_rows: 0,
            files: 0,
            size_bytes: 0,
            snapshots: 0,
            is_retrying: false,
        }
    }
}

impl DescribedTable {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.namespace = r.str()?;
        m.name = r.str()?;
        m.rejected_namespace = r.str()?;
        m.mode = r.str()?;
        m.state = r.str()?;
        m.error = r.opt_str()?;
        m.error_age_ms = r.i64()?;
        m.metadata_location = r.str()?;
        m.committed_at_ms = r.i64()?;
        m.lag_offsets = r.i64()?;
        m.lag_ms = r.i64()?;
        m.covered_offsets = r.i64()?;
        m.missed_offsets = r.i64()?;
        m.rows = r.i64()?;
        m.rejected_rows = r.i64()?;
        m.files = r.i64()?;
        m.size_bytes = r.i64()?;
        m.snapshots = r.i64()?;
        m.is_retrying = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.str(&self.namespace);
        w.str(&self.name);
        w.str(&self.rejected_namespace);
        w.str(&self.mode);
        w.str(&self.state);
        w.opt_str(&self.error);
        w.i64(self.error_age_ms);
        w.str(&self.metadata_location);
        w.i64(self.committed_at_ms);
        w.i64(self.lag_offsets);
        w.i64(self.lag_ms);
        w.i64(self.covered_offsets);
        w.i64(self.missed_offsets);
        w.i64(self.rows);
        w.i64(self.rejected_rows);
        w.i64(self.files);
        w.i64(self.size_bytes);
        w.i64(self.snapshots);
        w.bool(self.is_retrying);
        w.tags(0);
    }
}
