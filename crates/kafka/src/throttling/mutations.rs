//! Sends changes of topics to the controller, as far as `controller_mutation_rate` allows.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, MorePartitions, Reply, TopicRef};
use ailurus_cluster::controller::topics::{NewTopic, TopicRefusal};

use crate::request::RequestContext;

impl RequestContext {
    /// Like [`RequestContext::submit`], for a command that creates or deletes partitions. The
    /// topics that exceed the client's quota get [`TopicRefusal::Throttled`].
    pub async fn submit_mutations(&self, command: Command) -> Result<Reply, Unavailable> {
        if !self.has_mutation_quota() {
            return self.submit(command).await;
        }
        let cluster = self.cluster();
        let (admitted, command) = match command {
            Command::CreateTopics(topics) => self.admit(topics, |it| created(cluster, it), Command::CreateTopics),
            Command::CreatePartitions(more) => self.admit(more, |it| added(cluster, it), Command::CreatePartitions),
            Command::DeleteTopics(topics) => self.admit(topics, |it| deleted(cluster, it), Command::DeleteTopics),
            _ => unreachable!("the command is about topics"),
        };
        let reply = if admitted.contains(&true) { self.submit(command).await? } else { Reply::Topics(Vec::new()) };
        let Reply::Topics(results) = reply else { return Ok(reply) };
        let mut results = results.into_iter();
        let result = |is_admitted| match is_admitted {
            true => results.next().unwrap_or(Err(TopicRefusal::Unavailable)),
            false => Err(TopicRefusal::Throttled),
        };
        Ok(Reply::Topics(admitted.into_iter().map(result).collect()))
    }

    /// Returns for each topic whether it is admitted, and the command for the admitted ones.
    fn admit<T>(
        &self,
        topics: Vec<T>,
        partitions: impl Fn(&T) -> usize,
        command: fn(Vec<T>) -> Command,
    ) -> (Vec<bool>, Command) {
        let admitted = self.admit_mutations(&topics.iter().map(partitions).collect::<Vec<_>>());
        let kept = topics.into_iter().zip(&admitted).filter(|(_, is_admitted)| **is_admitted);
        let command = command(kept.map(|(topic, _)| topic).collect());
        (admitted, command)
    }
}

// These functions return 0 for a change that the controller will refuse.

fn created(cluster: &ClusterShard, topic: &NewTopic) -> usize {
    match (cluster.check_create(std::slice::from_ref(topic))[0].is_ok(), topic.assignments.len()) {
        (false, _) => 0,
        (true, 0) => topic.partitions.unwrap_or(cluster.settings().num_partitions) as usize,
        (true, assigned) => assigned,
    }
}

fn added(cluster: &ClusterShard, more: &MorePartitions) -> usize {
    let before = cluster.state().topic(&more.name).map_or(0, |topic| topic.partitions.len());
    cluster.check_create_partitions(more).map_or(0, |_| more.count as usize - before)
}

fn deleted(cluster: &ClusterShard, topic: &TopicRef) -> usize {
    let state = cluster.state();
    let topic = match topic {
        TopicRef::Name(name) => state.topic(name),
        TopicRef::Id(id) => state.topic_by_id(*id),
    };
    topic.map_or(0, |topic| topic.partitions.len())
}
