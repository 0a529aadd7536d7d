//! The checks of a heartbeat and of its topology that need neither the group nor the topics.

use crate::codec::string_fits;
use crate::error::CoordinatorError;
use crate::group::config::{GroupCoordinatorConfig, admits_subscription};
use crate::group::request::consumer::{AWAY_EPOCH, GroupRefusal, JOIN_EPOCH};
use crate::group::request::streams::StreamsHeartbeat;
use crate::group::streams::repartition;
use crate::group::topology::{CopartitionedTopics, GroupSubtopology, GroupTopology, SUBTOPOLOGY_ID_BYTES_MAX};

/// Bytes that count towards `group.max.member.bytes` for each string besides its text.
const LENGTH_BYTES: usize = 4;

impl StreamsHeartbeat {
    /// Checks the request as far as that is possible without its group.
    pub(crate) fn check(&self, config: &GroupCoordinatorConfig) -> Result<(), GroupRefusal> {
        let joins = self.member_epoch == JOIN_EPOCH;
        let is_blank = |text: &String| text.trim().is_empty();
        let tags = || self.client_tags.iter().flatten().flat_map(|(name, value)| [name, value]);
        let ids = [&self.group_id, &self.member_id, &self.client_id, &self.client_host];
        let optional = [&self.instance_id, &self.rack_id, &self.process_id].into_iter().flatten();
        let strings = optional.chain(ids).chain(tags()).chain(self.endpoint.as_ref().map(|it| &it.host));
        let mut strings = strings.map(String::as_str).chain(self.topology.iter().flat_map(|it| it.strings()));
        let topology_bytes = self.topology.as_ref().map_or(0, |it| it.bytes(LENGTH_BYTES));
        let bytes = topology_bytes + tags().map(|it| LENGTH_BYTES + it.len()).sum::<usize>();
        let problems = [
            (is_blank(&self.member_id), "the member id is empty"),
            (is_blank(&self.group_id), "the group id is empty"),
            (self.instance_id.as_ref().is_some_and(is_blank), "the instance id is empty"),
            (self.rack_id.as_ref().is_some_and(is_blank), "the rack is empty"),
            (self.member_epoch < AWAY_EPOCH, "the member epoch is below -2"),
            (self.member_epoch == AWAY_EPOCH && self.instance_id.is_none(), "the member epoch -2 needs an instance id"),
            (joins && self.rebalance_timeout_ms.is_none(), "a member that joins needs a rebalance timeout"),
            (
                joins && self.owned.as_ref().is_none_or(|owned| !owned.is_empty()),
                "a member that joins must send empty lists of tasks",
            ),
            (joins != self.topology.is_some(), "a member must send its topology when it joins, and only then"),
            (!strings.all(string_fits), "a string is too long"),
            (
                !admits_subscription(bytes, config.member_bytes_max),
                "the topology and the client tags are too large for group.max.member.bytes",
            ),
        ];
        if let Some(problem) = first_problem(problems) {
            return Err(GroupRefusal::new(CoordinatorError::InvalidRequest, problem));
        }
        let checked = self.topology.as_deref().map_or(Ok(()), check_topology);
        checked.map_err(|why| GroupRefusal::new(CoordinatorError::StreamsInvalidTopology, why))
    }
}

/// Checks that tasks can be derived from the topology, once its source topics exist.
pub(super) fn check_topology(topology: &GroupTopology) -> Result<(), String> {
    let subtopologies = topology.subtopologies();
    if subtopologies.iter().any(|it| it.id.len() > SUBTOPOLOGY_ID_BYTES_MAX) {
        return Err(format!("the id of a subtopology has more than {SUBTOPOLOGY_ID_BYTES_MAX} bytes"));
    }
    if let Some(pair) = subtopologies.windows(2).find(|pair| pair[0].id == pair[1].id) {
        return Err(format!("two subtopologies have the id {:?}", pair[0].id));
    }
    if let Some((id, problem)) = subtopologies.iter().find_map(|it| Some((&it.id, subtopology_problem(it)?))) {
        return Err(format!("subtopology {id:?} {problem}"));
    }
    let counts = repartition::partition_counts(topology, |_| Some(1));
    let mut repartitioned = subtopologies.iter().flat_map(|it| &it.repartition_sources);
    match repartitioned.find(|topic| !counts.contains_key(topic.name.as_str())) {
        Some(topic) => Err(format!("no source topic leads to the repartition topic {}", topic.name)),
        None => Ok(()),
    }
}

fn subtopology_problem(it: &GroupSubtopology) -> Option<&'static str> {
    let are_below = |indexes: &[i16], end| indexes.iter().all(|index| usize::try_from(*index).is_ok_and(|it| it < end));
    let exist = |topics: &CopartitionedTopics| {
        are_below(&topics.sources, it.sources.len())
            && are_below(&topics.repartition_sources, it.repartition_sources.len())
    };
    first_problem([
        (it.changelogs.iter().any(|topic| topic.partitions != 0), "sets the number of partitions of a changelog"),
        (it.repartition_sources.iter().any(|topic| topic.partitions < 0), "sets a negative number of partitions"),
        (it.inputs().next().is_none(), "reads no topic"),
        (!it.copartitions.iter().all(exist), "copartitions a topic that it does not read"),
    ])
}

fn first_problem<const N: usize>(problems: [(bool, &'static str); N]) -> Option<&'static str> {
    problems.into_iter().find_map(|(applies, problem)| applies.then_some(problem))
}
