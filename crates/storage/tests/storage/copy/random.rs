//! A follower takes random steps while readers, drains, retention and compaction run. Its disk
//! fills up or fails, it crashes at any time, and it restarts with another number of shards.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Index, Offset, Term};
use ailurus_rt as rt;
use ailurus_rt::sim::disk::DiskFaults;
use ailurus_rt::sim::{Outcome, Sim, SimConfig, seeds, with_disk};
use ailurus_storage::{
    Log, LogConfig, LogEntry, LogReadError, SegmentCopy, SegmentPiece, Storage, StorageError, StoredHardState,
};

use super::history::{History, below, config, log_of, open};

const ENTRIES: usize = 400;

/// With seed 37, a piece is read while an extension takes over the growing segment. With seed 158,
/// a reader opens a segment while it is replaced.
const SEEDS_OF_BUGS: [u64; 2] = [37, 158];

/// What the follower must find after a crash.
#[derive(Default)]
struct Promised {
    /// The place up to which entries are committed.
    committed: Cell<usize>,
    term: Cell<Term>,
    jump: Cell<Option<Jump>>,
}

/// An extension or a restart that has begun and not succeeded yet.
#[derive(Clone, Copy)]
struct Jump {
    /// The last index and the offset of expired tombstones of the old log.
    old: (Index, Offset),
    to: usize,
    restarts: bool,
}

struct Follower {
    history: Rc<History>,
    promised: Rc<Promised>,
    storage: Rc<Storage>,
    log: Rc<Log>,
}

impl Follower {
    /// Checks that the log is the one before the last jump or the one after it.
    fn check_jump(&self) {
        let Follower { history, promised, log, .. } = self;
        let Some(Jump { old, to, restarts }) = promised.jump.take() else { return };
        let (appended, expired) = (log.frontiers().appended, log.copy_source().tombstones_removed_below());
        if log.last_committed() < history.last(to) {
            assert_eq!(appended, old.0, "the old log has its whole tail");
            assert!(log.config().compact || expired == old.1);
            return;
        }
        assert_eq!((appended, log.copy_source().kept_controls()), (history.last(to), history.state(to).controls));
        match restarts {
            true => assert_eq!((log.log_start(), log.first_boundary()), (history.at[to], history.at[to])),
            false => assert!(log.config().compact || expired == history.at[to].offset),
        }
        promised.committed.set(to);
    }

    async fn recover(&self) {
        let Follower { history, promised, log, .. } = self;
        assert!(!log.failed(), "{:?}", self.storage.take_offline());
        self.check_jump();
        assert!(log.hard_state().term >= promised.term.get());
        if let Some((index, state)) = log.recovered_state().filter(|(index, _)| *index >= log.log_start().index) {
            assert_eq!(state, log.offset_after(index).to_string());
        }
        let known = log.last_committed();
        log.checkpointer().save_state().await;
        assert_eq!(log.last_committed(), known, "the segments prove no more than was known at once");
        let end = promised.committed.get();
        log.committed(history.last(end));
        history.check_epochs(log, end);
        let checked = history.check_records(log, end).await;
        assert!(matches!(checked, Ok(()) | Err(LogReadError::OutOfRange)), "{checked:?}");
    }

    async fn step(&self) -> Result<(), StorageError> {
        let Follower { history, promised, log, storage } = self;
        let from = promised.committed.get();
        let to = ENTRIES.min(from + 1 + below([2, 20][below(2)]));
        match below(24) {
            0..6 if from < to => {
                log.writer().truncate_suffix(history.at[from].index).await?;
                history.frames[from..to]
                    .iter()
                    .try_for_each(|frame| log.writer().append_replicated(frame).map(drop))?;
                storage.flush_all().await;
                promised.committed.set(from + below(to - from + 1));
                log.committed(history.last(promised.committed.get()));
            }
            6..12 if from < to => self.jump(to, false).await?,
            12 if from < to && below(2) == 0 => self.jump(to, true).await?,
            13 => _ = log.writer().move_log_start(log.start_at(self.some_offset()))?,
            14..20 => self.replace().await?,
            _ => rt::sleep(Duration::from_millis(rt::random_below(60))).await,
        }
        Ok(())
    }

