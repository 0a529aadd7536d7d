//! DescribeDelegationToken (API 41), versions 1 to 3.
//!
//! Written by `cargo xtask codegen` from `messages/describe_delegation_token.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeDelegationTokenRequest {
    const API: ApiKey = ApiKey::DescribeDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeDelegationTokenRequest {
    type Response = DescribeDelegationTokenResponse;
}

/// Lists the delegation tokens that the client may see.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeDelegationTokenRequest {
    /// The principals whose tokens are listed; null means all.
    pub owners: Option<Vec<DescribeDelegationTokenOwner>>,
}

impl Default for DescribeDelegationTokenRequest {
    fn default() -> Self {
        Self { owners: Some(Vec::new()) }
    }
}

impl DescribeDelegationTokenRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.owners = r.opt_array(2, |r| DescribeDelegationTokenOwner::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.opt_array(&self.owners, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The principals whose tokens are listed; null means all.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeDelegationTokenOwner {
    /// The type of the principal, such as `User`.
    pub principal_type: Str,
    /// The name of the principal.
    pub principal_name: Str,
}

impl DescribeDelegationTokenOwner {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.principal_type = r.str()?;
        m.principal_name = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.principal_type);
        w.str(&self.principal_name);
        w.tags(0);
    }
}

impl Message for DescribeDelegationTokenResponse {
    const API: ApiKey = ApiKey::DescribeDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeDelegationTokenResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeDelegationTokenRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeDelegationTokenResponse {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// One entry per token.
    pub tokens: Vec<DescribedDelegationToken>,
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
}

impl DescribeDelegationTokenResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.tokens = r.array(29, |r| DescribedDelegationToken::read_fields(r, version))?;
        m.throttle_time_ms = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.array(&self.tokens, |w, x| x.write_fields(w, version));
        w.i32(self.throttle_time_ms);
        w.tags(0);
    }
}

/// One entry per token.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedDelegationToken {
    /// The type of the owner's principal.
    pub principal_type: Str,
    /// The name of the owner.
    pub principal_name: Str,
    /// The type of the principal that created the token. (Only from version 3 on.)
    pub token_requester_principal_type: Str,
    /// The name of the principal that created the token. (Only from version 3 on.)
    pub token_requester_principal_name: Str,
    /// When the token was created, in ms since 1970.
    pub issue_timestamp: i64,
    /// When the token expires unless it is renewed, in ms since 1970.
    pub expiry_timestamp: i64,
    /// When the token expires at the latest, in ms since 1970.
    pub max_timestamp: i64,
    /// The token's id, which is the user name in SCRAM.
    pub token_id: Str,
    /// The token's secret. In base64, it is the password in SCRAM.
    pub hmac: Bytes,
    /// The further principals that may renew the token.
    pub renewers: Vec<DescribedDelegationTokenRenewer>,
}

impl DescribedDelegationToken {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.principal_type = r.str()?;
        m.principal_name = r.str()?;
        if version >= 3 {
            m.token_requester_principal_type = r.str()?;
            m.token_requester_principal_name = r.str()?;
        }
        m.issue_timestamp = r.i64()?;
        m.expiry_timestamp = r.i64()?;
        m.max_timestamp = r.i64()?;
        m.token_id = r.str()?;
        m.hmac = r.bytes()?;
        m.renewers = r.array(2, |r| DescribedDelegationTokenRenewer::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.principal_type);
        w.str(&self.principal_name);
        if version >= 3 {
            w.str(&self.token_requester_principal_type);
        } else if !self.token_requester_principal_type.is_empty() {
            w.not_in_version("DescribedDelegationToken.token_requester_principal_type", version);
        }
        if version >= 3 {
            w.str(&self.token_requester_principal_name);
        } else if !self.token_requester_principal_name.is_empty() {
            w.not_in_version("DescribedDelegationToken.token_requester_principal_name", version);
        }
        w.i64(self.issue_timestamp);
        w.i64(self.expiry_timestamp);
        w.i64(self.max_timestamp);
        w.str(&self.token_id);
        w.bytes(&self.hmac);
        w.array(&self.renewers, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The further principals that may renew the token.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedDelegationTokenRenewer {
    /// The type of the principal, such as `User`.
    pub principal_type: Str,
    /// The name of the principal.
    pub principal_name: Str,
}

impl DescribedDelegationTokenRenewer {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.principal_type = r.str()?;
        m.principal_name = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.principal_type);
        w.str(&self.principal_name);
        w.tags(0);
    }
}
