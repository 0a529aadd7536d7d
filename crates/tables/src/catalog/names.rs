//! The names of tables.
//!
//! Readers take a dot for the end of a namespace, so it becomes an underscore. Kafka allows no two
//! topics that differ only in these characters. Rejected records have a namespace of their own, so
//! their table never has the name of another topic's.

use std::fmt;

use ailurus_iceberg::TableMetadata;
use ailurus_settings::BrokerConfig;
use serde::{Deserialize, Serialize};

use crate::error::TableError;

/// The end of the namespace for rejected records. The setting of the namespace cannot have it.
const REJECTED_SUFFIX: &str = "_rejected";

/// One of the two tables of a topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum TableKind {
    /// The table of the records.
    Records,
    /// The table of the records that could not be converted.
    Rejected,
}

/// The name of a table in its catalog, with the topic to which the table belongs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct TableName {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) topic: String,
}

impl TableKind {
    pub(super) fn namespace(self, settings: &BrokerConfig) -> String {
        settings.iceberg_catalog_namespace.clone() + if self == TableKind::Rejected { REJECTED_SUFFIX } else { "" }
    }
}

impl TableName {
    pub(super) fn new(topic: &str, kind: TableKind, settings: &BrokerConfig) -> Self {
        let is_glue =
            settings.iceberg_catalog_sigv4_region.is_some() && settings.iceberg_catalog_sigv4_service == "glue";
        // Glue lowers the case itself, and its engines accept no dashes.
        let name = if is_glue { topic.to_ascii_lowercase().replace(['.', '-'], "_") } else { topic.replace('.', "_") };
        TableName { namespace: kind.namespace(settings), name, topic: topic.to_owned() }
    }

    /// Returns whether the table is that of rejected records.
    pub(super) fn is_rejected(&self) -> bool {
        self.namespace.ends_with(REJECTED_SUFFIX)
    }

    /// Returns the property of the table that names its topic.
    pub(super) fn owner_property(&self) -> &'static str {
        if self.is_rejected() { "ailurus.rejected.topic" } else { "ailurus.topic" }
    }

    /// Checks that a table was created for this topic, and as this kind of table.
    pub(super) fn check_owner(&self, table: &TableMetadata) -> Result<(), TableError> {
        self.check_topic(table.properties.get(self.owner_property()).map(String::as_str))
    }

    /// Checks the value of [`TableName::owner_property`].
    pub(super) fn check_topic(&self, owner: Option<&str>) -> Result<(), TableError> {
        let (property, topic) = (self.owner_property(), self.topic.as_str());
        match owner == Some(topic) {
            true => Ok(()),
            false => Err(TableError::Stopped(format!(
                "the table for {self} belongs to another topic or program: it lacks the property {property}={topic}"
            ))),
        }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.name)
    }
}

#[cfg(test)]
mod tests {
    use ailurus_settings::BrokerSettings;

    use super::*;

    #[test]
    fn a_name_changes_only_as_far_as_its_catalog_requires() {
        let cases = [
            (None, TableKind::Records, "kafka.Shop_new-orders"),
            (None, TableKind::Rejected, "kafka_rejected.Shop_new-orders"),
            (Some("eu-west-1"), TableKind::Records, "kafka.shop_new_orders"),
        ];
        for (region, kind, expected) in cases {
            let mut settings = BrokerSettings::default().config();
            settings.iceberg_catalog_sigv4_region = region.map(str::to_owned);
            assert_eq!(TableName::new("Shop.new-orders", kind, &settings).to_string(), expected);
        }
    }
}
