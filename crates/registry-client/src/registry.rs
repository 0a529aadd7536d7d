//! The requests of the registry's REST API.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_client::Client;
use ailurus_rt::{self as rt, BorrowingFuture};
use ailurus_schema::{SchemaFormat, SchemaKey};
use bytes::Bytes;
use serde_json::{Value, json};

use crate::cache::ParsedSchemas;
use crate::documents::{self, RegisteredVersion, SchemaReference, SchemaSource};
use crate::failure::{RegistryFailure, if_found};
use crate::transport::{RegistryOfBrokers, RegistryTransport};

/// The size of a response from which it is parsed on the pool for blocking work.
const LARGE_RESPONSE_BYTES: usize = 32 << 10;
/// The number of subjects at which a list counts as endless.
const SUBJECTS_MAX: usize = 10_000_000;
/// The number of subjects that one request asks for.
const PAGE_SUBJECTS: usize = 4000;
/// The number of schemas that one request asks for, and the code if they are too large for that.
const PAGE_SCHEMAS: usize = 512;
const TOO_LARGE: i32 = 42209;
/// Registries that cut a page of subjects return at least this many.
const CUT_LIST_SUBJECTS_MIN: usize = 100;

/// A client of one schema registry. Clones are cheap, and share the schemas that were loaded.
#[derive(Clone)]
pub struct RegistryClient {
    transport: Rc<dyn RegistryTransport>,
    pub(crate) parsed: Rc<RefCell<ParsedSchemas>>,
}

/// Whether an answer includes the subjects and versions that are soft-deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SoftDeleted {
    /// Soft-deleted subjects and versions are left out.
    Hidden,
    /// Soft-deleted subjects and versions are included.
    Included,
}

/// A setting of a whole registry, a context or a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RegistrySetting {
    /// The compatibility level, such as `BACKWARD`.
    Compatibility,
    /// The mode, such as `READWRITE`.
    Mode,
    /// The policy for JSON Schema: `STRICT` or `LENIENT`.
    Policy,
    /// The subject for which a name stands.
    Alias,
}

impl SoftDeleted {
    fn parameter(self) -> &'static str {
        if self == SoftDeleted::Included { "deleted=true" } else { "deleted=false" }
    }
}

impl RegistrySetting {
    fn path(self, subject: Option<&str>) -> String {
        let root = if self == RegistrySetting::Mode { "/mode" } else { "/config" };
        subject.map_or(root.to_owned(), |subject| format!("{root}/{}", escaped(subject)))
    }

    /// Returns the names of the value in a request and in a response.
    fn members(self) -> (&'static str, &'static str) {
        match self {
            RegistrySetting::Compatibility => ("compatibility", "compatibilityLevel"),
            RegistrySetting::Mode => ("mode", "mode"),
            RegistrySetting::Policy => ("compatibilityPolicy", "compatibilityPolicy"),
            RegistrySetting::Alias => ("alias", "alias"),
        }
    }
}

impl RegistryClient {
    /// Returns the registry of the brokers, with the rights of `client`.
    pub fn of(client: Client) -> RegistryClient {
        RegistryClient::over(Rc::new(RegistryOfBrokers(client)))
    }

    /// Returns the registry behind `transport`.
    pub fn over(transport: Rc<dyn RegistryTransport>) -> RegistryClient {
        RegistryClient { transport, parsed: Rc::default() }
    }

    /// Returns the contexts other than the default one, each as the beginning of its subjects.
    pub async fn contexts(&self) -> Result<Vec<String>, RegistryFailure> {
        // Registries without contexts do not know the path.
        let Some(json) = if_found(self.get("/contexts".to_owned()).await)? else { return Ok(Vec::new()) };
        let prefixes = documents::texts(&json)?.into_iter().map(|name| documents::context_prefix(&name));
        Ok(prefixes.filter(|prefix| !prefix.is_empty()).collect())
    }

