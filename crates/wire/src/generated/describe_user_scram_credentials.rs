//! DescribeUserScramCredentials (API 50), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/describe_user_scram_credentials.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeUserScramCredentialsRequest {
    const API: ApiKey = ApiKey::DescribeUserScramCredentials;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeUserScramCredentialsRequest {
    type Response = DescribeUserScramCredentialsResponse;
}

/// Returns the SCRAM credentials of users, without the secrets.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeUserScramCredentialsRequest {
    /// The users; null means all.
    pub users: Option<Vec<UserName>>,
}

impl Default for DescribeUserScramCredentialsRequest {
    fn default() -> Self {
        Self { users: Some(Vec::new()) }
    }
}

impl DescribeUserScramCredentialsRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.users = r.opt_array(1, |r| UserName::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.opt_array(&self.users, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The users; null means all.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UserName {
    /// The user's name.
    pub name: Str,
    /// Only in Ailurus: values to compare with the credentials. Without the right Alter on the
    /// cluster, they are ignored.
    pub candidates: Vec<CredentialCandidate>,
}

impl UserName {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                10000 => m.candidates = r.array(2, |r| CredentialCandidate::read_fields(r, version))?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        let tag10000 = !self.candidates.is_empty();
        w.tags(u32::from(tag10000));
        if tag10000 {
            w.tag(10000, |w| {
                w.array(&self.candidates, |w, x| x.write_fields(w, version));
            });
        }
    }
}

/// Only in Ailurus: values to compare with the credentials. Without the right Alter on the
/// cluster, they are ignored.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CredentialCandidate {
    /// 1 = SCRAM-SHA-256, 2 = SCRAM-SHA-512.
    pub mechanism: i8,
    /// The StoredKey of RFC 5802; empty to ask only for the salt.
    pub stored_key: Bytes,
}

impl CredentialCandidate {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.mechanism = r.i8()?;
        m.stored_key = r.bytes()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i8(self.mechanism);
        w.bytes(&self.stored_key);
        w.tags(0);
    }
}

impl Message for DescribeUserScramCredentialsResponse {
    const API: ApiKey = ApiKey::DescribeUserScramCredentials;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeUserScramCredentialsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeUserScramCredentialsRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeUserScramCredentialsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// One result per requested item.
    pub results: Vec<DescribeUserScramCredentialsResult>,
}

impl Default for DescribeUserScramCredentialsResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: ErrorCode::None, error_message: Some(Str::new()), results: Vec::new() }
    }
}

impl DescribeUserScramCredentialsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.results = r.array(5, |r| DescribeUserScramCredentialsResult::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.results, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One result per requested item.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeUserScramCredentialsResult {
    /// The user's name.
    pub user: Str,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The credentials.
    pub credential_infos: Vec<CredentialInfo>,
}

impl Default for DescribeUserScramCredentialsResult {
    fn default() -> Self {
        Self {
            user: Str::new(),
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            credential_infos: Vec::new(),
        }
    }
}

impl DescribeUserScramCredentialsResult {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.user = r.str()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.credential_infos = r.array(5, |r| CredentialInfo::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.user);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.array(&self.credential_infos, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The credentials.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CredentialInfo {
    /// 1 = SCRAM-SHA-256, 2 = SCRAM-SHA-512.
    pub mechanism: i8,
    /// The number of hash iterations.
    pub iterations: i32,
    /// Only in Ailurus: the salt, if the request has a candidate for the mechanism.
    pub salt: Bytes,
    /// Only in Ailurus: whether that candidate is the stored key.
    pub is_equal: bool,
}

impl CredentialInfo {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.mechanism = r.i8()?;
        m.iterations = r.i32()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                10000 => m.salt = r.bytes()?,
                10001 => m.is_equal = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i8(self.mechanism);
        w.i32(self.iterations);
        let tag10000 = !self.salt.is_empty();
        let tag10001 = self.is_equal;
        w.tags(u32::from(tag10000) + u32::from(tag10001));
        if tag10000 {
            w.tag(10000, |w| {
                w.bytes(&self.salt);
            });
        }
        if tag10001 {
            w.tag(10001, |w| {
                w.bool(self.is_equal);
            });
        }
    }
}
