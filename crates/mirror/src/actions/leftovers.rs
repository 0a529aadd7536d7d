//! Finds what the source has beside the promoted partitions: further partitions and topics with
//! records, groups that still read there, and later ACLs. `verify` compares the promoted
//! partitions.

use std::collections::BTreeSet;

use ailurus_base::text::matches_pattern;
use ailurus_client::{Isolation, TopicMetadata, TopicPartition, When};
use ailurus_cluster::controller::mirrors::acl_digest;
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId};
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_security::acl::Acl;
use ailurus_wire::alter_mirror::AlterMirrorResponse;

use super::context::{Action, listed, patterns};
use super::error::MirrorActionError;
use crate::follow::notes::MirrorNotes;
use crate::follow::{acls, groups, topics};
use crate::messages::CopyFault;
use crate::service::MirrorService;
use crate::source::SourceCluster;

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
        find_commits(service, mirror, &source, &topics, &mut notes).await?;
    }
    if definition.is_promoted && named.is_none() {
        let acls = acls::read(&service.cluster, &source, &definition, &mut MirrorNotes::default()).await?;
        let state = service.cluster.state();
        let (own, copied) = (state.security().acls().all(), state.mirrors().get(mirror).map(|it| &it.acls));
        let is_missing = |acl: &&Acl| !own.contains(*acl) && !copied.is_some_and(|it| it.contains(&acl_digest(acl)));
        // This is no problem, because operators may deny the writes to a former source.
        for acl in acls.iter().flatten().filter(is_missing) {
            notes.about("ACL", &acl.to_string(), false, "only on the source");
        }
    }
    Ok(AlterMirrorResponse { notes: listed(notes), ..Default::default() })
}

/// Names the groups that still use the promoted ones of the source's `topics`.
async fn find_commits(
    service: &MirrorService,
    mirror: MirrorId,
    source: &SourceCluster,
    topics: &[TopicMetadata],
    notes: &mut MirrorNotes,
) -> Result<(), CopyFault> {
    let promoted = |topic: &TopicMetadata| {
        let state = service.cluster.state();
        let own =
            state.topic(&topic.name).filter(|it| it.mirror.is_some_and(|it| it.mirror == mirror && it.is_promoted));
        let shared = topic.partitions.iter().take(own.map_or(0, |own| own.partitions.len()));
        shared.map(|it| (topic.name.clone(), it.partition)).collect::<Vec<_>>()
    };
    let partitions: Vec<_> = topics.iter().flat_map(promoted).collect();
    if partitions.is_empty() {
        return Ok(());
    }
    let names: BTreeSet<_> = partitions.iter().map(|(name, _)| &**name).collect();
    let groups = groups::read(source, &|name| names.contains(name), false, notes).await?;
    for group in groups.iter().filter(|group| group.is_active) {
        notes.about("group", &group.id, false, "it still has members on the source, whose commits are not copied");
    }
    let ends = source.offsets(&partitions, When::Latest, Isolation::ReadUncommitted).await?;
    groups::compare(service, mirror, &groups, &ends, notes).await;
    Ok(())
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
