//! VerifyMirror (API 30018), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/verify_mirror.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for VerifyMirrorRequest {
    const API: ApiKey = ApiKey::VerifyMirror;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for VerifyMirrorRequest {
    type Response = VerifyMirrorResponse;
}

/// Only Ailurus has this request. The leader of a mirrored partition compares a part of it with
/// the source.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VerifyMirrorRequest {
    /// The topic's name.
    pub topic: Str,
    /// The partition's number.
    pub partition_index: i32,
    /// The offset at which the part begins, unless one side has deleted it.
    pub from_offset: i64,
    /// Whether the response lists the keys of a compacted topic that both sides have.
    pub wants_keys: bool,
    /// Whether the leader also compares the whole partition by itself, because the client has found
    /// keys that differ.
    pub starts_check: bool,
}

impl VerifyMirrorRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.from_offset = r.i64()?;
        m.wants_keys = r.bool()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.starts_check = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.i64(self.from_offset);
        w.bool(self.wants_keys);
        let tag0 = self.starts_check;
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.bool(self.starts_check);
            });
        }
    }
}

impl Message for VerifyMirrorResponse {
    const API: ApiKey = ApiKey::VerifyMirror;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for VerifyMirrorResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`VerifyMirrorRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct VerifyMirrorResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The offset after the compared part.
    pub next_offset: i64,
    /// The offset up to which the source can be compared at present.
    pub source_end_offset: i64,
    /// Whether the copy ends at `next_offset`, and does not grow at present.
    pub is_final: bool,
    /// Whether the records were compared by key, because each side compacts by itself.
    pub is_compacted: bool,
    /// The number of batches of the source in the part.
    pub batches: i64,
    /// Their size.
    pub size_bytes: i64,
    /// The sum of a checksum of each batch of the source, with its offset.
    pub source_checksum: i64,
    /// The sum of a checksum of each batch of the copy, with its offset.
    pub mirror_checksum: i64,
    /// Sentences about the first differences.
    pub differences: Vec<Str>,
    /// Nine bytes for each record by offset: a digest of its key, and flags. 1: the source has it,
    /// 2: the copy has it, 4: it is a tombstone.
    pub keys: Bytes,
    /// The leader's own comparison. 0: there is none, as after a promotion, 1: it is pending, 2: no
    /// difference is known, 3: the copy differs.
    pub check_state: i8,
}

impl Default for VerifyMirrorResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            next_offset: 0,
            source_end_offset: 0,
            is_final: false,
            is_compacted: false,
            batches: 0,
            size_bytes: 0,
            source_checksum: 0,
            mirror_checksum: 0,
            differences: Vec::new(),
            keys: Bytes::new(),
            check_state: 0,
        }
    }
}

impl VerifyMirrorResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.next_offset = r.i64()?;
        m.source_end_offset = r.i64()?;
        m.is_final = r.bool()?;
        m.is_compacted = r.bool()?;
        m.batches = r.i64()?;
        m.size_bytes = r.i64()?;
        m.source_checksum = r.i64()?;
        m.mirror_checksum = r.i64()?;
        m.differences = r.array(1, |r| r.str())?;
        m.keys = r.bytes()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.check_state = r.i8()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i64(self.next_offset);
        w.i64(self.source_end_offset);
        w.bool(self.is_final);
        w.bool(self.is_compacted);
        w.i64(self.batches);
        w.i64(self.size_bytes);
        w.i64(self.source_checksum);
        w.i64(self.mirror_checksum);
        w.array(&self.differences, |w, x| w.str(x));
        w.bytes(&self.keys);
        let tag0 = self.check_state != 0;
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.i8(self.check_state);
            });
        }
    }
}
