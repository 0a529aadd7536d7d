//! DescribeLogDirs (API 35), versions 1 to 5.
//!
//! Written by `cargo xtask codegen` from `messages/describe_log_dirs.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeLogDirsRequest {
    const API: ApiKey = ApiKey::DescribeLogDirs;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeLogDirsRequest {
    type Response = DescribeLogDirsResponse;
}

/// Returns the sizes of the logs on a broker's disks.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeLogDirsRequest {
    /// The topics; null means all.
    pub topics: Option<Vec<DescribableLogDirTopic>>,
}

impl Default for DescribeLogDirsRequest {
    fn default() -> Self {
        Self { topics: Some(Vec::new()) }
    }
}

impl DescribeLogDirsRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topics = r.opt_array(2, |r| DescribableLogDirTopic::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.opt_array(&self.topics, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The topics; null means all.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribableLogDirTopic {
    /// The topic's name.
    pub topic: Str,
    /// The partitions.
    pub partitions: Vec<i32>,
}

impl DescribableLogDirTopic {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.topic = r.str()?;
        m.partitions = r.array(4, |r| r.i32())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.topic);
        w.array(&self.partitions, |w, x| w.i32(*x));
        w.tags(0);
    }
}

impl Message for DescribeLogDirsResponse {
    const API: ApiKey = ApiKey::DescribeLogDirs;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeLogDirsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeLogDirsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeLogDirsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`. (Only from version 3 on; ignored in others.)
    pub error_code: ErrorCode,
    /// One entry per log directory.
    pub results: Vec<DescribeLogDirsResult>,
}

impl DescribeLogDirsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        if version >= 3 {
            m.error_code = r.error_code()?;
        }
        m.results = r.array(4, |r| DescribeLogDirsResult::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        if version >= 3 {
            w.error_code(self.error_code);
        }
        w.array(&self.results, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per log directory.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeLogDirsResult {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The directory's path.
    pub log_dir: Str,
    /// One entry per topic.
    pub topics: Vec<DescribeLogDirsTopic>,
    /// The size of the volume, or -1. (Only from version 4 on; ignored in others.)
    pub total_bytes: i64,
    /// The free space of the volume in bytes, or -1. (Only from version 4 on; ignored in others.)
    pub usable_bytes: i64,
    /// Whether the directory gets no new replicas (KIP-1066). (Only from version 5 on; ignored in
    /// others.)
    pub is_cordoned: bool,
    /// Only in Ailurus: the size of the journal files in this directory, or -1. Other clients skip
    /// this field. (Only from version 2 on; ignored in others.)
    pub journal_bytes: i64,
}

impl Default for DescribeLogDirsResult {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::None,
            log_dir: Str::new(),
            topics: Vec::new(),
            total_bytes: -1,
            usable_bytes: -1,
            is_cordoned: false,
            journal_bytes: -1,
        }
    }
}

impl DescribeLogDirsResult {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.log_dir = r.str()?;
        m.topics = r.array(2, |r| DescribeLogDirsTopic::read_fields(r, version))?;
        if version >= 4 {
            m.total_bytes = r.i64()?;
            m.usable_bytes = r.i64()?;
        }
        if version >= 5 {
            m.is_cordoned = r.bool()?;
        }
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                10000 => m.journal_bytes = r.i64()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.str(&self.log_dir);
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        if version >= 4 {
            w.i64(self.total_bytes);
        }
        if version >= 4 {
            w.i64(self.usable_bytes);
        }
        if version >= 5 {
            w.bool(self.is_cordoned);
        }
        let tag10000 = version >= 2 && self.journal_bytes != -1;
        w.tags(u32::from(tag10000));
        if tag10000 {
            w.tag(10000, |w| {
                w.i64(self.journal_bytes);
            });
        }
    }
}

/// One entry per topic.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeLogDirsTopic {
    /// The topic's name.
    pub name: Str,
    /// One entry per partition.
    pub partitions: Vec<DescribeLogDirsPartition>,
}

impl DescribeLogDirsTopic {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.partitions = r.array(21, |r| DescribeLogDirsPartition::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.array(&self.partitions, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per partition.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeLogDirsPartition {
    /// The partition's number.
    pub partition_index: i32,
    /// Bytes on disk.
    pub partition_size: i64,
    /// The number of records between the log's end and the high watermark.
    pub offset_lag: i64,
    /// Whether this is a copy that will replace the current replica.
    pub is_future_key: bool,
}

impl DescribeLogDirsPartition {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.partition_index = r.i32()?;
        m.partition_size = r.i64()?;
        m.offset_lag = r.i64()?;
        m.is_future_key = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.partition_index);
        w.i64(self.partition_size);
        w.i64(self.offset_lag);
        w.bool(self.is_future_key);
        w.tags(0);
    }
}
