//! The history of a run: what the actors of one cluster sent, and what the brokers answered.
//!
//! Actors append to the history during the run. The checks in [`crate::check`] read it after the
//! run. A fact is recorded only when the actor learns it, so the history never contains more than a
//! real client could know, except for the content of the replicas after the run.

use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use bytes::{BufMut, Bytes, BytesMut};

/// A topic name with a partition number.
pub type TopicPartition = (String, i32);

/// A partition with an offset.
pub type Place = (TopicPartition, i64);

/// The identity of a record that an actor sent. The record's value contains it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RecordId {
    /// The producer. Each producer session has its own number.
    pub producer: u32,
    /// The position of the record among all records of this producer.
    pub number: u32,
}

/// Size of an encoded [`RecordId`] in bytes.
const ID_BYTES: usize = 8;

impl RecordId {
    /// Returns a record value that contains the id, followed by `padding` bytes that depend on the
    /// id.
    pub fn to_value(self, padding: usize) -> Bytes {
        let mut value = BytesMut::with_capacity(ID_BYTES + padding);
        value.put_u32(self.producer);
        value.put_u32(self.number);
        value.put_bytes(self.padding(), padding);
        value.freeze()
    }

    /// Returns the id in a record value, or `None` if an actor cannot have written this value.
    pub fn from_value(value: &[u8]) -> Option<RecordId> {
        let (id, padding) = value.split_first_chunk::<ID_BYTES>()?;
        let [a, b, c, d, e, f, g, h] = *id;
        let id = RecordId { producer: u32::from_be_bytes([a, b, c, d]), number: u32::from_be_bytes([e, f, g, h]) };
        padding.iter().all(|byte| *byte == id.padding()).then_some(id)
    }

    fn padding(self) -> u8 {
        (self.producer.wrapping_mul(31) ^ self.number) as u8
    }
}

/// A producer's knowledge about a record that it sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    /// The partition that the record was sent to.
    pub partition: TopicPartition,
    /// The key.
    pub key: Option<Bytes>,
    /// Whether the producer was idempotent and waited for all replicas.
    pub durable: bool,
    /// The broker's answer.
    pub answer: Answer,
}

/// The broker's answer to a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// There was none, or an error. The record may be stored or not.
    Unknown,
    /// The record is stored at this offset. The offset is `None` if the broker recognised a
    /// repeated batch and no longer knew its offset.
    Stored(Option<i64>),
}

/// A record that a consumer received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// The consumer. A consumer that starts again from the beginning gets a new number.
    pub reader: u32,
    /// The partition.
    pub partition: TopicPartition,
    /// The offset of the record.
    pub offset: i64,
    /// The record, or `None` if no actor can have written its value.
    pub record: Option<RecordId>,
}

/// A step in the history of a group's committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    /// A member has asked the coordinator to commit this offset.
    Asked(i64),
    /// The coordinator has confirmed this offset.
    Confirmed(i64),
    /// The coordinator returned this offset to a member that starts to read the partition. `None`
    /// means that no offset was committed. The number is that of the steps that were recorded when
    /// the member asked.
    Found(Option<i64>, usize),
}

/// The way in which a transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The transaction's records and offsets count.
    Committed,
    /// The transaction's records and offsets do not count.
    Aborted,
}

/// A processor's knowledge about one of its transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transaction {
    /// The number of reads that were recorded when the processor asked for the commit, if it did.
    pub commit_asked_at: Option<usize>,
    /// Whether a successor had taken over the transactional id by then.
    pub is_fenced: bool,
    /// The end that the coordinator has confirmed.
    pub confirmed: Option<End>,
}

/// The source of a record that a processor sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// The number of its transaction.
    pub transaction: usize,
    /// The input of which the record is a copy, if it is one.
    pub input: Option<Place>,
}

/// The latest step of a topic that an actor manages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TopicStep {
    /// The actor has asked for the topic.
    Creating,
    /// The topic exists with this number of partitions.
    Exists {
        /// The number of partitions.
        partitions: i32,
    },
    /// The actor has asked for this larger number of partitions.
    Growing {
        /// The number of partitions.
        partitions: i32,
    },
    /// The actor has asked for the topic's deletion.
    Deleting,
    /// The topic is deleted.
    Deleted,
}

/// The content of a partition after the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    /// The log start offset.
    pub start: i64,
    /// The offset after the last record.
    pub end: i64,
    /// The records in order, by offset.
    pub records: Vec<(i64, Option<RecordId>)>,
}

impl Content {
    /// Returns the record at an offset.
    pub fn at(&self, offset: i64) -> Option<RecordId> {
        let place = self.records.binary_search_by_key(&offset, |(offset, _)| *offset).ok()?;
        self.records[place].1
    }

