//! The deliveries that wait for their commit. This is a pure computation.
//!
//! Invariant: each delivery begins exactly where the tables and the deliveries before it end. A
//! delivery that was committed no longer does, so loading the tables settles every doubt about it.

use ailurus_iceberg::DataFile;
use ailurus_model::{Offset, PartitionId};

use crate::messages::{FileDelivery, TablePosition};
use crate::progress::{CoveredOffsets, TableProgress};

/// The number of columns in all waiting files from which a commit is due. The metrics of a column
/// take about 150 bytes.
const COLUMNS_MAX: usize = 10_000;

/// The deliveries that continue the two tables of a topic.
#[derive(Default)]
pub(super) struct DeliveryQueue {
    uuids: [String; 2],
    committed: Vec<TablePosition>,
    /// The positions after all deliveries.
    planned: Vec<TablePosition>,
    deliveries: Vec<FileDelivery>,
}

/// The content of the commits for all waiting deliveries.
pub(super) struct PlannedAppend {
    pub progress: TableProgress,
    /// The new files of the main table and of the table of rejected records.
    pub files: [Vec<DataFile>; 2],
    /// See [`FileDelivery::replayed`].
    pub replayed: Vec<DataFile>,
    /// The offsets at which the table of rejected records continues, if it needs a commit.
    pub rejected_offsets: Option<Vec<Offset>>,
}

impl DeliveryQueue {
    /// Continues from loaded tables, and drops the deliveries that do not continue them.
    pub(super) fn rebase(
        &mut self,
        uuids: [String; 2],
        [main, rejected]: [&TableProgress; 2],
        is_young: &dyn Fn(&[DataFile]) -> bool,
    ) {
        let count = main.partitions.len().max(rejected.partitions.len());
        self.committed = (0..count).map(|index| position(main.partition(index), rejected.partition(index))).collect();
        (self.uuids, self.planned) = (uuids, self.committed.clone());
        for delivery in std::mem::take(&mut self.deliveries) {
            if delivery.files.iter().chain([&delivery.replayed]).all(|files| is_young(files)) {
                self.offer(delivery);
            }
        }
    }

    /// Adds a delivery if it continues the earlier ones. Its partitions must exist.
    pub(super) fn offer(&mut self, delivery: FileDelivery) {
        let continues = delivery.ranges.iter().all(|it| it.from == self.planned(it.partition) && it.to != it.from);
        if !continues || delivery.ranges.is_empty() || delivery.uuids != self.uuids {
            return;
        }
        for range in &delivery.ranges {
            *entry(&mut self.planned, range.partition) = range.to;
        }
        self.deliveries.push(delivery);
    }

    /// Returns the offset before which the tables have all records of a partition.
    pub(super) fn covered(&self, partition: PartitionId) -> Offset {
        self.committed(partition).next()
    }

    pub(super) fn committed(&self, partition: PartitionId) -> TablePosition {
        self.committed.get(partition.0 as usize).copied().unwrap_or_default()
    }

    pub(super) fn planned(&self, partition: PartitionId) -> TablePosition {
        self.planned.get(partition.0 as usize).copied().unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.deliveries.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        let files = self.deliveries.iter().flat_map(|delivery| delivery.files.iter().flatten());
        files.map(|file| file.columns.len()).sum::<usize>() >= COLUMNS_MAX
    }

