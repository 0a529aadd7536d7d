//! Handles CreateTopics, DeleteTopics and CreatePartitions.

use std::collections::BTreeMap;

use ailurus_base::HashSet;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, MorePartitions, Reply, TopicRef};
use ailurus_cluster::controller::tiered_default;
use ailurus_cluster::controller::topics::{
    Defaults, NewTopic, TopicRefusal, bound_partitions, check_name, check_new_name,
};
use ailurus_cluster::metadata::state::is_internal;
use ailurus_rt as rt;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use ailurus_wire::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use ailurus_wire::delete_topics::{DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse};
use ailurus_wire::{ErrorCode, Str, TopicId};

use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::repeated;
use ailurus_kafka::shard::KafkaShard;

/// Sends a command about `count` topics or partitions, and returns the result for each.
pub(crate) async fn submit(
    request: &RequestContext,
    command: Command,
    count: usize,
) -> Vec<Result<TopicId, TopicRefusal>> {
    if count == 0 {
        return Vec::new();
    }
    match Box::pin(request.submit_mutations(command)).await {
        Ok(Reply::Topics(results)) => results,
        _ => vec![Err(TopicRefusal::Unavailable); count],
    }
}

pub(crate) async fn create_topics(request: &mut RequestContext, body: CreateTopicsRequest) -> CreateTopicsResponse {
    let cluster = request.cluster().clone();
    let deadline = request.deadline(body.timeout_ms);
    let twice = repeated(body.topics.iter().map(|topic| topic.name.clone()));
    let mut response = CreateTopicsResponse::default();
    let mut wanted: Vec<NewTopic> = Vec::new();
    // As in Kafka, a topic that is named more than once is refused as a whole, with one entry in
    // the response.
    for name in &twice {
        let refusal = TopicRefusal::InvalidRequest("the topic is named more than once".into());
        response.topics.push(refused_topic(name, &refusal));
    }
    let mut topics: Vec<_> = body.topics.iter().filter(|topic| !twice.contains(&topic.name)).collect();
    if !request.has_cluster_right(Operation::Create) {
        let denied = request.take_denied(Operation::Create, ResourceType::Topic, &mut topics, |topic| &topic.name);
        response.topics.extend(denied.into_iter().map(denied_topic));
    }
    for topic in topics {
        match new_topic(request.shard(), topic) {
            Ok(new) => wanted.push(new),
            Err(refusal) => {
                response.topics.push(refused_topic(&topic.name, &without_hidden_name(request, &topic.name, refusal)));
            }
        }
    }
    let results = if let Err(refusal) = bound_partitions(total_partitions(&cluster, &wanted)) {
        vec![Err(refusal); wanted.len()]
    } else if body.validate_only {
        cluster.check_create(&wanted)
    } else {
        submit(request, Command::CreateTopics(wanted.clone()), wanted.len()).await
    };
    for (topic, result) in wanted.iter().zip(results) {
        let name = Str::from(topic.name.as_str());
        response.topics.push(match result {
            Err(refusal) => refused_topic(&name, &without_hidden_name(request, &name, refusal)),
            Ok(_) if body.validate_only => created_topic(request, &name, topic, TopicId::NONE),
            Ok(id) if cluster.until_led(&topic.name, deadline - rt::now()).await => {
                created_topic(request, &name, topic, id)
            }
            Ok(_) => CreatableTopicResult {
                name,
                error_code: ErrorCode::RequestTimedOut,
                error_message: Some("the topic was created, but not all of its partitions have a leader yet".into()),
                ..Default::default()
            },
        });
    }
    response
}

/// Returns the total number of partitions of `topics`.
pub(crate) fn total_partitions(cluster: &ClusterShard, topics: &[NewTopic]) -> usize {
    let each = |topic: &NewTopic| match topic.assignments.len() {
        0 => topic.partitions.unwrap_or(cluster.settings().num_partitions).max(0) as usize,
        assigned => assigned,
    };
    topics.iter().map(each).sum()
}

fn new_topic(shard: &KafkaShard, topic: &CreatableTopic) -> Result<NewTopic, TopicRefusal> {
    let plain = plain_topic(shard, topic)?;
    if is_internal(&topic.name) && shard.cluster().state().topic(&topic.name).is_none() {
        return Ok(NewTopic { configs: shard.cluster().offsets_topic().configs, ..plain });
    }
    Ok(plain)
}