    /// Returns the offset of the first record after `offset`.
    pub fn offset_after(&self, offset: i64) -> Option<i64> {
        self.records.get(self.records.partition_point(|(at, _)| *at <= offset)).map(|(at, _)| *at)
    }
}

/// A client's observation of the registry. A schema is identified by its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaStep {
    /// The registry has confirmed a schema as a version of a subject that is never deleted.
    Kept {
        /// The subject.
        subject: String,
        /// The number of the version.
        version: i64,
        /// The id.
        id: i64,
        /// The schema.
        text: String,
    },
    /// The registry has confirmed this id for a schema that is deleted later.
    Passing(i64, String),
    /// A client has asked for an id, and has got this schema or none.
    Found(i64, Option<String>),
}

/// The facts of a history.
#[derive(Debug, Default)]
pub struct Facts {
    /// All records that were sent.
    pub sent: BTreeMap<RecordId, Sent>,
    /// All records that consumers received, in the order in which they received them.
    pub reads: Vec<Read>,
    /// The steps of committed offsets per group and partition, in the order of their recording.
    pub commits: BTreeMap<(String, TopicPartition), Vec<Commit>>,
    /// The log starts that a client has seen, in the order of its requests.
    pub starts: BTreeMap<TopicPartition, Vec<i64>>,
    /// The latest step of each topic that an actor manages.
    pub steps: BTreeMap<String, TopicStep>,
    /// The number of partitions of each topic that exists after the run.
    pub topics: BTreeMap<String, i32>,
    /// The content of each partition after the run.
    pub contents: BTreeMap<TopicPartition, Content>,
    /// The content of each replica after the run, by partition and broker id.
    pub replicas: BTreeMap<(TopicPartition, i32), Content>,
    /// The first offset on the disk of each tiered replica after the run.
    pub local_starts: BTreeMap<(TopicPartition, i32), i64>,
    /// All transactions, by their numbers.
    pub transactions: Vec<Transaction>,
    /// The records that were sent in transactions.
    pub outputs: BTreeMap<RecordId, Output>,
    /// The consumers whose isolation level is `read_committed`.
    pub committed_readers: BTreeSet<u32>,
    /// Like `contents`, for `read_committed` consumers. Empty in a run without transactions.
    pub committed: BTreeMap<TopicPartition, Content>,
    /// The committed offsets of the processors after the run.
    pub processed: BTreeMap<TopicPartition, i64>,
    /// A sentence for each transaction and each partition that has not come to rest after the run.
    pub unsettled: Vec<String>,
    /// Number of commits that processors have asked for.
    pub commits_asked: u64,
    /// The answers of the schema registry, in the order in which clients received them.
    pub schemas: Vec<SchemaStep>,
    producers: u32,
    readers: u32,
}

impl Facts {
    /// Returns the content of each partition after the run without aborted records.
    pub fn committed_contents(&self) -> &BTreeMap<TopicPartition, Content> {
        if self.committed.is_empty() { &self.contents } else { &self.committed }
    }

    /// Iterates over the records that `read_committed` consumers received during and after the
    /// run. Each comes with the number of reads that were recorded before it, and with its place.
    pub fn committed_reads(&self) -> impl Iterator<Item = (usize, (&TopicPartition, i64), RecordId)> {
        let during = self.reads.iter().enumerate().filter(|(_, read)| self.committed_readers.contains(&read.reader));
        let during = during.filter_map(|(before, read)| Some((before, (&read.partition, read.offset), read.record?)));
        let after = self.committed.iter().flat_map(|(partition, content)| {
            let records = content.records.iter();
            records.filter_map(move |(offset, record)| Some((usize::MAX, (partition, *offset), (*record)?)))
        });
        during.chain(after)
    }
}

/// The history of one cluster, shared by its actors.
#[derive(Clone, Debug, Default)]
pub struct History(Rc<RefCell<Facts>>);

