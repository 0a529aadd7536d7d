//! Chooses among the deleted topics that the owner of a store can bring back.

use ailurus_cluster::controller::restore::OWNS_STORE;
use ailurus_cluster::metadata::deleted::DeletedTopic;
use ailurus_cluster::metadata::restore::RestorePoint;
use ailurus_cluster::metadata::state::{ClusterState, is_set};
use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_settings::Texts;

use super::report::{RestoreError, RestoreRequest, RestoreStep};
use super::sources::{generated_id, generated_name};
use crate::manifests::format::SavedTopic;

/// Returns the topics that `request` names. A plan without names has all that can be brought back.
pub(super) fn chosen(state: &ClusterState, request: &RestoreRequest) -> Result<Vec<SavedTopic>, RestoreError> {
    let restorable = || {
        let is_tiered = |topic: &DeletedTopic| is_set(&topic.configs, "remote.storage.enable");
        state.deleted_topics().iter().filter(move |(_, topic)| !topic.is_expired && is_tiered(topic))
    };
    let Some(names) = &request.topics else {
        return match request.step == RestoreStep::Plan && restorable().next().is_some() {
            true => Ok(restorable().map(|(id, topic)| saved(*id, topic)).collect()),
            false => Err(RestoreError::refused(OWNS_STORE)),
        };
    };
    let mut topics: Vec<SavedTopic> = Vec::new();
    for name in names {
        let is_meant =
            |(id, topic): &(&TopicId, &DeletedTopic)| topic.name == *name || generated_id(name) == Some(**id);
        match restorable().filter(is_meant).collect::<Vec<_>>()[..] {
            [(id, topic)] => topics.push(saved(*id, topic)),
            [] => topics.push(restored(state, request.new_name.as_ref().unwrap_or(name)).ok_or_else(|| unknown(name))?),
            ref all => {
                let choices: Vec<_> = all.iter().map(|(id, _)| generated_name(**id)).collect();
                let why = format!("several deleted topics had the name {name}; ask for one of {}", choices.join(", "));
                return Err(RestoreError::Refused(why));
            }
        }
    }
    topics.sort_by(|one, other| (&one.name, one.id).cmp(&(&other.name, other.id)));
    topics.dedup_by_key(|topic| topic.id);
    Ok(topics)
}

fn saved(id: TopicId, topic: &DeletedTopic) -> SavedTopic {
    let DeletedTopic { name, partitions, factor, configs, .. } = topic.clone();
    SavedTopic { id, name, partitions, factor, configs, retention: Some(Texts::new()) }
}

/// Returns the topic `name` if a restore has created it, so that a request can be repeated.
fn restored(state: &ClusterState, name: &str) -> Option<SavedTopic> {
    let topic = state.topic(name).or_else(|| state.topic_by_id(generated_id(name)?))?;
    state.restore_point(topic.iter().next()?.0).filter(|point| *point != RestorePoint::empty(point.refoundings))?;
    Some(SavedTopic {
        id: topic.id,
        name: topic.name.to_string(),
        partitions: topic.partitions.len() as u32,
        factor: topic.factor(),
        configs: topic.configs.clone(),
        retention: Some(Texts::new()),
    })
}

fn unknown(name: &str) -> RestoreError {
    RestoreError::refused(format_args!(
        "`{}` is not a deleted tiered topic within its remote.delete.delay.ms, and {OWNS_STORE}",
        rt::log_excerpt(name)
    ))
}
