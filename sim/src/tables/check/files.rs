//! The checks of a table's files.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_iceberg::FileContent;
use sim_server::table::{Objects, object_name};

use crate::attempt::{Attempt, require};
use crate::tables::engine::FOREIGN;
use crate::tables::history::TableHistory;

/// The most small data files that a table partition keeps. All files of a run are small.
const SMALL_FILES_MAX: usize = 10;

pub(super) fn repeated_file(table: &TableHistory, index: usize) -> Option<String> {
    let mut seen = BTreeSet::new();
    table.versions[index].files.iter().map(|it| &it.entry.file.path).find(|path| !seen.insert(*path)).cloned()
}

pub(super) fn early_deletion(table: &TableHistory, index: usize) -> Option<String> {
    table.deleted_early.clone().filter(|name| table.versions[index].reachable.contains(name))
}

pub(super) fn read_failure(table: &TableHistory, index: usize) -> Option<String> {
    table.versions[index].failure.clone()
}

pub(super) fn wrong_metrics(table: &TableHistory, index: usize) -> Option<String> {
    table.new_files(index).find_map(|file| file.check_metrics(&table.versions[index].metadata).err())
}

pub(super) fn equality_deletes(table: &TableHistory, index: usize) -> Option<String> {
    let mut files = table.versions[index].files.iter().map(|it| &it.entry.file);
    files.find(|file| file.content == FileContent::EqualityDeletes).map(|file| file.path.clone())
}

/// Fails while the table has many small files or old snapshots, or its folder has an orphan of the
/// brokers.
pub(in crate::tables) fn maintenance_is_done(table: &TableHistory, objects: &Objects) -> Attempt<()> {
    let Some(version) = table.versions.last().filter(|version| version.failure.is_none()) else { return Ok(()) };
    let (metadata, mut counts) = (&version.metadata, BTreeMap::<_, usize>::new());
    for file in version.files.iter().map(|it| &it.entry.file).filter(|file| !file.has_deletes()) {
        *counts.entry((file.spec_id, &file.partition)).or_default() += 1;
    }
    let folder = object_name(&metadata.location);
    require(counts.values().all(|count| *count <= SMALL_FILES_MAX), &format!("{folder} has the files {counts:?}"))?;
    let own = metadata.snapshots.iter().filter(|it| !it.manifest_list.contains(FOREIGN)).count();
    require(own <= metadata.refs.len(), &format!("{folder} has {own} snapshots of the brokers"))?;
    let logged = || metadata.metadata_log.iter().map(|(_, uri)| uri).chain([&version.location]);
    let is_needed = |name: &String| version.reachable.contains(name) || logged().any(|uri| object_name(uri) == name);
    let is_own_file = |name: &String| {
        name.starts_with(folder)
            && !name.contains(FOREIGN)
            && [".parquet", ".avro", ".json"].iter().any(|it| name.ends_with(it))
    };
    let orphan = objects.keys().find(|name| is_own_file(name) && !is_needed(name));
    orphan.map_or(Ok(()), |name| Err(format!("{name} is an orphan").into()))
}
