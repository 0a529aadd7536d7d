//! Decides what an import changes, from the contents of both registries.
//!
//! Invariant: no step replaces a version, an id or a setting that the target has. The plan for a
//! target that has received some of the steps consists of the others, so an import can be repeated.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_registry_client::{RegisteredVersion, RegistrySetting, context_of, qualified};

use super::contents::{ListedVersion, RegistryContents, VersionPlace};

/// The level and the policy of a registry in which none was set.
const DEFAULTS: [&str; 2] = ["BACKWARD", "STRICT"];

/// One change of the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ImportStep {
    Add(VersionPlace),
    /// A soft deletion.
    Delete(VersionPlace),
    /// A setting of a subject, a context, or with `None` of the whole registry.
    Set(Option<String>, RegistrySetting, String),
    /// Uses up an id that a context of the source has deleted, because old records may have it.
    Reserve(String, i32),
}

/// The changes that make the target hold what the source holds.
#[derive(Debug, Default)]
pub(super) struct ImportPlan {
    /// The steps, in the order in which a registry accepts them.
    pub(super) steps: Vec<ImportStep>,
    /// The number of versions that the target has already.
    pub(super) present: usize,
    /// The reasons why the import is impossible.
    pub(super) conflicts: Vec<String>,
    /// The versions whose references cannot be followed. Only the brokers' registry stores those.
    pub(super) broken: Vec<String>,
    /// The differences that remain after the import.
    pub(super) warnings: Vec<String>,
}

/// Returns the pairs of a source's and a target's version that have the same id in one context.
pub(super) fn with_same_id<'a>(
    source: &'a RegistryContents,
    target: &'a RegistryContents,
) -> Vec<(&'a RegisteredVersion, &'a RegisteredVersion)> {
    let by_id = |contents: &'a RegistryContents| {
        let all = contents.versions.values().map(|listed| &listed.stored);
        BTreeMap::from_iter(all.map(|stored| ((context_of(&stored.subject), stored.id), stored)))
    };
    let there = by_id(target);
    by_id(source).into_iter().filter_map(|(id, stored)| Some((stored, *there.get(&id)?))).collect()
}

/// Returns the subject that has an id for a moment, to reserve it.
pub(super) fn placeholder(context: &str, id: i32) -> String {
    format!("{context}reserved-id-{id}")
}

/// Returns the versions that a version refers to.
pub(super) fn referenced(version: &RegisteredVersion) -> impl Iterator<Item = VersionPlace> {
    version.source.references.iter().map(|it| (qualified(context_of(&version.subject), &it.subject), it.version))
}

impl ImportPlan {
    /// Compares the contents. The caller compares the schemas of [`with_same_id`].
    pub(super) fn new(source: &RegistryContents, target: &RegistryContents) -> ImportPlan {
        let mut plan = ImportPlan { warnings: source.left_out.clone(), ..ImportPlan::default() };
        let needed = BTreeSet::from_iter(source.versions.values().flat_map(|listed| referenced(&listed.stored)));
        let mut last_deletions = Vec::new();
        for name in plan.in_order(source, target) {
            let (listed, there) = (&source.versions[name], target.versions.get(name));
            match there {
                None if let Some(other) = target.alias_target(&name.0) => {
                    plan.conflicts.push(format!(
                        "{} has no place: in the target, the subject is an alias of {other}",
                        shown(name)
                    ));
                }
                None => plan.steps.push(ImportStep::Add(name.clone())),
                Some(there) => plan.compare(listed, there),
            }
            if listed.is_deleted && there.is_none_or(|there| !there.is_deleted) {
                // A later version may have the same schema, which is new only after this deletion.
                let steps = if needed.contains(name) { &mut last_deletions } else { &mut plan.steps };
                steps.push(ImportStep::Delete(name.clone()));
            }
        }
        plan.steps.extend(last_deletions.into_iter().rev());
        plan.add_settings(source, target);
        let listed = source.highest_listed_ids();
        for (context, id) in &source.highest_ids {
            let is_free = *id > listed[&**context] && target.highest_ids.get(context).is_none_or(|there| there < id);
            let is_unfinished = target.versions.contains_key(&(placeholder(context, *id), 1));
            plan.steps.extend((is_free || is_unfinished).then(|| ImportStep::Reserve(context.clone(), *id)));
        }
        plan
    }

