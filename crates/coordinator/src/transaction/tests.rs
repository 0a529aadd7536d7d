//! Conversations with the state machine of transactional ids. After each line, a state machine that
//! is loaded from the log must equal the live one.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::ops::Range;
use std::rc::Rc;

use ailurus_partition::TransactionOutcome;
use ailurus_partition::producers::ids::ProducerOwner;
use ailurus_rt::Instant;
use ailurus_stm::{Now, Tick};
use bytes::Bytes;
use proptest::prelude::*;

use super::rules::{EndTxn, InitProducerId};
use super::stm::{TransactionConfig, TransactionEffects, TransactionMemory, TransactionStm};
use super::{
    AddMode, AddPartitionsToTxn, ProducerIdAndEpoch, TransactionError, TransactionMetadata, TransactionPartitions,
    TransactionRecord,
};
use super::{TransactionState, TransactionVersion};
use crate::late_requests::RequestArrival;

const CONFIG: TransactionConfig =
    TransactionConfig { timeout_ms_max: 9000, expiration_ms: 100_000, bytes_max: 1800, old_before: Instant::ZERO };

struct Coordinator {
    stm: TransactionStm,
    held: Rc<TransactionMemory>,
    log: Vec<(Bytes, Option<Bytes>)>,
    ids: Range<i64>,
    now: Now,
}

fn at(ms: u64) -> Instant {
    Instant::from_nanos(ms * 1_000_000)
}

impl Coordinator {
    fn new() -> Self {
        let held = Rc::<TransactionMemory>::default();
        let now = Now { tick: Tick(0), unix_ms: 1_000_000 };
        Coordinator { stm: TransactionStm::new(CONFIG, held.clone()), held, log: Vec::new(), ids: 1..100, now }
    }

    fn loaded(&self, held: Rc<TransactionMemory>) -> TransactionStm {
        let mut stm = TransactionStm::new(TransactionConfig { old_before: at(self.now.tick.0), ..CONFIG }, held);
        for (key, value) in &self.log {
            let record = TransactionRecord::decode(key, value.as_deref()).unwrap().unwrap();
            stm.replay(self.now, record, &mut TransactionEffects::default());
        }
        stm
    }

    /// Carries out one command, and returns its reply and the records that it has written.
    fn run(&mut self, command: &str) -> String {
        let mut effects = TransactionEffects::default();
        let reply = self.decide(&command.split(' ').collect::<Vec<_>>(), &mut effects);
        let mut said = vec![reply.unwrap_or_else(|error| format!("{error:?}"))];
        for record in std::mem::take(&mut effects.records) {
            said.push(record.value.as_ref().map_or_else(|| format!("{} removed", record.id), text));
            self.log.push(record.encode());
            self.stm.replay(self.now, record, &mut effects);
        }
        let held = Rc::default();
        let loaded = self.loaded(Rc::clone(&held));
        assert!(loaded.after("").eq(self.stm.after("")), "the log describes the live state");
        assert_eq!((loaded.counts(), &held), (self.stm.counts(), &self.held));
        said.join("; ")
    }

    fn decide(&mut self, words: &[&str], effects: &mut TransactionEffects) -> Result<String, TransactionError> {
        let option = |name| words.iter().find_map(|word| word.strip_prefix(name)?.parse::<u64>().ok());
        let (now, connected_at) = (self.now, at(option("connection=").unwrap_or(self.now.tick.0)));
        let version = if words.contains(&"v2") { TransactionVersion::Two } else { TransactionVersion::One };
        let owner = if words.contains(&"owned") { ProducerOwner::TransactionalId } else { ProducerOwner::Nobody };
        let show = |producer: ProducerIdAndEpoch| format!("{}/{}", producer.id, producer.epoch);
        match *words {
            ["init", id, ..] => {
                let timeout_ms = option("timeout=").unwrap_or(5000) as i32;
                let request =
                    InitProducerId { timeout_ms, resumes: words.get(2).and_then(|word| producer(word)), owner };
                return self.stm.init(now, id, request, &mut self.ids, effects).map(show);
            }
            [verb @ ("commit" | "abort"), id, who, ..] => {
                let outcome = if verb == "commit" { TransactionOutcome::Commit } else { TransactionOutcome::Abort };
                let request = EndTxn { producer: producer(who).unwrap(), outcome, version };
                return self.stm.end(now, id, (request, connected_at), &mut self.ids, effects).map(show);
            }
            [verb @ ("add" | "verify"), id, who, topic, ..] => {
                let how = if verb == "add" { AddMode::Add(version) } else { AddMode::Verify };
                let partitions = TransactionPartitions::from([(topic.to_owned(), [0].into())]);
                let request =
                    AddPartitionsToTxn { id: id.to_owned(), producer: producer(who).unwrap(), how, partitions };
                let arrival = RequestArrival { connected_at, arrived_at: at(now.tick.0).max(connected_at) };
                self.stm.add_partitions(now, &request, Some(arrival), effects)?;
            }
            ["marked", id] => self.stm.complete(now, id, effects),
            ["after", ms] => {
                let ms: u64 = ms.parse().unwrap();
                self.now = Now { tick: now.tick.plus_ms(ms), unix_ms: now.unix_ms + ms as i64 };
                self.stm.abort_overdue(self.now, effects);
                self.stm.expire(self.now, effects);
            }
            ["failover"] => self.stm = self.loaded(self.held.clone()),
            ["given", id, who, ..] => {
                let request = InitProducerId { timeout_ms: 5000, resumes: None, owner };
                let value = Some(TransactionMetadata::initialized(producer(who).unwrap(), request, now.unix_ms));
                effects.records.push(TransactionRecord { id: id.to_owned(), value });
            }
            _ => panic!("unknown command {words:?}"),
        }
        Ok("ok".to_owned())
    }
}

