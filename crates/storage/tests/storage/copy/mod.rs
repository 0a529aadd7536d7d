//! Tests of copying segments between replicas, on the simulated machine.

#![allow(missing_docs, reason = "a test")]

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, ReplicaId, Term, TopicId};
use ailurus_rt as rt;
use ailurus_rt::sim::disk::DiskFaults;
use ailurus_rt::sim::{Outcome, Sim, SimConfig, seeds, with_disk};
use ailurus_storage::segment::{FrameBody, SegmentFrame};
use ailurus_storage::{
    Log, LogConfig, LogEntry, LogPosition, LogReadError, SegmentCopy, SegmentError, SegmentPiece, Storage, StorageError,
};

mod history;
mod random;

use history::{History, below, config, log_of, open};

fn sim(seed: u64) -> Sim {
    let disk = DiskFaults { latency: Duration::from_micros(100), sector_bytes: 512, ..DiskFaults::default() };
    Sim::new(seed, SimConfig { shards: 1, disk, ..SimConfig::default() })
}

/// Runs `test` with an empty log and a history of 120 entries.
fn with_log(few: u64, compact: bool, test: impl AsyncFn(Rc<Storage>, Rc<Log>, Rc<History>) + Copy + 'static) {
    for seed in seeds(few) {
        println!("seed {seed}");
        let run = move || async move {
            let (_dir, storage) = open(1).await;
            let log = log_of(&storage, 1, config(compact)).await;
            test(storage, log, History::random(120)).await;
        };
        sim(seed).run(run).finished();
    }
}

/// Waits until the background tasks have nothing left to do.
async fn rest() {
    rt::sleep(Duration::from_millis(300)).await;
}

/// Returns the files of replica 1 that have this extension.
fn files(extension: &str) -> Vec<PathBuf> {
    let dir = PathBuf::from(format!("/data/topics/{}/0-1", TopicId(7)));
    let names = with_disk(|disk| disk.read_dir(&dir)).unwrap_or_default();
    names
        .into_iter()
        .map(|file| dir.join(file.name))
        .filter(|path| path.extension() == Some(extension.as_ref()))
        .collect()
}

async fn filled(mut copy: SegmentCopy, history: &History, to: usize) -> SegmentCopy {
    let to = copy.until().map_or(to, |until| history.place(until));
    copy.append(&history.piece(history.place(copy.end())..to, Offset(0))).await.expect("it fits");
    copy
}

async fn extension(log: &Rc<Log>, history: &History, to: usize) -> SegmentCopy {
    filled(log.copy_receiver().begin_extension().await.expect("it begins"), history, to).await
}

async fn replacement(log: &Rc<Log>, history: &History, at: Offset) -> SegmentCopy {
    filled(log.copy_receiver().begin_replacement(at).await.expect("it begins").expect("there is a segment"), history, 0)
        .await
}

#[test]
fn a_follower_copies_a_compacted_log() {
    with_log(4, true, async |storage, leader, history| {
        for from in [0, 40, 80] {
            history.commit(&storage, &leader, from..from + 40).await;
            rest().await;
        }
        history.check_records(&leader, 120).await.expect("it reads");
        let follower = log_of(&storage, 2, LogConfig { delete_retention_ms: 1 << 40, ..config(true) }).await;
        history.commit(&storage, &follower, 0..1).await;
        while follower.last_committed() < history.last(120) {
            let (mut copy, mut ends) = (follower.copy_receiver().begin_extension().await.expect("it begins"), false);
            while !ends {
                let piece = leader.copy_source().read_piece(copy.end(), None, below(600)).await.expect("it reads");
                copy.append(&piece).await.expect("it fits");
                ends = piece.ends_segment;
            }
            let state = leader.copy_source().state_at(copy.end());
            assert!(state.controls.iter().all(|(index, _)| *index < copy.end().index));
            assert!(follower.copy_receiver().extend(copy, state).await.expect("it is added"));
        }
        assert!(follower.copy_source().tombstones_removed_below() >= leader.copy_source().tombstones_removed_below());
        assert_eq!(follower.copy_source().kept_controls(), history.state(120).controls);
        history.check_epochs(&follower, 120);
        history.check_records(&follower, 120).await.expect("it reads");
        assert_eq!(history.check_pieces(&follower).await.expect("it reads"), 120);
    });
}

