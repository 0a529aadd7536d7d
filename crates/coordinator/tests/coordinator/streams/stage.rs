//! A state machine with the streams group `g`, its log, its topics and its clock.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use ailurus_coordinator::format::GroupRecord;
use ailurus_coordinator::*;
use ailurus_model::TopicId;
use ailurus_settings::{BrokerSettings, GroupConfig, Texts};
use ailurus_stm::{Now, Refuse, Tick};
use bytes::Bytes;

pub(super) const GROUP: &str = "g";

pub(super) struct Stage {
    pub(super) stm: GroupStm,
    /// Takes effect with the next reload.
    pub(super) config: GroupCoordinatorConfig,
    pub(super) catalog: Rc<MemoryCatalog>,
    /// The topology with which members join.
    pub(super) topology: Arc<GroupTopology>,
    /// The epoch and the tasks that each member knows.
    pub(super) members: BTreeMap<String, (i32, TaskRoles)>,
    /// Number of records that the log takes from the next decision, if it fails.
    pub(super) log_takes: Option<usize>,
    log: Vec<(Bytes, Option<Bytes>)>,
    settings: Texts,
    time_ms: u64,
}

/// Parses subtopologies, whose ids are their positions. Each is a list of `SOURCE`,
/// `<REPARTITION_SOURCE`, `>SINK` and `+CHANGELOG`. An internal topic may end with `:PARTITIONS`.
/// `join` copartitions the inputs before it.
pub(super) fn topology(epoch: i32, subtopologies: &[&str]) -> Arc<GroupTopology> {
    let internal = |text: &str| {
        let (name, partitions) = text.split_once(':').unwrap_or((text, "0"));
        InternalTopicSpec { name: name.into(), partitions: partitions.parse().unwrap(), ..Default::default() }
    };
    let subtopology = |(id, text): (usize, &&str)| {
        let mut it = GroupSubtopology { id: id.to_string().into(), ..Default::default() };
        for part in text.split(',') {
            match part.split_at(1) {
                ("<", topic) => it.repartition_sources.push(internal(topic)),
                (">", topic) => it.repartition_sinks.push(topic.into()),
                ("+", topic) => it.changelogs.push(internal(topic)),
                _ if part == "join" => it.copartitions.push(CopartitionedTopics {
                    sources: (0..it.sources.len() as i16).collect(),
                    repartition_sources: (0..it.repartition_sources.len() as i16).collect(),
                }),
                _ => it.sources.push(part.into()),
            }
        }
        it
    };
    Arc::new(GroupTopology::new(epoch, subtopologies.iter().enumerate().map(subtopology).collect()))
}

impl Stage {
    /// Creates a stage without an initial rebalance delay.
    pub(super) fn new() -> Stage {
        let catalog = Rc::new(MemoryCatalog::default());
        let mut stage = Stage {
            stm: GroupStm::new(Rc::default()).with_catalog(catalog.clone()),
            config: GroupCoordinatorConfig::default(),
            catalog,
            topology: Arc::default(),
            members: BTreeMap::new(),
            log_takes: None,
            log: Vec::new(),
            settings: Texts::new(),
            time_ms: 0,
        };
        stage.set("initial.rebalance.delay.ms", "0");
        stage
    }

