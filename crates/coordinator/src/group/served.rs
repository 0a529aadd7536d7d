//! Read access to all committed offsets of a partition, for services that keep copies of them.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, Term, TopicIdPartition};

use crate::group::driver::{GroupRuntime, is_there};
use crate::group::request::{FetchRequest, FetchedTopics};
use crate::group::stm::GroupStm;

/// A partition of `__consumer_offsets` in one term of its leader. Once the term has ended, the
/// methods that read groups return `None`.
pub struct OffsetsPartition {
    pub(super) cluster: Rc<ClusterShard>,
    pub(super) runtime: Rc<GroupRuntime>,
}

impl OffsetsPartition {
    /// Returns the partition, the term, and the end of the log. Each change of an offset moves it.
    pub fn position(&self) -> (TopicIdPartition, Term, Offset) {
        let log = self.runtime.log();
        (log.partition().id(), log.term(), log.end())
    }

    /// Returns the ids of all groups.
    pub fn group_ids(&self) -> Option<Vec<Rc<str>>> {
        self.runtime.look(GroupStm::group_ids).ok()
    }

    /// Returns the offsets of a group in all existing topics.
    pub fn offsets(&self, group_id: &str) -> Option<FetchedTopics> {
        let request = FetchRequest { group_id: group_id.to_owned(), member_epoch: -1, ..FetchRequest::default() };
        let fetched = self.runtime.look(|stm| stm.fetch(&request, |name, id| is_there(&self.cluster, name, id)));
        // A share group refuses the request, because it has no committed offsets.
        Some(fetched.ok()?.unwrap_or_default())
    }
}
