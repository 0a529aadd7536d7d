//! A follower that was away receives what it has missed.

use ailurus_model::FormatLevel;
use ailurus_partition::AppendOutcome;
use ailurus_rt as rt;
use ailurus_rt::sim::seeds;
use ailurus_storage::{LogConfig, StorageConfig};

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::{Batch, Record, table};

/// Returns a cluster in which broker 2 is down. It has the keys 0 to 19, and has missed `batches`.
fn missing(seed: u64, setup: Setup, batches: impl IntoIterator<Item = Batch>) -> Cluster {
    let mut cluster = Cluster::new(seed, setup);
    cluster.produce(0, (0..20).map(Batch::plain));
    cluster.run_for(SECOND / 2);
    cluster.crash(2);
    cluster.produce(0, batches);
    cluster.run_for(3 * SECOND);
    cluster
}

/// Returns tombstones for the keys 0 to 9, and enough batches to close their segment.
fn deletions() -> impl Iterator<Item = Batch> {
    (0..10).map(|key| Batch::keyed(key, None)).chain((0..60).map(|value| Batch::keyed(20, Some(value))))
}

#[test]
fn from_the_tail() {
    let mut setup = Setup::new(Net::ByHand);
    (setup.storage.drain_idle, setup.storage.drain_bytes) = (60 * SECOND, 1 << 20);
    setup.storage.journal_bytes_max = 1 << 20;
    let mut cluster = missing(1, setup, (20..40).map(Batch::plain));
    cluster.start(2);
    assert_eq!((cluster.agreed(0).records.len(), cluster.shard(2, 0).host.copied_bytes()), (40, 0));
}

#[test]
fn a_large_producer_state_does_not_reserve_a_whole_connection() {
    let mut cluster = missing(1, Setup::new(Net::ByHand), (1..100).map(|producer| Batch::of(producer, 0)));
    cluster.start(2);
    assert_eq!(cluster.agreed(0).end, 119);
    // A piece has 1 KiB here, and all calls of a connection share 8 MiB.
    let reserved = cluster.wire.borrow().reserved_bytes_max;
    assert!((2 << 10..8 << 20).contains(&reserved), "{reserved}");
}

#[test]
fn a_few_drained_entries_need_no_file() {
    let mut cluster = missing(1, Setup::new(Net::ByHand), [Batch::plain(20)]);
    cluster.start(2);
    assert_eq!(cluster.agreed(0).records.len(), 21);
    assert!(cluster.has_reached("the last piece of a catch-up goes through the journal"));
    assert!(!cluster.has_reached("a follower installs a copied segment"));
}

/// The leader has copied the batch after its compaction, and has not compacted its own log since.
#[test]
fn a_compacted_batch_that_the_leader_has_copied_does_not_go_through_the_journal() {
    let mut setup = Setup { nodes: 5, founders: 5, ..Setup::new(Net::ByHand) };
    setup.storage.drain_idle = 60 * SECOND;
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, [Batch::plain(0)]);
    cluster.run_for(3 * SECOND);
    [3, 4].into_iter().for_each(|node| cluster.crash(node));
    let records = [1, 2].map(|value| Record { key: 1, value: Some(value) }).into();
    cluster.produce(0, [Batch { records, ..Batch::plain(1) }]);
    let config = LogConfig { compact: true, max_compaction_lag_ms: 100, ..cluster.setup.log.clone() };
    cluster.on(0, 0, |partition| partition.replica().log().set_config(config)).unwrap();
    cluster.until(|cluster| cluster.content(0, 0).records.len() == 2);
    cluster.start(3);
    cluster.until(|cluster| cluster.content(3, 0).end == 3);
    cluster.transfer(0, 3);
    cluster.start(4);
    cluster.until(|cluster| cluster.content(4, 0).end == 3);
    assert!(cluster.content(4, 0).records.into_keys().eq([0, 2]));
    assert_eq!(cluster.replica(4, 0).log().drained().offset.0, 3, "the batch is in a segment, not in the tail");
}

#[test]
fn from_segments_with_batches_that_are_larger_than_a_piece() {
    for net in [Net::ByHand, Net::Rpc] {
        let batches = (0..60).map(|number| Batch { value_bytes: 8 << (number % 12), ..Batch::plain(number) });
        let mut cluster = missing(1, Setup::new(net), batches);
        cluster.start(2);
        assert_eq!(cluster.agreed(0).records.len(), 80);
        assert!(cluster.has_reached("a follower installs a copied segment"));
        assert!(cluster.shard(2, 0).storage.stats().drain.bytes < 20_000, "copies bypass the tail");
    }
}

