//! The topics that each group reads, whether it has committed offsets there or not.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::lags::visible_lags;
use super::logs::ClusterLogs;
use super::notes::Notes;
use super::viewer::Viewer;
use crate::reports::BrokerQuestion;
use crate::shard::{ConsoleShard, WorkContext};

/// A group as a reader of topics.
pub(crate) struct ReadingGroup {
    /// The number of members.
    pub(crate) members: usize,
    /// The topics in which the group has offsets, each with the lag there, and without a lag the
    /// other topics that its members subscribe to or are assigned.
    pub(crate) topics: BTreeMap<String, Option<i64>>,
}

/// Asks a broker for the topics of the members of its groups.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct MemberTopics {
    /// The only topic of interest. `None` stands for all.
    topic: Option<String>,
}

impl BrokerQuestion for MemberTopics {
    const NAME: &'static str = "member-topics";
    type Answer = Vec<(String, BTreeSet<String>)>;

    async fn answer(self, shard: Rc<ConsoleShard>) -> Self::Answer {
        let of_shard = |part: &ConsoleShard| {
            let kafka = part.kafka();
            async move { kafka.group_topics().await }
        };
        let groups = shard.on_all(of_shard).await.into_iter().flatten();
        let Some(wanted) = self.topic else { return groups.collect() };
        groups.filter_map(|(group, mut topics)| Some((group, [topics.take(&wanted)?].into()))).collect()
    }
}

/// Returns the groups that the user may describe by their ids, each with those of its topics that
/// the user may describe. `logs` are those of `topic`, or of all topics.
pub(crate) async fn reading_groups(
    context: &WorkContext,
    topic: Option<String>,
    logs: &ClusterLogs,
    notes: &mut Notes,
) -> HashMap<String, ReadingGroup> {
    let (asking, viewer, cluster) = (context.clone(), Viewer::of(context), context.shard.cluster());
    let asked = rt::spawn(rt::TaskClass::Admin, async move { asking.ask_brokers(MemberTopics { topic }).await });
    let mut groups = HashMap::<String, ReadingGroup>::default();
    for lag in visible_lags(context, logs, notes).await {
        // Two brokers may report a group while its coordinator changes.
        let topics = lag.topics.into_iter().map(|(topic, lag)| (topic, Some(lag))).collect();
        groups.insert(lag.group, ReadingGroup { members: lag.members, topics });
        rt::yield_if_needed().await;
    }
    for (id, topics) in notes.answers(asked.await).into_iter().flatten() {
        let Some(group) = groups.get_mut(&id) else { continue };
        for topic in topics {
            if cluster.state().topic(&topic).is_some() && viewer.sees_topic(&topic) {
                group.topics.entry(topic).or_default();
            }
            rt::yield_if_needed().await;
        }
    }
    groups
}
