//! Fetch sessions (KIP-227): a consumer of a thousand partitions names them once, and from then on
//! only the changes.
//!
//! Each shard has its own cache of sessions. This module contains only their state and does no I/O.
//!
//! - If a request names a session that is not in the cache, it gets an error on which clients begin
//!   a new session. The session may belong to another shard, may have been evicted, or may be from
//!   before a restart.
//! - A session belongs to the principal that has begun it. For all others, it does not exist.
//! - If the cache is full and holds no old session, a fetch is answered without a session. Clients
//!   accept that.
//! - The cache limits both the number of sessions and the number of their partitions. A single
//!   request may name hundreds of thousands of partitions, and the session keeps them after the
//!   request has ended.
//! - Partitions that do not exist are kept in the session as well. Clients do not name them again,
//!   but want their records once the partitions exist.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_cluster::controller::topics::TOPIC_NAME_MAX;
use ailurus_rt::Instant;
use ailurus_security::Principal;
use ailurus_wire::{ErrorCode, Str, TopicId};

/// A session that was used within this time is not evicted for a new one (Kafka's
/// `min.incremental.fetch.session.eviction.ms`).
const EVICTABLE_AFTER: Duration = Duration::from_secs(120);

/// Largest number of bytes that one partition of a session takes: its entries in two maps that may
/// both be half empty, and a topic name of up to 249 bytes.
const PARTITION_BYTES: u64 = 512;
const _: () = assert!(TOPIC_NAME_MAX as u64 <= PARTITION_BYTES / 2);

/// A topic as the client identifies it: by name up to version 12, by id from version 13.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum TopicKey {
    Name(Str),
    Id(TopicId),
}

/// A partition as the client identifies it.
pub(crate) type PartitionKey = (TopicKey, i32);

/// The part of a fetch request that concerns one partition: the wanted offset, the limit and the
/// known epochs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PartitionFetch {
    pub(crate) offset: i64,
    pub(crate) max_bytes: i32,
    pub(crate) current_leader_epoch: i32,
    pub(crate) last_fetched_epoch: i32,
}

/// The offsets of a partition in the last response that contained them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SentOffsets {
    pub(crate) high_watermark: i64,
    pub(crate) last_stable: i64,
    pub(crate) log_start: i64,
}

/// A partition that a fetch wants, with its state in the session.
#[derive(Clone)]
pub(crate) struct WantedPartition {
    pub(crate) key: PartitionKey,
    pub(crate) partition_fetch: PartitionFetch,
    /// Partitions are served in the order of their turns. No turn is used twice in a session.
    pub(crate) turn: u64,
    pub(crate) told: Option<SentOffsets>,
}

struct CachedPartition {
    partition_fetch: PartitionFetch,
    turn: u64,
    told: Option<SentOffsets>,
}

/// One fetch session.
pub(crate) struct FetchSession {
    principal: Principal,
    epoch: i32,
    partitions: HashMap<PartitionKey, CachedPartition>,
    /// The number of partitions of each topic.
    topics: HashMap<TopicKey, usize>,
    /// The next turn. Partitions that returned records get a new one, so that none starves.
    next_turn: u64,
    last_used: Instant,
}

/// The fetch sessions of one shard.
pub(crate) struct Sessions {
    slots: usize,
    partitions_max: usize,
    /// Number of partitions in all sessions together.
    partitions: usize,
    by_id: HashMap<i32, FetchSession>,
    /// A lower bound of `last_used` of all sessions. Consumers without a session ask for one with
    /// each fetch, and must not cause a search of the full cache each time.
    used_since: Instant,
}

/// The principal, the session id and the epoch of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionRequest<'a> {
    pub(crate) principal: &'a Principal,
    pub(crate) id: i32,
    pub(crate) epoch: i32,
}

/// The partitions that a request names, and the form of its response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Fetchable {
    /// The session id in the response, or 0 for none.
    pub(crate) session: i32,
    /// Whether the response contains only the partitions with news.
    pub(crate) incremental: bool,
    /// The session epoch of the request.
    pub(crate) epoch: i32,
    /// An incremental fetch also wants the other partitions of its session.
    pub(crate) partitions: Vec<(PartitionKey, PartitionFetch)>,
    pub(crate) forgotten: Vec<PartitionKey>,
}

impl Sessions {
    /// Returns a cache for `slots` sessions, whose partitions take at most `bytes` bytes together.
    pub(crate) fn new(slots: usize, bytes: u64) -> Self {
        Sessions::bounded(slots, (bytes / PARTITION_BYTES) as usize)
    }

