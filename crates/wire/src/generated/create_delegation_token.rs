//! CreateDelegationToken (API 38), versions 1 to 3.
//!
//! Written by `cargo xtask codegen` from `messages/create_delegation_token.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for CreateDelegationTokenRequest {
    const API: ApiKey = ApiKey::CreateDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for CreateDelegationTokenRequest {
    type Response = CreateDelegationTokenResponse;
}

/// Creates a delegation token (KIP-48).
#[derive(Debug, Clone, PartialEq)]
pub struct CreateDelegationTokenRequest {
    /// The type of the owner's principal. (Only from version 3 on.)
    pub owner_principal_type: Option<Str>,
    /// The name of the owner; null or empty for the client itself. (Only from version 3 on.)
    pub owner_principal_name: Option<Str>,
    /// The further principals that may renew the token.
    pub renewers: Vec<CreatableRenewers>,
    /// The time in ms after which the token cannot be renewed; -1 for the broker's setting.
    pub max_lifetime_ms: i64,
}

impl Default for CreateDelegationTokenRequest {
    fn default() -> Self {
        Self {
            owner_principal_type: Some(Str::new()),
            owner_principal_name: Some(Str::new()),
            renewers: Vec::new(),
            max_lifetime_ms: 0,
        }
    }
}

impl CreateDelegationTokenRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        if version >= 3 {
            m.owner_principal_type = r.opt_str()?;
            m.owner_principal_name = r.opt_str()?;
        }
        m.renewers = r.array(2, |r| CreatableRenewers::read_fields(r, version))?;
        m.max_lifetime_ms = r.i64()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        if version >= 3 {
            w.opt_str(&self.owner_principal_type);
        } else if self.owner_principal_type.as_ref().is_none_or(|x| !x.is_empty()) {
            w.not_in_version("CreateDelegationTokenRequest.owner_principal_type", version);
        }
        if version >= 3 {
            w.opt_str(&self.owner_principal_name);
        } else if self.owner_principal_name.as_ref().is_none_or(|x| !x.is_empty()) {
            w.not_in_version("CreateDelegationTokenRequest.owner_principal_name", version);
        }
        w.array(&self.renewers, |w, x| x.write_fields(w, version));
        w.i64(self.max_lifetime_ms);
        w.tags(0);
    }
}

/// The further principals that may renew the token.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreatableRenewers {
    /// The type of the principal, such as `User`.
    pub principal_type: Str,
    /// The name of the principal.
    pub principal_name: Str,
}

impl CreatableRenewers {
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

impl Message for CreateDelegationTokenResponse {
    const API: ApiKey = ApiKey::CreateDelegationToken;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for CreateDelegationTokenResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`CreateDelegationTokenRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreateDelegationTokenResponse {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The type of the owner's principal.
    pub principal_type: Str,
    /// The name of the owner.
    pub principal_name: Str,
    /// The type of the principal that created the token. (Only from version 3 on.)
    pub token_requester_principal_type: Str,
    /// The name of the principal that created the token. (Only from version 3 on.)
    pub token_requester_principal_name: Str,
    /// When the token was created, in ms since 1970.
    pub issue_timestamp_ms: i64,
    /// When the token expires unless it is renewed, in ms since 1970.
    pub expiry_timestamp_ms: i64,
    /// When the token expires at the latest, in ms since 1970.
    pub max_timestamp_ms: i64,
    /// The token's id, which is the user name in SCRAM.
    pub token_id: Str,
    /// The token's secret. In base64, it is the password in SCRAM.
    pub hmac: Bytes,
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
}

impl CreateDelegationTokenResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.principal_type = r.str()?;
        m.principal_name = r.str()?;
        if version >= 3 {
            m.token_requester_principal_type = r.str()?;
            m.token_requester_principal_name = r.str()?;
        }
        m.issue_timestamp_ms = r.i64()?;
        m.expiry_timestamp_ms = r.i64()?;
        m.max_timestamp_ms = r.i64()?;
        m.token_id = r.str()?;
        m.hmac = r.bytes()?;
        m.throttle_time_ms = r.i32()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.str(&self.principal_type);
        w.str(&self.principal_name);
        if version >= 3 {
            w.str(&self.token_requester_principal_type);
        } else if !self.token_requester_principal_type.is_empty() {
            w.not_in_version("CreateDelegationTokenResponse.token_requester_principal_type", version);
        }
        if version >= 3 {
            w.str(&self.token_requester_principal_name);
        } else if !self.token_requester_principal_name.is_empty() {
            w.not_in_version("CreateDelegationTokenResponse.token_requester_principal_name", version);
        }
        w.i64(self.issue_timestamp_ms);
        w.i64(self.expiry_timestamp_ms);
        w.i64(self.max_timestamp_ms);
        w.str(&self.token_id);
        w.bytes(&self.hmac);
        w.i32(self.throttle_time_ms);
        w.tags(0);
    }
}