    fn some_offset(&self) -> Offset {
        let (start, end) = (self.log.log_start().offset, self.history.at[self.promised.committed.get()].offset);
        Offset(start.0 + below((end.0 - start.0) as usize + 1) as i64)
    }

    /// Extends or restarts a log whose tail has entries of a leader that has lost its term.
    async fn jump(&self, to: usize, restarts: bool) -> Result<(), StorageError> {
        let Follower { history, promised, log, storage } = self;
        for _ in 0..below(3) * below(20) {
            log.writer().append(Term(1000), LogEntry::Control { payload: vec![2; 20].into() })?;
        }
        log.writer().save_hard_state(StoredHardState { term: Term(promised.term.get().0 + 1), vote: None });
        storage.flush_all().await;
        promised.term.set(log.hard_state().term);
        let (before, received) = (log.frontiers(), Rc::new(Cell::new(None)));
        let sink = received.clone();
        log.hooks().set_state_sink(Rc::new(move |state| sink.set(state)));
        promised.jump.set(Some(Jump {
            old: (before.appended, log.copy_source().tombstones_removed_below()),
            to,
            restarts,
        }));
        if restarts {
            let (other, start) = (log.clone(), log.start_at(self.some_offset()));
            let _retention = rt::spawn(rt::TaskClass::Fetch, async move { other.writer().move_log_start(start) });
            log.copy_receiver().restart_at(history.at[to], history.state(to)).await?;
        } else {
            let mut copy = log.copy_receiver().begin_extension().await?;
            assert_eq!(log.copy_source().kept_controls(), history.state(promised.committed.get()).controls);
            self.fill(&mut copy, to).await?;
            assert!(log.copy_receiver().extend(copy, history.state(to)).await?);
        }
        assert_eq!((log.frontiers().truncations, log.last_committed()), (before.truncations + 1, history.last(to)));
        assert_eq!(received.take(), history.state(to).producers);
        Ok(())
    }

    async fn replace(&self) -> Result<(), StorageError> {
        // Until a drain passes the log start, the first boundary is the end of the drained entries,
        // and the drain in `begin_replacement` may lower it.
        let is_settled = self.log.drained().index > self.log.log_start().index;
        let first = if is_settled { self.log.first_boundary().offset } else { Offset::ZERO };
        let Some(mut copy) = self.log.copy_receiver().begin_replacement(self.some_offset()).await? else {
            return Ok(());
        };
        assert!(copy.end().offset >= first, "positions before the first boundary may be estimates");
        let until = self.history.place(copy.until().expect("it is a replacement"));
        self.fill(&mut copy, until).await?;
        self.log.copy_receiver().replace_segment(copy).await.map(drop)
    }

    async fn fill(&self, copy: &mut SegmentCopy, to: usize) -> Result<(), StorageError> {
        while copy.end() != self.history.at[to] {
            let from = self.history.place(copy.end());
            let places = from..to.min(from + 1 + below(10));
            let piece = match self.log.config().compact {
                true => self.history.piece(places, self.log.copy_source().tombstones_removed_below()),
                // Without compaction only copies move this offset, so its exact value is known.
                false => {
                    SegmentPiece { tombstones_removed_below: Offset(i64::MAX), ..self.history.piece(places, Offset(0)) }
                }
            };
            copy.append(&piece).await?;
        }
        Ok(())
    }

