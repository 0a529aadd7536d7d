//! The offsets, sizes and rates of partitions, from the brokers that lead them.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_coordinator::Readable;
use ailurus_model::{TopicId, TopicIdPartition};
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::notes::Notes;
use super::rates::{AppendCounters, CounterReadings, RateWindow};
use super::viewer::Viewer;
use crate::reports::BrokerQuestion;
use crate::shard::{ConsoleShard, WorkContext};

/// The log of one partition on its leader.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LedLog {
    /// The first offset that is retained.
    pub(crate) start: i64,
    /// The high watermark.
    pub(crate) end: i64,
    /// The size of the leader's replica.
    pub(crate) size_bytes: u64,
    /// Records and bytes appended per second, if the leader has an earlier reading.
    pub(crate) rates: Option<(f32, f32)>,
    /// For a tiered partition, its size in the object store, and the milliseconds for which records
    /// have awaited their upload.
    pub(crate) tier: Option<(u64, u64)>,
    /// The size of the records that await their upload. It comes from a question of its own, and is
    /// not encoded here, so that brokers of all releases understand this type.
    #[serde(skip)]
    pub(crate) pending_bytes: u64,
}

impl LedLog {
    /// Returns the size on the disk and in the object store. A record in both places counts once.
    pub(crate) fn total_bytes(&self) -> u64 {
        self.size_bytes.max(self.tier.map_or(0, |(stored, _)| stored + self.pending_bytes))
    }
}

/// Asks a broker for the logs that it leads.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LogsQuestion {
    /// The names of the topics. `None` stands for all.
    topics: Option<Vec<String>>,
}

impl BrokerQuestion for LogsQuestion {
    const NAME: &'static str = "led-logs";
    type Answer = Vec<(String, Vec<(i32, LedLog)>)>;

    async fn answer(self, shard: Rc<ConsoleShard>) -> Self::Answer {
        let (led, window) = read_partitions(&shard).await;
        let cluster = shard.cluster();
        let wanted: Option<Vec<TopicId>> = self.topics.map(|names| {
            let mut ids: Vec<_> = names.iter().filter_map(|name| Some(cluster.state().topic(name)?.id)).collect();
            ids.sort_unstable();
            ids
        });
        let mut answer = Vec::new();
        for of_topic in led.chunk_by(|one, next| one.0.topic == next.0.topic) {
            rt::yield_if_needed().await;
            let id = of_topic[0].0.topic;
            if wanted.as_ref().is_some_and(|wanted| wanted.binary_search(&id).is_err()) {
                continue;
            }
            // A topic that is being deleted has no name.
            let Some(name) = cluster.state().topic_by_id(id).map(|topic| topic.name.to_string()) else { continue };
            let with_rates = |(id, log): &(TopicIdPartition, LedLog)| {
                (id.partition.0, LedLog { rates: window.as_ref().map(|window| window.rates(*id)), ..*log })
            };
            answer.push((name, of_topic.iter().map(with_rates).collect()));
        }
        answer
    }
}

/// Returns the logs that this broker leads, in order and without rates, and the window that gives
/// the rates. Must be called on shard 0.
pub(crate) async fn read_partitions(shard: &ConsoleShard) -> (Vec<(TopicIdPartition, LedLog)>, Option<RateWindow>) {
    let (mut led, mut counters) = (Vec::new(), AppendCounters::default());
    for (led_there, counters_there) in shard.on_all(|part| read_shard(part.cluster())).await {
        led.extend(led_there);
        counters.extend(counters_there);
    }
    led.sort_unstable_by_key(|(id, _)| *id);
    (led, shard.part::<CounterReadings>().advance(rt::now(), counters))
}

async fn read_shard(cluster: Rc<ClusterShard>) -> (Vec<(TopicIdPartition, LedLog)>, AppendCounters) {
    let (mut led, mut counters) = (Vec::new(), AppendCounters::default());
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        let stats = partition.stats();
        if stats.bytes_in > 0 {
            counters.insert(partition.id(), (stats.records_in, stats.bytes_in));
        }
        if let Some(end) = partition.high_watermark() {
            let is_tiered = partition.config().remote_storage_enable;
            let tier = is_tiered
                .then(|| (partition.remote().bytes(), partition.remote().pending_upload_age().as_millis() as u64));
            let (start, size_bytes) = (partition.log_start().0, partition.size_bytes());
            let log = LedLog { start, end: end.0, size_bytes, rates: None, tier, pending_bytes: 0 };
            led.push((partition.id(), log));
        }
    }
    (led, counters)
}

