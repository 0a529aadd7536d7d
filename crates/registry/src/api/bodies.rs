//! The JSON bodies of requests, and the form of a schema in responses.

use std::sync::Arc;

use ailurus_schema::{Schema, SchemaError, SchemaFormat};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::call::{RegistryQuery, TextForm};
use crate::error::{RefusalCode, RegistryError, RegistryRefusal, invalid_schema};
use crate::session::RegistrySession;
use crate::stored::record::{SubjectVersion, to_json};
use crate::stored::schema::{StoredReference, StoredSchema};
use crate::subject::{DEFAULT_CONTEXT, context_of, qualified};

/// The body of a request that brings a schema.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with the field `schema`")]
pub(super) struct SchemaBody {
    pub(super) schema: Option<String>,
    pub(super) schema_type: Option<String>,
    pub(super) references: Option<Vec<StoredReference>>,
    pub(super) metadata: Option<Box<RawValue>>,
    pub(super) rule_set: Option<Box<RawValue>>,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) guid: Option<String>,
}

/// Reads the body of a request, which may have at most `bytes_max` bytes.
pub(super) fn parse<T: DeserializeOwned>(body: &[u8], bytes_max: usize) -> Result<T, RegistryRefusal> {
    if body.len() > bytes_max {
        return Err(RefusalCode::TooLarge.because(format_args!("The body of this request may have {bytes_max} bytes.")));
    }
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice(body).map_err(|error| {
        // The message may quote a text of any length.
        let reason: String = error.to_string().chars().take(300).collect();
        RefusalCode::BadRequest.because(format_args!("The body of the request is invalid: {reason}"))
    })
}

/// A schema in a response.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ShownSchema<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<i32>,
    guid: String,
    /// Older clients know only Avro, and no such field.
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'static str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [StoredReference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a Value>,
    schema: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) aliases: Option<&'a Vec<String>>,
}

impl<'a> ShownSchema<'a> {
    /// Shows a schema that was asked for by its id or its GUID.
    pub(super) fn new(schema: &'a StoredSchema) -> Self {
        let contract = schema.contract.as_deref();
        ShownSchema {
            subject: None,
            version: None,
            id: None,
            guid: schema.guid.to_string(),
            schema_type: (schema.format != SchemaFormat::Avro).then(|| schema.format.name()),
            references: &schema.references,
            metadata: contract.and_then(|it| it.metadata.as_ref()),
            rule_set: contract.and_then(|it| it.rule_set.as_ref()),
            schema: &schema.text,
            deleted: false,
            max_id: None,
            aliases: None,
        }
    }

    /// Shows a version of a subject.
    pub(super) fn of_version(subject: &'a str, number: i32, version: &'a SubjectVersion) -> Self {
        let (subject, id, deleted) = (Some(subject), Some(version.id), version.is_deleted);
        ShownSchema { subject, version: Some(number), id, deleted, ..ShownSchema::new(&version.schema) }
    }
}

/// Returns a schema of a context with its text in the format that the request asks for.
pub(super) async fn formatted(
    session: &RegistrySession,
    context: &str,
    schema: Arc<StoredSchema>,
    query: &RegistryQuery,
) -> Result<Arc<StoredSchema>, RegistryError> {
    let mut schema = match (query.form, schema.format) {
        (TextForm::Serialized, SchemaFormat::Protobuf) => {
            converted(session, context, schema, |it| Ok(it.serialized().expect("Protobuf has descriptors"))).await?
        }
        (TextForm::Resolved, _) if schema.references.is_empty() => schema,
        (TextForm::Resolved, SchemaFormat::Avro) => {
            let resolve = |it: Schema| Ok(it.resolved().expect("Avro can be resolved")?.text().to_owned());
            converted(session, context, schema, resolve).await?
        }
        (TextForm::Resolved, _) => {
            return Err(RefusalCode::NotPermitted.because("Only the references of Avro can be resolved.").into());
        }
        _ => schema,
    };
    if query.qualifies_references {
        for reference in &mut Arc::make_mut(&mut schema).references {
            let subject = qualified(context, &reference.subject);
            // Without its prefix, a subject of the default context would be in that of the schema.
            let prefix = if context_of(&subject).is_empty() && !context.is_empty() { DEFAULT_CONTEXT } else { "" };
            reference.subject = format!("{prefix}{subject}");
        }
    }
    Ok(schema)
}

async fn converted(
    session: &RegistrySession,
    context: &str,
    schema: Arc<StoredSchema>,
    text: fn(Schema) -> Result<String, SchemaError>,
) -> Result<Arc<StoredSchema>, RegistryError> {
    let convert = move |parsed: Result<Schema, _>, stored: &StoredSchema| {
        parsed.and_then(text).map(|text| Arc::new(StoredSchema { text: text.into(), ..stored.clone() }))
    };
    Ok(session.with_parsed(context, schema, convert).await?.map_err(invalid_schema)?)
}

/// Returns the response that shows a version of a subject.
pub(super) async fn show_version(
    session: &RegistrySession,
    subject: &str,
    (number, mut version): (i32, SubjectVersion),
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    version.schema = formatted(session, context_of(subject), version.schema, query).await?;
    Ok(to_json(&ShownSchema::of_version(subject, number, &version)))
}
