//! Everything that a registry holds, as far as its API shows it.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_registry_client::{
    RegisteredVersion, Registry, RegistryFailure, RegistrySetting, SoftDeleted, context_of, qualified,
};
use ailurus_schema::limits::TEXT_BYTES_MAX;
use indicatif::ProgressBar;

/// A subject with its context, and the number of one of its versions.
pub(super) type VersionPlace = (String, i32);

/// The versions and the settings of a registry.
#[derive(Clone, Debug, Default)]
pub(super) struct RegistryContents {
    pub(super) versions: BTreeMap<VersionPlace, ListedVersion>,
    /// The levels, policies and aliases of subjects and contexts, and with `None` of the registry.
    pub(super) settings: BTreeMap<(Option<String>, RegistrySetting), String>,
    /// A sentence for each part that could not be read, or that no registry here could store.
    pub(super) left_out: Vec<String>,
    /// The highest id that each context with versions has had, even if no version has it any more.
    pub(super) highest_ids: BTreeMap<String, i32>,
}

/// A version with its state.
#[derive(Clone, Debug)]
pub(super) struct ListedVersion {
    pub(super) stored: RegisteredVersion,
    pub(super) is_deleted: bool,
}

impl RegistryContents {
    /// Reads a registry, and counts its versions on `bar`. The settings of `more` are read too,
    /// because no request lists the subjects that have a level and no version.
    pub(super) async fn read(
        registry: &Registry,
        more: Vec<&String>,
        bar: ProgressBar,
    ) -> Result<RegistryContents, RegistryFailure> {
        let level = registry.global(RegistrySetting::Compatibility).await?;
        let settings = [((None, RegistrySetting::Compatibility), level)].into();
        let mut contents = RegistryContents { settings, ..RegistryContents::default() };
        let (mut subjects, contexts) =
            (registry.subjects("", SoftDeleted::Included).await?, registry.contexts().await?);
        // Without a prefix, some registries list all contexts and others only the default one.
        for context in &contexts {
            subjects.append(&mut registry.subjects(context, SoftDeleted::Included).await?);
        }
        let mut names = BTreeSet::from_iter(subjects.iter().chain(&contexts).chain(more).cloned());
        for context in contexts.iter().map(String::as_str).chain([""]) {
            match registry.aliases(context).await {
                Ok(aliases) => names.extend(aliases.iter().map(|alias| qualified(context, alias))),
                Err(failure) if failure.status() >= 502 => return Err(failure),
                Err(failure) => {
                    contents.left_out.push(format!("aliases are left out, because listing them fails: {failure}"))
                }
            }
        }
        for name in names.iter().map(|name| Some(qualified("", name))).chain([None]) {
            let own = registry.configuration(name.as_deref()).await?;
            contents.settings.extend(own.into_iter().map(|(setting, value)| ((name.clone(), setting), value)));
        }
        for subject in subjects.iter().map(|name| qualified("", name)) {
            contents
                .read_versions(registry, &subject, &bar)
                .await
                .map_err(|it| it.about(&format!("subject {subject}")))?;
        }
        let mut highest_ids = BTreeMap::new();
        for (context, id) in contents.highest_listed_ids() {
            highest_ids.insert(context.to_owned(), registry.highest_id(context, id).await?.unwrap_or(id));
        }
        bar.finish_and_clear();
        Ok(RegistryContents { highest_ids, ..contents })
    }

    async fn read_versions(
        &mut self,
        registry: &Registry,
        subject: &str,
        bar: &ProgressBar,
    ) -> Result<(), RegistryFailure> {
        if let Some(target) = self.alias_target(subject) {
            self.left_out
                .push(format!("the own versions of subject {subject} are left out: it is an alias of {target}"));
            return Ok(());
        }
        for (number, is_deleted) in registry.versions(subject).await? {
            let why = match registry.stored(subject, Some(number)).await {
                Ok(stored) if stored.source.text.len() <= TEXT_BYTES_MAX => {
                    self.versions.insert((subject.to_owned(), number), ListedVersion { stored, is_deleted });
                    bar.inc(1);
                    continue;
                }
                Ok(_) => format!("its text has more than {TEXT_BYTES_MAX} bytes"),
                Err(RegistryFailure::Unusable(why)) => why,
                Err(failure) => return Err(failure),
            };
            self.left_out.push(format!("version {number} of subject {subject} is left out: {why}"));
        }
        Ok(())
    }

    /// Returns the subject for which a name stands, if it is an alias.
    pub(super) fn alias_target(&self, name: &str) -> Option<&String> {
        self.settings.get(&(Some(name.to_owned()), RegistrySetting::Alias))
    }

    /// Returns the highest id of a version in each context.
    pub(super) fn highest_listed_ids(&self) -> BTreeMap<&str, i32> {
        let mut all = BTreeMap::new();
        for ((subject, _), listed) in &self.versions {
            let highest = all.entry(context_of(subject)).or_default();
            *highest = listed.stored.id.max(*highest);
        }
        all
    }
}
