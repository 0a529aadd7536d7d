//! Merges small data files, and applies their deletes.
//!
//! A round lists the files, lets `plan` choose among those of each table partition, and copies them
//! beside the appends. Only its commit needs a turn. A round that reaches a limit leaves the
//! further table partitions to the next one, so that busy partitions do not starve the others.

mod plan;
pub(super) mod rewrite;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_iceberg::TableSnapshot;
use ailurus_rt as rt;

use self::plan::{MergeCandidate, SMALL_FILES_MAX};
use self::rewrite::{MergeFailure, MergedFile};
use super::current::commit_files;
use super::files::{LiveDataFile, PartitionOfSpec, SnapshotFiles, partition_of};
use crate::error::TableError;
use crate::store::created_ms;
use crate::table::Table;

/// The files of one table partition that a round considers.
const PARTITION_FILES_MAX: usize = 256;
/// The memory of the entries of a data file and its delete file.
const ENTRY_BYTES: u64 = 1 << 10;
/// The entries of a round take the memory of a job divided by this number.
const ENTRIES_PART: u64 = 8;
/// The output takes the memory of a job divided by this number. Open row groups take the remainder.
const OUTPUT_PART: u64 = 2;
/// The idle intervals for which a file is left out after a failure.
const EXCLUDED_INTERVALS: u32 = 3;
/// The merges of one commit.
const MERGES_MAX: usize = 128;
/// The time after which a round begins no further table partition.
const ROUND_TIME_MAX: Duration = Duration::from_secs(10);
/// After a round without work, merging pauses for this multiple of the round's duration.
const IDLE_FACTOR: u32 = 4;
/// The part of a round that causes no pause, so that only tables with many files have one.
const SHORT_ROUND: Duration = Duration::from_millis(250);

/// The data files that could not be copied, with the reason and the time. Rounds leave them out for
/// a while, because the plan would choose them again and again.
pub(super) type FailedInputs = BTreeMap<String, (TableError, rt::Instant)>;

/// The files that a round has copied.
#[derive(Default)]
pub(super) struct MergeRound {
    pub merges: Vec<MergedFile>,
    pub has_dangling_deletes: bool,
    /// The table partition with which the next round begins, unless this one has reached the end.
    pub next: Option<PartitionOfSpec>,
    /// The failure of a merge, which does not affect the other ones.
    pub failure: Option<TableError>,
}

/// Merges the files of a table whenever it changes, until it is dropped.
pub(crate) async fn merge(table: Rc<Table>) {
    let (mut examined, mut pause, mut failed) = (None, table.limits.pause_max, FailedInputs::new());
    let exclusion = EXCLUDED_INTERVALS * table.limits.idle_interval;
    loop {
        let wanted = || {
            let (version, config) = (table.known()?, table.config());
            let snapshot = version.metadata.current_snapshot()?;
            Some((
                snapshot.id,
                config.iceberg_target_file_bytes,
                config.iceberg_maintenance_enable && may_have_work(snapshot),
            ))
        };
        let changed = table.changed.until(|| wanted().filter(|state| Some(*state) != examined));
        let state = if failed.is_empty() {
            Some(changed.await)
        } else {
            rt::timeout(exclusion, changed).await.ok().or(examined)
        };
        failed.retain(|_, (_, since)| since.elapsed() < exclusion);
        let (is_due, failed_before) = (state.is_some_and(|(_, _, is_due)| is_due), failed.len());
        let result = if is_due { Box::pin(merge_all_partitions(&table, &mut failed)).await } else { Ok(()) };
        table.note("merging files", failed.values().next().map_or(result.clone(), |(error, _)| Err(error.clone())));
        match result {
            Ok(()) if failed.len() > failed_before => {
                examined = None;
                rt::sleep(SHORT_ROUND).await;
            }
            Ok(()) => (examined, pause) = (state, table.limits.pause_max),
            Err(_) => {
                examined = None;
                rt::sleep(pause).await;
                pause = (2 * pause).min(table.limits.idle_interval);
            }
        }
    }
}

fn may_have_work(snapshot: &TableSnapshot) -> bool {
    snapshot.total("total-delete-files") != Some(0)
        || snapshot.total("total-data-files").is_none_or(|files| files > SMALL_FILES_MAX as u64)
}

