//! VerifyStore (API 30013), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/verify_store.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for VerifyStoreRequest {
    const API: ApiKey = ApiKey::VerifyStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for VerifyStoreRequest {
    type Response = VerifyStoreResponse;
}

/// Only Ailurus has this request. It checks a part of the object store, and says where the next
/// part begins.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VerifyStoreRequest {
    /// The topic whose objects the leader of the partition reads; null to compare the store's
    /// listing with the partitions.
    pub topic: Option<Str>,
    /// The partition's number.
    pub partition_index: i32,
    /// The offset from which the objects of the partition are read.
    pub from_offset: i64,
    /// The page of the listing; null for the first one.
    pub page: Option<Str>,
}

impl VerifyStoreRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.opt_str()?;
        m.partition_index = r.i32()?;
        m.from_offset = r.i64()?;
        m.page = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.topic);
        w.i32(self.partition_index);
        w.i64(self.from_offset);
        w.opt_str(&self.page);
        w.tags(0);
    }
}

impl Message for VerifyStoreResponse {
    const API: ApiKey = ApiKey::VerifyStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for VerifyStoreResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`VerifyStoreRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct VerifyStoreResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The offset from which the next request continues; -1 at the end of the partition.
    pub next_offset: i64,
    /// The next page of the listing; null after the last one.
    pub next_page: Option<Str>,
    /// The number of objects that were read or listed.
    pub objects: i32,
    /// The size of the records that were read.
    pub size_bytes: i64,
    /// One sentence for each gap, and for each missing, damaged or foreign object.
    pub problems: Vec<Str>,
    /// The objects on the page that no partition needs.
    pub unneeded: Vec<Str>,
}

impl Default for VerifyStoreResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            next_offset: -1,
            next_page: None,
            objects: 0,
            size_bytes: 0,
            problems: Vec::new(),
            unneeded: Vec::new(),
        }
    }
}

impl VerifyStoreResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.next_offset = r.i64()?;
        m.next_page = r.opt_str()?;
        m.objects = r.i32()?;
        m.size_bytes = r.i64()?;
        m.problems = r.array(1, |r| r.str())?;
        m.unneeded = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i64(self.next_offset);
        w.opt_str(&self.next_page);
        w.i32(self.objects);
        w.i64(self.size_bytes);
        w.array(&self.problems, |w, x| w.str(x));
        w.array(&self.unneeded, |w, x| w.str(x));
        w.tags(0);
    }
}