    fn bounded(slots: usize, partitions_max: usize) -> Self {
        Sessions { slots, partitions_max, partitions: 0, by_id: HashMap::default(), used_since: Instant::ZERO }
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Applies a request to its session.
    pub(crate) fn begin(
        &mut self,
        asked: SessionRequest<'_>,
        partition_fetches: Vec<(PartitionKey, PartitionFetch)>,
        forgotten: Vec<PartitionKey>,
        now: Instant,
        new_id: impl FnMut() -> i32,
    ) -> Result<Fetchable, ErrorCode> {
        if !matches!(asked.epoch, 0 | -1) {
            return self.go_on(asked, partition_fetches, forgotten, now);
        }
        // Epoch 0 begins a new session, and epoch -1 uses none. Both end the session that the
        // request names.
        if self.by_id.get(&asked.id).is_some_and(|session| session.principal == *asked.principal) {
            self.end(asked.id);
        }
        let session = match asked.epoch {
            0 if !partition_fetches.is_empty() => self.open(asked.principal, &partition_fetches, now, new_id),
            _ => 0,
        };
        Ok(Fetchable {
            session,
            incremental: false,
            epoch: asked.epoch,
            partitions: partition_fetches,
            forgotten: Vec::new(),
        })
    }

    fn go_on(
        &mut self,
        asked: SessionRequest<'_>,
        partition_fetches: Vec<(PartitionKey, PartitionFetch)>,
        forgotten: Vec<PartitionKey>,
        now: Instant,
    ) -> Result<Fetchable, ErrorCode> {
        let session = self.by_id.get_mut(&asked.id).filter(|session| session.principal == *asked.principal);
        let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != asked.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        let names = |topic: &TopicKey| matches!(topic, TopicKey::Name(_));
        let known = session.topics().next().map(names);
        if partition_fetches.iter().any(|(key, _)| known.is_some_and(|known| known != names(&key.0))) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.epoch = next_epoch(session.epoch);
        session.last_used = now;
        let before = session.len();
        session.forget(&forgotten);
        session.partition_fetch(&partition_fetches);
        self.partitions = self.partitions - before + session.len();
        if self.partitions > self.partitions_max {
            // On this error, the client names all of its partitions at once. If they are too many
            // for a session, it is served without one.
            self.end(asked.id);
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        let mut id = asked.id;
        if session.partitions.is_empty() {
            self.end(std::mem::take(&mut id));
        }
        Ok(Fetchable { session: id, incremental: true, epoch: asked.epoch, partitions: partition_fetches, forgotten })
    }

    /// Returns the session with this id.
    pub(crate) fn get(&self, id: i32) -> Option<&FetchSession> {
        self.by_id.get(&id)
    }

    /// Ends a session. Returns whether it existed.
    pub(crate) fn end(&mut self, id: i32) -> bool {
        self.take(id).is_some()
    }

    /// Removes a session and returns it, so that it can move with its connection.
    pub(crate) fn take(&mut self, id: i32) -> Option<FetchSession> {
        self.by_id.remove(&id).inspect(|session| self.partitions -= session.len())
    }

    /// Adds a session from another shard. Drops it if there is no space, or its id is in use.
    pub(crate) fn adopt(&mut self, id: i32, session: FetchSession, now: Instant) {
        if !self.by_id.contains_key(&id) && self.make_space(session.len(), now) {
            self.used_since = self.used_since.min(session.last_used);
            self.partitions += session.len();
            self.by_id.insert(id, session);
        }
    }

    /// Evicts old sessions until one with so many partitions fits. Returns false if it does not.
    fn make_space(&mut self, partitions: usize, now: Instant) -> bool {
        if partitions > self.partitions_max {
            return false;
        }
        while self.by_id.len() >= self.slots || self.partitions + partitions > self.partitions_max {
            if !self.evict(now) {
                return false;
            }
        }
        true
    }

    fn open(
        &mut self,
        principal: &Principal,
        partition_fetches: &[(PartitionKey, PartitionFetch)],
        now: Instant,
        mut new_id: impl FnMut() -> i32,
    ) -> i32 {
        if !self.make_space(partition_fetches.len(), now) {
            return 0;
        }
        let mut id = new_id();
        while id <= 0 || self.by_id.contains_key(&id) {
            id = new_id();
        }
        let mut session = FetchSession {
            principal: principal.clone(),
            epoch: 1,
            partitions: HashMap::default(),
            topics: HashMap::default(),
            next_turn: 0,
            last_used: now,
        };
        session.partition_fetch(partition_fetches);
        self.partitions += session.len();
        self.by_id.insert(id, session);
        id
    }

    fn evict(&mut self, now: Instant) -> bool {
        if now - self.used_since < EVICTABLE_AFTER {
            return false;
        }
        let Some((last_used, id)) = self.by_id.iter().map(|(id, session)| (session.last_used, *id)).min() else {
            return false;
        };
        self.used_since = last_used;
        now - last_used >= EVICTABLE_AFTER && self.end(id)
    }

    /// Records what the response contains about a partition. Returns whether the partition must be
    /// in the response even if it has no records.
    pub(crate) fn is_news(&mut self, session: i32, key: &PartitionKey, told: Option<SentOffsets>) -> bool {
        let Some(entry) = self.by_id.get_mut(&session).and_then(|session| session.partitions.get_mut(key)) else {
            return true;
        };
        // An error is reported every time. After an error, the offsets are reported again even if
        // they have not changed.
        let news = told.is_none() || entry.told != told;
        entry.told = told;
        news
    }

    /// Moves a partition that returned records to the end of the order.
    pub(crate) fn served(&mut self, session: i32, key: &PartitionKey) {
        if let Some(session) = self.by_id.get_mut(&session)
            && let Some(entry) = session.partitions.get_mut(key)
        {
            entry.turn = session.next_turn;
            session.next_turn += 1;
        }
    }
}

impl FetchSession {
    /// Returns the number of partitions.
    pub(crate) fn len(&self) -> usize {
        self.partitions.len()
    }

    /// Returns the topics of the partitions, each once.
    pub(crate) fn topics(&self) -> impl ExactSizeIterator<Item = &TopicKey> {
        self.topics.keys()
    }

    /// Returns all partitions, in the order in which they are served.
    pub(crate) fn all(&self) -> Vec<WantedPartition> {
        in_order(self.partitions.iter().collect())
    }

    /// Like [`FetchSession::all`], for the partitions that are among `keys`.
    pub(crate) fn select<'a>(&self, keys: impl Iterator<Item = &'a PartitionKey>) -> Vec<WantedPartition> {
        in_order(keys.filter_map(|key| self.partitions.get_key_value(key)).collect())
    }

    fn partition_fetch(&mut self, partition_fetches: &[(PartitionKey, PartitionFetch)]) {
        for (key, partition_fetch) in partition_fetches {
            match self.partitions.get_mut(key) {
                Some(entry) => entry.partition_fetch = *partition_fetch,
                None => self.add(key, *partition_fetch),
            }
        }
    }

    fn add(&mut self, (topic, partition): &PartitionKey, partition_fetch: PartitionFetch) {
        // The partitions of a topic share one copy of its name.
        let topic = self.topics.get_key_value(topic).map_or_else(|| topic.detached(), |(known, _)| known.clone());
        *self.topics.entry(topic.clone()).or_default() += 1;
        let entry = CachedPartition { partition_fetch, turn: self.next_turn, told: None };
        self.partitions.insert((topic, *partition), entry);
        self.next_turn += 1;
    }

    fn forget(&mut self, forgotten: &[PartitionKey]) {
        for key in forgotten {
            if self.partitions.remove(key).is_some() {
                let count = self.topics.get_mut(&key.0).expect("the topic of each partition is counted");
                *count -= 1;
                if *count == 0 {
                    self.topics.remove(&key.0);
                }
            }
        }
    }
}

/// Returns each of `entries` once, in the order of their turns.
fn in_order(mut entries: Vec<(&PartitionKey, &CachedPartition)>) -> Vec<WantedPartition> {
    entries.sort_by_key(|(_, entry)| entry.turn);
    entries.dedup_by_key(|(_, entry)| entry.turn);
    let wanted = |(key, &CachedPartition { partition_fetch, turn, told }): (&PartitionKey, &CachedPartition)| {
        WantedPartition { key: key.clone(), partition_fetch, turn, told }
    };
    entries.into_iter().map(wanted).collect()
}

impl From<(PartitionKey, PartitionFetch)> for WantedPartition {
    /// Returns a partition of a full fetch, which is served in the order of its request.
    fn from((key, partition_fetch): (PartitionKey, PartitionFetch)) -> Self {
        WantedPartition { key, partition_fetch, turn: 0, told: None }
    }
}

impl TopicKey {
    /// Returns a copy that does not keep the request's frame in memory.
    fn detached(&self) -> TopicKey {
        match self {
            TopicKey::Name(name) => TopicKey::Name(name.detached()),
            TopicKey::Id(id) => TopicKey::Id(*id),
        }
    }
}

/// Returns the epoch of the request after one with `epoch`.
pub(crate) fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(partition: i32) -> PartitionKey {
        (TopicKey::Name(Str::from_static("t")), partition)
    }

