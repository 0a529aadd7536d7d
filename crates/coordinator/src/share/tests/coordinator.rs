//! The decisions of a coordinator about the share group `g`, with a log of encoded records.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_model::{Offset, PartitionId, Term, TopicId, TopicIdPartition};
use ailurus_stm::Tick;
use bytes::Bytes;

use crate::error::CoordinatorError;
use crate::group::catalog::MemoryCatalog;
use crate::group::format::GroupRecord;
use crate::group::format::share::Claim;
use crate::share::budget::GroupBudget;
use crate::share::dead_letters::fault::QueueFault;
use crate::share::dead_letters::messages::DeadLetterVerb;
use crate::share::groups::{ShareDecision, ShareGroups, records};
use crate::share::progress::{DeliveryMark, HoldCause, ProgressRun, ShareProgress};
use crate::share::request::{Claimed, LeaderReply, LeaderRequest, LeaderVerb, MembershipRules, ShareHeartbeat};

const RULES: MembershipRules = MembershipRules { members_max: 3, member_bytes_max: 1 << 20, session_timeout_ms: 1000 };
const PARTITION: TopicIdPartition = TopicIdPartition { topic: TopicId(1), partition: PartitionId(0) };
const MEMORY: u64 = 10_000;

struct Stage {
    groups: ShareGroups,
    catalog: MemoryCatalog,
    held: Rc<Cell<u64>>,
    /// The log after a complete compaction.
    log: BTreeMap<Bytes, Option<Bytes>>,
    /// The state epoch that each claim was given first.
    state_epochs: BTreeMap<u64, u32>,
    now: Tick,
}

impl Stage {
    fn new() -> Self {
        let (catalog, held) = (MemoryCatalog::default(), Rc::<Cell<u64>>::default());
        catalog.set("t", PARTITION.topic, 2);
        let groups = ShareGroups::new(GroupBudget::new(held.clone(), MEMORY));
        Stage { groups, catalog, held, log: BTreeMap::new(), state_epochs: BTreeMap::new(), now: Tick(0) }
    }

    fn replay(&mut self, key: &[u8], value: Option<&[u8]>) {
        let Some(GroupRecord::Share { group, change }) = GroupRecord::decode(key, value).unwrap() else {
            panic!("another kind")
        };
        self.groups.replay(self.now, &group, &change);
    }

    fn write(&mut self, records: Vec<GroupRecord>) {
        for (key, value) in records.iter().map(GroupRecord::encode) {
            self.replay(&key, value.as_deref());
            self.log.insert(key, value);
        }
    }

    fn decide(&mut self, decide: impl FnOnce(&Stage) -> ShareDecision) -> Result<(), CoordinatorError> {
        decide(self).map(|changes| self.write(records("g", changes)))
    }

    /// Loads the compacted log, with the record of the group itself last.
    fn reload(&mut self) {
        let held = self.held.get();
        self.groups = ShareGroups::new(GroupBudget::new(self.held.clone(), MEMORY));
        self.log.clone().iter().rev().for_each(|(key, value)| self.replay(key, value.as_deref()));
        assert_eq!(self.held.get(), held);
    }

    fn wait(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        let removals = self.groups.on_time(self.now);
        self.write(removals);
    }

    /// Returns the member's epoch and its assignment if it gets one, or the error.
    fn beat(&mut self, member: &str, member_epoch: i32, topics: &[&str]) -> String {
        let topics = (!topics.is_empty()).then(|| topics.iter().map(|name| name.to_string()).collect());
        let request = ShareHeartbeat {
            group_id: "g".into(),
            member_id: member.into(),
            member_epoch,
            topics,
            ..Default::default()
        };
        if let Err(error) = self.decide(|stage| stage.groups.heartbeat(&request, RULES, &stage.catalog)) {
            return error.to_string();
        }
        let reply = self.groups.answer(self.now, &request, &self.catalog);
        let topics = reply.assignment.iter().flatten().map(|topic| format!(" {}:{:?}", topic.name, topic.partitions));
        format!("{}{}", reply.member_epoch, topics.collect::<String>())
    }

    fn ask(&mut self, claim: u64, verb: LeaderVerb) -> Result<(), CoordinatorError> {
        let state_epoch = self.state_epochs.get(&claim).copied().unwrap_or(0);
        let request =
            LeaderRequest { group_id: "g".into(), partition: PARTITION, claim: Claim(claim), state_epoch, verb };
        self.decide(|stage| stage.groups.serve_leader(&request))?;
        self.state_epochs.entry(claim).or_insert(self.groups.claimed("g", PARTITION).unwrap().state_epoch);
        Ok(())
    }

