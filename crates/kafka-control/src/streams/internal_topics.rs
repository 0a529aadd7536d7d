//! Creates the repartition topics and changelogs of a streams group in the name of a member. The
//! member's rights and quota, the rules for topics and the audit log apply as in CreateTopics.

use ailurus_cluster::controller::command::Command;
use ailurus_cluster::controller::topics::{NewTopic, PARTITIONS_PER_REQUEST_MAX, TopicRefusal, bound_partitions};
use ailurus_coordinator::InternalTopicSpec;
use ailurus_security::acl::Operation;

use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;

use crate::cluster::topics::{copies_by_default, submit, without_hidden_name};

/// Maximum length of the reason for a failure, in bytes. It may quote the value of a setting.
const REASON_BYTES_MAX: usize = 1000;

/// Creates as many of the topics as one request may create. Later heartbeats create the other ones.
///
/// # Errors
/// A sentence for users about the first topic that was refused.
pub(super) async fn create(request: &RequestContext, mut topics: Vec<InternalTopicSpec>) -> Result<(), String> {
    topics.retain(|topic| request.cluster().state().topic(&topic.name).is_none());
    if topics.is_empty() {
        return Ok(());
    }
    let may_create_any = request.has_cluster_right(Operation::Create);
    for InternalTopicSpec { name, partitions, .. } in &topics {
        if !may_create_any && request.check_topic(Operation::Create, name).is_err() {
            return Err(format!("the client is not authorized to create {name}"));
        }
        bound_partitions(*partitions as usize).map_err(|refusal| failure(request, name, refusal))?;
    }
    let mut total = 0;
    topics.retain(|topic| {
        total += topic.partitions as usize;
        total <= PARTITIONS_PER_REQUEST_MAX
    });
    let command = Command::CreateTopics(topics.iter().map(|topic| new_topic(request, topic)).collect());
    let results = submit(request, command, topics.len()).await;
    topics.iter().zip(results).try_for_each(|(topic, result)| match result {
        // Another member may have been faster.
        Ok(_) | Err(TopicRefusal::Exists) => Ok(()),
        Err(refusal) => Err(failure(request, &topic.name, refusal)),
    })
}

fn new_topic(request: &RequestContext, topic: &InternalTopicSpec) -> NewTopic {
    let replication_factor = match topic.replication_factor {
        0 | -1 => copies_by_default(request.shard()),
        asked => Some(request.nodes().copies(asked, request.cluster().state().nodes().len())),
    };
    NewTopic {
        name: topic.name.clone(),
        partitions: Some(topic.partitions),
        replication_factor,
        configs: topic.configs.iter().cloned().collect(),
        ..NewTopic::default()
    }
}

fn failure(request: &RequestContext, name: &str, refusal: TopicRefusal) -> String {
    let (code, text) = errors::of_topic(&without_hidden_name(request, name, refusal));
    let reason = text.as_deref().unwrap_or(code.message());
    format!("{name} cannot be created: {}", &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)])
}
