//! DescribeMirrors (API 30017), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_mirrors.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeMirrorsRequest {
    const API: ApiKey = ApiKey::DescribeMirrors;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeMirrorsRequest {
    type Response = DescribeMirrorsResponse;
}

/// Only Ailurus has this request. It describes the mirrors of other clusters, with the lag of
/// their topics.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeMirrorsRequest {
    /// The mirror; null for all.
    pub name: Option<Str>,
    /// Whether each partition is described, and not only the sums.
    pub with_partitions: bool,
}

impl DescribeMirrorsRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.opt_str()?;
        m.with_partitions = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.opt_str(&self.name);
        w.bool(self.with_partitions);
        w.tags(0);
    }
}

impl Message for DescribeMirrorsResponse {
    const API: ApiKey = ApiKey::DescribeMirrors;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeMirrorsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeMirrorsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeMirrorsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The mirrors, the oldest first.
    pub mirrors: Vec<DescribedMirror>,
}

impl DescribeMirrorsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.mirrors = r.array(88, |r| DescribedMirror::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.array(&self.mirrors, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The mirrors, the oldest first.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedMirror {
    /// The name of the mirror.
    pub name: Str,
    /// `copying`, `paused` or `promoted`.
    pub state: Str,
    /// The time of its creation.
    pub created_ms: i64,
    /// Brokers of the source.
    pub addresses: Vec<Str>,
    /// The id of the source.
    pub source_cluster_id: Str,
    /// The names and patterns of the topics to copy.
    pub included: Vec<Str>,
    /// The names and patterns of the topics to leave out.
    pub excluded: Vec<Str>,
    /// The limit of the bandwidth; 0 for none.
    pub bytes_per_second: i64,
    /// The number of copied ACLs.
    pub acls: i32,
    /// Sentences about everything that is missing or differs from the source.
    pub notes: Vec<DescribedNote>,
    /// The sums for the topics that are not promoted.
    pub total: CopyFigures,
    /// The topics, ordered by name.
    pub topics: Vec<MirroredTopic>,
    /// The settings that all its topics get.
    pub settings: Vec<DescribedMirrorSetting>,
    /// Whether it leaves committed offsets out.
    pub skips_groups: bool,
    /// Whether it leaves ACLs out.
    pub skips_acls: bool,
    /// Whether it leaves the topic of the schema registry out.
    pub skips_schemas: bool,
}

impl DescribedMirror {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.state = r.str()?;
        m.created_ms = r.i64()?;
        m.addresses = r.array(1, |r| r.str())?;
        m.source_cluster_id = r.str()?;
        m.included = r.array(1, |r| r.str())?;
        m.excluded = r.array(1, |r| r.str())?;
        m.bytes_per_second = r.i64()?;
        m.acls = r.i32()?;
        m.notes = r.array(2, |r| DescribedNote::read_fields(r, version))?;
        m.total = CopyFigures::read_fields(r, version)?;
        m.topics = r.array(63, |r| MirroredTopic::read_fields(r, version))?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.settings = r.array(2, |r| DescribedMirrorSetting::read_fields(r, version))?,
                1 => m.skips_groups = r.bool()?,
                2 => m.skips_acls = r.bool()?,
                3 => m.skips_schemas = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.str(&self.state);
        w.i64(self.created_ms);
        w.array(&self.addresses, |w, x| w.str(x));
        w.str(&self.source_cluster_id);
        w.array(&self.included, |w, x| w.str(x));
        w.array(&self.excluded, |w, x| w.str(x));
        w.i64(self.bytes_per_second);
        w.i32(self.acls);
        w.array(&self.notes, |w, x| x.write_fields(w, version));
        self.total.write_fields(w, version);
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        let tag0 = !self.settings.is_empty();
        let tag1 = self.skips_groups;
        let tag2 = self.skips_acls;
        let tag3 = self.skips_schemas;
        w.tags(u32::from(tag0) + u32::from(tag1) + u32::from(tag2) + u32::from(tag3));
        if tag0 {
            w.tag(0, |w| {
                w.array(&self.settings, |w, x| x.write_fields(w, version));
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.bool(self.skips_groups);
            });
        }
        if tag2 {
            w.tag(2, |w| {
                w.bool(self.skips_acls);
            });
        }
        if tag3 {
            w.tag(3, |w| {
                w.bool(self.skips_schemas);
            });
        }
    }
}

/// Sentences about everything that is missing or differs from the source.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedNote {
    /// Whether topics or offsets are missing.
    pub is_problem: bool,
    /// The sentence.
    pub text: Str,
}

