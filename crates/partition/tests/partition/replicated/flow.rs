//! Group commit, limits of memory and disk space, and messages that are not valid.

use ailurus_partition::{AppendOutcome, AppendRefusal, ProducerBudget};
use ailurus_rpc::Received;
use ailurus_rt::sim::{Dice, DiskFaults};
use ailurus_storage::StorageConfig;

use super::by_hand::{Kind, Packet};
use super::cluster::{Cluster, MS, Net, SECOND, Setup};
use super::records::Batch;

fn sent_since(cluster: &Cluster, first: usize, from: usize, to: usize) -> Vec<Packet> {
    cluster.wire.borrow().sent[first..].iter().filter(|one| (one.from, one.to) == (from, to)).cloned().collect()
}

fn in_sync_count(cluster: &mut Cluster) -> usize {
    cluster.on(0, 0, |partition| partition.replica().in_sync_count()).unwrap()
}

#[test]
fn many_logs_share_flushes_and_messages() {
    const LOGS: usize = 50;
    let storage = StorageConfig { journal_file_bytes: 1 << 20, ..StorageConfig::new("/data") };
    let mut cluster =
        Cluster::new(1, Setup { logs: LOGS, storage, replica: Default::default(), ..Setup::new(Net::ByHand) });
    cluster.run_for(400 * MS);
    let first = cluster.wire.borrow().sent.len();
    cluster.run_for(5 * cluster.setup.replica.round_interval);
    for (from, to, memo_bytes) in [(0, 1, 21), (1, 0, 22)] {
        let sizes: Vec<usize> = sent_since(&cluster, first, from, to).iter().map(|one| one.content.bytes()).collect();
        assert_eq!(sizes, [LOGS * memo_bytes; 5], "an idle log costs one memo in each round until it is quiescent");
    }
    let flushes = |cluster: &Cluster| [0, 1, 2].map(|node| cluster.shard(node, 0).storage.stats().journal.flushes);
    let (before, first) = (flushes(&cluster), cluster.wire.borrow().sent.len());
    (0..LOGS).for_each(|log| _ = cluster.append(0, log, &Batch::plain(1)));
    cluster.run_for(5 * MS);
    assert!((0..LOGS).all(|log| cluster.replica(0, log).committed_end().0 == 1));
    assert_eq!(flushes(&cluster), before.map(|count| count + 1));
    assert_eq!(sent_since(&cluster, first, 0, 1).len(), 1);
    // The simulator runs ready tasks in any order, so the link may run before the last replica.
    assert!(sent_since(&cluster, first, 1, 0).len() <= 6);
}

#[test]
fn a_follower_with_a_full_disk_is_busy() {
    let mut setup = Setup::new(Net::ByHand);
    setup.storage.min_free_bytes = 8 << 20;
    let mut cluster = Cluster::new(1, setup);
    let (machine, term) = (cluster.machine(2), cluster.replica(0, 0).term());
    cluster.world.disk(machine).set_faults(DiskFaults { space: Some(4 << 20), ..DiskFaults::default() });
    cluster.run_for(SECOND);
    let first = cluster.wire.borrow().sent.len();
    for number in 0..40 {
        cluster.produce(0, [Batch::plain(number)]);
        cluster.run_for(cluster.setup.replica.round_interval);
    }
    let sent = sent_since(&cluster, first, 0, 2);
    assert!(sent.len() <= 3 * 42, "{} messages in 42 rounds", sent.len());
    assert_eq!(sent.iter().filter(|packet| !packet.content.payload.is_empty()).count(), 1);
    assert!(cluster.has_reached("a follower has no space for batches"));
    assert_eq!((cluster.replica(2, 0).next_offset().0, in_sync_count(&mut cluster)), (0, 2));
    cluster.world.disk(machine).set_faults(DiskFaults::default());
    assert_eq!((cluster.agreed(0).records.len(), cluster.replica(2, 0).term()), (40, term));
    cluster.until(|cluster| in_sync_count(cluster) == 3);
}

#[test]
fn a_peer_that_stops_reading_costs_limited_memory() {
    for net in [Net::ByHand, Net::Rpc] {
        let mut setup = Setup::new(net);
        // Only the link limits the bytes that wait.
        setup.replica.in_flight_max = 1000;
        let mut cluster = Cluster::new(1, setup);
        match net {
            Net::ByHand => cluster.wire.borrow_mut().deaf = Some(2),
            Net::Rpc => cluster.world.pause(cluster.machine(2), 3 * SECOND),
        }
        for number in 0..100 {
            cluster.produce(0, [Batch { value_bytes: 4000, ..Batch::plain(number) }]);
            let storage = cluster.shard(0, 0).storage.clone();
            cluster.run(0, 0, async move |_| storage.until_space().await);
        }
        assert!(cluster.has_reached("a leader waits for space in a link"), "{net:?}");
        let first = cluster.wire.borrow().sent.len();
        cluster.heal();
        assert_eq!(cluster.agreed(0).records.len(), 100);
        let messages = sent_since(&cluster, first, 0, 2).into_iter().filter(|packet| packet.kind == Kind::Message);
        let bytes: usize = messages.map(|packet| packet.content.payload.len()).sum();
        assert!(bytes as u64 <= cluster.setup.storage.tail_bytes_max, "{bytes} bytes were kept for the peer");
    }
}

