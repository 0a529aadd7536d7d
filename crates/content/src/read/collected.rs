//! The content that has been read so far, with the checks that both formats of files share.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use ailurus_security::NameLimit;
use ailurus_security::acl::{Acl, Operation};
use ailurus_security::quota::{Entity, Key, QuotaAlteration};
use ailurus_settings::{ConfigType, Scope, Setting, Texts, Unit, Valid, registry};

use super::fields::OPERATIONS;
use super::object::{CheckedMapping, ReadResult, excerpt, nearest, secret_of, text_of};
use crate::error::{ContentError, FilePlace};
use crate::model::{ClusterContent, ContentKind, Declared, SettingContent, TopicContent, show_clients};
use crate::observed::FACTOR_SETTING;
use crate::yaml::scalar::{boolean, is_too_large, plain_digits};
use crate::yaml::tree::{YamlEntry, YamlNode, YamlValue, key_excerpt};

/// The longest name that the protocol carries. Brokers apply their own limits.
pub(super) const NAME_LIMIT: NameLimit = NameLimit(i16::MAX as usize);
const TOPIC_NAME_BYTES_MAX: usize = 249;
/// The maximum number of ACLs in all files. A short entry may stand for very many.
const ACLS_MAX: usize = 1_000_000;

/// The values of Kubernetes Secrets among the files, by name and key.
#[derive(Default)]
pub struct ManifestSecrets(pub(super) BTreeMap<(String, String), Vec<u8>>);

impl ManifestSecrets {
    /// Returns a value. It must not be logged or be part of an error.
    pub fn expose(&self, name: &str, key: &str) -> Option<&[u8]> {
        self.0.get(&(name.to_owned(), key.to_owned())).map(Vec::as_slice)
    }
}

/// The result of reading files.
#[derive(Default)]
pub struct ReadContent {
    /// The declared content.
    pub content: ClusterContent,
    /// The settings that Ailurus refuses. Another broker may know them.
    pub doubts: Vec<ContentError>,
    /// Sentences about the parts of the files that have no effect.
    pub notes: Vec<ContentError>,
    /// The files without a document.
    pub empty_files: Vec<String>,
    /// The Secrets among the files.
    pub secrets: ManifestSecrets,
    /// The settings whose values are numbers without a unit, with these values.
    pub plain_numbers: Vec<Declared<(&'static Setting, String)>>,
    /// The kinds that are not applied. Their settings cause no doubts.
    pub(super) left_out: Vec<ContentKind>,
    /// The number of ACLs that the entries so far stand for, including repeated ones.
    acl_count: usize,
}

/// Adds an object that must not be declared twice.
pub(super) fn declare<K: Ord, T>(
    all: &mut BTreeMap<K, Declared<T>>,
    key: K,
    what: &str,
    value: T,
    place: &FilePlace,
) -> ReadResult<()> {
    match all.entry(key) {
        Entry::Occupied(first) => Err(place.error(format!("{what} is declared twice, also at {}", first.get().place))),
        Entry::Vacant(free) => {
            free.insert(Declared { value, place: place.clone() });
            Ok(())
        }
    }
}

pub(super) fn operations(of: &CheckedMapping<'_>, field: &str) -> ReadResult<Vec<Operation>> {
    let words = of.words(field)?;
    Ok(OPERATIONS.iter().zip(Operation::EACH).filter(|(word, _)| words.contains(word)).map(|(_, it)| it).collect())
}

fn setting_entries(node: Option<&YamlNode>) -> ReadResult<&[YamlEntry]> {
    match node {
        Some(YamlNode { value: YamlValue::Scalar(_) | YamlValue::List(_), place, .. }) => {
            Err(place.error("settings are a mapping, with lines like `retention.ms: 7d`"))
        }
        node => Ok(node.map_or(&[], YamlNode::entries)),
    }
}

/// Returns the row of a broker's setting, also if it is for one listener or one mechanism.
fn broker_row(name: &str) -> Option<&'static Setting> {
    let ends = name.match_indices('.').map(|(at, _)| &name[at + 1..]).filter(|_| name.starts_with("listener.name."));
    [name].into_iter().chain(ends).find_map(registry::broker)
}

