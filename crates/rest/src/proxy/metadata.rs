//! The routes that describe the cluster, its brokers, and its topics.

use std::io::Write;

use ailurus_client::admin::Resource;
use ailurus_client::{Isolation, PartitionMetadata, When};
use ailurus_rt as rt;
use serde_json::{Map, Value, json};

use super::context::{ProxyContext, partition_of};
use super::request::ProxyReply;
use crate::error::RestError;

pub(super) async fn brokers(context: &ProxyContext) -> Result<ProxyReply, RestError> {
    let metadata = context.client().metadata(Some(&[]), false).await?;
    Ok(ProxyReply::json(&json!({ "brokers": Value::from_iter(metadata.brokers.iter().map(|broker| broker.id)) })))
}

pub(super) async fn topics(context: &ProxyContext) -> Result<ProxyReply, RestError> {
    let topics = context.client().metadata(None, false).await?.topics;
    let names = Value::from_iter(topics.into_iter().filter(|topic| !topic.internal).map(|topic| topic.name));
    large(context, names.to_string().into_bytes())
}

pub(super) async fn topic(context: &ProxyContext, name: &str) -> Result<ProxyReply, RestError> {
    let topic = context.current_topic(name).await?;
    let configs = context.client().describe_configs(&Resource::Topic(name.to_owned()), false).await?;
    let configs: Map<String, Value> = configs.into_iter().map(|config| (config.name, config.value.into())).collect();
    let mut text =
        format!(r#"{{"name":{},"configs":{},"partitions":"#, json!(name), Value::Object(configs)).into_bytes();
    write_partitions(&mut text, &topic.partitions).await;
    text.push(b'}');
    large(context, text)
}

pub(super) async fn partitions(context: &ProxyContext, topic: &str) -> Result<ProxyReply, RestError> {
    let mut text = Vec::new();
    write_partitions(&mut text, &context.current_topic(topic).await?.partitions).await;
    large(context, text)
}

pub(super) async fn partition(context: &ProxyContext, topic: &str, partition: i32) -> Result<ProxyReply, RestError> {
    Ok(ProxyReply::json(&partition_value(partition_of(&context.current_topic(topic).await?, partition)?)))
}

pub(super) async fn offsets(context: &ProxyContext, topic: &str, partition: i32) -> Result<ProxyReply, RestError> {
    context.check_partition(topic, partition).await?;
    let (wanted, mut ends) = ([(topic.to_owned(), partition)], Vec::new());
    for when in [When::Earliest, When::Latest] {
        ends.push(context.client().list_offsets(&wanted, when, Isolation::default()).await?[&wanted[0]].offset);
    }
    Ok(ProxyReply::json(&json!({ "beginning_offset": ends[0], "end_offset": ends[1] })))
}

pub(super) fn clusters(context: &ProxyContext, base_url: &str) -> ProxyReply {
    let metadata = json!({ "self": format!("{base_url}/v3/clusters"), "next": null });
    ProxyReply::json(
        &json!({ "kind": "KafkaClusterList", "metadata": metadata, "data": [cluster_value(context, base_url)] }),
    )
}

pub(super) fn cluster(context: &ProxyContext, base_url: &str, id: &str) -> Result<ProxyReply, RestError> {
    check_cluster(context, id).map(|()| ProxyReply::json(&cluster_value(context, base_url)))
}

pub(super) fn check_cluster(context: &ProxyContext, id: &str) -> Result<(), RestError> {
    match context.shared.shard.kafka.cluster().cluster_id() == id {
        true => Ok(()),
        false => Err(RestError::new(404, "this cluster has another id; GET /v3/clusters shows it")),
    }
}

/// Returns the cluster without the links to the administrative routes, which the proxy lacks.
fn cluster_value(context: &ProxyContext, base_url: &str) -> Value {
    let id = context.shared.shard.kafka.cluster().cluster_id();
    let metadata =
        json!({ "self": format!("{base_url}/v3/clusters/{id}"), "resource_name": format!("crn:///kafka={id}") });
    json!({ "kind": "KafkaCluster", "metadata": metadata, "cluster_id": id })
}

async fn write_partitions(text: &mut Vec<u8>, partitions: &[PartitionMetadata]) {
    text.push(b'[');
    for (place, partition) in partitions.iter().enumerate() {
        write!(text, "{}{}", if place > 0 { "," } else { "" }, partition_value(partition)).expect("a vector grows");
        rt::yield_if_needed().await;
    }
    text.push(b']');
}

fn partition_value(PartitionMetadata { partition, leader, replicas, isr, .. }: &PartitionMetadata) -> Value {
    let replica =
        |broker: &i32| json!({ "broker": broker, "leader": broker == leader, "in_sync": isr.contains(broker) });
    json!({ "partition": partition, "leader": leader, "replicas": Value::from_iter(replicas.iter().map(replica)) })
}

fn large(context: &ProxyContext, text: Vec<u8>) -> Result<ProxyReply, RestError> {
    Ok(ProxyReply::new(200, context.shared.responses.try_take(text.len())?.cover(text)))
}
