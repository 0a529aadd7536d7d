//! Transactions are verified before they open, and consumers with `read_committed` see exactly the
//! committed records, whatever happens to the replicas.

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{
    AbortedTransaction, AppendOutcome, AppendRefusal, IsolationLevel, Partition, PartitionReadError, ProducerBudget,
    TransactionConfirmed, TransactionMarker, TransactionOutcome, VerificationGuard,
};
use ailurus_record::VerifiedBatch;
use ailurus_rt as rt;
use ailurus_rt::sim::{Dice, DiskFaults, seeds};
use ailurus_storage::{ABORTS_LISTED_MAX, WriteCaching};

use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::ledger::{Ledger, append_confirmed, marker, receipt, transactional};
use super::records::{Batch, Record, table};

const SEARCH: &str = "storage: a reader searches for the marker of a transaction";

/// Runs a test on the only replica of a new log.
fn alone(test: impl AsyncFnOnce(Rc<Partition>) + 'static) {
    Cluster::new(1, Setup { nodes: 1, founders: 1, ..Setup::new(Net::ByHand) }).run(0, 0, test);
}

fn batch(producer: i64, epoch: i16, sequence: i32) -> VerifiedBatch {
    transactional(producer, epoch, sequence, Record { key: 1, value: Some(1) })
}

