//! Compares the window with a model that keeps one plain value for each offset.

use ailurus_model::Offset;
use ailurus_stm::Tick;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use crate::share::delivery::{AcknowledgeType, Acknowledgement, AcquireMode, Acquired, FetchDemand, LockHolder};
use crate::share::progress::{DeliveryMark, HoldCause, ShareProgress};
use crate::share::window::{ShareWindow, WindowConfig};

const RULES: WindowConfig = WindowConfig {
    lock_ms: 100,
    deliveries_max: 4,
    in_flight_max: 12,
    delay_ms: 0,
    delay_ms_max: 70,
    has_queue: false,
    may_have_queue: false,
};
const BATCH: usize = 5;
const LOG_END: usize = 20 * BATCH;

/// Every fourth batch has nothing to deliver.
fn is_void(offset: usize) -> bool {
    offset / BATCH % 4 == 2
}

#[derive(Clone, Debug)]
enum Step {
    Fetch(LockHolder, AcquireMode, i64),
    /// Acknowledges offsets that begin this far after the start offset.
    Acknowledge(LockHolder, usize, Vec<AcknowledgeType>),
    Close(LockHolder),
    Wait(u64),
    MoveLogStart(usize),
    Reload,
    /// Commits the dead letters of so many records.
    Archive(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let holder = || (0..2u64).prop_map(LockHolder);
    let mode = prop::sample::select(&[AcquireMode::BatchOptimized, AcquireMode::RecordLimit][..]);
    let ack_types = &[
        AcknowledgeType::Gap,
        AcknowledgeType::Accept,
        AcknowledgeType::Release,
        AcknowledgeType::Reject,
        AcknowledgeType::Renew,
    ][..];
    let ack_types = prop::collection::vec(prop::sample::select(ack_types), 1..4);
    prop_oneof![
        6 => (holder(), mode, 1..9i64).prop_map(|(holder, mode, records)| Step::Fetch(holder, mode, records)),
        12 => (holder(), 0..12usize, ack_types).prop_map(|(holder, at, ack_types)| Step::Acknowledge(holder, at, ack_types)),
        1 => holder().prop_map(Step::Close),
        3 => (0..80u64).prop_map(Step::Wait),
        1 => (0..3usize).prop_map(Step::MoveLogStart),
        3 => (1..6usize).prop_map(Step::Archive),
        1 => Just(Step::Reload),
    ]
}

#[derive(Clone, Copy, Default)]
struct Record {
    failures: u8,
    lock: Option<(LockHolder, Tick)>,
    delayed_until: u64,
    held: Option<HoldCause>,
    is_complete: bool,
}

impl Record {
    fn fail(&mut self, now: Tick, rules: WindowConfig) {
        if self.failures + 1 == rules.deliveries_max {
            return self.give_up(rules, HoldCause::Exhausted);
        }
        self.failures += 1;
        self.unlock(now, rules);
    }

    fn unlock(&mut self, now: Tick, rules: WindowConfig) {
        let factor = [0, 1, 2, 4][usize::from(self.failures)];
        (self.lock, self.delayed_until) = (None, now.0 + rules.delay_ms_max.min(factor * rules.delay_ms));
    }

    fn give_up(&mut self, rules: WindowConfig, cause: HoldCause) {
        (self.lock, self.held, self.is_complete) = (None, rules.has_queue.then_some(cause), !rules.has_queue);
    }

    fn complete(&mut self) {
        (self.lock, self.held, self.is_complete) = (None, None, true);
    }

    fn is_held_by(&self, wanted: LockHolder) -> bool {
        self.lock.is_some_and(|(holder, _)| holder == wanted)
    }
}

struct Pair {
    window: ShareWindow,
    rules: WindowConfig,
    records: Vec<Record>,
    now: Tick,
}

impl Pair {
    fn start(&self) -> usize {
        self.records.iter().position(|record| !record.is_complete).expect("the model is longer than the log")
    }

    fn fetch(&mut self, mut demand: FetchDemand) -> Vec<Acquired> {
        let mut acquired = Vec::new();
        let first = self.window.next_available(Offset::ZERO, RULES).map_or(LOG_END, |range| range.start.0 as usize);
        for base in (first / BATCH * BATCH..LOG_END).step_by(BATCH) {
            let batch = Offset(base as i64)..Offset((base + BATCH) as i64);
            let goes_on = match is_void(base) {
                true => self.window.skip(RULES, batch),
                false => self.window.acquire(self.now, RULES, batch, &mut demand, &mut acquired),
            };
            if !goes_on {
                break;
            }
            self.records[base..base + BATCH].iter_mut().filter(|_| is_void(base)).for_each(Record::complete);
        }
        acquired
    }

