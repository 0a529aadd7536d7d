//! Handles the requests that bring a schema: to register it, to look it up, and to compare it.

use std::fmt::Display;
use std::sync::Arc;

use ailurus_rt::log_excerpt;
use ailurus_schema::{CompatibilityPolicy, Schema, SchemaFormat};
use bytes::Bytes;
use serde_json::json;

use super::bodies::show_version;
use super::call::RegistryQuery;
use super::candidate::SchemaCandidate;
use crate::error::{RefusalCode, RegistryError, no_schema};
use crate::session::RegistrySession;
use crate::state::RegistryState;
use crate::state::rules::{NewVersion, VersionChoice};
use crate::stored::record::{SubjectVersion, to_json};
use crate::stored::schema::{DataContract, SchemaGuid, SchemaSpelling, StoredSchema};
use crate::stored::settings::{CompatibilityLevel, RegistryMode};
use crate::subject::context_of;

/// The latest versions of a subject that are parsed to find another spelling of a schema.
const RESPELLED_VERSIONS_MAX: usize = 1000;

/// A version with its number.
type Numbered = (i32, SubjectVersion);

pub(super) async fn register(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
    body: Bytes,
) -> Result<Bytes, RegistryError> {
    let turn = session.turn().await?;
    let candidate = SchemaCandidate::read(session, subject, query, body).await?;
    let is_meant = |(number, version): &Numbered| {
        candidate.id.is_none_or(|id| id == version.id) && candidate.number.is_none_or(|given| given == *number)
    };
    let version = match find(session, subject, &candidate, false).await?.filter(is_meant) {
        Some(present) => present,
        None => add(session, subject, *candidate).await?,
    };
    drop(turn);
    show_version(session, subject, version, query).await
}

/// Makes a schema a new version of a subject.
async fn add(
    session: &RegistrySession,
    subject: &str,
    mut candidate: SchemaCandidate,
) -> Result<Numbered, RegistryError> {
    if let Err(fault) = &candidate.parsed {
        let Some(id) = session.look(|state| candidate.id.filter(|_| state.mode(subject) == RegistryMode::Import))?
        else {
            return Err(fault.clone().into());
        };
        let (subject, reason) = (log_excerpt(subject), &fault.message);
        tracing::warn!(%subject, id, reason, "an imported schema cannot be parsed; it is served as it is");
    }
    session.ask(|state| state.check_new_version(subject, candidate.id.is_some()))?;
    let (id, number, sent) = (candidate.id, candidate.number, std::mem::take(&mut candidate.sent));
    let schema = match id {
        Some(id) => imported(session, context_of(subject), id, candidate).await?,
        None => {
            let problems = problems(session, subject, &candidate.parsed.clone()?, None).await?;
            if !problems.is_empty() {
                let message = format!(
                    "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", \
                     details: [{}]",
                    problems.join("; ")
                );
                return Err(RefusalCode::Incompatible.because(message).into());
            }
            session.look(|state| inherit_contract(state, subject, &mut candidate))?;
            Arc::new(candidate.stored)
        }
    };
    session.check_memory(schema.bytes())?;
    // The schemas of another registry are indexed by their exact texts.
    let it = schema.clone();
    let hash = move || {
        let as_sent = StoredSchema { text: sent, ..(*it).clone() };
        [it.guid, SchemaGuid::of_text(&it), SchemaGuid::of_text(&as_sent)]
    };
    let guids = session.worker.run(hash).await;
    session.decide(|state, records| state.register(subject, NewVersion { schema, guids, id, number }, records))
}

