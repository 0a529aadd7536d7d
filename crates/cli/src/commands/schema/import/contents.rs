//! Everything that a registry holds, as far as its API shows it.

use std::collections::BTreeMap;

use ailurus_registry_client::{
    RegisteredVersion, Registry, RegistryFailure, RegistrySetting, SoftDeleted, context_of, qualified,
};
use indicatif::ProgressBar;

/// A subject with its context, and the number of one of its versions.
pub(super) type VersionPlace = (String, i32);

/// The versions and the compatibility levels of a registry.
#[derive(Clone, Debug, Default)]
pub(super) struct RegistryContents {
    pub(super) versions: BTreeMap<VersionPlace, ListedVersion>,
    /// The level of the whole registry.
    pub(super) level: String,
    /// The levels that are set for subjects and contexts.
    pub(super) levels: BTreeMap<String, String>,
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
    /// Reads a registry, and counts its versions on `bar`. The levels of `more` are read too,
    /// because no request lists the subjects that have a level and no version.
    pub(super) async fn read(
        registry: &Registry,
        more: Vec<&String>,
        bar: ProgressBar,
    ) -> Result<RegistryContents, RegistryFailure> {
        let level = registry.global(RegistrySetting::Compatibility).await?;
        let mut contents = RegistryContents { level, ..RegistryContents::default() };
        let (mut names, contexts) = (registry.subjects("", SoftDeleted::Included).await?, registry.contexts().await?);
        // Without a prefix, some registries list all contexts and others only the default one.
        for context in &contexts {
            names.append(&mut registry.subjects(context, SoftDeleted::Included).await?);
        }
        for subject in names.iter().map(|name| qualified("", name)) {
            let about = |failure: RegistryFailure| failure.about(&format!("subject {subject}"));
            for (number, is_deleted) in registry.versions(&subject).await.map_err(about)? {
                let stored = registry.stored(&subject, Some(number)).await.map_err(about)?;
                contents.versions.insert((subject.clone(), number), ListedVersion { stored, is_deleted });
                bar.inc(1);
            }
        }
        names.extend(contexts.into_iter().chain(more.into_iter().cloned()));
        for name in names.iter().map(|name| qualified("", name)) {
            let level = registry.own(RegistrySetting::Compatibility, &name).await?;
            contents.levels.extend(level.map(|level| (name, level)));
        }
        let mut highest_ids = BTreeMap::new();
        for (context, id) in contents.highest_listed_ids() {
            highest_ids.insert(context.to_owned(), registry.highest_id(context, id).await?.unwrap_or(id));
        }
        bar.finish_and_clear();
        Ok(RegistryContents { highest_ids, ..contents })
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
