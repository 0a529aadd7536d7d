//! An operator who keeps changing their mind: moves partitions and cancels moves, changes
//! replication factors and numbers of shards, and drains and decommissions brokers. In a run with
//! transactions, the operator also moves coordinators.

use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientError};
use ailurus_rt as rt;
use ailurus_wire::alter_balance::AlterBalanceRequest;

use super::{COORDINATOR_TOPICS, Context, any, pause};

/// With these settings, the pauses of brokers count as deaths, and the actors make partitions hot.
const NERVOUS: [(&str, &str); 3] =
    [("balance.rest.ms", "2000"), ("balance.dead.broker.ms", "1500"), ("balance.shard.bytes.per.second", "10000")];
/// With this setting, the load that is left after the end of the actors causes no moves.
const CALM: [(&str, &str); 1] = [("balance.shard.bytes.per.second", "1000000000")];
/// The replication factor of the coordinators' topics. A moving partition has more replicas.
const COORDINATOR_REPLICAS_MAX: usize = 3;
/// A paused broker carries out a command when it continues, although the client has repeated the
/// command elsewhere. This time is longer than any pause.
const LATE_COMMAND_MAX: Duration = Duration::from_secs(5);

/// Operates the cluster until the run stops the actor, and then lets its commands come to an end.
pub async fn run(context: Context, may_decommission: bool) {
    let client = context.client();
    while let Err(error) = configure(&client, &Resource::Brokers, &NERVOUS).await {
        context.recover(error).await;
    }
    while !context.is_stopped() {
        match act(&context, &client, may_decommission).await {
            Ok(()) => context.progressed(),
            Err(error) => context.recover(error).await,
        }
        pause(600).await;
    }
    while let Err(error) = finish(&client).await {
        context.recover(error).await;
    }
}

/// Sets settings of a topic or of brokers.
pub(crate) async fn configure(client: &Client, of: &Resource, settings: &[(&str, &str)]) -> Result<(), ClientError> {
    let changes: Vec<_> =
        settings.iter().map(|(name, value)| ConfigUpdate::Set((*name).into(), (*value).into())).collect();
    client.alter_configs(of, &changes, false).await
}

/// Sends a command about one broker to the planner.
pub(crate) async fn command(client: &Client, action: &str, broker_id: i32, shards: i32) -> Result<(), ClientError> {
    tracing::info!(action, broker_id, shards, "a command of the operator");
    client.alter_balance(&AlterBalanceRequest { action: action.into(), broker_id, shards, ..Default::default() }).await
}

async fn act(context: &Context, client: &Client, may_decommission: bool) -> Result<(), ClientError> {
    if context.has_transactions && rt::random_below(3) == 0 {
        return move_coordinator(client).await;
    }
    let balance = client.describe_balance(None, false).await?;
    let (broker, topic) = (any(&balance.brokers), any(&context.topics));
    // A topic never gets fewer replicas than at first, which the monitor relies on.
    let factor = topic.replicas as usize + rt::random_below(2) as usize;
    match rt::random_below(14) {
        0..4 => {
            let partition = rt::random_below(topic.partitions as u64) as i32;
            place(client, &topic.name, partition, factor).await?;
            pause(300).await;
            match rt::random_below(3) {
                0 => client.reassign(&topic.name, partition, None).await,
                1 => place(client, &topic.name, partition, factor).await,
                _ => Ok(()),
            }
        }
        4 => {
            let (topic, partition_indexes) = (topic.name.as_str().into(), (0..topic.partitions).collect());
            client
                .alter_balance(&AlterBalanceRequest {
                    action: "release".into(),
                    topic,
                    partition_indexes,
                    ..Default::default()
                })
                .await
        }
        5 => {
            configure(client, &Resource::Topic(topic.name.clone()), &[("replication.factor", &factor.to_string())])
                .await
        }
        _ if broker.mode.is_some() => command(client, "resume", broker.broker_id, 0).await,
        6 => command(client, "drain", broker.broker_id, 0).await,
        7..10 if may_decommission => command(client, "decommission", broker.broker_id, 0).await,
        _ => command(client, "shards", broker.broker_id, rt::random_below(broker.shards.len() as u64 + 1) as i32).await,
    }
}

/// Moves a partition of a coordinator to random nodes.
async fn move_coordinator(client: &Client) -> Result<(), ClientError> {
    let name = *any(&COORDINATOR_TOPICS);
    let topic = client.topic(name, false).await?;
    let partition = any(&topic.partitions);
    place(client, &topic.name, partition.partition, partition.replicas.len().min(COORDINATOR_REPLICAS_MAX)).await
}

/// Moves a partition to random nodes, if there are enough.
pub(crate) async fn place(client: &Client, topic: &str, partition: i32, factor: usize) -> Result<(), ClientError> {
    let mut nodes: Vec<i32> = client.metadata(Some(&[]), false).await?.brokers.iter().map(|node| node.id).collect();
    nodes.sort_by_cached_key(|_| rt::random_u64());
    tracing::info!(topic, partition, nodes = ?nodes.get(..factor), "the operator places a partition");
    if nodes.len() < factor { Ok(()) } else { client.reassign(topic, partition, Some(&nodes[..factor])).await }
}

/// Waits for the end of each decommission, unless it is blocked, and resumes all other brokers.
async fn finish(client: &Client) -> Result<(), ClientError> {
    let settled_at = rt::now() + LATE_COMMAND_MAX;
    configure(client, &Resource::Brokers, &CALM).await?;
    loop {
        let balance = client.describe_balance(None, false).await?;
        let is_blocked = balance.partitions.iter().any(|partition| &*partition.state == "blocked");
        let modes: Vec<_> = balance.brokers.iter().filter_map(|it| Some((it.broker_id, it.mode.as_deref()?))).collect();
        if modes.is_empty() && rt::now() >= settled_at {
            return Ok(());
        }
        for (broker, _) in modes.into_iter().filter(|(_, mode)| is_blocked || *mode == "drained") {
            command(client, "resume", broker, 0).await?;
        }
        pause(500).await;
    }
}