/// The source may have kept values that this log has deleted, or the reverse. So a copy counts as
/// dirty, and `compacted_below` must not be taken for the end of the compacted entries.
#[test]
fn a_copy_has_compacted_entries_after_compacted_below() {
    with_log(4, true, async |storage, source, history| {
        source.set_config(LogConfig { delete_retention_ms: 1 << 40, ..config(true) });
        history.commit(&storage, &source, 0..120).await;
        rest().await;
        let first = async |log: &Log| {
            log.copy_source().read_piece(LogPosition::START, None, usize::MAX >> 1).await.expect("it reads")
        };
        let (log, piece) = (log_of(&storage, 2, config(false)).await, first(&source).await);
        let mut copy = log.copy_receiver().begin_extension().await.expect("it begins");
        copy.append(&piece).await.expect("it fits");
        assert!(log.copy_receiver().extend(copy, source.copy_source().state_at(piece.end)).await.expect("it is added"));
        let copied = first(&log).await;
        assert_eq!(copied.frames, piece.frames);
        assert_ne!(copied.frames, history.frames[..history.place(copied.end)]);
        assert_eq!((piece.compacted_below >= piece.end.offset, copied.compacted_below), (true, Offset(0)));
    });
}

/// The old log has one committed control entry, which the copy must take over, and a long tail.
#[test]
fn a_crash_at_every_step_leaves_one_whole_log() {
    for seed in seeds(1) {
        for steps in 1.. {
            let mut sim = sim(seed * 1000 + steps);
            let prepare = || async {
                let ((_dir, storage), history) = (open(1).await, History::random(30));
                history.commit(&storage, &log_of(&storage, 1, config(false)).await, 0..12).await;
                history
            };
            let history = sim.run(prepare).finished();
            let same = history.clone();
            sim.crash_after(steps);
            let outcome = sim.run(move || async move {
                let (_dir, storage) = open(1).await;
                let log = log_of(&storage, 1, config(false)).await;
                log.committed(same.last(1));
                assert!(
                    log.copy_receiver()
                        .extend(extension(&log, &same, 10).await, same.state(10))
                        .await
                        .expect("it is added")
                );
                assert!(
                    log.copy_receiver()
                        .replace_segment(replacement(&log, &same, Offset(0)).await)
                        .await
                        .expect("it is replaced")
                );
                log.copy_receiver().restart_at(same.at[30], same.state(30)).await.expect("it restarts");
            });
            sim.disk().crash();
            sim.crash_after(1 << 40);
            let check = move || async move {
                let (_dir, storage) = open(1 + (steps % 2) as u16).await;
                let log = log_of(&storage, 1, config(false)).await;
                let end = [12, 10, 30].into_iter().find(|end| history.last(*end) == log.frontiers().appended);
                let end = end.expect("the log is one of the three");
                assert!(end == 12 || log.recovered_state().map(|(_, state)| state) == history.state(end).producers);
                history.check_epochs(&log, end);
                history.check_records(&log, end).await.expect("it reads");
                history.check_pieces(&log).await.expect("it reads");
                assert!(files("tmp").is_empty() && files("copied").is_empty());
                assert!(end != 30 || files("log").is_empty());
                end
            };
            let end = sim.run(check).finished();
            if matches!(outcome, Outcome::Finished(())) {
                assert_eq!(end, 30);
                break;
            }
        }
    }
}

