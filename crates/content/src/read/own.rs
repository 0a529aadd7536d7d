//! Reads a document in the format of Ailurus.

use ailurus_security::acl::{Acl, CLUSTER_NAME, ResourceType, RoleMembership, WILDCARD};
use ailurus_security::quota::{CLIENT_ID, IP, Key, USER};
use ailurus_security::users::{self, ScramHash};
use ailurus_settings::Unit;

use super::collected::{NAME_LIMIT, ReadContent, declare, operations};
use super::fields::{self, FieldRow};
use super::object::{CheckedMapping, ReadResult, excerpt, text_of};
use crate::error::{ContentError, FilePlace};
use crate::model::{ContentKind, Declared, MirrorContent, ReferenceContent, SchemaContent, SchemaOrigin, UserContent};
use crate::yaml::tree::YamlNode;

/// The fields of an ACL that list resources.
pub(crate) const RESOURCE_FIELDS: [(&str, ResourceType); 6] = [
    ("topics", ResourceType::Topic),
    ("groups", ResourceType::Group),
    ("transactional_ids", ResourceType::TransactionalId),
    ("delegation_tokens", ResourceType::DelegationToken),
    ("users", ResourceType::User),
    ("subjects", ResourceType::Subject),
];

/// Each entity type of quotas, with the fields for its name and for its default.
pub(crate) const CLIENT_FIELDS: [(&str, &str, &str); 3] =
    [(USER, "user", "default_user"), (CLIENT_ID, "client_id", "default_client_id"), (IP, "ip", "default_ip")];

