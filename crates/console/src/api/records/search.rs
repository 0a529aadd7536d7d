//! One request of a search: merges the scans of all partitions by timestamp.
//!
//! A match is returned only when no other partition can still have an earlier one, judging by the
//! timestamps that the scans have reached. The order is exact if timestamps rise in each partition.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::pin::pin;
use std::time::Duration;

use ailurus_client::{ClientError, Isolation};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::cursor::{ScanPosition, SearchCursor};
use super::decoding::{DecodedMatches, DecodedSelection, TopicSchemas};
use super::fetched::ReadableBatches;
use super::matcher::RecordMatcher;
use super::query::{RecordSearchPage, SearchOutcome, SearchProgress, SearchQuery, StartPoint};
use super::scan::{Allowance, PartitionScan, ScanCounts, Selection, window_bytes};
use super::shown::ShownRecord;
use super::source::{EARLIEST, LATEST, ReaderQueue, TopicReader};
use crate::http::ApiError;
use crate::shard::WorkContext;

/// Time for which one request scans. Windows that have been begun get the same time again.
const SCAN_TIME: Duration = Duration::from_millis(400);
/// Size of the keys and values after which one request stops scanning.
const SCAN_BYTES_MAX: u64 = 512 << 20;
/// Size of the matches after which a response is full.
const RESPONSE_BYTES_MAX: usize = 2 << 20;
/// Size of the matches that wait for their turn. Further ones are forgotten and found again.
const WAITING_BYTES_MAX: usize = 2 << 20;
/// Matches that a partition may hold beyond its even share of a response.
const SPARE_MATCHES: usize = 8;
/// Size of the matches that the partition whose turn it is may hold in any case.
const NEXT_BYTES_MIN: usize = 256 << 10;
/// Interval at which a waiting search looks for new records and leaders.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time for which a search without matches waits for leaders. A new topic has none at first.
const LEADER_WAIT: Duration = Duration::from_secs(1);
/// Notes of each kind in a response.
const NOTES_MAX: usize = 3;

/// Runs one request of a search.
pub(super) async fn run(context: &WorkContext, topic: &str, query: &SearchQuery) -> Result<RecordSearchPage, ApiError> {
    let began = rt::now();
    let mut search = TopicSearch::new(TopicReader::open(&context.client, topic, query.isolation).await?, query)?;
    if let Some(formats) = query.formats {
        search.schemas = Some(TopicSchemas::open(&context.client, topic, formats).await?);
    }
    loop {
        search.locate().await?;
        // A search that does not follow keeps these ends, even if a transaction commits meanwhile.
        let mut held_back = if query.wait.is_none() { search.notes_on_transactions().await } else { Vec::new() };
        let turn = context.shard.part::<ReaderQueue>().turn().await;
        let outcome = rt::deferring(pin!(search.scan())).await?;
        drop(turn);
        let patience = match outcome {
            SearchOutcome::End => query.wait.unwrap_or_default(),
            SearchOutcome::Unavailable => query.wait.unwrap_or(LEADER_WAIT),
            SearchOutcome::Limit | SearchOutcome::Budget => Duration::ZERO,
        };
        if !search.records.is_empty() || rt::now() + POLL_INTERVAL > began + patience {
            if query.wait.is_some() {
                held_back = search.notes_on_transactions().await;
            }
            return Ok(search.finish(outcome, held_back));
        }
        rt::sleep(POLL_INTERVAL).await;
        search.retry_failed().await?;
    }
}

struct TopicSearch<'a> {
    source: TopicReader,
    query: &'a SearchQuery,
    /// The source of the schemas, if the search decodes records.
    schemas: Option<TopicSchemas>,
    /// The cursor without its positions, which are in `scans`.
    cursor: SearchCursor,
    scans: BTreeMap<i32, PartitionScan>,
    /// Partitions that this request does not read any further.
    failed: BTreeMap<i32, ClientError>,
    records: Vec<ShownRecord>,
    records_weight: usize,
    scanned: ScanCounts,
    /// The end offset of each queried partition, as this request first knew it.
    first_ends: BTreeMap<i32, i64>,
    /// The notes on records that were skipped or deleted.
    notes: BTreeSet<String>,
}