fn plain_topic(shard: &KafkaShard, topic: &CreatableTopic) -> Result<NewTopic, TopicRefusal> {
    let mut configs = BTreeMap::new();
    for config in &topic.configs {
        let Some(value) = &config.value else {
            check_new_name(&shard.cluster().state(), &topic.name)?;
            let text = format!("null value not supported for topic configs: {}", config.name.as_str());
            return Err(TopicRefusal::InvalidConfig(text));
        };
        configs.insert(config.name.to_string(), value.to_string());
    }
    let assignment = |assignment: &ailurus_wire::create_topics::CreatableReplicaAssignment| {
        Ok((assignment.partition_index, brokers(shard, &assignment.broker_ids)?))
    };
    let factor = match topic.replication_factor {
        -1 if topic.assignments.is_empty() => copies_by_default(shard),
        -1 => None,
        asked => Some(shard.nodes().copies(asked, shard.cluster().state().nodes().len())),
    };
    Ok(NewTopic {
        name: topic.name.to_string(),
        partitions: (topic.num_partitions != -1).then_some(topic.num_partitions),
        replication_factor: factor,
        assignments: topic.assignments.iter().map(assignment).collect::<Result<_, _>>()?,
        configs,
        ..NewTopic::default()
    })
}

/// Returns the replication factor of a topic for which the client did not choose one. Returns
/// `None` if it is the broker's default.
pub(crate) fn copies_by_default(shard: &KafkaShard) -> Option<i16> {
    let default = i16::try_from(shard.cluster().settings().default_replication_factor).ok()?;
    let copies = shard.nodes().copies(default, shard.cluster().state().nodes().len());
    (copies != default).then_some(copies)
}

/// Returns the brokers that shall hold a partition.
fn brokers(shard: &KafkaShard, ids: &[i32]) -> Result<Vec<i32>, TopicRefusal> {
    shard.brokers().behind(ids).map_err(TopicRefusal::InvalidAssignment)
}

fn refused_topic(name: &Str, refusal: &TopicRefusal) -> CreatableTopicResult {
    let (error_code, text) = errors::of_topic(refusal);
    CreatableTopicResult { name: name.clone(), error_code, error_message: text.map(Into::into), ..Default::default() }
}

fn denied_topic(topic: &CreatableTopic) -> CreatableTopicResult {
    let (error_code, error_message) = errors::fields(Some(errors::explained(ErrorCode::TopicAuthorizationFailed)));
    CreatableTopicResult { name: topic.name.clone(), error_code, error_message, ..Default::default() }
}

/// Removes the name of a colliding topic from a refusal, unless the client may describe that topic.
pub(crate) fn without_hidden_name(request: &RequestContext, name: &str, refusal: TopicRefusal) -> TopicRefusal {
    let state = request.cluster().state();
    let is_visible = state.colliding(name).is_some_and(|other| request.may_see(ResourceType::Topic, &other.name));
    match refusal {
        TopicRefusal::InvalidName(_) if request.has_authorizer() && check_name(name).is_ok() && !is_visible => {
            TopicRefusal::InvalidName(format!("topic '{name}' collides with another topic in metric names"))
        }
        refusal => refusal,
    }
}

/// Returns the result for a new topic. Its settings and numbers need the right to describe them.
fn created_topic(request: &RequestContext, name: &Str, wanted: &NewTopic, id: TopicId) -> CreatableTopicResult {
    let created = CreatableTopicResult { name: name.clone(), topic_id: id, error_message: None, ..Default::default() };
    if !request.allows_quietly(Operation::DescribeConfigs, ResourceType::Topic, name) {
        return CreatableTopicResult { topic_config_error_code: ErrorCode::TopicAuthorizationFailed, ..created };
    }
    let cluster = request.cluster();
    let settings = cluster.settings();
    let state = cluster.state();
    let counts = match state.topic(name) {
        Some(topic) => {
            (topic.partitions.len() as i32, topic.partitions.first().map_or(0, |first| first.replicas.len()))
        }
        None if wanted.assignments.is_empty() => (
            wanted.partitions.unwrap_or(settings.num_partitions),
            wanted.replication_factor.map_or(settings.default_replication_factor, i32::from) as usize,
        ),
        None => (wanted.assignments.len() as i32, wanted.assignments[0].1.len()),
    };
    let config = |entry: ailurus_settings::ConfigEntry| CreatableTopicConfigs {
        name: (&*entry.name).into(),
        value: entry.value.map(Into::into),
        read_only: entry.read_only,
        config_source: entry.source.code(),
        is_sensitive: entry.sensitive,
    };
    let configs = tiered_default::applied(wanted.clone(), &Defaults::new(&cluster.layers())).configs;
    let overrides = ailurus_settings::TopicOverrides::parse(&configs).unwrap_or_default();
    let described = ailurus_settings::describe_topic(&overrides, &cluster.layers(), None);
    let described = ailurus_settings::levels::offered(described, cluster.state().format_level());
    CreatableTopicResult {
        num_partitions: counts.0,
        replication_factor: counts.1 as i16,
        configs: Some(described.into_iter().map(config).collect()),
        ..created
    }
}

