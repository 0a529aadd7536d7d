//! The schema that a request brings, parsed on the thread pool.

use ailurus_rt::log_excerpt;
use ailurus_schema::limits::{REFERENCES_MAX, TEXT_BYTES_MAX};
use ailurus_schema::{Schema, SchemaFormat};
use ailurus_security::acl::Operation;
use bytes::Bytes;
use serde_json::value::RawValue;

use super::bodies::{self, SchemaBody};
use super::call::RegistryQuery;
use crate::error::{RefusalCode, RegistryError, RegistryRefusal, invalid_schema};
use crate::session::RegistrySession;
use crate::state::RegistryState;
use crate::state::references::{Dependencies, too_many, unresolved};
use crate::state::rules::VersionChoice;
use crate::stored::schema::{DataContract, SchemaGuid, StoredReference, StoredSchema};
use crate::stored::settings::RegistryMode;
use crate::subject::{DEFAULT_CONTEXT, SUBJECT_BYTES_MAX, bare, context_of, qualified};

/// Maximum size of a body with a schema, in bytes. Escapes make the text longer.
const BODY_BYTES_MAX: usize = 4 * TEXT_BYTES_MAX;

/// Maximum size of `metadata`, and of `ruleSet`, in bytes.
const CONTRACT_BYTES_MAX: usize = 256 << 10;

/// The schema of a request.
pub(super) struct SchemaCandidate {
    /// A schema that cannot be parsed can still be imported, and is then found by its exact text.
    pub(super) parsed: Result<Schema, RegistryRefusal>,
    /// The schema as it would be stored, with its fingerprint as its GUID.
    pub(super) stored: StoredSchema,
    /// The fingerprints of the schema without its data contract: as it would be stored, and as it
    /// was sent. They differ if it was normalized.
    pub(super) fingerprints: [SchemaGuid; 2],
    /// The text as it was sent.
    pub(super) sent: Box<str>,
    /// The id, the version and the GUID that the request gives.
    pub(super) id: Option<i32>,
    pub(super) number: Option<i32>,
    pub(super) guid: Option<SchemaGuid>,
}

impl SchemaCandidate {
    /// Reads the body of a request for `subject`.
    pub(super) async fn read(
        session: &RegistrySession,
        subject: &str,
        query: &RegistryQuery,
        body: Bytes,
    ) -> Result<Box<SchemaCandidate>, RegistryError> {
        let mut body: SchemaBody = session.worker.run(move || bodies::parse(&body, BODY_BYTES_MAX)).await?;
        let references = body.references.get_or_insert_default();
        let (dependencies, normalizes) = session.ask(|state| {
            let dependencies = match resolve(session, state, subject, references)? {
                None => state.dependencies(context_of(subject), references),
                Some(missing) => Err(missing),
            };
            Ok((dependencies, query.normalize || state.config(subject).normalize == Some(true)))
        })?;
        Ok(session.worker.run(move || SchemaCandidate::parse(body, dependencies, normalizes).map(Box::new)).await?)
    }

    fn parse(
        body: SchemaBody,
        dependencies: Result<Dependencies, RegistryRefusal>,
        normalizes: bool,
    ) -> Result<Self, RegistryRefusal> {
        let format = format_of(body.schema_type.as_deref())?;
        let text = body.schema.filter(|text| !text.trim().is_empty());
        let text = text.ok_or_else(|| invalid_schema("the field `schema` is missing or empty"))?;
        let contract =
            DataContract::of(contract_field("metadata", body.metadata)?, contract_field("ruleSet", body.rule_set)?);
        let guid =
            body.guid.map(|text| SchemaGuid::parse(&text).ok_or_else(|| invalid_schema("the `guid` is no UUID")));
        let references = body.references.unwrap_or_default().into();
        let mut stored =
            StoredSchema { format, text: fitting(&text)?.into(), references, contract, guid: SchemaGuid([0; 16]) };
        stored.guid = SchemaGuid::of_text(&stored);
        let mut fingerprints = [stored.guid; 2];
        let parsed = dependencies.and_then(|dependencies| {
            let parsed;
            (parsed, stored, fingerprints) = canonical(&stored, &dependencies, normalizes)?;
            Ok(parsed)
        });
        Ok(SchemaCandidate {
            parsed,
            stored,
            fingerprints,
            sent: text.into(),
            id: body.id.filter(|id| *id > 0),
            number: body.version.filter(|number| *number > 0),
            guid: guid.transpose()?,
        })
    }