#[test]
fn producers_arrive_with_the_segments() {
    let batches = (0..3).map(|sequence| Batch::of(1, sequence)).chain((0..60).map(|sequence| Batch::of(2, sequence)));
    let mut cluster = missing(1, Setup::new(Net::ByHand), batches);
    // Producers expire on each replica by its own clock.
    cluster.on(1, 0, |partition| partition.expire_producers(rt::unix_ms(), 0));
    cluster.start(2);
    cluster.produce(0, [Batch::of(2, 60)]);
    cluster.until_caught_up(0);
    cluster.restart(2);
    cluster.transfer(0, 2);
    for (batch, offset) in [(Batch::of(1, 0), 20), (Batch::of(2, 56), 79), (Batch::of(2, 60), 83)] {
        let outcome = cluster.try_append(2, 0, &batch);
        assert!(matches!(outcome, AppendOutcome::Duplicate(found) if found.receipt.base.0 == offset), "{outcome:?}");
    }
    cluster.produce(0, [Batch::of(1, 3)]);
    assert_eq!(cluster.agreed(0).end, 85);
}

#[test]
fn across_gaps_and_from_the_beginning_only_if_tombstones_were_removed() {
    for (retention_ms, is_refilled) in [(3_600_000, false), (100, true)] {
        let mut cluster = missing(1, Setup::new(Net::ByHand).compacted(retention_ms), deletions());
        // Tombstones expire in a later pass of compaction, which needs another closed segment.
        cluster.produce(0, (0..20).map(|value| Batch::keyed(20, Some(value))));
        cluster.run_for(SECOND);
        assert!(cluster.content(0, 0).records.len() < 45);
        cluster.start(2);
        cluster.transfer(0, 2);
        assert!(table(&cluster.content(2, 0).records).into_keys().eq(10..=20));
        assert_eq!(cluster.has_reached("a log is copied again because tombstones were removed"), is_refilled);
    }
}

#[test]
fn a_power_cut_and_a_new_leader_during_a_copy_bring_no_key_back() {
    for seed in seeds(6) {
        let mut cluster = missing(seed, Setup::new(Net::ByHand).compacted(100), deletions());
        cluster.start(2);
        while cluster.shard(2, 0).host.copied_bytes() == 0 {
            cluster.run_for(MS);
        }
        cluster.run_for(MS * (seed * 7 % 41) as u32);
        cluster.crash(0);
        cluster.restart(2);
        cluster.until_caught_up(0);
        assert!(table(&cluster.content(2, 0).records).into_keys().eq(10..=20));
    }
}

/// The follower has a value that it does not know to be committed. The refill leaves it alone.
#[test]
fn an_entry_that_is_committed_after_a_refill_brings_no_key_back() {
    let mut setup = Setup::new(Net::ByHand).compacted(100);
    setup.replica.copy_bytes_per_second = 2000;
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, (0..14).map(Batch::plain));
    cluster.run_for(SECOND);
    let records = [30, 31].map(|key| Record { key, value: Some(key) }).into();
    cluster.append(0, 0, &Batch { records, ..Batch::plain(0) });
    while cluster.replica(2, 0).next_offset().0 < 16 {
        cluster.run_for(MS / 20);
    }
    cluster.isolate(2);
    let filler = || (0..60).map(|value| Batch::keyed(20, Some(value)));
    let larger_than_a_piece = Batch { value_bytes: 1200, ..Batch::plain(33) };
    cluster.produce(0, [Batch::plain(32), larger_than_a_piece, Batch::keyed(30, None)].into_iter().chain(filler()));
    cluster.run_for(SECOND);
    // The second pass of compaction removes the tombstone.
    cluster.produce(0, filler());
    cluster.run_for(SECOND);
    assert_eq!(cluster.replica(2, 0).committed_end().0, 14);

    cluster.heal();
    cluster.until(|cluster| cluster.has_reached("a log is copied again because tombstones were removed"));
    // Without the old value of this key, the next piece ends with the follower's own entry.
    cluster.produce(0, [Batch::plain(32)].into_iter().chain(filler()));
    cluster.until_caught_up(0);
    assert!(table(&cluster.content(2, 0).records).into_keys().eq((0..14).chain([20, 31, 32, 33])));
}

#[test]
fn a_slow_refill_copies_each_segment_once_and_compaction_follows() {
    let mut setup = Setup::new(Net::ByHand).compacted(100);
    setup.replica.copy_bytes_per_second = 8000;
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, (0..80).map(Batch::plain));
    cluster.run_for(SECOND);
    cluster.crash(2);
    cluster.produce(0, deletions());
    cluster.run_for(3 * SECOND);
    cluster.start(2);
    cluster.until_caught_up(0);
    assert!(table(&cluster.content(2, 0).records).into_keys().eq(10..80));
    // With its batch and its frame, a record takes about 300 bytes.
    let (copied, records) = (cluster.shard(2, 0).host.copied_bytes(), cluster.content(0, 0).records.len() as u64);
    assert!(copied < 400 * records, "{copied} bytes for {records} records");
    cluster.produce(0, (0..60).map(|value| Batch::keyed(20, Some(value))));
    cluster.until(|cluster| cluster.content(2, 0).records.len() < 100);
}

