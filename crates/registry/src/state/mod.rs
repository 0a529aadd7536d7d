//! The state of the registry: the versions of all subjects, their indexes, and the settings.
//!
//! Only the log changes the state. `rules` has the decisions that produce its records,
//! `references` follows the references between schemas, and `spellings` has the unusual keys of
//! another registry.

mod history;
pub(crate) mod references;
pub(crate) mod rules;
mod spellings;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_partition::TransactionOutcome;
use ailurus_stm::Loaded;
use serde_json::json;

use self::history::RegistryHistory;
use self::spellings::KeySpellings;
use crate::stored::record::{RegistryRecord, SubjectVersion};
use crate::stored::schema::{SchemaGuid, StoredSchema};
use crate::stored::settings::{POLICY, RegistryMode, SubjectConfig};
use crate::subject::{bare, context_of, qualified};

/// The memory in bytes of a version without its schema: its entries in all indexes.
const VERSION_BYTES: usize = 200;
/// The memory in bytes of a subject, a context or a setting, without its name.
const ENTRY_BYTES: usize = 350;

/// A subject and the number of one of its versions.
pub(crate) type VersionName = (Rc<str>, i32);

/// The versions of a subject. There is at least one.
#[derive(Default, PartialEq, Debug)]
pub(crate) struct SubjectVersions {
    all: BTreeMap<i32, SubjectVersion>,
    /// The number of versions whose schemas are not [`StoredSchema::is_plain`].
    not_plain: usize,
}

impl SubjectVersions {
    /// Iterates over the versions in ascending order, also over soft-deleted ones if `deleted`.
    pub(crate) fn iter(&self, deleted: bool) -> impl DoubleEndedIterator<Item = (i32, &SubjectVersion)> {
        self.all.iter().filter(move |(_, it)| deleted || !it.is_deleted).map(|(number, it)| (*number, it))
    }

    /// Iterates over the versions that a fingerprint does not find, the latest first.
    pub(crate) fn not_plain(&self) -> impl Iterator<Item = (i32, &SubjectVersion)> {
        self.iter(true).rev().take_while(|_| self.not_plain > 0).filter(|(_, it)| !it.schema.is_plain())
    }
}

/// The ids of a context.
#[derive(Default, PartialEq, Debug)]
struct ContextIds {
    /// The versions that have each id.
    uses: BTreeSet<(i32, VersionName)>,
    /// The highest id that was ever used.
    highest: i32,
    /// The id in the latest [`RegistryRecord::HighestId`].
    highest_stored: i32,
}

/// The size of the registry.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct RegistryCounts {
    /// The number of subjects, including soft-deleted ones.
    pub(crate) subjects: usize,
    /// The number of versions of all subjects, including soft-deleted ones.
    pub(crate) versions: usize,
    /// An estimate of the memory, in bytes.
    pub(crate) bytes: usize,
}

/// The state of the registry.
#[derive(Default, PartialEq, Debug)]
pub(crate) struct RegistryState {
    subjects: BTreeMap<Rc<str>, SubjectVersions>,
    /// By the prefix of the context.
    contexts: BTreeMap<String, ContextIds>,
    /// The versions by the GUID of their schema. Those whose GUID is no fingerprint are also here
    /// under [`SchemaGuid::of_text`].
    by_guid: BTreeSet<(SchemaGuid, VersionName)>,
    /// Pairs of a version and a version that refers to it.
    referrers: BTreeSet<(VersionName, VersionName)>,
    configs: BTreeMap<String, SubjectConfig>,
    modes: BTreeMap<String, RegistryMode>,
    pub(crate) spellings: KeySpellings,
    pub(crate) history: RegistryHistory,
    /// While the state loads, the records of open transactions by producer. No registry writes
    /// transactions, but a mirror does.
    pending: BTreeMap<i64, Vec<RegistryRecord>>,
    /// While the state loads, the number of records that could not be read.
    unread: i64,
    versions_count: usize,
    /// The memory of all versions and names, in bytes. A schema counts for each of its versions.
    bytes: usize,
}

