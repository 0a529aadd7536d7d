//! UploadStore (API 30019), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/upload_store.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for UploadStoreRequest {
    const API: ApiKey = ApiKey::UploadStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for UploadStoreRequest {
    type Response = UploadStoreResponse;
}

/// Only Ailurus has this request. It makes the uploads and manifests of one broker urgent for a
/// few seconds, and returns their progress.
#[derive(Debug, Clone, PartialEq)]
pub struct UploadStoreRequest {
    /// The topics to upload; null for all tiered ones and `__consumer_offsets`.
    pub topics: Option<Vec<Str>>,
    /// The revision of the cluster's state that the manifests must have; -1 for the latest one.
    pub revision: i64,
}

impl Default for UploadStoreRequest {
    fn default() -> Self {
        Self { topics: None, revision: -1 }
    }
}

impl UploadStoreRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topics = r.opt_array(1, |r| r.str())?;
        m.revision = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_array(&self.topics, |w, x| w.str(x));
        w.i64(self.revision);
        w.tags(0);
    }
}

impl Message for UploadStoreResponse {
    const API: ApiKey = ApiKey::UploadStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for UploadStoreResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`UploadStoreRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct UploadStoreResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The revision that the answer refers to.
    pub revision: i64,
    /// Whether this broker has saved the cluster's state of that revision.
    pub is_cluster_saved: bool,
    /// A recent failure of the broker's work on the store.
    pub failure: Option<Str>,
    /// The requested topics that exist and are tiered, or hold the offsets of groups.
    pub topics: Vec<UploadTopic>,
}

impl Default for UploadStoreResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            revision: 0,
            is_cluster_saved: false,
            failure: None,
            topics: Vec::new(),
        }
    }
}

impl UploadStoreResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.revision = r.i64()?;
        m.is_cluster_saved = r.bool()?;
        m.failure = r.opt_str()?;
        m.topics = r.array(6, |r| UploadTopic::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i64(self.revision);
        w.bool(self.is_cluster_saved);
        w.opt_str(&self.failure);
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The requested topics that exist and are tiered, or hold the offsets of groups.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UploadTopic {
    /// The topic's name.
    pub name: Str,
    /// The number of all its partitions.
    pub partitions_count: i32,
    /// The partitions that the broker leads.
    pub partitions: Vec<UploadPartition>,
}

impl UploadTopic {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.partitions_count = r.i32()?;
        m.partitions = r.array(37, |r| UploadPartition::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.i32(self.partitions_count);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The partitions that the broker leads.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UploadPartition {
    /// The partition's number.
    pub partition_index: i32,
    /// The high watermark.
    pub end_offset: i64,
    /// The last stable offset.
    pub stable_offset: i64,
    /// The offset up to which a restore has the partition; -1 until the leader has saved it.
    pub saved_offset: i64,
    /// The size of the stable records that are not uploaded.
    pub pending_bytes: i64,
    /// Whether uploads are paused, and the store lacks records.
    pub is_paused: bool,
}

impl UploadPartition {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.end_offset = r.i64()?;
        m.stable_offset = r.i64()?;
        m.saved_offset = r.i64()?;
        m.pending_bytes = r.i64()?;
        m.is_paused = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partition_index);
        w.i64(self.end_offset);
        w.i64(self.stable_offset);
        w.i64(self.saved_offset);
        w.i64(self.pending_bytes);
        w.bool(self.is_paused);
        w.tags(0);
    }
}