#[test]
fn a_log_starts_in_the_middle() {
    for start in [57, 80] {
        let batches = [Batch::of(1, 0)].into_iter().chain((21..80).map(Batch::plain));
        let mut cluster = missing(1, Setup::new(Net::Rpc), batches);
        cluster.delete_records(0, start);
        cluster.run_for(SECOND);
        for _ in 0..2 {
            cluster.restart(2);
            assert!(cluster.agreed(0).records.into_keys().eq(start..80));
        }
        assert!(cluster.has_reached("a follower's log starts in the middle"));
        cluster.transfer(0, 2);
        cluster.produce(0, [Batch::of(1, 1)]);
    }
}

#[test]
fn copies_are_throttled_and_cause_no_election() {
    let mut setup = Setup::new(Net::ByHand);
    setup.replica.copy_bytes_per_second = 4000;
    let mut cluster = missing(1, setup, (20..100).map(Batch::plain));
    cluster.start(2);
    let (begun, term) = (cluster.world.now(), cluster.replica(0, 0).term());
    cluster.run_for(2 * SECOND);
    assert_eq!(cluster.on(0, 0, |partition| partition.replica().in_sync_count()), Some(2));
    cluster.until_caught_up(0);
    let rate = cluster.shard(2, 0).host.copied_bytes() as f64 / (cluster.world.now() - begun).as_secs_f64();
    assert!((3500.0..=4000.0).contains(&rate), "{rate} bytes per second");
    assert_eq!(cluster.replica(2, 0).term(), term);
}

#[test]
fn a_follower_reaches_the_tail_while_producers_continue() {
    let mut cluster = missing(1, Setup::new(Net::ByHand), (20..100).map(Batch::plain));
    cluster.start(2);
    let mut copied_after = |count| {
        for number in 0..count {
            cluster.produce(0, [Batch::plain(number)]);
            cluster.run_for(2 * MS);
        }
        cluster.shard(2, 0).host.copied_bytes()
    };
    assert_eq!(copied_after(200), copied_after(100));
    let lag = cluster.replica(0, 0).next_offset().0 - cluster.replica(2, 0).next_offset().0;
    assert!(lag < 5, "{lag}");
}

/// Returns batches of producer 1 that are large enough to stay in the journal's files.
fn kept(sequences: std::ops::Range<i32>) -> impl Iterator<Item = Batch> {
    sequences.map(|sequence| Batch { value_bytes: 300, ..Batch::of(1, sequence) })
}

/// Returns a cluster in which each of the `founders` has a backlog, with most of 100 batches.
fn with_backlogs(founders: usize) -> Cluster {
    let mut setup = Setup { founders, level: Some(FormatLevel::NEWEST), ..Setup::new(Net::ByHand) };
    setup.storage =
        StorageConfig { kept_bytes_max: 16 << 20, spill_bytes_max: 16 << 20, spill_files_max: 4096, ..setup.storage };
    // Extents are gathered at an age that is a multiple of this time.
    setup.storage.drain_idle = 10 * SECOND;
    // They are also gathered when their lists fill an eighth of the tails' tiny memory.
    setup.storage.extent_bytes = 16 << 10;
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, kept(0..100));
    cluster.run_for(SECOND);
    assert!(cluster.replicas(0).all(|(_, replica)| replica.log().has_backlog()));
    cluster
}

#[test]
fn a_follower_with_a_backlog_catches_up_without_gathering_it() {
    let mut cluster = with_backlogs(3);
    let segments_end = cluster.replica(2, 0).log().segments_end();
    cluster.crash(2);
    // The follower misses more than its tails can hold.
    cluster.produce(0, kept(100..400));
    cluster.run_for(SECOND);
    cluster.start(2);
    assert_eq!(cluster.agreed(0).records.len(), 400);
    assert_eq!(cluster.replica(2, 0).log().segments_end(), segments_end);
    assert!(cluster.shard(2, 0).host.copied_bytes() > 300 * 300);
    assert!(cluster.replica(2, 0).log().has_backlog() && !cluster.has_reached("a follower installs a copied segment"));

    cluster.restart(2);
    cluster.transfer(0, 2);
    let outcome = cluster.try_append(2, 0, &kept(399..400).next().unwrap());
    assert!(matches!(outcome, AppendOutcome::Duplicate(found) if found.receipt.base.0 == 399), "{outcome:?}");
}

#[test]
fn a_follower_with_a_backlog_follows_a_log_start_that_has_moved() {
    for start in [50, 150] {
        let mut cluster = with_backlogs(3);
        cluster.crash(2);
        cluster.produce(0, kept(100..200));
        cluster.delete_records(0, start);
        cluster.run_for(SECOND);
        for _ in 0..2 {
            cluster.restart(2);
            assert!(cluster.agreed(0).records.into_keys().eq(start..200));
        }
    }
}

#[test]
fn a_new_replica_copies_the_backlog_of_its_leader() {
    let mut cluster = with_backlogs(1);
    let segments_end = cluster.replica(0, 0).log().segments_end();
    cluster.add_replica(1, 0);
    cluster.until(|cluster| cluster.reconcile(0, &[0, 1]));
    assert_eq!(cluster.agreed(0).records.len(), 100);
    assert!(cluster.has_reached("a follower installs a copied segment"));
    assert_eq!(cluster.replica(0, 0).log().segments_end(), segments_end);
}