    fn claim(&mut self, claim: u64, leader_epoch: i32) -> Result<(), CoordinatorError> {
        self.ask(claim, LeaderVerb::Claim { topic: "t".into(), leader_epoch: Term(leader_epoch) })
    }

    fn store(&mut self, claim: u64, sequence: u64, start: i64) -> Result<(), CoordinatorError> {
        self.ask(claim, LeaderVerb::Store { sequence, progress: ShareProgress::at(Offset(start)) })
    }

    fn start(&self) -> Option<i64> {
        self.groups.claimed("g", PARTITION)?.progress.map(|progress| progress.start.0)
    }
}

#[test]
fn heartbeats_follow_members_and_topics() {
    let mut stage = Stage::new();
    let conversation: [(_, _, &[&str], _); 15] = [
        ("a", 1, &[], "GROUP_ID_NOT_FOUND"),
        ("a", 0, &[], "INVALID_REQUEST"),
        ("", 0, &["t"], "INVALID_REQUEST"),
        ("a", 0, &["t", "u", "t"], "1 t:0..2"),
        ("a", 1, &[], "1"),
        ("b", 1, &[], "UNKNOWN_MEMBER_ID"),
        ("b", 0, &["t"], "2 t:1..2"),
        ("a", 1, &[], "2 t:0..1"),
        // The reply was lost.
        ("a", 1, &[], "2 t:0..1"),
        ("a", 2, &[], "2"),
        ("a", 1, &[], "FENCED_MEMBER_EPOCH"),
        ("c", 0, &["t"], "3 t:1..2"),
        ("d", 0, &["t"], "GROUP_MAX_SIZE_REACHED"),
        ("c", 3, &["u"], "4"),
        ("b", -1, &[], "-1"),
    ];
    for (member, epoch, topics, expected) in conversation {
        assert_eq!(stage.beat(member, epoch, topics), expected, "{member} in epoch {epoch}");
    }
    assert_eq!(stage.beat("a", 2, &[]), "5 t:0..2");
    stage.catalog.set("other", TopicId(9), 1);
    assert_eq!(stage.beat("a", 5, &[]), "5");
    stage.catalog.set("u", TopicId(2), 4);
    assert_eq!(stage.beat("a", 5, &[]), "6 t:0..2 u:0..2");

    stage.reload();
    assert_eq!(stage.beat("a", 7, &[]), "FENCED_MEMBER_EPOCH");
    stage.wait(999);
    assert_eq!(stage.beat("a", 6, &[]), "6 t:0..2 u:0..2");
    stage.wait(1);
    assert_eq!(stage.beat("c", 4, &[]), "UNKNOWN_MEMBER_ID");
    assert_eq!(stage.beat("a", 6, &[]), "7 t:0..2 u:0..4");
}

#[test]
fn only_the_latest_claim_stores_progress() {
    let (mut stage, fenced) = (Stage::new(), Err(CoordinatorError::FencedStateEpoch));
    assert_eq!(stage.claim(1, 5), Err(CoordinatorError::GroupIdNotFound));
    stage.beat("a", 0, &["t"]);
    assert_eq!((stage.claim(1, 5), stage.store(1, 2, 20)), (Ok(()), Ok(())));
    stage.reload();
    assert_eq!((stage.claim(1, 5), stage.store(1, 1, 10)), (Ok(()), Ok(())), "requests arrive late");
    assert_eq!((stage.claim(2, 4), stage.start()), (Err(CoordinatorError::FencedLeaderEpoch), Some(20)));
    assert_eq!((stage.claim(3, 5), stage.store(1, 3, 30), stage.start()), (Ok(()), fenced, Some(20)));
    assert_eq!((stage.store(3, 1, 25), stage.claim(1, 5)), (Ok(()), Ok(())), "the first claim arrives once more");
    assert_eq!((stage.store(1, 3, 22), stage.start()), (fenced, Some(25)));

    stage.beat("a", -1, &[]);
    let starts = [(PARTITION, Offset(7))].into();
    assert_eq!(stage.decide(|stage| stage.groups.set_starts("g", &starts, 32 << 20, &stage.catalog)), Ok(()));
    assert_eq!((stage.ask(3, LeaderVerb::Check), stage.store(3, 1, 40), stage.start()), (fenced, fenced, Some(7)));

    assert_eq!((stage.claim(4, 6), stage.decide(|stage| stage.groups.delete("g"))), (Ok(()), Ok(())));
    assert!(stage.log.values().all(Option::is_none) && stage.held.get() == 0);
    stage.beat("a", 0, &["t"]);
    assert_eq!((stage.store(4, 1, 50), stage.start()), (fenced, None));
}

