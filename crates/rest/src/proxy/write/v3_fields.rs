//! The ways in which a key or a value of the v3 API names its format, its subject and its schema.

use ailurus_registry_client::{SchemaSide, SchemaSource, context_of, qualified};
use ailurus_schema::{Schema, SchemaKey};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::encoding::PostedEncoding;
use crate::error::RestError;
use crate::proxy::context::{ProxyContext, schema_error};
use crate::proxy::format::EmbeddedFormat;
use crate::proxy::input::{LooseNumber, invalid_parameter, slice_of};

/// The number of different formats and schemas in a batch, or in one step of a stream.
const PLANS_MAX: usize = 64;

/// A key or a value as it is posted.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PostedField<'a> {
    #[serde(rename = "type")]
    format: Option<String>,
    subject: Option<String>,
    subject_name_strategy: Option<SubjectStrategy>,
    schema_id: Option<LooseNumber<i32>>,
    schema_version: Option<LooseNumber<i32>>,
    schema: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// The rule by which a subject gets its name.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
enum SubjectStrategy {
    #[serde(rename = "TOPIC_NAME")]
    Topic,
    #[serde(rename = "RECORD_NAME")]
    Record,
    #[serde(rename = "TOPIC_RECORD_NAME")]
    TopicAndRecord,
}

/// The format, the subject and the schema that a request names for a key or a value.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct FieldSpec {
    format: Option<EmbeddedFormat>,
    subject: Option<String>,
    strategy: Option<SubjectStrategy>,
    id: Option<i32>,
    version: Option<i32>,
    text: Option<String>,
}

/// The encoding for a [`FieldSpec`], with the subject of its schema.
type FieldPlan = (PostedEncoding, Option<String>);

/// The encodings of one request, each looked up once.
#[derive(Default)]
pub(super) struct FieldPlans(Vec<(SchemaSide, FieldSpec, Result<FieldPlan, RestError>)>);

impl PostedField<'_> {
    /// Returns the spec and the JSON text of a field that was parsed from `body`.
    pub(super) fn into_parts(self, body: &Bytes) -> Result<(FieldSpec, Option<Bytes>), RestError> {
        let format = self.format.map(|name| name.parse().map_err(|()| invalid_parameter("type", &name))).transpose()?;
        let (id, version) = (self.schema_id.map(|id| id.0), self.schema_version.map(|version| version.0));
        let (subject, strategy, text) = (self.subject, self.subject_name_strategy, self.schema);
        let mut spec = FieldSpec { format, subject, strategy, id, version, text };
        let choices =
            [spec.id.is_some(), spec.version.is_some(), spec.text.is_some()].into_iter().filter(|is| *is).count();
        let names_schema = choices > 0 || spec.subject.is_some() || spec.strategy.is_some();
        let rule = match spec.format.map(EmbeddedFormat::language) {
            Some(None) if names_schema => "this type has no schema and no subject",
            None if spec.text.is_some() => "`schema` needs a `type`",
            _ if choices > 1 => "only one of `schema_id`, `schema_version` and `schema` may be set",
            _ if spec.subject.is_some() && spec.strategy.is_some() => "a `subject` needs no `subject_name_strategy`",
            named => {
                // Nothing at all is a null, and does not ask for the latest schema.
                spec.format = spec
                    .format
                    .or((named.is_none() && !names_schema && self.data.is_none()).then_some(EmbeddedFormat::Binary));
                return Ok((spec, self.data.map(|text| slice_of(body, text))));
            }
        };
        Err(RestError::new(400, rule))
    }
}

