//! AlterMirror (API 30016), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/alter_mirror.txt`.

use bytes::Bytes;

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for AlterMirrorRequest {
    const API: ApiKey = ApiKey::AlterMirror;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for AlterMirrorRequest {
    type Response = AlterMirrorResponse;
}

/// Only Ailurus has this request. It creates, changes, promotes or removes a mirror of another
/// cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct AlterMirrorRequest {
    /// `create`, `alter`, `pause`, `resume`, `promote`, `recopy`, `remove` or `leftovers`, which
    /// only reads the source.
    pub action: Str,
    /// The name of the mirror.
    pub name: Str,
    /// Whether the response only describes what the action would do.
    pub validate_only: bool,
    /// Brokers of the source; null leaves them and the credentials as they are.
    pub addresses: Option<Vec<Str>>,
    /// The protection of the connections to `addresses`.
    pub credentials: SourceCredentials,
    /// Names and patterns: the topics to copy, to promote or to copy again. Null for all, or for no
    /// change.
    pub topics: Option<Vec<Str>>,
    /// Names and patterns of topics that are not copied; null for no change.
    pub excluded: Option<Vec<Str>>,
    /// Settings that all topics of a new mirror get.
    pub settings: Vec<MirrorSetting>,
    /// The limit of the bandwidth; 0 for none, and -1 for no change.
    pub bytes_per_second: i64,
    /// Whether a new mirror leaves committed offsets out.
    pub skips_groups: bool,
    /// Whether it leaves ACLs out.
    pub skips_acls: bool,
    /// Whether it leaves the topic of the schema registry out.
    pub skips_schemas: bool,
    /// Whether existing topics become the copies of a new mirror.
    pub adopts: bool,
    /// Whether a promotion takes place although records may be missing.
    pub is_forced: bool,
    /// The time for which the source must not grow before a promotion.
    pub quiet_ms: i32,
    /// Whether a removal deletes the topics that are not promoted. Otherwise it promotes them by
    /// force.
    pub deletes_topics: bool,
}

impl Default for AlterMirrorRequest {
    fn default() -> Self {
        Self {
            action: Str::new(),
            name: Str::new(),
            validate_only: false,
            addresses: None,
            credentials: SourceCredentials::default(),
            topics: None,
            excluded: None,
            settings: Vec::new(),
            bytes_per_second: -1,
            skips_groups: false,
            skips_acls: false,
            skips_schemas: false,
            adopts: false,
            is_forced: false,
            quiet_ms: 0,
            deletes_topics: false,
        }
    }
}

impl AlterMirrorRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.action = r.str()?;
        m.name = r.str()?;
        m.validate_only = r.bool()?;
        m.addresses = r.opt_array(1, |r| r.str())?;
        m.credentials = SourceCredentials::read_fields(r, version)?;
        m.topics = r.opt_array(1, |r| r.str())?;
        m.excluded = r.opt_array(1, |r| r.str())?;
        m.settings = r.array(2, |r| MirrorSetting::read_fields(r, version))?;
        m.bytes_per_second = r.i64()?;
        m.skips_groups = r.bool()?;
        m.skips_acls = r.bool()?;
        m.skips_schemas = r.bool()?;
        m.adopts = r.bool()?;
        m.is_forced = r.bool()?;
        m.quiet_ms = r.i32()?;
        m.deletes_topics = r.bool()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.action);
        w.str(&self.name);
        w.bool(self.validate_only);
        w.opt_array(&self.addresses, |w, x| w.str(x));
        self.credentials.write_fields(w, version);
        w.opt_array(&self.topics, |w, x| w.str(x));
        w.opt_array(&self.excluded, |w, x| w.str(x));
        w.array(&self.settings, |w, x| x.write_fields(w, version));
        w.i64(self.bytes_per_second);
        w.bool(self.skips_groups);
        w.bool(self.skips_acls);
        w.bool(self.skips_schemas);
        w.bool(self.adopts);
        w.bool(self.is_forced);
        w.i32(self.quiet_ms);
        w.bool(self.deletes_topics);
        w.tags(0);
    }
}

/// The protection of the connections to `addresses`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceCredentials {
    /// Whether the connections use TLS.
    pub uses_tls: bool,
    /// The trusted authorities as PEM; empty for those of the brokers' machines.
    pub trusted_certificates: Bytes,
    /// The client's certificate as PEM, if it has one.
    pub certificate_chain: Bytes,
    /// The private key of the client's certificate as PEM.
    pub private_key: Bytes,
    /// Whether the certificates of the source must name their hosts.
    pub verifies_host: bool,
    /// The versions of TLS; empty for all.
    pub protocols: Vec<Str>,
    /// The cipher suites; empty for all.
    pub cipher_suites: Vec<Str>,
    /// The mechanism of SASL; empty for none.
    pub mechanism: Str,
    /// The user.
    pub user: Str,
    /// The password or the token.
    pub secret: Str,
    /// A login with a source of tokens, extensions or a delegation token, as the properties of a
    /// client. It replaces the three fields above.
    pub login_properties: Vec<LoginProperty>,
}