    /// Returns whether `other` has exactly the text and the references of a candidate that cannot
    /// be parsed.
    pub(super) fn is_copy_of(&self, other: &StoredSchema) -> bool {
        let StoredSchema { format, text, references, .. } = &self.stored;
        self.parsed.is_err() && (format, text, references) == (&other.format, &other.text, &other.references)
    }
}

/// Parses a schema as it was sent. Returns it with its stored form and its two fingerprints.
fn canonical(
    sent: &StoredSchema,
    dependencies: &Dependencies,
    normalizes: bool,
) -> Result<(Schema, StoredSchema, [SchemaGuid; 2]), RegistryRefusal> {
    let (format, mut references, contract) = (sent.format, sent.references.clone(), sent.contract.clone());
    let mut parsed = dependencies.parse(format, &sent.text).map_err(invalid_schema)?;
    let as_sent = SchemaGuid::fingerprint(format, &parsed.identity(), &references);
    let mut as_stored = as_sent;
    if normalizes {
        references.sort();
        parsed = dependencies.parse(format, fitting(&parsed.normalized_text())?).map_err(invalid_schema)?;
        as_stored = SchemaGuid::fingerprint(format, &parsed.identity(), &references);
    }
    let (text, guid) = (fitting(parsed.text())?.into(), as_stored.with(contract.as_deref()));
    Ok((parsed, StoredSchema { format, text, references, contract, guid }, [as_stored, as_sent]))
}

/// Checks that the user may read the versions to which a new schema refers. Replaces the version -1
/// by the latest one. Returns the refusal of the first reference to a version that does not exist.
fn resolve(
    session: &RegistrySession,
    state: &RegistryState,
    subject: &str,
    references: &mut [StoredReference],
) -> Result<Option<RegistryRefusal>, RegistryRefusal> {
    if references.len() > REFERENCES_MAX {
        return Err(too_many());
    }
    let (takes_deleted, mut missing) = (state.mode(subject) == RegistryMode::Import, None);
    for reference in references {
        if reference.name.len().max(reference.subject.len()) > SUBJECT_BYTES_MAX {
            return Err(invalid_schema(format_args!("a name in a reference has more than {SUBJECT_BYTES_MAX} bytes")));
        }
        let mut target = qualified(context_of(subject), &reference.subject);
        // A stored reference names the subject itself, because an alias can change.
        if let Some(meant) = state.alias_target(&target).filter(|_| !takes_deleted) {
            reference.subject = match context_of(&meant) {
                context if context == context_of(subject) => bare(&meant).to_owned(),
                "" => format!("{DEFAULT_CONTEXT}{meant}"),
                _ => meant.clone(),
            };
            target = meant;
        }
        if !session.allows(Operation::Read, &target) {
            session.note_read(&target);
            return Err(RegistryRefusal::forbidden(Operation::Read, format_args!("the subject '{target}'")));
        }
        let choice =
            if reference.version == -1 { VersionChoice::Latest } else { VersionChoice::Number(reference.version) };
        match state.find(&target, choice, takes_deleted) {
            Ok((number, _)) => reference.version = number,
            Err(_) => missing = missing.or_else(|| Some(unresolved(reference))),
        }
    }
    Ok(missing)
}

fn format_of(name: Option<&str>) -> Result<SchemaFormat, RegistryRefusal> {
    name.filter(|name| !name.is_empty()).map_or(Ok(SchemaFormat::Avro), |name| {
        let unknown = || invalid_schema(format_args!("the type '{}' is not AVRO, PROTOBUF or JSON", log_excerpt(name)));
        SchemaFormat::named(name).ok_or_else(unknown)
    })
}

/// Checks the size of the text of a schema.
fn fitting(text: &str) -> Result<&str, RegistryRefusal> {
    if text.len() > TEXT_BYTES_MAX {
        let message = format!("The schema has {} bytes, and at most {TEXT_BYTES_MAX} are allowed.", text.len());
        return Err(RefusalCode::TooLarge.because(message));
    }
    Ok(text)
}

fn contract_field(name: &str, json: Option<Box<RawValue>>) -> Result<Option<serde_json::Value>, RegistryRefusal> {
    let Some(json) = json else { return Ok(None) };
    if json.get().len() > CONTRACT_BYTES_MAX {
        return Err(
            RefusalCode::TooLarge.because(format_args!("The field `{name}` may have {CONTRACT_BYTES_MAX} bytes."))
        );
    }
    // The record of the schema nests the field one level deeper, and must stay readable.
    let [fields]: [serde_json::Map<_, _>; 1] = serde_json::from_str(&format!("[{}]", json.get()))
        .map_err(|_| invalid_schema(format_args!("the field `{name}` is no object, or is nested too deeply")))?;
    Ok(Some(fields.into()))
}