#[test]
fn damaged_segments_are_replaced() {
    for seed in seeds(24) {
        println!("seed {seed}");
        let mut sim = sim(seed);
        let prepare = move || async move {
            let ((_dir, storage), history) = (open(1).await, History::random(60));
            let log = log_of(&storage, 1, config(false)).await;
            history.commit(&storage, &log, 0..60).await;
            drop(log.copy_receiver().begin_extension().await.expect("all entries move to segments"));
            rest().await;
            storage.shutdown().await;
            let (segments, first) = (files("log"), below(files("log").len()));
            for path in segments.iter().skip(first).take(1 + below(2)) {
                let at = [20, 128 + rt::random_below(1500)][below(2)];
                with_disk(|disk| disk.flip_bit(path, at, 1)).expect("it exists");
                if seed % 2 == 0 && Some(path) != segments.last() {
                    rt::fs::remove_file(&path.with_extension("index")).await.expect("it exists");
                }
            }
            history
        };
        let history = sim.run(prepare).finished();
        let repair = move || async move {
            let (_dir, storage) = open(1).await;
            let (log, other) = (log_of(&storage, 1, config(false)).await, log_of(&storage, 2, config(false)).await);
            let mut copy = other.copy_receiver().begin_extension().await.expect("it begins");
            while copy.end() != history.at[60] {
                match log.copy_source().read_piece(copy.end(), None, 500).await {
                    Err(LogReadError::Damaged(damage)) => {
                        assert_eq!(log.repair().known_damage(), [(*damage).clone()]);
                        assert!(
                            log.copy_receiver()
                                .replace_segment(replacement(&log, &history, damage.from).await)
                                .await
                                .expect("done")
                        );
                        assert_eq!(log.repair().known_damage(), []);
                    }
                    piece => copy.append(&piece.expect("it reads")).await.expect("it fits"),
                }
            }
            assert!(other.copy_receiver().extend(copy, history.state(60)).await.expect("it is added"));
            history.check_records(&log, 60).await.expect("it reads");
            history.check_records(&other, 60).await.expect("it reads");
        };
        sim.run(repair).finished();
    }
}

#[test]
fn lost_control_entries_leave_the_positions_right() {
    with_log(2, false, async |_, log, history| {
        for to in (1..=40).chain([80, 120]) {
            let mut copy = log.copy_receiver().begin_extension().await.expect("it begins");
            let mut piece = history.piece(history.place(copy.end())..to, Offset(0));
            piece.frames.retain(|frame| matches!(frame.body, FrameBody::Batch(_)));
            copy.append(&piece).await.expect("it fits");
            assert!(log.copy_receiver().extend(copy, history.state(to)).await.expect("it is added"));
            assert_eq!(log.start_at(log.end_offset()), history.at[to]);
        }
        for header in history.frames.iter().map(SegmentFrame::header).filter(|header| header.batch.is_some()) {
            assert_eq!((log.index_of(header.offset), log.term_of(header.offset)), (header.index, header.term));
        }
        history.check_records(&log, 120).await.expect("it reads");
    });
}

#[test]
fn later_segments_are_compacted_again_after_a_replacement() {
    with_log(4, true, async |storage, log, history| {
        log.set_config(LogConfig { delete_retention_ms: 1 << 40, ..config(true) });
        history.commit(&storage, &log, 0..120).await;
        rest().await;
        let clean =
            async || log.copy_source().read_piece(LogPosition::START, None, 0).await.expect("it reads").compacted_below;
        let before = clean().await;
        // Without merges, each pass leaves the later segments as they are.
        log.set_config(LogConfig { segment_bytes: 1, compact: false, ..log.config() });
        assert!(
            log.copy_receiver()
                .replace_segment(replacement(&log, &history, Offset(0)).await)
                .await
                .expect("it is replaced")
        );
        assert_eq!(clean().await, Offset(0));
        log.set_config(LogConfig { compact: true, ..log.config() });
        rest().await;
        assert!(clean().await >= before && before > Offset(0));
        history.check_pieces(&log).await.expect("it reads");
        assert!(files("dirty").is_empty());
    });
}