impl SourceCredentials {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.uses_tls = r.bool()?;
        m.trusted_certificates = r.bytes()?;
        m.certificate_chain = r.bytes()?;
        m.private_key = r.bytes()?;
        m.verifies_host = r.bool()?;
        m.protocols = r.array(1, |r| r.str())?;
        m.cipher_suites = r.array(1, |r| r.str())?;
        m.mechanism = r.str()?;
        m.user = r.str()?;
        m.secret = r.str()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.login_properties = r.array(2, |r| LoginProperty::read_fields(r, version))?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.bool(self.uses_tls);
        w.bytes(&self.trusted_certificates);
        w.bytes(&self.certificate_chain);
        w.bytes(&self.private_key);
        w.bool(self.verifies_host);
        w.array(&self.protocols, |w, x| w.str(x));
        w.array(&self.cipher_suites, |w, x| w.str(x));
        w.str(&self.mechanism);
        w.str(&self.user);
        w.str(&self.secret);
        let tag0 = !self.login_properties.is_empty();
        w.tags(u32::from(tag0));
        if tag0 {
            w.tag(0, |w| {
                w.array(&self.login_properties, |w, x| x.write_fields(w, version));
            });
        }
    }
}

/// A login with a source of tokens, extensions or a delegation token, as the properties of a
/// client. It replaces the three fields above.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LoginProperty {
    /// The name of the property.
    pub name: Str,
    /// The value of the property, which may be a secret.
    pub value: Str,
}

impl LoginProperty {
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

/// Settings that all topics of a new mirror get.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MirrorSetting {
    /// The name of the setting.
    pub name: Str,
    /// The value of the setting.
    pub value: Str,
}

impl MirrorSetting {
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

impl Message for AlterMirrorResponse {
    const API: ApiKey = ApiKey::AlterMirror;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for AlterMirrorResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`AlterMirrorRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterMirrorResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The id of the source.
    pub source_cluster_id: Str,
    /// The reason why a promotion must wait. The client repeats the request.
    pub obstacle: Option<Str>,
    /// The topics that the action concerns.
    pub topics: Vec<AffectedTopic>,
    /// The number of groups with copied offsets.
    pub groups: i32,
    /// The number of copied ACLs.
    pub acls: i32,
    /// Sentences about everything that is missing or differs from the source.
    pub notes: Vec<AlterationNote>,
}

impl Default for AlterMirrorResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            source_cluster_id: Str::new(),
            obstacle: None,
            topics: Vec::new(),
            groups: 0,
            acls: 0,
            notes: Vec::new(),
        }
    }
}

impl AlterMirrorResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.source_cluster_id = r.str()?;
        m.obstacle = r.opt_str()?;
        m.topics = r.array(24, |r| AffectedTopic::read_fields(r, version))?;
        m.groups = r.i32()?;
        m.acls = r.i32()?;
        m.notes = r.array(2, |r| AlterationNote::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.str(&self.source_cluster_id);
        w.opt_str(&self.obstacle);
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        w.i32(self.groups);
        w.i32(self.acls);
        w.array(&self.notes, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The topics that the action concerns.
#[derive(Debug, Clone, PartialEq)]
pub struct AffectedTopic {
    /// The name of the topic.
    pub name: Str,
    /// The number of its partitions that the action concerns.
    pub partitions: i32,
    /// The number of replicas that a new copy gets here.
    pub replication_factor: i16,
    /// The number of offsets to copy, or that a promotion leaves behind; -1 if unknown.
    pub offsets: i64,
    /// The size of one replica on the source; -1 if unknown.
    pub size_bytes: i64,
    /// A sentence about what else happens to the topic.
    pub remark: Option<Str>,
}

impl Default for AffectedTopic {
    fn default() -> Self {
        Self { name: Str::new(), partitions: 0, replication_factor: -1, offsets: -1, size_bytes: -1, remark: None }
    }
}

impl AffectedTopic {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.partitions = r.i32()?;
        m.replication_factor = r.i16()?;
        m.offsets = r.i64()?;
        m.size_bytes = r.i64()?;
        m.remark = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i32(self.partitions);
        w.i16(self.replication_factor);
        w.i64(self.offsets);
        w.i64(self.size_bytes);
        w.opt_str(&self.remark);
        w.tags(0);
    }
}

/// Sentences about everything that is missing or differs from the source.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterationNote {
    /// Whether topics or offsets are missing.
    pub is_problem: bool,
    /// The sentence.
    pub text: Str,
}

impl AlterationNote {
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
