//! The clients of the cluster that is written: producers, a group, and a client that trims.
//!
//! An idempotent producer repeats its batch until it is acknowledged, and has one partition for
//! itself. So the offset of each of its records is known once the clients have stopped.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{
    Client, ClientError, TopicPartition, TransactionProtocol, TransactionalConfig, TransactionalProducer,
};
use ailurus_model::Acks;
use ailurus_record::{BatchBuilder, Codec};
use ailurus_rt::{self as rt, TaskClass};
use ailurus_wire::ErrorCode;
use bytes::Bytes;

use super::plan::{COMPACTED, FRAGILE, GROUP, TRANSACTIONAL, TRIMMED};
use super::sites::{MirrorSite, one_in, up_to};

/// The number of different keys of each cluster. It is small, so that compaction removes records.
const KEYS: u64 = 8;
/// The time after which the coordinator aborts an open transaction.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(4);
/// The errors with which a partition refuses a producer.
const REFUSALS: [ErrorCode; 3] =
    [ErrorCode::OutOfOrderSequenceNumber, ErrorCode::UnknownProducerId, ErrorCode::InvalidProducerEpoch];

/// The keys and values of a batch.
type BatchContent = Vec<(Option<Bytes>, Option<Bytes>)>;

/// The running clients of one cluster.
pub(super) struct SiteClients {
    shared: Rc<ClientsState>,
    tasks: Vec<rt::Task<Result<(), String>>>,
}

struct ClientsState {
    site: Rc<MirrorSite>,
    is_stopped: Cell<bool>,
}

impl SiteClients {
    /// Starts the producers. Those of the partitions in `ids` use these producer ids.
    pub(super) fn producers(site: &Rc<MirrorSite>, ids: &BTreeMap<TopicPartition, i64>) -> SiteClients {
        let shared = Rc::new(ClientsState { site: site.clone(), is_stopped: Cell::new(false) });
        let mut clients = SiteClients { shared, tasks: Vec::new() };
        for partition in site.plan.all_partitions().into_iter().filter(|(topic, _)| topic != TRANSACTIONAL) {
            let id = ids.get(&partition).copied();
            clients.spawn(async move |state| state.produce(&partition, id).await);
        }
        clients.spawn(async |state| state.transact().await);
        clients
    }

    /// Starts clients of all kinds.
    pub(super) fn all(site: &Rc<MirrorSite>) -> SiteClients {
        let mut clients = SiteClients::producers(site, &BTreeMap::new());
        clients.spawn(async |state| state.commit().await);
        clients.spawn(async |state| state.trim().await);
        clients
    }

    /// Waits until each client has completed its operation. Each partition has got a batch then.
    pub(super) async fn stop(self) -> Result<(), String> {
        self.shared.is_stopped.set(true);
        for task in self.tasks {
            task.await?;
        }
        Ok(())
    }

    fn spawn(&mut self, client: impl AsyncFnOnce(Rc<ClientsState>) -> Result<(), String> + 'static) {
        let state = self.shared.clone();
        self.tasks.push(rt::spawn(TaskClass::Admin, async move {
            client(state.clone()).await.inspect_err(|violation| state.site.board.report(violation.clone()))
        }));
    }
}

impl ClientsState {
    async fn produce(&self, partition: &TopicPartition, mut id: Option<i64>) -> Result<(), String> {
        let (board, client) = (&self.site.board, self.site.context.client());
        loop {
            let (id, epoch) = match id.take() {
                Some(id) => (id, 0),
                None => board.persist("a producer gets an id", async || client.init_producer_id().await).await?,
            };
            self.site.producer_ids.borrow_mut().insert(partition.clone(), id);
            match self.produce_as(&client, partition, id, epoch).await? {
                None => return Ok(()),
                // The source has lost the earlier batches of this producer.
                Some(_) if partition.0 == FRAGILE && self.site.place == 0 => rt::sleep(up_to(50)).await,
                Some(code) => {
                    return Err(format!("violated: a new producer can write: {partition:?} answers {code} to id {id}"));
                }
            }
        }
    }

    /// Produces until the clients stop, or until the partition refuses the producer with an error.
    async fn produce_as(
        &self,
        client: &Client,
        partition: &TopicPartition,
        id: i64,
        epoch: i16,
    ) -> Result<Option<ErrorCode>, String> {
        let mut sequence = 0;
        while sequence == 0 || !self.is_stopped.get() {
            let (builder, content) = self.draw_batch(&partition.0);
            let batch = builder.producer(id, epoch, sequence).build();
            let attempt = async || match client.produce(&partition.0, partition.1, batch.clone(), Acks::All).await {
                Ok(base) => Ok(base.ok_or(ErrorCode::DuplicateSequenceNumber)),
                Err(error) => error.code().filter(|code| REFUSALS.contains(code)).map(Err).ok_or(error),
            };
            sequence += content.len() as i32;
            match self.site.board.persist("a batch is acknowledged", attempt).await? {
                Ok(base) => self.acknowledge(partition, base, content),
                Err(code) => return Ok(Some(code)),
            }
            rt::sleep(up_to(if partition.0 == FRAGILE { 100 } else { 300 })).await;
        }
        Ok(None)
    }