async fn merge_all_partitions(table: &Table, failed: &mut FailedInputs) -> Result<(), TableError> {
    let (mut next, mut failure) = (Some((i32::MIN, Vec::new())), None);
    while let Some(first) = next.filter(|_| table.config().iceberg_maintenance_enable) {
        let memory = table.pool.reserve(table.pool.job_bytes()).await;
        let (begun, version) = (rt::now(), table.known().ok_or(TableError::Conflict)?);
        let target_bytes = table.config().iceberg_target_file_bytes.unsigned_abs();
        let time_max = ROUND_TIME_MAX.min(table.limits.file_age_max / 4);
        let round =
            MergeRound::run(&SnapshotFiles::of(table, &version), &first, target_bytes, time_max, failed).await?;
        drop(memory);
        (next, failure) = (round.next, failure.or(round.failure));
        if round.merges.is_empty() && !round.has_dangling_deletes {
            rt::sleep((IDLE_FACTOR * begun.elapsed().saturating_sub(SHORT_ROUND)).min(table.limits.idle_interval))
                .await;
        } else {
            let turn = table.begin().await?;
            let change = rewrite::replacement(&SnapshotFiles::of(table, &turn.loaded()), round.merges).await?;
            commit_files(turn, change).await?;
        }
    }
    failure.map_or(Ok(()), Err)
}

impl MergeRound {
    /// Copies files of the table partitions from `first` on, within the memory of one job.
    pub(super) async fn run(
        files: &SnapshotFiles,
        first: &PartitionOfSpec,
        target_bytes: u64,
        time_max: Duration,
        failed: &mut FailedInputs,
    ) -> Result<MergeRound, TableError> {
        let (mut round, memory_bytes) = (MergeRound::default(), files.pool.job_bytes());
        let target_bytes = target_bytes.min(memory_bytes / OUTPUT_PART);
        let partitions = round.list(files, first, target_bytes, failed).await?;
        let begun = rt::now();
        for (partition, eligible) in partitions {
            if round.merges.len() >= MERGES_MAX || (!round.merges.is_empty() && begun.elapsed() >= time_max) {
                round.next = Some(partition);
                break;
            }
            let groups = plan::merges(&Vec::from_iter(eligible.iter().map(sizes_of)), target_bytes);
            let mut eligible = Vec::from_iter(eligible.into_iter().map(Some));
            for group in groups {
                let group = group.into_iter().filter_map(|index| eligible[index].take()).collect();
                match Box::pin(rewrite::copy(files, group, memory_bytes as usize)).await {
                    Ok(merged) => round.merges.push(merged),
                    Err(MergeFailure::Input(path, error)) => _ = failed.insert(path, (error, rt::now())),
                    Err(MergeFailure::Output(error)) => round.failure = Some(error),
                }
            }
            rt::yield_now().await;
        }
        Ok(round)
    }

    /// Returns the eligible files of as many table partitions from `first` on as fit the memory.
    async fn list(
        &mut self,
        files: &SnapshotFiles,
        first: &PartitionOfSpec,
        target_bytes: u64,
        failed: &FailedInputs,
    ) -> Result<BTreeMap<PartitionOfSpec, Vec<LiveDataFile>>, TableError> {
        let memory_bytes = files.pool.job_bytes();
        let count_max = PARTITION_FILES_MAX.max((memory_bytes / ENTRIES_PART / ENTRY_BYTES) as usize);
        let (mut partitions, mut count) = (BTreeMap::<_, Vec<_>>::new(), 0);
        let mut listing = files.list(Vec::new()).await?;
        while let Some(live) = listing.next().await? {
            let partition = partition_of(&live.entry.file);
            let is_in_round = *first <= partition && self.next.as_ref().is_none_or(|next| partition < *next);
            let is_usable = can_copy(&live, memory_bytes) && !failed.contains_key(&live.entry.file.path);
            if !is_in_round || !is_usable || !sizes_of(&live).is_eligible(target_bytes) {
                continue;
            }
            let eligible = partitions.entry(partition).or_default();
            if eligible.len() < PARTITION_FILES_MAX {
                eligible.push(live);
                count += 1;
            }
            if count > count_max
                && let Some((last, dropped)) = partitions.pop_last()
            {
                (self.next, count) = (Some(last), count - dropped.len());
            }
        }
        self.has_dangling_deletes = !listing.into_dangling().is_empty();
        Ok(partitions)
    }
}

fn can_copy(live: &LiveDataFile, memory_bytes: u64) -> bool {
    let file = &live.entry.file;
    // A file of another engine may be a single row group, which is fetched as a whole.
    let bytes = if created_ms(&file.path).is_some() { sizes_of(live).live_bytes } else { file.size_bytes };
    let is_parquet = live.deletes().into_iter().chain([file]).all(|file| file.other_format.is_none());
    is_parquet && !live.has_equality_deletes && bytes <= memory_bytes / OUTPUT_PART
}

fn sizes_of(live: &LiveDataFile) -> MergeCandidate {
    let file = &live.entry.file;
    let deleted_rows: f64 = live.own_deletes.iter().map(|entry| entry.file.record_count as f64).sum();
    let deleted_bytes =
        ((file.size_bytes as f64 * deleted_rows / file.record_count.max(1) as f64) as u64).min(file.size_bytes);
    MergeCandidate { live_bytes: file.size_bytes - deleted_bytes, deleted_bytes, delete_files: live.deletes().len() }
}
