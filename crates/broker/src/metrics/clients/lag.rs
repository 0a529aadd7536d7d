//! Consumer lag in `/metrics`, under the names that kafka_exporter uses.
//!
//! A scrape first collects the readable offsets of all partitions, from the shards and brokers that
//! lead them. Then it asks the shards that coordinate groups to compare these with the committed
//! offsets. Only sums per group and topic leave a shard.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_admin::{Family, Gather};
use ailurus_cluster::ClusterShard;
use ailurus_coordinator::{GroupLag, Readable};
use ailurus_kafka::KafkaShard;
use ailurus_rt::{self as rt, Outside, Sharded};

use crate::admin::gather::{ask_first, gather};

/// Maximum number of pairs of group and topic in `/metrics`. Clients choose the names of groups,
/// and each pair is a time series for the monitoring system. Beyond this limit, the pairs with the
/// least lag are left out.
const LAG_SERIES_MAX: usize = 5_000;

/// Maximum number of groups whose members `/metrics` counts. The largest groups are kept.
const GROUPS_MAX: usize = 5_000;

pub(crate) fn gather_lag(
    outside: Outside,
    cluster: Sharded<ClusterShard>,
    kafka: Sharded<KafkaShard>,
) -> Gather<Vec<Family>> {
    Box::pin(async move {
        let mut parts = gather(outside.clone(), cluster, async |part| readable_here(&part).await, |all| all).await?;
        parts.push(ask_first(outside.clone(), cluster, async |part| readable_elsewhere(&part).await).await?);
        let readable = Arc::new(merge(parts));
        let lags = async move |part: Rc<KafkaShard>| part.group_lags(&readable).await;
        gather(outside, kafka, lags, |lags| families(lags.concat())).await
    })
}

type OffsetRangesByTopic = BTreeMap<String, Vec<(i32, Range<i64>)>>;

/// Returns the range of readable offsets of each partition that this shard leads.
async fn readable_here(cluster: &Rc<ClusterShard>) -> OffsetRangesByTopic {
    let mut topics = OffsetRangesByTopic::new();
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        let state = cluster.state();
        // The topic is being deleted: it is no longer in the cluster state, but its partition is
        // not closed yet.
        let Some(topic) = state.topic_by_id(partition.id().topic) else { continue };
        let Some(high_watermark) = partition.high_watermark() else { continue };
        let range = partition.log_start().0..high_watermark.0;
        let entry = (partition.id().partition.0, range);
        match topics.get_mut(&*topic.name) {
            Some(partitions) => partitions.push(entry),
            None => drop(topics.insert(topic.name.to_string(), vec![entry])),
        }
    }
    topics
}

/// Returns the range of readable offsets of each partition that another broker leads.
async fn readable_elsewhere(cluster: &Rc<ClusterShard>) -> OffsetRangesByTopic {
    let leader = |id| cluster.leader(id).map(|(broker, _)| broker).filter(|broker| *broker != cluster.node());
    let mut ids: Vec<_> = cluster.state().topics().flat_map(|topic| topic.iter()).map(|(id, _)| id).collect();
    ids.retain(|id| leader(*id).is_some());
    let mut topics = OffsetRangesByTopic::new();
    for at in cluster.positions(ids).await.iter().filter(|at| leader(at.partition) == Some(at.broker)) {
        if let Some(topic) = cluster.state().topic_by_id(at.partition.topic) {
            topics
                .entry(topic.name.to_string())
                .or_default()
                .push((at.partition.partition.0, at.start.0..at.committed.0));
        }
        rt::yield_if_needed().await;
    }
    topics
}

fn merge(parts: Vec<OffsetRangesByTopic>) -> Readable {
    let mut readable = Readable::new();
    for (topic, partitions) in parts.into_iter().flatten() {
        let all = readable.entry(topic).or_default();
        for (partition, range) in partitions {
            let place = partition as usize;
            if all.len() <= place {
                all.resize(place + 1, None);
            }
            all[place] = Some(range);
        }
    }
    readable
}

pub(crate) fn families(mut groups: Vec<GroupLag>) -> Vec<Family> {
    let mut members = Family::gauge("kafka_consumergroup_members", "Members of a consumer group.");
    groups.sort_by_key(|group| Reverse(group.members));
    for group in groups.iter().take(GROUPS_MAX) {
        members = members.level(&[("consumergroup", &group.group)], group.members as f64);
    }
    let topics = groups.iter().flat_map(|group| group.topics.iter().map(|topic| (&group.group, topic)));
    let mut topics: Vec<_> = topics.collect();
    topics.sort_by_key(|(_, topic)| Reverse(topic.lag));
    let mut lag = Family::gauge(
        "kafka_consumergroup_lag",
        "Records of a topic that a group has not read yet, summed over all partitions with a committed offset.",
    );
    let mut committed =
        Family::gauge("kafka_consumergroup_current_offset", "Sum of the committed offsets of a group in a topic.");
    for (group, topic) in topics.iter().take(LAG_SERIES_MAX) {
        let labels: [(&'static str, &dyn ToString); 2] = [("consumergroup", group), ("topic", &topic.topic)];
        lag = lag.level(&labels, topic.lag as f64);
        committed = committed.level(&labels, topic.committed as f64);
    }
    let omitted = topics.len().saturating_sub(LAG_SERIES_MAX);
    let omitted = Family::gauge(
        "ailurus_consumergroup_lag_omitted",
        "Pairs of group and topic that the lag metrics omit because there are too many.",
    )
    .level(&[], omitted as f64);
    vec![members, lag, committed, omitted]
}

#[cfg(test)]
mod tests {
    use ailurus_admin::Number;
    use ailurus_coordinator::TopicLag;

    use super::*;

    #[test]
    fn the_largest_lags_are_shown_and_all_others_counted() {
        let topic = |lag| TopicLag { topic: format!("t{lag}"), committed: 1, lag };
        let topics = (0..LAG_SERIES_MAX as i64 + 3).map(topic).collect();
        let families = families(vec![GroupLag { group: "g".to_owned(), members: 2, topics }]);
        let find = |name: &str| families.iter().find(|family| family.name == name).unwrap();
        let lag = find("kafka_consumergroup_lag");
        assert_eq!(lag.samples.len(), LAG_SERIES_MAX);
        assert!(lag.samples.iter().all(|sample| sample.number != Number::Level(2.0)));
        assert_eq!(find("ailurus_consumergroup_lag_omitted").samples[0].number, Number::Level(3.0));
    }
}
