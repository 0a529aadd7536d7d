//! A member of the share group, which accepts, releases and rejects records, stalls and dies.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ShareGroupMember};
use ailurus_rt as rt;

use super::board::{GroupsBoard, require_success};
use super::letters::{Decision, JOBS, LOCK_MS, Position, WORKERS};
use crate::actor::{Context, any, pause};
use crate::attempt::{Attempt, connect, promptly};

/// The most records in one fetch.
const FETCH_RECORDS: i32 = 12;
/// The most bytes in one fetch.
const FETCH_BYTES: i32 = 1 << 20;

struct Worker<'a> {
    board: &'a GroupsBoard,
    client: Client,
    member: ShareGroupMember,
}

/// Runs one worker after the other, until the task is dropped.
pub(super) async fn run(context: Context, board: Rc<GroupsBoard>, slot: usize) {
    let mut life = 0;
    loop {
        let id = format!("worker-{slot}-{life}");
        let member = ShareGroupMember::new(WORKERS.to_owned(), id.clone(), FETCH_BYTES);
        match (Worker { board: &board, client: connect(&context), member }).work().await {
            Ok(()) => life += 1,
            Err(error) => tracing::info!(id, %error, "a worker has failed"),
        }
        pause(400).await;
    }
}

impl Worker<'_> {
    /// Works until an operation fails, or until the worker leaves or dies with its records.
    async fn work(mut self) -> Attempt<()> {
        promptly(self.member.subscribe(&self.client, vec![JOBS.to_owned()])).await?;
        loop {
            let assigned = self.member.assignment().iter().flat_map(|(_, partitions)| partitions.iter().copied());
            for partition in Vec::from_iter(assigned) {
                let fetched_at = rt::now();
                let (leader, acquired) = promptly(self.acquire(partition)).await?;
                self.board.acknowledgements.borrow_mut().on_delivered(&acquired, rt::now());
                if self.board.mishap(60) {
                    return Ok(());
                } else if self.board.mishap(60) {
                    return promptly(self.member.leave(&self.client, Duration::from_millis(LOCK_MS))).await;
                } else if self.board.mishap(30) {
                    pause(2 * LOCK_MS).await;
                }
                for positions in acquired.chunk_by(|one, next| one.0 == next.0) {
                    promptly(self.acknowledge(leader, positions, fetched_at)).await?;
                }
            }
            pause(300).await;
            promptly(self.member.heartbeat(&self.client)).await?;
        }
    }

    /// Returns the leader of a partition, and records of all partitions in the session there.
    async fn acquire(&mut self, partition: i32) -> Attempt<(i32, Vec<Position>)> {
        let topic = self.client.topic(JOBS, false).await?;
        let leader = topic.partitions[partition as usize].leader;
        let response = self.member.acquire(&self.client, leader, &[(topic.id, partition)], FETCH_RECORDS).await?;
        let mut acquired = Vec::new();
        for answer in response.responses.iter().flat_map(|topic| &topic.partitions) {
            require_success("a fetch", answer.error_code)?;
            let offsets = answer.acquired_records.iter().flat_map(|range| range.first_offset..=range.last_offset);
            acquired.extend(offsets.map(|offset| (answer.partition_index, offset)));
        }
        Ok((leader, acquired))
    }

    /// Acknowledges some records of one partition.
    async fn acknowledge(&mut self, leader: i32, positions: &[Position], fetched_at: rt::Instant) -> Attempt<()> {
        let decisions: Vec<_> = positions.iter().map(|position| (*position, decide(position.1))).collect();
        tracing::debug!(?decisions, "a worker acknowledges");
        self.board.acknowledgements.borrow_mut().sent.extend(&decisions);
        let partition = (JOBS.to_owned(), positions[0].0);
        let types = decisions.iter().map(|((_, offset), decision)| (*offset, *decision as i8)).collect();
        let types = BTreeMap::from([(partition.clone(), types)]);
        let response = self.member.acknowledge(&self.client, leader, &[&partition], &types).await?;
        let answer = response.responses.first().and_then(|topic| topic.partitions.first());
        require_success("an acknowledgement", answer.ok_or("the response has no partition")?.error_code)?;
        self.board.acknowledgements.borrow_mut().on_confirmed(&decisions, fetched_at, rt::now());
        Ok(())
    }
}

/// Draws an acknowledgement. Every eighth record is always released, so that it becomes exhausted.
fn decide(offset: i64) -> Decision {
    if offset % 8 == 0 || rt::random_below(5) == 0 {
        return Decision::Release;
    }
    *any(&[Decision::Accept, Decision::Reject])
}