impl FieldSpec {
    async fn plan(&self, context: &ProxyContext, topic: &str, side: SchemaSide) -> Result<FieldPlan, RestError> {
        if let Some(plain) = self.format.and_then(PostedEncoding::plain) {
            return Ok((plain, None));
        }
        let (schemas, within) = (&context.caller.schemas, context.schema_context(topic));
        let subject = |schema: Option<&Schema>| self.subject(topic, side, schema).map(|it| qualified(&within, &it));
        let (id, schema, subject) =
            match (self.id, self.text.as_ref().zip(self.format.and_then(EmbeddedFormat::language))) {
                (Some(id), _) => {
                    let named = self.subject.as_ref().map_or(within.clone(), |it| qualified(&within, it));
                    let schema =
                        schemas.schema_in(context_of(&named), SchemaKey::Id(id)).await.map_err(schema_error)?;
                    let subject = subject(Some(&schema))?;
                    if self.subject.is_some() || self.strategy.is_some() {
                        check_subject(context, id, &subject).await?;
                    }
                    (id, schema, subject)
                }
                (None, Some((text, language))) => {
                    let source = SchemaSource::new(language, text.clone(), Vec::new());
                    let schema = schemas.parse("", &source).await.map_err(schema_error)?;
                    let subject = subject(Some(&schema))?;
                    (schemas.register(&subject, language, text, &[]).await.map_err(schema_error)?, schema, subject)
                }
                (None, None) => {
                    let subject = subject(None)?;
                    let (id, schema) = schemas.version(&subject, self.version).await.map_err(schema_error)?;
                    (id, schema, subject)
                }
            };
        Ok((PostedEncoding::with_schema(context, id, schema, self.format)?, Some(subject)))
    }

    fn subject(&self, topic: &str, side: SchemaSide, schema: Option<&Schema>) -> Result<String, RestError> {
        let record_name = || {
            let name = schema.and_then(|schema| schema.record_names().into_iter().next());
            name.ok_or_else(|| RestError::new(400, "this strategy needs the id or the text of a schema with a name"))
        };
        match (&self.subject, self.strategy.unwrap_or(SubjectStrategy::Topic)) {
            (Some(subject), _) => Ok(subject.clone()),
            (None, SubjectStrategy::Topic) => Ok(side.subject_of(topic)),
            (None, SubjectStrategy::Record) => record_name(),
            (None, SubjectStrategy::TopicAndRecord) => Ok(format!("{topic}-{}", record_name()?)),
        }
    }
}

/// Checks that a subject has the schema with this id.
async fn check_subject(context: &ProxyContext, id: i32, subject: &str) -> Result<(), RestError> {
    let subjects = context.caller.schemas.subjects_with(context_of(subject), id).await.map_err(schema_error)?;
    match subjects.iter().any(|it| it == subject) {
        true => Ok(()),
        false => Err(RestError::new(42205, format_args!("subject {subject} does not have the schema {id}"))),
    }
}

impl FieldPlans {
    /// Looks up the encoding for `spec`, unless it is known.
    ///
    /// # Errors
    /// The registry is unavailable. Other failures concern only the records with this spec.
    pub(super) async fn load(
        &mut self,
        context: &ProxyContext,
        topic: &str,
        side: SchemaSide,
        spec: &FieldSpec,
    ) -> Result<(), RestError> {
        if self.find(side, spec).is_none() && self.0.len() < PLANS_MAX {
            match Box::pin(spec.plan(context, topic, side)).await {
                Err(error) if error.is_transient => return Err(error),
                plan => self.0.push((side, spec.clone(), plan)),
            }
        }
        Ok(())
    }

    pub(super) fn encoding(&self, side: SchemaSide, spec: &FieldSpec) -> Result<&PostedEncoding, RestError> {
        self.get(side, spec).map(|(encoding, _)| encoding)
    }

    /// Returns what the response says about a key or a value of `size` bytes.
    pub(super) fn report(&self, side: SchemaSide, spec: &FieldSpec, size: usize) -> Result<Value, RestError> {
        let (encoding, subject) = self.get(side, spec)?;
        let mut report = json!({ "type": encoding.format().name(), "size": size });
        let of_schema = [
            ("subject", json!(subject)),
            ("schema_id", json!(encoding.schema_id())),
            ("schema_version", json!(spec.version)),
        ];
        for (name, value) in of_schema.into_iter().filter(|(_, value)| !value.is_null()) {
            report[name] = value;
        }
        Ok(report)
    }

    fn get(&self, side: SchemaSide, spec: &FieldSpec) -> Result<&FieldPlan, RestError> {
        let too_many = || RestError::new(422, format_args!("more than {PLANS_MAX} schemas are used at once"));
        self.find(side, spec).ok_or_else(too_many)?.as_ref().map_err(RestError::clone)
    }

    fn find(&self, side: SchemaSide, spec: &FieldSpec) -> Option<&Result<FieldPlan, RestError>> {
        self.0.iter().find(|known| known.0 == side && known.1 == *spec).map(|(.., plan)| plan)
    }
}
