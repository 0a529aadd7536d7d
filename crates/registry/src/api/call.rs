//! Reads the method and the target of a request, and says which right it needs.

use ailurus_rt::log_excerpt;
use ailurus_schema::SchemaKey;
use ailurus_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use percent_encoding::percent_decode_str;

use crate::error::{RefusalCode, RegistryRefusal, no_schema};
use crate::state::rules::VersionChoice;
use crate::stored::schema::SchemaGuid;
use crate::subject::{self, bare, prefix_of, qualified};

/// Maximum length of the path and the query in bytes. It fits the longest subject twice, with each
/// of its bytes escaped.
const TARGET_BYTES_MAX: usize = 16 << 10;
const _: () = assert!(TARGET_BYTES_MAX > 2 * 3 * subject::SUBJECT_BYTES_MAX);

/// A route of the registry's API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RegistryRoute {
    Root,
    Types,
    Contexts,
    Subjects,
    Schemas,
    ByKey(SchemaKey, SchemaPart),
    Versions,
    Version(VersionChoice),
    VersionText(VersionChoice),
    ReferencedBy(VersionChoice),
    WithMetadata,
    Register,
    LookUp,
    /// Compares with one version, or with those that the subject's level names.
    Compare(Option<VersionChoice>),
    DeleteSubject,
    DeleteVersion(VersionChoice),
    GetConfig,
    PutConfig,
    DeleteConfig,
    GetMode,
    PutMode,
    DeleteMode,
}

/// The part of a schema that a request by id or GUID asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SchemaPart {
    Whole,
    Text,
    Subjects,
    Versions,
    Ids,
}

/// The form in which the text of a schema is returned.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum TextForm {
    #[default]
    Stored,
    /// Protobuf as a descriptor. The other formats have no such form, and stay as they are.
    Serialized,
    /// With the types of its references written out.
    Resolved,
}

/// The parameters of a request, under Confluent's names. Those of its parameters that would change
/// an answer and are not supported are refused. Unknown ones are ignored.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct RegistryQuery {
    pub(crate) aliases: bool,
    pub(crate) deleted: bool,
    pub(crate) deleted_as_negative: bool,
    pub(crate) deleted_only: bool,
    pub(crate) default_to_global: bool,
    pub(crate) recursive: bool,
    pub(crate) fetch_max_id: bool,
    pub(crate) force: bool,
    pub(crate) latest_only: bool,
    pub(crate) normalize: bool,
    pub(crate) permanent: bool,
    pub(crate) verbose: bool,
    pub(crate) form: TextForm,
    /// Whether the subjects of references are returned with their contexts.
    pub(crate) qualifies_references: bool,
    pub(crate) offset: usize,
    limit: Option<usize>,
    /// A qualified name, or empty.
    pub(crate) subject: String,
    /// The beginning of qualified names. `:*:` stands for any context.
    pub(crate) subject_prefix: Option<String>,
    pub(crate) context_prefix: String,
    pub(crate) keys: Vec<String>,
    pub(crate) values: Vec<String>,
}