#[test]
fn a_log_without_a_majority_does_not_starve_its_shard() {
    let mut cluster = Cluster::new(1, Setup { logs: 2, ..Setup::new(Net::ByHand) });
    (1..3).for_each(|node| cluster.remove_replica(node, 0));
    let is_stalled = (0..200).any(|number| {
        cluster.run_for(2 * MS);
        matches!(cluster.try_append(0, 0, &Batch::plain(number)), AppendOutcome::Refused(AppendRefusal::Stalled))
    });
    assert!(is_stalled);
    for number in 0..50 {
        let storage = cluster.shard(0, 1).storage.clone();
        cluster.run(0, 1, async move |_| storage.until_space().await);
        cluster.produce(1, [Batch { value_bytes: 2000, ..Batch::plain(number) }]);
    }
    assert_eq!(cluster.agreed(1).records.len(), 50);
}

#[test]
fn garbage_changes_nothing() {
    let (mut cluster, mut dice) = (Cluster::new(1, Setup::new(Net::ByHand)), Dice::new(1));
    cluster.cut(0, 2);
    let first = cluster.wire.borrow().sent.len();
    cluster.produce(0, [Batch::plain(0)]);
    let valid = sent_since(&cluster, first, 0, 2).into_iter().find(|one| !one.content.payload.is_empty()).unwrap();
    let Received { head, payload } = valid.content.clone();
    for at in 0..head.len() {
        let noise: Vec<u8> = (0..at).map(|_| dice.below(256) as u8).collect();
        let damaged = [&payload[..at], &[!payload[at]], &payload[at + 1..]].concat();
        for (head, payload) in [
            (head.slice(..at), payload.clone()),
            (head.clone(), payload.slice(..at)),
            (head.clone(), damaged.into()),
            ([&head[..21], &noise].concat().into(), payload.clone()),
            (noise.into(), payload.clone()),
        ] {
            let content = Received { head, payload };
            cluster.deliver(Packet { content: content.clone(), ..valid });
            cluster.deliver(Packet { content, kind: Kind::Request(0), ..valid });
        }
    }
    // The memo is valid, but its sender is not on this broker.
    cluster.deliver(Packet { from: 1, ..valid.clone() });
    assert_eq!(cluster.replica(2, 0).next_offset().0, 0);
    cluster.deliver(valid);
    assert_eq!(cluster.replica(2, 0).next_offset().0, 1);
    cluster.heal();
    assert_eq!(cluster.agreed(0).records.len(), 1);
}

#[test]
fn a_follower_with_a_full_disk_deletes_what_the_leader_has_deleted() {
    let mut setup = Setup::new(Net::Rpc);
    setup.storage.min_free_bytes = 8 << 20;
    let mut cluster = Cluster::new(2, setup);
    cluster.produce(0, (0..30).map(Batch::plain));
    cluster.agreed(0);
    cluster.world.disk(cluster.machine(2)).set_faults(DiskFaults { space: Some(4 << 20), ..DiskFaults::default() });
    cluster.run_for(SECOND);
    cluster.produce(0, (30..40).map(Batch::plain));
    cluster.delete_records(0, 35);
    cluster.until(|cluster| cluster.replica(2, 0).log_start().0 == 30);
    cluster.world.disk(cluster.machine(2)).set_faults(DiskFaults::default());
    assert!(cluster.agreed(0).records.into_keys().eq(35..40));
}

#[test]
fn a_full_budget_of_producers_recognizes_the_retries_of_all_that_fit() {
    let mut cluster = Cluster::new(1, Setup::new(Net::ByHand));
    // A producer counts as 400 bytes. So seven fit, besides the most recent one.
    cluster.on(0, 0, |partition| partition.count_producers(&ProducerBudget::new(7 * 400))).unwrap();
    cluster.produce(0, (0..9).map(|id| Batch::of(id, 0)));
    for id in 1..9 {
        assert!(matches!(cluster.try_append(0, 0, &Batch::of(id, 0)), AppendOutcome::Duplicate(_)), "producer {id}");
    }
    assert_eq!(cluster.on(0, 0, |partition| partition.describe_producers().len()), Some(8));
}