impl RegistryState {
    /// Applies a record of the log.
    pub(crate) fn replay(&mut self, record: RegistryRecord) {
        match record {
            RegistryRecord::Version(subject, number, version) => {
                self.remove_version(&subject, number);
                version.into_iter().for_each(|version| self.insert_version(&subject, number, version));
            }
            RegistryRecord::DeleteSubject(subject, last) => {
                if let Some((versions, last)) = self.subjects.get_mut(&*subject).zip(last) {
                    versions.all.range_mut(..=last).for_each(|(_, version)| version.is_deleted = true);
                }
            }
            RegistryRecord::Config(subject, config) => set(&mut self.configs, &mut self.bytes, subject, config),
            RegistryRecord::Mode(subject, mode) => set(&mut self.modes, &mut self.bytes, subject, mode),
            RegistryRecord::HighestId(context, id) => {
                let ids = self.context_mut(&context);
                (ids.highest, ids.highest_stored) = (ids.highest.max(id), id);
            }
            RegistryRecord::Copy(_) => {}
            RegistryRecord::Spelled(spelling, record) => {
                self.spellings.note(spelling, &record);
                self.replay(*record);
            }
        }
    }

    /// Applies an entry of the log while the state loads.
    pub(crate) fn load_entry(&mut self, loaded: Loaded<RegistryRecord>) {
        match loaded {
            Loaded::Record(record) => self.replay(record),
            Loaded::Pending(producer, record) => self.pending.entry(producer).or_default().push(record),
            Loaded::Marker(producer, outcome) => {
                let records = self.pending.remove(&producer).filter(|_| outcome == TransactionOutcome::Commit);
                records.into_iter().flatten().for_each(|record| self.replay(record));
            }
            Loaded::Lost(records) => self.unread += records,
        }
    }

    /// Ends the load. Leaves out one id for each record that is damaged or in an open transaction,
    /// because it may have assigned one.
    pub(crate) fn end_load(&mut self) {
        let pending: usize = std::mem::take(&mut self.pending).values().map(Vec::len).sum();
        let skipped = i32::try_from(std::mem::take(&mut self.unread) + pending as i64).unwrap_or(i32::MAX);
        self.context_mut("");
        self.contexts.values_mut().for_each(|ids| ids.highest = ids.highest.saturating_add(skipped));
    }

    /// Returns records from which an empty state becomes this one. None of them changes this state,
    /// so a copy may end anywhere.
    pub(crate) fn copy(&self) -> Vec<RegistryRecord> {
        let versions = self.subjects.iter().flat_map(|(subject, versions)| {
            versions
                .iter(true)
                .map(|(number, it)| RegistryRecord::Version(subject.to_string(), number, Some(it.clone())))
        });
        let configs =
            self.configs.iter().map(|(subject, it)| RegistryRecord::Config(subject.clone(), Some(it.clone())));
        let modes = self.modes.iter().map(|(subject, it)| RegistryRecord::Mode(subject.clone(), Some(*it)));
        let used = self.contexts.iter().filter(|(_, ids)| ids.highest > 0);
        let ids = used.map(|(context, ids)| RegistryRecord::HighestId(context.clone(), ids.highest));
        let mut records = Vec::new();
        for record in versions.chain(configs).chain(modes).chain(ids) {
            self.spellings.push_with_others(record, &mut records);
        }
        records
    }

    fn insert_version(&mut self, subject: &str, number: i32, mut version: SubjectVersion) {
        if let Some(same) = self.schema(context_of(subject), version.id).filter(|it| **it == version.schema) {
            version.schema = same.clone();
        }
        let name = self.subjects.get_key_value(subject).map_or_else(|| Rc::from(subject), |(name, _)| name.clone());
        let (name, schema) = ((name, number), version.schema.clone());
        let ids = self.context_mut(context_of(subject));
        ids.highest = ids.highest.max(version.id);
        ids.uses.insert((version.id, name.clone()));
        self.by_guid.extend(guids(&schema).map(|guid| (guid, name.clone())));
        self.referrers.extend(targets(subject, &schema).map(|target| (target, name.clone())));
        let versions = self.subjects.entry(name.0).or_insert_with(|| {
            self.bytes += ENTRY_BYTES + subject.len();
            SubjectVersions::default()
        });
        versions.not_plain += usize::from(!schema.is_plain());
        assert!(versions.all.insert(number, version).is_none(), "a version is removed before it is replaced");
        self.versions_count += 1;
        self.bytes += VERSION_BYTES + schema.bytes();
    }

