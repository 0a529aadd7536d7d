//! Handles the requests that read one subject.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::bodies::{formatted, show_version};
use super::call::RegistryQuery;
use crate::error::{RegistryError, no_schema};
use crate::session::RegistrySession;
use crate::state::rules::VersionChoice;
use crate::stored::record::{SubjectVersion, to_json};
use crate::subject::context_of;

pub(super) fn versions(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let deleted = query.deleted || query.deleted_only;
    session.ask(|state| {
        state.find(subject, VersionChoice::Latest, deleted)?;
        if query.deleted_as_negative {
            let signed = state.versions(subject, true).map(|(number, it)| if it.is_deleted { -number } else { number });
            return Ok(to_json(&query.page(signed)));
        }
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