    async fn transact(&self) -> Result<(), String> {
        let (client, mut known) = (self.site.context.client(), None);
        loop {
            let attempt = async || {
                // After an error, a new producer ends the transaction of its predecessor.
                let mut producer = match known.take() {
                    Some(producer) => producer,
                    None => TransactionalProducer::start(client.clone(), transactional_config()).await?,
                };
                self.run_transaction(&mut producer).await.map(|is_last| (producer, is_last))
            };
            match self.site.board.persist("a transaction ends", attempt).await? {
                (_, true) => return Ok(()),
                (producer, false) => known = Some(producer),
            }
        }
    }

    /// Writes to each partition in one transaction. Returns whether the clients have stopped.
    async fn run_transaction(&self, producer: &mut TransactionalProducer) -> Result<bool, ClientError> {
        for partition in self.site.plan.partitions_of(TRANSACTIONAL) {
            let (builder, content) = self.draw_batch(TRANSACTIONAL);
            if let Some(base) = producer.send(&partition, builder).await? {
                self.acknowledge(&partition, base, content);
            }
            rt::sleep(up_to(500)).await;
        }
        // A planned promotion must wait until the coordinator has aborted this transaction.
        if self.is_stopped.get() && self.site.place == 0 && one_in(4) {
            return Ok(true);
        } else if one_in(3) {
            producer.abort().await?;
        } else {
            producer.commit().await?;
            self.site.board.committed.update(|count| count + 1);
        }
        Ok(self.is_stopped.get())
    }

    /// Commits the ends of the partitions, like a consumer without any lag.
    async fn commit(&self) -> Result<(), String> {
        let (site, client) = (&self.site, self.site.context.client());
        while !self.is_stopped.get() {
            rt::sleep(up_to(500)).await;
            let partitions = site.plan.all_partitions().into_iter().filter(|(topic, _)| topic != FRAGILE);
            let ends: BTreeMap<_, _> =
                partitions.map(|it| (it.clone(), site.acknowledged_end(&it).unwrap_or(0))).collect();
            site.board.persist("the group commits", async || client.commit(GROUP, &ends).await).await?;
        }
        Ok(())
    }

    /// Deletes records, sometimes those that are not copied yet.
    async fn trim(&self) -> Result<(), String> {
        let (site, client) = (&self.site, self.site.context.client());
        while !self.is_stopped.get() {
            rt::sleep(up_to(1500)).await;
            let partition = (TRIMMED.to_owned(), rt::random_below(site.plan.partitions as u64) as i32);
            let offset = site.acknowledged_end(&partition).unwrap_or(0) - rt::random_below(20) as i64;
            let offsets = BTreeMap::from([(partition, offset.max(0))]);
            let attempt = async || client.delete_records(&offsets).await?.remove(0).1;
            site.board.persist("records are deleted", attempt).await?;
        }
        Ok(())
    }

    fn draw_batch(&self, topic: &str) -> (BatchBuilder, BatchContent) {
        let draw_record = |_| {
            let key = Bytes::from(vec![self.site.place, rt::random_below(KEYS) as u8]);
            let value = Bytes::from(rt::random_u64().to_be_bytes().repeat(1 + rt::random_below(50) as usize));
            (Some(key), (topic != COMPACTED || !one_in(10)).then_some(value))
        };
        let content: BatchContent = (0..=rt::random_below(4)).map(draw_record).collect();
        let mut builder = BatchBuilder::new().codec(if one_in(8) { Codec::Lz4 } else { Codec::None });
        for (key, value) in &content {
            builder.push(rt::unix_ms(), key.as_deref(), value.as_deref(), &[]);
        }
        (builder, content)
    }

    fn acknowledge(&self, partition: &TopicPartition, base: i64, content: BatchContent) {
        self.site.board.stored.update(|count| count + content.len());
        let may_repeat = partition.0 == FRAGILE && self.site.place == 0;
        if !may_repeat && self.site.acknowledged_end(partition) > Some(base) {
            self.site.board.report(format!("violated: offsets are given once: {partition:?} repeats offset {base}"));
        }
        self.site.acknowledged.borrow_mut().entry(partition.clone()).or_default().extend((base..).zip(content));
    }
}

fn transactional_config() -> TransactionalConfig {
    let version = if one_in(2) { TransactionProtocol::V1 } else { TransactionProtocol::V2 };
    TransactionalConfig { id: "writer".to_owned(), timeout: TRANSACTION_TIMEOUT, version }
}