    fn remove_version(&mut self, subject: &str, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Some(SubjectVersion { id, schema, .. }) = versions.all.remove(&number) else { return };
        versions.not_plain -= usize::from(!schema.is_plain());
        if versions.all.is_empty() {
            self.subjects.remove(subject);
            self.bytes -= ENTRY_BYTES + subject.len();
        }
        let name = (Rc::from(subject), number);
        assert!(self.context_mut(context_of(subject)).uses.remove(&(id, name.clone())), "each version is indexed");
        guids(&schema).for_each(|guid| _ = self.by_guid.remove(&(guid, name.clone())));
        targets(subject, &schema).for_each(|target| _ = self.referrers.remove(&(target, name.clone())));
        self.versions_count -= 1;
        self.bytes -= VERSION_BYTES + schema.bytes();
    }

    fn context_mut(&mut self, context: &str) -> &mut ContextIds {
        self.contexts.entry(context.to_owned()).or_insert_with(|| {
            self.bytes += ENTRY_BYTES + context.len();
            ContextIds::default()
        })
    }

    /// Returns the size of the state.
    pub(crate) fn counts(&self) -> RegistryCounts {
        let bytes = self.bytes + self.spellings.bytes();
        RegistryCounts { subjects: self.subjects.len(), versions: self.versions_count, bytes }
    }

    /// Iterates over the subjects from `start` on, in the order of their names.
    pub(crate) fn subjects_from(&self, start: Bound<&str>) -> impl Iterator<Item = (&Rc<str>, &SubjectVersions)> {
        self.subjects.range::<str, _>((start, Bound::Unbounded))
    }

