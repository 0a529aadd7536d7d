//! Lets the partitions that have diverged from their source begin again.

use std::collections::BTreeMap;

use ailurus_cluster::controller::mirrors::MirrorOrder;
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorResponse};

use super::context::{Action, ChosenTopic, listed};
use super::error::MirrorActionError;
use crate::follow::groups;
use crate::follow::notes::MirrorNotes;
use crate::messages::{CopyStatus, FaultKind};

/// Empties the partitions that have diverged from their source.
pub(super) async fn recopy(action: Action<'_>) -> Result<AlterMirrorResponse, MirrorActionError> {
    let (mirror, mut response, mut emptied) = (action.mirror()?, AlterMirrorResponse::default(), BTreeMap::new());
    let topics = action.chosen_topics(mirror)?;
    let statuses = action.service.statuses(topics.iter().flat_map(ChosenTopic::partitions).collect()).await;
    for topic in topics {
        let has_diverged =
            |id: &_| statuses.get(id).and_then(|it| it.fault.as_ref()).is_some_and(|it| it.kind == FaultKind::Diverged);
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
        rewind_groups(action, mirror, &emptied, &mut response).await?;
    }
    action.order(emptied.into_keys().map(|id| MirrorOrder::Recopy(mirror, id)).collect()).await.map(|()| response)
}

/// Sets the copied offsets in the `emptied` partitions to 0. If the source were lost during the new
/// copy, groups would otherwise skip new records that are written below their committed offsets.
async fn rewind_groups(
    action: Action<'_>,
    mirror: MirrorId,
    emptied: &BTreeMap<TopicIdPartition, CopyStatus>,
    response: &mut AlterMirrorResponse,
) -> Result<(), MirrorActionError> {
    let (service, mut notes) = (action.service, MirrorNotes::default());
    let source = service.source(mirror).await?;
    // The records here are kept if the source is unreachable.
    source.metadata(Some(&[])).await?;
    if !action.request.validate_only && service.definition(mirror).is_some_and(|it| it.copies_groups) {
        let is_emptied = |name: &str| response.topics.iter().any(|topic| &*topic.name == name);
        let groups = groups::read(&source, &is_emptied, false, &mut notes).await?;
        if !groups::apply(service, mirror, &groups, emptied, None, &mut notes).await {
            return Err(MirrorActionError::refused("a coordinator of groups is not available here; repeat the recopy"));
        }
    }
    response.notes = listed(notes);
    Ok(())
}