#[track_caller]
fn refusal(outcome: AppendOutcome) -> AppendRefusal {
    match outcome {
        AppendOutcome::Refused(refusal) => refusal,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn guard(outcome: AppendOutcome) -> VerificationGuard {
    match refusal(outcome) {
        AppendRefusal::Unverified(guard) => guard,
        other => panic!("{other:?}"),
    }
}

fn append(partition: &Partition, batch: &VerifiedBatch) -> AppendOutcome {
    partition.append(batch, AppendAuthor::Client, rt::unix_ms())
}

fn append_with(partition: &Partition, batch: &VerifiedBatch, guard: VerificationGuard) -> AppendOutcome {
    partition.append_confirmed(
        batch,
        AppendAuthor::Client,
        rt::unix_ms(),
        TransactionConfirmed { guard, opened_at: Offset(10) },
    )
}

fn end(partition: &Partition, marker: TransactionMarker) -> AppendOutcome {
    partition.append_marker(&marker, rt::unix_ms())
}

#[test]
fn a_guard_ends_with_a_marker_of_its_producer_or_with_its_term() {
    alone(async |partition| {
        let first = guard(append(&partition, &batch(2, 0, 0)));
        receipt(end(&partition, marker(4, 0, TransactionOutcome::Abort)));
        assert!(partition.is_valid(2, first), "the marker is that of another producer");
        receipt(end(&partition, marker(2, 0, TransactionOutcome::Abort)));
        let second = guard(append_with(&partition, &batch(2, 0, 0), first));
        partition.expire_producers(rt::unix_ms(), 0);
        assert!(!partition.is_valid(2, first), "the marker counts although the producer is forgotten");
        receipt(append_with(&partition, &batch(2, 0, 0), second));
        assert!(!partition.is_valid(2, first) && partition.is_valid(2, second), "only one is for this transaction");
        assert_eq!(partition.transaction_guard(2, 0), None);
        receipt(append(&partition, &batch(2, 0, 1)));

        let third = partition.transaction_guard(6, 0).unwrap();
        partition.resign();
        partition.lead().await.unwrap();
        guard(append_with(&partition, &batch(6, 0, 0), third));
    });
}

#[test]
fn a_batch_never_joins_another_transaction() {
    alone(async |partition| {
        receipt(append_confirmed(&partition, &batch(1, 0, 0)));
        assert_eq!(refusal(append(&partition, &Batch::of(1, 1).build())), AppendRefusal::TransactionOpen);
        guard(append_confirmed(&partition, &batch(1, 1, 0)));
        receipt(end(&partition, marker(1, 1, TransactionOutcome::Commit)));
        assert_eq!(refusal(append(&partition, &batch(1, 0, 1))), AppendRefusal::ProducerFenced { current: 1 });
        assert_eq!(
            refusal(append(&partition, &batch(1, 1, 1))),
            AppendRefusal::MayOvertake,
            "the first batch is refused"
        );
        receipt(append_confirmed(&partition, &batch(1, 1, 0)));
        receipt(end(&partition, marker(1, 1, TransactionOutcome::Commit)));
        assert!(matches!(append(&partition, &batch(1, 1, 0)), AppendOutcome::Duplicate(_)));
        assert_eq!(
            refusal(append(&partition, &batch(1, 1, 2))),
            AppendRefusal::OutOfOrderSequence { expected: 1, got: 2 }
        );
        guard(append(&partition, &batch(1, 1, 1)));
    });
}

#[test]
fn the_batches_of_a_coordinator_have_epochs_but_no_sequence_numbers() {
    alone(async |partition| {
        let append = |epoch| partition.append(&batch(1, epoch, 0), AppendAuthor::Coordinator, rt::unix_ms());
        let confirmed = TransactionConfirmed { guard: guard(append(3)), opened_at: Offset(0) };
        receipt(partition.append_confirmed(&batch(1, 3, 0), AppendAuthor::Coordinator, rt::unix_ms(), confirmed));
        assert_eq!(receipt(append(3)).base, Offset(1));
        assert_eq!(refusal(append(2)), AppendRefusal::ProducerFenced { current: 3 });
    });
}

#[test]
fn old_markers_are_fenced_or_ignored() {
    alone(async |partition| {
        let commit = TransactionMarker {
            coordinator_epoch: 5,
            decided_at: Some(Offset(9)),
            ..marker(2, 3, TransactionOutcome::Commit)
        };
        (0..2).for_each(|_| _ = receipt(end(&partition, commit)));
        let first = receipt(append_confirmed(&partition, &batch(2, 3, 0))).base;
        let AppendOutcome::Duplicate(ignored) = end(&partition, commit) else { panic!("the marker is not ignored") };
        assert_eq!(ignored.receipt.last, first, "the coordinator waits for the last record of the log");
        let next = TransactionMarker { decided_at: Some(Offset(10)), ..commit };
        assert_eq!(
            refusal(end(&partition, TransactionMarker { producer_epoch: 2, ..next })),
            AppendRefusal::ProducerFenced { current: 3 }
        );
        let fenced = refusal(end(&partition, TransactionMarker { coordinator_epoch: 4, ..next }));
        assert_eq!(fenced, AppendRefusal::CoordinatorFenced { current: 5 });
        let view = partition.describe_producers()[0];
        assert_eq!((view.transaction_start, view.coordinator_epoch, view.last_sequence), (Some(first), 5, 0));

        let by_operator = TransactionMarker { coordinator_epoch: -1, ..marker(2, i16::MAX, TransactionOutcome::Abort) };
        let last = receipt(end(&partition, by_operator));
        assert!(partition.last_stable_offset() <= Some(first), "the marker is not committed yet");
        partition.until_committed(last).await;
        let read =
            partition.read(last.base, IsolationLevel::ReadCommitted, 1 << 20, true).await.unwrap().ready().unwrap();
        assert_eq!(read.aborted, [AbortedTransaction { producer_id: 2, first_offset: first }]);
        let view = partition.describe_producers()[0];
        assert_eq!((view.transaction_start, view.coordinator_epoch, view.last_sequence), (None, 5, -1));
    });
}

#[test]
fn a_cursor_returns_only_decided_batches_and_marks_the_aborted_ones() {
    alone(async |partition| {
        (1..=3).for_each(|producer| _ = receipt(append_confirmed(&partition, &batch(producer, 0, 0))));
        receipt(end(&partition, marker(1, 0, TransactionOutcome::Commit)));
        partition.until_committed(receipt(end(&partition, marker(2, 0, TransactionOutcome::Abort)))).await;
        assert_eq!(partition.committed_stable_end(), Offset(2), "the third transaction is open");
        let refused = partition.follow(Offset(0)..Offset(3)).advance(1 << 20).await;
        assert_eq!(refused.err(), Some(PartitionReadError::NotLeader));
        for max_bytes in [1, 1 << 20] {
            let (mut cursor, mut found) = (partition.follow(Offset(0)..Offset(2)), Vec::new());
            while !cursor.remaining().is_empty() {
                let batches = cursor.advance(max_bytes).await.unwrap().ready().unwrap();
                found.extend(batches.iter().map(|batch| (batch.header.base_offset, batch.is_aborted)));
            }
            assert_eq!(found, [(0, false), (1, true)]);
        }
    });
}

#[test]
fn open_transactions_are_limited_and_never_forgotten() {
    alone(async |partition| {
        partition.count_producers(&ProducerBudget::new(8 * 400));
        (0..5).for_each(|id| _ = receipt(append_confirmed(&partition, &batch(id, 0, 0))));
        assert_eq!(refusal(append(&partition, &batch(5, 0, 0))), AppendRefusal::TooManyTransactions);
        (100..120).for_each(|id| _ = receipt(append(&partition, &Batch::of(id, 0).build())));
        partition.expire_producers(rt::unix_ms(), 0);
        assert!(
            partition
                .describe_producers()
                .iter()
                .map(|view| (view.producer_id, view.last_sequence))
                .eq((0..5).map(|id| (id, 0)))
        );
        receipt(end(&partition, marker(0, 0, TransactionOutcome::Commit)));
        receipt(append_confirmed(&partition, &batch(5, 0, 0)));
    });
}

#[test]
fn a_marker_is_flushed_at_once_with_write_caching() {
    let mut setup = Setup::new(Net::Rpc);
    setup.log.write_caching = Some(WriteCaching { flush_after: 3600 * SECOND });
    setup.storage.drain_idle = 3600 * SECOND;
    let (mut cluster, mut ledger) = (Cluster::new(1, setup), Ledger::default());
    ledger.send(&mut cluster, 1, 1, true);
    ledger.end(&mut cluster, 1, TransactionOutcome::Commit);
    let begun = cluster.world.now();
    ledger.settle(&mut cluster);
    assert!(cluster.world.now() - begun < 20 * MS, "in simulated time");
    (0..3).for_each(|node| cluster.crash(node));
    (0..3).for_each(|node| cluster.start(node));
    let leader = cluster.until_caught_up(0);
    assert_eq!(ledger.check(&mut cluster, leader, 0, 1).unwrap().len(), 1);
}

#[test]
fn a_transaction_can_end_when_all_disks_are_full() {
    let mut setup = Setup::new(Net::ByHand);
    setup.storage.min_free_bytes = 8 << 20;
    let (mut cluster, mut ledger) = (Cluster::new(1, setup), Ledger::default());
    ledger.send(&mut cluster, 1, 1, true);
    cluster.until_caught_up(0);
    for machine in [0, 1, 2].map(|node| cluster.machine(node)) {
        cluster.world.disk(machine).set_faults(DiskFaults { space: Some(4 << 20), ..DiskFaults::default() });
    }
    cluster.run_for(SECOND);
    assert_eq!(refusal(cluster.try_append(0, 0, &Batch::plain(1))), AppendRefusal::DiskFull);
    ledger.end_all(&mut cluster, TransactionOutcome::Commit);
    assert_eq!(ledger.check(&mut cluster, 0, 0, 1).unwrap().len(), 1);
}

#[test]
fn a_relocated_partition_remembers_when_its_transactions_were_verified() {
    let mut cluster = Cluster::new(1, Setup { nodes: 1, founders: 1, ..Setup::new(Net::ByHand) });
    let host = cluster.shard(0, 0).host.clone();
    cluster.run(0, 0, async move |old| {
        receipt(append_confirmed(&old, &batch(2, 0, 0)));
        let (guard, transit) = (old.transaction_guard(4, 0).unwrap(), old.leave(async {}).await.unwrap());
        let partition = Partition::take_over(old.replica().log().clone(), &host, transit, old.config());
        partition.replica().until_leader().await.unwrap();
        let delayed = TransactionMarker { decided_at: Some(Offset(9)), ..marker(2, 0, TransactionOutcome::Commit) };
        assert!(matches!(end(&partition, delayed), AppendOutcome::Duplicate(_)));
        assert!(partition.is_valid(4, guard) && partition.last_stable_offset() == Some(Offset(0)));
        partition.close();
    });
}

#[test]
fn a_truncated_marker_reopens_its_transaction() {
    let (mut cluster, mut ledger) = (Cluster::new(1, Setup::new(Net::ByHand)), Ledger::default());
    ledger.send(&mut cluster, 1, 1, true);
    ledger.settle(&mut cluster);
    lose_appends(&mut cluster, |cluster| {
        let mut lost = ledger.clone();
        lost.end(cluster, 1, TransactionOutcome::Abort);
        lost.send(cluster, 1, 2, true);
    });
    cluster.transfer(0, 0);
    assert_eq!(cluster.on(0, 0, |partition| partition.last_stable_offset()), Some(Some(Offset(0))));
    ledger.send(&mut cluster, 1, 3, true);
    ledger.end_all(&mut cluster, TransactionOutcome::Commit);
    assert_eq!(ledger.check(&mut cluster, 0, 0, 1).unwrap().len(), 2);
}

/// Lets the leader append entries that the next leader truncates.
fn lose_appends(cluster: &mut Cluster, append: impl FnOnce(&mut Cluster)) {
    let old = cluster.until_caught_up(0);
    cluster.isolate(old);
    append(cluster);
    cluster.until(|cluster| cluster.leader(0).is_some_and(|leader| leader != old));
    cluster.heal();
    cluster.until_caught_up(0);
}

#[test]
fn a_transaction_stays_open_when_its_first_records_are_deleted() {
    let (mut cluster, mut ledger) = (Cluster::new(1, Setup::new(Net::Rpc)), Ledger::default());
    cluster.crash(2);
    for key in 0..120 {
        ledger.send(&mut cluster, 1, key, true);
        ledger.settle(&mut cluster);
    }
    assert_eq!(cluster.delete_records(0, 100), 100);
    cluster.run_for(SECOND);
    cluster.start(2);
    cluster.transfer(0, 2);
    assert_eq!(cluster.on(2, 0, |partition| partition.last_stable_offset()), Some(Some(Offset(100))));
    ledger.end_all(&mut cluster, TransactionOutcome::Abort);
    ledger.send_plain(&mut cluster, 1);
    ledger.settle(&mut cluster);
    assert_eq!(ledger.check(&mut cluster, 2, 0, 1).unwrap().len(), 1);
}

/// Appends records and markers of four producers, of which two have long transactions.
fn work(cluster: &mut Cluster, ledger: &mut Ledger, dice: &mut Dice, steps: usize) {
    for step in 0..steps {
        let (id, key) = (dice.below(4) as i64, dice.below(30));
        if dice.below(20) == 0 {
            ledger.send_plain(cluster, key);
        }
        ledger.send(cluster, id, key, dice.below(8) > 0);
        if dice.below([1, 1, 2, 10][id as usize]) == 0 {
            ledger.end(
                cluster,
                id,
                if dice.below(5) == 0 { TransactionOutcome::Commit } else { TransactionOutcome::Abort },
            );
        }
        if step % 8 == 7 {
            ledger.settle(cluster);
        }
    }
    ledger.settle(cluster);
}

#[test]
fn a_follower_that_copies_old_segments_never_serves_aborted_records() {
    let mut setup = Setup::new(Net::ByHand);
    setup.replica.copy_bytes_per_second = 100_000;
    let (mut cluster, mut ledger) = (Cluster::new(1, setup), Ledger::default());
    cluster.crash(2);
    work(&mut cluster, &mut ledger, &mut Dice::new(1), 3 * ABORTS_LISTED_MAX);
    cluster.run_for(SECOND);
    cluster.start(2);
    let mut partial_reads = 0;
    cluster.until(|cluster| {
        let end = cluster.replica(2, 0).committed_end();
        let is_behind = end < cluster.replica(0, 0).committed_end();
        let records = ledger.check(cluster, 2, (end.0 - 100).max(0), 300);
        partial_reads += usize::from(is_behind && records.is_some_and(|records| !records.is_empty()));
        !is_behind
    });
    assert!(partial_reads > 5 && cluster.world.reached().contains_key(SEARCH), "{partial_reads}");
    ledger.check(&mut cluster, 2, 0, 1).unwrap();
}

#[test]
fn a_follower_knows_the_aborts_that_only_its_leader_has_deleted() {
    let (mut cluster, mut ledger, mut dice) =
        (Cluster::new(1, Setup::new(Net::ByHand)), Ledger::default(), Dice::new(1));
    work(&mut cluster, &mut ledger, &mut dice, 50);
    cluster.run_for(SECOND);
    cluster.crash(2);
    work(&mut cluster, &mut ledger, &mut dice, 100);
    cluster.run(0, 0, async |partition| {
        // A release with local retention moves the start without an entry.
        let log = partition.replica().log();
        log.writer().set_log_start(log.start_at(Offset(60))).await.unwrap();
        partition.expire_producers(rt::unix_ms(), i64::MAX);
    });
    cluster.run_for(SECOND);
    cluster.start(2);
    cluster.until_caught_up(0);
    cluster.crash(0);
    cluster.transfer(0, 2);
    assert_eq!(cluster.replica(2, 0).log_start(), Offset(0));
    ledger.check(&mut cluster, 2, 0, 1).unwrap();
}

#[test]
fn compaction_stops_at_an_open_transaction_and_removes_aborted_ones() {
    let (mut cluster, mut ledger) = (Cluster::new(1, Setup::new(Net::ByHand).compacted(100)), Ledger::default());
    let fill = |cluster: &mut Cluster, ledger: &mut Ledger| {
        for _ in 0..40 {
            ledger.send_plain(cluster, 9);
            ledger.settle(cluster);
        }
        cluster.run_for(SECOND);
        cluster.run(0, 0, async |partition| {
            partition
                .read(Offset(0), IsolationLevel::ReadUncommitted, 1 << 20, true)
                .await
                .unwrap()
                .ready()
                .unwrap()
                .batches
        })
    };
    ledger.send(&mut cluster, 2, 1, true);
    ledger.end(&mut cluster, 2, TransactionOutcome::Commit);
    ledger.send(&mut cluster, 2, 1, false);
    assert_eq!(fill(&mut cluster, &mut ledger).len(), 43);
    ledger.end(&mut cluster, 2, TransactionOutcome::Abort);
    ledger.send(&mut cluster, 2, 2, true);
    ledger.end(&mut cluster, 2, TransactionOutcome::Commit);
    let markers = |batches: Vec<bytes::Bytes>| {
        batches.iter().filter_map(|batch| TransactionOutcome::of(batch)).collect::<Vec<_>>()
    };
    fill(&mut cluster, &mut ledger);
    assert_eq!(
        markers(fill(&mut cluster, &mut ledger)),
        [TransactionOutcome::Commit; 2],
        "the marker of the abort has expired"
    );
    assert!(table(&ledger.check(&mut cluster, 0, 0, 1 << 20).unwrap()).into_keys().eq([1, 2, 9]));
}

/// Does one of the things that transactions must survive.
fn disturb(cluster: &mut Cluster, ledger: &mut Ledger, dice: &mut Dice) {
    let (leader, node) = (cluster.until_caught_up(0), dice.below(3) as usize);
    match dice.below(6) {
        0 => cluster.transfer(0, node),
        1 => {
            cluster.crash(node);
            cluster.set_shards(node, 1 + dice.below(3) as u16);
            cluster.start(node);
        }
        2 => lose_appends(cluster, |cluster| {
            let mut lost = ledger.clone();
            for id in [0, 1, 3, 3] {
                lost.end(cluster, id, TransactionOutcome::Abort);
                lost.send(cluster, id, 0, true);
            }
        }),
        3 if !cluster.setup.log.compact => _ = cluster.delete_records(0, cluster.replica(leader, 0).log_start().0 + 20),
        4 => _ = cluster.on(node, 0, |partition| partition.expire_producers(rt::unix_ms(), 0)),
        _ => {
            cluster.crash((leader + 1) % 3);
            work(cluster, ledger, dice, 60);
            cluster.run_for(SECOND / 2);
            cluster.start((leader + 1) % 3);
        }
    }
}

#[test]
fn consumers_see_exactly_the_committed_records() {
    for seed in seeds(4) {
        let setup = if seed % 2 == 0 { Setup::new(Net::Rpc) } else { Setup::new(Net::Rpc).compacted(100) };
        let (mut cluster, mut ledger, mut dice) = (Cluster::new(seed, setup), Ledger::default(), Dice::new(seed));
        for _ in 0..12 {
            work(&mut cluster, &mut ledger, &mut dice, 50);
            disturb(&mut cluster, &mut ledger, &mut dice);
            let leader = cluster.until_caught_up(0);
            let replica = cluster.replica(leader, 0);
            let expected = ledger.first_open().map_or(replica.next_offset(), Offset).max(replica.log_start());
            assert_eq!(cluster.on(leader, 0, |partition| partition.last_stable_offset()), Some(Some(expected)));
            ledger.check(&mut cluster, dice.below(3) as usize, dice.below(200) as i64, 1 << dice.below(14));
        }
        ledger.end_all(&mut cluster, TransactionOutcome::Commit);
        for node in 0..3 {
            cluster.transfer(0, node);
            let records = ledger.check(&mut cluster, node, 0, 200).unwrap();
            assert_eq!(table(&records), table(ledger.committed.range(cluster.replica(node, 0).log_start().0..)));
        }
    }
}
