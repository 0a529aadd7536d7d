//! Lists subjects, and describes one.

use std::collections::BTreeSet;

use ailurus_client::Client;
use ailurus_registry_client::{
    Registry, RegistryFailure, RegistrySetting, SchemaSide, SoftDeleted, context_of_topic, context_prefix,
};
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// The conditions that a listed subject meets.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct SubjectConditions {
    /// The topic whose context applies. Without `id`, only the subjects `TOPIC-key` and
    /// `TOPIC-value`.
    topic: Option<String>,
    /// Only the subjects that have the schema with this id.
    id: Option<i32>,
    /// The context of `id`, unless a topic is given.
    context: Option<String>,
}

/// A page of subjects, sorted by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct SubjectList {
    /// The number of subjects that match the search and the conditions.
    total: usize,
    subjects: Vec<ListedSubject>,
}

/// A subject with its latest version, whose fields are null if the caller may not read it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedSubject {
    name: String,
    version: Option<i32>,
    id: Option<i32>,
    /// `AVRO`, `PROTOBUF` or `JSON`.
    format: Option<&'static str>,
}

/// The name of a subject.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct SubjectQuery {
    #[cfg_attr(test, param(min_length = 1))]
    subject: String,
}

/// A subject.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct SubjectDetails {
    /// The compatibility level that applies to it.
    compatibility: String,
    /// Its versions, in ascending order.
    versions: Vec<VersionState>,
}

/// A version of a subject.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct VersionState {
    version: i32,
    /// Whether it is soft-deleted. Its records can still be decoded.
    deleted: bool,
}

/// Lists the subjects that the caller may describe.
#[cfg_attr(test, utoipa::path(get, path = "/schemas/subjects", tag = "schemas", operation_id = "list_subjects",
    params(Paging, SubjectConditions),
    responses((status = 200, description = "A page of subjects.", body = SubjectList))))]
pub(super) async fn list(
    caller: ApiCaller,
    Query(paging): Query<Paging>,
    Query(conditions): Query<SubjectConditions>,
) -> Result<Json<SubjectList>, ApiError> {
    let list = async move |context: WorkContext| {
        let registry = Registry::of(context.client.clone());
        let names = conditions.names(&context.client, &registry).await?;
        let page = move || paging.cut(names.into_iter().filter(|name| paging.matches(name)).collect());
        let ((total, names), mut subjects) = (rt::run_blocking(page).await, Vec::new());
        for name in names {
            let latest = match registry.stored(&name, None).await {
                Err(failure) if failure.is_of_one_schema() => None,
                latest => Some(latest?),
            };
            let (version, id) = latest.as_ref().map(|it| (it.version, it.id)).unzip();
            subjects.push(ListedSubject { name, version, id, format: latest.map(|it| it.source.format.name()) });
        }
        Ok(SubjectList { total, subjects })
    };
    caller.run(list).await.map(Json)
}

impl SubjectConditions {
    async fn names(&self, client: &Client, registry: &Registry) -> Result<BTreeSet<String>, RegistryFailure> {
        let context = match &self.topic {
            Some(topic) => context_of_topic(client, topic).await?,
            None => context_prefix(self.context.as_deref().unwrap_or_default()),
        };
        match (self.id, &self.topic) {
            (Some(id), _) => Ok(BTreeSet::from_iter(registry.subjects_with(&context, id).await?)),
            (None, None) => registry.subjects("", SoftDeleted::Hidden).await,
            (None, Some(topic)) => {
                let prefix = context + topic;
                let mut names = registry.subjects(&prefix, SoftDeleted::Hidden).await?;
                Ok(SchemaSide::BOTH.iter().filter_map(|side| names.take(&side.subject_of(&prefix))).collect())
            }
        }
    }
}

/// Returns the versions and the compatibility level of a subject.
#[cfg_attr(test, utoipa::path(get, path = "/schemas/subject", tag = "schemas", operation_id = "describe_subject",
    params(SubjectQuery), responses((status = 200, description = "The subject.", body = SubjectDetails))))]
pub(super) async fn describe(
    caller: ApiCaller,
    Query(SubjectQuery { subject }): Query<SubjectQuery>,
) -> Result<Json<SubjectDetails>, ApiError> {
    check_name(&subject)?;
    let describe = async move |context: WorkContext| {
        let registry = Registry::of(context.client);
        let versions = registry.versions(&subject).await?;
        Ok(SubjectDetails {
            compatibility: registry.effective(RegistrySetting::Compatibility, &subject).await?,
            versions: versions.into_iter().map(|(version, deleted)| VersionState { version, deleted }).collect(),
        })
    };
    caller.run(describe).await.map(Json)
}

/// Refuses the empty name, which would change the path of a request to the registry.
pub(super) fn check_name(subject: &str) -> Result<(), ApiError> {
    if subject.is_empty() { Err(ApiError::invalid("name a subject")) } else { Ok(()) }
}