impl<'a> TopicSearch<'a> {
    fn new(source: TopicReader, query: &'a SearchQuery) -> Result<TopicSearch<'a>, ApiError> {
        query.partitions.iter().try_for_each(|one| source.check_partition(*one)).map_err(ApiError::invalid)?;
        let mut cursor = query.cursor.clone().unwrap_or_else(|| SearchCursor {
            topic: source.topic().id.0,
            is_backwards: query.start == StartPoint::Newest,
            partitions_count: source.partitions_count(),
            offsets_total: 0,
            positions: Vec::new(),
        });
        if cursor.topic != source.topic().id.0 {
            return Err(ApiError::conflict("The search began in another topic, or this topic was created anew."));
        }
        let is_wanted = |at: &ScanPosition| match query.partitions.is_empty() {
            true => (0..source.partitions_count()).contains(&at.partition),
            false => query.partitions.binary_search(&at.partition).is_ok(),
        };
        let positions = std::mem::take(&mut cursor.positions).into_iter().filter(is_wanted);
        let scans = positions.map(|at| (at.partition, PartitionScan::new(at, cursor.is_backwards))).collect();
        let (schemas, failed, records, scanned, first_ends, notes) = Default::default();
        Ok(TopicSearch {
            source,
            query,
            schemas,
            cursor,
            scans,
            failed,
            records,
            records_weight: 0,
            scanned,
            first_ends,
            notes,
        })
    }

    /// Finds the offsets of partitions that have none yet, and the new ends if the search follows.
    async fn locate(&mut self) -> Result<(), ApiError> {
        let follows = self.query.wait.is_some();
        let count = self.source.partitions_count();
        let mut partitions = match self.query.partitions.is_empty() {
            true => (0..if follows { count } else { count.min(self.cursor.partitions_count) }).collect(),
            false => self.query.partitions.clone(),
        };
        partitions.retain(|partition| follows || !self.scans.contains_key(partition));
        let mut ends = self.offsets(&partitions, LATEST).await?;
        ends.retain(|partition, end| {
            self.first_ends.entry(*partition).or_insert(self.scans.get(partition).map_or(*end, PartitionScan::end));
            let added = self.scans.get_mut(partition).map(|scan| scan.extend_to(*end));
            self.cursor.offsets_total = self.cursor.offsets_total.saturating_add(added.unwrap_or(0));
            added.is_none()
        });
        let new: Vec<i32> = ends.keys().copied().collect();
        let span = self.even_share(new.len()).matches as i64;
        let timestamp = if let StartPoint::Time(time) = self.query.start { time } else { EARLIEST };
        for (partition, first) in self.offsets(&new, timestamp).await? {
            let Some(&end) = ends.get(&partition) else { continue };
            let start = match self.query.start {
                StartPoint::End if partition < self.cursor.partitions_count => end,
                StartPoint::Offset(offset) => offset.max(first),
                _ if first < 0 => end,
                _ => first,
            };
            let position = ScanPosition { partition, left: start..end.max(start), reached_ms: None, span };
            self.cursor.offsets_total = self.cursor.offsets_total.saturating_add(offsets_left(&position));
            self.scans.insert(partition, PartitionScan::new(position, self.cursor.is_backwards));
        }
        Ok(())
    }

    /// Returns notes on the partitions whose end an open transaction has held in place.
    async fn notes_on_transactions(&self) -> Vec<String> {
        if self.query.isolation != Isolation::ReadCommitted {
            return Vec::new();
        }
        let ends = &self.first_ends;
        let readable: Vec<i32> =
            ends.keys().copied().filter(|partition| !self.failed.contains_key(partition)).collect();
        let all = self.source.uncommitted().offsets(&readable, LATEST).await;
        let is_behind = |partition: &i32, end: i64| ends.get(partition).is_some_and(|stable| *stable < end);
        let behind = all.iter().filter(|(partition, end)| end.as_ref().is_ok_and(|end| is_behind(partition, *end)));
        // Records may have arrived between the two questions. Only an end that stays is held back.
        let behind: Vec<i32> = behind.map(|(partition, _)| *partition).collect();
        let held = self.source.offsets(&behind, LATEST).await.into_iter().filter_map(|(partition, stable)| {
            let offset = stable.ok().filter(|stable| ends.get(&partition) == Some(stable))?;
            Some(format!("An open transaction hides partition {partition} from offset {offset} on."))
        });
        held.take(NOTES_MAX).collect()
    }

    /// Returns the offsets of the partitions whose leaders answer.
    async fn offsets(&mut self, partitions: &[i32], timestamp: i64) -> Result<BTreeMap<i32, i64>, ApiError> {
        let mut found = BTreeMap::new();
        for (partition, answer) in self.source.offsets(partitions, timestamp).await {
            match answer {
                Ok(offset) => found.extend([(partition, offset)]),
                Err(error) => self.fail(partition, error)?,
            }
        }
        Ok(found)
    }

    /// Collects matches until the response is full, the time is up, or nothing can be read.
    async fn scan(&mut self) -> Result<SearchOutcome, ApiError> {
        let deadline = rt::now() + SCAN_TIME;
        loop {
            let Some((_, next)) = self.ranks().min() else {
                return Ok(if self.failed.is_empty() { SearchOutcome::End } else { SearchOutcome::Unavailable });
            };
            if self.room() == 0 || self.records_weight >= RESPONSE_BYTES_MAX {
                return Ok(SearchOutcome::Limit);
            }
            if let Some(record) = self.scans.get_mut(&next).and_then(PartitionScan::take) {
                self.records_weight += record.weight();
                self.records.push(record);
                rt::yield_if_needed().await;
                continue;
            }
            let due = self.due(rt::now() >= deadline || self.scanned.bytes >= SCAN_BYTES_MAX);
            if due.is_empty() || rt::now() >= deadline + SCAN_TIME {
                return Ok(SearchOutcome::Budget);
            }
            self.read(&due).await?;
            self.shed_matches();
        }
    }

    /// Returns the rank and the number of each partition that has more to give.
    fn ranks(&self) -> impl Iterator<Item = (i64, i32)> {
        let readable = self.scans.iter().filter(|(partition, _)| !self.failed.contains_key(partition));
        readable.filter_map(|(partition, scan)| Some((scan.rank()?, *partition)))
    }

    fn ranked(&self) -> Vec<i32> {
        let mut ranks: Vec<_> = self.ranks().collect();
        ranks.sort_unstable();
        ranks.into_iter().map(|(_, partition)| partition).collect()
    }

    /// Returns the partitions and offsets to fetch from, the most urgent first.
    fn due(&self, is_ending: bool) -> Vec<(i32, i64)> {
        let due = self.ranked().into_iter().filter(|partition| !is_ending || self.scans[partition].is_in_window());
        due.filter_map(|partition| Some((partition, self.scans[&partition].fetch_offset()?))).collect()
    }

    async fn read(&mut self, due: &[(i32, i64)]) -> Result<(), ApiError> {
        let begun = rt::now();
        let mut answers = self.source.fetch(due).await;
        let fetches_in_time = SCAN_TIME.div_duration_f64(begun.elapsed());
        let (extent, deadline) = (self.query.extent, rt::now() + SCAN_TIME);
        let share = self.even_share(self.ranks().count());
        // One partition may have most of the records, so the one whose turn it is gets more.
        let for_next = Allowance { matches: self.room(), bytes: share.bytes.max(NEXT_BYTES_MIN) };
        for (index, &(partition, offset)) in due.iter().enumerate() {
            let allowance = if index == 0 { for_next } else { share };
            let Some(answer) = answers.remove(&partition) else { continue };
            match answer {
                Ok((mut fetched, share_bytes)) => {
                    let window_bytes = window_bytes(share_bytes, fetched.batches.size_in_bytes(), fetches_in_time);
                    let offsets = offset..self.scans[&partition].end();
                    let matcher = self.matcher(partition, &mut fetched, offsets, deadline).await?;
                    // Records that were matched in advance are kept even after the deadline.
                    let deadline = if matcher.is_evaluated() { rt::now() + SCAN_TIME } else { deadline };
                    let selection = Selection { matcher, extent, allowance, window_bytes, deadline };
                    let scan = self.scans.get_mut(&partition).expect("a due partition has a scan");
                    for (offsets, why) in scan.read(fetched, &selection, &mut self.scanned).await.skipped {
                        let (first, last) = (offsets.start, offsets.end - 1);
                        self.note(format!("Offsets {first} to {last} of partition {partition} were skipped: {why}."));
                    }
                }
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => self.trim(partition, error).await?,
                Err(error) => self.fail(partition, error)?,
            }
            if rt::now() >= deadline || self.waiting_bytes() > 2 * WAITING_BYTES_MAX {
                break;
            }
        }
        Ok(())
    }

    /// Returns the test for the records at `offsets`, as [`RecordMatcher::prepare`] does.
    async fn matcher(
        &mut self,
        partition: i32,
        fetched: &mut ReadableBatches,
        offsets: Range<i64>,
        deadline: rt::Instant,
    ) -> Result<RecordMatcher<'a>, ApiError> {
        let SearchQuery { filter, extent, .. } = self.query;
        let Some(schemas) = &self.schemas else {
            return Ok(RecordMatcher::prepare(filter.as_ref(), partition, fetched, offsets, deadline).await);
        };
        let selection = DecodedSelection { partition, filter: filter.clone(), extent: *extent };
        let matcher = Box::pin(RecordMatcher::decode(schemas, selection, fetched, offsets, deadline)).await?;
        if let RecordMatcher::Decoded(DecodedMatches { failure: Some(why), .. }) = &matcher {
            self.note(format!("Records of partition {partition} were filtered as they are stored, because {why}."));
        }
        Ok(matcher)
    }

