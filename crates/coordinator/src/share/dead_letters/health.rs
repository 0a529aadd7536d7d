//! The findings about dead-letter queues, at most one for each group.
//!
//! Every broker knows whether a topic is suitable. The coordinators know which records are held,
//! and the leaders of their partitions know why their latest rounds have failed.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::{Diagnosis, Finding};
use ailurus_cluster::metadata::resource_configs::NamedKind;
use ailurus_model::TopicIdPartition;
use ailurus_rt as rt;

use super::calls::ask_each;
use super::fault::QueueFault;
use super::messages::{DeadLetterVerb, QueueBlockage};
use super::queue::{DeadLetterQueue, is_in_use, is_solved_by_creation};
use crate::group::handle::Groups;
use crate::share::request::LeaderReply;

/// Time after which the findings are made from the replies so far. A broker that does not answer
/// has a finding of its own.
const SURVEY_TIME_MAX: Duration = Duration::from_secs(2);

/// The replies about one group.
#[derive(Default)]
struct QueueSurvey {
    /// The partitions with held records, and their numbers.
    held: Vec<(TopicIdPartition, u64)>,
    blockages: BTreeMap<TopicIdPartition, QueueBlockage>,
}

impl Groups {
    /// Returns a problem for each dead-letter queue of the cluster that is blocked, and a risk for
    /// each one that would not get its group's next dead letter.
    pub fn dead_letter_findings(&self) -> rt::BorrowingFuture<'_, Vec<Finding>> {
        Box::pin(async move {
            let cluster = self.parts().local().cluster().clone();
            let mut surveys = groups_with_queues(&cluster).await;
            let _complete_or_late = rt::timeout(SURVEY_TIME_MAX, survey(self, &mut surveys)).await;
            surveys.into_iter().filter_map(|(group_id, survey)| judge(&cluster, &group_id, survey)).collect()
        })
    }
}

async fn groups_with_queues(cluster: &ClusterShard) -> BTreeMap<Rc<str>, QueueSurvey> {
    let configured: Vec<Rc<str>> = (cluster.state().named_configs(NamedKind::Group).iter())
        .filter(|(_, overrides)| overrides.contains_key("errors.deadletterqueue.topic.name"))
        .map(|(group_id, _)| Rc::from(group_id))
        .collect();
    let mut surveys = BTreeMap::new();
    for group_id in configured {
        if !cluster.group_config(&group_id).dead_letter_topic.is_empty() {
            surveys.insert(group_id, QueueSurvey::default());
        }
        rt::yield_if_needed().await;
    }
    surveys
}

async fn survey(groups: &Groups, surveys: &mut BTreeMap<Rc<str>, QueueSurvey>) {
    let stored_in: Vec<_> = surveys.keys().filter_map(|id| Some((id.clone(), groups.partition_of(id)?))).collect();
    let mut holding = Vec::new();
    ask_each(groups.parts(), &stored_in, DeadLetterVerb::ListHeld, |group_id, _, reply| {
        if let LeaderReply::Held(held) = reply {
            holding.extend(held.iter().map(|(partition, _)| (group_id.clone(), *partition)));
            surveys.entry(group_id.clone()).or_default().held = held;
        }
    })
    .await;
    ask_each(groups.parts(), &holding, DeadLetterVerb::Resume, |group_id, partition, reply| {
        if let LeaderReply::Blocked(blockage) = reply {
            surveys.entry(group_id.clone()).or_default().blockages.insert(partition, blockage);
        }
    })
    .await;
}

fn judge(cluster: &ClusterShard, group_id: &str, QueueSurvey { mut held, blockages }: QueueSurvey) -> Option<Finding> {
    let config = Some(cluster.group_config(group_id)).filter(|config| !config.dead_letter_topic.is_empty())?;
    let what = |state: &str| format!("the dead-letter queue of share group `{}` {state}", printable(group_id));
    let why = |fault: &QueueFault| format!("topic `{}` {fault}", printable(&config.dead_letter_topic));
    let unsuitable = DeadLetterQueue::find(cluster, &config).err().filter(|it| !is_solved_by_creation(cluster, it));
    held.retain(|(partition, _)| unsuitable.is_some() || blockages.contains_key(partition));
    if held.is_empty() {
        let (why, next) = match is_in_use(cluster, &config) {
            true => unsuitable.map(|fault| (why(&fault), fault.remedy()))?,
            false => ("share.version is below 2".to_owned(), "run `kafka-features upgrade --feature share.version=2`"),
        };
        return Some(Diagnosis::risk(&what("cannot be used"), &why, next).finding(None));
    }
    let oldest = blockages.values().max_by_key(|blockage| blockage.age_ms);
    let fault = unsuitable.as_ref().or(oldest.map(|blockage| &blockage.fault))?;
    let why = format!("{}; held records: {}", why(fault), held.iter().map(|(_, count)| count).sum::<u64>());
    let state = cluster.state();
    let name = |id: TopicIdPartition| Some(format!("{}:{}", state.topic_by_id(id.topic)?.name, id.partition.0));
    Some(Finding {
        diagnosis: Diagnosis::problem(what("is blocked"), why, fault.remedy()),
        age: oldest.map(|blockage| Duration::from_millis(blockage.age_ms)),
        count: held.len(),
        partitions: held.iter().filter_map(|(id, _)| name(*id)).collect(),
    })
}

/// Returns the beginning of a name that a client has chosen, without control characters.
fn printable(name: &str) -> String {
    rt::log_excerpt(name).replace(char::is_control, "\u{fffd}")
}
