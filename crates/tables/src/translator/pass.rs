//! One pass over the partitions that a shard leads. Their records share the files of one delivery.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use ailurus_model::PartitionId;
use ailurus_rt::{self as rt, Instant};

use super::conversion::{BatchConversion, Interruption};
use super::reading::next_batches;
use super::replica::TableReplica;
use super::tombstones;
use crate::convert::schemas::RecordSchemas;
use crate::error::TableError;
use crate::messages::{DeliveredRange, FileDelivery, TableShapes};
use crate::table::TableResources;

/// The size of the batches that one job on the thread pool converts.
const READ_BYTES: usize = 1 << 20;

/// A pass in progress.
pub(super) struct TranslationPass<'a> {
    pub resources: &'a TableResources,
    pub schemas: &'a mut RecordSchemas,
    pub shapes: Arc<TableShapes>,
    /// Whether the topic is or was a mirror's copy.
    pub is_copy: bool,
    /// The partitions that have failed so far.
    pub faults: BTreeMap<PartitionId, TableError>,
}

/// The result of a pass.
#[derive(Default)]
pub(super) struct TranslatedFiles {
    pub delivery: Option<FileDelivery>,
    pub wanted_columns: [Option<String>; 2],
    /// The place of the replica with which the next pass begins, if this one has left records.
    pub resume_at: Option<usize>,
}

/// A conversion that was lent to the thread pool, with the reason for which it has ended early.
type Converted = (Box<BatchConversion>, Result<(), Interruption>);

impl TranslationPass<'_> {
    /// Translates the records of verified `replicas` until the memory or the time is used up.
    pub(super) async fn run(mut self, replicas: &[Rc<TableReplica>]) -> Result<TranslatedFiles, TableError> {
        let mut compacted = Vec::new();
        for replica in replicas {
            compacted.push(replica.compacted_below().await);
        }
        let mut ranges = Vec::from_iter(replicas.iter().map(|replica| replica.open_range()));
        let mut pairs = replicas.iter().zip(&ranges);
        let (written, mut result) = match pairs.any(|(it, range)| range.to.next() < it.partition.committed_stable_end())
        {
            true => self.write_files(replicas, &mut ranges).await?,
            false => Default::default(),
        };
        for ((replica, range), compacted_below) in replicas.iter().zip(&mut ranges).zip(compacted) {
            if let Some(compacted_below) = compacted_below.filter(|_| range.to != range.from) {
                tombstones::count_missed(range, compacted_below, replica.tombstones_removed_below());
            }
            replica.trust(range.to);
            replica.fault.replace(self.faults.remove(&range.partition));
        }
        ranges.retain(|range| range.to != range.from);
        let uuids = self.shapes.tables.each_ref().map(|table| table.uuid.clone());
        result.delivery = (!ranges.is_empty()).then_some(FileDelivery { uuids, ranges, ..written });
        Ok(result)
    }

    async fn write_files(
        &mut self,
        replicas: &[Rc<TableReplica>],
        ranges: &mut [DeliveredRange],
    ) -> Result<(FileDelivery, TranslatedFiles), TableError> {
        let TableResources { store, pool, limits, .. } = self.resources;
        let memory = pool.reserve_translation().await;
        let (shapes, bytes) = (self.shapes.clone(), memory.count() as usize - READ_BYTES);
        let config = replicas[0].partition.config();
        let batch_bytes_max = config.max_message_bytes as usize;
        let mut conversion = Box::new(pool.run(move || BatchConversion::new(&shapes, bytes, batch_bytes_max)).await?);
        let needs_replay = |range: &DeliveredRange| range.to.rejected < range.to.rows;
        let is_replay = ranges.iter().any(needs_replay);
        (conversion.is_sparse, conversion.is_replay) = (self.is_copy, is_replay);
        let (mut result, deadline) = (TranslatedFiles::default(), rt::now() + limits.pass_time_max);
        for (place, range) in ranges.iter_mut().enumerate().filter(|(_, range)| needs_replay(range) == is_replay) {
            let outcome;
            (conversion, outcome) = self.convert(conversion, &replicas[place], range, deadline).await;
            if conversion.first_gap.take().is_some_and(|gap| replicas[place].may_have_lost_tombstone(gap)) {
                range.missed = range.missed.max(1);
            }
            result.resume_at = match outcome {
                Ok(()) => continue,
                Err(Interruption::Failed(error)) => return Err(error),
                Err(Interruption::NeedsColumns(wanted)) => {
                    result.wanted_columns = wanted;
                    Some(place)
                }
                Err(Interruption::Full | Interruption::NeedsSchema(_)) => Some(place + 1),
            };
            break;
        }
        let (BatchConversion { rows, rejected, .. }, [main, second]) = (*conversion, &self.shapes.tables);
        let mut written = FileDelivery::default();
        if !is_replay {
            written.files[0] = rows.store(store, pool, &main.location).await?;
        } else if config.cleanup_policy.compact {
            written.replayed = rows.store(store, pool, &main.location).await?;
        }
        written.files[1] = rejected.store(store, pool, &second.location).await?;
        Ok((written, result))
    }

    /// Converts the stable records of one replica. A failure to read them or their schema becomes
    /// the fault of that replica, and the others continue.
    async fn convert(
        &mut self,
        mut conversion: Box<BatchConversion>,
        replica: &TableReplica,
        range: &mut DeliveredRange,
        deadline: Instant,
    ) -> Converted {
        let partition = &replica.partition;
        let (mut cursor, mut batches) =
            (partition.follow(range.to.next()..partition.committed_stable_end()), VecDeque::new());
        while !batches.is_empty() || !cursor.remaining().is_empty() {
            if batches.is_empty() {
                match next_batches(&mut cursor, READ_BYTES).await {
                    Ok(Some(read)) => batches = read.into(),
                    Ok(None) => break,
                    Err(error) => return (conversion, self.give_up(replica, error, deadline)),
                }
            }
            let mut extended = *range;
            let job = move || (conversion.convert(&mut batches, &mut extended), conversion, batches, extended);
            let outcome;
            (outcome, conversion, batches, *range) = self.resources.pool.run(job).await;
            match outcome {
                Ok(()) => conversion.skip(range, cursor.remaining().start),
                Err(Interruption::NeedsSchema(key)) => match self.schemas.find(&partition.config(), key).await {
                    Ok(schema) => conversion.rows.mapper.add_schema(key, schema),
                    Err(error) => return (conversion, self.give_up(replica, error, deadline)),
                },
                Err(other) => return (conversion, Err(other)),
            }
            if rt::now() > deadline && range.to != range.from {
                return (conversion, Err(Interruption::Full));
            }
        }
        (conversion, Ok(()))
    }

    fn give_up(&mut self, replica: &TableReplica, error: TableError, deadline: Instant) -> Result<(), Interruption> {
        self.faults.insert(replica.partition.id().partition, error);
        if rt::now() > deadline { Err(Interruption::Full) } else { Ok(()) }
    }
}