fn producer(word: &str) -> Option<ProducerIdAndEpoch> {
    let (id, epoch) = word.split_once('/')?;
    Some(ProducerIdAndEpoch { id: id.parse().unwrap(), epoch: epoch.parse().unwrap() })
}

fn text(transaction: &TransactionMetadata) -> String {
    let ProducerIdAndEpoch { id, epoch } = transaction.producer;
    let topics = transaction.partitions.keys().map(|topic| format!(" {topic}"));
    format!("{} {id}/{epoch}{}", transaction.state.name(), topics.collect::<String>())
}

#[test]
fn conversations() {
    for conversation in include_str!("../../testdata/transactions/coordinator.txt").split("\n\n") {
        let mut coordinator = Coordinator::new();
        for line in conversation.lines().filter(|line| !line.starts_with('#')) {
            let (command, expected) = line.split_once(" => ").unwrap();
            assert_eq!(coordinator.run(command.trim()), expected, "`{command}` in\n{conversation}");
        }
        drop(coordinator.stm);
        assert_eq!(*coordinator.held, TransactionMemory::default());
    }
}

#[test]
fn records_have_the_layout_of_kafka() {
    let mut coordinator = Coordinator::new();
    ["init t", "add t 1/0 a v2"].into_iter().for_each(|command| _ = coordinator.run(command));
    let (key, value) = coordinator.log.pop().unwrap();
    let time = 1_000_000i64.to_be_bytes();
    let head = [&1i64.to_be_bytes()[..], &[0, 0], &5000i32.to_be_bytes(), &[1]].concat();
    let flexible = [&[0, 1][..], &head, &[2, 2, b'a', 2, 0, 0, 0, 0, 0], &time, &time, &[1, 2, 2, 0, 2]].concat();
    assert_eq!((&key[..], &value.unwrap()[..]), (&[0, 0, 0, 1, b't'][..], &flexible[..]));

    let first = [&[0, 0][..], &head, &[0, 0, 0, 1, 0, 1, b'a', 0, 0, 0, 1, 0, 0, 0, 0], &time, &time].concat();
    let decoded = TransactionRecord::decode(&key, Some(&first)).unwrap().unwrap().value.unwrap();
    assert_eq!((text(&decoded), decoded.version), ("Ongoing 1/0 a".to_owned(), TransactionVersion::One));
    (0..first.len()).for_each(|length| assert!(TransactionRecord::decode(&key, Some(&first[..length])).is_err()));
}

proptest! {
    /// Requests of all epochs arrive in any order. A decided outcome is never revised, no partition
    /// leaves a transaction without its marker, and epochs never fall.
    #[test]
    fn decisions_are_final(steps in prop::collection::vec((0..8usize, 0..3i16, any::<bool>()), 0..40)) {
        let mut coordinator = Coordinator::new();
        coordinator.run("given t 0/32760");
        for (verb, age, is_two) in steps {
            let before = coordinator.stm.get("t").unwrap().clone();
            let who = format!("{}/{}", before.producer.id, (before.producer.epoch - age).max(0));
            let version = if is_two { "v2" } else { "v1" };
            let command = match verb {
                0 if age == 2 => "init t".to_owned(),
                0 => format!("init t {who}"),
                1 | 2 => format!("add t {who} topic{verb} {version}"),
                3 => format!("commit t {who} {version}"),
                4 => format!("abort t {who} {version}"),
                5 | 6 if before.state.is_ending() => "marked t".to_owned(),
                _ => "after 2000".to_owned(),
            };
            coordinator.run(&command);
            let after = coordinator.stm.get("t").unwrap();
            prop_assert!((after.producer.id, after.producer.epoch) >= (before.producer.id, before.producer.epoch));
            match before.state {
                TransactionState::Prepare(outcome) if command == "marked t" => {
                    prop_assert_eq!(after.state, TransactionState::Complete(outcome));
                }
                TransactionState::Prepare(_) => prop_assert_eq!(after, &before),
                TransactionState::Ongoing => {
                    prop_assert!(after.contains(&before.partitions) && after.producer.id == before.producer.id);
                    let is_committed = after.state.outcome() == Some(TransactionOutcome::Commit);
                    let commit = format!("commit t {}/{} ", before.producer.id, before.producer.epoch);
                    prop_assert!(!is_committed || command.starts_with(&commit));
                }
                _ => prop_assert!(!after.state.is_ending()),
            }
        }
    }
}