    fn partition_fetch(offset: i64) -> PartitionFetch {
        PartitionFetch { offset, max_bytes: 1, current_leader_epoch: -1, last_fetched_epoch: -1 }
    }

    fn partition_fetches(partitions: &[i32]) -> Vec<(PartitionKey, PartitionFetch)> {
        partitions.iter().map(|partition| (key(*partition), partition_fetch(0))).collect()
    }

    fn begin(
        sessions: &mut Sessions,
        (id, epoch): (i32, i32),
        partitions: &[i32],
        forgotten: &[i32],
        now: Instant,
    ) -> Result<(i32, Vec<i32>), ErrorCode> {
        let forgotten: Vec<PartitionKey> = forgotten.iter().copied().map(key).collect();
        let mut next = sessions.len() as i32;
        let new_id = || {
            next += 1;
            next
        };
        let fetchable = sessions.begin(
            SessionRequest { principal: &Principal::ANONYMOUS, id, epoch },
            partition_fetches(partitions),
            forgotten,
            now,
            new_id,
        )?;
        let wanted = match sessions.get(fetchable.session) {
            Some(session) => session.all().iter().map(|wanted| wanted.key.1).collect(),
            None => fetchable.partitions.iter().map(|(key, _)| key.1).collect(),
        };
        Ok((fetchable.session, wanted))
    }