    /// Returns the subjects that begin with `prefix`, in their order.
    pub async fn subjects(&self, prefix: &str, deletions: SoftDeleted) -> Result<BTreeSet<String>, RegistryFailure> {
        let narrowed = if prefix.is_empty() { String::new() } else { format!("&subjectPrefix={}", escaped(prefix)) };
        let mut all = BTreeSet::new();
        // Some registries cut a page without saying so, and others ignore the offset.
        loop {
            let before = all.len();
            let page = format!("offset={before}&limit={PAGE_SUBJECTS}");
            let json = self.get(format!("/subjects?{}{narrowed}&{page}", deletions.parameter())).await?;
            all = rt::run_blocking(move || {
                all.extend(documents::texts(&json)?);
                Ok::<_, RegistryFailure>(all)
            })
            .await?;
            if all.len() > SUBJECTS_MAX {
                return Err(RegistryFailure::Malformed(format!("lists more than {SUBJECTS_MAX} subjects")));
            }
            if all.len() - before < CUT_LIST_SUBJECTS_MIN {
                all.retain(|subject| subject.starts_with(prefix));
                return Ok(all);
            }
        }
    }

    /// Returns the aliases of the subjects in `context`. Only the list of schemas names them.
    pub async fn aliases(&self, context: &str) -> Result<BTreeSet<String>, RegistryFailure> {
        let (mut seen, mut aliases, mut limit) = (BTreeSet::new(), BTreeSet::new(), PAGE_SCHEMAS);
        loop {
            let (before, prefix) = (seen.len(), escaped(context));
            let target =
                format!("/schemas?aliases=true&latestOnly=true&subjectPrefix={prefix}&offset={before}&limit={limit}");
            let json = match if_found(self.get(target).await) {
                Err(failure) if failure.code() == TOO_LARGE && limit > 1 => {
                    limit /= 2;
                    continue;
                }
                // Registries without this list have no aliases.
                page => page?.unwrap_or_default(),
            };
            for schema in json.as_array().into_iter().flatten() {
                seen.insert(documents::text(schema, "subject")?);
                aliases.extend(
                    schema["aliases"].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned),
                );
            }
            if seen.len() == before || seen.len() > SUBJECTS_MAX {
                return Ok(aliases);
            }
        }
    }

    /// Returns the subjects that have the schema with this id in `context`, also soft-deleted ones.
    pub async fn subjects_with(&self, context: &str, id: i32) -> Result<Vec<String>, RegistryFailure> {
        documents::texts(&self.get(format!("/schemas/ids/{id}/subjects?deleted=true{}", within(context))).await?)
    }

    /// Returns the highest id that `context` has had, if the registry tells it. `known` is any id
    /// of the context.
    pub async fn highest_id(&self, context: &str, known: i32) -> Result<Option<i32>, RegistryFailure> {
        let json = self.get(format!("/schemas/ids/{known}?fetchMaxId=true{}", within(context))).await?;
        (!json["maxId"].is_null()).then(|| documents::number(&json, "maxId")).transpose()
    }

    /// Returns the numbers of a subject's versions in ascending order, each with whether it is
    /// soft-deleted.
    pub async fn versions(&self, subject: &str) -> Result<Vec<(i32, bool)>, RegistryFailure> {
        let path = format!("/subjects/{}/versions", escaped(subject));
        let mut all = documents::numbers(&self.get(format!("{path}?deleted=true")).await?)?;
        let live = if_found(self.get(path).await)?.map_or(Ok(Vec::new()), |json| documents::numbers(&json))?;
        let live = BTreeSet::from_iter(live);
        all.sort_unstable();
        Ok(all.into_iter().map(|version| (version, !live.contains(&version))).collect())
    }

    /// Returns a version of a subject, also a soft-deleted one, or the latest that is not deleted.
    pub async fn stored(&self, subject: &str, version: Option<i32>) -> Result<RegisteredVersion, RegistryFailure> {
        let which = version.map_or("latest".to_owned(), |version| format!("{version}?deleted=true"));
        RegisteredVersion::from_json(
            subject,
            &self.get(format!("/subjects/{}/versions/{which}", escaped(subject))).await?,
        )
    }

    /// Returns the schema with this id in `context`, or with this GUID.
    pub async fn source(&self, context: &str, key: SchemaKey) -> Result<SchemaSource, RegistryFailure> {
        let target = match key {
            SchemaKey::Id(id) if context.is_empty() => format!("/schemas/ids/{id}"),
            SchemaKey::Id(id) => format!("/schemas/ids/{id}?subject={}", escaped(context)),
            SchemaKey::Guid(_) => format!("/schemas/guids/{}", documents::key_text(key)),
        };
        SchemaSource::from_json(&self.get(target).await?)
    }

    /// Returns the ids of the schemas that refer to a version.
    pub async fn referrers(&self, subject: &str, version: i32) -> Result<Vec<i32>, RegistryFailure> {
        documents::numbers(&self.get(format!("/subjects/{}/versions/{version}/referencedby", escaped(subject))).await?)
    }

    /// Adds a schema to a subject unless the subject has it, and returns its id.
    pub async fn register(
        &self,
        subject: &str,
        format: SchemaFormat,
        text: &str,
        references: &[SchemaReference],
    ) -> Result<i32, RegistryFailure> {
        self.add(subject, &SchemaSource::new(format, text.to_owned(), references.to_vec()), false).await
    }

    /// Like [`RegistryClient::register`]. With `normalize`, the registry stores the schema's normal
    /// form.
    pub async fn add(&self, subject: &str, source: &SchemaSource, normalize: bool) -> Result<i32, RegistryFailure> {
        let target = format!("/subjects/{}/versions{}", escaped(subject), normalizing(normalize));
        documents::number(&self.call("POST", target, source.to_json()).await?, "id")
    }

    /// Adds a version with its own number and id, which needs the mode `IMPORT`. Returns the id
    /// that the registry has given it.
    pub async fn import(&self, version: &RegisteredVersion) -> Result<i32, RegistryFailure> {
        let mut body = version.source.to_json();
        body["id"] = version.id.into();
        body["version"] = version.version.into();
        if let Some(guid) = &version.guid {
            body["guid"] = guid.as_str().into();
        }
        let target = format!("/subjects/{}/versions", escaped(&version.subject));
        documents::number(&self.call("POST", target, body).await?, "id")
    }

    /// Returns the version of a subject that has this schema, if there is one.
    pub async fn look_up(
        &self,
        subject: &str,
        source: &SchemaSource,
        normalize: bool,
    ) -> Result<Option<RegisteredVersion>, RegistryFailure> {
        let target = format!("/subjects/{}{}", escaped(subject), normalizing(normalize));
        let found = if_found(self.call("POST", target, source.to_json()).await)?;
        found.map(|json| RegisteredVersion::from_json(subject, &json)).transpose()
    }

    /// Returns the reasons why a schema is incompatible with one version of a subject, or with all
    /// versions that the subject's level concerns. A compatible schema has none.
    pub async fn incompatibilities(
        &self,
        subject: &str,
        version: Option<i32>,
        source: &SchemaSource,
    ) -> Result<Vec<String>, RegistryFailure> {
        let which = version.map_or(String::new(), |version| format!("/{version}"));
        let target = format!("/compatibility/subjects/{}/versions{which}?verbose=true", escaped(subject));
        let json = self.call("POST", target, source.to_json()).await?;
        match (json["is_compatible"].as_bool(), json["messages"].as_array()) {
            (None, _) => Err(documents::lacks("is_compatible")),
            (Some(true), _) => Ok(Vec::new()),
            (Some(false), Some(messages)) if !messages.is_empty() => documents::texts(&json["messages"]),
            (Some(false), _) => Ok(vec!["the registry names no reason".to_owned()]),
        }
    }

    /// Deletes a version, or a whole subject. A permanent deletion must follow a soft one.
    pub async fn delete(&self, subject: &str, version: Option<i32>, is_permanent: bool) -> Result<(), RegistryFailure> {
        let which = version.map_or(String::new(), |version| format!("/versions/{version}"));
        let target = format!("/subjects/{}{which}?permanent={is_permanent}", escaped(subject));
        self.call("DELETE", target, Value::Null).await.map(drop)
    }

    /// Returns the value that the whole registry has for a setting.
    pub async fn global(&self, setting: RegistrySetting) -> Result<String, RegistryFailure> {
        documents::text(&self.get(setting.path(None)).await?, setting.members().1)
    }

    /// Returns the value that is set for a subject or a context itself, if there is one.
    pub async fn own(&self, setting: RegistrySetting, subject: &str) -> Result<Option<String>, RegistryFailure> {
        let json = if_found(self.get(setting.path(Some(subject))).await)?;
        Ok(json.and_then(|json| json[setting.members().1].as_str().map(str::to_owned)))
    }

    /// Returns the level, the policy and the alias that are set for a subject, a context, or with
    /// `None` for the whole registry.
    pub async fn configuration(
        &self,
        subject: Option<&str>,
    ) -> Result<Vec<(RegistrySetting, String)>, RegistryFailure> {
        use RegistrySetting::{Alias, Compatibility, Policy};
        let json = if_found(self.get(Compatibility.path(subject)).await)?.unwrap_or_default();
        let value = |setting: RegistrySetting| json[setting.members().1].as_str().filter(|it| !it.is_empty());
        Ok([Compatibility, Policy, Alias].into_iter().filter_map(|it| Some((it, value(it)?.to_owned()))).collect())
    }

    /// Returns the value that applies to a subject.
    pub async fn effective(&self, setting: RegistrySetting, subject: &str) -> Result<String, RegistryFailure> {
        let json = if_found(self.get(format!("{}?defaultToGlobal=true", setting.path(Some(subject)))).await)?;
        match json.as_ref().and_then(|json| json[setting.members().1].as_str()) {
            Some(value) => Ok(value.to_owned()),
            // Older registries ignore the parameter.
            None => self.global(setting).await,
        }
    }

    /// Changes a setting of a subject, a context, or with `None` of the whole registry.
    /// `is_forced` permits the mode `IMPORT` where schemas exist.
    pub async fn set(
        &self,
        setting: RegistrySetting,
        subject: Option<&str>,
        value: &str,
        is_forced: bool,
    ) -> Result<(), RegistryFailure> {
        let target = format!("{}{}", setting.path(subject), if is_forced { "?force=true" } else { "" });
        self.call("PUT", target, json!({ setting.members().0: value })).await.map(drop)
    }

    /// Removes the own value of a subject or a context, if it has one.
    pub async fn unset(&self, setting: RegistrySetting, subject: &str) -> Result<(), RegistryFailure> {
        if_found(self.call("DELETE", setting.path(Some(subject)), Value::Null).await).map(drop)
    }

    fn get(&self, target: String) -> BorrowingFuture<'_, Result<Value, RegistryFailure>> {
        self.call("GET", target, Value::Null)
    }

    /// Sends a request, without a body if `body` is null, and returns the JSON of a success.
    fn call(
        &self,
        method: &'static str,
        target: String,
        body: Value,
    ) -> BorrowingFuture<'_, Result<Value, RegistryFailure>> {
        Box::pin(async move {
            let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
            let response = self.transport.call(method, &target, body).await?;
            if !(200..300).contains(&response.status) {
                return Err(RegistryFailure::of_response(response.status, &response.body));
            }
            let is_large = response.body.len() >= LARGE_RESPONSE_BYTES;
            let parse = move || match response.body.is_empty() {
                true => Ok(Value::Null),
                false => serde_json::from_slice(&response.body),
            };
            let json = if is_large { rt::run_blocking(parse).await } else { parse() };
            json.map_err(|error| RegistryFailure::Malformed(format!("is not JSON: {error}")))
        })
    }
}

/// Returns the further parameter that selects the context of an id.
fn within(context: &str) -> String {
    if context.is_empty() { String::new() } else { format!("&subject={}", escaped(context)) }
}

/// Without the parameter, the setting of the subject decides.
fn normalizing(normalize: bool) -> &'static str {
    if normalize { "?normalize=true" } else { "" }
}

/// Percent-encodes a segment of a path, or the value of a parameter.
fn escaped(name: &str) -> String {
    let mut out = String::with_capacity(name.len());
    // A server would take a segment of dots for a step in the path.
    let keeps_dots = name.contains(|c| c != '.');
    for byte in name.bytes() {
        match byte.is_ascii_alphanumeric() || b"-_~".contains(&byte) || (byte == b'.' && keeps_dots) {
            true => out.push(byte.into()),
            false => out.push_str(&format!("%{byte:02X}")),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_cannot_change_the_path() {
        assert_eq!(escaped("a.b/c?é +"), "a.b%2Fc%3F%C3%A9%20%2B");
        assert_eq!(escaped(".."), "%2E%2E");
    }
}
