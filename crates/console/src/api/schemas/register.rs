//! Checks a schema against a subject, and registers it.

use ailurus_registry_client::{Registry, RegistrySetting, SchemaReference, SchemaSource, context_of, qualified};
use ailurus_schema::SchemaFormat;
use serde::{Deserialize, Serialize};

use super::subjects::check_name;
use crate::http::{ApiCaller, ApiError, Json, JsonBody};
use crate::shard::WorkContext;

/// Maximum number of references in a request. Each one without a version takes a request.
const REFERENCES_MAX: usize = 1000;

/// A schema for a subject, which need not exist.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct ProposedSchema {
    #[cfg_attr(test, schema(min_length = 1))]
    subject: String,
    /// `AVRO`, `PROTOBUF` or `JSON`.
    format: String,
    text: String,
    #[serde(default)]
    #[cfg_attr(test, schema(max_items = 1000))]
    references: Vec<ProposedReference>,
}

/// A registered schema that the text uses.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct ProposedReference {
    /// The full name of an Avro type, the path of a Protobuf import, or the URL in a `$ref`.
    name: String,
    #[cfg_attr(test, schema(min_length = 1))]
    subject: String,
    /// By default, the latest.
    #[cfg_attr(test, schema(minimum = 1))]
    version: Option<i32>,
}

/// The outcome that the registration of a schema would have.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct CheckedSchema {
    /// Why the schema is invalid, or incompatible with the subject's versions. Empty if it fits.
    problems: Vec<String>,
    /// The version that has this schema already. A registration then adds nothing.
    existing_version: Option<i32>,
    /// The compatibility level that applies to the subject.
    compatibility: String,
    /// The mode that applies to the subject. Only `READWRITE` accepts a new version.
    mode: String,
}

/// The version that has a schema.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct SchemaRegistration {
    id: i32,
    /// Null if the version cannot be looked up after its registration.
    version: Option<i32>,
}

/// Checks a schema, and changes nothing. Needs Read or Write on the subject.
#[cfg_attr(test, utoipa::path(post, path = "/schemas/versions/preview", tag = "schemas", operation_id = "check_schema",
    request_body = ProposedSchema, responses((status = 200, description = "The outcome.", body = CheckedSchema))))]
pub(super) async fn check(
    caller: ApiCaller,
    JsonBody(proposed): JsonBody<ProposedSchema>,
) -> Result<Json<CheckedSchema>, ApiError> {
    let check = async move |context: WorkContext| {
        let registry = Registry::of(context.client);
        let (subject, source) = proposed.resolve(&registry).await?;
        let problems = registry.incompatibilities(&subject, None, &source).await?;
        let existing_version = match registry.look_up(&subject, &source, false).await {
            // The problems say why the schema is invalid.
            Err(failure) if failure.status() == 422 && !problems.is_empty() => None,
            found => found?.map(|found| found.version),
        };
        Ok(CheckedSchema {
            problems: if existing_version.is_some() { Vec::new() } else { problems },
            existing_version,
            compatibility: registry.effective(RegistrySetting::Compatibility, &subject).await?,
            mode: registry.effective(RegistrySetting::Mode, &subject).await?,
        })
    };
    caller.run(check).await.map(Json)
}

/// Adds a schema to a subject, unless the subject has it. Needs Write on the subject.
#[cfg_attr(test, utoipa::path(post, path = "/schemas/versions", tag = "schemas", operation_id = "register_schema",
    request_body = ProposedSchema, responses((status = 200, description = "Its version.", body = SchemaRegistration))))]
pub(super) async fn register(
    caller: ApiCaller,
    JsonBody(proposed): JsonBody<ProposedSchema>,
) -> Result<Json<SchemaRegistration>, ApiError> {
    let register = async move |context: WorkContext| {
        let registry = Registry::of(context.client);
        let (subject, source) = proposed.resolve(&registry).await?;
        let id = registry.add(&subject, &source, false).await?;
        // The schema is stored, so a failure from here on must not look like a refusal.
        let found = registry.look_up(&subject, &source, false).await.ok().flatten();
        Ok(SchemaRegistration { id, version: found.map(|found| found.version) })
    };
    caller.run(register).await.map(Json)
}

impl ProposedSchema {
    /// Returns the subject and the schema, in which each reference has a version.
    async fn resolve(self, registry: &Registry) -> Result<(String, SchemaSource), ApiError> {
        check_name(&self.subject)?;
        let format = SchemaFormat::named(&self.format);
        let format = format.ok_or_else(|| ApiError::invalid("the format must be AVRO, PROTOBUF or JSON"))?;
        if self.references.len() > REFERENCES_MAX {
            return Err(ApiError::invalid(format!("a schema has at most {REFERENCES_MAX} references")));
        }
        let mut references = Vec::new();
        for ProposedReference { name, subject, version } in self.references {
            check_name(&subject)?;
            let version = match version {
                Some(version) => version,
                None => {
                    let latest = registry.stored(&qualified(context_of(&self.subject), &subject), None).await;
                    latest.map_err(|failure| failure.about(&format!("the reference {name}")))?.version
                }
            };
            references.push(SchemaReference { name, subject, version });
        }
        Ok((self.subject, SchemaSource::new(format, self.text, references)))
    }
}
