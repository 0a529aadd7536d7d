//! A consumer without a group that reads all partitions from the beginning.

use std::time::Duration;

use ailurus_client::{Fetcher, FetcherConfig, Isolation, When};
use ailurus_rt as rt;

use super::{Context, pause};

/// Reads until the run stops the actor.
pub async fn run(context: Context, isolation: Isolation) {
    let config = FetcherConfig {
        isolation,
        max_wait: Duration::from_millis(rt::random_below(500)),
        partition_max_bytes: 1 << (8 + rt::random_below(10)),
        reset: Some(When::Earliest),
        ..FetcherConfig::default()
    };
    let mut fetcher = Fetcher::new(context.client(), config);
    for (topic, partition) in context.partitions() {
        fetcher.seek(&topic, partition, 0);
    }
    let reader = match isolation {
        Isolation::ReadUncommitted => context.history.new_reader(),
        Isolation::ReadCommitted => context.history.new_committed_reader(),
    };
    while !context.is_stopped() {
        match fetcher.poll().await {
            Ok(fetched) => {
                fetched.iter().for_each(|fetched| context.received(reader, fetched));
                context.progressed();
            }
            Err(error) => context.recover(error).await,
        }
        pause(20).await;
    }
}