    async fn run(&self, faults: bool) {
        let _reader = rt::spawn(rt::TaskClass::Fetch, read(self.history.clone(), self.log.clone(), faults));
        let _faults = faults.then(|| rt::spawn(rt::TaskClass::Fetch, disturb()));
        for _ in 0..15 {
            let stepped = self.step().await;
            assert!(faults || stepped.is_ok(), "{stepped:?}");
            if faults && self.log.failed() {
                return;
            }
            self.check_jump();
            self.history.check_epochs(&self.log, self.promised.committed.get());
            assert_eq!(self.log.repair().known_damage(), []);
        }
    }
}

async fn read(history: Rc<History>, log: Rc<Log>, faults: bool) {
    loop {
        let first = log.first_boundary();
        match history.check_pieces(&log).await {
            Ok(_) => {}
            Err(LogReadError::OutOfRange) => assert!(log.first_boundary() != first || log.log_start() != first),
            Err(error) => assert!(faults && !matches!(error, LogReadError::Damaged(_)), "{error}"),
        }
        let read = log.reader().read(log.log_start().offset, log.end_offset(), 4000, true).await;
        assert!(faults || matches!(read, Ok(_) | Err(LogReadError::OutOfRange)), "{read:?}");
        rt::sleep(Duration::from_millis(rt::random_below(30))).await;
    }
}

/// Makes the disk lack space or file handles, or fail, for short times.
async fn disturb() {
    loop {
        let (fault, ms) = (below(8), 1 + rt::random_below(8));
        with_disk(|disk| match fault {
            0 | 1 => disk.set_faults(DiskFaults { space: Some(disk.used()), ..sound() }),
            2 => disk.lack_handles(ms, 1),
            3 => disk.set_faults(DiskFaults { name_error_ppm: 50_000, ..sound() }),
            _ => disk.set_faults(sound()),
        });
        rt::sleep(Duration::from_millis(ms)).await;
    }
}

fn sound() -> DiskFaults {
    let (latency, latency_slow) = (Duration::from_micros(200), Duration::from_millis(5));
    DiskFaults { latency, latency_slow, slow_ppm: 20_000, sector_bytes: 512, ..DiskFaults::default() }
}

fn lives(config: &LogConfig) {
    for seed in seeds(8).chain(SEEDS_OF_BUGS) {
        println!("seed {seed}");
        let mut sim = Sim::new(seed, SimConfig { shards: 1, disk: sound(), ..SimConfig::default() });
        let history = sim.run(|| async { History::random(ENTRIES) }).finished();
        let promised = Rc::new(Promised::default());
        for life in 0..16 {
            let (steps, faults) = (30 + (seed * 7919 + life * 613) % 900, (seed + life) % 4 == 3);
            sim.disk().set_faults(sound());
            sim.disk().lack_handles(0, 0);
            // If only the process ends, the next one finds data that is not flushed.
            let is_killed = life % 3 == 2;
            sim.crash_after(if is_killed || life == 15 { 1 << 40 } else { steps });
            let (history, promised, config) = (history.clone(), promised.clone(), config.clone());
            let outcome = sim.run(move || async move {
                let (_dir, storage) = open(1 + (life / 5 % 2) as u16).await;
                let log = log_of(&storage, 1, config).await;
                let follower = Follower { history, promised, storage, log };
                follower.recover().await;
                let lifetime = if is_killed { Duration::from_micros(steps * 100) } else { Duration::from_secs(60) };
                assert!(rt::timeout(lifetime, follower.run(faults)).await.is_ok() || is_killed, "a step hangs");
            });
            assert!(faults || !matches!(outcome, Outcome::Fatal(_)));
        }
        assert!(promised.committed.get() > 0, "the follower has made progress");
    }
}

#[test]
fn a_plain_log_is_the_old_or_the_new_one() {
    lives(&config(false));
}

#[test]
fn a_log_with_retention_is_the_old_or_the_new_one() {
    lives(&LogConfig { delete: true, retention_bytes: Some(3000), ..config(false) });
}

#[test]
fn deleted_keys_never_return_in_a_compacted_log() {
    lives(&config(true));
}