    /// Moves a scan past records that retention has deleted since the search began.
    async fn trim(&mut self, partition: i32, error: ClientError) -> Result<(), ApiError> {
        let start = self.offsets(&[partition], EARLIEST).await?.remove(&partition);
        match start.zip(self.scans.get_mut(&partition)).is_some_and(|(start, scan)| scan.trim_to(start)) {
            true => self.note(format!("The oldest records of partition {partition} were deleted during the search.")),
            false => self.fail(partition, error)?,
        }
        Ok(())
    }

    /// Returns the matches that each of `partitions` partitions may hold.
    fn even_share(&self, partitions: usize) -> Allowance {
        let partitions = partitions.max(1);
        let matches = self.room().min(self.room() / partitions + SPARE_MATCHES);
        Allowance { matches, bytes: WAITING_BYTES_MAX.div_ceil(2 * partitions) }
    }

    fn waiting_bytes(&self) -> usize {
        self.scans.values().map(PartitionScan::weight).sum()
    }

    /// Forgets the matches whose turn is farthest away, if they take too much memory.
    fn shed_matches(&mut self) {
        if self.waiting_bytes() <= WAITING_BYTES_MAX {
            return;
        }
        let share = self.even_share(self.ranks().count());
        self.scans.values_mut().for_each(|scan| scan.keep_within(share.bytes, 1));
        let mut waiting = self.waiting_bytes();
        // The first partition keeps its matches, so that the search always advances.
        for partition in self.ranked().iter().skip(1).rev() {
            let scan = self.scans.get_mut(partition).expect("a ranked partition has a scan");
            if waiting > WAITING_BYTES_MAX && scan.weight() > 0 {
                waiting -= scan.weight();
                scan.forget();
            }
        }
    }

