//! The part of a recopy for topics that the source has deleted. A copy is replaced only if the
//! source has a new topic with its name, because otherwise nothing would take its place.

use std::collections::BTreeMap;

use ailurus_client::TopicMetadata;
use ailurus_cluster::controller::command::{Command, Reply, TopicRef};
use ailurus_cluster::controller::mirrors::{FollowedTopic, MirrorOrder, is_local_setting};
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::AffectedTopic;

use super::context::{Action, ChosenTopic};
use super::error::MirrorActionError;
use crate::follow::notes::MirrorNotes;
use crate::follow::topics::{self, TopicStanding};
use crate::messages::{CopyFault, CopyStatus, FaultKind};
use crate::status::CopyStatuses;

/// A copy whose source was deleted and created again.
pub(super) struct RecreatedTopic {
    own: ChosenTopic,
    new: FollowedTopic,
}

/// Removes those of `chosen` that the source has deleted. Returns the ones that can be replaced,
/// and adds a problem for each of the others.
pub(super) async fn extract(
    action: Action<'_>,
    mirror: MirrorId,
    chosen: &mut Vec<ChosenTopic>,
    statuses: &CopyStatuses,
    notes: &mut MirrorNotes,
) -> Result<Vec<RecreatedTopic>, CopyFault> {
    let (cluster, source) = (&action.service.cluster, action.service.source(mirror).await?);
    let definition =
        action.service.definition(mirror).ok_or_else(|| FaultKind::Local.because("the mirror was removed"))?;
    let names: Vec<_> = chosen.iter().map(|topic| topic.name.clone()).collect();
    let metadata = source.metadata(Some(&names)).await?;
    let known = metadata.topics.iter().filter(|it| it.error != ErrorCode::UnknownTopicOrPartition);
    let known: BTreeMap<_, _> = known.map(|topic| (&*topic.name, topic)).collect();
    let find = |name: &str| known.get(name).copied();
    let is_deleted = |status: &CopyStatus| status.fault.as_ref().is_some_and(|it| it.kind == FaultKind::Deleted);
    let is_other = |own: &ChosenTopic, found: &TopicMetadata| {
        // One broker of the source may not know a new partition yet, so a leader must agree.
        let is_smaller =
            own.partitions().skip(found.partitions.len()).any(|id| statuses.get(&id).is_some_and(is_deleted));
        let has_other_id = topics::standing(cluster, Some(mirror), &own.name, found.id) == TopicStanding::Ended;
        !found.error.is_error() && !found.partitions.is_empty() && (has_other_id || is_smaller)
    };
    let mut recreated = Vec::new();
    for own in chosen.extract_if(.., |own| find(&own.name).is_none_or(|found| is_other(own, found))) {
        let why = match find(&own.name) {
            None => format!("the source has deleted the topic; {}", FaultKind::Deleted.remedy()),
            Some(found) if !topics::is_selected(&definition, found) => {
                "the source has a new topic with its name, which the mirror does not select; add it with \
                 `ailurus mirror alter --topics`, and repeat the recopy"
                    .to_owned()
            }
            Some(found) => {
                let new = topics::copies_of(cluster, &source, &definition, std::slice::from_ref(found), notes).await?;
                recreated.extend(new.into_iter().next().map(|new| RecreatedTopic { own, new }));
                continue;
            }
        };
        notes.about("topic", &own.name, true, why);
    }
    Ok(recreated)
}

impl RecreatedTopic {
    /// Describes the records that the replacement deletes.
    pub(super) fn describe(&self, statuses: &CopyStatuses) -> AffectedTopic {
        let known = self.own.partitions().filter_map(|id| statuses.get(&id));
        let remark = "the source has created the topic again; the records and offsets of the old one exist only here";
        AffectedTopic {
            name: (&self.own.name).into(),
            partitions: self.own.count as i32,
            offsets: known.map(|status| status.end.since(status.start)).sum(),
            remark: Some(remark.into()),
            ..Default::default()
        }
    }

    /// Deletes the copy, and creates that of the new topic with the same local settings.
    async fn replace(self, action: Action<'_>, mirror: MirrorId) -> Result<(), MirrorActionError> {
        let RecreatedTopic { own, mut new } = self;
        match action.service.cluster.state().topic_by_id(own.id).filter(|topic| topic.is_mirrored()) {
            None => return Err(MirrorActionError::Refused(format!("topic {} is no longer mirrored", own.name))),
            Some(topic) => {
                let local = topic.configs.iter().filter(|(name, _)| is_local_setting(name));
                new.topic.configs.extend(local.map(|(name, value)| (name.clone(), value.clone())));
            }
        }
        match (action.submit)(Command::DeleteTopics(vec![TopicRef::Id(own.id)])).await {
            Ok(Reply::Topics(outcomes)) => outcomes.into_iter().try_for_each(|outcome| outcome.map(drop))?,
            _ => return Err(MirrorActionError::NoController),
        }
        action.order(vec![MirrorOrder::Follow(mirror, Box::new(new))]).await
    }
}

/// Replaces the copies of these topics, unless the request only validates.
pub(super) async fn replace(
    action: Action<'_>,
    mirror: MirrorId,
    recreated: Vec<RecreatedTopic>,
) -> Result<(), MirrorActionError> {
    if recreated.is_empty() || action.request.validate_only {
        return Ok(());
    }
    let (source, mut notes) = (action.service.source(mirror).await?, MirrorNotes::default());
    let definition = action.service.definition(mirror).ok_or(MirrorActionError::UnknownMirror)?;
    // The denials of a new topic must be in place before its records are.
    if !crate::follow::follow_acls(action.service, action.submit, &source, (mirror, &definition), &mut notes).await {
        return Err(MirrorActionError::Refused(notes.first_problem(&|_| true).unwrap_or_default()));
    }
    for topic in recreated {
        topic.replace(action, mirror).await?;
    }
    Ok(())
}
