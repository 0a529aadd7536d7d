//! Since when objects are retired. An object is deleted only after it has been retired for the
//! delay of its topic.
//!
//! A sweep writes what it has newly retired to one *notice* in the store, so the delay survives
//! the controller. Below format level 3 there are no notices, and a new controller begins the delay
//! again. A lost notice has the same effect. `docs/formats/tier.md` describes the format.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_base::crc::crc32c;
use ailurus_model::{Format, Offset, TopicId, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::ObjectName;
use bytes::{BufMut, Bytes};
use serde::{Deserialize, Serialize};

/// The folder of the notices.
const RETIRED_FOLDER: &str = "retired";

const FORMAT_VERSION: u8 = Format::Notice.only_version() as u8;
/// The last bytes of every notice.
const MAGIC: &[u8; 7] = b"AILGONE";
/// Entries in one notice. Each has at most 60 bytes.
const ENTRIES_MAX: usize = 1 << 14;
/// All notices are merged when their number reaches this value plus twice the number that the
/// entries would fill. A notice stays while any of its entries is in use, which for a deleted topic
/// exceeds a day.
const SPARE_NOTICES_MAX: usize = 16;
/// A larger object is not read, because no broker has written it.
const NOTICE_BYTES_MAX: u64 = 64 * ENTRIES_MAX as u64;
/// Complete sweeps for which an entry stays although no object uses it. A new leader gives no
/// answer for a moment, and its objects must not begin their delay again because of that.
const IDLE_SWEEPS_MAX: u8 = 3;
/// Reads with a wrong checksum, after which a notice counts as damaged.
const ATTEMPTS_MAX: u32 = 3;

/// One or more objects that are retired together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(super) enum Retired {
    /// The own objects of a partition that begin at or before the offset. One entry covers all that
    /// retention has removed between two sweeps.
    UpTo(TopicIdPartition, Offset),
    /// The object with this id. The delay of the topic applies to it.
    Object(u128, TopicId),
    /// All objects of a deleted topic. The number of its refoundings tells deletions apart.
    Topic(TopicId, u16),
}

impl Retired {
    /// Returns the topic whose delay applies.
    pub(super) fn topic(self) -> TopicId {
        match self {
            Retired::UpTo(partition, _) => partition.topic,
            Retired::Object(_, topic) | Retired::Topic(topic, _) => topic,
        }
    }
}

#[derive(Clone, Copy)]
struct Retirement {
    since_ms: i64,
    /// The id of the notice with the entry, once the store has it.
    notice: Option<u128>,
    /// The number of complete sweeps since the entry has last applied to an object.
    idle_sweeps: u8,
}

/// The retired objects of one generation.
pub(super) struct RetiredObjects {
    generation: u32,
    entries: BTreeMap<Retired, Retirement>,
    /// The notices of this generation that were read or written.
    known: BTreeSet<u128>,
    /// The notices of earlier generations. A restore may have listed their objects again.
    former: Vec<String>,
    /// The highest offset of each partition that this sweep has newly retired.
    advanced: BTreeMap<TopicIdPartition, Offset>,
}

impl RetiredObjects {
    pub(super) fn new(generation: u32) -> RetiredObjects {
        let (entries, known, former, advanced) = Default::default();
        RetiredObjects { generation, entries, known, former, advanced }
    }

