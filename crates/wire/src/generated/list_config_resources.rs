//! ListConfigResources (API 74), versions 0 to 1.
//!
//! Written by `cargo xtask codegen` from `messages/list_config_resources.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for ListConfigResourcesRequest {
    const API: ApiKey = ApiKey::ListConfigResources;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for ListConfigResourcesRequest {
    type Response = ListConfigResourcesResponse;
}

/// Lists the resources that have configurations (KIP-1142). Version 0 lists those of client
/// metrics only.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ListConfigResourcesRequest {
    /// The types of resources; empty means all types. (Only from version 1 on.)
    pub resource_types: Vec<i8>,
}

impl ListConfigResourcesRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        if version >= 1 {
            m.resource_types = r.array(1, |r| r.i8())?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        if version >= 1 {
            w.array(&self.resource_types, |w, x| w.i8(*x));
        } else if !self.resource_types.is_empty() {
            w.not_in_version("ListConfigResourcesRequest.resource_types", version);
        }
        w.tags(0);
    }
}

impl Message for ListConfigResourcesResponse {
    const API: ApiKey = ApiKey::ListConfigResources;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for ListConfigResourcesResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`ListConfigResourcesRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ListConfigResourcesResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The resources.
    pub config_resources: Vec<ConfigResource>,
}

impl ListConfigResourcesResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.config_resources = r.array(1, |r| ConfigResource::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.array(&self.config_resources, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The resources.
#[derive(Debug, Clone, PartialEq)]
pub struct ConfigResource {
    /// The name of the resource, such as a topic's name or a broker's id.
    pub resource_name: Str,
    /// 2 = topic, 4 = broker, 8 = broker logger, 16 = client metrics, 32 = group. (Only from
    /// version 1 on; ignored in others.)
    pub resource_type: i8,
}

impl Default for ConfigResource {
    fn default() -> Self {
        Self { resource_name: Str::new(), resource_type: 16 }
    }
}

impl ConfigResource {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.resource_name = r.str()?;
        if version >= 1 {
            m.resource_type = r.i8()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.resource_name);
        if version >= 1 {
            w.i8(self.resource_type);
        }
        w.tags(0);
    }
}
