//! Appends records to the audit topic, on whichever broker leads it.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::{NewTopic, TopicRefusal};
use ailurus_model::{PartitionId, TopicIdPartition};
use ailurus_partition::AppendOutcome;
use ailurus_partition::append::AppendAuthor;
use ailurus_record::{BatchBuilder, Codec, Limits, verify};
use ailurus_replica::AckOutcome;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture, Sharded};
use ailurus_security::audit::{AuditRecord, TOPIC};
use ailurus_service::routing::{self, LeaderService};

use crate::errors;

/// Appends the batches of all brokers on the shard that leads the topic. Every broker has this
/// service, because the leader may be one that does not audit yet.
pub(super) struct Appender {
    cluster: Rc<ClusterShard>,
    gate: rt::Gate,
}

impl Appender {
    pub(super) async fn start(cluster: Sharded<ClusterShard>) -> Sharded<Appender> {
        let parts = Sharded::start(move |_| Appender { cluster: cluster.local(), gate: rt::Gate::new() }).await;
        parts.map(rt::Lane::Kafka, move |_| routing::listen(parts)).await;
        parts
    }

    pub(super) async fn stop(parts: Sharded<Appender>) {
        parts.map_async(rt::Lane::Kafka, |part| async move { part.gate.close().await }).await;
        routing::stop(parts).await;
    }

    /// Returns `None` unless the batch is committed.
    async fn commit(&self, target: TopicIdPartition, batch: Vec<u8>) -> Option<()> {
        let batch = verify(batch.into(), &Limits::PRODUCE).ok()?;
        self.cluster.until_space().await;
        let partition = self.cluster.partition(target).filter(|_| find(&self.cluster) == Some(target))?;
        let AppendOutcome::Appended(appended) = partition.append(&batch, AppendAuthor::Coordinator, rt::unix_ms())
        else {
            return None;
        };
        matches!(partition.until_committed(appended.receipt).await, AckOutcome::Acked).then_some(())
    }
}

impl LeaderService for Appender {
    const CHANNEL: Channel = Channel::Audit;
    const RESPONSE_BYTES_MAX: u32 = 1;
    /// One record batch.
    type Request = Vec<u8>;
    /// Whether the batch is committed.
    type Response = bool;

    fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    fn serve(self: Rc<Self>, partition: TopicIdPartition, batch: Vec<u8>) -> LocalBoxFuture<bool> {
        Box::pin(async move { self.commit(partition, batch).await.is_some() })
    }
}

/// Appends `records`, and waits until they are committed. Creates the topic if it is missing.
///
/// # Errors
/// A reason for the log. The records may be committed nevertheless.
pub(super) async fn append(appenders: Sharded<Appender>, records: &[AuditRecord]) -> Result<(), String> {
    let cluster = appenders.local().cluster.clone();
    if find(&cluster).is_none() {
        create(&cluster).await.map_err(|why| format!("{TOPIC} cannot be created: {why}"))?;
    }
    let target = find(&cluster).ok_or_else(|| format!("{TOPIC} does not exist"))?;
    let mut batch = BatchBuilder::new().codec(Codec::Lz4);
    for record in records {
        batch.push(rt::unix_ms(), None, Some(&record.json), &[]);
    }
    match routing::ask_leader(appenders, target, batch.build().into()).await {
        Some(true) => Ok(()),
        Some(false) => Err(format!("the leader of {TOPIC} has lost its majority, or its disk is full")),
        None => Err(format!("no leader of {TOPIC} answers")),
    }
}

fn find(cluster: &ClusterShard) -> Option<TopicIdPartition> {
    cluster.state().topic(TOPIC).map(|topic| topic.partition(PartitionId(0)))
}

async fn create(cluster: &ClusterShard) -> Result<(), String> {
    // The controller knows the definition of this topic.
    let topic = NewTopic { name: TOPIC.to_owned(), ..NewTopic::default() };
    let Ok(Reply::Topics(results)) = cluster.submit(Command::CreateTopics(vec![topic])).await else {
        return Err("there is no controller".to_owned());
    };
    match results.into_iter().find_map(Result::err) {
        None | Some(TopicRefusal::Exists) => Ok(()),
        Some(refusal) => Err(errors::of_topic(&refusal).1.unwrap_or_else(|| "the controller refuses".to_owned())),
    }
}
