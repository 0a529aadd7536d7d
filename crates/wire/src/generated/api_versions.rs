//! ApiVersions (API 18), versions 0 to 5.
//!
//! Written by `cargo xtask codegen` from `messages/api_versions.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for ApiVersionsRequest {
    const API: ApiKey = ApiKey::ApiVersions;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ApiVersionsRequest {
    type Response = ApiVersionsResponse;
}

/// Returns the APIs and versions that this broker serves. The header of the response is never
/// flexible.
#[derive(Debug, Clone, PartialEq)]
pub struct ApiVersionsRequest {
    /// The name or version of the client software: letters, digits, dots and dashes (KIP-511).
    /// (Only from version 3 on; ignored in others.)
    pub client_software_name: Str,
    /// The name or version of the client software: letters, digits, dots and dashes (KIP-511).
    /// (Only from version 3 on; ignored in others.)
    pub client_software_version: Str,
    /// The cluster that the client means to reach, if it knows one (KIP-1242). (Only from version 5
    /// on; ignored in others.)
    pub cluster_id: Option<Str>,
    /// The node that the client means to reach; -1 if it knows only an address. (Only from version
    /// 5 on; ignored in others.)
    pub node_id: i32,
}

impl Default for ApiVersionsRequest {
    fn default() -> Self {
        Self { client_software_name: Str::new(), client_software_version: Str::new(), cluster_id: None, node_id: -1 }
    }
}

impl ApiVersionsRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        if version >= 3 {
            m.client_software_name = r.str()?;
            m.client_software_version = r.str()?;
        }
        if version >= 5 {
            m.cluster_id = r.opt_str()?;
            m.node_id = r.i32()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        if version >= 3 {
            w.str(&self.client_software_name);
        }
        if version >= 3 {
            w.str(&self.client_software_version);
        }
        if version >= 5 {
            w.opt_str(&self.cluster_id);
        }
        if version >= 5 {
            w.i32(self.node_id);
        }
        w.tags(0);
    }
}

impl Message for ApiVersionsResponse {
    const API: ApiKey = ApiKey::ApiVersions;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ApiVersionsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ApiVersionsRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ApiVersionsResponse {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The supported APIs.
    pub api_keys: Vec<ApiVersion>,
    /// The time in ms for which a quota delayed the request. (Only from version 1 on; ignored in
    /// others.)
    pub throttle_time_ms: i32,
    /// The feature levels that this broker supports (KIP-584). (Only from version 3 on; ignored in
    /// others.)
    pub supported_features: Vec<SupportedFeatureKey>,
    /// A number that increases with each change of the finalized features; -1 if unknown. (Only
    /// from version 3 on; ignored in others.)
    pub finalized_features_epoch: i64,
    /// The feature levels that are in effect in the cluster. (Only from version 3 on; ignored in
    /// others.)
    pub finalized_features: Vec<FinalizedFeatureKey>,
    /// Set by KRaft controllers that take over from ZooKeeper. (Only from version 3 on; ignored in
    /// others.)
    pub zk_migration_ready: bool,
}

impl Default for ApiVersionsResponse {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::None,
            api_keys: Vec::new(),
            throttle_time_ms: 0,
            supported_features: Vec::new(),
            finalized_features_epoch: -1,
            finalized_features: Vec::new(),
            zk_migration_ready: false,
        }
    }
}

impl ApiVersionsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.api_keys = r.array(6, |r| ApiVersion::read_fields(r, version))?;
        if version >= 1 {
            m.throttle_time_ms = r.i32()?;
        }
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.supported_features = r.array(5, |r| SupportedFeatureKey::read_fields(r, version))?,
                1 => m.finalized_features_epoch = r.i64()?,
                2 => m.finalized_features = r.array(5, |r| FinalizedFeatureKey::read_fields(r, version))?,
                3 => m.zk_migration_ready = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.array(&self.api_keys, |w, x| x.write_fields(w, version));
        if version >= 1 {
            w.i32(self.throttle_time_ms);
        }
        let tag0 = version >= 3 && !self.supported_features.is_empty();
        let tag1 = version >= 3 && self.finalized_features_epoch != -1;
        let tag2 = version >= 3 && !self.finalized_features.is_empty();
        let tag3 = version >= 3 && self.zk_migration_ready;
        w.tags(u32::from(tag0) + u32::from(tag1) + u32::from(tag2) + u32::from(tag3));
        if tag0 {
            w.tag(0, |w| {
                w.array(&self.supported_features, |w, x| x.write_fields(w, version));
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.i64(self.finalized_features_epoch);
            });
        }
        if tag2 {
            w.tag(2, |w| {
                w.array(&self.finalized_features, |w, x| x.write_fields(w, version));
            });
        }
        if tag3 {
            w.tag(3, |w| {
                w.bool(self.zk_migration_ready);
            });
        }
    }
}

/// The supported APIs.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ApiVersion {
    /// The API's number.
    pub api_key: i16,
    /// The lowest supported version.
    pub min_version: i16,
    /// The highest supported version.
    pub max_version: i16,
}

impl ApiVersion {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.api_key = r.i16()?;
        m.min_version = r.i16()?;
        m.max_version = r.i16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i16(self.api_key);
        w.i16(self.min_version);
        w.i16(self.max_version);
        w.tags(0);
    }
}

/// The feature levels that this broker supports (KIP-584).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SupportedFeatureKey {
    /// The feature's name.
    pub name: Str,
    /// The lowest level.
    pub min_version: i16,
    /// The highest level.
    pub max_version: i16,
}

impl SupportedFeatureKey {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.min_version = r.i16()?;
        m.max_version = r.i16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i16(self.min_version);
        w.i16(self.max_version);
        w.tags(0);
    }
}

/// The feature levels that are in effect in the cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FinalizedFeatureKey {
    /// The feature's name.
    pub name: Str,
    /// The highest level in effect.
    pub max_version_level: i16,
    /// The lowest level in effect.
    pub min_version_level: i16,
}

impl FinalizedFeatureKey {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.max_version_level = r.i16()?;
        m.min_version_level = r.i16()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i16(self.max_version_level);
        w.i16(self.min_version_level);
        w.tags(0);
    }
}
