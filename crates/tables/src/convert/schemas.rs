//! The schemas of records, from the registry.

use std::collections::BTreeMap;

use ailurus_registry::SchemaRegistry;
use ailurus_schema::{Schema, SchemaKey};
use ailurus_settings::TopicConfig;

use crate::error::TableError;

/// The number of schemas that a shard remembers for one topic.
const SCHEMAS_MAX: usize = 32;

/// The schemas of one topic. A missing schema is not remembered, because it may still arrive.
pub(crate) struct RecordSchemas {
    registry: Option<SchemaRegistry>,
    known: BTreeMap<(Option<String>, SchemaKey), Schema>,
}

impl RecordSchemas {
    pub(crate) fn new(registry: Option<SchemaRegistry>) -> Self {
        RecordSchemas { registry, known: BTreeMap::new() }
    }

    /// Returns the schema with `key`, or the reason for which its records are rejected.
    ///
    /// # Errors
    /// The registry has not answered, so the records must wait.
    pub(crate) async fn find(
        &mut self,
        config: &TopicConfig,
        key: SchemaKey,
    ) -> Result<Result<Schema, String>, TableError> {
        let name = (config.schema_validation_context.clone(), key);
        if let Some(schema) = self.known.get(&name) {
            return Ok(Ok(schema.clone()));
        }
        let silent = || TableError::Unavailable("the schema registry does not answer".to_owned());
        let found = self.registry.ok_or_else(silent)?.find(config, key).await.ok_or_else(silent)?;
        if let Ok(schema) = &found {
            if self.known.len() == SCHEMAS_MAX {
                self.known.pop_first();
            }
            self.known.insert(name, schema.clone());
        }
        Ok(found)
    }
}