    /// Iterates over the versions of a subject; see [`SubjectVersions::iter`].
    pub(crate) fn versions(
        &self,
        subject: &str,
        deleted: bool,
    ) -> impl DoubleEndedIterator<Item = (i32, &SubjectVersion)> + use<'_> {
        self.subject(subject).into_iter().flat_map(move |versions| versions.iter(deleted))
    }

    /// Returns the versions of a subject, if it has any.
    pub(crate) fn subject(&self, subject: &str) -> Option<&SubjectVersions> {
        self.subjects.get(subject)
    }

    /// Returns a version, even if it is soft-deleted.
    pub(crate) fn version(&self, subject: &str, number: i32) -> Option<&SubjectVersion> {
        self.subjects.get(subject)?.all.get(&number)
    }

    /// Returns a version that an index names.
    pub(crate) fn indexed(&self, (subject, number): &VersionName) -> &SubjectVersion {
        self.version(subject, *number).expect("indexes name only versions that exist")
    }

    /// Iterates over the prefixes of the contexts that have had ids.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = &str> {
        self.contexts.keys().map(String::as_str)
    }

    /// Returns the highest id that a context has had, or 0.
    pub(crate) fn highest_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, |ids| ids.highest)
    }

    /// Iterates over the versions that have an id, from the subject `first` on.
    pub(crate) fn uses(&self, context: &str, id: i32, first: &str) -> impl Iterator<Item = &VersionName> + use<'_> {
        let uses = self.contexts.get(context).map(|ids| ids.uses.range((id, (Rc::from(first), i32::MIN))..));
        uses.into_iter().flatten().take_while(move |(of, _)| *of == id).map(|(_, name)| name)
    }

    /// Returns the schema with this id.
    pub(crate) fn schema(&self, context: &str, id: i32) -> Option<&Arc<StoredSchema>> {
        self.uses(context, id, "").next().map(|name| &self.indexed(name).schema)
    }

    /// Iterates over the versions that have a GUID, from the subject `first` on.
    pub(crate) fn with_guid(&self, guid: SchemaGuid, first: &str) -> impl Iterator<Item = &VersionName> + use<'_> {
        let from = self.by_guid.range((guid, (Rc::from(first), i32::MIN))..);
        from.take_while(move |(of, _)| *of == guid).map(|(_, name)| name)
    }

    /// Iterates over the versions that refer to a version.
    pub(crate) fn referrers(&self, subject: &str, number: i32) -> impl Iterator<Item = &VersionName> + use<'_> {
        let target = (Rc::from(subject), number);
        let from = self.referrers.range((target.clone(), (Rc::from(""), i32::MIN))..);
        from.take_while(move |(of, _)| *of == target).map(|(_, name)| name)
    }

    /// Returns the configuration that is set for exactly this subject.
    pub(crate) fn own_config(&self, subject: &str) -> Option<&SubjectConfig> {
        self.configs.get(subject)
    }

    /// Returns the configuration that applies to a subject. It always has a level.
    pub(crate) fn config(&self, subject: &str) -> SubjectConfig {
        let set = || scopes(subject).filter_map(|scope| self.configs.get(scope));
        let mut others = set().next().map(|config| config.others.clone()).unwrap_or_default();
        others.extend(set().find_map(SubjectConfig::policy).map(|policy| (POLICY.to_owned(), json!(policy))));
        let level = Some(set().find_map(|config| config.level).unwrap_or_default());
        SubjectConfig { level, normalize: set().find_map(|config| config.normalize), others }
    }

    /// Returns the subject for which a name stands, if it is an alias. A second alias is not
    /// followed.
    pub(crate) fn alias_target(&self, subject: &str) -> Option<String> {
        let alias = self.own_config(subject).filter(|_| !bare(subject).is_empty())?.alias()?;
        Some(qualified(context_of(subject), alias))
    }

    /// Iterates over the aliases, each after the subject for which it stands.
    pub(crate) fn aliases(&self) -> impl Iterator<Item = (String, &str)> {
        let aliases = self.configs.iter().filter(|(_, config)| config.alias().is_some());
        aliases.filter_map(|(name, _)| Some((self.alias_target(name)?, name.as_str())))
    }

    /// Returns the mode that is set for exactly this subject.
    pub(crate) fn own_mode(&self, subject: &str) -> Option<RegistryMode> {
        self.modes.get(subject).copied()
    }

    /// Returns the subjects in `context` that have their own mode.
    pub(crate) fn subjects_with_mode(&self, context: &str) -> impl Iterator<Item = &str> {
        self.modes.keys().map(String::as_str).filter(move |name| *name != context && context_of(name) == context)
    }

    /// Returns the mode that applies to a subject.
    pub(crate) fn mode(&self, subject: &str) -> RegistryMode {
        let set = || scopes(subject).filter_map(|scope| self.own_mode(scope));
        set().find(|mode| *mode == RegistryMode::ReadOnlyOverride).or(set().next()).unwrap_or_default()
    }
}

/// Iterates over the names whose settings apply to a subject, the most specific first.
fn scopes(subject: &str) -> impl Iterator<Item = &str> {
    [subject, context_of(subject), ""].into_iter()
}

/// Iterates over the GUIDs under which a schema is indexed.
fn guids(schema: &StoredSchema) -> impl Iterator<Item = SchemaGuid> {
    let of_text = (!schema.guid.is_fingerprint()).then(|| SchemaGuid::of_text(schema));
    of_text.into_iter().chain([schema.guid])
}

/// Iterates over the versions to which a schema of `subject` refers.
fn targets(subject: &str, schema: &StoredSchema) -> impl Iterator<Item = VersionName> {
    schema.references.iter().map(|it| (qualified(context_of(subject), &it.subject).into(), it.version))
}

/// Sets or removes a setting, and counts its memory in `bytes`.
fn set<T>(settings: &mut BTreeMap<String, T>, bytes: &mut usize, subject: String, value: Option<T>) {
    let size = ENTRY_BYTES + subject.len();
    *bytes -= settings.remove(&subject).map_or(0, |_| size);
    if let Some(value) = value {
        settings.insert(subject, value);
        *bytes += size;
    }
}