impl RegistryQuery {
    fn parse(text: &str, context: Option<&str>) -> Result<Self, RegistryRefusal> {
        let prefix = context.unwrap_or_default();
        let mut query =
            RegistryQuery { subject: prefix.to_owned(), subject_prefix: context.map(Into::into), ..Default::default() };
        for (name, value) in text.split('&').filter_map(|pair| pair.split_once('=')) {
            let value = decode(&value.replace('+', " "))?;
            let is_set = value.eq_ignore_ascii_case("true");
            match name {
                "deleted" => query.deleted = is_set,
                "deletedAsNegative" => query.deleted_as_negative = is_set,
                "deletedOnly" => query.deleted_only = is_set,
                "defaultToGlobal" => query.default_to_global = is_set,
                "fetchMaxId" => query.fetch_max_id = is_set,
                "force" => query.force = is_set,
                "latestOnly" => query.latest_only = is_set,
                "normalize" => query.normalize = is_set,
                "permanent" => query.permanent = is_set,
                "verbose" => query.verbose = is_set,
                "format" => query.form = text_form(&value)?,
                "referenceFormat" if value.eq_ignore_ascii_case("qualified") => query.qualifies_references = true,
                "aliases" => query.aliases = is_set,
                "referenceFormat" | "findTags" | "ruleType" if !value.is_empty() => {
                    return Err(unsupported(name, &value));
                }
                "recursive" => query.recursive = is_set,
                "contextPrefix" => query.context_prefix = value,
                "offset" => query.offset = count(name, &value)?.unwrap_or(0),
                "limit" => query.limit = count(name, &value)?.filter(|limit| *limit > 0),
                "subject" => query.subject = qualified(prefix, &value),
                "subjectPrefix" => query.subject_prefix = Some(qualified(prefix, &value)),
                "key" => query.keys.push(value),
                "value" => query.values.push(value),
                _ => {}
            }
        }
        Ok(query)
    }

    /// Returns the number of items up to the end of the requested page.
    pub(crate) fn page_end(&self) -> usize {
        self.limit.map_or(usize::MAX, |limit| limit.saturating_add(self.offset))
    }

    /// Returns the requested page of `items`.
    pub(crate) fn page<T>(&self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        items.into_iter().take(self.page_end()).skip(self.offset).collect()
    }
}

/// A right that a request needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Right<'a> {
    /// The operation.
    pub(crate) operation: Operation,
    /// An operation that is sufficient too.
    pub(crate) alternative: Option<Operation>,
    /// The type of the resource.
    pub(crate) resource_type: ResourceType,
    /// The name of the resource.
    pub(crate) name: &'a str,
}

impl Right<'_> {
    /// Returns the answer to a user who lacks the right.
    pub(crate) fn refusal(&self) -> RegistryRefusal {
        match self.resource_type {
            ResourceType::Cluster => RegistryRefusal::forbidden(self.operation, "the cluster"),
            _ => RegistryRefusal::forbidden(self.operation, format_args!("the subject '{}'", self.name)),
        }
    }
}

/// A request without its body.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RegistryCall {
    pub(crate) route: RegistryRoute,
    /// The qualified name in the path. It is empty if the request is about no subject or context.
    pub(crate) subject: String,
    pub(crate) query: RegistryQuery,
}

impl RegistryCall {
    /// Reads an HTTP method, and a path with its query.
    ///
    /// # Errors
    /// The registry has no such route, or a part of the target is invalid.
    pub(crate) fn parse(method: &str, target: &str) -> Result<Self, RegistryRefusal> {
        if target.len() > TARGET_BYTES_MAX {
            return Err(
                RefusalCode::BadRequest.because(format_args!("The URL has more than {TARGET_BYTES_MAX} bytes."))
            );
        }
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments = path.trim_matches('/').split('/').map(decode).collect::<Result<Vec<_>, _>>()?;
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        let (context, segments) = match &segments[..] {
            ["contexts", name, _, ..] if name.trim_matches(':').contains(':') => {
                return Err(RefusalCode::InvalidSubject.because("The name of a context must not contain a colon."));
            }
            ["contexts", name, rest @ ..] if !rest.is_empty() => (Some(prefix_of(name)), rest),
            all => (None, all),
        };
        let (route, name) = match route_of(method, segments) {
            Some(found) => found?,
            None if METHODS.iter().any(|other| route_of(other, segments).is_some()) => {
                return Err(RefusalCode::WrongMethod.because("HTTP 405 Method Not Allowed"));
            }
            None => return Err(RefusalCode::UnknownPath.because("HTTP 404 Not Found")),
        };
        let subject = qualified(context.as_deref().unwrap_or_default(), name);
        let call = RegistryCall { route, subject, query: RegistryQuery::parse(query, context.as_deref())? };
        if call.adds() {
            subject::check(&call.subject)?;
        }
        if route == RegistryRoute::Register && bare(&call.subject).is_empty() {
            return Err(RefusalCode::InvalidSubject.because("The name of the subject is empty."));
        }
        Ok(call)
    }