impl DescribedNote {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.is_problem = r.bool()?;
        m.text = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.bool(self.is_problem);
        w.str(&self.text);
        w.tags(0);
    }
}

/// The sums for the topics that are not promoted.
#[derive(Debug, Clone, PartialEq)]
pub struct CopyFigures {
    /// The number of partitions.
    pub partitions: i32,
    /// The number of those that a fault has stopped.
    pub stopped_partitions: i32,
    /// The number of those whose lag is unknown, and missing from the sums.
    pub unknown_partitions: i32,
    /// The number of retained offsets that are copied.
    pub copied_offsets: i64,
    /// The number of offsets that only the source is known to have.
    pub lag_offsets: i64,
    /// The longest time by which a partition is behind its source.
    pub lag_ms: i64,
    /// The number of offsets that the source has deleted before the present leaders could copy
    /// them.
    pub skipped_offsets: i64,
    /// The recent rate of the copy.
    pub bytes_per_second: i64,
    /// The expected time until nothing is missing; -1 if the lag does not shrink.
    pub remaining_ms: i64,
    /// The number of partitions that may have missed a tombstone, and wait for a comparison with
    /// the source.
    pub unchecked_partitions: i32,
}

impl Default for CopyFigures {
    fn default() -> Self {
        Self {
            partitions: 0,
            stopped_partitions: 0,
            unknown_partitions: 0,
            copied_offsets: 0,
            lag_offsets: 0,
            lag_ms: 0,
            skipped_offsets: 0,
            bytes_per_second: 0,
            remaining_ms: -1,
            unchecked_partitions: 0,
        }
    }
}

impl CopyFigures {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partitions = r.i32()?;
        m.stopped_partitions = r.i32()?;
        m.unknown_partitions = r.i32()?;
        m.copied_offsets = r.i64()?;
        m.lag_offsets = r.i64()?;
        m.lag_ms = r.i64()?;
        m.skipped_offsets = r.i64()?;
        m.bytes_per_second = r.i64()?;
        m.remaining_ms = r.i64()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.unchecked_partitions = r.i32()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partitions);
        w.i32(self.stopped_partitions);
        w.i32(self.unknown_partitions);
        w.i64(self.copied_offsets);
        w.i64(self.lag_offsets);
        w.i64(self.lag_ms);
        w.i64(self.skipped_offsets);
        w.i64(self.bytes_per_second);
        w.i64(self.remaining_ms);
        let tag0 = self.unchecked_partitions != 0;
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.i32(self.unchecked_partitions);
            });
        }
    }
}

/// The topics, ordered by name.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MirroredTopic {
    /// The name of the topic.
    pub name: Str,
    /// Whether its copy has ended.
    pub is_promoted: bool,
    /// The sums for its partitions.
    pub figures: CopyFigures,
    /// All partitions if the request asks for them, otherwise the first stopped one.
    pub partitions: Vec<MirroredPartition>,
}

impl MirroredTopic {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.is_promoted = r.bool()?;
        m.figures = CopyFigures::read_fields(r, version)?;
        m.partitions = r.array(29, |r| MirroredPartition::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.bool(self.is_promoted);
        self.figures.write_fields(w, version);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// All partitions if the request asks for them, otherwise the first stopped one.
#[derive(Debug, Clone, PartialEq)]
pub struct MirroredPartition {
    /// The partition's number.
    pub partition_index: i32,
    /// The end of the copy; -1 if no leader has answered.
    pub end_offset: i64,
    /// The latest known end of the source; -1 if unknown.
    pub source_end_offset: i64,
    /// The time by which the partition is behind its source.
    pub lag_ms: i64,
    /// The reason why it is stopped.
    pub fault: Option<Str>,
}

impl Default for MirroredPartition {
    fn default() -> Self {
        Self { partition_index: 0, end_offset: -1, source_end_offset: -1, lag_ms: 0, fault: None }
    }
}

impl MirroredPartition {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.end_offset = r.i64()?;
        m.source_end_offset = r.i64()?;
        m.lag_ms = r.i64()?;
        m.fault = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partition_index);
        w.i64(self.end_offset);
        w.i64(self.source_end_offset);
        w.i64(self.lag_ms);
        w.opt_str(&self.fault);
        w.tags(0);
    }
}

/// The settings that all its topics get.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedMirrorSetting {
    /// The name of the setting.
    pub name: Str,
    /// The value of the setting.
    pub value: Str,
}

impl DescribedMirrorSetting {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.value = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.str(&self.value);
        w.tags(0);
    }
}