    const NOW: Instant = Instant::ZERO;

    #[test]
    fn a_session_remembers_the_requested_partitions() {
        let mut sessions = Sessions::new(4, u64::MAX);
        assert_eq!(begin(&mut sessions, (0, 0), &[1, 2, 3], &[], NOW), Ok((1, vec![1, 2, 3])));
        assert_eq!(begin(&mut sessions, (1, 1), &[], &[], NOW), Ok((1, vec![1, 2, 3])));
        assert_eq!(begin(&mut sessions, (1, 2), &[4], &[2], NOW), Ok((1, vec![1, 3, 4])));
    }

    #[test]
    fn the_epoch_counts_every_request() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        assert_eq!(begin(&mut sessions, (1, 2), &[], &[], NOW), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(begin(&mut sessions, (9, 1), &[], &[], NOW), Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(begin(&mut sessions, (1, -2), &[1], &[], NOW), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(next_epoch(i32::MAX), 1);
    }

    #[test]
    fn a_full_fetch_ends_the_session_that_it_names() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        assert_eq!(begin(&mut sessions, (1, -1), &[1], &[], NOW), Ok((0, vec![1])));
        assert_eq!(sessions.len(), 0);
    }

    #[test]
    fn a_session_without_partitions_ends() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        assert_eq!(begin(&mut sessions, (1, 1), &[], &[1], NOW), Ok((0, vec![])));
        assert_eq!(sessions.len(), 0);
    }

