//! An external REST catalog without random faults, whose tables a test changes directly.

use std::collections::BTreeMap;

use ailurus_iceberg::{TableCommit, TableCreation, TableMetadata, TableUpdate, uuid_text};
use ailurus_rt as rt;
use serde_json::{Value, json};

/// A catalog with one table in each namespace.
#[derive(Default)]
pub struct PlainCatalog {
    /// The response to the load of each table, by its namespace.
    pub tables: BTreeMap<String, Value>,
    /// Whether a commit with a new schema is refused.
    pub refuses_schemas: bool,
}

impl PlainCatalog {
    /// Returns the metadata of a table that exists.
    pub fn metadata(&self, namespace: &str) -> TableMetadata {
        TableMetadata::from_json(&self.tables[namespace]["metadata"]).expect("the table has version 2")
    }

    /// Returns the status and the body of the response to a request.
    pub fn serve(&mut self, method: &str, url: &str, body: &[u8]) -> (u16, Value) {
        let body = || serde_json::from_slice::<Value>(body).expect("a request has JSON");
        match (method, &Vec::from_iter(url.split('/').skip(4))[..]) {
            ("GET", ["config"]) => (200, json!({})),
            ("POST", [_, namespace, "tables"]) => {
                let TableCreation { location, schema, spec, properties, .. } =
                    TableCreation::from_json(&body()).expect("the creation is valid");
                let (uuid, location) = (uuid_text(rt::random_u128()), location.expect("the brokers choose the folder"));
                self.publish(namespace, &TableMetadata::new(uuid, location, schema, spec, properties, rt::unix_ms()))
            }
            (_, [_, namespace, ..]) if !self.tables.contains_key(*namespace) => refuse(404, "NoSuchTableException"),
            ("GET", [_, namespace, ..]) => (200, self.tables[*namespace].clone()),
            ("DELETE", [_, namespace, ..]) => (200, json!(self.tables.remove(*namespace))),
            ("POST", [_, namespace, ..]) => {
                self.commit(namespace, &TableCommit::from_json(&body()).expect("the commit is valid"))
            }
            _ => panic!("the catalog does not expect {method} {url}"),
        }
    }

    fn commit(&mut self, namespace: &str, commit: &TableCommit) -> (u16, Value) {
        if self.refuses_schemas && commit.updates.iter().any(|it| matches!(it, TableUpdate::AddSchema(_))) {
            return refuse(400, "ValidationException");
        }
        match commit.apply(&self.metadata(namespace), None, rt::unix_ms()) {
            Ok(metadata) => self.publish(namespace, &metadata),
            Err(_) => refuse(409, "CommitFailedException"),
        }
    }

    fn publish(&mut self, namespace: &str, metadata: &TableMetadata) -> (u16, Value) {
        let location = format!("{}/metadata/{}.metadata.json", metadata.location, rt::random_u64());
        let table = json!({"metadata-location": location, "metadata": metadata.to_json()});
        self.tables.insert(namespace.to_owned(), table.clone());
        (200, table)
    }
}

fn refuse(status: u16, kind: &str) -> (u16, Value) {
    (status, json!({"error": {"message": kind, "type": kind}}))
}