#[test]
fn the_first_boundary_can_be_read_wherever_the_log_starts() {
    with_log(2, false, async |storage, log, history| {
        for end in 1..=60 {
            history.commit(&storage, &log, end - 1..end).await;
            let start = Offset(history.at[end].offset.0 - below(end) as i64).max(log.log_start().offset);
            log.writer().set_log_start(log.start_at(start)).await.expect("it moves");
            history.check_epochs(&log, end);
            rt::sleep(Duration::from_millis([25, 100][below(2)])).await;
            history.check_epochs(&log, end);
            history.check_pieces(&log).await.expect("it reads");
        }
        rest().await;
        assert_eq!(log.copy_source().kept_controls(), history.state(60).controls);
        assert!(matches!(
            log.copy_source().read_piece(LogPosition::START, None, 0).await,
            Err(LogReadError::OutOfRange)
        ));
    });
}

#[test]
fn invalid_pieces_are_refused() {
    with_log(1, false, async |_, log, history| {
        let mut copy = extension(&log, &history, 5).await;
        let spoilers: [fn(&mut SegmentPiece); 8] = [
            |piece| piece.frames.swap(1, 2),
            |piece| piece.frames[0].index.0 -= 1,
            |piece| piece.frames[3].index.0 = i64::MAX,
            |piece| piece.frames[3].term = Term(0),
            |piece| piece.frames[3].body = FrameBody::Batch("no batch".into()),
            |piece| piece.end.offset.0 = i64::MIN,
            |piece| piece.end.index.0 = i64::MAX,
            |piece| piece.end.term.0 += 1,
        ];
        for spoil in spoilers {
            let mut piece = history.piece(5..20, Offset(0));
            spoil(&mut piece);
            assert!(matches!(copy.append(&piece).await, Err(StorageError::Segment(SegmentError::InvalidCopy { .. }))));
        }
        assert!(
            log.copy_receiver().extend(filled(copy, &history, 20).await, history.state(20)).await.expect("it is added")
        );
        let mut copy =
            log.copy_receiver().begin_replacement(Offset(0)).await.expect("it begins").expect("there is a segment");
        copy.append(&history.piece(0..21, Offset(0))).await.expect_err("it is too long");
        log.copy_receiver().replace_segment(copy).await.expect_err("it is not complete");
        log.copy_receiver().restart_at(history.at[20], history.state(20)).await.expect_err("it is committed");
        assert_eq!(history.check_pieces(&log).await.expect("it reads"), 20);
    });
}

#[test]
fn outdated_copies_change_nothing_and_are_removed() {
    with_log(1, false, async |storage, log, history| {
        let (short, long) = (extension(&log, &history, 5).await, extension(&log, &history, 50).await);
        assert_eq!(files("tmp").len(), 2);
        history.commit(&storage, &log, 0..5).await;
        assert!(!log.copy_receiver().extend(short, history.state(5)).await.expect("it is committed already"));
        let copy = replacement(&log, &history, Offset(0)).await;
        assert!(!log.copy_receiver().extend(long, history.state(50)).await.expect("entries were drained"));
        log.copy_receiver().restart_at(history.at[9], history.state(9)).await.expect("it restarts");
        assert!(!log.copy_receiver().replace_segment(copy).await.expect("the segment is gone"));
        assert!(log.copy_receiver().begin_replacement(Offset(0)).await.expect("there is no segment").is_none());
        rest().await;
        assert!(files("tmp").is_empty());
    });
}

#[test]
fn a_full_disk_refuses_a_copy_and_leaves_the_log_online() {
    with_log(1, false, async |_, log, history| {
        let copy = extension(&log, &history, 120).await;
        with_disk(|disk| disk.set_faults(DiskFaults { space: Some(disk.used()), ..DiskFaults::default() }));
        assert!(log.copy_receiver().extend(copy, history.state(120)).await.expect_err("there is no space").is_full());
        with_disk(|disk| disk.set_faults(DiskFaults::default()));
        assert!(
            log.copy_receiver()
                .extend(extension(&log, &history, 120).await, history.state(120))
                .await
                .expect("it is added")
        );
    });
}

