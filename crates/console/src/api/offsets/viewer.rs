//! The rights of the signed-in user, for data that no Kafka request has filtered.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_security::acl::{CLUSTER_NAME, Caller, Operation, ResourceType};

use crate::shard::WorkContext;

/// Asks the broker's authorizer about the signed-in user. As when Kafka filters a list, a denial is
/// neither logged nor audited.
pub(crate) struct Viewer<'a> {
    cluster: Rc<ClusterShard>,
    caller: Caller<'a>,
}

impl<'a> Viewer<'a> {
    /// Returns the viewer of a request.
    pub(crate) fn of(context: &'a WorkContext) -> Self {
        let caller = Caller { principal: context.principal.as_str(), host: context.address };
        Viewer { cluster: context.shard.cluster(), caller }
    }

    /// Returns whether the user may see the offsets of a topic.
    pub(crate) fn sees_topic(&self, name: &str) -> bool {
        self.cluster.allows(self.caller, Operation::Describe, ResourceType::Topic, name)
    }

    /// Returns whether the user may see the settings of a topic.
    pub(crate) fn sees_settings(&self, topic: &str) -> bool {
        self.cluster.allows(self.caller, Operation::DescribeConfigs, ResourceType::Topic, topic)
    }

    /// Returns whether the user may see the members and offsets of a group.
    pub(crate) fn sees_group(&self, id: &str) -> bool {
        self.cluster.allows(self.caller, Operation::Describe, ResourceType::Group, id)
    }

    /// Returns whether the user may see the sizes of logs, which Kafka's DescribeLogDirs gives.
    pub(crate) fn sees_sizes(&self) -> bool {
        self.cluster.allows(self.caller, Operation::Describe, ResourceType::Cluster, CLUSTER_NAME)
    }
}
