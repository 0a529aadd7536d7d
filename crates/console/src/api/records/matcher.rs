//! Decides which records of a fetch match the filter.
//!
//! A regular expression can take seconds for one large record, and would delay the clients of the
//! shard. Such a filter is evaluated beforehand, on the pool for blocking work. So is every filter
//! on records that are decoded by their schemas.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use ailurus_filter::Filter;
use ailurus_record::Record;
use ailurus_registry_client::RegistryFailure;
use ailurus_rt as rt;

use super::decoding::{DecodedMatches, DecodedSelection, TopicSchemas};
use super::fetched::ReadableBatches;
use super::pool::PoolThread;
use super::shown::{ShownExtent, ShownRecord, size_of_record};

/// Memory of the records that are decoded for one evaluation beforehand.
const CANDIDATES_BYTES_MAX: usize = 2 << 20;
/// Size of the records in one job of the pool. The time is looked at between jobs.
const JOB_BYTES: usize = 32 << 10;
/// Decoded matches after which an evaluation ends: as many as one response takes.
const DECODED_MATCHES_MAX: usize = 500;

/// The test for the records of one fetch.
pub(super) enum RecordMatcher<'a> {
    All,
    Filter(&'a Filter),
    /// The matching offsets, in ascending order.
    Offsets(Vec<i64>),
    /// The matches, with their decoded keys and values.
    Decoded(DecodedMatches),
}

impl<'a> RecordMatcher<'a> {
    /// Returns the test for the records at `offsets`. If not all of them can be evaluated before
    /// `deadline`, `fetched` is made to end earlier, but after at least one record.
    pub(super) async fn prepare(
        filter: Option<&'a Arc<Filter>>,
        partition: i32,
        fetched: &mut ReadableBatches,
        offsets: Range<i64>,
        deadline: rt::Instant,
    ) -> RecordMatcher<'a> {
        let filter = match filter {
            None => return RecordMatcher::All,
            Some(filter) if !filter.has_regex() => return RecordMatcher::Filter(filter),
            Some(filter) => filter,
        };
        let (jobs, next) = candidates(fetched.clone(), offsets.clone(), deadline).await;
        fetched.evaluated = offsets.start..next;
        let mut matching = Vec::new();
        for (index, job) in jobs.into_iter().enumerate() {
            if index > 0 && rt::now() >= deadline {
                fetched.evaluated.end = job[0].offset.0;
                break;
            }
            let (filter, thread) = (filter.clone(), PoolThread::acquire().await);
            let evaluate = move || {
                let _thread = thread;
                let found = job.iter().filter(|record| filter.matches(partition, record));
                found.map(|record| record.offset.0).collect::<Vec<_>>()
            };
            matching.extend(rt::run_blocking(evaluate).await);
        }
        RecordMatcher::Offsets(matching)
    }

    /// Like [`RecordMatcher::prepare`], for a search that decodes records with these schemas.
    pub(super) async fn decode(
        schemas: &TopicSchemas,
        selection: DecodedSelection,
        fetched: &mut ReadableBatches,
        offsets: Range<i64>,
        deadline: rt::Instant,
    ) -> Result<RecordMatcher<'a>, RegistryFailure> {
        let (jobs, next) = candidates(fetched.clone(), offsets.clone(), deadline).await;
        fetched.evaluated = offsets.start..next;
        let (mut matches, mut is_enough) = (DecodedMatches::default(), false);
        for mut job in jobs {
            while let Some(record) = job.first() {
                if is_enough {
                    fetched.evaluated.end = record.offset.0;
                    return Ok(RecordMatcher::Decoded(matches));
                }
                selection.step(schemas, &mut job, &mut matches).await?;
                let is_full = matches.records.len() >= DECODED_MATCHES_MAX || matches.weight >= CANDIDATES_BYTES_MAX;
                is_enough = is_full || rt::now() >= deadline;
            }
        }
        Ok(RecordMatcher::Decoded(matches))
    }

    /// Returns whether the records were evaluated beforehand.
    pub(super) fn is_evaluated(&self) -> bool {
        matches!(self, RecordMatcher::Offsets(_) | RecordMatcher::Decoded(_))
    }

    /// Returns a record as it is shown, if it matches.
    pub(super) fn select(&self, partition: i32, record: &Record, extent: ShownExtent) -> Option<ShownRecord> {
        let is_match = match self {
            RecordMatcher::All => true,
            RecordMatcher::Filter(filter) => filter.matches(partition, record),
            RecordMatcher::Offsets(offsets) => offsets.binary_search(&record.offset.0).is_ok(),
            RecordMatcher::Decoded(matches) => return matches.records.get(&record.offset.0).cloned(),
        };
        is_match.then(|| ShownRecord::new(partition, record, extent))
    }
}

/// Returns the first records at `offsets` in jobs that are not empty, and the offset after them.
async fn candidates(fetched: ReadableBatches, offsets: Range<i64>, deadline: rt::Instant) -> (Vec<Vec<Record>>, i64) {
    let mut jobs: Vec<Vec<Record>> = Vec::new();
    let (mut bytes, mut job_began) = (0, 0);
    let collect = |record: &Record| {
        if bytes >= CANDIDATES_BYTES_MAX {
            return ControlFlow::Break(());
        }
        match jobs.last_mut() {
            Some(job) if bytes - job_began < JOB_BYTES => job.push(record.clone()),
            _ => {
                jobs.push(vec![record.clone()]);
                job_began = bytes;
            }
        }
        bytes += size_of::<Record>() + size_of_record(record) + 2 * record.headers.len();
        ControlFlow::Continue(())
    };
    let next = fetched.read(offsets, deadline, collect).await.next;
    (jobs, next)
}