#[test]
fn a_log_can_be_removed_or_shut_down_during_a_copy() {
    with_log(60, false, async |storage, log, history| {
        history.commit(&storage, &log, 0..10).await;
        let copying = rt::spawn(rt::TaskClass::Raft, async move {
            let mut copy = log.copy_receiver().begin_extension().await?;
            copy.append(&history.piece(10..20, Offset(0))).await?;
            log.copy_receiver().extend(copy, history.state(20)).await?;
            if let Some(mut copy) = log.copy_receiver().begin_replacement(history.at[10].offset).await? {
                copy.append(&history.piece(10..20, Offset(0))).await?;
                log.copy_receiver().replace_segment(copy).await?;
            }
            log.copy_receiver().restart_at(history.at[30], history.state(30)).await
        });
        rt::sleep(Duration::from_micros(rt::random_below(6000))).await;
        let removes = below(2) == 0;
        match removes {
            true => storage.remove_log(ReplicaId(1)).await.expect("it is removed"),
            false => storage.shutdown().await,
        }
        let ended = rt::timeout(Duration::from_secs(5), copying).await.expect("the copy ends");
        assert!(matches!(
            ended,
            Ok(()) | Err(StorageError::Offline | StorageError::Segment(SegmentError::Offline { .. }))
        ));
        assert!(!removes || ["log", "tmp", "copied"].into_iter().all(|extension| files(extension).is_empty()));
    });
}

#[test]
fn a_checkpoint_may_wait_for_a_copy_whose_log_is_removed() {
    with_log(60, false, async |storage, log, history| {
        history.commit(&storage, &log, 0..10).await;
        let (copy, extended) = (extension(&log, &history, 20).await, log.clone());
        let extending =
            rt::spawn(
                rt::TaskClass::Raft,
                async move { extended.copy_receiver().extend(copy, history.state(20)).await },
            );
        rt::sleep(Duration::from_micros(rt::random_below(1500))).await;
        let keeping = rt::spawn(rt::TaskClass::Raft, async move { log.checkpointer().save_state().await });
        rt::sleep(Duration::from_micros(1)).await;
        storage.remove_log(ReplicaId(1)).await.expect("it is removed");
        keeping.await;
        drop(extending.await);
        assert!(files("log").is_empty());
    });
}

#[test]
fn a_replacement_can_be_cancelled_at_any_time() {
    with_log(1, false, async |storage, log, history| {
        history.commit(&storage, &log, 0..20).await;
        for micros in (0..3000).step_by(70) {
            let replace =
                async { log.copy_receiver().replace_segment(replacement(&log, &history, Offset(0)).await).await };
            let replaced = rt::timeout(Duration::from_micros(micros), replace).await;
            assert!(!matches!(replaced, Ok(Err(_))), "{replaced:?}");
            history.check_records(&log, 20).await.expect("it reads");
        }
        rest().await;
        assert!(files("tmp").is_empty() && files("copied").is_empty());
    });
}

#[test]
fn an_empty_log_knows_its_last_epoch_after_a_truncation() {
    with_log(1, false, async |storage, log, history| {
        assert_eq!(log.epoch_end(Term(0)), None);
        let follows_batch = |place: &usize| matches!(history.frames[*place - 1].body, FrameBody::Batch(_));
        let end = (10..120).find(follows_batch).expect("most entries are batches");
        let LogPosition { index, offset, term } = history.at[end];
        history.commit(&storage, &log, 0..end).await;
        rest().await;
        let next_term = Term(term.0 + 1);
        let deposed = LogEntry::Control { payload: vec![1].into() };
        log.writer().append(next_term, deposed).expect("it is taken");
        log.writer().set_log_start(history.at[end]).await.expect("the records are committed");
        log.writer().truncate_suffix(index).await.expect("the entry is not committed");
        for known in [Term(term.0 - 1), term] {
            assert_eq!(log.epoch_end(known), Some((known, offset)));
        }
        assert_eq!(log.epoch_end(next_term), None);
    });
}
