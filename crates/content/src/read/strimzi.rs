//! Reads Kubernetes resources: Strimzi's `KafkaTopic` and `KafkaUser`, and the Secrets of users.
//!
//! A resource of another kind is skipped with a note. One that looks like a misspelt topic or user
//! is an error, because `--prune` would otherwise delete what it declares.

use std::collections::BTreeMap;

use ailurus_security::acl::{Acl, CLUSTER_NAME, ResourceType, WILDCARD};
use ailurus_security::quota::USER;
use ailurus_security::users::ScramHash;
use base64::Engine;

use super::collected::{ReadContent, declare, operations};
use super::fields::strimzi as fields;
use super::object::{CheckedMapping, ReadResult, excerpt, nearest};
use crate::error::{ContentError, FilePlace};
use crate::model::{SecretSource, UserContent};
use crate::yaml::tree::YamlNode;

const API_GROUP: &str = "kafka.strimzi.io/";
const KINDS: [&str; 2] = ["KafkaTopic", "KafkaUser"];

/// The cluster to which Strimzi's resources belong, by their label.
#[derive(Default)]
pub(super) struct StrimziCluster {
    /// The resources of other clusters are skipped.
    pub(super) chosen: Option<String>,
    first_seen: Option<String>,
    /// With a chosen cluster: each value of the label, with the first resource that has it.
    labels: BTreeMap<String, FilePlace>,
}

/// Returns whether a document is meant for Kubernetes.
pub(super) fn is_resource(node: &YamlNode) -> bool {
    node.get("apiVersion").is_some() || node.get("kind").is_some()
}

/// Reads a resource, or a list of them.
pub(super) fn read(into: &mut ReadContent, cluster: &mut StrimziCluster, node: &YamlNode) -> Vec<ContentError> {
    match (node.scalar_at(&["kind"]), node.get("items")) {
        (Some(kind), Some(items)) if kind.ends_with("List") => {
            items.items().iter().flat_map(|item| read(into, cluster, item)).collect()
        }
        _ => resource(into, cluster, node).err().into_iter().collect(),
    }
}

fn resource(into: &mut ReadContent, cluster: &mut StrimziCluster, node: &YamlNode) -> ReadResult<()> {
    let place = &node.place;
    let (Some(version), Some(kind)) = (node.scalar_at(&["apiVersion"]), node.scalar_at(&["kind"])) else {
        return Err(place.error("a Kubernetes resource needs the fields `apiVersion` and `kind`"));
    };
    match nearest(kind, &KINDS).filter(|near| *near == kind || version.starts_with(API_GROUP)) {
        Some(near) if near != kind => {
            return Err(place.error(format!("the kind `{kind}` is unknown; did you mean `{near}`?")));
        }
        Some(_) if !version.starts_with(API_GROUP) => {
            return Err(place.error(format!("only Strimzi's {kind} is supported; its apiVersion is {API_GROUP}v1")));
        }
        Some(_) => {}
        None if kind == "Secret" => return secret(into, node),
        None => {
            into.notes.push(place.error(format!("the kind {} is skipped", excerpt(kind))));
            return Ok(());
        }
    }
    let resource = CheckedMapping::new(node, &format!("a {kind}"), fields::RESOURCE)?;
    let name = node.scalar_at(&["metadata", "name"]).filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| resource.place_of("metadata").error("`metadata` needs the field `name`"))?;
    if !cluster.includes(node.scalar_at(&["metadata", "labels", "strimzi.io/cluster"]), place)? {
        return Ok(());
    }
    let annotation = |key, value: &str| {
        node.scalar_at(&["metadata", "annotations", key]).is_some_and(|text| text.eq_ignore_ascii_case(value))
    };
    let is_managed =
        !annotation("strimzi.io/managed", "false") && !annotation("strimzi.io/pause-reconciliation", "true");
    let empty = YamlNode::null(place);
    let spec = resource.get("spec").unwrap_or(&empty);
    if !is_managed {
        into.notes.push(place.error(format!("{kind} {name} is not managed or is paused, so it is left as it is")));
    }
    if kind == "KafkaUser" {
        return user(into, name, &CheckedMapping::new(spec, "`spec`", fields::USER)?, is_managed, place);
    }
    let spec = CheckedMapping::new(spec, "`spec`", fields::TOPIC)?;
    let name = spec.text("topicName")?.unwrap_or(name);
    if is_managed {
        return into.add_topic(name, &spec, "config", place);
    }
    into.content.kept.topics.push(name.to_owned());
    Ok(())
}

impl StrimziCluster {
    /// Returns an error if the choice has skipped all resources that have the label.
    pub(super) fn wrong_choice(&self) -> Option<ContentError> {
        let chosen = self.chosen.as_ref().filter(|chosen| !self.labels.contains_key(*chosen))?;
        let seen = Vec::from_iter(self.labels.keys().map(|label| excerpt(label))).join(", ");
        let message = format!("--strimzi-cluster {chosen} matches no resource; their labels name {seen}");
        Some(self.labels.values().next()?.error(message))
    }

