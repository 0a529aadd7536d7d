//! Counts the work that the history of a table shows, so that no check passes for lack of it.

use std::collections::BTreeSet;

use sim_server::table::Objects;

use super::history::{Author, SeenVersion, TableHistory};
use super::records::is_garbage;
use crate::events::EventCounts;

/// Adds the brokers' work on a table to `events`.
pub(super) fn count(table: &TableHistory, objects: &Objects, events: &mut EventCounts) {
    for pair in table.versions.windows(2).filter(|pair| pair[1].author == Author::Brokers) {
        count_step(&pair[0], &pair[1], objects, events);
    }
    if let Some(records) = table.records.as_ref().filter(|_| table.is_rejected) {
        let rejected: BTreeSet<_> = table.versions.iter().flat_map(SeenVersion::rows).map(|row| row.position).collect();
        let curable = rejected.iter().filter_map(|it| records.get(it)).filter(|it| !is_garbage(&table.topic, it));
        events.add("brokers: record rejected", rejected.len());
        events.add("brokers: rejected record converted or replaced", curable.count());
    }
}

fn count_step(before: &SeenVersion, after: &SeenVersion, objects: &Objects, events: &mut EventCounts) {
    let (old, new) = (&before.metadata, &after.metadata);
    let added: Vec<_> = new.snapshots.iter().filter(|snapshot| old.snapshot(snapshot.id).is_none()).collect();
    for snapshot in &added {
        events.add(&format!("brokers: snapshot ({})", snapshot.summary["operation"]), 1);
    }
    let only_appends = added.iter().all(|snapshot| snapshot.summary["operation"] == "append");
    let has_merged = only_appends && after.files.len() > before.files.len() && after.manifests <= before.manifests;
    let swept = before.reachable.difference(&after.reachable).filter(|name| !objects.contains_key(*name));
    events.add("brokers: manifests merged", has_merged.into());
    events.add("brokers: snapshot expired", old.snapshots.len() + added.len() - new.snapshots.len());
    events.add("brokers: expired file swept", swept.count());
    events.add("brokers: schema evolved", (old.current_schema_id != new.current_schema_id).into());
    events.add("brokers: version with position deletes", after.files.iter().any(|it| !it.deleted.is_empty()).into());
}
