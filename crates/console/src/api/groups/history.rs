//! The lag of the last hour. Each broker samples the groups that it coordinates.
//!
//! A sample needs the offsets of all partitions. So a small cluster is always sampled, and a large
//! one only for an hour after a group was looked at. The history is in memory: it begins anew when
//! the group's coordinator changes or restarts.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::{ClusterShard, OFFSETS_TOPIC};
use ailurus_coordinator::Readable;
use ailurus_rt::{self as rt, Instant};
use serde::{Deserialize, Serialize};

use crate::api::offsets::lags::{Lag, lags_here};
use crate::api::offsets::logs::{ClusterLogs, LedLog, read_partitions};
use crate::api::offsets::rates::CounterReadings;
use crate::reports::BrokerQuestion;
use crate::shard::ConsoleShard;

/// The time between two samples.
const SAMPLE_EVERY: Duration = Duration::from_secs(30);
/// The samples that are kept: one hour.
const SAMPLES_MAX: usize = 120;
/// Maximum number of pairs of group and topic with a history on one broker. Each takes up to 2 KiB.
const SERIES_MAX: usize = 400;
/// Maximum number of topics with a history in one group.
const GROUP_SERIES_MAX: usize = 50;
/// A group with a longer id in bytes gets a history only once it is looked at.
const UNASKED_ID_BYTES_MAX: usize = 256;
/// A cluster with more partitions is sampled only after a group was looked at.
const UNASKED_PARTITIONS_MAX: usize = 1_000;
/// Maximum number of groups that count as looked at.
const WATCHED_MAX: usize = 32;
/// The time for which a large cluster is sampled after a group was looked at.
const WATCH_TIME: Duration = Duration::from_secs(3600);
/// Stands for a lag that is not known.
const UNKNOWN: i64 = -1;

/// Asks for the history of one group, and makes its coordinator keep one.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LagSamples {
    pub(super) group: String,
}

/// The samples of one group on one broker.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Samples {
    /// The times of the samples in milliseconds since 1970.
    pub(super) times: Vec<i64>,
    /// The lag in each topic at each of these times.
    pub(super) topics: Vec<(String, Vec<Option<i64>>)>,
}

impl BrokerQuestion for LagSamples {
    const NAME: &'static str = "lag-samples";
    type Answer = Samples;

    async fn answer(self, shard: Rc<ConsoleShard>) -> Samples {
        let sampler = shard.part::<LagSampler>();
        sampler.asked_at.set(Some(rt::now()));
        let mut history = sampler.history.borrow_mut();
        history.watch(&self.group);
        history.samples(&self.group)
    }
}

#[derive(Default)]
struct LagSampler {
    asked_at: Cell<Option<Instant>>,
    history: RefCell<History>,
}

/// Takes the samples of this broker forever. Must run on shard 0.
pub(crate) async fn sample_lag(shard: Rc<ConsoleShard>) {
    let (sampler, cluster) = (shard.part::<LagSampler>(), shard.cluster());
    loop {
        rt::sleep_coarse(SAMPLE_EVERY).await;
        let is_watched = sampler.asked_at.get().is_some_and(|at| at.elapsed() < WATCH_TIME);
        if !is_watched && cluster.state().partitions_count() > UNASKED_PARTITIONS_MAX {
            shard.part::<CounterReadings>().expire(rt::now());
            sampler.history.take();
            continue;
        }
        // The reading also gives the first request for a list its rates.
        let (led, _) = read_partitions(&shard).await;
        let offsets_topic = cluster.state().topic(OFFSETS_TOPIC).map(|topic| topic.id);
        let lags = match led.iter().any(|(id, _)| Some(id.topic) == offsets_topic) {
            true => lags_here(&shard, whole_topics(&cluster).await).await,
            false => Vec::new(),
        };
        sampler.history.borrow_mut().add(rt::unix_ms(), &lags);
    }
}

/// Returns the offsets of the topics in which each partition has a leader that answers. In other
/// topics, a part of the lag would look like a group that catches up.
async fn whole_topics(cluster: &ClusterShard) -> Readable {
    let ids = cluster.state().topics().flat_map(|topic| topic.iter()).map(|(id, _)| id).collect();
    let mut logs = ClusterLogs::default();
    for at in cluster.positions(ids).await {
        rt::yield_if_needed().await;
        if cluster.leader(at.partition).is_some_and(|(leader, _)| leader == at.broker)
            && let Some(topic) = cluster.state().topic_by_id(at.partition.topic)
        {
            let log = LedLog {
                start: at.start.0,
                end: at.committed.0,
                size_bytes: 0,
                rates: None,
                tier: None,
                pending_bytes: 0,
            };
            logs.add(topic.name.to_string(), vec![(at.partition.partition.0, log)]);
        }
    }
    let is_whole = |name: &str| {
        cluster.state().topic(name).is_some_and(|topic| logs.of_topic(name).count() == topic.partitions.len())
    };
    logs.readable(is_whole).await
}

/// The lags of one group by topic. The last value of each belongs to the last sample.
type Series = BTreeMap<String, VecDeque<i64>>;

/// The samples of a broker's groups. Invariant: `times` rises.
#[derive(Default)]
struct History {
    times: VecDeque<i64>,
    groups: BTreeMap<String, Series>,
    /// The groups that were looked at, the latest first.
    watched: VecDeque<String>,
}

