//! A producer that writes small batches to random partitions.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use ailurus_client::{ClientError, Delivered, Producer, ProducerConfig, ProducerRecord};
use ailurus_model::Acks;
use ailurus_rt as rt;
use bytes::Bytes;

use super::{Context, KEYS, pause};
use crate::history::{Answer, RecordId, Sent, TopicPartition};

/// Half of all records go to one hot partition, which changes after this time.
const HOT_NANOS: u64 = 10_000_000_000;

/// The records that wait for an answer, per partition in the order in which they were sent.
type Waiting = Rc<RefCell<BTreeMap<TopicPartition, VecDeque<RecordId>>>>;

/// Produces until the run stops the actor. A session ends at the first permanent error, and the
/// next session begins with a new producer id.
pub async fn run(context: Context, acks: Acks) {
    while !context.is_stopped() {
        if let Err(error) = session(&context, acks).await {
            context.recover(error).await;
        }
    }
}

async fn session(context: &Context, acks: Acks) -> Result<(), ClientError> {
    let waiting = Waiting::default();
    let tell = {
        let (context, waiting) = (context.clone(), waiting.clone());
        move |delivered| answered(&context, &waiting, &delivered)
    };
    let config = ProducerConfig { acks, create_topics: false, ..ProducerConfig::default() };
    let mut producer = Producer::new(context.client(), config, tell).await?;
    let mut next = RecordId { producer: context.history.new_producer(), number: 0 };
    while !context.is_stopped() {
        for _ in 0..=rt::random_below(5) {
            send(context, &mut producer, &waiting, next, acks).await?;
            next.number += 1;
        }
        match rt::random_below(4) {
            0 => producer.flush().await?,
            _ => producer.kick(),
        }
        pause(100).await;
    }
    producer.flush().await
}

async fn send(
    context: &Context,
    producer: &mut Producer,
    waiting: &Waiting,
    id: RecordId,
    acks: Acks,
) -> Result<(), ClientError> {
    let choice = if rt::random_below(2) == 0 { rt::now().as_nanos() / HOT_NANOS } else { rt::random_u64() };
    let topic = &context.topics[choice as usize % context.topics.len()];
    let partition = (choice / context.topics.len() as u64 % topic.partitions as u64) as i32;
    let place = (topic.name.clone(), partition);
    let key = Some(Bytes::from(vec![rt::random_below(KEYS) as u8]));
    let sent = Sent { partition: place.clone(), key: key.clone(), durable: acks == Acks::All, answer: Answer::Unknown };
    context.history.sent(id, sent);
    waiting.borrow_mut().entry(place).or_default().push_back(id);
    let value = Some(id.to_value(rt::random_below(400) as usize));
    producer.send(&topic.name, ProducerRecord { partition: Some(partition), key, value, ..Default::default() }).await
}

/// Records the answer to the oldest batch of a partition.
fn answered(context: &Context, waiting: &Waiting, delivered: &Delivered) {
    let mut waiting = waiting.borrow_mut();
    let place = (delivered.topic.clone(), delivered.partition);
    let waiting = waiting.get_mut(&place).expect("only sent records are answered");
    for (id, position) in waiting.drain(..delivered.records).zip(0..) {
        context.history.stored(id, delivered.base.map(|base| base + position));
    }
    context.progressed();
}
