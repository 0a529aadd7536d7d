//! A member of the streams group. It revokes tasks late, loses responses, stalls, leaves and dies.
//!
//! Like Kafka Streams, it reports its tasks only after a change or a failure. It commits before
//! each heartbeat, which proves its [tenures](super::tenures).

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_client::{Client, Target};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::ErrorCode;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, Subtopology, TaskIds, TopicInfo, Topology,
};

use super::board::{GroupsBoard, require_success};
use super::letters::JOBS;
use super::tenures::{TaskName, TaskRole, Tenure};
use crate::actor::{Context, pause};
use crate::attempt::{Attempt, connect, promptly};

/// The streams group.
pub(super) const APPLICATION: &str = "application";
/// The subtopology that repartitions the input.
pub(super) const STATELESS: &str = "0";
/// The subtopology with a changelog, whose tasks have standbys.
pub(super) const STATEFUL: &str = "1";
/// The session timeout of both groups, in milliseconds.
pub(super) const SESSION_MS: u64 = 3000;
/// The longest pause between two heartbeats of a member that does not stall, in milliseconds.
pub(super) const HEARTBEAT_MS: u64 = 500;
/// The time that a member has for revoking tasks, in milliseconds.
const REBALANCE_MS: i32 = 2000;
/// The number of processes that the members share.
const PROCESSES: usize = 3;
/// The topic between the two subtopologies.
const REPARTITION: &str = "application-repartition";
/// The epoch with which a member joins.
const JOINING: i32 = 0;
/// The epoch with which a member leaves.
const LEAVING: i32 = -1;
/// The epoch with which a static member leaves its tasks to its successor.
const RESTARTING: i32 = -2;

struct StreamThread<'a> {
    board: &'a GroupsBoard,
    client: Client,
    id: String,
    instance: Option<String>,
    process: String,
    epoch: i32,
    /// The latest assignment that has arrived.
    assigned: BTreeMap<TaskName, TaskRole>,
    /// The assigned tasks and those that are not revoked yet, with the times of their arrival.
    owned: BTreeMap<TaskName, (TaskRole, Instant)>,
    /// Whether the coordinator is known to have `owned`.
    is_reported: bool,
}

/// Runs one member after the other, until the task is dropped. Those of odd slots are static.
pub(super) async fn run(context: Context, board: Rc<GroupsBoard>, slot: usize) {
    for life in 0..u32::MAX {
        let id = format!("member-{slot}-{life}");
        let thread = StreamThread {
            board: &board,
            client: connect(&context),
            instance: (slot % 2 == 1).then(|| format!("instance-{slot}")),
            // A process that has lost its state directory has a new id.
            process: if board.mishap(5) { format!("process-of-{id}") } else { format!("process-{}", slot % PROCESSES) },
            id,
            epoch: JOINING,
            assigned: BTreeMap::new(),
            owned: BTreeMap::new(),
            is_reported: false,
        };
        pause(SESSION_MS / 2).await;
        thread.live(&context).await;
    }
}