type EntryReader = fn(&mut ReadContent, &CheckedMapping<'_>) -> ReadResult<()>;

/// The sections that are lists: the field, the name of an entry, its fields, and its reader.
const LISTS: [(&str, &str, &[FieldRow], EntryReader); 8] = [
    ("topics", "a topic", fields::TOPIC, topic),
    ("groups", "a group", fields::GROUP, group),
    ("users", "a user", fields::USER, user),
    ("roles", "a role", fields::ROLE, role),
    ("acls", "an ACL", fields::ACL, acl),
    ("quotas", "a quota", fields::QUOTA, quota),
    ("schemas", "a schema", fields::SCHEMA, schema),
    ("mirrors", "a mirror", fields::MIRROR, mirror),
];

/// Reads a document, and returns the first error of each entry.
pub(super) fn read(into: &mut ReadContent, node: &YamlNode) -> Vec<ContentError> {
    let document = match CheckedMapping::document(node) {
        Ok(document) => document,
        Err(error) => return vec![error],
    };
    let mut errors = Vec::from_iter(single_sections(into, &document).err());
    for (section, what, rows, reader) in LISTS {
        let entries = document.items(section).iter().map(|item| CheckedMapping::new(item, what, rows));
        errors.extend(entries.filter_map(|entry| entry.and_then(|entry| reader(into, &entry)).err()));
    }
    errors
}

fn single_sections(into: &mut ReadContent, document: &CheckedMapping<'_>) -> ReadResult<()> {
    into.add_cluster_settings(document.get("settings"))?;
    if let Some(level) = document.word("schema_compatibility")? {
        compatibility(into, None, level, document.place_of("schema_compatibility"))?;
    }
    if let Some(keep) = document.mapping("keep")? {
        into.content.kept.topics.extend(kept_patterns(&keep, "topics")?);
        into.content
            .kept
            .users
            .extend(kept_patterns(&keep, "users")?.iter().map(|it| it.trim_start_matches("User:").to_owned()));
        into.content.kept.groups.extend(kept_patterns(&keep, "groups")?);
        into.content.kept.subjects.extend(kept_patterns(&keep, "subjects")?);
    }
    Ok(())
}

/// Reads a list of `keep`. An entry that was meant as a list or as a regular expression is an
/// error, because `--prune` would delete the objects that it should protect.
fn kept_patterns(keep: &CheckedMapping<'_>, field: &str) -> ReadResult<Vec<String>> {
    let pattern = |node: &YamlNode| {
        let text = text_of(node, field)?;
        let is_wrong = |c: char| match field {
            "topics" => !c.is_ascii_alphanumeric() && !"._-*?".contains(c),
            // The subject of a certificate has commas.
            _ => c == '^' || (c == ',' && !text.contains('=')),
        };
        if text.contains(is_wrong) || text.starts_with(".*") || text.contains("-.*") || text.contains("_.*") {
            let rule = "each entry is one name, in which `*` matches any characters and `?` matches one";
            return Err(node
                .place
                .error(format!("`{}` looks like a list or a regular expression; {rule}", excerpt(text))));
        }
        Ok(text.to_owned())
    };
    keep.items(field).iter().map(pattern).collect()
}

fn topic(into: &mut ReadContent, topic: &CheckedMapping<'_>) -> ReadResult<()> {
    into.add_topic(topic.name("name")?, topic, "settings", topic.place())
}

fn group(into: &mut ReadContent, group: &CheckedMapping<'_>) -> ReadResult<()> {
    let (name, settings) = (group.name("name")?, into.own_settings(ContentKind::Groups, group.get("settings"))?);
    declare(&mut into.content.groups, name.to_owned(), &format!("group {name}"), settings, group.place())
}

fn user(into: &mut ReadContent, user: &CheckedMapping<'_>) -> ReadResult<()> {
    let (name, words) = (user.name("name")?, user.words("mechanisms")?);
    users::check_name(name, NAME_LIMIT).map_err(|why| user.place().error(why))?;
    let mechanisms = ScramHash::ALL.into_iter().filter(|hash| words.is_empty() || words.contains(&hash.name()));
    let value = UserContent { password: user.secret("password")?, mechanisms: mechanisms.collect() };
    declare(&mut into.content.users, name.to_owned(), &format!("user {name}"), value, user.place())
}

fn role(into: &mut ReadContent, role: &CheckedMapping<'_>) -> ReadResult<()> {
    for member in role.texts("members")? {
        let membership = RoleMembership { role: role.name("name")?.to_owned(), member };
        membership.validate(NAME_LIMIT).map_err(|why| role.place().error(why))?;
        into.content.roles.insert(membership, role.place().clone());
    }
    Ok(())
}

fn acl(into: &mut ReadContent, entry: &CheckedMapping<'_>) -> ReadResult<()> {
    let (place, is_prefix) = (entry.place(), entry.boolean("prefixed")?.unwrap_or(false));
    let (allows, principals) = match (entry.some_texts("allow")?, entry.some_texts("deny")?) {
        (Some(principals), None) => (true, principals),
        (None, Some(principals)) => (false, principals),
        _ => return Err(place.error("an ACL has either `allow` or `deny`, with principals like User:shop")),
    };
    let mut resources = Vec::new();
    for (field, resource_type) in RESOURCE_FIELDS {
        resources.extend(entry.texts(field)?.into_iter().map(|name| (resource_type, name, is_prefix)));
    }
    if entry.boolean("cluster")? == Some(true) {
        resources.push((ResourceType::Cluster, CLUSTER_NAME.to_owned(), is_prefix && resources.is_empty()));
    }
    let operations = operations(entry, "operations")?;
    if resources.is_empty() || operations.is_empty() {
        return Err(place.error("an ACL needs an operation, and a resource like `topics: [orders]` or `cluster: true`"));
    }
    let hosts = entry.some_texts("hosts")?.unwrap_or(vec![WILDCARD.to_owned()]);
    into.count_acls(&[resources.len(), principals.len(), hosts.len(), operations.len()], place)?;
    for (resource_type, name, is_prefix) in resources {
        if name.ends_with('*') && (name.len() > 1 || is_prefix) {
            let advice = "an ACL takes * only as a whole name; for the beginning of names, write `prefixed: true`";
            into.notes.push(place.error(format!("`{name}` is not a pattern: {advice} without *")));
        }
        for (principal, host) in principals.iter().flat_map(|it| hosts.iter().map(move |host| (it, host))) {
            for &operation in &operations {
                let (name, principal, host) = (name.clone(), principal.clone(), host.clone());
                into.add_acl(Acl { resource_type, name, is_prefix, principal, host, operation, allows }, place)?;
            }
        }
    }
    Ok(())
}

fn quota(into: &mut ReadContent, quota: &CheckedMapping<'_>) -> ReadResult<()> {
    let mut clients = Vec::new();
    for (kind, named, default) in CLIENT_FIELDS {
        clients.extend(quota.text(named)?.map(|name| (kind, Some(name))));
        clients.extend((quota.boolean(default)? == Some(true)).then_some((kind, None)));
    }
    if clients.is_empty() {
        return Err(quota.place().error("a quota needs `user`, `client_id` or `ip`, or a default like `default_user`"));
    }
    into.add_quota(&clients, quota, Key::ALL.into_iter().map(Key::name))
}

fn compatibility(into: &mut ReadContent, subject: Option<&str>, level: &str, place: &FilePlace) -> ReadResult<()> {
    let (levels, key) = (&mut into.content.compatibility, subject.map(str::to_owned));
    match levels.get(&key).is_some_and(|first| first.value == level) {
        true => Ok(()),
        false => declare(levels, key, "this compatibility level", level.to_owned(), place),
    }
}

fn schema(into: &mut ReadContent, entry: &CheckedMapping<'_>) -> ReadResult<()> {
    let (subject, place, level) = (entry.name("subject")?, entry.place(), entry.word("compatibility")?);
    if let Some(level) = level {
        compatibility(into, Some(subject), level, place)?;
    }
    let file = entry.text("file")?;
    let origin = match (file, entry.text("text")?) {
        (Some(path), None) => SchemaOrigin::File(path.to_owned()),
        (None, Some(text)) => SchemaOrigin::Text(text.to_owned()),
        (None, None) if level.is_some() => return Ok(()),
        _ => return Err(place.error("a schema has either `file` or `text`")),
    };
    let by_ending = [(".avsc", "avro"), (".proto", "protobuf")].into_iter();
    let by_ending = by_ending.filter(|(ending, _)| file.is_some_and(|path| path.ends_with(ending))).map(|it| it.1);
    let format = entry.word("type")?.into_iter().chain(by_ending).next();
    let format =
        format.ok_or_else(|| place.error("the schema needs `type: avro`, `type: protobuf` or `type: json`"))?;
    let reference = |node| {
        let reference = CheckedMapping::new(node, "a reference", fields::REFERENCE)?;
        let (name, subject) = (reference.name("name")?.to_owned(), reference.name("subject")?.to_owned());
        Ok(ReferenceContent { name, subject, version: reference.count("version")? })
    };
    let references = entry.items("references").iter().map(reference).collect::<ReadResult<_>>()?;
    let value = SchemaContent { subject: subject.to_owned(), format: format.to_owned(), origin, references };
    into.content.schemas.push(Declared { value, place: place.clone() });
    Ok(())
}

fn mirror(into: &mut ReadContent, mirror: &CheckedMapping<'_>) -> ReadResult<()> {
    let (name, addresses) = (mirror.name("name")?, mirror.some_texts("from")?.unwrap_or_default());
    // The error quotes nothing, because the address may contain a password.
    if addresses.iter().any(|address| address.contains('@')) {
        return Err(mirror
            .place_of("from")
            .error("`from` takes HOST:PORT without `@`; put a login into `client_properties`"));
    }
    let copies = |field| mirror.boolean(field).map(|is| is.unwrap_or(true));
    let value = MirrorContent {
        from: addresses.iter().flat_map(|text| text.split(',')).map(|address| address.trim().to_owned()).collect(),
        client_properties: mirror.secret("client_properties")?,
        topics: mirror.some_texts("topics")?.unwrap_or(vec!["*".to_owned()]),
        exclude: mirror.texts("exclude")?,
        limit: mirror.amount("limit", Unit::Bytes)?.map_or(0, |limit| limit.ceil() as i64),
        settings: into.own_settings(ContentKind::Mirrors, mirror.get("settings"))?,
        copies_groups: copies("groups")?,
        copies_acls: copies("acls")?,
        copies_schemas: copies("schemas")?,
        omitted: fields::MIRROR.iter().map(|row| row.name).filter(|field| mirror.get(field).is_none()).collect(),
    };
    declare(&mut into.content.mirrors, name.to_owned(), &format!("mirror {name}"), value, mirror.place())
}