    /// Begins a sweep, and reads the notices that other controllers have written.
    pub(super) async fn begin(&mut self, store: &ObjectStore) -> Result<(), ObjectStoreError> {
        self.former.clear();
        self.advanced.clear();
        let mut listed = BTreeSet::new();
        for name in store.list_all(RETIRED_FOLDER).await? {
            match parse_name(&name) {
                Some((generation, id)) if generation == self.generation => _ = listed.insert(id),
                Some((generation, _)) if generation < self.generation => self.former.push(name),
                Some(_) | None => {}
            }
        }
        // The entries of a notice that has disappeared are written again.
        self.known.retain(|id| listed.contains(id));
        self.entries.values_mut().for_each(|entry| entry.notice = entry.notice.filter(|id| listed.contains(id)));
        for id in Vec::from_iter(listed.difference(&self.known).copied()) {
            for (retired, since_ms) in read(store, name_of(self.generation, id)).await? {
                let new = Retirement { since_ms, notice: Some(id), idle_sweeps: 0 };
                let entry = self.entries.entry(retired).or_insert(new);
                // The later time is the safe one.
                if entry.since_ms <= since_ms {
                    *entry = new;
                }
            }
            self.known.insert(id);
            rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Returns the entry that covers an object, if that is retired.
    pub(super) fn entry_of(&self, name: ObjectName) -> Option<Retired> {
        let first = |keys| self.entries.range(keys).next().map(|(retired, _)| *retired);
        let by_id = first(Retired::Object(name.id(), TopicId(0))..=Retired::Object(name.id(), TopicId(u128::MAX)));
        by_id.or_else(|| match name {
            ObjectName::Own { partition, base, .. } => {
                first(Retired::UpTo(partition, base)..=Retired::UpTo(partition, Offset(i64::MAX)))
            }
            ObjectName::Shared(_) => None,
        })
    }

    /// Keeps the entry of an object, if it has one, although this sweep does not judge the object.
    pub(super) fn keep(&mut self, name: ObjectName) {
        if let Some(entry) = self.entry_of(name).and_then(|retired| self.entries.get_mut(&retired)) {
            entry.idle_sweeps = 0;
        }
    }

    /// Retires objects unless they are retired already, and returns for how many milliseconds they
    /// have been.
    pub(super) fn retire(&mut self, retired: Retired, now_ms: i64) -> i64 {
        let entry = match retired {
            Retired::UpTo(partition, base) => {
                let covering = self.entries.range_mut(retired..=Retired::UpTo(partition, Offset(i64::MAX))).next();
                let Some((_, entry)) = covering else {
                    self.advanced.entry(partition).and_modify(|it| *it = base.max(*it)).or_insert(base);
                    return 0;
                };
                entry
            }
            _ => self.entries.entry(retired).or_insert(Retirement { since_ms: now_ms, notice: None, idle_sweeps: 0 }),
        };
        entry.idle_sweeps = 0;
        now_ms.saturating_sub(entry.since_ms).max(0)
    }

    /// Ends a sweep. If it `is_complete`, entries without objects are dropped in time.
    pub(super) fn end(&mut self, now_ms: i64, is_complete: bool) {
        self.entries.values_mut().for_each(|entry| entry.idle_sweeps += u8::from(is_complete));
        self.entries.retain(|_, entry| entry.idle_sweeps <= IDLE_SWEEPS_MAX);
        for (partition, base) in std::mem::take(&mut self.advanced) {
            let entry = Retirement { since_ms: now_ms, notice: None, idle_sweeps: 0 };
            self.entries.insert(Retired::UpTo(partition, base), entry);
        }
        if self.used_notices().len() >= SPARE_NOTICES_MAX + 2 * self.entries.len() / ENTRIES_MAX {
            // The sweep writes these entries again before it deletes the spent notices.
            self.entries.values_mut().for_each(|entry| entry.notice = None);
        }
    }

    fn used_notices(&self) -> BTreeSet<u128> {
        self.entries.values().filter_map(|entry| entry.notice).collect()
    }

    /// Returns a new notice with entries that the store lacks, if there are any.
    pub(super) fn next_notice(&self) -> Option<RetirementNotice> {
        let unsaved = self.entries.iter().filter(|(_, entry)| entry.notice.is_none()).take(ENTRIES_MAX);
        let entries: Vec<_> = unsaved.map(|(retired, entry)| (*retired, entry.since_ms)).collect();
        let id = (!entries.is_empty()).then(rt::random_u128)?;
        Some(RetirementNotice { name: name_of(self.generation, id), content: encode(&entries), id, entries })
    }

    /// Records that the store has `notice`.
    pub(super) fn note_written(&mut self, notice: &RetirementNotice) {
        self.known.insert(notice.id);
        for (retired, _) in &notice.entries {
            self.entries.entry(*retired).and_modify(|entry| entry.notice = Some(notice.id));
        }
    }

    /// Returns the names of the notices that have no entry in use.
    pub(super) fn spent_notices(&self) -> Vec<String> {
        let used = self.used_notices();
        let spent = self.known.difference(&used).map(|id| name_of(self.generation, *id));
        spent.chain(self.former.iter().cloned()).collect()
    }
}

/// A notice that is about to be written.
pub(super) struct RetirementNotice {
    pub(super) name: String,
    pub(super) content: Bytes,
    id: u128,
    entries: Vec<(Retired, i64)>,
}

fn name_of(generation: u32, id: u128) -> String {
    format!("{RETIRED_FOLDER}/{generation}-{id:032x}")
}

fn parse_name(name: &str) -> Option<(u32, u128)> {
    let (generation, id) = name.strip_prefix(RETIRED_FOLDER)?.strip_prefix('/')?.split_once('-')?;
    let (generation, id) = (generation.parse().ok()?, u128::from_str_radix(id, 16).ok()?);
    (name_of(generation, id) == name).then_some((generation, id))
}

fn encode(entries: &[(Retired, i64)]) -> Bytes {
    let mut body = postcard::to_vec(entries).expect("entries are plain data");
    body.put_u32_le(crc32c(&body));
    body.put_u8(FORMAT_VERSION);
    body.put_slice(MAGIC);
    body.into()
}

fn decode(bytes: &[u8]) -> Option<Vec<(Retired, i64)>> {
    let (body, crc) = bytes.strip_suffix(MAGIC)?.strip_suffix(&[FORMAT_VERSION])?.split_last_chunk()?;
    (crc32c(body) == u32::from_le_bytes(*crc)).then(|| postcard::from_bytes(body).ok())?
}

/// Returns the entries of a notice. One that is missing or damaged has none.
async fn read(store: &ObjectStore, name: String) -> Result<Vec<(Retired, i64)>, ObjectStoreError> {
    let size = match store.size(name.clone()).await {
        Err(ObjectStoreError::NotFound) => return Ok(Vec::new()),
        size => size?,
    };
    for _ in (0..ATTEMPTS_MAX).take_while(|_| (1..=NOTICE_BYTES_MAX).contains(&size)) {
        if let Some(entries) = decode(&store.get(name.clone(), 0..size).await?) {
            return Ok(entries);
        }
    }
    tracing::warn!(object = name, "a notice of retired objects is damaged, so their delay begins again");
    Ok(Vec::new())
}

#[cfg(test)]
mod tests {
    use ailurus_model::PartitionId;

    use super::*;

    const PARTITION: TopicIdPartition = TopicIdPartition { topic: TopicId(9), partition: PartitionId(3) };

    #[test]
    fn the_first_version_is_read_and_written_unchanged() {
        const FIXTURE: &[u8] = include_bytes!("../../testdata/v1.notice");
        let kinds =
            [Retired::UpTo(PARTITION, Offset(5)), Retired::Object(7, TopicId(9)), Retired::Topic(TopicId(9), 2)];
        let entries = kinds.map(|retired| (retired, 1000));
        assert_eq!((&encode(&entries)[..], decode(FIXTURE)), (FIXTURE, Some(entries.to_vec())));
        for position in 0..FIXTURE.len() {
            let mut wrong = FIXTURE.to_vec();
            wrong[position] ^= 1;
            assert_eq!((decode(&wrong), decode(&FIXTURE[..position])), (None, None));
        }
    }

    #[test]
    fn merging_limits_the_notices_and_keeps_the_retirement_times() {
        let (mut retired, mut written) = (RetiredObjects::new(0), 0);
        for sweep in 0..100_i64 {
            for topic in 0..=sweep {
                assert_eq!(retired.retire(Retired::Topic(TopicId(topic as u128), 0), sweep), sweep - topic);
            }
            retired.end(sweep, true);
            let unsaved = retired.entries.iter().filter(|(_, entry)| entry.notice.is_none());
            let entries: Vec<_> = unsaved.map(|(retired, entry)| (*retired, entry.since_ms)).collect();
            written += entries.len();
            let notice = RetirementNotice { name: String::new(), content: Bytes::new(), id: sweep as u128, entries };
            retired.note_written(&notice);
            assert!(retired.known.len() - retired.spent_notices().len() < 20, "after sweep {sweep}");
        }
        assert!(written < 500, "{written} entries were written");
    }

    #[test]
    fn an_entry_without_objects_does_not_shorten_the_delay_of_a_later_object() {
        for (is_complete, age_ms) in [(true, 0), (false, 900)] {
            let (mut retired, object) = (RetiredObjects::new(0), Retired::UpTo(PARTITION, Offset(5)));
            retired.retire(object, 100);
            (0..IDLE_SWEEPS_MAX + 2).for_each(|_| retired.end(100, is_complete));
            assert_eq!(retired.retire(object, 1000), age_ms);
        }
    }

    #[test]
    fn an_expired_object_has_the_time_of_the_sweep_that_first_covered_it() {
        let (mut retired, up_to) = (RetiredObjects::new(0), |base| Retired::UpTo(PARTITION, Offset(base)));
        assert_eq!([10, 0].map(|base| retired.retire(up_to(base), 100)), [0, 0]);
        retired.end(100, true);
        assert_eq!([20, 10, 0].map(|base| retired.retire(up_to(base), 150)), [0, 50, 50]);
        retired.end(150, true);
        assert_eq!([20, 10, 30].map(|base| retired.retire(up_to(base), 200)), [50, 100, 0]);
    }
}
