//! A member of a consumer group: joins, reads its partitions from the committed offsets, commits,
//! and sometimes leaves.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::{Client, ClientError, Fetcher, FetcherConfig, MemberConfig, Sign, When};
use ailurus_rt as rt;

use super::membership::Membership;
use super::{Context, pause};
use crate::history::{Commit, TopicPartition};

/// The group that all members of a cluster join.
pub const GROUP: &str = "workers";

/// Takes part in the group until the run stops the actor.
pub async fn run(context: Context) {
    while !context.is_stopped() {
        if let Err(error) = membership(&context).await {
            context.recover(error).await;
        }
    }
}

/// Joins the group, and leaves it after a while.
async fn membership(context: &Context) -> Result<(), ClientError> {
    let config = MemberConfig {
        group: GROUP.to_owned(),
        topics: context.topics.iter().map(|topic| topic.name.clone()).collect(),
        session_timeout: Duration::from_secs(6),
        rebalance_timeout: Duration::from_secs(8),
        ..MemberConfig::default()
    };
    let client = context.client();
    let mut member = Membership::start(client.clone(), config, context.group_protocols).await?;
    let outcome = assignments(context, &client, &mut member).await;
    // The other members would wait for this one until its session times out.
    member.leave().await.and(outcome)
}

/// Takes assignments of the group for a while.
async fn assignments(context: &Context, client: &Client, member: &mut Membership) -> Result<(), ClientError> {
    let leave_at = rt::now() + Duration::from_secs(2 + rt::random_below(20));
    while rt::now() < leave_at && !context.is_stopped() {
        match assignment(context, client, member, leave_at).await? {
            Sign::Steady => break,
            Sign::Rebalance | Sign::Lost => member.join().await?,
        }
    }
    Ok(())
}

/// Reads the assigned partitions until the assignment ends, or until `leave_at`.
async fn assignment(
    context: &Context,
    client: &Client,
    member: &mut Membership,
    leave_at: rt::Instant,
) -> Result<Sign, ClientError> {
    let mut fetcher = start_to_read(context, client, member).await?;
    let reader = context.history.new_reader();
    let mut next_heartbeat = rt::now();
    let mut committed = fetcher.positions().clone();
    while rt::now() < leave_at && !context.is_stopped() {
        if rt::now() >= next_heartbeat {
            let sign = member.heartbeat().await?;
            if sign != Sign::Steady {
                return Ok(sign);
            }
            next_heartbeat = rt::now() + Duration::from_secs(1);
        }
        for fetched in fetcher.poll().await? {
            context.received(reader, &fetched);
        }
        if rt::random_below(4) == 0 && committed != *fetcher.positions() {
            commit(context, client, member, fetcher.positions()).await?;
            committed = fetcher.positions().clone();
        }
        context.progressed();
        pause(50).await;
    }
    Ok(Sign::Steady)
}

/// Returns a fetcher that starts at the committed offsets of the assigned partitions.
async fn start_to_read(context: &Context, client: &Client, member: &Membership) -> Result<Fetcher, ClientError> {
    let config =
        FetcherConfig { max_wait: Duration::from_millis(100), reset: Some(When::Earliest), ..FetcherConfig::default() };
    let mut fetcher = Fetcher::new(context.client(), config);
    let partitions = member.partitions();
    let asked_at: Vec<usize> =
        partitions.iter().map(|partition| context.history.commit_steps(GROUP, partition)).collect();
    let committed = client.committed(GROUP).await?;
    for (partition, asked_at) in partitions.iter().zip(asked_at) {
        let found = committed.get(partition).map(|committed| committed.offset);
        context.history.commit(GROUP, partition, Commit::Found(found, asked_at));
        fetcher.seek(&partition.0, partition.1, found.unwrap_or(0));
    }
    Ok(fetcher)
}

async fn commit(
    context: &Context,
    client: &Client,
    member: &Membership,
    positions: &BTreeMap<TopicPartition, i64>,
) -> Result<(), ClientError> {
    let record = |step: fn(i64) -> Commit| {
        for (partition, offset) in positions {
            context.history.commit(GROUP, partition, step(*offset));
        }
    };
    record(Commit::Asked);
    client.commit_as(GROUP, &member.committer(), positions).await?;
    record(Commit::Confirmed);
    Ok(())
}
