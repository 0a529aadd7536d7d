//! The events of one shard that wait for one output, or were written to it a moment ago.
//!
//! The first event of its kind is *due* at once. After its record has been taken, its entry *rests*
//! for one window, and counts the equal events. If there were any, it becomes due again. An event
//! that is repeated all the time therefore causes one record per window.
//!
//! Invariants:
//! - Each event is counted in exactly one record: its own kind's, or one that reports drops.
//! - An accepted event is never displaced by a later one.
//! - The record of an event's [`AuditTicket`] has equal fields. It counts the event, or an equal
//!   one that happened less than one window earlier.
//!
//! A client chooses its client id, and could fill its room by varying it. Once a source holds half
//! of its limit, its new events are therefore added without the client id. Changes always keep it.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;

use super::category::Category;
use super::event::{Actor, AuditEvent, JsonFields};
use super::record::{AuditRecord, Occurrences, Stream};
use super::room::Room;

/// Memory of an entry without its texts: its slots in the table and in both queues, which may be
/// half empty.
const ENTRY_BYTES: usize = 320;

/// No further event is added to a batch of this size. Building it takes well under a millisecond.
const BATCH_BYTES: usize = 64 << 10;

/// Number of sources per category whose dropped events are counted separately.
const DROP_SOURCES_MAX: usize = 16;

/// The present time on both clocks.
#[derive(Clone, Copy, Debug)]
pub struct AuditTime {
    /// Milliseconds since 1970, for records.
    pub unix_ms: i64,
    /// Time since any fixed moment, for windows.
    pub steady: Duration,
}

/// The place of a record in the order in which a backlog's records are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditTicket(u64);

/// Records that are written together.
#[derive(Debug)]
pub struct Batch {
    /// The records. There is at least one.
    pub records: Vec<AuditRecord>,
    /// This batch and the earlier ones contain the records of all tickets up to this one.
    pub upto: AuditTicket,
}

/// The encoded fields of an event.
type EncodedEvent = Rc<[u8]>;

struct BacklogEntry {
    category: Category,
    /// `None` for a note, which takes no room.
    source: Option<Rc<str>>,
    unreported: Occurrences,
    is_due: bool,
    ticket: AuditTicket,
    /// The time of the latest event.
    latest_at: Duration,
    /// The time of the latest event that a record counts.
    reported_at: Duration,
}

/// The events for one output, as described in the [module documentation](self).
pub struct Backlog {
    stream: Stream,
    window: Duration,
    entries: HashMap<EncodedEvent, BacklogEntry>,
    /// In the order of their tickets.
    due: VecDeque<EncodedEvent>,
    /// The time at which each record was taken, its ticket and its entry.
    resting: VecDeque<(Duration, AuditTicket, EncodedEvent)>,
    issued: AuditTicket,
    rooms: [Room; Category::ALL.len()],
    drops: Drops,
    /// The fields of the latest event. Kept so that a repeated event allocates nothing.
    fields: Vec<u8>,
}

impl Backlog {
    /// Creates a backlog whose entries take at most `bytes`, and merge events within `window`.
    pub fn new(stream: Stream, bytes: usize, window: Duration) -> Backlog {
        Backlog {
            stream,
            window,
            entries: HashMap::default(),
            due: VecDeque::new(),
            resting: VecDeque::new(),
            issued: AuditTicket::default(),
            rooms: Category::ALL.map(|category| Room::new(category, bytes)),
            drops: Drops::default(),
            fields: Vec::new(),
        }
    }

    /// Changes the window. With zero, everything that is unreported becomes due.
    pub fn set_window(&mut self, window: Duration) {
        self.window = window;
    }

    /// Returns whether [`Backlog::add`] would accept `event` as a new entry.
    pub fn has_room_for(&mut self, event: &AuditEvent<'_>) -> bool {
        event.encode(&mut self.fields);
        let source = event.source();
        self.rooms[event.category() as usize].fits(&source, size_of_entry(&self.fields, &source))
    }

    /// Adds an event. Returns `None` if there is no room for it; it is then counted as dropped.
    pub fn add(&mut self, event: &AuditEvent<'_>, now: AuditTime) -> Option<AuditTicket> {
        event.encode(&mut self.fields);
        if let Some(entry) = self.entries.get_mut(&self.fields[..]) {
            entry.unreported.add(now.unix_ms);
            entry.latest_at = now.steady;
            if !entry.is_due && now.steady >= entry.reported_at + self.window {
                let (key, _) = self.entries.get_key_value(&self.fields[..]).expect("it was just found");
                return Some(self.make_due(key.clone()));
            }
            return Some(entry.ticket);
        }
        let (category, source) = (event.category(), event.source());
        let (room, bytes) = (&mut self.rooms[category as usize], size_of_entry(&self.fields, &source));
        if event.actor.client_id.is_some() && category != Category::Change && !room.fits_in_half(&source, bytes) {
            return self.add(&AuditEvent { actor: Actor { client_id: None, ..event.actor }, ..*event }, now);
        }
        if !room.fits(&source, bytes) {
            self.drops.add(category, &source, now);
            return None;
        }
        let source: Rc<str> = source.into();
        room.take(&source, bytes);
        Some(self.insert(category, Some(source), now))
    }