    /// Changes the group's setting `streams.NAME`.
    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.settings.insert(format!("streams.{name}"), value.to_owned());
        self.catalog.configure(GroupConfig::new(&self.settings, &BrokerSettings::default()));
    }

    /// Creates a topic or changes its size. 0 partitions delete it.
    pub(super) fn topic(&self, name: &str, partitions: i32) {
        match partitions {
            0 => self.catalog.remove(name),
            _ => self.catalog.set(name, TopicId(1), partitions),
        }
    }

    fn now(&self) -> Now {
        Now { tick: Tick(self.time_ms), unix_ms: 1_000_000 + self.time_ms as i64 }
    }

    /// Runs a decision, and appends and replays its records like the driver.
    pub(super) fn run<R: Refuse<CoordinatorError>>(
        &mut self,
        decide: impl FnOnce(&mut GroupStm, Now, &mut GroupEffects) -> R,
    ) -> R {
        let (now, mut effects) = (self.now(), GroupEffects::default());
        let mut result = decide(&mut self.stm, now, &mut effects);
        let records = std::mem::take(&mut effects.records);
        let taken = self.log_takes.take_if(|_| !records.is_empty()).unwrap_or(usize::MAX);
        let (kept, lost) = records.split_at(taken.min(records.len()));
        if !lost.is_empty() {
            result.refuse(CoordinatorError::CoordinatorNotAvailable);
            self.stm.append_failed(now, lost, CoordinatorError::CoordinatorNotAvailable, &mut effects);
        }
        self.log.extend(kept.iter().map(GroupRecord::encode));
        self.stm.appended(now, kept, &mut effects);
        result
    }

    pub(super) fn wait(&mut self, ms: u64) {
        let end = self.time_ms + ms;
        while let Some(due) = self.stm.next_deadline().filter(|due| due.0 <= end) {
            self.time_ms = self.time_ms.max(due.0);
            self.run(GroupStm::on_time);
        }
        self.time_ms = end;
    }

    /// Loads the log before and after a compaction, and checks that the group stays the same.
    /// Returns the number of records that remain.
    pub(super) fn reload(&mut self) -> usize {
        let mut expected = self.stm.describe_streams(GROUP);
        expected.iter_mut().flat_map(|it| &mut it.members).for_each(|member| member.task_offsets.clear());
        let mut seen = BTreeSet::new();
        let latest = self.log.iter().rev().filter(|(key, value)| seen.insert(key.to_vec()) && value.is_some());
        let mut compacted = Vec::from_iter(latest.cloned());
        compacted.reverse();
        let now = self.now();
        for log in [&self.log, &compacted] {
            self.stm = GroupStm::new(Rc::new(self.config.clone())).with_catalog(self.catalog.clone());
            for (key, value) in log {
                self.stm.load(now, &GroupRecord::decode(key, value.as_deref()).unwrap().unwrap());
            }
            self.stm.loaded(now, &mut GroupEffects::default());
            assert_eq!(self.stm.describe_streams(GROUP), expected);
        }
        self.log = compacted;
        self.log.len()
    }

    /// Returns the next heartbeat of a member, which is a join unless the member has an epoch. The
    /// first letter of the id names the process.
    pub(super) fn request(&self, id: &str) -> StreamsHeartbeat {
        let (member_epoch, tasks) = self.members.get(id).cloned().unwrap_or_default();
        let joins = member_epoch == JOIN_EPOCH;
        StreamsHeartbeat {
            group_id: GROUP.into(),
            member_id: id.into(),
            member_epoch,
            rebalance_timeout_ms: joins.then_some(10_000),
            topology: joins.then(|| self.topology.clone()),
            process_id: joins.then(|| id[..1].into()),
            owned: Some(tasks),
            ..Default::default()
        }
    }

    /// Sends a heartbeat. If the reply `arrives`, the member follows it at once.
    pub(super) fn send(
        &mut self,
        request: StreamsHeartbeat,
        arrives: bool,
    ) -> Result<StreamsHeartbeatReply, GroupRefusal> {
        let id = request.member_id.clone();
        if request.member_epoch < JOIN_EPOCH {
            self.members.remove(&id);
        }
        let reply = self.run(|stm, now, effects| stm.streams_heartbeat(now, request, effects))?;
        if arrives && reply.member_epoch > JOIN_EPOCH {
            let known = self.members.remove(&id).unwrap_or_default().1;
            self.members.insert(id, (reply.member_epoch, reply.tasks.clone().unwrap_or(known)));
        }
        Ok(reply)
    }

    /// Lets all members send heartbeats until the group is stable. That takes three rounds: to
    /// learn of a change, to confirm the revocation, and to receive the free tasks.
    pub(super) fn settle(&mut self) {
        for _ in 0..3 {
            for id in Vec::from_iter(self.members.keys().cloned()) {
                self.send(self.request(&id), true).unwrap();
            }
        }
        assert_eq!(self.stm.state(GROUP), GroupState::Stable);
    }
}
