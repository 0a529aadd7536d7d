//! What the cluster has acknowledged and uploaded, and the comparison with what a cluster serves.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_client::{Client, ClientError, Fetcher, FetcherConfig, Isolation, When};
use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;

use crate::history::TopicPartition;

/// Number of different keys. It is small, so that compaction removes records.
const KEYS: u64 = 12;
/// The settings of all topics. Deleted ones can be restored for a minute.
const TIERED: [(&str, &str); 4] = [
    ("remote.storage.enable", "true"),
    ("retention.ms", "-1"),
    ("local.retention.ms", "100"),
    ("remote.delete.delay.ms", "60000"),
];
/// The further settings of a topic whose tombstones and objects are soon deleted.
const COMPACTED: [(&str, &str); 5] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "1000"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "2000"),
    ("remote.delete.delay.ms", "500"),
];

/// Records by offset, each as its key and its value.
type Records = BTreeMap<i64, (Vec<u8>, Option<Vec<u8>>)>;

/// The partitions of the topics that exist.
#[derive(Clone, Default, Debug)]
pub(super) struct Ledger {
    partitions: BTreeMap<TopicPartition, PartitionLedger>,
    /// Number of topics so far. No name is used twice.
    created: usize,
}

#[derive(Clone, Default, Debug)]
struct PartitionLedger {
    is_compacted: bool,
    records: Records,
    /// The records before this offset were deleted.
    start: i64,
    /// The records before this offset were in the store.
    uploaded: i64,
    /// The offsets that the operator has given up, because their object was damaged.
    skipped: Vec<Range<i64>>,
}

/// Returns the violation for an operation that should have succeeded.
pub(super) fn failed(error: ClientError) -> String {
    format!("violated: progress: the operator's requests succeed: {error}")
}

