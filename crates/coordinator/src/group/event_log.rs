//! Writes events of groups to the broker's own log output.

use ailurus_rt::{LogLimit, log_excerpt};

use crate::group::event::{EventKind, GroupEvent, RebalanceCause};

/// Maximum number of lines about one group per time window. Further events are only counted.
const LINES_MAX: u64 = 20;

/// Writer for the log lines about all groups of one shard.
pub(crate) struct GroupEventLog(LogLimit<String>);

impl GroupEventLog {
    pub(crate) fn new() -> Self {
        GroupEventLog(LogLimit::new(LINES_MAX, |group: Option<&String>, events| match group {
            Some(group) => tracing::info!(group = log_excerpt(group), events, "more events of the group"),
            None => tracing::info!(events, "more events of other groups"),
        }))
    }

    pub(crate) fn write(&self, event: &GroupEvent) {
        if !self.0.admits(event.group.clone()) {
            return;
        }
        let (group, members) = (log_excerpt(&event.group), event.members);
        let (message, cause) = match &event.kind {
            EventKind::Stable { generation } => return tracing::info!(group, generation, members, "group is stable"),
            EventKind::TopicsChanged => return tracing::info!(group, members, "topics of group changed"),
            EventKind::Rebalance(cause) if members > 0 => ("group rebalances", cause),
            EventKind::Removed(cause) if members > 0 => ("members removed from group", cause),
            EventKind::Rebalance(cause) | EventKind::Removed(cause) => ("group is empty", cause),
        };
        let RebalanceCause { why, count, member_id, client_id, client_host } = cause;
        let (member, client) = (log_excerpt(member_id), log_excerpt(client_id));
        // Kafka prefixes addresses with a slash.
        let host = client_host.trim_start_matches('/');
        let others = (*count > 1).then_some(count - 1);
        tracing::info!(group, reason = why.text(), client, %host, member, others, members, "{message}");
    }
}
