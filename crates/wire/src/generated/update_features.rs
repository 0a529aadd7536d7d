//! UpdateFeatures (API 57), versions 0 to 2.
//!
//! Written by `cargo xtask codegen` from `messages/update_features.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for UpdateFeaturesRequest {
    const API: ApiKey = ApiKey::UpdateFeatures;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for UpdateFeaturesRequest {
    type Response = UpdateFeaturesResponse;
}

/// Changes the finalized levels of features (KIP-584): all of them, or none.
#[derive(Debug, Clone, PartialEq)]
pub struct UpdateFeaturesRequest {
    /// The time for which the client waits.
    pub timeout_ms: i32,
    /// The features to change.
    pub feature_updates: Vec<FeatureUpdateKey>,
    /// Whether only to check the request, without changing a level. (Only from version 1 on.)
    pub validate_only: bool,
}

impl Default for UpdateFeaturesRequest {
    fn default() -> Self {
        Self { timeout_ms: 60000, feature_updates: Vec::new(), validate_only: false }
    }
}

impl UpdateFeaturesRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.timeout_ms = r.i32()?;
        m.feature_updates = r.array(3, |r| FeatureUpdateKey::read_fields(r, version))?;
        if version >= 1 {
            m.validate_only = r.bool()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.timeout_ms);
        w.array(&self.feature_updates, |w, x| x.write_fields(w, version));
        if version >= 1 {
            w.bool(self.validate_only);
        } else if self.validate_only {
            w.not_in_version("UpdateFeaturesRequest.validate_only", version);
        }
        w.tags(0);
    }
}

/// The features to change.
#[derive(Debug, Clone, PartialEq)]
pub struct FeatureUpdateKey {
    /// The feature's name.
    pub feature: Str,
    /// The new level; 0 switches the feature off.
    pub max_version_level: i16,
    /// Has no effect, as in Kafka 4. (Only up to version 0.)
    pub allow_downgrade: bool,
    /// 1 for an upgrade, 2 for a downgrade without a loss of data, 3 for any downgrade. (Only from
    /// version 1 on.)
    pub upgrade_type: i8,
}

impl Default for FeatureUpdateKey {
    fn default() -> Self {
        Self { feature: Str::new(), max_version_level: 0, allow_downgrade: false, upgrade_type: 1 }
    }
}

impl FeatureUpdateKey {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.feature = r.str()?;
        m.max_version_level = r.i16()?;
        if version <= 0 {
            m.allow_downgrade = r.bool()?;
        }
        if version >= 1 {
            m.upgrade_type = r.i8()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.feature);
        w.i16(self.max_version_level);
        if version <= 0 {
            w.bool(self.allow_downgrade);
        } else if self.allow_downgrade {
            w.not_in_version("FeatureUpdateKey.allow_downgrade", version);
        }
        if version >= 1 {
            w.i8(self.upgrade_type);
        } else if self.upgrade_type != 1 {
            w.not_in_version("FeatureUpdateKey.upgrade_type", version);
        }
        w.tags(0);
    }
}

impl Message for UpdateFeaturesResponse {
    const API: ApiKey = ApiKey::UpdateFeatures;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for UpdateFeaturesResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`UpdateFeaturesRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct UpdateFeaturesResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// One result for each feature of a request that has succeeded. (Only up to version 1; ignored
    /// in others.)
    pub results: Vec<UpdatableFeatureResult>,
}

impl Default for UpdateFeaturesResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()), results: Vec::new() }
    }
}

impl UpdateFeaturesResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        if version <= 1 {
            m.results = r.array(4, |r| UpdatableFeatureResult::read_fields(r, version))?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        if version <= 1 {
            w.array(&self.results, |w, x| x.write_fields(w, version));
        }
        w.tags(0);
    }
}

/// One result for each feature of a request that has succeeded.
#[derive(Debug, Clone, PartialEq)]
pub struct UpdatableFeatureResult {
    /// The feature's name.
    pub feature: Str,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
}

impl Default for UpdatableFeatureResult {
    fn default() -> Self {
        Self { feature: Str::new(), error_code: ErrorCode::None, error_message: Some(Str::new()) }
    }
}

impl UpdatableFeatureResult {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.feature = r.str()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.feature);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.tags(0);
    }
}
