//! Describes a cluster as a document, whose plan for that cluster is empty.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_base::text::escaped;
use ailurus_security::acl::{Acl, Operation, ResourceType, WILDCARD};
use ailurus_security::users::ScramHash;
use serde_json::Value;

use crate::model::{ContentKind, MirrorContent, SchemaContent, SchemaOrigin};
use crate::observed::ObservedCluster;
use crate::read::fields::OPERATIONS;
use crate::read::own::{CLIENT_FIELDS, RESOURCE_FIELDS};
use crate::yaml::write::WrittenValue::{List, Mapping, Plain, Text, Texts};
use crate::yaml::write::{WrittenMapping, WrittenValue, to_json, write_mapping};

/// The level of a registry in which nobody has set one.
const DEFAULT_LEVEL: &str = "BACKWARD";

/// The content of a cluster as a document.
pub struct ContentExport {
    sections: WrittenMapping,
    /// Sentences about what the document lacks.
    notes: Vec<String>,
    /// Sentences about the parts that have another meaning in another cluster.
    warnings: Vec<String>,
}

/// Returns a mapping without the fields that are `None`, or are empty collections.
fn fields<'a>(all: impl IntoIterator<Item = (&'a str, Option<WrittenValue>)>) -> WrittenMapping {
    let is_empty = |value: &WrittenValue| match value {
        Texts(items) => items.is_empty(),
        List(items) => items.is_empty(),
        Mapping(entries) => entries.is_empty(),
        Text(_) | Plain(_) => false,
    };
    all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value.filter(|it| !is_empty(it))?))).collect()
}

fn text(text: &str) -> Option<WrittenValue> {
    Some(Text(text.to_owned()))
}

fn plain(value: impl Into<Value>) -> Option<WrittenValue> {
    Some(Plain(value.into()))
}

fn settings<'a>(all: impl Iterator<Item = (&'a String, &'a String)>) -> Option<WrittenValue> {
    // Tools that keep numbers as floats, such as Helm, would round a large one.
    let value = |value: &String| match (value.parse::<bool>(), value.parse::<i64>()) {
        (Ok(is), _) => plain(is),
        (_, Ok(number)) if number.to_string() == *value && number.unsigned_abs() < 1 << 53 => plain(number),
        _ => text(value),
    };
    Some(Mapping(fields(all.map(|(name, it)| (&name[..], value(it))))))
}

impl ContentExport {
    /// Describes these kinds of a cluster.
    pub fn new(cluster: &ObservedCluster, kinds: &BTreeSet<ContentKind>) -> ContentExport {
        let has = |kind| kinds.contains(&kind);
        let list = |kind, items: fn(&ObservedCluster) -> Vec<WrittenMapping>| has(kind).then(|| List(items(cluster)));
        let visible = cluster.settings.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        let level = cluster.compatibility.get(&None).filter(|level| *level != DEFAULT_LEVEL);
        let sections = fields([
            ("settings", settings(visible).filter(|_| has(ContentKind::Settings))),
            ("topics", list(ContentKind::Topics, topics)),
            ("groups", list(ContentKind::Groups, groups)),
            ("users", list(ContentKind::Users, users)),
            ("roles", list(ContentKind::Roles, roles)),
            ("acls", list(ContentKind::Acls, acls)),
            ("quotas", list(ContentKind::Quotas, quotas)),
            ("schema_compatibility", level.and_then(|level| text(level))),
            ("schemas", list(ContentKind::Schemas, schemas)),
            ("mirrors", list(ContentKind::Mirrors, mirrors)),
        ]);
        let hidden = cluster.settings.iter().filter(|(_, value)| value.is_none() && has(ContentKind::Settings));
        let mut notes: Vec<String> =
            hidden.map(|(name, _)| format!("The secret setting {name} is left out.")).collect();
        for (section, note) in [
            ("users", "Passwords cannot be read. To create a user elsewhere, add `password: {env: VARIABLE}`."),
            ("mirrors", "The credentials of mirrors cannot be read. `client_properties` names them."),
        ] {
            notes.extend(sections.iter().any(|(name, _)| name == section).then(|| note.to_owned()));
        }
        let warning = |(subject, version): &(String, i32)| {
            format!(
                "subject {subject} has deleted versions, so in another cluster a reference to its version {version} \
                 means another schema or none; `ailurus schema import` keeps the numbers"
            )
        };
        let contracts = cluster.with_contracts.iter().map(|subject| {
            format!(
                "the metadata and rules of subject {subject} are left out, so in another cluster versions that differ \
                 only in them become one; `ailurus schema import` keeps them"
            )
        });
        ContentExport { sections, notes, warnings: cluster.renumbered.iter().map(warning).chain(contracts).collect() }
    }

    /// Returns sentences about the parts that have another meaning in another cluster.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns the document as YAML.
    pub fn to_yaml(&self) -> String {
        let mut out = String::from("# The content of a cluster, for `ailurus apply`.\n");
        out.extend(self.notes.iter().map(|note| format!("# {}\n", escaped(note))));
        out.extend(self.warnings.iter().map(|warning| format!("# Warning: {}.\n", escaped(warning))));
        for section in self.sections.chunks(1) {
            out.push('\n');
            write_mapping(&mut out, section, 0, false);
        }
        out + if self.sections.is_empty() { "{}\n" } else { "" }
    }