    /// Returns whether the request may add something, and so needs the topic.
    pub(crate) fn adds(&self) -> bool {
        matches!(self.route, RegistryRoute::Register | RegistryRoute::PutConfig | RegistryRoute::PutMode)
    }

    /// Returns whether an alias in the path stands for its subject. Settings belong to the alias.
    pub(crate) fn follows_alias(&self) -> bool {
        use RegistryRoute::*;
        !matches!(self.route, GetConfig | PutConfig | DeleteConfig | GetMode | PutMode | DeleteMode)
    }

    /// Returns the right that the request needs. Without one, its answer contains only what the
    /// user may see.
    pub(crate) fn right(&self) -> Option<Right<'_>> {
        use RegistryRoute::*;
        let on_cluster = Right {
            operation: Operation::AlterConfigs,
            alternative: None,
            resource_type: ResourceType::Cluster,
            name: CLUSTER_NAME,
        };
        let (operation, alternative) = match self.route {
            Root | Types | Contexts | Subjects | Schemas | ByKey(..) => return None,
            GetConfig | GetMode if self.subject.is_empty() => return None,
            // An import chooses ids, which all subjects share.
            PutMode | DeleteMode => return Some(on_cluster),
            PutConfig | DeleteConfig if self.subject.is_empty() => return Some(on_cluster),
            PutConfig | DeleteConfig => (Operation::AlterConfigs, None),
            GetConfig | GetMode => (Operation::Describe, Some(Operation::DescribeConfigs)),
            Versions | ReferencedBy(_) => (Operation::Describe, None),
            Version(_) | VersionText(_) | WithMetadata => (Operation::Read, None),
            LookUp | Compare(_) => (Operation::Read, Some(Operation::Write)),
            Register => (Operation::Write, None),
            DeleteSubject | DeleteVersion(_) => (Operation::Delete, None),
        };
        Some(Right { operation, alternative, resource_type: ResourceType::Subject, name: &self.subject })
    }
}

const METHODS: [&str; 4] = ["GET", "POST", "PUT", "DELETE"];

/// Returns the route of a path with the subject in it, or `None` if there is no such route.
fn route_of<'a>(method: &str, segments: &[&'a str]) -> Option<Result<(RegistryRoute, &'a str), RegistryRefusal>> {
    use RegistryRoute::*;
    let (route, subject) = match (method, segments) {
        ("GET" | "POST", [""]) => (Ok(Root), ""),
        ("GET", ["contexts"]) => (Ok(Contexts), ""),
        ("GET", ["schemas"]) => (Ok(Schemas), ""),
        ("GET", ["schemas", "types"]) => (Ok(Types), ""),
        ("GET", ["schemas", kind @ ("ids" | "guids"), key, part @ ..]) => {
            let part = part_of(kind, part)?;
            (key_of(kind, key).map(|key| ByKey(key, part)), "")
        }
        ("GET", ["subjects"]) => (Ok(Subjects), ""),
        ("POST", ["subjects", subject]) => (Ok(LookUp), *subject),
        ("DELETE", ["subjects", subject]) => (Ok(DeleteSubject), *subject),
        ("GET", ["subjects", subject, "metadata"]) => (Ok(WithMetadata), *subject),
        ("GET", ["subjects", subject, "versions"]) => (Ok(Versions), *subject),
        ("POST", ["subjects", subject, "versions"]) => (Ok(Register), *subject),
        ("GET", ["subjects", subject, "versions", it]) => (choice(it).map(Version), *subject),
        ("DELETE", ["subjects", subject, "versions", it]) => (choice(it).map(DeleteVersion), *subject),
        ("GET", ["subjects", subject, "versions", it, "schema"]) => (choice(it).map(VersionText), *subject),
        ("GET", ["subjects", subject, "versions", it, "referencedby"]) => (choice(it).map(ReferencedBy), *subject),
        ("POST", ["compatibility", "subjects", subject, "versions"]) => (Ok(Compare(None)), *subject),
        ("POST", ["compatibility", "subjects", subject, "versions", it]) => {
            (choice(it).map(Some).map(Compare), *subject)
        }
        (_, [kind @ ("config" | "mode"), subject @ ..]) if subject.len() <= 1 => {
            let routes =
                if *kind == "config" { [GetConfig, PutConfig, DeleteConfig] } else { [GetMode, PutMode, DeleteMode] };
            let place = ["GET", "PUT", "DELETE"].iter().position(|known| *known == method)?;
            (Ok(routes[place]), subject.first().copied().unwrap_or_default())
        }
        _ => return None,
    };
    Some(route.map(|route| (route, subject)))
}

