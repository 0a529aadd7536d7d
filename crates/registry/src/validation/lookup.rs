//! The questions of a shard to the leader of `_schemas`, and how the leader answers them.

use std::sync::Arc;

use ailurus_rt::log_excerpt;
use ailurus_schema::limits::TEXT_BYTES_MAX;
use ailurus_schema::{Schema, SchemaFormat, SchemaKey};
use serde::{Deserialize, Serialize};

use super::rules::{NameStrategy, PartRule};
use crate::error::{RefusalCode, RegistryError, RegistryRefusal, invalid_schema};
use crate::session::RegistrySession;
use crate::state::RegistryState;
use crate::stored::schema::{SchemaGuid, StoredSchema};
use crate::subject::SUBJECT_BYTES_MAX;

/// Maximum size of an encoded [`LookupAnswer`] in bytes: a text, a name, and their lengths.
pub(crate) const ANSWER_BYTES_MAX: usize = TEXT_BYTES_MAX + SUBJECT_BYTES_MAX + 64;

/// A [`SchemaKey`] between brokers.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum SentKey {
    Id(i32),
    Guid([u8; 16]),
}

/// Asks whether the schema with a key meets a rule, or for one of the texts that it consists of.
#[derive(Serialize, Deserialize)]
pub(crate) struct SchemaLookup {
    rule: PartRule,
    key: SentKey,
    /// The place of the text: the dependencies in their order, and then the schema itself.
    text: Option<u32>,
}

/// The answer to a [`SchemaLookup`].
#[derive(Serialize, Deserialize)]
pub(crate) enum LookupAnswer {
    /// The schema meets the rule.
    Accepted,
    /// The text of a dependency, with the name of its reference.
    Dependency(String, String),
    /// The text of the schema itself.
    Schema(SchemaFormat, String),
    /// The schema does not meet the rule, for this reason.
    Refused(String),
    /// The broker cannot answer at present.
    Unavailable,
}

impl SchemaLookup {
    pub(crate) fn new(rule: &PartRule, key: SchemaKey, text: Option<u32>) -> Self {
        let key = match key {
            SchemaKey::Id(id) => SentKey::Id(id),
            SchemaKey::Guid(guid) => SentKey::Guid(guid),
        };
        SchemaLookup { rule: rule.clone(), key, text }
    }

    /// Answers the question at the leader.
    pub(crate) async fn answer(self, session: RegistrySession) -> LookupAnswer {
        let answer = match self.text {
            None => self.judge(&session).await,
            Some(place) => session.ask(|state| self.text_at(state, place as usize)),
        };
        match (answer, session.finish().await) {
            (Ok(answer), Ok(_)) => answer,
            (Err(RegistryError::Refused(refusal)), Ok(_)) => LookupAnswer::Refused(refusal.message),
            _ => LookupAnswer::Unavailable,
        }
    }

    async fn judge(&self, session: &RegistrySession) -> Result<LookupAnswer, RegistryError> {
        let PartRule { topic, part, strategy, context, .. } = &self.rule;
        let schema = session.ask(|state| self.schema(state))?;
        let subjects: Vec<String> = if *strategy == NameStrategy::Topic {
            vec![format!("{context}{topic}-{}", part.name())]
        } else {
            let names = |parsed: Result<Schema, _>, _: &StoredSchema| parsed.map(|it| it.record_names());
            let names = session.with_parsed(context, schema, names).await?.map_err(invalid_schema)?;
            let before = if *strategy == NameStrategy::TopicRecord { format!("{topic}-") } else { String::new() };
            names.iter().map(|name| format!("{context}{before}{name}")).collect()
        };
        if session.look(|state| subjects.iter().any(|subject| self.is_version_of(state, subject)))? {
            return Ok(LookupAnswer::Accepted);
        }
        Ok(LookupAnswer::Refused(match subjects.first() {
            Some(subject) => format!("{} is no version of the subject {}", self.name(), log_excerpt(subject)),
            None => format!("{} has no record whose name could be its subject", self.name()),
        }))
    }

    fn text_at(&self, state: &RegistryState, place: usize) -> Result<LookupAnswer, RegistryRefusal> {
        let schema = self.schema(state)?;
        let dependencies = state.dependencies(&self.rule.context, &schema.references)?;
        let (name, text) = dependencies.0.get(place).map_or((None, &schema.text), |(name, it)| (Some(name), &it.text));
        if text.len() > TEXT_BYTES_MAX || name.is_some_and(|name| name.len() > SUBJECT_BYTES_MAX) {
            return Err(RefusalCode::TooLarge.because(format_args!("{} is too large to be parsed", self.name())));
        }
        Ok(match name {
            Some(name) => LookupAnswer::Dependency(name.clone(), text.to_string()),
            None => LookupAnswer::Schema(schema.format, text.to_string()),
        })
    }

    fn schema(&self, state: &RegistryState) -> Result<Arc<StoredSchema>, RegistryRefusal> {
        let found = match self.key {
            SentKey::Id(id) => state.schema(&self.rule.context, id),
            SentKey::Guid(guid) => state.with_guid(SchemaGuid(guid), "").next().map(|name| &state.indexed(name).schema),
        };
        found
            .cloned()
            .ok_or_else(|| RefusalCode::SchemaNotFound.because(format_args!("{} does not exist", self.name())))
    }

    /// Returns whether the schema is a version of `subject` that is not deleted.
    fn is_version_of(&self, state: &RegistryState, subject: &str) -> bool {
        let target = state.alias_target(subject);
        let subject = target.as_deref().unwrap_or(subject);
        let from: &mut dyn Iterator<Item = _> = match self.key {
            SentKey::Id(id) => &mut state.uses(&self.rule.context, id, subject),
            SentKey::Guid(guid) => &mut state.with_guid(SchemaGuid(guid), subject),
        };
        from.take_while(|(of, _)| **of == *subject).any(|name| !state.indexed(name).is_deleted)
    }

    fn name(&self) -> String {
        match self.key {
            SentKey::Id(id) => format!("the schema {id}"),
            SentKey::Guid(guid) => format!("the schema {}", SchemaGuid(guid)),
        }
    }
}