    fn includes(&mut self, label: Option<&str>, place: &FilePlace) -> ReadResult<bool> {
        let Some(label) = label else { return Ok(true) };
        if let Some(chosen) = &self.chosen {
            self.labels.entry(label.to_owned()).or_insert_with(|| place.clone());
            return Ok(chosen == label);
        }
        match self.first_seen.get_or_insert_with(|| label.to_owned()) {
            first if first == label => Ok(true),
            first => Err(place.error(format!(
                "this resource is for the cluster {label}, and others are for {first}; choose with --strimzi-cluster"
            ))),
        }
    }
}

/// Takes the values of a Secret. A Secret that SOPS has encrypted is skipped.
fn secret(into: &mut ReadContent, node: &YamlNode) -> ReadResult<()> {
    let Some(name) = node.scalar_at(&["metadata", "name"]).filter(|_| node.get("sops").is_none()) else {
        into.notes.push(node.place.error("a Secret that is encrypted or has no name is skipped"));
        return Ok(());
    };
    // Within one Secret, `stringData` replaces `data`.
    let mut values = BTreeMap::new();
    for (field, is_encoded) in [("data", true), ("stringData", false)] {
        for entry in node.get(field).map_or(&[][..], YamlNode::entries) {
            let text = entry.node.scalar().unwrap_or_default();
            let value = match is_encoded {
                true => base64::engine::general_purpose::STANDARD.decode(text.replace(char::is_whitespace, "")),
                false => Ok(text.into()),
            };
            let value = value.map_err(|_| entry.place.error("a value in the `data` of a Secret must be in Base64"))?;
            values.insert(entry.key.to_string(), (value, &entry.place));
        }
    }
    for (key, (value, place)) in values {
        if *into.secrets.0.entry((name.to_owned(), key)).or_insert_with(|| value.clone()) != value {
            return Err(place.error(format!("another Secret with the name {name} has another value")));
        }
    }
    Ok(())
}

fn user(
    into: &mut ReadContent,
    name: &str,
    spec: &CheckedMapping<'_>,
    is_managed: bool,
    place: &FilePlace,
) -> ReadResult<()> {
    let authentication = spec.mapping("authentication")?;
    let method = authentication.map(|it| it.word("type")).transpose()?.flatten();
    let user = if matches!(method, Some("tls" | "tls-external")) { format!("CN={name}") } else { name.to_owned() };
    if !is_managed {
        into.content.kept.users.push(user);
        return Ok(());
    }
    if let (Some(authentication), Some("scram-sha-512")) = (authentication, method) {
        let value =
            UserContent { password: Some(password(name, &authentication)?), mechanisms: [ScramHash::Sha512].into() };
        declare(&mut into.content.users, user.clone(), &format!("user {user}"), value, place)?;
    }
    if let Some(authorization) = spec.mapping("authorization")? {
        authorization.word("type")?;
        for node in authorization.items("acls") {
            rule(into, &user, &CheckedMapping::new(node, "an ACL", fields::RULE)?)?;
        }
    }
    match spec.mapping("quotas")? {
        Some(quotas) => into.add_quota(&[(USER, Some(&user))], &quotas, fields::QUOTAS.iter().map(|row| row.name)),
        None => Ok(()),
    }
}

/// Returns the source of a password. Strimzi keeps one that it has generated in a Secret with the
/// name of the user.
fn password(user: &str, authentication: &CheckedMapping<'_>) -> ReadResult<SecretSource> {
    if authentication.get("password").is_none_or(YamlNode::is_null) {
        return Ok(SecretSource::Kubernetes { name: user.to_owned(), key: "password".to_owned(), is_optional: true });
    }
    let mut reference = *authentication;
    for field in ["password", "valueFrom", "secretKeyRef"] {
        reference =
            reference.mapping(field)?.ok_or_else(|| reference.place_of(field).error(format!("`{field}` is empty")))?;
    }
    let (name, key) = (reference.name("name")?.to_owned(), reference.name("key")?.to_owned());
    Ok(SecretSource::Kubernetes { name, key, is_optional: reference.boolean("optional")?.unwrap_or(false) })
}

fn rule(into: &mut ReadContent, user: &str, rule: &CheckedMapping<'_>) -> ReadResult<()> {
    let place = rule.place();
    let resource = rule.mapping("resource")?.ok_or_else(|| place.error("`resource` is empty"))?;
    let resource_type = match resource.word("type")? {
        Some("topic") => ResourceType::Topic,
        Some("group") => ResourceType::Group,
        Some("transactionalId") => ResourceType::TransactionalId,
        _ => ResourceType::Cluster,
    };
    let (name, is_prefix) = match (resource_type, resource.text("name")?) {
        (ResourceType::Cluster, _) => (CLUSTER_NAME, false),
        (_, Some(name)) => (name, resource.word("patternType")? == Some("prefix")),
        (_, None) => return Err(resource.place().error("`resource` needs the field `name`")),
    };
    let operations = match (operations(rule, "operations")?, operations(rule, "operation")?) {
        (several, one) if several.is_empty() == one.is_empty() => {
            return Err(place.error("an ACL has either `operations` or `operation`"));
        }
        (several, one) => [several, one].concat(),
    };
    let (allows, host) = (rule.word("type")? != Some("deny"), rule.text("host")?.unwrap_or(WILDCARD));
    into.count_acls(&[operations.len()], place)?;
    for operation in operations {
        let (name, principal, host) = (name.to_owned(), format!("User:{user}"), host.to_owned());
        into.add_acl(Acl { resource_type, name, is_prefix, principal, host, operation, allows }, place)?;
    }
    Ok(())
}
