//! Damaged batches are replaced by those of another replica.

use ailurus_rt::sim::{Dice, seeds};
use ailurus_storage::LogReadError;

use super::cluster::{Cluster, Net, SECOND, Setup};
use super::records::{Batch, Content};

fn filled(setup: Setup) -> Cluster {
    let mut cluster = Cluster::new(1, setup);
    cluster.produce(0, (0..50).map(Batch::plain));
    cluster.run_for(SECOND);
    cluster
}

fn damage(cluster: &mut Cluster, node: usize, segment: usize, byte: u64) {
    let file = &cluster.segments(node)[segment];
    assert!(cluster.world.disk(cluster.machine(node)).flip_bit(file, byte, 3).unwrap());
}

fn is_damaged(cluster: &mut Cluster, node: usize) -> bool {
    matches!(cluster.run(node, 0, async |partition| Content::read(&partition).await), Err(LogReadError::Damaged(_)))
}

#[test]
fn damage_that_a_reader_finds_is_repaired() {
    // The last of the four segments is growing.
    for (net, node, segment) in [(Net::ByHand, 0, 0), (Net::Rpc, 1, 1), (Net::Rpc, 0, 3)] {
        let mut cluster = filled(Setup::new(net));
        // The last block of a growing segment is read from memory until the next start.
        cluster.restart(node);
        cluster.transfer(0, 0);
        // The drain of an election's entry writes that block again, which would undo the damage.
        cluster.until(|cluster| {
            let replica = cluster.replica(node, 0);
            replica.log().drained().index > replica.log().frontiers().appended
        });
        damage(&mut cluster, node, segment, 600);
        assert!(is_damaged(&mut cluster, node));
        cluster.until(|cluster| cluster.has_reached("damaged records are replaced"));
        cluster.restart(node);
        assert_eq!(cluster.agreed(0).records.len(), 50);
    }
}

#[test]
fn the_scrubber_repairs_a_segment_that_is_damaged_on_all_replicas() {
    let mut setup = Setup::new(Net::Rpc);
    setup.storage.scrub_interval = Some(2 * SECOND);
    let mut cluster = filled(setup);
    (0..3).for_each(|node| damage(&mut cluster, node, 1, 600 + 1000 * node as u64));
    cluster.run_for(5 * SECOND);
    assert_eq!(cluster.agreed(0).records.len(), 50);
}

#[test]
fn a_leader_repairs_the_damage_that_a_copy_meets() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    damage(&mut cluster, 0, 1, 600);
    cluster.add_replica(2, 0);
    cluster.until(|cluster| cluster.reconcile(0, &[0, 1, 2]));
    assert_eq!(cluster.agreed(0).records.len(), 50);
}

#[test]
fn damage_that_cannot_be_repaired_does_not_delay_a_catch_up() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    (0..3).for_each(|node| damage(&mut cluster, node, 0, 600));
    cluster.crash(2);
    cluster.produce(0, (50..100).map(Batch::plain));
    cluster.isolate(2);
    cluster.start(2);
    assert!(is_damaged(&mut cluster, 2));
    cluster.heal();
    cluster.run_for(2 * SECOND);
    assert_eq!(cluster.replica(2, 0).committed_end().0, 100);
    assert!(is_damaged(&mut cluster, 2));
}

#[test]
fn damage_before_the_log_start_does_not_stop_a_copy() {
    let mut cluster = filled(Setup::new(Net::ByHand));
    cluster.delete_records(0, 5);
    damage(&mut cluster, 0, 0, 600);
    cluster.add_replica(2, 0);
    cluster.until(|cluster| cluster.reconcile(0, &[0, 1, 2]));
    cluster.restart(2);
    assert!(cluster.agreed(0).records.into_keys().eq(5..50));
}

/// The bit may be in the header of a file, in a control entry, or before the log start.
#[test]
fn any_flipped_bit_is_repaired_or_harmless() {
    for seed in seeds(4) {
        let (mut cluster, mut dice) = (Cluster::new(seed, Setup::new(Net::ByHand)), Dice::new(seed));
        for turn in 0..6 {
            cluster.produce(0, (0..12).map(|number| Batch { value_bytes: 8, ..Batch::plain(number) }));
            cluster.delete_records(0, dice.below(12) as i64);
            cluster.transfer(0, turn % 3);
        }
        cluster.run_for(SECOND / 2);
        damage(&mut cluster, 2, dice.below(2) as usize, dice.below(150 << (seed % 5)));
        // A new replica copies from the damaged leader.
        cluster.add_replica(0, 0);
        cluster.until(|cluster| cluster.reconcile(0, &[0, 1, 2]));
        cluster.until(|cluster| !is_damaged(cluster, 2));
        let content = cluster.agreed(0);
        assert!(content.records.into_keys().eq(content.start..72));
    }
}

#[test]
fn damage_is_repaired_from_replicas_that_have_not_drained_the_records() {
    let mut setup = Setup::new(Net::ByHand);
    let drain_idle = std::mem::replace(&mut setup.storage.drain_idle, 3600 * SECOND);
    let mut cluster = Cluster::new(1, setup);
    // Only broker 2 gets the usual time back, and so writes the records to a segment.
    cluster.setup.storage.drain_idle = drain_idle;
    cluster.restart(2);
    cluster.produce(0, (0..3).map(|number| Batch { value_bytes: 8, ..Batch::plain(number) }));
    cluster.run_for(5 * SECOND);
    cluster.restart(2);
    damage(&mut cluster, 2, 0, 300);
    assert!(is_damaged(&mut cluster, 2));
    cluster.until(|cluster| cluster.has_reached("damaged records are replaced"));
    assert_eq!([0, 1].map(|node| cluster.replica(node, 0).log().drained().offset.0), [0, 0]);
    assert_eq!(cluster.agreed(0).records.len(), 3);
}
