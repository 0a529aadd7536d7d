//! The decisions about changes. Each checks a request against the state, adds its records to
//! `records`, and returns the reply. A refused request adds none.

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use super::{ContextIds, RegistryState, VersionName};
use crate::error::{RefusalCode, RegistryRefusal, invalid_schema, no_subject, no_version};
use crate::stored::record::{RegistryRecord, SubjectVersion};
use crate::stored::schema::{SchemaGuid, StoredSchema};
use crate::stored::settings::{RegistryMode, SubjectConfig};
use crate::subject::{bare, context_of};

type Ruling<T> = Result<T, RegistryRefusal>;

/// The version that a request names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum VersionChoice {
    Latest,
    Number(i32),
}

impl fmt::Display for VersionChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            VersionChoice::Latest => f.write_str("latest"),
            VersionChoice::Number(number) => number.fmt(f),
        }
    }
}

/// A schema that is to become a version. It is valid, and compatible with the subject.
pub(crate) struct NewVersion {
    pub(crate) schema: Arc<StoredSchema>,
    /// The GUIDs under which an equal schema may be known.
    pub(crate) guids: [SchemaGuid; 3],
    /// The id that the request gives. If the id is in use, `schema` is the one that has it.
    pub(crate) id: Option<i32>,
    /// The number of the version that the request gives.
    pub(crate) number: Option<i32>,
}

impl RegistryState {
    /// Returns the chosen version with its number. Soft-deleted ones count only if `deleted`.
    pub(crate) fn find(&self, subject: &str, choice: VersionChoice, deleted: bool) -> Ruling<(i32, &SubjectVersion)> {
        let found = match choice {
            VersionChoice::Latest => self.versions(subject, deleted).next_back(),
            VersionChoice::Number(number) => {
                self.version(subject, number).filter(|it| deleted || !it.is_deleted).map(|it| (number, it))
            }
        };
        found.ok_or_else(|| match self.versions(subject, deleted).next_back() {
            Some(_) => no_version(choice),
            None => no_subject(subject),
        })
    }

    /// Checks that the mode of a subject allows a new version, with or without a given id.
    pub(crate) fn check_new_version(&self, subject: &str, has_id: bool) -> Ruling<()> {
        self.check_writable(subject)?;
        match (self.mode(subject) == RegistryMode::Import, has_id) {
            (true, false) => {
                Err(not_permitted(format_args!("Subject {subject} is in import mode, which needs an id.")))
            }
            (false, true) => Err(not_permitted(format_args!("Subject {subject} is not in import mode."))),
            _ => Ok(()),
        }
    }

    /// Adds a version to a subject, and returns it with its number.
    pub(crate) fn register(
        &self,
        subject: &str,
        new: NewVersion,
        records: &mut Vec<RegistryRecord>,
    ) -> Ruling<(i32, SubjectVersion)> {
        self.check_new_version(subject, new.id.is_some())?;
        let next = self.versions(subject, true).next_back().map_or(Some(1), |(last, _)| last.checked_add(1));
        let number = new.number.or(next).ok_or_else(|| not_permitted("The subject has used all version numbers."))?;
        match self.version(subject, number) {
            Some(present) if Some(present.id) == new.id && present.is_deleted => {}
            Some(present) if Some(present.id) == new.id => return Ok((number, present.clone())),
            Some(present) if new.id.is_some() => {
                return Err(not_permitted(format_args!("Version {number} of {subject} has the id {}.", present.id)));
            }
            _ if new.id.is_none() && Some(number) != next => {
                return Err(invalid_schema(format_args!("the version {number} is not one more than the previous one")));
            }
            _ => {}
        }
        let version = self.with_id(context_of(subject), new)?;
        records.push(RegistryRecord::Version(subject.to_owned(), number, Some(version.clone())));
        Ok((number, version))
    }