/// The logs of a cluster, by topic and partition. A partition whose leader has not answered has
/// none.
#[derive(Default)]
pub(crate) struct ClusterLogs(BTreeMap<String, Vec<Option<LedLog>>>);

impl ClusterLogs {
    /// Asks all brokers for the logs of `topics`, or of all topics.
    pub(crate) async fn ask(context: &WorkContext, topics: Option<Vec<String>>, notes: &mut Notes) -> ClusterLogs {
        let mut logs = ClusterLogs::default();
        for (topic, partitions) in
            notes.answers(context.ask_brokers(LogsQuestion { topics }).await).into_iter().flatten()
        {
            logs.add(topic, partitions);
            rt::yield_if_needed().await;
        }
        logs
    }

    /// Like [`ClusterLogs::ask`], and also notes the partitions without a leader, in topics that
    /// the user may describe. A sum of lag would leave them out silently.
    pub(crate) async fn ask_for_lag(
        context: &WorkContext,
        topics: Option<Vec<String>>,
        notes: &mut Notes,
    ) -> ClusterLogs {
        let (cluster, viewer) = (context.shard.cluster(), Viewer::of(context));
        let all = || cluster.state().topics().map(|topic| topic.name.to_string()).collect();
        let (names, mut leaderless): (Vec<String>, _) = (topics.clone().unwrap_or_else(all), 0);
        let logs = ClusterLogs::ask(context, topics, notes).await;
        for name in names.iter().filter(|name| viewer.sees_topic(name)) {
            let count = cluster.state().topic(name).map_or(0, |topic| topic.partitions.len());
            leaderless += count.saturating_sub(logs.of_topic(name).count());
            rt::yield_if_needed().await;
        }
        notes.leaderless(leaderless);
        logs
    }

    /// Adds partitions of a topic. If two brokers lead one of them, the longer log counts, because
    /// the other leader has been replaced.
    pub(crate) fn add(&mut self, topic: String, partitions: Vec<(i32, LedLog)>) {
        let all = self.0.entry(topic).or_default();
        for (partition, log) in partitions {
            let Ok(place) = usize::try_from(partition) else { continue };
            if all.len() <= place {
                all.resize(place + 1, None);
            }
            if all[place].is_none_or(|known| known.end < log.end) {
                all[place] = Some(log);
            }
        }
    }

    /// Returns the log of one partition.
    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<LedLog> {
        *self.0.get(topic)?.get(usize::try_from(partition).ok()?)?
    }

    pub(super) fn get_mut(&mut self, topic: &str, partition: i32) -> Option<&mut LedLog> {
        self.0.get_mut(topic)?.get_mut(usize::try_from(partition).ok()?)?.as_mut()
    }

    pub(super) fn has_tiered(&self) -> bool {
        self.0.values().filter_map(|logs| logs.iter().flatten().next()).any(|log| log.tier.is_some())
    }

    /// Returns the known logs of a topic.
    pub(crate) fn of_topic(&self, topic: &str) -> impl Iterator<Item = &LedLog> + Clone {
        self.0.get(topic).into_iter().flatten().flatten()
    }

    /// Returns the readable offsets of the topics that `is_wanted` accepts.
    pub(crate) async fn readable(&self, is_wanted: impl Fn(&str) -> bool) -> Readable {
        let mut readable = Vec::new();
        for (topic, logs) in &self.0 {
            if is_wanted(topic) {
                readable.push((topic.clone(), logs.iter().map(|log| log.map(|log| log.start..log.end)).collect()));
            }
            rt::yield_if_needed().await;
        }
        readable.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longer_log_of_two_leaders_counts() {
        let log = |end| LedLog { start: 0, end, size_bytes: 0, rates: None, tier: None, pending_bytes: 0 };
        let mut logs = ClusterLogs::default();
        logs.add("t".to_owned(), vec![(0, log(5)), (2, log(9))]);
        logs.add("t".to_owned(), vec![(0, log(7)), (2, log(8))]);
        let ends = [-1, 0, 1, 2, 3].map(|partition| logs.get("t", partition).map(|log| log.end));
        assert_eq!(ends, [None, Some(7), None, Some(9), None]);
    }
}
