//! The JSON documents of the registry's API, and the names of subjects in contexts.

use ailurus_schema::{SchemaFormat, SchemaKey};
use serde_json::{Map, Value, json};

use crate::failure::RegistryFailure;

/// The members of a schema's document that belong to Confluent's data contracts.
const CONTRACT_MEMBERS: [&str; 2] = ["metadata", "ruleSet"];

/// A schema that another schema uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaReference {
    /// The name by which the text refers to it: an Avro type, a Protobuf import, or a `$ref`.
    pub name: String,
    /// The subject of the referenced schema. By default, its context is that of the referrer.
    pub subject: String,
    /// The version of the referenced schema.
    pub version: i32,
}

/// A schema as a registry stores it.
#[derive(Clone, Debug, PartialEq)]
pub struct SchemaSource {
    /// The language of the text.
    pub format: SchemaFormat,
    /// The text.
    pub text: String,
    /// The schemas that the text uses directly.
    pub references: Vec<SchemaReference>,
    /// Metadata and rules, which this client only passes on.
    pub contract: Map<String, Value>,
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq)]
pub struct RegisteredVersion {
    /// The subject, with its context unless that is the default one.
    pub subject: String,
    /// The number of the version.
    pub version: i32,
    /// The id of the schema in the subject's context.
    pub id: i32,
    /// The GUID of the schema, if the registry has GUIDs.
    pub guid: Option<String>,
    /// The schema.
    pub source: SchemaSource,
}

impl SchemaSource {
    /// Returns a schema without metadata and rules.
    pub fn new(format: SchemaFormat, text: String, references: Vec<SchemaReference>) -> SchemaSource {
        SchemaSource { format, text, references, contract: Map::new() }
    }

    pub(crate) fn from_json(json: &Value) -> Result<SchemaSource, RegistryFailure> {
        let name = json["schemaType"].as_str().unwrap_or("AVRO");
        let format = SchemaFormat::named(name)
            .ok_or_else(|| RegistryFailure::Unusable(format!("the format {name} is not supported")))?;
        let reference = |json: &Value| {
            let (name, subject) = (text(json, "name")?, text(json, "subject")?);
            Ok(SchemaReference { name, subject, version: number(json, "version")? })
        };
        let references = json["references"].as_array().into_iter().flatten().map(reference);
        let present = CONTRACT_MEMBERS.into_iter().filter(|name| !json[name].is_null());
        Ok(SchemaSource {
            format,
            text: text(json, "schema")?,
            references: references.collect::<Result<_, RegistryFailure>>()?,
            contract: present.map(|name| (name.to_owned(), json[name].clone())).collect(),
        })
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut json = Value::Object(self.contract.clone());
        json["schemaType"] = self.format.name().into();
        json["schema"] = self.text.as_str().into();
        json["references"] = self.references.iter().map(SchemaReference::to_json).collect();
        json
    }
}

impl SchemaReference {
    /// Returns the reference as the API spells it.
    pub fn to_json(&self) -> Value {
        json!({ "name": self.name, "subject": self.subject, "version": self.version })
    }
}

impl RegisteredVersion {
    pub(crate) fn from_json(subject: &str, json: &Value) -> Result<RegisteredVersion, RegistryFailure> {
        let (version, id) = (number(json, "version")?, number(json, "id")?);
        let guid = json["guid"].as_str().map(str::to_owned);
        Ok(RegisteredVersion { subject: subject.to_owned(), version, id, guid, source: SchemaSource::from_json(json)? })
    }
}

/// Returns the beginning of a subject that names its context, such as `:.test:`. It is empty for
/// the default context.
pub fn context_of(subject: &str) -> &str {
    match subject.strip_prefix(":.").and_then(|rest| rest.find(':')) {
        None | Some(0) => "",
        Some(length) => &subject[..length + 3],
    }
}

/// Returns the beginning of the subjects of a context. Its name may have these marks already.
pub fn context_prefix(name: &str) -> String {
    match name.trim_matches(':').trim_start_matches('.') {
        "" => String::new(),
        name => format!(":.{name}:"),
    }
}

/// Returns the full name of a subject that a schema in `context` refers to.
pub fn qualified(context: &str, subject: &str) -> String {
    match subject.strip_prefix(":.:") {
        Some(in_default_context) => in_default_context.to_owned(),
        None if context_of(subject).is_empty() => format!("{context}{subject}"),
        None => subject.to_owned(),
    }
}

/// Returns an id, or a GUID in the form of a UUID.
pub fn key_text(key: SchemaKey) -> String {
    let guid = match key {
        SchemaKey::Id(id) => return id.to_string(),
        SchemaKey::Guid(guid) => format!("{:032x}", u128::from_be_bytes(guid)),
    };
    [&guid[..8], &guid[8..12], &guid[12..16], &guid[16..20], &guid[20..]].join("-")
}

pub(crate) fn text(json: &Value, member: &str) -> Result<String, RegistryFailure> {
    json[member].as_str().map(str::to_owned).ok_or_else(|| lacks(member))
}

pub(crate) fn number(json: &Value, member: &str) -> Result<i32, RegistryFailure> {
    as_number(&json[member]).ok_or_else(|| lacks(member))
}

pub(crate) fn lacks(member: &str) -> RegistryFailure {
    RegistryFailure::Malformed(format!("has no valid `{member}`"))
}

pub(crate) fn texts(json: &Value) -> Result<Vec<String>, RegistryFailure> {
    let all = json.as_array().and_then(|list| list.iter().map(|it| it.as_str().map(str::to_owned)).collect());
    all.ok_or_else(|| RegistryFailure::Malformed("is not a list of names".to_owned()))
}

pub(crate) fn numbers(json: &Value) -> Result<Vec<i32>, RegistryFailure> {
    let all = json.as_array().and_then(|list| list.iter().map(as_number).collect());
    all.ok_or_else(|| RegistryFailure::Malformed("is not a list of numbers".to_owned()))
}

fn as_number(json: &Value) -> Option<i32> {
    json.as_i64()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_stays_in_its_context_unless_it_names_another() {
        for (referrer, subject, expected) in [
            ("a", "b", "b"),
            (":.c:a", "b", ":.c:b"),
            (":.c:a", ":.d:b", ":.d:b"),
            (":.c:a", ":.:b", "b"),
            (":.:a", "b", "b"),
            (":.without-end", "b", "b"),
        ] {
            assert_eq!(qualified(context_of(referrer), subject), expected);
        }
    }
}
