//! The deliveries that wait for their commit. This is a pure computation.
//!
//! Invariant: each delivery begins exactly where the tables and the deliveries before it end. A
//! delivery that was committed no longer does, so loading the tables settles every doubt about it.

use ailurus_iceberg::DataFile;
use ailurus_model::{Offset, PartitionId};

use super::handover::RejectedFiles;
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
    /// The new files of the main table.
    pub added: Vec<DataFile>,
    /// See [`FileDelivery::replayed`].
    pub replayed: Vec<DataFile>,
    /// The change of the table of rejected records.
    pub list: RejectedFiles,
    /// Whether the deliveries need a commit of the list.
    pub has_rejected: bool,
    /// Whether the list may have records of which the main table has rows.
    pub has_replay: bool,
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

    /// Returns the append to the tables on which the queue is based.
    pub(super) fn plan(&self, [main, rejected]: [&TableProgress; 2], now_ms: i64) -> PlannedAppend {
        let [added, files] =
            [0, 1].map(|table| self.deliveries.iter().flat_map(|it| it.files[table].clone()).collect());
        let (mut progress, mut list) = (main.clone(), RejectedFiles { files, ..RejectedFiles::default() });
        let (mut has_rejected, mut has_replay) = (false, false);
        for range in self.deliveries.iter().flat_map(|delivery| &delivery.ranges) {
            let covered = entry(&mut progress.partitions, range.partition);
            let before = covered.unwrap_or(CoveredOffsets::before(Offset::ZERO));
            assert_eq!(before.next, range.from.rows, "a delivery continues the table");
            // A replay runs up to the main table, because any record may replace a rejected one.
            let replay_end = if range.from.rejected < range.from.rows { range.from.rows } else { Offset::ZERO };
            let mut rejected_end = range.rejected_end.max(replay_end);
            let rows_end = rejected.partition(range.partition.0 as usize).map_or(Offset::ZERO, |it| it.rows_end());
            let repeated = range.from.next().max(range.log_start)..range.to.next().min(rows_end);
            if !repeated.is_empty() {
                rejected_end = rejected_end.max(repeated.end);
                list.replaced.push((range.partition.0.into(), repeated.start.0..repeated.end.0));
            }
            list.missed += (range.log_start.min(before.rejected_end).0 - range.from.rejected.0).max(0).unsigned_abs();
            *covered = Some(CoveredOffsets {
                next: range.to.rows,
                checksum: range.to.checksum,
                rejected_end: before.rejected_end.max(rejected_end),
                backfill_end: range.to.backfill_end.unwrap_or_default(),
                compacted_below: range.to.compacted_below,
            });
            progress.missed += range.missed;
            has_rejected |= rejected_end > range.from.next();
            has_replay |= replay_end > Offset::ZERO;
        }
        if !list.replaced.is_empty() {
            let starts = list.replaced.iter().map(|(partition, offsets)| (*partition, offsets.start));
            progress.retranslated.add(starts, now_ms);
        }
        list.offsets = self.planned.iter().map(|it| it.rejected).collect();
        let replayed = self.deliveries.iter().flat_map(|it| it.replayed.clone()).collect();
        PlannedAppend { progress, added, replayed, list, has_rejected, has_replay }
    }
}

/// Returns the position of a partition. The table of rejected records commits only for new rows, so
/// it is as far as the main table if it has the last record that was rejected.
fn position(main: Option<CoveredOffsets>, rejected: Option<CoveredOffsets>) -> TablePosition {
    let rejected = rejected.map_or(Offset::ZERO, |it| it.next);
    let Some(main) = main else { return TablePosition { rejected, ..TablePosition::default() } };
    let rejected = if rejected < main.rejected_end { rejected } else { rejected.max(main.next) };
    TablePosition {
        rows: main.next,
        rejected,
        checksum: main.checksum,
        backfill_end: Some(main.backfill_end),
        compacted_below: main.compacted_below,
    }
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
        let append = queue.plan([&empty, &empty], 0);
        assert_eq!(append.added.len(), 1);
        queue.offer(delivery(&queue, 20));
        // The commit has failed, then takes effect, and is then rolled back.
        for (loaded, files, next) in [(&empty, 2, 20), (&append.progress, 1, 20), (&empty, 0, 0)] {
            queue.rebase(Default::default(), [loaded, &empty], &|_| true);
            assert_eq!((queue.plan([loaded, &empty], 0).added.len(), queue.planned(FIRST).rows.0), (files, next));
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