    /// Leaves a partition out of this request. A missing right ends the whole request.
    fn fail(&mut self, partition: i32, error: ClientError) -> Result<(), ApiError> {
        if error.code() == Some(ErrorCode::TopicAuthorizationFailed) {
            return Err(error.into());
        }
        self.scans.get_mut(&partition).into_iter().for_each(PartitionScan::forget);
        self.failed.entry(partition).or_insert(error);
        Ok(())
    }

    async fn retry_failed(&mut self) -> Result<(), ClientError> {
        if std::mem::take(&mut self.failed).is_empty() { Ok(()) } else { self.source.refresh().await }
    }

    /// Returns the number of records that the response still has room for.
    fn room(&self) -> usize {
        self.query.limit - self.records.len()
    }

    fn note(&mut self, note: String) {
        if self.notes.len() < NOTES_MAX {
            self.notes.insert(note);
        }
    }

    fn finish(self, outcome: SearchOutcome, held_back: Vec<String>) -> RecordSearchPage {
        let positions: Vec<ScanPosition> = self.scans.into_values().map(PartitionScan::into_position).collect();
        let progress = SearchProgress {
            scanned_records: self.scanned.records,
            scanned_bytes: self.scanned.bytes,
            offsets_total: self.cursor.offsets_total,
            offsets_left: positions.iter().map(offsets_left).fold(0, u64::saturating_add),
        };
        let failure = |(partition, error)| format!("Partition {partition} cannot be read at present: {error}.");
        let mut notes: Vec<String> = self.failed.iter().take(NOTES_MAX).map(failure).collect();
        if self.failed.len() > NOTES_MAX {
            notes.push(format!("In all, {} partitions cannot be read.", self.failed.len()));
        }
        notes.extend(held_back);
        notes.extend(self.notes);
        let cursor = SearchCursor { positions, ..self.cursor }.encode();
        RecordSearchPage { records: self.records, outcome, cursor, progress, notes }
    }
}

fn offsets_left(position: &ScanPosition) -> u64 {
    position.left.end.abs_diff(position.left.start)
}