    /// Adds a note of the broker, which has only a type. Each type may be used once.
    pub fn add_note(&mut self, kind: &'static str, now: AuditTime) {
        self.fields.clear();
        JsonFields(&mut self.fields).value("type", kind);
        self.insert(Category::Change, None, now);
    }

    fn insert(&mut self, category: Category, source: Option<Rc<str>>, now: AuditTime) -> AuditTicket {
        let (key, mut unreported) = (EncodedEvent::from(&self.fields[..]), Occurrences::default());
        unreported.add(now.unix_ms);
        let (ticket, at) = (self.issued, now.steady);
        let entry =
            BacklogEntry { category, source, unreported, is_due: false, ticket, latest_at: at, reported_at: at };
        assert!(self.entries.insert(key.clone(), entry).is_none(), "equal events share one entry");
        self.make_due(key)
    }

    fn make_due(&mut self, key: EncodedEvent) -> AuditTicket {
        self.issued.0 += 1;
        let entry = self.entries.get_mut(&key).expect("only entries become due");
        (entry.is_due, entry.ticket) = (true, self.issued);
        self.due.push_back(key);
        self.issued
    }

    /// Returns the time from which [`Backlog::take`] has work, if there will be any.
    pub fn next_work(&self) -> Option<Duration> {
        if !self.due.is_empty() {
            return Some(Duration::ZERO);
        }
        let began = [self.resting.front().map(|(taken_at, ..)| *taken_at), self.drops.since];
        began.into_iter().flatten().min().map(|began| began + self.window)
    }

    /// Returns the number of events that no batch has reported yet.
    pub fn unreported(&self) -> u64 {
        let all = self.entries.values().map(|entry| &entry.unreported).chain(self.drops.by_source.values());
        all.map(|seen| seen.count).sum()
    }

    /// Returns the next records. The caller must write batches in the order in which it takes them.
    pub fn take(&mut self, now: AuditTime) -> Option<Batch> {
        self.end_windows(now);
        let (mut records, mut bytes) = (Vec::new(), 0);
        if self.drops.since.is_some_and(|since| now.steady >= since + self.window) {
            records = std::mem::take(&mut self.drops).into_records(&mut self.stream);
        }
        while bytes < BATCH_BYTES
            && let Some(key) = self.due.pop_front()
        {
            let record = self.report(key, now);
            bytes += record.json.len();
            records.push(record);
        }
        let upto = AuditTicket(self.issued.0 - self.due.len() as u64);
        (!records.is_empty()).then_some(Batch { records, upto })
    }

    fn report(&mut self, key: EncodedEvent, now: AuditTime) -> AuditRecord {
        let entry = self.entries.get_mut(&key).expect("due entries are not removed");
        (entry.is_due, entry.reported_at) = (false, entry.latest_at);
        let record = self.stream.record(entry.category, &key, std::mem::take(&mut entry.unreported));
        match entry.category {
            // Each change has its own number, so no equal event follows.
            Category::Change => self.remove(&key),
            _ => self.resting.push_back((now.steady, entry.ticket, key)),
        }
        record
    }

    fn end_windows(&mut self, now: AuditTime) {
        while let Some((_, ticket, key)) = self.resting.pop_front_if(|(at, ..)| now.steady >= *at + self.window) {
            // An entry with another ticket has become due again before its rest had ended.
            match self.entries.get(&key).filter(|entry| entry.ticket == ticket) {
                Some(entry) if entry.unreported.count == 0 => self.remove(&key),
                Some(_) => _ = self.make_due(key),
                None => {}
            }
        }
    }

    fn remove(&mut self, key: &[u8]) {
        let entry = self.entries.remove(key).expect("an entry is removed once");
        if let Some(source) = entry.source {
            self.rooms[entry.category as usize].give_back(&source, size_of_entry(key, &source));
        }
    }
}

fn size_of_entry(fields: &[u8], source: &str) -> usize {
    ENTRY_BYTES + fields.len() + source.len()
}

/// The events that found no room since the latest report.
#[derive(Default)]
struct Drops {
    since: Option<Duration>,
    /// `None` stands for all sources beyond [`DROP_SOURCES_MAX`].
    by_source: BTreeMap<(Category, Option<String>), Occurrences>,
}

impl Drops {
    fn add(&mut self, category: Category, source: &str, now: AuditTime) {
        self.since.get_or_insert(now.steady);
        let mut key = (category, Some(source.to_owned()));
        let sources = || self.by_source.range((category, None)..).take_while(|((of, _), _)| *of == category).count();
        if !self.by_source.contains_key(&key) && sources() >= DROP_SOURCES_MAX {
            key.1 = None;
        }
        self.by_source.entry(key).or_default().add(now.unix_ms);
    }

    fn into_records(self, stream: &mut Stream) -> Vec<AuditRecord> {
        let record = |((category, source), seen): ((Category, Option<String>), Occurrences)| {
            let mut fields = Vec::new();
            let mut members = JsonFields(&mut fields);
            members.value("type", "dropped").value("category", category.name()).text("source", source.as_deref());
            stream.record(category, &fields, seen)
        };
        self.by_source.into_iter().map(record).collect()
    }
}
