//! The state machines of one internal topic on a shard: one [`Runtime`] for each partition that
//! the shard leads.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use ailurus_base::sync::Notify;
use ailurus_cluster::ClusterShard;
use ailurus_model::{PartitionId, TopicIdPartition};
use ailurus_partition::Partition;

use crate::runtime::{Runtime, Stm};

/// The runtimes of one internal topic on this shard.
pub struct Runtimes<S: Stm> {
    cluster: Rc<ClusterShard>,
    topic: &'static str,
    served: RefCell<BTreeMap<PartitionId, Rc<Runtime<S>>>>,
    /// Notified when a runtime has closed itself, or has found that its term is over.
    attention: Rc<Notify>,
}

impl<S: Stm> Runtimes<S> {
    /// Creates a set without runtimes for the internal topic with this name.
    pub fn new(cluster: Rc<ClusterShard>, topic: &'static str) -> Self {
        Runtimes { cluster, topic, served: RefCell::default(), attention: Rc::default() }
    }

    /// Returns the partition that stores this key, or `None` if the topic does not exist.
    pub fn partition_of(&self, key: &str) -> Option<TopicIdPartition> {
        let state = self.cluster.state();
        let topic = state.topic(self.topic)?;
        let partitions = i32::try_from(topic.partitions.len()).expect("a topic has at most i32::MAX partitions");
        Some(topic.partition(partition_for(key, partitions)))
    }

    /// Returns the runtime of a partition if this shard serves it.
    pub fn get(&self, id: PartitionId) -> Option<Rc<Runtime<S>>> {
        self.served.borrow().get(&id).cloned()
    }

    /// Returns all runtimes of this shard.
    pub fn all(&self) -> Vec<Rc<Runtime<S>>> {
        self.served.borrow().values().cloned().collect()
    }

    /// Returns the signal with which a runtime asks for the next [`Runtimes::reconcile`].
    pub fn attention(&self) -> Rc<Notify> {
        self.attention.clone()
    }

    /// Returns a future that completes if there is a reason to reconcile after this call.
    pub fn changed(&self) -> impl Future<Output = ()> {
        let (changed, attention) = (self.cluster.changed().notified(), self.attention.notified());
        async move {
            let (mut changed, mut attention) = (pin!(changed), pin!(attention));
            poll_fn(|context| {
                let woken = changed.as_mut().poll(context).is_ready() || attention.as_mut().poll(context).is_ready();
                if woken { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
        }
    }

    /// Closes the runtimes of partitions that this shard no longer leads, and calls `begin` for
    /// those that it newly leads.
    pub fn reconcile(&self, begin: impl Fn(Rc<Partition>) -> Rc<Runtime<S>>) {
        let led = self.led_here();
        let mut served = self.served.borrow_mut();
        served.retain(|id, runtime| {
            let keep = led.get(id).is_some_and(|partition| runtime.serves(partition));
            if !keep {
                runtime.close();
            }
            keep
        });
        for (id, partition) in led {
            served.entry(id).or_insert_with(|| begin(partition));
        }
    }

    /// Closes all runtimes.
    pub fn close(&self) {
        self.served.take().into_values().for_each(|runtime| runtime.close());
    }

    fn led_here(&self) -> BTreeMap<PartitionId, Rc<Partition>> {
        let state = self.cluster.state();
        let Some(topic) = state.topic(self.topic) else { return BTreeMap::new() };
        let open = topic.iter().filter_map(|(id, _)| Some((id.partition, self.cluster.partition(id)?)));
        open.filter(|(_, partition)| partition.is_leader()).collect()
    }
}

/// Returns the partition that stores `key`, out of `partitions`. The result must equal Kafka's,
/// because tools compute it too: it uses Java's string hash over UTF-16 units.
pub fn partition_for(key: &str, partitions: i32) -> PartitionId {
    assert!(partitions > 0, "a topic has partitions");
    let hash = key.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // The lowest negative number has no absolute value. Kafka uses 0 instead.
    PartitionId(hash.checked_abs().unwrap_or(0) % partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_belongs_to_the_same_partition_as_in_kafka() {
        // In Java, "hello".hashCode() is 99162322, "polygenelubricants".hashCode() is
        // Integer.MIN_VALUE, and the next one is negative.
        assert_eq!(partition_for("", 50), PartitionId(0));
        assert_eq!(partition_for("hello", 50), PartitionId(22));
        assert_eq!(partition_for("polygenelubricants", 50), PartitionId(0));
        assert_eq!(partition_for("my-group", 50), PartitionId((-1906497762i32).abs() % 50));
        // This character has two UTF-16 units.
        assert_eq!(partition_for("𝄞", i32::MAX), PartitionId(0xd834 * 31 + 0xdd1e));
    }
}
