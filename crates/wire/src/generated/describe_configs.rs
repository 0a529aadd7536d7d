//! DescribeConfigs (API 32), versions 1 to 4.
//!
//! Written by `cargo xtask codegen` from `messages/describe_configs.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for DescribeConfigsRequest {
    const API: ApiKey = ApiKey::DescribeConfigs;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for DescribeConfigsRequest {
    type Response = DescribeConfigsResponse;
}

/// Reads the configurations of topics, brokers and groups.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeConfigsRequest {
    /// The resources that have the configurations.
    pub resources: Vec<DescribeConfigsResource>,
    /// Whether to return the synonyms of each configuration.
    pub include_synonyms: bool,
    /// Whether to return the documentation. (Only from version 3 on.)
    pub include_documentation: bool,
    /// Only in Ailurus: of a topic, return only the context of its schemas, for which the right
    /// Describe is enough. (Only from version 4 on; ignored in others.)
    pub schema_context_only: bool,
}

impl DescribeConfigsRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.resources = r.array(3, |r| DescribeConfigsResource::read_fields(r, version))?;
        m.include_synonyms = r.bool()?;
        if version >= 3 {
            m.include_documentation = r.bool()?;
        }
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                10000 => m.schema_context_only = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.resources, |w, x| x.write_fields(w, version));
        w.bool(self.include_synonyms);
        if version >= 3 {
            w.bool(self.include_documentation);
        } else if self.include_documentation {
            w.not_in_version("DescribeConfigsRequest.include_documentation", version);
        }
        let tag10000 = version >= 4 && self.schema_context_only;
        w.tags(u32::from(tag10000));
        if tag10000 {
            w.tag(10000, |w| {
                w.bool(self.schema_context_only);
            });
        }
    }
}

/// The resources that have the configurations.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeConfigsResource {
    /// 2 = topic, 4 = broker, 8 = broker logger, 16 = client metrics, 32 = group.
    pub resource_type: i8,
    /// The name of the resource, such as a topic's name or a broker's id.
    pub resource_name: Str,
    /// The names of the configurations; null means all.
    pub configuration_keys: Option<Vec<Str>>,
}

impl Default for DescribeConfigsResource {
    fn default() -> Self {
        Self { resource_type: 0, resource_name: Str::new(), configuration_keys: Some(Vec::new()) }
    }
}

impl DescribeConfigsResource {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.resource_type = r.i8()?;
        m.resource_name = r.str()?;
        m.configuration_keys = r.opt_array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i8(self.resource_type);
        w.str(&self.resource_name);
        w.opt_array(&self.configuration_keys, |w, x| w.str(x));
        w.tags(0);
    }
}

impl Message for DescribeConfigsResponse {
    const API: ApiKey = ApiKey::DescribeConfigs;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for DescribeConfigsResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`DescribeConfigsRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeConfigsResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// One result per requested item.
    pub results: Vec<DescribeConfigsResult>,
}

impl DescribeConfigsResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.results = r.array(6, |r| DescribeConfigsResult::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.array(&self.results, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One result per requested item.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeConfigsResult {
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// 2 = topic, 4 = broker, 8 = broker logger, 16 = client metrics, 32 = group.
    pub resource_type: i8,
    /// The name of the resource, such as a topic's name or a broker's id.
    pub resource_name: Str,
    /// The configurations.
    pub configs: Vec<DescribeConfigsResourceResult>,
}

impl Default for DescribeConfigsResult {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            resource_type: 0,
            resource_name: Str::new(),
            configs: Vec::new(),
        }
    }
}

impl DescribeConfigsResult {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.resource_type = r.i8()?;
        m.resource_name = r.str()?;
        m.configs = r.array(6, |r| DescribeConfigsResourceResult::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.i8(self.resource_type);
        w.str(&self.resource_name);
        w.array(&self.configs, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The configurations.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeConfigsResourceResult {
    /// The configuration's name.
    pub name: Str,
    /// The value; null if it is deleted or not set.
    pub value: Option<Str>,
    /// Whether the configuration is read-only.
    pub read_only: bool,
    /// 1 = topic, 2 = broker dynamic, 3 = cluster dynamic, 4 = static, 5 = default.
    pub config_source: i8,
    /// Whether the value is sensitive and therefore omitted.
    pub is_sensitive: bool,
    /// The synonyms with their values, in order of precedence. The first one is in effect.
    pub synonyms: Vec<DescribeConfigsSynonym>,
    /// 1 = boolean, 2 = string, 3 = int, 4 = short, 5 = long, 6 = double, 7 = list, 8 = class, 9 =
    /// password. (Only from version 3 on; ignored in others.)
    pub config_type: i8,
    /// The documentation. (Only from version 3 on; ignored in others.)
    pub documentation: Option<Str>,
}

impl Default for DescribeConfigsResourceResult {
    fn default() -> Self {
        Self {
            name: Str::new(),
            value: Some(Str::new()),
            read_only: false,
            config_source: -1,
            is_sensitive: false,
            synonyms: Vec::new(),
            config_type: 0,
            documentation: Some(Str::new()),
        }
    }
}

impl DescribeConfigsResourceResult {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.value = r.opt_str()?;
        m.read_only = r.bool()?;
        m.config_source = r.i8()?;
        m.is_sensitive = r.bool()?;
        m.synonyms = r.array(3, |r| DescribeConfigsSynonym::read_fields(r, version))?;
        if version >= 3 {
            m.config_type = r.i8()?;
            m.documentation = r.opt_str()?;
        }
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.name);
        w.opt_str(&self.value);
        w.bool(self.read_only);
        w.i8(self.config_source);
        w.bool(self.is_sensitive);
        w.array(&self.synonyms, |w, x| x.write_fields(w, version));
        if version >= 3 {
            w.i8(self.config_type);
        }
        if version >= 3 {
            w.opt_str(&self.documentation);
        }
        w.tags(0);
    }
}

/// The synonyms with their values, in order of precedence. The first one is in effect.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeConfigsSynonym {
    /// The synonym's name.
    pub name: Str,
    /// The value; null if it is deleted or not set.
    pub value: Option<Str>,
    /// The source of the value, with the numbers of `config_source`.
    pub source: i8,
}

impl Default for DescribeConfigsSynonym {
    fn default() -> Self {
        Self { name: Str::new(), value: Some(Str::new()), source: 0 }
    }
}

impl DescribeConfigsSynonym {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.value = r.opt_str()?;
        m.source = r.i8()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.opt_str(&self.value);
        w.i8(self.source);
        w.tags(0);
    }
}
