//! Finds all schemas that a schema needs, through its references and theirs.

use std::collections::BTreeSet;
use std::sync::Arc;

use ailurus_rt::log_excerpt;
use ailurus_schema::limits::{REFERENCES_MAX, TOTAL_BYTES_MAX};
use ailurus_schema::{ReferencedText, Schema, SchemaError, SchemaFormat};

use super::RegistryState;
use crate::error::{RefusalCode, RegistryRefusal, invalid_schema};
use crate::stored::schema::{StoredReference, StoredSchema};
use crate::subject::{context_of, qualified};

/// The schemas that a schema needs, under the names of their references. Each follows those that it
/// needs itself.
#[derive(Default)]
pub(crate) struct Dependencies(pub(crate) Vec<(String, Arc<StoredSchema>)>);

impl Dependencies {
    /// Parses a schema with these dependencies. Must not be called on a shard.
    pub(crate) fn parse(&self, format: SchemaFormat, text: &str) -> Result<Schema, SchemaError> {
        let referenced =
            |(name, it): &(String, Arc<StoredSchema>)| ReferencedText { name: name.clone(), text: it.text.to_string() };
        Schema::parse(format, text, &self.0.iter().map(referenced).collect::<Vec<_>>())
    }
}

impl RegistryState {
    /// Returns the dependencies of a schema in `context`. Of two references with the same name, the
    /// first one counts. This also ends cycles, which an import can create.
    pub(crate) fn dependencies(
        &self,
        context: &str,
        references: &[StoredReference],
    ) -> Result<Dependencies, RegistryRefusal> {
        let (mut found, mut names, mut bytes) = (Dependencies::default(), BTreeSet::new(), 0);
        // The schemas whose references are being followed, each with its context and the remaining
        // ones.
        let mut path = vec![(None, context.to_owned(), references.iter())];
        while let Some((_, context, remaining)) = path.last_mut() {
            let Some(reference) = remaining.find(|it| names.insert(&it.name)) else {
                found.0.extend(path.pop().and_then(|(schema, ..)| schema));
                continue;
            };
            let subject = qualified(context, &reference.subject);
            let schema = &self.version(&subject, reference.version).ok_or_else(|| unresolved(reference))?.schema;
            bytes += schema.text.len();
            if names.len() > REFERENCES_MAX || bytes > TOTAL_BYTES_MAX {
                return Err(too_many());
            }
            let entry = (reference.name.clone(), schema.clone());
            path.push((Some(entry), context_of(&subject).to_owned(), schema.references.iter()));
        }
        Ok(found)
    }
}

/// Returns the refusal of a reference to a version that does not exist.
pub(crate) fn unresolved(StoredReference { name, subject, version }: &StoredReference) -> RegistryRefusal {
    let (name, subject) = (log_excerpt(name), log_excerpt(subject));
    invalid_schema(format_args!("the reference '{name}' names version {version} of '{subject}', which does not exist"))
}

/// Returns the refusal of a schema with too many or too large dependencies.
pub(crate) fn too_many() -> RegistryRefusal {
    let mib = TOTAL_BYTES_MAX >> 20;
    let message = format!("A schema may need {REFERENCES_MAX} other schemas, with {mib} MiB of text in all.");
    RefusalCode::TooLarge.because(message)
}