impl History {
    fn watch(&mut self, group: &str) {
        self.watched.retain(|watched| watched != group);
        self.watched.truncate(WATCHED_MAX - 1);
        self.watched.push_front(group.to_owned());
    }

    /// Adds a sample. The space goes first to the groups that were looked at, then to those that
    /// have a history. Groups that are missing in `lags` are forgotten.
    fn add(&mut self, time: i64, lags: &[Lag]) {
        self.forget_from(time);
        push(&mut self.times, time);
        let mut before = std::mem::take(&mut self.groups);
        let rank = |lag: &Lag| match self.watched.iter().position(|watched| *watched == lag.group) {
            Some(place) => Some(place),
            None if before.contains_key(&lag.group) => Some(WATCHED_MAX),
            None => (lag.group.len() <= UNASKED_ID_BYTES_MAX).then_some(WATCHED_MAX + 1),
        };
        let mut ranked: Vec<_> = lags.iter().filter_map(|lag| Some((rank(lag)?, lag))).collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut free = SERIES_MAX;
        for (_, lag) in ranked {
            if free == 0 {
                break;
            }
            let series = extended(before.remove(&lag.group).unwrap_or_default(), &lag.topics, free);
            free -= series.len();
            if !series.is_empty() {
                self.groups.insert(lag.group.clone(), series);
            }
        }
    }

    /// Forgets the samples that seem to be from `time` or later, because the clock was set back.
    fn forget_from(&mut self, time: i64) {
        while self.times.pop_back_if(|last| *last >= time).is_some() {
            self.groups.values_mut().flat_map(Series::values_mut).for_each(|lags| _ = lags.pop_back());
        }
    }

    fn samples(&self, group: &str) -> Samples {
        let Some(series) = self.groups.get(group) else { return Samples::default() };
        let count = series.values().map(VecDeque::len).max().unwrap_or(0);
        let padded = |(topic, lags): (&String, &VecDeque<i64>)| {
            let known = lags.iter().map(|lag| (*lag != UNKNOWN).then_some(*lag));
            (topic.clone(), std::iter::repeat_n(None, count - lags.len()).chain(known).collect())
        };
        let times = self.times.iter().skip(self.times.len() - count).copied().collect();
        Samples { times, topics: series.iter().map(padded).collect() }
    }
}

/// Returns `series` with one more sample, in at most `free` topics. Among new topics, those with
/// the most lag come first.
fn extended(mut series: Series, topics: &[(String, i64)], free: usize) -> Series {
    let room = free.min(GROUP_SERIES_MAX);
    series.values_mut().for_each(|lags| push(lags, UNKNOWN));
    let mut topics: Vec<_> = topics.iter().collect();
    topics.sort_by_key(|(_, lag)| std::cmp::Reverse(*lag));
    for (topic, lag) in topics {
        if let Some(last) = series.get_mut(topic).and_then(VecDeque::back_mut) {
            *last = *lag;
        } else if series.len() < room {
            series.insert(topic.clone(), VecDeque::from([*lag]));
        }
    }
    series.into_iter().filter(|(_, lags)| lags.iter().any(|lag| *lag != UNKNOWN)).take(room).collect()
}

fn push(values: &mut VecDeque<i64>, value: i64) {
    if values.len() == SAMPLES_MAX {
        values.pop_front();
    }
    values.push_back(value);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(group: &str, topics: &[(&str, i64)]) -> Lag {
        let topics = topics.iter().map(|(topic, lag)| ((*topic).to_owned(), *lag)).collect();
        Lag { group: group.to_owned(), members: 0, topics }
    }

    #[test]
    fn topics_that_come_and_go_have_gaps() {
        let mut history = History::default();
        history.add(10, &[]);
        history.add(20, &[lag("g", &[("a", 1)])]);
        history.add(30, &[lag("g", &[("b", 2)])]);
        history.add(40, &[lag("g", &[("a", 3), ("b", 4)])]);
        let samples = history.samples("g");
        assert_eq!(samples.times, [20, 30, 40]);
        assert_eq!(samples.topics[0], ("a".to_owned(), vec![Some(1), None, Some(3)]));
        assert_eq!(samples.topics[1], ("b".to_owned(), vec![None, Some(2), Some(4)]));
        history.add(50, &[]);
        assert!(history.samples("g").times.is_empty(), "a deleted group is forgotten");
    }

    #[test]
    fn only_the_last_hour_is_kept() {
        let mut history = History::default();
        (0..200).for_each(|time| history.add(time, &[lag("g", &[("a", time)])]));
        let samples = history.samples("g");
        assert_eq!((samples.times.len(), samples.times[0], samples.topics[0].1[0]), (SAMPLES_MAX, 80, Some(80)));
    }

    #[test]
    fn a_group_that_is_looked_at_displaces_another() {
        let lags: Vec<Lag> = (0..=SERIES_MAX).map(|number| lag(&number.to_string(), &[("a", 1)])).collect();
        let (mut history, last) = (History::default(), SERIES_MAX.to_string());
        history.add(10, &lags);
        assert!(history.samples(&last).times.is_empty());
        history.watch(&last);
        history.add(20, &lags);
        assert_eq!((history.samples(&last).times, history.samples("0").times), (vec![20], vec![10, 20]));
        assert_eq!(history.groups.len(), SERIES_MAX);
    }
}
