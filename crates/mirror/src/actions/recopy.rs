//! Lets the partitions that have diverged from their source begin again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ailurus_cluster::controller::mirrors::MirrorOrder;
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorResponse};

use super::context::{Action, ChosenTopic, listed};
use super::error::MirrorActionError;
use super::recreated;
use crate::follow::groups;
use crate::follow::notes::MirrorNotes;
use crate::messages::{CopyFault, CopyStatus};
use crate::status::CopyStatuses;

/// Time for which a recopy waits for the comparisons of unchecked copies that have caught up.
const CHECK_TIME: Duration = Duration::from_secs(10);
/// The pause between two questions for their outcomes.
const CHECK_PAUSE: Duration = Duration::from_millis(200);

/// Empties the partitions that have diverged from their source, and replaces the topics that it has
/// created again.
pub(super) async fn recopy(action: Action<'_>) -> Result<AlterMirrorResponse, MirrorActionError> {
    let (mirror, mut response, mut emptied) = (action.mirror()?, AlterMirrorResponse::default(), BTreeMap::new());
    let mut topics = action.chosen_topics(mirror)?;
    let (statuses, mut notes) = (checked_statuses(action, &topics).await, MirrorNotes::default());
    let mut recreated = Vec::new();
    let outside = async {
        recreated = recreated::extract(action, mirror, &mut topics, &statuses, &mut notes).await?;
        outside_source(action, mirror, &topics, &statuses).await
    };
    let outside = outside.await.unwrap_or_else(|fault| {
        notes.difference(format_args!("the present offsets of the source are unknown: {}", fault.reason));
        BTreeSet::new()
    });
    for topic in topics {
        if topic.partitions().filter_map(|id| statuses.get(&id)).any(|it| it.is_unchecked() && !it.has_diverged()) {
            notes.about("topic", &topic.name, false, "it has not been compared with the source yet");
        }
        let has_diverged = |id: &_| outside.contains(id) || statuses.get(id).is_some_and(CopyStatus::has_diverged);
        let diverged: Vec<_> = topic.partitions().filter(has_diverged).collect();
        if !diverged.is_empty() {
            let numbers: Vec<_> = diverged.iter().map(|id| id.partition.to_string()).collect();
            response.topics.push(AffectedTopic {
                name: topic.name.into(),
                partitions: diverged.len() as i32,
                offsets: diverged.iter().map(|id| statuses[id].end.since(statuses[id].start)).sum(),
                remark: Some(crate::messages::shortened(format!("the partitions are {}", numbers.join(", "))).into()),
                ..Default::default()
            });
        }
        emptied.extend(diverged.into_iter().map(|id| (id, CopyStatus { end: Offset::ZERO, ..statuses[&id].clone() })));
    }
    if !emptied.is_empty() {
        rewind_groups(action, mirror, &emptied, &response, &mut notes).await?;
    }
    response.notes = listed(notes);
    response.topics.extend(recreated.iter().map(|topic| topic.describe(&statuses)));
    recreated::replace(action, mirror, recreated).await?;
    action.order(emptied.into_keys().map(|id| MirrorOrder::Recopy(mirror, id)).collect()).await.map(|()| response)
}

/// Returns the statuses of the partitions, after the comparisons that are about to end.
async fn checked_statuses(action: Action<'_>, topics: &[ChosenTopic]) -> CopyStatuses {
    let began = rt::now();
    loop {
        let statuses = action.service.statuses(topics.iter().flat_map(ChosenTopic::partitions).collect()).await;
        let is_compared = |it: &CopyStatus| it.is_unchecked() && it.lag() == 0 && it.stopping_fault().is_none();
        if began.elapsed() >= CHECK_TIME || !statuses.values().any(is_compared) {
            return statuses;
        }
        rt::sleep(CHECK_PAUSE).await;
    }
}

/// Returns the partitions that begin or end after their source. `verify` reports them, although
/// they are not stopped: a paused copy fetches nothing, and a later start prevents no fetch.
async fn outside_source(
    action: Action<'_>,
    mirror: MirrorId,
    topics: &[ChosenTopic],
    statuses: &CopyStatuses,
) -> Result<BTreeSet<TopicIdPartition>, CopyFault> {
    let named = topics.iter().flat_map(|topic| topic.partitions().map(|id| (id, (topic.name.clone(), id.partition.0))));
    let running = named.filter(|(id, _)| statuses.get(id).is_some_and(|status| status.stopping_fault().is_none()));
    let (ids, names): (Vec<_>, Vec<_>) = running.unzip();
    if ids.is_empty() {
        return Ok(BTreeSet::new());
    }
    let ranges = action.service.source(mirror).await?.ranges(&names).await?;
    let is_paused = action.service.definition(mirror).is_some_and(|mirror| mirror.is_paused);
    let is_outside = |(id, name): &(TopicIdPartition, _)| {
        let own = &statuses[id];
        ranges.get(name).is_some_and(|(start, end)| own.start > *start || (is_paused && own.end > *end))
    };
    Ok(ids.into_iter().zip(names).filter(is_outside).map(|(id, _)| id).collect())
}

/// Sets the copied offsets in the `emptied` partitions to 0. If the source were lost during the new
/// copy, groups would otherwise skip new records that are written below their committed offsets.
async fn rewind_groups(
    action: Action<'_>,
    mirror: MirrorId,
    emptied: &CopyStatuses,
    response: &AlterMirrorResponse,
    notes: &mut MirrorNotes,
) -> Result<(), MirrorActionError> {
    let service = action.service;
    let source = service.source(mirror).await?;
    // The records here are kept if the source is unreachable.
    source.metadata(Some(&[])).await?;
    if !action.request.validate_only && service.definition(mirror).is_some_and(|it| it.copies_groups) {
        let is_emptied = |name: &str| response.topics.iter().any(|topic| &*topic.name == name);
        let groups = groups::read(&source, &is_emptied, false, notes).await?;
        if !groups::apply(service, mirror, &groups, emptied, None, notes).await {
            return Err(MirrorActionError::refused("a coordinator of groups is not available here; repeat the recopy"));
        }
    }
    Ok(())
}