    /// Returns the source's versions, each after its references and its subject's earlier versions.
    fn in_order<'a>(&mut self, source: &'a RegistryContents, target: &RegistryContents) -> Vec<&'a VersionPlace> {
        let names = Vec::from_iter(source.versions.keys());
        let (mut waits, mut followers) = (vec![0_usize; names.len()], vec![Vec::new(); names.len()]);
        for (index, (name, listed)) in source.versions.iter().enumerate() {
            let mut before = Vec::from_iter(index.checked_sub(1).filter(|previous| names[*previous].0 == name.0));
            for other in referenced(&listed.stored) {
                match names.binary_search(&&other) {
                    Ok(found) => before.push(found),
                    Err(_) if target.versions.contains_key(&other) => {}
                    Err(_) => self.broken.push(format!("{} refers to the missing {}", shown(name), shown(&other))),
                }
            }
            waits[index] = before.len();
            before.into_iter().for_each(|other| followers[other].push(index));
        }
        let mut ready = Vec::from_iter((0..names.len()).rev().filter(|index| waits[*index] == 0));
        let mut order = Vec::new();
        while let Some(index) = ready.pop() {
            order.push(names[index]);
            for follower in &followers[index] {
                waits[*follower] -= 1;
                ready.extend((waits[*follower] == 0).then_some(*follower));
            }
        }
        let stuck = (0..names.len()).filter(|index| waits[*index] > 0).map(|index| names[index]);
        self.broken
            .extend(stuck.clone().next().map(|name| format!("the references of {} lead in a circle", shown(name))));
        order.extend(stuck);
        order
    }

    fn compare(&mut self, listed: &ListedVersion, there: &ListedVersion) {
        let name = shown(&(listed.stored.subject.clone(), listed.stored.version));
        if there.stored.id != listed.stored.id {
            self.conflicts
                .push(format!("{name} has the id {}, but {} in the target", listed.stored.id, there.stored.id));
        } else if there.is_deleted && !listed.is_deleted {
            self.conflicts.push(format!("{name} is deleted only in the target"));
        } else {
            self.present += 1;
        }
        if listed.stored.source.contract.keys().any(|member| !there.stored.source.contract.contains_key(member)) {
            self.warnings.push(format!("the target lacks the metadata or the rules of {name}"));
        }
    }

    fn add_settings(&mut self, source: &RegistryContents, target: &RegistryContents) {
        // A setting of the registry also applies to the target's own subjects.
        let has_no_others = target.versions.keys().all(|it| source.versions.contains_key(it));
        for (key @ (owner, setting), value) in &source.settings {
            let kept = target.settings.get(key).map(String::as_str);
            let is_free = match owner {
                None => has_no_others && kept.is_none_or(|kept| DEFAULTS.contains(&kept)),
                Some(name) if *setting == RegistrySetting::Alias => {
                    kept.is_none() && target.versions.range((name.clone(), 0)..).next().is_none_or(|it| it.0.0 != *name)
                }
                Some(_) => kept.is_none(),
            };
            if kept == Some(value) || (kept.is_none() && owner.is_none() && DEFAULTS.contains(&value.as_str())) {
                continue;
            }
            let (name, kept) = (setting_name(*setting), kept.map_or(String::new(), |kept| format!(" {kept}")));
            match (is_free, owner) {
                (true, _) => self.steps.push(ImportStep::Set(owner.clone(), *setting, value.clone())),
                (false, None) => {
                    self.warnings.push(format!("the target keeps its {name}{kept}, although the origin has {value}"))
                }
                (false, Some(subject)) => {
                    self.warnings
                        .push(format!("subject {subject} keeps its {name}{kept}, although the origin has {value}"));
                }
            }
        }
    }
}

impl ImportStep {
    /// Returns the subject or the context that the step changes.
    pub(super) fn subject(&self) -> Option<&str> {
        match self {
            ImportStep::Add((subject, _)) | ImportStep::Delete((subject, _)) => Some(subject),
            ImportStep::Set(subject, ..) => subject.as_deref(),
            ImportStep::Reserve(context, _) => Some(&**context).filter(|context| !context.is_empty()),
        }
    }