    /// Gives a schema the id of the request, or else that of an equal schema, or else a new one.
    fn with_id(&self, context: &str, NewVersion { schema, guids, id, .. }: NewVersion) -> Ruling<SubjectVersion> {
        let in_context = |guid| {
            let from = self.with_guid(guid, context).take_while(|(subject, _)| subject.starts_with(context));
            from.into_iter().find(|(subject, _)| context_of(subject) == context)
        };
        if let Some(equal) = guids.into_iter().filter(|_| id.is_none()).find_map(in_context) {
            return Ok(SubjectVersion { is_deleted: false, ..self.indexed(equal).clone() });
        }
        let id = id.or(self.highest_id(context).checked_add(1));
        Ok(SubjectVersion {
            id: id.ok_or_else(|| not_permitted("The context has used all ids."))?,
            is_deleted: false,
            schema,
        })
    }

    /// Deletes a version, and returns its number.
    pub(crate) fn delete_version(
        &self,
        subject: &str,
        choice: VersionChoice,
        is_permanent: bool,
        records: &mut Vec<RegistryRecord>,
    ) -> Ruling<i32> {
        let (number, version) = self.find(subject, choice, is_permanent || choice != VersionChoice::Latest)?;
        self.check_writable(subject)?;
        let name = format!("Subject '{subject}' Version {number}");
        match (version.is_deleted, is_permanent) {
            (true, false) => return Err(RefusalCode::VersionSoftDeleted.because(name + ALREADY_DELETED)),
            (false, true) => return Err(RefusalCode::VersionNotSoftDeleted.because(name + NOT_DELETED)),
            _ => {
                self.check_unreferenced(subject, number, is_permanent, |(of, at)| (&**of, *at) == (subject, number))?
            }
        }
        records.extend(self.keep_highest_id(context_of(subject)).filter(|_| is_permanent));
        let kept = (!is_permanent).then(|| SubjectVersion { is_deleted: true, ..version.clone() });
        records.push(RegistryRecord::Version(subject.to_owned(), number, kept));
        Ok(number)
    }

    /// Deletes all versions of a subject, and returns their numbers. A permanent deletion also
    /// removes the settings of the subject.
    pub(crate) fn delete_subject(
        &self,
        subject: &str,
        is_permanent: bool,
        records: &mut Vec<RegistryRecord>,
    ) -> Ruling<Vec<i32>> {
        let (last, _) = self.find(subject, VersionChoice::Latest, true)?;
        self.check_writable(subject)?;
        let name = format!("Subject '{subject}'");
        match (self.versions(subject, false).next_back().is_none(), is_permanent) {
            (true, false) => return Err(RefusalCode::SubjectSoftDeleted.because(name + ALREADY_DELETED)),
            (false, true) => return Err(RefusalCode::SubjectNotSoftDeleted.because(name + NOT_DELETED)),
            _ => {}
        }
        let numbers: Vec<i32> = self.versions(subject, is_permanent).map(|(number, _)| number).collect();
        for number in &numbers {
            self.check_unreferenced(subject, *number, is_permanent, |(of, _)| **of == *subject)?;
        }
        if is_permanent {
            records.extend(self.keep_highest_id(context_of(subject)));
            // A version may refer to an earlier one, and an append may store only the first
            // records.
            records
                .extend(numbers.iter().rev().map(|number| RegistryRecord::Version(subject.to_owned(), *number, None)));
            records.extend(self.own_config(subject).map(|_| RegistryRecord::Config(subject.to_owned(), None)));
            records.extend(self.own_mode(subject).map(|_| RegistryRecord::Mode(subject.to_owned(), None)));
            records.push(RegistryRecord::DeleteSubject(subject.to_owned(), None));
        } else {
            // Compaction replaces the previous record of this kind, so this one covers its
            // versions. They may include some that this request does not report.
            records.push(RegistryRecord::DeleteSubject(subject.to_owned(), Some(last)));
        }
        Ok(numbers)
    }