fn part_of(kind: &str, segments: &[&str]) -> Option<SchemaPart> {
    match (kind, segments) {
        (_, []) => Some(SchemaPart::Whole),
        ("ids", ["schema"]) => Some(SchemaPart::Text),
        ("ids", ["subjects"]) => Some(SchemaPart::Subjects),
        ("ids", ["versions"]) => Some(SchemaPart::Versions),
        ("guids", ["ids"]) => Some(SchemaPart::Ids),
        _ => None,
    }
}

fn key_of(kind: &str, text: &str) -> Result<SchemaKey, RegistryRefusal> {
    match kind {
        "ids" => text.parse().map(SchemaKey::Id).map_err(|_| RefusalCode::UnknownPath.because("HTTP 404 Not Found")),
        _ => SchemaGuid::parse(text).map(|guid| SchemaKey::Guid(guid.0)).ok_or_else(|| no_schema(text)),
    }
}

fn choice(text: &str) -> Result<VersionChoice, RegistryRefusal> {
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(VersionChoice::Number(number)),
        Ok(-1) => Ok(VersionChoice::Latest),
        Err(_) if text.trim().eq_ignore_ascii_case("latest") => Ok(VersionChoice::Latest),
        _ => Err(RefusalCode::InvalidVersion.because(format_args!(
            "The specified version '{}' is not a valid version id. It must be between 1 and {}, or \"latest\".",
            log_excerpt(text),
            i32::MAX
        ))),
    }
}

fn text_form(name: &str) -> Result<TextForm, RegistryRefusal> {
    match name.to_ascii_lowercase().as_str() {
        "" | "default" => Ok(TextForm::Stored),
        "serialized" => Ok(TextForm::Serialized),
        "resolved" => Ok(TextForm::Resolved),
        _ => Err(unsupported("format", name)),
    }
}

fn unsupported(name: &str, value: &str) -> RegistryRefusal {
    RefusalCode::NotPermitted.because(format_args!("The parameter {name}={} is not supported.", log_excerpt(value)))
}

/// Reads a number of items. A negative one stands for the default.
fn count(name: &str, text: &str) -> Result<Option<usize>, RegistryRefusal> {
    let invalid = |_| RefusalCode::BadRequest.because(format_args!("The parameter {name} must be a whole number."));
    Ok(usize::try_from(text.parse::<i64>().map_err(invalid)?).ok())
}

fn decode(text: &str) -> Result<String, RegistryRefusal> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(Into::into).map_err(|_| RefusalCode::BadRequest.because("The URL is not in UTF-8."))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// A right on one name must not give access to a subject that is stored under another.
        #[test]
        fn any_target_is_refused_or_has_a_qualified_subject(
            method in proptest::sample::select(&METHODS[..]),
            context in "(/contexts/[:.a]{0,5})?",
            target in "/(subjects|config)/[:.*aé%2F]{0,7}(/versions)?(\\?(subject|limit)=[-:.a1%]{0,5})?",
        ) {
            if let Ok(call) = RegistryCall::parse(method, &(context + &target)) {
                prop_assert_eq!(qualified("", &call.subject), call.subject);
            }
        }
    }
}
