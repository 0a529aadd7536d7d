//! Finds what the source has beside the promoted partitions: further partitions and topics with
//! records, and groups that still read there. `verify` compares the promoted partitions.

use ailurus_base::text::matches_pattern;
use ailurus_client::{TopicMetadata, TopicPartition};
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId};
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_wire::alter_mirror::AlterMirrorResponse;

use super::context::{Action, listed, patterns};
use super::error::MirrorActionError;
use crate::follow::notes::MirrorNotes;
use crate::follow::{groups, topics};

/// Returns the notes about the topics that the request names. Changes nothing.
pub(super) async fn find(action: Action<'_>) -> Result<AlterMirrorResponse, MirrorActionError> {
    let (service, mirror, mut notes) = (action.service, action.mirror()?, MirrorNotes::default());
    let definition = service.definition(mirror).ok_or(MirrorActionError::UnknownMirror)?;
    let (named, source) = (action.request.topics.as_deref().map(patterns).transpose()?, service.source(mirror).await?);
    let is_named = |name: &str| named.as_ref().is_none_or(|all| all.iter().any(|it| matches_pattern(it, name)));
    let mut topics = source.metadata(None).await?.topics;
    topics.retain(|topic| is_named(&topic.name));
    let uncopied = |topic: &TopicMetadata| uncopied(&service.cluster.state(), (mirror, &definition), topic);
    let partitions: Vec<_> = topics.iter().flat_map(uncopied).collect();
    if !partitions.is_empty() {
        for ((name, _), _) in source.ranges(&partitions).await?.iter().filter(|(_, (start, end))| start < end) {
            notes.about("topic", name, true, "the source has records in partitions that the mirror lacks");
        }
    }
    if definition.copies_groups {
        let is_promoted = |name: &str| {
            let link = service.cluster.state().topic(name).and_then(|topic| topic.mirror);
            is_named(name) && link.is_some_and(|link| link.mirror == mirror && link.is_promoted)
        };
        let groups = groups::read(&source, &is_promoted, false, &mut MirrorNotes::default()).await?;
        for group in groups.iter().filter(|group| group.is_active) {
            notes.about("group", &group.id, false, "it still has members on the source, whose commits are not copied");
        }
    }
    Ok(AlterMirrorResponse { notes: listed(notes), ..Default::default() })
}

/// Returns the partitions of a topic of the source that are not copied because of a promotion.
fn uncopied(
    state: &ClusterState,
    (mirror, definition): (MirrorId, &MirrorDefinition),
    topic: &TopicMetadata,
) -> Vec<TopicPartition> {
    let own = state.topic(&topic.name).and_then(|own| Some((own, own.mirror.filter(|link| link.mirror == mirror)?)));
    let is_new = definition.is_promoted && !definition.released.contains(&topic.name);
    let copied = match own {
        Some((own, link)) if link.is_promoted => own.partitions.len(),
        None if is_new && topics::is_selected(definition, topic) => 0,
        _ => topic.partitions.len(),
    };
    topic.partitions.iter().skip(copied).map(|it| (topic.name.clone(), it.partition)).collect()
}