    /// Changes the fields of a configuration that `change` has. `None` removes the configuration.
    pub(crate) fn configure(
        &self,
        subject: &str,
        change: Option<&SubjectConfig>,
        records: &mut Vec<RegistryRecord>,
    ) -> Ruling<()> {
        self.check_writable(subject)?;
        let old = self.own_config(subject).cloned().unwrap_or_default();
        let merged = |new: &SubjectConfig| {
            let mut others = old.others;
            others.extend(new.others.clone());
            // An empty text removes a field.
            others.retain(|name, value| value != "" || !new.others.contains_key(name));
            SubjectConfig { level: new.level.or(old.level), normalize: new.normalize.or(old.normalize), others }
        };
        records.push(RegistryRecord::Config(subject.to_owned(), change.map(merged)));
        Ok(())
    }

    /// Sets or removes a mode. Unless `is_forced`, an import must begin without versions.
    pub(crate) fn set_mode(
        &self,
        subject: &str,
        mode: Option<RegistryMode>,
        is_forced: bool,
        records: &mut Vec<RegistryRecord>,
    ) -> Ruling<()> {
        let is_covered = |name: &str| name == subject || (bare(subject).is_empty() && context_of(name) == subject);
        let from = self.subjects_from(Bound::Included(subject)).take_while(|(name, _)| name.starts_with(subject));
        let begins_import = mode == Some(RegistryMode::Import) && self.mode(subject) != RegistryMode::Import;
        if begins_import
            && !is_forced
            && from.into_iter().any(|(name, it)| is_covered(name) && it.iter(false).next_back().is_some())
        {
            return Err(not_permitted("Cannot import since found existing subjects; force=true imports beside them."));
        }
        records.push(RegistryRecord::Mode(subject.to_owned(), mode));
        Ok(())
    }

    /// Stores the highest ids that appear only in deleted records. The log of another registry may
    /// have such records until it is compacted.
    pub(crate) fn keep_deleted_ids(&self, records: &mut Vec<RegistryRecord>) {
        let is_unused = |ids: &ContextIds| ids.uses.last().is_none_or(|(id, _)| *id < ids.highest);
        let contexts = self.contexts.iter().filter(|(_, ids)| is_unused(ids));
        records.extend(contexts.filter_map(|(context, _)| self.keep_highest_id(context)));
    }

    /// Returns the record that stores the highest id of a context, unless the log has it.
    fn keep_highest_id(&self, context: &str) -> Option<RegistryRecord> {
        let ids = self.contexts.get(context).filter(|ids| ids.highest > ids.highest_stored)?;
        Some(RegistryRecord::HighestId(context.to_owned(), ids.highest))
    }

    fn check_writable(&self, subject: &str) -> Ruling<()> {
        match (self.mode(subject), subject) {
            (RegistryMode::ReadWrite | RegistryMode::Import, _) => Ok(()),
            (_, "") => Err(not_permitted("The registry is in read-only mode.")),
            _ => Err(not_permitted(format_args!("Subject {subject} is in read-only mode."))),
        }
    }

    /// Checks that nothing needs a version that is to be deleted, except for versions that
    /// `goes_too`. A soft-deleted version keeps the ones that it needs from being removed.
    fn check_unreferenced(
        &self,
        subject: &str,
        number: i32,
        is_permanent: bool,
        goes_too: impl Fn(&VersionName) -> bool,
    ) -> Ruling<()> {
        let needs_it = |name: &&VersionName| !goes_too(name) && (is_permanent || !self.indexed(name).is_deleted);
        self.referrers(subject, number).find(needs_it).map_or(Ok(()), |name| {
            let id = self.indexed(name).id;
            let message =
                format!("One or more references exist to version {number} of '{subject}', such as in schema {id}.");
            Err(RefusalCode::Referenced.because(message))
        })
    }
}

const ALREADY_DELETED: &str = " was soft deleted. Set permanent=true to delete permanently.";
const NOT_DELETED: &str = " was not deleted first before being permanently deleted.";

fn not_permitted(message: impl fmt::Display) -> RegistryRefusal {
    RefusalCode::NotPermitted.because(message)
}
