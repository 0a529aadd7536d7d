//! The records of `_schemas`, in the JSON format that other registries use too.
//! `docs/formats/schemas.md` describes it.

use std::borrow::Cow;
use std::sync::Arc;

use ailurus_schema::SchemaFormat;
use ailurus_stm::LogRecord;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::schema::{DataContract, SchemaGuid, StoredReference, StoredSchema};
use super::settings::{RegistryMode, SubjectConfig};
use crate::subject::{DEFAULT_CONTEXT, qualified};

/// One version of a subject.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct SubjectVersion {
    pub(crate) id: i32,
    /// Whether the version is soft-deleted: it is hidden, and its id is still served.
    pub(crate) is_deleted: bool,
    pub(crate) schema: Arc<StoredSchema>,
}

/// A record of `_schemas`. The last field is `None` in a tombstone. Settings have the empty
/// subject if they are those of the whole registry.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum RegistryRecord {
    /// The version of a subject with this number.
    Version(String, i32, Option<SubjectVersion>),
    /// Soft-deletes the versions of a subject up to this number.
    DeleteSubject(String, Option<i32>),
    /// The configuration of a subject.
    Config(String, Option<SubjectConfig>),
    /// The mode of a subject.
    Mode(String, Option<RegistryMode>),
    /// The highest id that the context with this prefix has had. Other registries skip the record.
    HighestId(String, i32),
    /// The beginning or the end of a copy of the whole state. Other registries skip the record.
    Copy(CopyMark),
    /// A record whose key has these bytes, which are not the ones that this registry would write.
    Spelled(Box<[u8]>, Box<RegistryRecord>),
}

/// The two records around a copy of the whole state.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum CopyMark {
    Begin,
    End,
}

/// The fields are in the order in which other registries write them, so that compaction sees equal
/// keys.
#[derive(Serialize, Deserialize)]
struct RecordKey<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(default)]
    magic: i32,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct VersionValue<'a> {
    #[serde(skip_deserializing)]
    subject: &'a str,
    #[serde(skip_deserializing)]
    version: i32,
    id: i32,
    /// The GUID in base64. Confluent's registry computes it with MD5.
    md5: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    references: Option<Cow<'a, [StoredReference]>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<Value>,
    schema: Cow<'a, str>,
    #[serde(default)]
    deleted: bool,
}

impl<'a> VersionValue<'a> {
    fn new(subject: &'a str, version: i32, stored: &'a SubjectVersion) -> Self {
        let schema = &*stored.schema;
        let DataContract { metadata, rule_set } = schema.contract.as_deref().cloned().unwrap_or_default();
        VersionValue {
            subject,
            version,
            id: stored.id,
            md5: Some(STANDARD.encode(schema.guid.0)),
            schema_type: (schema.format != SchemaFormat::Avro).then(|| schema.format.name().into()),
            references: (!schema.references.is_empty()).then_some(Cow::Borrowed(&*schema.references)),
            metadata,
            rule_set,
            schema: Cow::Borrowed(&schema.text),
            deleted: stored.is_deleted,
        }
    }

    fn into_version(self) -> Result<SubjectVersion, serde_json::Error> {
        let format = self.schema_type.as_deref().map_or(Some(SchemaFormat::Avro), SchemaFormat::named);
        let guid = self.md5.and_then(|text| STANDARD.decode(text).ok()?.try_into().ok());
        let mut schema = StoredSchema {
            format: format.ok_or_else(|| serde::de::Error::custom("the schemaType is unknown"))?,
            text: self.schema.into(),
            references: self.references.unwrap_or_default().into(),
            contract: DataContract::of(self.metadata, self.rule_set),
            guid: SchemaGuid(guid.unwrap_or_default()),
        };
        if guid.is_none() {
            schema.guid = SchemaGuid::of_text(&schema);
        }
        Ok(SubjectVersion { id: self.id, is_deleted: self.deleted, schema: Arc::new(schema) })
    }
}

impl RegistryRecord {
    /// Returns whether the record removes what its key names.
    pub(crate) fn is_tombstone(&self) -> bool {
        use RegistryRecord::*;
        matches!(self, Version(_, _, None) | DeleteSubject(_, None) | Config(_, None) | Mode(_, None))
    }