    /// Returns the document as JSON, which is also valid YAML.
    pub fn to_json(&self) -> Value {
        to_json(&self.sections)
    }
}

fn topics(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let own = cluster.topics.iter().filter(|(name, _)| cluster.manager_of(name).is_none());
    own.map(|(name, topic)| {
        let numbers =
            [("name", text(name)), ("partitions", plain(topic.partitions)), ("replicas", plain(topic.factor()))];
        fields(numbers.into_iter().chain([("settings", settings(topic.declarable_settings()))]))
    })
    .collect()
}

fn groups(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    cluster.groups.iter().map(|(id, own)| fields([("name", text(id)), ("settings", settings(own.iter()))])).collect()
}

fn users(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let entries = cluster.users.iter().map(|(name, user)| {
        let mechanisms: Vec<String> = user.credentials.keys().map(|hash| hash.name().to_owned()).collect();
        fields([
            ("name", text(name)),
            ("mechanisms", (mechanisms.len() < ScramHash::ALL.len()).then_some(Texts(mechanisms))),
        ])
    });
    entries.collect()
}

fn roles(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let mut members: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    cluster.roles.iter().for_each(|it| members.entry(&it.role).or_default().push(it.member.clone()));
    members
        .into_iter()
        .map(|(role, members)| fields([("name", text(role)), ("members", Some(Texts(members)))]))
        .collect()
}

/// Joins the operations of each resource, and then the resources that have the same operations.
fn acls(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let mut by_resource: BTreeMap<_, BTreeSet<Operation>> = BTreeMap::new();
    for Acl { resource_type, name, is_prefix, principal, host, operation, allows } in &cluster.acls {
        // Beside other resources, the cluster would lose its prefix.
        let rule = (principal, !allows, host, *is_prefix, *is_prefix && *resource_type == ResourceType::Cluster);
        by_resource.entry((rule, *resource_type, name)).or_default().insert(*operation);
    }
    let mut entries: BTreeMap<_, BTreeMap<ResourceType, Vec<String>>> = BTreeMap::new();
    for ((rule, resource_type, name), operations) in by_resource {
        entries.entry((rule, operations)).or_default().entry(resource_type).or_default().push(name.clone());
    }
    let entries = entries.into_iter().map(|(((principal, denies, host, is_prefix, _), operations), mut resources)| {
        let words = OPERATIONS.iter().zip(Operation::EACH).filter(|(_, operation)| operations.contains(operation));
        let head = [
            (if denies { "deny" } else { "allow" }, text(principal)),
            ("operations", Some(Texts(words.map(|(word, _)| (*word).to_owned()).collect()))),
            ("cluster", resources.get(&ResourceType::Cluster).and(plain(true))),
        ];
        let names = RESOURCE_FIELDS.map(|(field, resource_type)| (field, resources.remove(&resource_type).map(Texts)));
        let hosts = (host != WILDCARD).then(|| Texts(vec![host.clone()]));
        fields(head.into_iter().chain(names).chain([("prefixed", plain(true).filter(|_| is_prefix)), ("hosts", hosts)]))
    });
    entries.collect()
}

fn quotas(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let entries = cluster.quotas.iter().map(|(clients, values)| {
        let clients = CLIENT_FIELDS.into_iter().filter_map(|(kind, named, default)| {
            Some(clients.get(kind)?.as_deref().map_or((default, plain(true)), |name| (named, text(name))))
        });
        let number = |value: f64| if value.fract() == 0.0 && value < 1e15 { plain(value as i64) } else { plain(value) };
        fields(clients.chain(values.iter().map(|(key, value)| (&key[..], number(*value)))))
    });
    entries.collect()
}

fn schemas(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let mut levels: BTreeMap<&String, &String> =
        cluster.compatibility.iter().filter_map(|(subject, level)| Some((subject.as_ref()?, level))).collect();
    let mut entries = Vec::new();
    for SchemaContent { subject, format, origin, references } in &cluster.schemas {
        let references = references.iter().map(|it| {
            fields([("name", text(&it.name)), ("subject", text(&it.subject)), ("version", it.version.and_then(plain))])
        });
        entries.push(fields([
            ("subject", text(subject)),
            ("compatibility", levels.remove(subject).and_then(|level| text(level))),
            ("type", text(format)),
            ("references", Some(List(references.collect()))),
            match origin {
                SchemaOrigin::Text(schema) => ("text", text(schema)),
                SchemaOrigin::File(path) => ("file", text(path)),
            },
        ]));
    }
    entries
}

fn mirrors(cluster: &ObservedCluster) -> Vec<WrittenMapping> {
    let entries = cluster.mirrors.iter().filter(|(_, mirror)| !mirror.is_promoted).map(|(name, mirror)| {
        let MirrorContent { from, topics, exclude, limit, .. } = mirror.definition.clone();
        let unless = |copies: bool| plain(false).filter(|_| !copies);
        fields([
            ("name", text(name)),
            ("from", Some(Texts(from))),
            ("topics", Some(Texts(topics))),
            ("exclude", Some(Texts(exclude))),
            ("limit", plain(limit).filter(|_| limit > 0)),
            ("settings", settings(mirror.definition.settings.iter())),
            ("groups", unless(mirror.definition.copies_groups)),
            ("acls", unless(mirror.definition.copies_acls)),
            ("schemas", unless(mirror.definition.copies_schemas)),
        ])
    });
    entries.collect()
}