#[test]
fn members_and_progress_stay_within_the_memory() {
    let mut stage = Stage::new();
    let long = "x".repeat(MEMORY as usize);
    assert_eq!((stage.beat("a", 0, &[&long]), stage.held.get()), ("GROUP_MAX_SIZE_REACHED".into(), 0));
    stage.beat("a", 0, &["t"]);
    let progress =
        ShareProgress { start: Offset(1), runs: vec![ProgressRun { length: 1, mark: DeliveryMark(1) }; 1000] };
    assert_eq!(stage.claim(1, 1), Ok(()));
    assert_eq!(
        stage.ask(1, LeaderVerb::Store { sequence: 1, progress }),
        Err(CoordinatorError::InvalidCommitOffsetSize)
    );
    let _all = GroupBudget::new(stage.held.clone(), MEMORY).charge(MEMORY);
    let progress = ShareProgress { start: Offset(1), runs: vec![ProgressRun { length: 1, mark: DeliveryMark(1) }; 10] };
    assert_eq!(stage.ask(1, LeaderVerb::Store { sequence: 2, progress }), Ok(()), "a few runs are reserved");
    assert_eq!(stage.beat("a", 1, &[]), "1");
}

#[test]
fn the_format_of_records_does_not_change() {
    let mut stage = Stage::new();
    stage.beat("a", 0, &["t"]);
    let runs = vec![
        ProgressRun { length: 2, mark: DeliveryMark(1) },
        ProgressRun { length: 300, mark: DeliveryMark::COMPLETE },
    ];
    stage.claim(7, 3).unwrap();
    stage.ask(7, LeaderVerb::Store { sequence: 1, progress: ShareProgress { start: Offset(5), runs } }).unwrap();
    let hex = |bytes: &Bytes| format!("{bytes:x}");
    let stored: Vec<_> = stage.log.iter().map(|(key, value)| (hex(key), hex(value.as_ref().unwrap()))).collect();
    let expected = [
        ("4000000167", "000002"),
        ("4001000167000161", "0000000000e807010174"),
        ("40020001670000000000000000000000000000000100000000", "000001740601070101010a020201ac02ff"),
    ];
    assert_eq!(stored, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
    for (key, value) in stage.log.iter().map(|(key, value)| (key, value.as_deref().unwrap())) {
        assert!((0..value.len()).all(|length| GroupRecord::decode(key, Some(&value[..length])).is_err()));
    }
}

#[test]
fn only_a_progress_with_held_records_has_version_1() {
    let mut stage = Stage::new();
    stage.beat("a", 0, &["t"]);
    stage.claim(7, 3).unwrap();
    let runs = vec![
        ProgressRun { length: 2, mark: DeliveryMark::archiving(HoldCause::Rejected, 1) },
        ProgressRun { length: 1, mark: DeliveryMark::archiving(HoldCause::Exhausted, 25) },
    ];
    stage.ask(7, LeaderVerb::Store { sequence: 1, progress: ShareProgress { start: Offset(5), runs } }).unwrap();
    let stored = |stage: &Stage| format!("{:x}", stage.log.values().next_back().unwrap().as_ref().unwrap());
    assert_eq!(stored(&stage), "000101740601070101010a0202410199");
    stage.reload();
    assert_eq!(stage.groups.held("g").collect::<Vec<_>>(), [(PARTITION, 3)]);
    assert_eq!(stage.groups.holding(), [(Rc::from("g"), PARTITION)]);
    stage.store(7, 2, 8).unwrap();
    assert!(stored(&stage).starts_with("0000") && stage.groups.holding().is_empty());
}

#[test]
fn the_format_of_calls_does_not_change() {
    fn hex(value: impl serde::Serialize) -> String {
        format!("{:x}", Bytes::from(postcard::to_vec(&value).unwrap()))
    }
    let verbs = [DeadLetterVerb::Append { round: 7, batch: vec![9] }, DeadLetterVerb::Resume, DeadLetterVerb::ListHeld];
    assert_eq!(verbs.map(LeaderVerb::DeadLetters).map(hex), ["0300070109", "0301", "0302"]);
    let replies = [LeaderReply::Blocked(QueueFault::NoMemory.into()), LeaderReply::Held(vec![(PARTITION, 3)])];
    assert_eq!(replies.map(hex), ["020e00", "0301010003"]);
    // The releases of format levels 1 and 2 decode a reply as an option.
    let claimed = Claimed { state_epoch: 4, progress: None };
    assert_eq!([LeaderReply::Done, LeaderReply::Claimed(claimed.clone())].map(hex), [None, Some(claimed)].map(hex));
}