    /// Returns the append to a main table with `progress`, on which the queue must be based.
    pub(super) fn plan(&self, mut progress: TableProgress) -> PlannedAppend {
        let mut has_rejected = false;
        for range in self.deliveries.iter().flat_map(|delivery| &delivery.ranges) {
            let covered = entry(&mut progress.partitions, range.partition);
            let before = covered.unwrap_or(CoveredOffsets::before(Offset::ZERO));
            assert_eq!(before.next, range.from.rows, "a delivery continues the table");
            // A replay runs up to the main table, because any record may replace a rejected one.
            let replay_end = if range.from.rejected < range.from.rows { range.from.rows } else { Offset::ZERO };
            let rejected_end = range.rejected_end.max(replay_end);
            *covered = Some(CoveredOffsets {
                next: range.to.rows,
                checksum: range.to.checksum,
                rejected_end: before.rejected_end.max(rejected_end),
                backfill_end: range.to.backfill_end.unwrap_or_default(),
            });
            progress.missed += range.missed;
            has_rejected |= rejected_end > range.from.rejected;
        }
        let files = [0, 1].map(|table| self.deliveries.iter().flat_map(|it| it.files[table].clone()).collect());
        let replayed = self.deliveries.iter().flat_map(|it| it.replayed.clone()).collect();
        let rejected_offsets = has_rejected.then(|| self.planned.iter().map(|it| it.rejected).collect());
        PlannedAppend { progress, files, replayed, rejected_offsets }
    }
}

/// Returns the position of a partition. The table of rejected records commits only for new rows, so
/// it is as far as the main table if it has the last record that was rejected.
fn position(main: Option<CoveredOffsets>, rejected: Option<CoveredOffsets>) -> TablePosition {
    let rejected = rejected.map_or(Offset::ZERO, |it| it.next);
    let Some(main) = main else { return TablePosition { rejected, ..TablePosition::default() } };
    let rejected = if rejected < main.rejected_end { rejected } else { rejected.max(main.next) };
    TablePosition { rows: main.next, rejected, checksum: main.checksum, backfill_end: Some(main.backfill_end) }
}

fn entry<T: Default>(list: &mut Vec<T>, partition: PartitionId) -> &mut T {
    let index = partition.0 as usize;
    list.resize_with(list.len().max(index + 1), T::default);
    &mut list[index]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::DeliveredRange;

    const FIRST: PartitionId = PartitionId(0);

    fn delivery(queue: &DeliveryQueue, end: i64) -> FileDelivery {
        let mut range = DeliveredRange::at(FIRST, queue.planned(FIRST));
        range.to.backfill_end = Some(Offset::ZERO);
        range.extend(Offset(end), 7);
        FileDelivery { files: [vec![DataFile::default()], Vec::new()], ranges: vec![range], ..Default::default() }
    }

    #[test]
    fn a_delivery_is_committed_once() {
        let (mut queue, empty) = (DeliveryQueue::default(), TableProgress::default());
        let (first, of_deposed_leader) = (delivery(&queue, 10), delivery(&queue, 12));
        [first.clone(), first, of_deposed_leader].into_iter().for_each(|it| queue.offer(it));
        let append = queue.plan(empty.clone());
        assert_eq!(append.files[0].len(), 1);
        queue.offer(delivery(&queue, 20));
        // The commit has failed, then takes effect, and is then rolled back.
        for (loaded, files, next) in [(&empty, 2, 20), (&append.progress, 1, 20), (&empty, 0, 0)] {
            queue.rebase(Default::default(), [loaded, &empty], &|_| true);
            assert_eq!((queue.plan(loaded.clone()).files[0].len(), queue.planned(FIRST).rows.0), (files, next));
        }
    }

    #[test]
    fn old_files_and_those_of_another_table_are_dropped() {
        for (uuid, is_young) in [("", false), ("another", true)] {
            let (mut queue, empty) = (DeliveryQueue::default(), TableProgress::default());
            queue.offer(delivery(&queue, 10));
            queue.rebase([uuid.to_owned(), String::new()], [&empty, &empty], &|_| is_young);
            assert!(queue.is_empty());
        }
    }

    #[test]
    fn rejected_records_are_replayed_only_if_one_is_missing() {
        let main = Some(CoveredOffsets { rejected_end: Offset(5), ..CoveredOffsets::before(Offset(10)) });
        let continues_at = |next| position(main, Some(CoveredOffsets::before(Offset(next)))).rejected.0;
        assert_eq!([4, 5, 12].map(continues_at), [4, 10, 12]);
    }
}
