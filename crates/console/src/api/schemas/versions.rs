//! Shows a version of a subject, and compares two.

use ailurus_registry_client::{Registry, SchemaReference, context_of, qualified};
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::subjects::check_name;
use crate::http::{ApiCaller, ApiError, Json, Query};
use crate::shard::WorkContext;

/// A version of a subject.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct VersionQuery {
    #[cfg_attr(test, param(min_length = 1))]
    subject: String,
    /// By default, the latest.
    #[cfg_attr(test, param(minimum = 1))]
    version: Option<i32>,
}

/// A version with its schema.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ShownVersion {
    version: i32,
    id: i32,
    /// `AVRO`, `PROTOBUF` or `JSON`.
    format: &'static str,
    /// The schema, laid out for reading.
    text: String,
    /// Why the text is instead given as it is stored, such as a reference that may not be read.
    problem: Option<String>,
    references: Vec<ShownReference>,
}

/// A schema that another one uses under a name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ShownReference {
    name: String,
    subject: String,
    version: i32,
}

/// Two versions of a subject.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct VersionPair {
    #[cfg_attr(test, param(min_length = 1))]
    subject: String,
    #[cfg_attr(test, param(minimum = 1))]
    old: i32,
    #[cfg_attr(test, param(minimum = 1))]
    new: i32,
}

/// The differences between two versions.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ShownDifference {
    /// All lines of both schemas, followed by their references.
    lines: Vec<ShownLine>,
    /// Why the new version cannot read data that was written with the old one.
    backward_problems: Vec<String>,
    /// Why the old version cannot read data that was written with the new one.
    forward_problems: Vec<String>,
}

/// A line of one or both schemas.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ShownLine {
    /// `same`, `removed` or `added`.
    change: &'static str,
    text: String,
}

/// Returns a version of a subject. Needs Read on the subject.
#[cfg_attr(test, utoipa::path(get, path = "/schemas/version", tag = "schemas", operation_id = "show_schema",
    params(VersionQuery), responses((status = 200, description = "The version.", body = ShownVersion))))]
pub(super) async fn show(
    caller: ApiCaller,
    Query(VersionQuery { subject, version }): Query<VersionQuery>,
) -> Result<Json<ShownVersion>, ApiError> {
    check_name(&subject)?;
    let show = async move |work: WorkContext| {
        let (registry, context) = (Registry::of(work.client), context_of(&subject));
        let stored = registry.stored(&subject, version).await?;
        let (text, problem) = match registry.parse(context, &stored.source).await {
            Ok(schema) => (rt::run_blocking(move || schema.pretty_text()).await, None),
            Err(failure) if failure.is_of_one_schema() => (stored.source.text, Some(failure.to_string())),
            Err(failure) => return Err(failure.into()),
        };
        let reference = |SchemaReference { name, subject, version }| ShownReference {
            name,
            subject: qualified(context, &subject),
            version,
        };
        let (format, references) = (stored.source.format.name(), stored.source.references.into_iter().map(reference));
        Ok(ShownVersion {
            version: stored.version,
            id: stored.id,
            format,
            text,
            problem,
            references: references.collect(),
        })
    };
    caller.run(show).await.map(Json)
}

/// Compares two versions of a subject. Needs Read on it, and on the subjects that they refer to.
#[cfg_attr(test, utoipa::path(get, path = "/schemas/difference", tag = "schemas", operation_id = "compare_schemas",
    params(VersionPair), responses((status = 200, description = "The differences.", body = ShownDifference))))]
pub(super) async fn compare(
    caller: ApiCaller,
    Query(VersionPair { subject, old, new }): Query<VersionPair>,
) -> Result<Json<ShownDifference>, ApiError> {
    check_name(&subject)?;
    let compare = async move |context: WorkContext| {
        let registry = Registry::of(context.client);
        let (old, new) = (registry.stored(&subject, Some(old)).await?, registry.stored(&subject, Some(new)).await?);
        let found = registry.difference(context_of(&subject), &old.source, &new.source).await?;
        let lines = found.lines.into_iter().map(|line| ShownLine { change: line.change.name(), text: line.text });
        let (backward_problems, forward_problems) = (found.backward_problems, found.forward_problems);
        Ok(ShownDifference { lines: lines.collect(), backward_problems, forward_problems })
    };
    caller.run(compare).await.map(Json)
}
