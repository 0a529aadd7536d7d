//! A processor copies each record of the topic [`INPUT`] to the topic [`OUTPUT`], in transactions
//! that also commit its offsets. Each transaction writes further records to any topics.
//!
//! A processor runs one instance after the other, each with a transactional producer of its own.
//! Before any request of a transaction, an instance can stall, crash, or become a zombie that
//! continues beside its successor. `late` delays, duplicates and loses requests.

mod input;
mod late;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_client::{ClientError, TransactionProtocol, TransactionalConfig, TransactionalProducer};
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use bytes::Bytes;

use self::input::Input;
use self::late::LateRequests;
use super::{Context, KEYS, any, pause};
use crate::history::{Answer, End, Output, Place, RecordId, Sent, TopicPartition};
use crate::scenario::{INPUT, OUTPUT, ProcessorPlan};

pub use self::input::GROUP;

/// An instance stalls, crashes or becomes a zombie before one of this many requests.
const REQUESTS_PER_MISHAP: u64 = 50;
/// The longest stall. It exceeds the rebalance timeout and most transaction timeouts.
const STALL_MS_MAX: u64 = 3000;
/// One of this many transactions is aborted without a reason.
const TRANSACTIONS_PER_ABORT: u64 = 6;

/// A transactional id, with the number of the latest instance that has taken it over.
struct Identity {
    id: String,
    owner: Cell<u32>,
}

/// Runs instances until the run stops the actor. Without a group, the processor reads the
/// partition with its own `number`.
pub async fn run(context: Context, plan: ProcessorPlan, number: i32) {
    let late = Rc::new(LateRequests::new(plan.late_ppm));
    let fresh = || Rc::new(Identity { id: format!("{}-{}", context.name, rt::random_u64()), owner: Cell::new(0) });
    let mut identity = fresh();
    while !context.is_stopped() {
        let (lease, lease_ended) = oneshot::channel();
        let (own, version) = ((!plan.is_group).then(|| (INPUT.to_owned(), number)), *any(plan.versions));
        let instance = Instance::live(context.clone(), identity.clone(), version, own, late.clone(), lease);
        rt::spawn(rt::TaskClass::Kafka, instance).detach();
        // Nothing is sent: the instance drops the lease when it ends or becomes a zombie.
        let _ = lease_ended.await;
        if plan.is_group && rt::random_below(3) == 0 {
            // Only the group fences the old instance, and only a timeout ends its transaction.
            identity = fresh();
        }
    }
}

/// The reason why a transaction was not brought to its end.
enum Interruption {
    Crash,
    /// A request to the transaction coordinator has failed.
    Failure(ClientError),
    /// A batch or offsets were not confirmed. They may still arrive.
    FailedWrite(ClientError),
}

impl From<ClientError> for Interruption {
    fn from(error: ClientError) -> Self {
        Interruption::Failure(error)
    }
}

/// One life of a processor.
struct Instance {
    context: Context,
    identity: Rc<Identity>,
    version: TransactionProtocol,
    producer: TransactionalProducer,
    input: Input,
    /// The id of the next record. Its producer is the number of this instance.
    next: RecordId,
    /// The processor starts the next instance when this is dropped.
    lease: Option<oneshot::Sender<()>>,
}

impl Instance {
    async fn live(
        context: Context,
        identity: Rc<Identity>,
        version: TransactionProtocol,
        own: Option<TopicPartition>,
        late: Rc<LateRequests>,
        lease: oneshot::Sender<()>,
    ) {
        let client = context.client();
        client.intercept(late);
        let timeout = Duration::from_millis(1000 + rt::random_below(4000));
        let config = TransactionalConfig { id: identity.id.clone(), timeout, version };
        let producer = match TransactionalProducer::start(client, config).await {
            Ok(producer) => producer,
            Err(error) => return context.recover(error).await,
        };
        let next = RecordId { producer: context.history.new_producer(), number: 0 };
        tracing::info!(instance = next.producer, id = identity.id, ?version, "an instance has started");
        identity.owner.set(next.producer);
        let input = Input::new(context.clone(), own);
        let mut instance = Instance { context, identity, version, producer, input, next, lease: Some(lease) };
        if let Err(error) = instance.process().await {
            instance.context.recover(error).await;
        }
        instance.input.leave().await;
    }

    /// Performs transactions. A zombie ends two transactions after it has become one.
    async fn process(&mut self) -> Result<(), ClientError> {
        let mut left_as_zombie = 2;
        while !self.context.is_stopped() && left_as_zombie > 0 {
            let inputs = self.input.poll().await?;
            let transaction = self.context.history.new_transaction();
            match self.transact(transaction, inputs).await {
                Ok(()) => {}
                Err(Interruption::Crash) => break,
                Err(Interruption::Failure(error)) => self.recover(transaction, error, false).await?,
                // In version 1, only a new epoch keeps a write that was given up out of the next
                // transaction. Real clients ask for one too (KIP-360).
                Err(Interruption::FailedWrite(error)) => {
                    self.recover(transaction, error, self.version == TransactionProtocol::V1).await?;
                }
            }
            left_as_zombie -= u32::from(self.lease.is_none());
            if rt::random_below(2) == 0 {
                pause(300).await;
            }
        }
        Ok(())
    }

