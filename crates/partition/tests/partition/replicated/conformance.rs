//! The behaviour of a replicated log, whatever the number of its members. The same cases run on a
//! model and on clusters, and random operations must have the same answers on both.

use ailurus_model::{Acks, Offset};
use ailurus_partition::{AppendOutcome, AppendRefusal};
use ailurus_replica::AckOutcome;
use ailurus_rt::sim::{Dice, seeds};

use super::cluster::{Cluster, Net, Setup};
use super::records::{Batch, Record};

#[derive(Clone, Copy, Debug)]
enum Operation {
    /// Appends the batch with this number of the only producer. Each batch has two records.
    Append(i64),
    Delete(i64),
    Read,
    ReadBarrier,
    /// Answers with the offset at which the former leader's epoch ends.
    ChangeLeader,
    /// All members lose power at once. Answers with the high watermark afterwards.
    PowerCut,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Answer {
    At(i64),
    Duplicate(i64),
    OutOfOrder,
    Values(Vec<i64>),
}

use Answer::{At, Duplicate, OutOfOrder, Values};
use Operation::{Append, ChangeLeader, Delete, PowerCut, Read, ReadBarrier};

trait ReplicatedLog {
    fn perform(&mut self, operation: Operation) -> Answer;
}

/// A log in which the value of each record is its offset.
#[derive(Default)]
struct Model {
    start: i64,
    end: i64,
}

impl ReplicatedLog for Model {
    fn perform(&mut self, operation: Operation) -> Answer {
        match operation {
            Append(number) if 2 * number == self.end => {
                self.end += 2;
                At(2 * number)
            }
            Append(number) if (self.end - 10..self.end).contains(&(2 * number)) => Duplicate(2 * number),
            Append(_) => OutOfOrder,
            Delete(offset) => {
                self.start = self.start.max(offset);
                At(self.start)
            }
            Read => Values((self.start..self.end).collect()),
            ReadBarrier | ChangeLeader | PowerCut => At(self.end),
        }
    }
}

impl ReplicatedLog for Cluster {
    fn perform(&mut self, operation: Operation) -> Answer {
        let leader = self.until_some(|cluster| cluster.leader(0));
        match operation {
            Append(number) => append(self, leader, number),
            Delete(offset) => At(self.delete_records(0, offset)),
            Read => Values(self.agreed(0).records.values().map(|record| record.value.unwrap() as i64).collect()),
            ReadBarrier => {
                At(self.run(leader, 0, async |partition| partition.replica().read_barrier().await.unwrap().0))
            }
            ChangeLeader => {
                let term = self.replica(leader, 0).term();
                self.on(leader, 0, |partition| partition.resign());
                if self.setup.nodes == 1 {
                    self.run(leader, 0, async |partition| partition.lead().await.unwrap());
                }
                let next = self.until_some(|cluster| cluster.leader(0));
                At(self.replica(next, 0).epoch_end(term).unwrap().1.0)
            }
            PowerCut => {
                (0..self.setup.nodes).for_each(|node| self.crash(node));
                (0..self.setup.nodes).for_each(|node| self.start(node));
                At(self.until_some(|cluster| cluster.replicas(0).find_map(|(_, replica)| replica.high_watermark())).0)
            }
        }
    }
}

fn append(cluster: &mut Cluster, leader: usize, number: i64) -> Answer {
    let records = [0, 1].map(|place| Record { key: 0, value: Some(2 * number as u64 + place) }).to_vec();
    let batch = Batch { records, ..Batch::of(1, 2 * number as i32) };
    let (receipt, answer): (_, fn(i64) -> Answer) = match cluster.try_append(leader, 0, &batch) {
        AppendOutcome::Appended(appended) => (appended.receipt, At),
        AppendOutcome::Duplicate(original) => (original.receipt, Duplicate),
        AppendOutcome::Refused(AppendRefusal::OutOfOrderSequence { .. }) => return OutOfOrder,
        // Shortly after an election, the missing batch may have gone to another member.
        AppendOutcome::Refused(AppendRefusal::MayOvertake) if cluster.setup.nodes > 1 => return OutOfOrder,
        AppendOutcome::Refused(other) => panic!("{other:?}"),
    };
    let outcome = cluster.run(leader, 0, async move |partition| partition.until_acked(receipt, Acks::All).await);
    assert_eq!((outcome, receipt.last), (AckOutcome::Acked, Offset(receipt.base.0 + 1)));
    answer(receipt.base.0)
}

fn conforms(seed: u64, log: &mut dyn ReplicatedLog) {
    let cases = [
        (Read, Values(vec![])),
        (Append(0), At(0)),
        // Control entries take no offsets.
        (ChangeLeader, At(2)),
        (Append(0), Duplicate(0)),
        (Append(2), OutOfOrder),
        (Append(1), At(2)),
        (ReadBarrier, At(4)),
        // The log start may lie inside a batch, and never moves back.
        (Delete(1), At(1)),
        (Delete(0), At(1)),
        (PowerCut, At(4)),
        (Append(1), Duplicate(2)),
        (Read, Values(vec![1, 2, 3])),
    ];
    let (mut model, mut dice) = (Model::default(), Dice::new(seed));
    for (operation, answer) in cases {
        assert_eq!(model.perform(operation), answer, "the model: {operation:?}");
        assert_eq!(log.perform(operation), answer, "{operation:?}");
    }
    for _ in 0..60 {
        let operation = match dice.below(24) {
            0 => PowerCut,
            1 => ChangeLeader,
            2 | 3 => Read,
            4 | 5 => ReadBarrier,
            6 | 7 => Delete(dice.below(model.end as u64 + 1) as i64),
            8..12 => Append((model.end / 2 + 1 - dice.below(8) as i64).max(0)),
            _ => Append(model.end / 2),
        };
        assert_eq!(log.perform(operation), model.perform(operation), "{operation:?}");
    }
}

fn members_conform(nodes: usize, net: Net) {
    for seed in seeds(2) {
        conforms(seed, &mut Cluster::new(seed, Setup { nodes, founders: nodes, ..Setup::new(net) }));
    }
}

#[test]
fn one_member() {
    members_conform(1, Net::ByHand);
}

#[test]
fn three_members_by_hand() {
    members_conform(3, Net::ByHand);
}

#[test]
fn three_members_over_rpc() {
    members_conform(3, Net::Rpc);
}

#[test]
fn five_members_over_rpc() {
    members_conform(5, Net::Rpc);
}