    #[test]
    fn a_full_cache_evicts_only_old_sessions() {
        let mut sessions = Sessions::new(1, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        assert_eq!(begin(&mut sessions, (0, 0), &[2], &[], NOW), Ok((0, vec![2])));
        let later = NOW + EVICTABLE_AFTER;
        assert_eq!(begin(&mut sessions, (0, 0), &[2], &[], later), Ok((2, vec![2])));
        assert_eq!(begin(&mut sessions, (1, 1), &[], &[], later), Err(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn a_full_cache_is_searched_again_only_when_a_session_can_be_old() {
        let (mut sessions, mut other) = (Sessions::new(2, u64::MAX), Sessions::new(1, u64::MAX));
        let later = NOW + 5 * EVICTABLE_AFTER;
        let ids = [1, 2, 3].map(|partition| begin(&mut sessions, (0, 0), &[partition], &[], later).unwrap().0);
        assert_eq!((ids, sessions.used_since), ([1, 2, 0], later));
        begin(&mut other, (0, 0), &[4], &[], NOW).unwrap();
        sessions.end(2);
        sessions.adopt(9, other.take(1).unwrap(), later);
        assert_eq!(begin(&mut sessions, (0, 0), &[5], &[], later), Ok((3, vec![5])), "the adopted one is old");
    }

    #[test]
    fn the_partitions_of_all_sessions_are_bounded() {
        let mut sessions = Sessions::bounded(9, 5);
        assert_eq!(begin(&mut sessions, (0, 0), &[1, 2, 3, 4, 5, 6], &[], NOW), Ok((0, vec![1, 2, 3, 4, 5, 6])));
        assert_eq!(begin(&mut sessions, (0, 0), &[1, 2, 3], &[], NOW), Ok((1, vec![1, 2, 3])));
        assert_eq!(begin(&mut sessions, (0, 0), &[1, 2, 3], &[], NOW), Ok((0, vec![1, 2, 3])), "no space");
        assert_eq!(begin(&mut sessions, (0, 0), &[1, 2], &[], NOW), Ok((2, vec![1, 2])), "this has");
        assert_eq!(begin(&mut sessions, (1, 1), &[4], &[1], NOW), Ok((1, vec![2, 3, 4])), "one for another");
        assert_eq!(begin(&mut sessions, (1, 2), &[5], &[], NOW), Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!((sessions.len(), sessions.partitions), (1, 2), "what has grown too large has ended");
        let later = NOW + EVICTABLE_AFTER;
        assert_eq!(
            begin(&mut sessions, (0, 0), &[1, 2, 3, 4], &[], later),
            Ok((2, vec![1, 2, 3, 4])),
            "for what is old"
        );
        assert_eq!((sessions.len(), sessions.partitions), (1, 4));
        begin(&mut sessions, (2, -1), &[], &[], later).expect("it is ended");
        assert_eq!((sessions.len(), sessions.partitions), (0, 0));
    }

    #[test]
    fn the_partitions_of_a_topic_share_its_name() {
        let mut sessions = Sessions::new(4, u64::MAX);
        let frame = bytes::Bytes::from(b"a frame with a long name in it".to_vec());
        let topic = TopicKey::Name(Str::from_utf8(frame.slice(15..24)).expect("it is text"));
        let partition_fetches = (0..3).map(|partition| ((topic.clone(), partition), partition_fetch(0))).collect();
        sessions
            .begin(
                SessionRequest { principal: &Principal::ANONYMOUS, id: 0, epoch: 0 },
                partition_fetches,
                Vec::new(),
                NOW,
                || 1,
            )
            .expect("a new session");
        let address = |(key, _): &PartitionKey| match key {
            TopicKey::Name(name) => name.as_str().as_ptr(),
            TopicKey::Id(_) => panic!("it has a name"),
        };
        let order: Vec<_> = sessions.by_id[&1].partitions.keys().cloned().collect();
        assert!(order.iter().all(|key| address(key) == address(&order[0])), "one copy");
        assert!(!frame.as_ptr_range().contains(&address(&order[0])), "which does not hold the frame");
    }

    #[test]
    fn names_and_ids_do_not_mix() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        let by_id = vec![((TopicKey::Id(TopicId(7)), 1), partition_fetch(0))];
        let asked = SessionRequest { principal: &Principal::ANONYMOUS, id: 1, epoch: 1 };
        assert_eq!(sessions.begin(asked, by_id, Vec::new(), NOW, || 9), Err(ErrorCode::FetchSessionTopicIdError));
    }

    #[test]
    fn partitions_that_returned_records_move_to_the_end() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1, 2, 3], &[], NOW).expect("a new session");
        sessions.served(1, &key(1));
        assert_eq!(begin(&mut sessions, (1, 1), &[], &[], NOW), Ok((1, vec![2, 3, 1])));
    }

    #[test]
    fn a_selection_has_each_partition_once_and_in_its_turn() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1, 2, 3], &[], NOW).expect("a new session");
        sessions.served(1, &key(1));
        let selected = sessions.by_id[&1].select([1, 3, 9, 1].map(key).iter());
        assert_eq!(selected.iter().map(|wanted| wanted.key.1).collect::<Vec<_>>(), [3, 1]);
    }

    #[test]
    fn an_incremental_response_has_only_changed_partitions() {
        let mut sessions = Sessions::new(4, u64::MAX);
        begin(&mut sessions, (0, 0), &[1], &[], NOW).expect("a new session");
        let told = Some(SentOffsets { high_watermark: 5, last_stable: 5, log_start: 0 });
        assert!(sessions.is_news(1, &key(1), told));
        assert!(!sessions.is_news(1, &key(1), told));
        assert!(sessions.is_news(1, &key(1), None));
        assert!(sessions.is_news(1, &key(1), None), "an error is reported each time");
        assert!(sessions.is_news(1, &key(1), told), "and offsets from before the error are reported again");
    }
}