/// Returns the schema that an import stores under `id`. An id in use keeps its schema.
async fn imported(
    session: &RegistrySession,
    context: &str,
    id: i32,
    candidate: SchemaCandidate,
) -> Result<Arc<StoredSchema>, RegistryError> {
    // A fingerprint must be that of its schema, or equal schemas would get the id of another.
    let guid = candidate.guid.filter(|guid| !guid.is_fingerprint());
    let (with_id, with_guid) = session.look(|state| {
        let named = guid.and_then(|guid| state.with_guid(guid, "").next());
        let with_guid = named.map(|name| (context_of(&name.0).to_owned(), state.indexed(name).schema.clone()));
        (state.schema(context, id).cloned(), with_guid)
    })?;
    let known = with_id.clone().map(|schema| (context.to_owned(), schema)).or(with_guid);
    if let Some((context, schema)) = known {
        let fingerprint = session.fingerprint(&context, &schema, SchemaSpelling::Stored).await?;
        let is_equal =
            candidate.is_copy_of(&schema) || fingerprint.is_some_and(|it| candidate.fingerprints.contains(&it));
        if !is_equal || schema.contract != candidate.stored.contract {
            let key = if with_id.is_some() { format!("id {id}") } else { format!("GUID {}", schema.guid) };
            let message = format!("Overwrite new schema with {key} is not permitted.");
            return Err(RefusalCode::NotPermitted.because(message).into());
        }
    }
    Ok(with_id
        .unwrap_or_else(|| Arc::new(StoredSchema { guid: guid.unwrap_or(candidate.stored.guid), ..candidate.stored })))
}

/// Gives a schema the fields of the latest version's data contract that it lacks.
fn inherit_contract(state: &RegistryState, subject: &str, candidate: &mut SchemaCandidate) {
    let Some(latest) = state.versions(subject, false).next_back().and_then(|(_, it)| it.schema.contract.clone()) else {
        return;
    };
    let own = candidate.stored.contract.take().unwrap_or_default();
    candidate.stored.contract = DataContract::of(own.metadata.or(latest.metadata), own.rule_set.or(latest.rule_set));
    candidate.stored.guid = candidate.fingerprints[0].with(candidate.stored.contract.as_deref());
}

pub(super) async fn look_up(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
    body: Bytes,
) -> Result<Bytes, RegistryError> {
    session.ask(|state| state.find(subject, VersionChoice::Latest, query.deleted).map(drop))?;
    let _place = session.worker.place().await;
    let candidate = SchemaCandidate::read(session, subject, query, body).await?;
    let found = find(session, subject, &candidate, query.deleted).await?;
    let found = found.ok_or_else(|| candidate.parsed.err().unwrap_or_else(|| no_schema("")))?;
    show_version(session, subject, found, query).await
}

/// Returns the latest version of a subject that has this schema. The fields of a data contract
/// that the request lacks may have any value.
async fn find(
    session: &RegistrySession,
    subject: &str,
    candidate: &SchemaCandidate,
    deleted: bool,
) -> Result<Option<Numbered>, RegistryError> {
    let wanted = candidate.stored.contract.as_deref().cloned().unwrap_or_default();
    let fits = |(_, version): &(i32, &SubjectVersion)| {
        let has = version.schema.contract.as_deref();
        let is_same = |wanted: &Option<_>, has: Option<&_>| wanted.is_none() || wanted.as_ref() == has;
        (deleted || !version.is_deleted)
            && is_same(&wanted.metadata, has.and_then(|it| it.metadata.as_ref()))
            && is_same(&wanted.rule_set, has.and_then(|it| it.rule_set.as_ref()))
    };
    let possible: Vec<Numbered> = session.look(|state| {
        let named = |guid| state.with_guid(guid, subject).take_while(|(of, _)| **of == *subject);
        let plain = candidate.fingerprints.into_iter().flat_map(named).map(|name| (name.1, state.indexed(name)));
        let others = state.subject(subject).into_iter().flat_map(|versions| versions.not_plain());
        plain.chain(others).filter(fits).map(|(number, version)| (number, version.clone())).collect()
    })?;
    if let Some(found) = best_match(session, subject, candidate, possible, SchemaSpelling::Stored).await? {
        return Ok(Some(found));
    }
    let StoredSchema { format, text, references, .. } = &candidate.stored;
    let is_written_out = *format == SchemaFormat::Avro && references.is_empty();
    let names_symbols = *format == SchemaFormat::Protobuf && (text.contains('(') || text.contains("extend "));
    if !is_written_out && !names_symbols {
        return Ok(None);
    }
    let others = session.look(|state| {
        let latest = state.versions(subject, deleted).rev().take(RESPELLED_VERSIONS_MAX).filter(fits);
        let alike =
            latest.filter(|(_, it)| it.schema.format == *format && (names_symbols || !it.schema.references.is_empty()));
        alike.map(|(number, version)| (number, version.clone())).collect()
    })?;
    best_match(session, subject, candidate, others, SchemaSpelling::Other).await
}