pub(crate) async fn delete_topics(request: &mut RequestContext, body: DeleteTopicsRequest) -> DeleteTopicsResponse {
    let cluster = request.cluster().clone();
    let mut wanted = body.topics;
    wanted.extend(body.topic_names.into_iter().map(|name| DeleteTopicState { name: Some(name), ..Default::default() }));
    let key = |topic: &DeleteTopicState| (topic.name.clone(), topic.topic_id);
    let (twice, mut seen) = (repeated(wanted.iter().map(key)), HashSet::default());
    let mut response = DeleteTopicsResponse::default();
    let mut accepted = Vec::new();
    for topic in wanted {
        match topic_ref(&topic) {
            Some(reference) if !twice.contains(&key(&topic)) => accepted.push((topic, reference)),
            Some(_) if !seen.insert(key(&topic)) => {}
            _ => response.responses.push(ambiguous(topic)),
        }
    }
    if !cluster.settings().delete_topic_enable {
        // Versions before 3 do not have this error code.
        let disabled = match request.version() {
            ..3 => ErrorCode::InvalidRequest,
            _ => ErrorCode::TopicDeletionDisabled,
        };
        for (topic, _) in accepted {
            response.responses.push(deleted(request, &topic, disabled));
        }
        return response;
    }
    response.responses.extend(take_undeletable(request, &mut accepted).await);
    let ids_twice = twice.iter().filter(|(name, _)| name.is_none()).map(|(_, id)| *id);
    response.responses.extend(take_named_both_ways(&cluster, &mut accepted, ids_twice));
    // The response contains the names of the topics. They must be looked up before the topics are
    // deleted.
    let blanks: Vec<_> = accepted.iter().map(|(topic, _)| deleted(request, topic, ErrorCode::None)).collect();
    let references: Vec<_> = accepted.into_iter().map(|(_, reference)| reference).collect();
    let count = references.len();
    let results = submit(request, Command::DeleteTopics(references), count).await;
    for (mut answer, result) in blanks.into_iter().zip(results) {
        match result {
            Ok(id) => answer.topic_id = id,
            Err(refusal) => {
                let (error_code, text) = errors::of_topic(&refusal);
                answer.error_code = error_code;
                answer.error_message = Some(text.map_or(Str::from_static(error_code.message()), Into::into));
            }
        }
        response.responses.push(answer);
    }
    response
}

/// Returns the topic to which an entry refers. Returns `None` if the entry has both a name and an
/// id, or neither.
fn topic_ref(topic: &DeleteTopicState) -> Option<TopicRef> {
    match (&topic.name, topic.topic_id) {
        (Some(name), TopicId::NONE) => Some(TopicRef::Name(name.to_string())),
        (None, id) if id != TopicId::NONE => Some(TopicRef::Id(id)),
        _ => None,
    }
}

/// Returns the result for an entry that names no topic, or names one more than once.
fn ambiguous(DeleteTopicState { name, topic_id }: DeleteTopicState) -> DeletableTopicResult {
    let error_message = Some(Str::from_static("a topic must be named once, by either its name or its id"));
    DeletableTopicResult { name, topic_id, error_code: ErrorCode::InvalidRequest, error_message }
}

/// Removes the topics that are named both by name and by id, and returns one result for each.
/// `refused` has further ids of the request.
fn take_named_both_ways(
    cluster: &ClusterShard,
    topics: &mut Vec<(DeleteTopicState, TopicRef)>,
    refused: impl Iterator<Item = TopicId>,
) -> Vec<DeletableTopicResult> {
    let ids: HashSet<TopicId> = topics.iter().map(|(topic, _)| topic.topic_id).chain(refused).collect();
    let (mut results, mut both_ways) = (Vec::new(), HashSet::default());
    topics.retain(|(topic, _)| {
        let id = topic.name.as_ref().and_then(|name| Some(cluster.state().topic(name)?.id));
        let Some(topic_id) = id.filter(|id| ids.contains(id)) else { return true };
        results.push(ambiguous(DeleteTopicState { name: topic.name.clone(), topic_id }));
        both_ways.insert(topic_id);
        false
    });
    topics.retain(|(topic, _)| !both_ways.contains(&topic.topic_id));
    results
}