impl ReadContent {
    /// Adds a topic. `settings` is the name of the field with its settings.
    pub(super) fn add_topic(
        &mut self,
        name: &str,
        topic: &CheckedMapping<'_>,
        settings: &str,
        place: &FilePlace,
    ) -> ReadResult<()> {
        let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if name.len() > TOPIC_NAME_BYTES_MAX || !name.chars().all(is_legal) || name == "." || name == ".." {
            let rule = format!("1 to {TOPIC_NAME_BYTES_MAX} letters, digits, `.`, `_` and `-`");
            return Err(place.error(format!("`{}` is not a valid topic name, which has {rule}", excerpt(name))));
        }
        let (partitions, replicas) = (topic.count("partitions")?, topic.count("replicas")?);
        if let Some(factor) = topic.get(settings).and_then(|all| all.get(FACTOR_SETTING)) {
            return Err(factor.place.error(format!("write the field `replicas` in place of `{FACTOR_SETTING}`")));
        }
        let value = TopicContent {
            partitions,
            replicas,
            settings: self.own_settings(ContentKind::Topics, topic.get(settings))?,
        };
        declare(&mut self.content.topics, name.to_owned(), &format!("topic {name}"), value, place)
    }

    /// Reads the settings of an object of this kind with `read`. If the kind is left out, only
    /// errors count.
    fn settings_of<T>(&mut self, kind: ContentKind, read: impl FnOnce(&mut Self) -> T) -> T {
        let (doubts, numbers) = (self.doubts.len(), self.plain_numbers.len());
        let result = read(self);
        if self.left_out.contains(&kind) {
            self.doubts.truncate(doubts);
            self.plain_numbers.truncate(numbers);
        }
        result
    }

    /// Reads the settings of a group, of a topic, or of the topics of a mirror.
    pub(super) fn own_settings(&mut self, kind: ContentKind, node: Option<&YamlNode>) -> ReadResult<Texts> {
        self.settings_of(kind, |this| this.read_own_settings(kind, node))
    }

    pub(super) fn add_cluster_settings(&mut self, node: Option<&YamlNode>) -> ReadResult<()> {
        self.settings_of(ContentKind::Settings, |this| this.read_cluster_settings(node))
    }

    fn read_own_settings(&mut self, kind: ContentKind, node: Option<&YamlNode>) -> ReadResult<Texts> {
        let mut settings = Texts::new();
        for entry in setting_entries(node)? {
            let row =
                if kind == ContentKind::Groups { registry::group(&entry.key) } else { registry::topic(&entry.key) };
            if row.is_none() && kind == ContentKind::Groups {
                self.doubt_name(entry, "groups", registry::nearest(&entry.key, registry::group_settings()));
            } else if row.is_none() {
                self.doubt_name(entry, "topics", registry::nearest(&entry.key, registry::topic_settings()));
            }
            settings.insert(entry.key.to_string(), self.setting_text(entry, row)?);
        }
        Ok(settings)
    }

    fn read_cluster_settings(&mut self, node: Option<&YamlNode>) -> ReadResult<()> {
        for entry @ YamlEntry { key, place, node } in setting_entries(node)? {
            let (row, name) = (broker_row(key), key_excerpt(key));
            if row.is_none() {
                self.doubt_name(entry, "brokers", registry::nearest(key, registry::broker_settings()));
            }
            if row.is_some_and(|row| row.scope != Scope::BrokerDynamic) {
                let advice = "put it into the configuration of the brokers";
                self.doubts.push(place.error(format!("`{name}` cannot be changed while brokers run; {advice}")));
            }
            let is_secret = row.map_or(key.contains("password"), Setting::is_sensitive);
            let value = match is_secret || (row.is_none() && !node.entries().is_empty()) {
                true => SettingContent::Hidden(secret_of(node, &name)?),
                false => SettingContent::Plain(self.setting_text(entry, row)?),
            };
            declare(&mut self.content.settings, key.to_string(), &format!("the setting {name}"), value, place)?;
        }
        Ok(())
    }