/// Returns the latest of the `possible` versions that has the schema in this spelling. It is a
/// soft-deleted one only if there is no other.
async fn best_match(
    session: &RegistrySession,
    subject: &str,
    candidate: &SchemaCandidate,
    mut possible: Vec<Numbered>,
    spelling: SchemaSpelling,
) -> Result<Option<Numbered>, RegistryError> {
    possible.sort_by_key(|(number, version)| (!version.is_deleted, *number));
    while let Some((number, version)) = possible.pop() {
        let fingerprint = session.fingerprint(context_of(subject), &version.schema, spelling).await?;
        if candidate.is_copy_of(&version.schema) || fingerprint.is_some_and(|it| candidate.fingerprints.contains(&it)) {
            return Ok(Some((number, version)));
        }
    }
    Ok(None)
}

pub(super) async fn compare(
    session: &RegistrySession,
    subject: &str,
    choice: Option<VersionChoice>,
    query: &RegistryQuery,
    body: Bytes,
) -> Result<Bytes, RegistryError> {
    let _place = session.worker.place().await;
    let problems = match SchemaCandidate::read(session, subject, query, body).await.and_then(|it| Ok(it.parsed?)) {
        Ok(parsed) => problems(session, subject, &parsed, choice).await?,
        Err(RegistryError::Refused(refusal)) if query.verbose && refusal.code == RefusalCode::InvalidSchema => {
            vec![refusal.message]
        }
        Err(error) => return Err(error),
    };
    Ok(to_json(&match query.verbose {
        true => json!({ "is_compatible": problems.is_empty(), "messages": problems }),
        false => json!({ "is_compatible": problems.is_empty() }),
    }))
}

/// Returns why `new` does not fit the chosen version, or the versions that the subject's level
/// names. The reasons are those of the latest version that has any.
async fn problems(
    session: &RegistrySession,
    subject: &str,
    new: &Schema,
    choice: Option<VersionChoice>,
) -> Result<Vec<String>, RegistryError> {
    let (level, policy, earlier) = session.ask(|state| {
        let config = state.config(subject);
        let (level, policy) = (config.level.unwrap_or_default(), config.policy().unwrap_or_default());
        let latest_first = state.versions(subject, false).rev();
        let earlier: Vec<_> = match choice {
            Some(choice @ VersionChoice::Number(_)) => vec![state.find(subject, choice, false)?],
            Some(VersionChoice::Latest) => latest_first.take(1).collect(),
            None => latest_first.take(level.versions_compared()).collect(),
        };
        Ok((level, policy, earlier.into_iter().map(|(number, it)| (number, it.schema.clone())).collect::<Vec<_>>()))
    })?;
    for (number, schema) in earlier.into_iter().take(level.versions_compared()) {
        let new = new.clone();
        let compare = move |old: Result<Schema, _>, _: &StoredSchema| match old {
            Ok(old) => between(&new, &old, number, level, policy),
            Err(error) => incomparable(number, &error),
        };
        let problems = match session.with_parsed(context_of(subject), schema, compare).await {
            Err(RegistryError::Refused(refusal)) => incomparable(number, &refusal.message),
            outcome => outcome?,
        };
        if !problems.is_empty() {
            return Ok(problems);
        }
    }
    Ok(Vec::new())
}

fn incomparable(number: i32, why: &dyn Display) -> Vec<String> {
    vec![format!(
        "Version {number} cannot be compared, because it is invalid: {why}. The level NONE skips the comparison."
    )]
}

/// Returns why `new` does not fit `old`, which is the version `number`.
fn between(
    new: &Schema,
    old: &Schema,
    number: i32,
    level: CompatibilityLevel,
    policy: CompatibilityPolicy,
) -> Vec<String> {
    let backward = level.is_backward().then(|| new.problems_reading_by(old, policy)).into_iter().flatten();
    let forward = level.is_forward().then(|| old.problems_reading_by(new, policy)).into_iter().flatten();
    let backward = backward.map(|reason| format!("The new schema cannot read the data of version {number}: {reason}"));
    backward
        .chain(forward.map(|reason| format!("Version {number} cannot read the data of the new schema: {reason}")))
        .collect()
}