impl StreamThread<'_> {
    async fn live(mut self, context: &Context) {
        while !self.board.mishap(30) {
            if let Err(error) = promptly(self.take_turn()).await {
                tracing::info!(id = self.id, %error, "a heartbeat has failed");
                (self.client, self.is_reported) = (connect(context), false);
            }
            pause(if self.board.mishap(50) { 2 * SESSION_MS } else { HEARTBEAT_MS }).await;
        }
        if self.board.mishap(3) {
            tracing::info!(id = self.id, "a member dies");
            return;
        }
        self.abandon(if self.instance.is_some() && !self.board.mishap(4) { RESTARTING } else { LEAVING });
        let answer = promptly(self.heartbeat()).await.map(|response| response.error_code);
        tracing::info!(id = self.id, epoch = self.epoch, ?answer, "a member has left");
    }

    async fn take_turn(&mut self) -> Attempt<()> {
        if !self.owned.is_empty() {
            self.commit().await?;
        }
        if self.owned.len() > self.assigned.len() && !self.board.mishap(2) {
            self.owned.retain(|task, _| self.assigned.contains_key(task));
            self.is_reported = false;
        }
        let response = self.heartbeat().await?;
        if self.board.mishap(25) {
            return Err("the response is lost".into());
        }
        let code = response.error_code;
        match code {
            ErrorCode::FencedMemberEpoch
            | ErrorCode::UnknownMemberId
            | ErrorCode::GroupIdNotFound
            | ErrorCode::FencedInstanceId
            | ErrorCode::UnreleasedInstanceId => self.abandon(JOINING),
            _ if !code.is_error() => self.adopt(response),
            _ if code.is_retriable() => {}
            _ => {
                let violation = format!("violated: a valid heartbeat is accepted: {} gets {response:?}", self.id);
                self.board.violation.replace(Some(violation));
            }
        }
        require_success("a heartbeat", code)
    }

    /// Gives up all tasks, and continues with this epoch.
    fn abandon(&mut self, epoch: i32) {
        self.assigned.clear();
        self.owned.clear();
        (self.epoch, self.is_reported) = (epoch, false);
    }

    /// Takes the epoch and the new tasks of a response.
    fn adopt(&mut self, response: StreamsGroupHeartbeatResponse) {
        (self.epoch, self.is_reported) = (response.member_epoch, true);
        if response.active_tasks.is_none() {
            return;
        }
        self.assigned.clear();
        let lists = [response.active_tasks, response.standby_tasks, response.warmup_tasks];
        for (role, list) in [TaskRole::Active, TaskRole::Standby, TaskRole::Warmup].into_iter().zip(lists) {
            for ids in list.unwrap_or_default() {
                ids.partitions.iter().for_each(|index| self.receive((ids.subtopology_id.to_string(), *index), role));
            }
        }
        // Kafka Streams also acknowledges an assignment that changes nothing.
        self.is_reported = false;
        tracing::debug!(id = self.id, epoch = self.epoch, tasks = ?self.assigned, "an assignment has arrived");
    }

    fn receive(&mut self, task: TaskName, role: TaskRole) {
        if self.assigned.insert(task.clone(), role).is_some() {
            let violation = format!("violated: no process has a task twice: {} gets {task:?} twice", self.id);
            self.board.violation.replace(Some(violation));
        }
        if self.owned.get(&task).is_none_or(|(before, _)| *before != role) {
            self.owned.insert(task, (role, rt::now()));
        }
    }

    async fn heartbeat(&self) -> Attempt<StreamsGroupHeartbeatResponse> {
        let is_joining = self.epoch == JOINING;
        let report = |role| (!self.is_reported).then(|| self.owned_as(role));
        let request = StreamsGroupHeartbeatRequest {
            group_id: APPLICATION.into(),
            member_id: (&self.id).into(),
            member_epoch: self.epoch,
            instance_id: self.instance.as_ref().map(Into::into),
            rebalance_timeout_ms: if is_joining { REBALANCE_MS } else { -1 },
            topology: is_joining.then(topology),
            process_id: is_joining.then(|| (&self.process).into()),
            client_tags: is_joining.then(Vec::new),
            active_tasks: report(TaskRole::Active),
            standby_tasks: report(TaskRole::Standby),
            warmup_tasks: report(TaskRole::Warmup),
            ..Default::default()
        };
        Ok(self.client.call(Target::Coordinator(APPLICATION), &request).await?)
    }

    fn owned_as(&self, role: TaskRole) -> Vec<TaskIds> {
        let tasks: Vec<_> = self.owned.iter().filter(|(_, (own, _))| *own == role).map(|(task, _)| task).collect();
        let ids = |same: &[&TaskName]| TaskIds {
            subtopology_id: (&same[0].0).into(),
            partitions: same.iter().map(|task| task.1).collect(),
        };
        tasks.chunk_by(|one, next| one.0 == next.0).map(ids).collect()
    }

    /// Commits an offset for each owned task, and records the tenures if all are stored.
    async fn commit(&self) -> Attempt<()> {
        let topic = |(subtopology, index): &TaskName| OffsetCommitRequestTopic {
            name: if subtopology == STATELESS { JOBS.into() } else { REPARTITION.into() },
            partitions: vec![OffsetCommitRequestPartition {
                partition_index: *index,
                committed_offset: rt::unix_ms(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: APPLICATION.into(),
            generation_id_or_member_epoch: self.epoch,
            member_id: (&self.id).into(),
            group_instance_id: self.instance.as_ref().map(Into::into),
            topics: self.owned.keys().map(topic).collect(),
            ..Default::default()
        };
        let until = rt::now();
        // Version 9 has epochs of members, and still names its topics.
        let response = self.client.call_in(Target::Coordinator(APPLICATION), 9..=9, &request).await?;
        let answers = response.topics.iter().flat_map(|topic| &topic.partitions);
        if answers.filter(|answer| !answer.error_code.is_error()).count() == self.owned.len() {
            for (task, &(role, from)) in &self.owned {
                let tenure = Tenure { member: self.id.clone(), process: self.process.clone(), role, from, until };
                self.board.tenures.borrow_mut().record(task, tenure);
            }
        }
        Ok(())
    }
}

/// Returns a topology whose two internal topics the brokers must create.
fn topology() -> Topology {
    let internal = |name: &str| vec![TopicInfo { name: name.into(), replication_factor: 3, ..Default::default() }];
    let stateless = Subtopology {
        subtopology_id: STATELESS.into(),
        source_topics: vec![JOBS.into()],
        repartition_sink_topics: vec![REPARTITION.into()],
        ..Default::default()
    };
    let stateful = Subtopology {
        subtopology_id: STATEFUL.into(),
        repartition_source_topics: internal(REPARTITION),
        state_changelog_topics: internal("application-changelog"),
        ..Default::default()
    };
    Topology { epoch: 0, subtopologies: vec![stateless, stateful] }
}