    fn doubt_name(&mut self, entry: &YamlEntry, owners: &str, near: Option<&str>) {
        let near = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
        self.doubts.push(entry.place.error(format!("{owners} have no setting `{}`{near}", key_excerpt(&entry.key))));
    }

    /// Returns the value of a setting in the form that brokers take.
    fn setting_text(
        &mut self,
        YamlEntry { key, node, .. }: &YamlEntry,
        row: Option<&'static Setting>,
    ) -> ReadResult<String> {
        let name = key_excerpt(key);
        let text = match &node.value {
            YamlValue::Scalar(text) => text.to_string(),
            YamlValue::List(items) => {
                items.iter().map(|it| text_of(it, &name)).collect::<ReadResult<Vec<_>>>()?.join(",")
            }
            _ => text_of(node, &name)?.to_owned(),
        };
        let Some(row) = row else { return Ok(text) };
        let text = match row.kind {
            ConfigType::Boolean => boolean(&text).map_or(text, |is| is.to_string()),
            ConfigType::Int | ConfigType::Short | ConfigType::Long => {
                let digits = plain_digits(&text).map_err(|why| node.place.error(format!("`{name}` {why}")))?;
                if is_too_large(&digits) {
                    return Err(node
                        .place
                        .error(format!("`{name}` is too large; write plain digits up to {}", i64::MAX)));
                }
                if digits.parse::<i64>().is_ok() {
                    self.plain_numbers.push(Declared { value: (row, digits.clone()), place: node.place.clone() });
                }
                digits
            }
            _ => text,
        };
        let plain = row.without_unit(&text).map_err(|invalid| node.place.error(invalid))?;
        Ok(row.check_human(&text).unwrap_or_else(|invalid| {
            let near = match row.valid {
                Valid::OneOf(words) => nearest(&text, words),
                _ => None,
            };
            let near = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
            self.doubts.push(node.place.error(format!("{invalid}{near}")));
            plain
        }))
    }

    /// Counts the combinations of lists with these lengths against the limit of ACLs.
    pub(super) fn count_acls(&mut self, lengths: &[usize], place: &FilePlace) -> ReadResult<()> {
        let combinations = lengths.iter().copied().fold(1, usize::saturating_mul);
        if combinations > ACLS_MAX - self.acl_count {
            return Err(place.error(format!("the files stand for more than {ACLS_MAX} ACLs")));
        }
        self.acl_count += combinations;
        Ok(())
    }

    /// Adds an ACL that was counted. Several entries may stand for the same one.
    pub(super) fn add_acl(&mut self, acl: Acl, place: &FilePlace) -> ReadResult<()> {
        acl.validate(NAME_LIMIT).map_err(|why| place.error(why))?;
        self.content.acls.entry(acl).or_insert_with(|| place.clone());
        Ok(())
    }

    /// Adds the quotas of some clients. `fields` are the names of the values, in the order of the
    /// keys.
    pub(super) fn add_quota<'a>(
        &mut self,
        clients: &[(&str, Option<&str>)],
        quota: &CheckedMapping<'_>,
        fields: impl Iterator<Item = &'a str>,
    ) -> ReadResult<()> {
        let (place, mut values) = (quota.place(), BTreeMap::new());
        for (key, field) in Key::ALL.into_iter().zip(fields) {
            let unit = if key.name().contains("byte") { Unit::Bytes } else { Unit::None };
            values.extend(quota.amount(field, unit)?.map(|value| (key.name().to_owned(), value)));
        }
        let entity = Entity::parse(clients.iter().copied(), NAME_LIMIT).map_err(|why| place.error(why))?;
        let operations = values.iter().map(|(key, value)| (&key[..], Some(*value)));
        QuotaAlteration::parse(entity.clone(), operations).map_err(|why| place.error(why))?;
        let clients = entity.components().map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned))).collect();
        let what = format!("the quota of {}", show_clients(&clients));
        declare(&mut self.content.quotas, clients, &what, values, place)
    }
}
