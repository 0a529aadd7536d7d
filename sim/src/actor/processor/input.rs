//! The consumer of a processor. It reads committed records from the group's stable offsets on.
//!
//! It either has a partition of its own, which the transactional id protects, or it is a member of
//! the group, whose generation protects the assigned partitions (KIP-447).

use std::time::Duration;

use ailurus_client::admin::groups::OUTSIDER;
use ailurus_client::{
    Client, ClientError, Fetcher, FetcherConfig, Isolation, MemberConfig, Sign, TransactionalProducer,
};
use ailurus_rt as rt;

use crate::actor::Context;
use crate::actor::membership::Membership;
use crate::history::{Place, TopicPartition};
use crate::scenario::INPUT;

/// The group whose offsets the processors commit.
pub const GROUP: &str = "processors";

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);

/// The consumer of one instance.
pub(super) struct Input {
    context: Context,
    client: Client,
    /// The partition to read. `None` if the group assigns partitions.
    own: Option<TopicPartition>,
    member: Option<Membership>,
    next_heartbeat: rt::Instant,
    /// The fetcher with its number as a reader. `None` if the group must be asked for positions.
    reading: Option<(Fetcher, u32)>,
}

impl Input {
    pub(super) fn new(context: Context, own: Option<TopicPartition>) -> Input {
        Input { client: context.client(), context, own, member: None, next_heartbeat: rt::now(), reading: None }
    }

    /// Returns the places of the next records, which may be none.
    pub(super) async fn poll(&mut self) -> Result<Vec<Place>, ClientError> {
        if self.own.is_none() {
            self.stay_in_group().await?;
        }
        let (fetcher, reader) = match &mut self.reading {
            Some(reading) => reading,
            None => self.reading.insert(self.start_to_read().await?),
        };
        let mut places = Vec::new();
        for fetched in fetcher.poll().await? {
            self.context.received(*reader, &fetched);
            let partition = (fetched.topic, fetched.partition);
            places.extend(fetched.records.iter().map(|record| (partition.clone(), record.offset.0)));
        }
        Ok(places)
    }

    /// Adds the positions after the latest poll to the producer's transaction.
    pub(super) async fn send_offsets(&self, producer: &mut TransactionalProducer) -> Result<(), ClientError> {
        let (fetcher, _) = self.reading.as_ref().expect("a transaction begins with a poll");
        if fetcher.positions().is_empty() {
            return Ok(());
        }
        let committer = self.member.as_ref().map_or(OUTSIDER, Membership::committer);
        tracing::debug!(positions = ?fetcher.positions(), ?committer, "offsets for a transaction");
        producer.send_offsets(GROUP, &committer, fetcher.positions()).await
    }

    /// Lets the next poll continue at the committed offsets.
    pub(super) fn rewind(&mut self) {
        self.reading = None;
    }

    /// Leaves the group, if the consumer is a member.
    pub(super) async fn leave(self) {
        if let Some(member) = self.member
            && let Err(error) = member.leave().await
        {
            self.context.recover(error).await;
        }
    }

    async fn stay_in_group(&mut self) -> Result<(), ClientError> {
        let Some(member) = &mut self.member else {
            let config = MemberConfig {
                group: GROUP.to_owned(),
                topics: vec![INPUT.to_owned()],
                session_timeout: Duration::from_secs(6),
                rebalance_timeout: Duration::from_millis(1500),
                ..MemberConfig::default()
            };
            self.member = Some(Membership::start(self.client.clone(), config, self.context.group_protocols).await?);
            return Ok(());
        };
        if rt::now() >= self.next_heartbeat {
            self.next_heartbeat = rt::now() + HEARTBEAT_INTERVAL;
            if member.heartbeat().await? != Sign::Steady {
                self.reading = None;
                member.join().await?;
            }
        }
        Ok(())
    }

    async fn start_to_read(&self) -> Result<(Fetcher, u32), ClientError> {
        let assigned = self.member.iter().flat_map(Membership::partitions);
        let partitions: Vec<TopicPartition> = assigned.chain(self.own.clone()).collect();
        let config = FetcherConfig {
            max_wait: Duration::from_millis(100),
            partition_max_bytes: 4 << 10,
            isolation: Isolation::ReadCommitted,
            ..FetcherConfig::default()
        };
        let mut fetcher = Fetcher::new(self.client.clone(), config);
        let committed = self.client.stable_offsets(GROUP, &partitions).await?;
        tracing::debug!(?committed, "stable offsets");
        for partition in &partitions {
            fetcher.seek(&partition.0, partition.1, committed.get(partition).map_or(0, |found| found.offset));
        }
        Ok((fetcher, self.context.history.new_committed_reader()))
    }
}