    /// The model does not choose the records. It checks that the choice is allowed.
    fn check_fetch(&mut self, holder: LockHolder, mode: AcquireMode, records: i64) {
        let now = self.now;
        let is_free = |record: &Record| {
            record.lock.is_none() && record.held.is_none() && record.delayed_until <= now.0 && !record.is_complete
        };
        let in_flight = self.start()..LOG_END.min(self.start() + RULES.in_flight_max as usize);
        let must_deliver = in_flight.into_iter().any(|offset| !is_void(offset) && is_free(&self.records[offset]));
        let acquired = self.fetch(FetchDemand { holder, mode, records, range_length: 7 });
        let overshoot = if mode == AcquireMode::RecordLimit { 0 } else { BATCH as i64 - 1 };
        let (count, start) =
            (acquired.iter().map(|it| it.offsets.end.since(it.offsets.start)).sum::<i64>(), self.start());
        assert!((i64::from(must_deliver)..=records + overshoot).contains(&count));
        assert!(acquired.is_sorted_by(|one, next| one.offsets.end <= next.offsets.start));
        for Acquired { offsets, deliveries } in acquired {
            assert!(offsets.end.0 as usize <= start + RULES.in_flight_max as usize + BATCH);
            for record in &mut self.records[offsets.start.0 as usize..offsets.end.0 as usize] {
                assert!(is_free(record) && deliveries == record.failures + 1);
                assert!(deliveries < RULES.deliveries_max || count == 1, "the last attempt is made alone");
                record.lock = Some((holder, self.now.plus_ms(RULES.lock_ms)));
            }
        }
    }

    fn check_acknowledge(&mut self, holder: LockHolder, first: usize, ack_types: Vec<AcknowledgeType>) {
        let records = &mut self.records[first..first + ack_types.len()];
        let allows = |(record, ack_type): (&Record, &AcknowledgeType)| {
            record.is_held_by(holder) || (record.is_complete && *ack_type == AcknowledgeType::Gap)
        };
        let is_allowed = records.iter().zip(&ack_types).all(allows);
        for (record, ack_type) in records.iter_mut().zip(&ack_types).filter(|_| is_allowed) {
            match ack_type {
                AcknowledgeType::Gap | AcknowledgeType::Accept => record.complete(),
                AcknowledgeType::Reject => record.give_up(self.rules, HoldCause::Rejected),
                AcknowledgeType::Release => record.fail(self.now, self.rules),
                AcknowledgeType::Renew => record.lock = Some((holder, self.now.plus_ms(RULES.lock_ms))),
            }
        }
        let sent = Acknowledgement::new(first as i64, (first + ack_types.len() - 1) as i64, ack_types).unwrap();
        assert_eq!(self.window.acknowledge(self.now, self.rules, holder, &[sent]).is_ok(), is_allowed);
    }

    fn take(&mut self, step: Step) {
        let rules = self.rules;
        match step {
            Step::Fetch(holder, mode, records) => self.check_fetch(holder, mode, records),
            Step::Acknowledge(holder, at, ack_types) => self.check_acknowledge(holder, self.start() + at, ack_types),
            Step::Close(holder) => {
                self.window.release(self.now, rules, holder);
                self.records
                    .iter_mut()
                    .filter(|record| record.is_held_by(holder))
                    .for_each(|it| it.fail(self.now, rules));
            }
            Step::Wait(ms) => {
                self.now = self.now.plus_ms(ms);
                self.window.expire(self.now, rules);
                let has_expired = |record: &&mut Record| record.lock.is_some_and(|(_, until)| until <= self.now);
                self.records.iter_mut().filter(has_expired).for_each(|it| it.fail(self.now, rules));
            }
            Step::MoveLogStart(by) => {
                let log_start = LOG_END.min(self.start() + by);
                self.window.follow_log_start(rules, Offset(log_start as i64));
                let stays = |record: &Record| record.held.is_some() || (rules.has_queue && record.lock.is_some());
                self.records[..log_start].iter_mut().filter(|record| !stays(record)).for_each(Record::complete);
            }
            Step::Reload => {
                self.window = ShareWindow::new(self.now, rules, &self.window.progress(), Offset(LOG_END as i64));
                self.records.iter_mut().for_each(|record| record.unlock(self.now, rules));
            }
            Step::Archive(count) => {
                let held: Vec<_> = self.window.held().take(count).collect();
                self.window.archive(&held);
                self.records.iter_mut().filter(|record| record.held.is_some()).take(count).for_each(Record::complete);
            }
        }
    }

    fn compare(&self) {
        let (progress, mut marks) = (self.window.progress(), vec![DeliveryMark::COMPLETE; self.start()]);
        assert!(progress.is_valid() && progress.start.0 as usize == self.start());
        marks.extend(progress.runs.iter().flat_map(|run| vec![run.mark; run.length as usize]));
        marks.resize(self.records.len(), DeliveryMark(0));
        let mark = |record: &Record| match record.held {
            Some(cause) => DeliveryMark::archiving(cause, record.failures + 1),
            None if record.is_complete => DeliveryMark::COMPLETE,
            None => DeliveryMark(record.failures),
        };
        assert_eq!(self.window.has_held(), self.records.iter().any(|record| record.held.is_some()));
        assert_eq!(marks, self.records.iter().map(mark).collect::<Vec<_>>());
    }
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(932), failure_persistence: None, ..Config::with_cases(200) })]

    #[test]
    fn the_window_agrees_with_the_model(
        steps in prop::collection::vec(step(), 200),
        (has_queue, delays) in any::<(bool, bool)>(),
    ) {
        let rules = WindowConfig { has_queue, delay_ms: if delays { 20 } else { 0 }, ..RULES };
        let window = ShareWindow::new(Tick(0), rules, &ShareProgress::at(Offset::ZERO), Offset::ZERO);
        let mut pair = Pair { window, rules, records: vec![Record::default(); 2 * LOG_END], now: Tick(0) };
        for step in steps {
            let (before, version, is_reload) = (pair.window.progress(), pair.window.version(), matches!(step, Step::Reload));
            pair.take(step);
            pair.compare();
            assert!(is_reload || (pair.window.version() > version) == (pair.window.progress() != before));
        }
    }
}
