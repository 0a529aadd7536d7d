//! Handles the requests that read one schema or one subject.

use std::collections::BTreeSet;

use ailurus_schema::SchemaKey;
use ailurus_security::acl::Operation;
use bytes::Bytes;
use serde_json::{Value, json};

use super::bodies::{ShownSchema, formatted, show_version};
use super::call::{RegistryQuery, SchemaPart};
use crate::error::{RegistryError, RegistryRefusal, no_schema};
use crate::session::RegistrySession;
use crate::state::rules::VersionChoice;
use crate::state::{RegistryState, VersionName};
use crate::stored::record::{SubjectVersion, to_json};
use crate::stored::schema::SchemaGuid;
use crate::subject::{bare, context_name, context_of};

/// Returns the versions that have the schema with `key`. An id belongs to the context of `subject`.
/// If that is the default context and lacks the id, it belongs to the first context in which a
/// subject of this name has it.
fn versions_with<'a>(
    state: &'a RegistryState,
    key: SchemaKey,
    subject: &str,
) -> Box<dyn Iterator<Item = &'a VersionName> + 'a> {
    let id = match key {
        SchemaKey::Guid(guid) => return Box::new(state.with_guid(SchemaGuid(guid), "")),
        SchemaKey::Id(id) => id,
    };
    let mut context = context_of(subject);
    if context.is_empty() && state.schema(context, id).is_none() {
        let has_it =
            |context: &&str| state.uses(context, id, "").any(|(of, _)| subject.is_empty() || bare(of) == subject);
        context = state.contexts().find(has_it).unwrap_or_default();
    }
    Box::new(state.uses(context, id, ""))
}

/// Returns a version with the schema of `key` that the user may read, with its subject.
fn readable(
    session: &RegistrySession,
    state: &RegistryState,
    key: SchemaKey,
    subject: &str,
) -> Result<(String, SubjectVersion), RegistryRefusal> {
    let shown = || match key {
        SchemaKey::Id(id) => id.to_string(),
        SchemaKey::Guid(guid) => SchemaGuid(guid).to_string(),
    };
    let first = versions_with(state, key, subject).next().ok_or_else(|| no_schema(&shown()))?;
    let found = versions_with(state, key, subject).find(|(of, _)| session.allows(Operation::Read, of));
    session.note_read(&found.unwrap_or(first).0);
    let denied = || RegistryRefusal::forbidden(Operation::Read, format_args!("any subject of the schema {}", shown()));
    found.map(|name| (name.0.to_string(), state.indexed(name).clone())).ok_or_else(denied)
}

pub(super) async fn by_key(
    session: &RegistrySession,
    key: SchemaKey,
    part: SchemaPart,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let (subject, version) = session.ask(|state| readable(session, state, key, &query.subject))?;
    if !matches!(part, SchemaPart::Whole | SchemaPart::Text) {
        return Ok(session.look(|state| to_json(&query.page(uses(session, state, key, part, query))))?);
    }
    let context = context_of(&subject);
    let max_id = query.fetch_max_id.then(|| session.look(|state| state.highest_id(context))).transpose()?;
    // A later leader may have the id in the context that the request names.
    if max_id.is_none() && (context == context_of(&query.subject) || matches!(key, SchemaKey::Guid(_))) {
        session.note_certain();
    }
    let schema = formatted(session, context, version.schema, query).await?;
    let mut shown = ShownSchema::new(&schema);
    shown.max_id = max_id;
    Ok(if part == SchemaPart::Text { schema.text.to_string().into() } else { to_json(&shown) })
}

/// Returns the subjects, the versions or the ids that have the schema with `key`.
fn uses(
    session: &RegistrySession,
    state: &RegistryState,
    key: SchemaKey,
    part: SchemaPart,
    query: &RegistryQuery,
) -> Vec<Value> {
    let is_shown = |name: &&VersionName| {
        (query.deleted || part == SchemaPart::Ids || !state.indexed(name).is_deleted)
            && session.allows(Operation::Describe, &name.0)
    };
    let all = versions_with(state, key, &query.subject).filter(is_shown);
    match part {
        SchemaPart::Subjects => {
            all.map(|(subject, _)| &**subject).collect::<BTreeSet<_>>().into_iter().map(Value::from).collect()
        }
        SchemaPart::Ids => {
            let ids: BTreeSet<_> =
                all.map(|name| (context_name(context_of(&name.0)), state.indexed(name).id)).collect();
            ids.into_iter().map(|(context, id)| json!({ "context": context, "id": id })).collect()
        }
        _ => all
            .take(query.page_end())
            .map(|(subject, number)| json!({ "subject": &**subject, "version": number }))
            .collect(),
    }
}

pub(super) fn versions(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let deleted = query.deleted || query.deleted_only;
    session.ask(|state| {
        state.find(subject, VersionChoice::Latest, deleted)?;
        let shown = state.versions(subject, deleted).filter(|(_, it)| it.is_deleted || !query.deleted_only);
        Ok(to_json(&query.page(shown.map(|(number, _)| number))))
    })
}

fn chosen(
    session: &RegistrySession,
    subject: &str,
    choice: VersionChoice,
    query: &RegistryQuery,
) -> Result<(i32, SubjectVersion), RegistryError> {
    session.ask(|state| state.find(subject, choice, query.deleted).map(|(number, it)| (number, it.clone())))
}

pub(super) async fn version(
    session: &RegistrySession,
    subject: &str,
    choice: VersionChoice,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    show_version(session, subject, chosen(session, subject, choice, query)?, query).await
}

pub(super) async fn version_text(
    session: &RegistrySession,
    subject: &str,
    choice: VersionChoice,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let (_, version) = chosen(session, subject, choice, query)?;
    Ok(formatted(session, context_of(subject), version.schema, query).await?.text.to_string().into())
}

pub(super) fn referenced_by(
    session: &RegistrySession,
    subject: &str,
    choice: VersionChoice,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    session.ask(|state| {
        let (number, _) = state.find(subject, choice, choice != VersionChoice::Latest)?;
        let referrers = state.referrers(subject, number).map(|name| state.indexed(name));
        let ids: BTreeSet<i32> = referrers.filter(|it| query.deleted || !it.is_deleted).map(|it| it.id).collect();
        Ok(to_json(&query.page(ids)))
    })
}

/// Shows the latest version whose metadata has the properties of the query.
pub(super) async fn with_metadata(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let has_them = |(_, version): &(i32, &SubjectVersion)| {
        let metadata = version.schema.contract.as_ref().and_then(|it| it.metadata.as_ref());
        metadata
            .is_some_and(|it| query.keys.iter().zip(&query.values).all(|(key, value)| it["properties"][key] == **value))
    };
    let found = session.ask(|state| {
        state.find(subject, VersionChoice::Latest, query.deleted)?;
        let found = state.versions(subject, query.deleted).rfind(has_them);
        found.map(|(number, it)| (number, it.clone())).ok_or_else(|| no_schema(""))
    })?;
    show_version(session, subject, found, query).await
}