/// Removes the topics that the client may not delete, and returns their results.
async fn take_undeletable(
    request: &RequestContext,
    topics: &mut Vec<(DeleteTopicState, TopicRef)>,
) -> Vec<DeletableTopicResult> {
    let mut refused = Vec::new();
    if request.has_cluster_right(Operation::Delete) {
        return refused;
    }
    // The name of an id must be known here. Its topic may have been created just now.
    let is_unknown = |id| id != TopicId::NONE && request.cluster().state().topic_by_id(id).is_none();
    if topics.iter().any(|(topic, _)| is_unknown(topic.topic_id)) {
        request.cluster().catch_up().await;
    }
    topics.retain(|(topic, reference)| {
        check_deletion(request, reference)
            .map_err(|error_code| refused.push(deleted(request, topic, error_code)))
            .is_ok()
    });
    refused
}

/// Checks the right to delete a topic. As in Kafka, a client that may describe a name is told that
/// the topic does not exist, even if it may not delete it.
fn check_deletion(request: &RequestContext, reference: &TopicRef) -> Result<(), ErrorCode> {
    let state = request.cluster().state();
    match reference {
        TopicRef::Id(id) => {
            request.check_topic(Operation::Delete, &state.topic_by_id(*id).ok_or(ErrorCode::UnknownTopicId)?.name)
        }
        TopicRef::Name(name) => match request.check_topic(Operation::Delete, name) {
            Ok(()) => request.check_topic(Operation::Describe, name),
            Err(_) if request.may_see(ResourceType::Topic, name) && state.topic(name).is_none() => {
                Err(ErrorCode::UnknownTopicOrPartition)
            }
            denied => denied,
        },
    }
}

/// Returns the result for an entry. The name of an id is added if the client may describe it.
fn deleted(request: &RequestContext, topic: &DeleteTopicState, error_code: ErrorCode) -> DeletableTopicResult {
    let known = request.cluster().state().topic_by_id(topic.topic_id).map(|topic| Str::from(&*topic.name));
    let known = known.filter(|name| request.may_see(ResourceType::Topic, name));
    DeletableTopicResult {
        name: topic.name.clone().or(known),
        topic_id: topic.topic_id,
        error_code,
        error_message: error_code.is_error().then(|| Str::from_static(error_code.message())),
    }
}

pub(crate) async fn create_partitions(
    request: &mut RequestContext,
    body: CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let cluster = request.cluster().clone();
    let deadline = request.deadline(body.timeout_ms);
    let twice = repeated(body.topics.iter().map(|topic| topic.name.clone()));
    let mut response = CreatePartitionsResponse::default();
    let mut wanted: Vec<_> = body.topics.into_iter().filter(|topic| !twice.contains(&topic.name)).collect();
    for name in &twice {
        let refusal = TopicRefusal::InvalidRequest("the topic is named more than once".into());
        response.results.push(partitions_result(name, Err(refusal)));
    }
    for topic in request.take_denied(Operation::Alter, ResourceType::Topic, &mut wanted, |topic| &topic.name) {
        let error_code = ErrorCode::TopicAuthorizationFailed;
        response.results.push(CreatePartitionsTopicResult { name: topic.name, error_code, error_message: None });
    }
    let mut legal = Vec::new();
    let mut more: Vec<MorePartitions> = Vec::new();
    for topic in &wanted {
        match more_partitions(request.shard(), topic) {
            Ok(wish) => {
                legal.push(topic);
                more.push(wish);
            }
            Err(refusal) => response.results.push(partitions_result(&topic.name, Err(refusal))),
        }
    }
    let results = if body.validate_only {
        more.iter().map(|more| cluster.check_create_partitions(more)).collect()
    } else {
        submit(request, Command::CreatePartitions(more), legal.len()).await
    };
    for (topic, result) in legal.into_iter().zip(results) {
        if result.is_ok() && !body.validate_only {
            cluster.until_led(&topic.name, deadline - rt::now()).await;
        }
        response.results.push(partitions_result(&topic.name, result));
    }
    response
}

fn more_partitions(shard: &KafkaShard, topic: &CreatePartitionsTopic) -> Result<MorePartitions, TopicRefusal> {
    let sets = |assignments: &Vec<ailurus_wire::create_partitions::CreatePartitionsAssignment>| {
        assignments.iter().map(|assignment| brokers(shard, &assignment.broker_ids)).collect()
    };
    let assignments = topic.assignments.as_ref().map(sets).transpose()?;
    Ok(MorePartitions { name: topic.name.to_string(), count: topic.count, assignments })
}

fn partitions_result(name: &Str, result: Result<TopicId, TopicRefusal>) -> CreatePartitionsTopicResult {
    let (error_code, text) = result.map_or_else(|refusal| errors::of_topic(&refusal), |_| (ErrorCode::None, None));
    CreatePartitionsTopicResult { name: name.clone(), error_code, error_message: text.map(Into::into) }
}