/// Creates a tiered topic.
pub(super) async fn create(client: &Client, name: &str, replicas: i16, is_compacted: bool) -> Result<i32, String> {
    let settings = TIERED.iter().chain(COMPACTED.iter().filter(|_| is_compacted));
    let configs = BTreeMap::from_iter(settings.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    let (name, partitions) = (name.to_owned(), 1 + rt::random_below(3) as i32);
    let topic = TopicSpec { name, partitions, replicas, configs: configs.into_iter().collect() };
    client.create_topics(&[topic], false).await.map_err(failed)?.remove(0).1.map_err(failed)?;
    Ok(partitions)
}

/// Appends a batch of random records, of which some are tombstones. Returns them.
pub(super) async fn append(client: &Client, (topic, partition): &TopicPartition) -> Result<Records, String> {
    let record = |_| {
        let value = format!("{:032x}", rt::random_u128()).repeat(1 + rt::random_below(6) as usize);
        (rt::random_below(KEYS).to_string().into_bytes(), (rt::random_below(5) > 0).then(|| value.into_bytes()))
    };
    let (records, mut batch): (Vec<_>, _) = ((0..=rt::random_below(4)).map(record).collect(), BatchBuilder::new());
    records.iter().for_each(|(key, value)| _ = batch.push(rt::unix_ms(), Some(key), value.as_deref(), &[]));
    let base = client.produce(topic, *partition, batch.build(), Acks::All).await.map_err(failed)?;
    Ok((base.ok_or("a batch has no offset")?..).zip(records).collect())
}

impl Ledger {
    /// Returns the names of the topics. With `is_plain`, only those that are not compacted.
    pub(super) fn topics(&self, is_plain: bool) -> Vec<String> {
        let firsts = self.partitions.iter().filter(|((_, number), it)| *number == 0 && !(is_plain && it.is_compacted));
        firsts.map(|((topic, _), _)| topic.clone()).collect()
    }

    /// Adds a topic.
    pub(super) async fn create_topic(&mut self, client: &Client, replicas: i16) -> Result<(), String> {
        let (name, is_compacted) = (format!("topic-{}", self.created), self.created % 2 == 1);
        self.created += 1;
        for number in 0..create(client, &name, replicas, is_compacted).await? {
            self.partitions.insert((name.clone(), number), PartitionLedger { is_compacted, ..Default::default() });
        }
        Ok(())
    }

    /// Forgets a topic that was deleted for good.
    pub(super) fn forget(&mut self, topic: &str) {
        self.partitions.retain(|(name, _), _| name != topic);
    }

    /// Records that the operator has given up these offsets.
    pub(super) fn note_skip(&mut self, id: &TopicPartition, offsets: Range<i64>) {
        self.partitions.entry(id.clone()).and_modify(|partition| partition.skipped.push(offsets));
    }

    /// Appends to each partition, in bursts and slowly, and deletes some records.
    pub(super) async fn write(&mut self, client: &Client) -> Result<(), String> {
        for (id, partition) in &mut self.partitions {
            for _ in 0..=rt::random_below(if rt::random_below(3) == 0 { 30 } else { 3 }) {
                partition.records.extend(append(client, id).await?);
            }
            if !partition.is_compacted && partition.uploaded > partition.start && rt::random_below(4) == 0 {
                partition.start += rt::random_below((partition.uploaded - partition.start) as u64) as i64;
                client.delete_records(&[(id.clone(), partition.start)].into()).await.map_err(failed)?;
            }
            rt::sleep(Duration::from_millis(rt::random_below(300))).await;
        }
        Ok(())
    }

    /// Records how far the leaders have uploaded, and returns whether they have uploaded
    /// everything.
    pub(super) async fn note_uploads(&mut self, client: &Client) -> Result<bool, String> {
        let mut complete = 0;
        for topic in self.topics(false) {
            for tier in client.describe_health(Some(&topic)).await.map_err(failed)?.into_iter().flat_map(|it| it.tiers)
            {
                let partition =
                    self.partitions.get_mut(&(topic.clone(), tier.partition_index)).ok_or("no partition")?;
                let end = partition.records.last_key_value().map_or(0, |(last, _)| last + 1);
                partition.uploaded = partition.uploaded.max(end - tier.pending_offsets);
                complete += usize::from(tier.pending_offsets == 0);
            }
        }
        Ok(complete == self.partitions.len())
    }

    /// Checks that the cluster serves each record that was uploaded and not removed, and no other
    /// record than was written. Forgets the records that it has lost, which were not uploaded.
    pub(super) async fn check(&mut self, client: &Client) -> Result<(), String> {
        for (id, partition) in &mut self.partitions {
            let violated = |why| format!("violated: an uploaded record can be restored: {id:?} {why}");
            let (start, end, found) = read(client, id).await.map_err(|error| violated(error.to_string()))?;
            partition.compare(start, end, &found).map_err(violated)?;
        }
        Ok(())
    }
}

impl PartitionLedger {
    fn compare(&mut self, start: i64, end: i64, found: &Records) -> Result<(), String> {
        if start > self.start || end < self.uploaded {
            return Err(format!(
                "has the offsets {start}..{end}, and had {}..{} in the store",
                self.start, self.uploaded
            ));
        }
        self.records.retain(|offset, _| *offset < end);
        // A batch whose response was lost is stored twice.
        let is_written = |offset: &i64, record: &(Vec<u8>, Option<Vec<u8>>)| match self.records.get(offset) {
            Some(written) => written == record,
            None => self.records.values().any(|written| written == record),
        };
        if let Some((offset, _)) = found.iter().find(|(offset, record)| !is_written(offset, record)) {
            return Err(format!("has another record at offset {offset}"));
        }
        if self.is_compacted {
            let values = |records: &Records| {
                let latest: BTreeMap<_, _> = records.values().cloned().collect();
                Vec::from_iter(latest.into_iter().filter(|(_, value)| value.is_some()))
            };
            return if values(found) == values(&self.records) { Ok(()) } else { Err("has other values".to_owned()) };
        }
        let is_skipped = |offset: &i64| self.skipped.iter().any(|skipped| skipped.contains(offset));
        let is_missing = |offset: &i64| !found.contains_key(offset) && !is_skipped(offset);
        let missing = self.records.range(self.start..).find(|(offset, _)| is_missing(offset));
        missing.map_or(Ok(()), |(offset, _)| Err(format!("lacks offset {offset}")))
    }
}

async fn read(client: &Client, id: &TopicPartition) -> Result<(i64, i64, Records), ClientError> {
    let (ids, isolation) = (std::slice::from_ref(id), Isolation::ReadUncommitted);
    let start = client.list_offsets(ids, When::Earliest, isolation).await?[id].offset;
    let end = client.list_offsets(ids, When::Latest, isolation).await?[id].offset;
    let config = FetcherConfig { max_wait: Duration::from_millis(100), isolation, ..FetcherConfig::default() };
    let (mut fetcher, mut found) = (Fetcher::new(client.clone(), config), Records::new());
    fetcher.seek(&id.0, id.1, start);
    while fetcher.positions()[id] < end {
        for record in fetcher.poll().await?.into_iter().flat_map(|fetched| fetched.records) {
            let key = record.key.map(|key| key.to_vec()).unwrap_or_default();
            found.insert(record.offset.0, (key, record.value.map(|value| value.to_vec())));
        }
    }
    Ok((start, end, found))
}