    /// Returns the bytes of the key.
    pub(crate) fn key(&self) -> Bytes {
        let (keytype, subject, version) = match self {
            RegistryRecord::Spelled(key, _) => return Bytes::copy_from_slice(key),
            RegistryRecord::Version(subject, version, _) => ("SCHEMA", &**subject, Some(*version)),
            RegistryRecord::DeleteSubject(subject, _) => ("DELETE_SUBJECT", &**subject, None),
            RegistryRecord::Config(subject, _) => ("CONFIG", &**subject, None),
            RegistryRecord::Mode(subject, _) => ("MODE", &**subject, None),
            // Other registries write the key without a subject.
            RegistryRecord::HighestId(context, _) if context.is_empty() => ("NOOP", DEFAULT_CONTEXT, None),
            RegistryRecord::HighestId(context, _) => ("NOOP", &**context, None),
            RegistryRecord::Copy(_) => ("NOOP", "", None),
        };
        let subject = (!subject.is_empty() || version.is_some()).then(|| subject.to_owned());
        to_json(&RecordKey { keytype: keytype.into(), subject, version, magic: version.is_some().into() })
    }

    fn value(&self) -> Option<Bytes> {
        let with_subject = |subject: &str, mut value: Value| {
            if !subject.is_empty() {
                value["subject"] = subject.into();
            }
            to_json(&value)
        };
        Some(match self {
            RegistryRecord::Version(subject, version, it) => {
                to_json(&VersionValue::new(subject, *version, it.as_ref()?))
            }
            RegistryRecord::DeleteSubject(subject, version) => with_subject(subject, json!({ "version": (*version)? })),
            RegistryRecord::Config(subject, config) => with_subject(subject, json!(config.as_ref()?)),
            RegistryRecord::Mode(subject, mode) => with_subject(subject, json!({ "mode": (*mode)? })),
            RegistryRecord::HighestId(_, id) => to_json(&json!({ "highestId": id })),
            RegistryRecord::Copy(CopyMark::Begin) => to_json(&json!({ "copy": "begin" })),
            RegistryRecord::Copy(CopyMark::End) => to_json(&json!({ "copy": "end" })),
            RegistryRecord::Spelled(_, record) => record.value()?,
        })
    }
}

impl LogRecord for RegistryRecord {
    type Error = serde_json::Error;

    fn encode(&self) -> (Bytes, Option<Bytes>) {
        (self.key(), self.value())
    }

    fn decode(spelling: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, serde_json::Error> {
        let key: RecordKey<'_> = serde_json::from_slice(spelling)?;
        let subject = qualified("", key.subject.as_deref().unwrap_or_default());
        let value = value.filter(|value| !value.is_empty());
        let field = |name: &str| -> Result<Value, serde_json::Error> {
            let fields: Option<Value> = value.map(serde_json::from_slice).transpose()?;
            Ok(fields.and_then(|fields| fields.get(name).cloned()).unwrap_or_default())
        };
        let record = match (&*key.keytype, key.version) {
            ("SCHEMA", Some(version)) => {
                let value = value.map(|value| serde_json::from_slice::<VersionValue<'_>>(value)?.into_version());
                Some(RegistryRecord::Version(subject, version, value.transpose()?))
            }
            ("SCHEMA", None) => return Err(serde::de::Error::missing_field("version")),
            ("DELETE_SUBJECT", _) => {
                Some(RegistryRecord::DeleteSubject(subject, Option::deserialize(field("version")?)?))
            }
            ("CONFIG", _) => {
                let mut config: Option<SubjectConfig> = value.map(serde_json::from_slice).transpose()?;
                config.iter_mut().for_each(|config| config.others.retain(|name, _| name != "subject"));
                Some(RegistryRecord::Config(subject, config))
            }
            ("MODE", _) => Some(RegistryRecord::Mode(subject, Option::deserialize(field("mode")?)?)),
            ("NOOP", _) => match Option::deserialize(field("highestId")?)? {
                Some(id) => Some(RegistryRecord::HighestId(subject, id)),
                None => match field("copy")?.as_str() {
                    Some("begin") => Some(RegistryRecord::Copy(CopyMark::Begin)),
                    Some("end") => Some(RegistryRecord::Copy(CopyMark::End)),
                    _ => None,
                },
            },
            _ => None,
        };
        Ok(record.map(|it| if it.key() == spelling { it } else { RegistryRecord::Spelled(spelling.into(), it.into()) }))
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("the value is plain data").into()
}
