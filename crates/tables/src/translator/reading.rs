//! Reads a partition from the disk or the tier, and compares it with the position of its table.

use std::time::Duration;

use ailurus_partition::{Partition, PartitionReadError, StableCursor};
use ailurus_rt as rt;
use ailurus_tier::RemoteBatch;

use super::conversion::checksum_of;
use crate::error::TableError;
use crate::messages::TablePosition;

/// The interval at which a reader checks whether the tier has loaded its batches.
const LOAD_POLL: Duration = Duration::from_millis(5);
/// The longest wait for the tier, after which other partitions have their turn.
const LOAD_TIME_MAX: Duration = Duration::from_secs(10);

/// Returns the next batches, or `None` if the leadership or the start of the log has changed.
pub(super) async fn next_batches(
    cursor: &mut StableCursor<'_>,
    bytes_max: usize,
) -> Result<Option<Vec<RemoteBatch>>, TableError> {
    let begun = rt::now();
    let problem = loop {
        match cursor.advance(bytes_max).await.map(|outcome| outcome.ready()) {
            Ok(Some(batches)) => return Ok(Some(batches)),
            Ok(None) if begun.elapsed() < LOAD_TIME_MAX => rt::sleep(LOAD_POLL).await,
            Err(PartitionReadError::NotLeader | PartitionReadError::OutOfRange) => return Ok(None),
            Ok(None) | Err(PartitionReadError::Storage) => break "cannot be read from the disk or the tier",
            Err(PartitionReadError::Damaged { .. }) => break "is damaged, and must be repaired or skipped",
        }
    };
    Err(TableError::Unavailable(format!("offset {} {problem}", cursor.remaining().start)))
}

/// Checks that the log continues the records of the table. Returns false if that is not known yet.
///
/// # Errors
/// [`TableError::Stopped`] if the table has records that the log has not.
pub(super) async fn continues(partition: &Partition, position: TablePosition) -> Result<bool, TableError> {
    let (next, end) = (position.rows, partition.committed_stable_end());
    if next > end {
        // A leader that was deposed without knowing it is behind the table too.
        let leads = partition.replica().read_barrier().await.is_ok();
        let end = partition.replica().next_offset();
        return match leads && next > end {
            true => Err(diverged(&format!("the table is at offset {next}, ahead of the log's end {end}"))),
            false => Ok(false),
        };
    }
    if position.checksum == 0 || next <= partition.log_start() {
        return Ok(true);
    }
    let last = next.plus(-1);
    let mut cursor = partition.follow(last..end);
    let Some(batches) = next_batches(&mut cursor, 1).await? else { return Ok(false) };
    let differs = |it: &RemoteBatch| {
        it.header.base_offset <= last.0 && ![0, position.checksum].contains(&checksum_of(&it.header))
    };
    match batches.first().is_some_and(differs) {
        true => Err(diverged(&format!("the table and the log have different records at offset {last}"))),
        false => Ok(cursor.remaining().start > last),
    }
}

fn diverged(fact: &str) -> TableError {
    TableError::Stopped(format!(
        "{fact}, as after a restore from an older copy: roll the table back, or fill a new one after `ailurus table drop`"
    ))
}