impl History {
    /// Returns the facts recorded so far.
    pub fn facts(&self) -> Ref<'_, Facts> {
        self.0.borrow()
    }

    /// Returns the number of a new producer session.
    pub fn new_producer(&self) -> u32 {
        let mut facts = self.0.borrow_mut();
        facts.producers += 1;
        facts.producers
    }

    /// Returns the number of a new consumer.
    pub fn new_reader(&self) -> u32 {
        let mut facts = self.0.borrow_mut();
        facts.readers += 1;
        facts.readers
    }

    /// Returns the number of a new consumer whose isolation level is `read_committed`.
    pub fn new_committed_reader(&self) -> u32 {
        let reader = self.new_reader();
        self.0.borrow_mut().committed_readers.insert(reader);
        reader
    }

    /// Returns the number of a new transaction.
    pub fn new_transaction(&self) -> usize {
        let mut facts = self.0.borrow_mut();
        facts.transactions.push(Transaction::default());
        facts.transactions.len() - 1
    }

    /// Records that a record belongs to a transaction.
    pub fn output(&self, record: RecordId, output: Output) {
        self.0.borrow_mut().outputs.insert(record, output);
    }

    /// Records that a processor is about to ask for the commit of a transaction.
    pub fn commit_asked(&self, transaction: usize, is_fenced: bool) {
        tracing::debug!(transaction, is_fenced, "a commit is asked for");
        let facts = &mut *self.0.borrow_mut();
        facts.commits_asked += 1;
        facts.transactions[transaction] =
            Transaction { commit_asked_at: Some(facts.reads.len()), is_fenced, confirmed: None };
    }

    /// Records that the coordinator has confirmed the end of a transaction.
    pub fn ended(&self, transaction: usize, end: End) {
        tracing::debug!(transaction, ?end, "a transaction has ended");
        self.0.borrow_mut().transactions[transaction].confirmed = Some(end);
    }

    /// Records what transactions have left behind after the run.
    pub fn unsettled(&self, sentences: Vec<String>) {
        self.0.borrow_mut().unsettled = sentences;
    }

    /// Records a committed offset of the processors after the run.
    pub fn processed(&self, partition: TopicPartition, offset: i64) {
        self.0.borrow_mut().processed.insert(partition, offset);
    }

    /// Records the content of a partition for `read_committed` consumers after the run.
    pub fn committed_content(&self, partition: TopicPartition, content: Content) {
        self.0.borrow_mut().committed.insert(partition, content);
    }

    /// Records that a record is about to be sent.
    pub fn sent(&self, record: RecordId, sent: Sent) {
        let before = self.0.borrow_mut().sent.insert(record, sent);
        assert!(before.is_none(), "{record:?} was sent twice by an actor");
    }

    /// Records that the broker confirmed a record.
    pub fn stored(&self, record: RecordId, offset: Option<i64>) {
        let mut facts = self.0.borrow_mut();
        let sent = facts.sent.get_mut(&record).expect("a record is sent before it is answered");
        assert_eq!(sent.answer, Answer::Unknown, "{record:?} was answered twice");
        sent.answer = Answer::Stored(offset);
    }

    /// Records that a consumer received a record.
    pub fn read(&self, read: Read) {
        self.0.borrow_mut().reads.push(read);
    }

    /// Records a step of a committed offset.
    pub fn commit(&self, group: &str, partition: &TopicPartition, step: Commit) {
        self.0.borrow_mut().commits.entry((group.to_owned(), partition.clone())).or_default().push(step);
    }

    /// Returns the number of steps recorded for a committed offset.
    pub fn commit_steps(&self, group: &str, partition: &TopicPartition) -> usize {
        self.0.borrow().commits.get(&(group.to_owned(), partition.clone())).map_or(0, Vec::len)
    }

    /// Records the log start that a broker has reported.
    pub fn start(&self, partition: TopicPartition, start: i64) {
        self.0.borrow_mut().starts.entry(partition).or_default().push(start);
    }

    /// Records an answer of the schema registry.
    pub fn schema(&self, step: SchemaStep) {
        self.0.borrow_mut().schemas.push(step);
    }

    /// Records a step of a topic that an actor manages.
    pub fn topic(&self, name: &str, step: TopicStep) {
        self.0.borrow_mut().steps.insert(name.to_owned(), step);
    }

    /// Records that a topic exists after the run.
    pub fn topic_found(&self, name: &str, partitions: i32) {
        self.0.borrow_mut().topics.insert(name.to_owned(), partitions);
    }

    /// Records the content of a replica after the run.
    pub fn replica(&self, partition: TopicPartition, broker: i32, content: Content, local_start: Option<i64>) {
        self.0.borrow_mut().local_starts.extend(local_start.map(|start| ((partition.clone(), broker), start)));
        self.0.borrow_mut().replicas.insert((partition, broker), content);
    }

    /// Records the content of a partition after the run.
    pub fn content(&self, partition: TopicPartition, content: Content) {
        self.0.borrow_mut().contents.insert(partition, content);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_contains_its_record_id_and_nothing_else() {
        let id = RecordId { producer: 7, number: 300 };
        let value = id.to_value(5);
        assert_eq!(RecordId::from_value(&value), Some(id));
        for place in 0..value.len() {
            let mut damaged = value.to_vec();
            damaged[place] ^= 1;
            assert_ne!(RecordId::from_value(&damaged), Some(id), "byte {place}");
        }
        assert_eq!(RecordId::from_value(b"short"), None);
    }
}
