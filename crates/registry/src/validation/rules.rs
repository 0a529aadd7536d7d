//! The validation rules that follow from a topic's settings.

use ailurus_schema::framing;
use ailurus_settings::TopicConfig;
use serde::{Deserialize, Serialize};

use crate::subject::prefix_of;

/// The part of a record that a schema describes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum CheckedPart {
    Key,
    Value,
}

impl CheckedPart {
    pub(crate) fn name(self) -> &'static str {
        match self {
            CheckedPart::Key => "key",
            CheckedPart::Value => "value",
        }
    }

    /// Returns the header in which a record may name the schema of this part.
    #[inline]
    pub(crate) fn header(self) -> &'static [u8] {
        match self {
            CheckedPart::Key => framing::KEY_HEADER.as_bytes(),
            CheckedPart::Value => framing::VALUE_HEADER.as_bytes(),
        }
    }
}

/// The way in which producers name the subject of a schema.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum NameStrategy {
    /// `<topic>-key` or `<topic>-value`.
    Topic,
    /// The name of the record in the schema.
    Record,
    /// `<topic>-<name of the record>`.
    TopicRecord,
}

impl NameStrategy {
    /// Reads a checked setting, which is the name of a class with or without its package.
    fn named(class: &str) -> Self {
        match class.rsplit('.').next() {
            Some("RecordNameStrategy") => NameStrategy::Record,
            Some("TopicRecordNameStrategy") => NameStrategy::TopicRecord,
            _ => NameStrategy::Topic,
        }
    }
}

/// A topic's validation rule for either its keys or its values.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct PartRule {
    pub(crate) topic: String,
    pub(crate) part: CheckedPart,
    pub(crate) strategy: NameStrategy,
    /// The prefix of the context of the subjects.
    pub(crate) context: String,
    pub(crate) decodes: bool,
}

impl PartRule {
    pub(crate) fn new(topic: &str, part: CheckedPart, config: &TopicConfig) -> PartRule {
        let strategy = match part {
            CheckedPart::Key => &config.key_subject_name_strategy,
            CheckedPart::Value => &config.value_subject_name_strategy,
        };
        PartRule {
            topic: topic.to_owned(),
            part,
            strategy: NameStrategy::named(strategy),
            context: prefix_of(
                config.schema_validation_context.as_deref().filter(|it| *it != "default").unwrap_or_default(),
            ),
            decodes: config.schema_validation_decode,
        }
    }
}

/// The validation rules of a topic: at most one for keys, and one for values.
#[derive(Clone, Debug)]
pub(crate) struct SchemaRules(pub(crate) Vec<PartRule>);

impl SchemaRules {
    pub(crate) fn new(topic: &str, config: &TopicConfig) -> SchemaRules {
        let parts =
            [(CheckedPart::Key, config.key_schema_validation), (CheckedPart::Value, config.value_schema_validation)];
        let checked = parts.into_iter().filter(|(_, is_checked)| *is_checked);
        SchemaRules(checked.map(|(part, _)| PartRule::new(topic, part, config)).collect())
    }
}