    async fn transact(&mut self, transaction: usize, inputs: Vec<Place>) -> Result<(), Interruption> {
        let mut batches = self.plan_batches(inputs);
        let after_offsets = batches.split_off(rt::random_below(batches.len() as u64 + 1) as usize);
        for (partition, inputs) in batches {
            self.send(transaction, partition, inputs).await?;
        }
        self.mishap().await?;
        self.input.send_offsets(&mut self.producer).await.map_err(Interruption::FailedWrite)?;
        for (partition, inputs) in after_offsets {
            self.send(transaction, partition, inputs).await?;
        }
        self.mishap().await?;
        if rt::random_below(TRANSACTIONS_PER_ABORT) == 0 {
            return Ok(self.abort(transaction).await?);
        }
        self.context.history.commit_asked(transaction, self.identity.owner.get() != self.next.producer);
        self.producer.commit().await?;
        self.context.history.ended(transaction, End::Committed);
        self.context.progressed();
        if rt::random_below(8) == 0 {
            // The group must return the offsets of this transaction at once.
            self.input.rewind();
        }
        Ok(())
    }

    /// Returns the batches of a transaction, each with the inputs of its records. There is always
    /// a record for [`OUTPUT`], so that the checks can tell whether the transaction was committed.
    fn plan_batches(&self, inputs: Vec<Place>) -> Vec<(TopicPartition, Vec<Option<Place>>)> {
        let all: Vec<TopicPartition> = self.context.partitions().collect();
        let outputs: Vec<TopicPartition> = all.iter().filter(|(topic, _)| topic == OUTPUT).cloned().collect();
        let mut copies = BTreeMap::from([(any(&outputs).clone(), vec![None])]);
        for input in inputs {
            copies.entry(any(&outputs).clone()).or_default().push(Some(input));
        }
        let further =
            (0..rt::random_below(3)).map(|_| (any(&all).clone(), vec![None; 1 + rt::random_below(3) as usize]));
        let mut batches: Vec<_> = copies.into_iter().chain(further).collect();
        batches.sort_by_cached_key(|_| rt::random_u64());
        batches
    }

    async fn send(
        &mut self,
        transaction: usize,
        partition: TopicPartition,
        inputs: Vec<Option<Place>>,
    ) -> Result<(), Interruption> {
        self.mishap().await?;
        let (history, mut batch, mut ids) = (&self.context.history, BatchBuilder::new(), Vec::new());
        for input in inputs {
            let key = Some(Bytes::from(vec![rt::random_below(KEYS) as u8]));
            let value = self.next.to_value(rt::random_below(100) as usize);
            batch.push(rt::unix_ms(), key.as_deref(), Some(&value), &[]);
            history.sent(self.next, Sent { partition: partition.clone(), key, durable: true, answer: Answer::Unknown });
            history.output(self.next, Output { transaction, input });
            ids.push(self.next);
            self.next.number += 1;
        }
        let base = self.producer.send(&partition, batch).await.map_err(Interruption::FailedWrite)?;
        tracing::debug!(transaction, ?partition, base, "a batch of a transaction is stored");
        for (id, position) in ids.into_iter().zip(0..) {
            history.stored(id, base.map(|base| base + position));
        }
        Ok(())
    }

    /// Sometimes lets the instance stall, crash or become a zombie.
    async fn mishap(&mut self) -> Result<(), Interruption> {
        let instance = self.next.producer;
        // A transaction that is open at the end must time out without any help.
        if self.context.is_stopped() {
            return Err(Interruption::Crash);
        }
        match rt::random_below(3 * REQUESTS_PER_MISHAP) {
            0 => {
                tracing::info!(instance, "an instance crashes");
                return Err(Interruption::Crash);
            }
            1 => {
                tracing::info!(instance, "an instance stalls");
                pause(STALL_MS_MAX).await;
            }
            2 => {
                tracing::info!(instance, "an instance becomes a zombie");
                self.lease = None;
                pause(*any(&[10, 200, STALL_MS_MAX])).await;
            }
            _ => {}
        }
        Ok(())
    }

    async fn abort(&mut self, transaction: usize) -> Result<(), ClientError> {
        self.input.rewind();
        self.producer.abort().await?;
        self.context.history.ended(transaction, End::Aborted);
        Ok(())
    }

    /// Prepares the next transaction after a failure. The instance aborts even if it has asked for
    /// the commit: the coordinator may confirm only one of the two.
    async fn recover(&mut self, transaction: usize, error: ClientError, needs_epoch: bool) -> Result<(), ClientError> {
        tracing::info!(instance = self.next.producer, transaction, %error, "a transaction failed");
        if self.abort(transaction).await.is_err() || needs_epoch {
            self.producer.bump_epoch().await?;
        }
        Ok(())
    }
}