    /// Returns the step in words.
    pub(super) fn shown(&self) -> String {
        match self {
            ImportStep::Add(name) => format!("add {}", shown(name)),
            ImportStep::Delete(name) => format!("delete {}", shown(name)),
            ImportStep::Reserve(context, id) => format!("reserve the id {context}{id}"),
            ImportStep::Set(subject, setting, value) => {
                format!(
                    "set the {} of {} to {value}",
                    setting_name(*setting),
                    subject.as_deref().unwrap_or("the registry")
                )
            }
        }
    }
}

fn setting_name(setting: RegistrySetting) -> &'static str {
    match setting {
        RegistrySetting::Compatibility => "level",
        RegistrySetting::Mode => "mode",
        RegistrySetting::Policy => "policy",
        RegistrySetting::Alias => "alias",
    }
}

fn shown((subject, version): &VersionPlace) -> String {
    format!("version {version} of subject {subject}")
}

#[cfg(test)]
mod tests {
    use ailurus_registry_client::{SchemaReference, SchemaSource};
    use ailurus_schema::SchemaFormat;

    use super::*;

    /// Returns contents from words like `a1=7>b2`: version 1 of `a` has the id 7, and refers to
    /// version 2 of `b`. A `-` in front marks a deleted version.
    fn contents(words: &str) -> RegistryContents {
        let name = |word: &str| (word[..1].to_owned(), word[1..2].parse().unwrap());
        let version = |word: &str| {
            let (is_deleted, word) = (word.starts_with('-'), word.trim_start_matches('-'));
            let reference = |(subject, version)| SchemaReference { name: String::new(), subject, version };
            let references = word.split('>').skip(1).map(name).map(reference).collect();
            let ((subject, version), id) = (name(word), word[3..4].parse().unwrap());
            let source = SchemaSource::new(SchemaFormat::Avro, String::new(), references);
            (
                name(word),
                ListedVersion { stored: RegisteredVersion { subject, version, id, guid: None, source }, is_deleted },
            )
        };
        RegistryContents { versions: words.split_whitespace().map(version).collect(), ..Default::default() }
    }

    fn planned(source: &str, target: &str) -> String {
        let plan = ImportPlan::new(&contents(source), &contents(target));
        let lines = if plan.conflicts.is_empty() {
            plan.steps.iter().map(ImportStep::shown).chain(plan.broken).collect()
        } else {
            plan.conflicts
        };
        lines.join(", ").replace("version ", "").replace(" of subject ", "")
    }

    #[test]
    fn a_reservation_is_repeated_until_its_placeholder_is_gone() {
        let with_highest = || RegistryContents { highest_ids: [(String::new(), 7)].into(), ..contents("a1=1") };
        let (source, mut target) = (with_highest(), with_highest());
        assert!(ImportPlan::new(&source, &target).steps.is_empty());
        target.versions.extend(contents("r1=7").versions.into_values().map(|it| ((placeholder("", 7), 1), it)));
        assert_eq!(ImportPlan::new(&source, &target).steps, [ImportStep::Reserve(String::new(), 7)]);
    }

    #[test]
    fn plans() {
        for (source, target, expected) in [
            ("a1=3>b2 b1=1 b2=2", "", "add 1b, add 2b, add 1a"),
            ("a1=3>b2 b1=1 b2=2", "b1=1 c1=9", "add 2b, add 1a"),
            ("-a1=1 a2=1", "", "add 1a, delete 1a, add 2a"),
            ("-a1=1 -b1=2>a1", "", "add 1a, add 1b, delete 1b, delete 1a"),
            ("-a1=1", "a1=1", "delete 1a"),
            ("-a1=1", "-a1=1", ""),
            ("a1=1", "-a1=1", "1a is deleted only in the target"),
            ("a1=1", "a1=2", "1a has the id 1, but 2 in the target"),
            ("a1=1>b1", "", "add 1a, 1a refers to the missing 1b"),
            ("a1=1>b1 b1=2>a1", "", "add 1a, add 1b, the references of 1a lead in a circle"),
        ] {
            assert_eq!(planned(source, target), expected, "{source} into {target}");
        }
    }
}
