//! A schema as it is stored, and the fingerprint by which it is found again.

use std::fmt;

use ailurus_base::crc::crc32c;
use ailurus_schema::SchemaFormat;
use ring::digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The use of another subject's version by a schema.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct StoredReference {
    /// The name by which the text refers to the other schema.
    pub(crate) name: String,
    /// The other subject. If it names no context, it is in that of the referring schema.
    pub(crate) subject: String,
    pub(crate) version: i32,
}

/// The fields of a data contract. They are stored and returned, and only clients interpret them.
#[derive(Clone, Default, PartialEq, Debug)]
pub(crate) struct DataContract {
    pub(crate) metadata: Option<Value>,
    pub(crate) rule_set: Option<Value>,
}

impl DataContract {
    /// Returns the contract with these fields, unless both are missing.
    pub(crate) fn of(metadata: Option<Value>, rule_set: Option<Value>) -> Option<Box<DataContract>> {
        let [metadata, rule_set] = [metadata, rule_set].map(|field| field.and_then(without_nulls));
        (metadata.is_some() || rule_set.is_some()).then(|| Box::new(DataContract { metadata, rule_set }))
    }

    /// Returns a text that is equal for equal contracts.
    fn text(&self) -> String {
        Value::from_iter([self.metadata.clone(), self.rule_set.clone()]).to_string()
    }
}

/// Sorts the keys of objects, and removes the fields that are null or empty. Clients differ in
/// whether they send those.
fn without_nulls(value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::Array(items) if items.is_empty() => None,
        Value::Array(items) => Some(items.into_iter().map(|it| without_nulls(it).unwrap_or_default()).collect()),
        Value::Object(fields) => {
            let mut kept: Vec<_> =
                fields.into_iter().filter_map(|(name, it)| Some((name, without_nulls(it)?))).collect();
            kept.sort_by(|one, other| one.0.cmp(&other.0));
            (!kept.is_empty()).then(|| kept.into_iter().collect())
        }
        other => Some(other),
    }
}

/// The text of a schema with everything that belongs to its id.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct StoredSchema {
    pub(crate) format: SchemaFormat,
    pub(crate) text: Box<str>,
    pub(crate) references: Box<[StoredReference]>,
    pub(crate) contract: Option<Box<DataContract>>,
    pub(crate) guid: SchemaGuid,
}

impl StoredSchema {
    /// Returns whether the GUID alone says if this schema equals one without a data contract. Other
    /// schemas must be parsed for that.
    pub(crate) fn is_plain(&self) -> bool {
        self.guid.is_fingerprint() && self.contract.is_none()
    }

    /// Returns an estimate of the memory, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        // An entry here and one in the index of referrers.
        let reference = |it: &StoredReference| 200 + it.name.len() + 2 * it.subject.len();
        let contract =
            self.contract.as_ref().map_or(0, |it| it.metadata.iter().chain(&it.rule_set).map(tree_bytes).sum());
        size_of::<Self>() + self.text.len() + self.references.iter().map(reference).sum::<usize>() + contract
    }
}

/// Returns an estimate of the memory of a JSON value, in bytes.
fn tree_bytes(value: &Value) -> usize {
    /// The size of a node of a map, which even one field needs.
    const NODE_BYTES: usize = 640;
    size_of::<Value>()
        + match value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.iter().map(tree_bytes).sum(),
            Value::Object(fields) => {
                NODE_BYTES + fields.iter().map(|(key, it)| 64 + key.len() + tree_bytes(it)).sum::<usize>()
            }
            _ => 0,
        }
}

/// The text of a stored schema of which a fingerprint is taken.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum SchemaSpelling {
    /// The text from which its GUID was computed, if that is a fingerprint.
    Stored,
    /// Avro with its references written out. Protobuf as this release prints it: release `03f02289`
    /// shortens some names further than `protoc` allows.
    Other,
}

/// The name of a schema in all contexts, which newer clients put into a header of their records.
///
/// The GUID of a schema that was registered here is its *fingerprint*: 12 bytes of the SHA-256 of
/// its identity, and their CRC. The CRC tells it from the GUIDs of other registries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct SchemaGuid(pub(crate) [u8; 16]);

impl SchemaGuid {
    const HASH_BYTES: usize = 12;

    /// Returns the fingerprint of a schema without a data contract.
    pub(crate) fn fingerprint(format: SchemaFormat, identity: &str, references: &[StoredReference]) -> Self {
        let mut references: Vec<_> = references.iter().collect();
        references.sort();
        let references = serde_json::to_vec(&references).expect("references are plain data");
        SchemaGuid::hash(&[format.name().as_bytes(), identity.as_bytes(), &references]).marked()
    }

    /// Returns the fingerprint of the same schema with `contract`.
    pub(crate) fn with(self, contract: Option<&DataContract>) -> Self {
        contract.map_or(self, |it| SchemaGuid::hash(&[&self.0, it.text().as_bytes()]).marked())
    }

    /// Returns a hash of the exact text of a schema and its other fields. It is no fingerprint.
    pub(crate) fn of_text(schema: &StoredSchema) -> Self {
        let references = serde_json::to_vec(&schema.references).expect("references are plain data");
        let contract = schema.contract.as_ref().map(|it| it.text()).unwrap_or_default();
        SchemaGuid::hash(&[schema.format.name().as_bytes(), schema.text.as_bytes(), &references, contract.as_bytes()])
    }

    /// Returns whether this registry has computed the GUID from the identity of its schema.
    pub(crate) fn is_fingerprint(self) -> bool {
        self == self.marked()
    }

    /// Reads the usual form of a UUID.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let digits = text.replace('-', "");
        let is_valid = digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        u128::from_str_radix(&digits, 16).ok().filter(|_| is_valid).map(|number| SchemaGuid(number.to_be_bytes()))
    }

    fn hash(parts: &[&[u8]]) -> Self {
        let mut hash = digest::Context::new(&digest::SHA256);
        for part in parts {
            hash.update(&(part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        SchemaGuid(*hash.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
    }

    fn marked(mut self) -> Self {
        let (hash, check) = self.0.split_at_mut(Self::HASH_BYTES);
        check.copy_from_slice(&crc32c(hash).to_be_bytes());
        self
    }
}

impl fmt::Display for SchemaGuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = format!("{:032x}", u128::from_be_bytes(self.0));
        write!(f, "{}-{}-{}-{}-{}", &all[..8], &all[8..12], &all[12..16], &all[16..20], &all[20..])
    }
}
