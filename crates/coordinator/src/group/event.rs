//! Events of a group that are written to the broker's log output: the start of a rebalance with its
//! reason, and its end.

/// An event of a group. The driver writes it to the broker's log output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupEvent {
    /// The group's id.
    pub group: String,
    /// Number of members in the group after the event.
    pub members: usize,
    /// The kind of event, with its details.
    pub kind: EventKind,
}

/// The kinds of events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventKind {
    /// A rebalance started. If no members are left, the group became empty instead.
    Rebalance(RebalanceCause),
    /// Members were removed during a rebalance.
    Removed(RebalanceCause),
    /// A group has a new assignment because topics appeared, grew or vanished, or because the
    /// settings of a streams group changed.
    TopicsChanged,
    /// The leader's assignment was stored, or all members of a consumer group have reached theirs.
    Stable {
        /// The new generation or group epoch.
        generation: i32,
    },
}

/// The cause of a rebalance. If it concerns several members, the first one is named.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RebalanceCause {
    /// The reason.
    pub why: RebalanceReason,
    /// Number of members that the cause concerns.
    pub count: usize,
    /// The first member's id.
    pub member_id: String,
    /// The first member's client id.
    pub client_id: String,
    /// The address from which the first member joined.
    pub client_host: String,
}

/// The reason for a rebalance: an action of a member, or a missing one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RebalanceReason {
    /// A new member joined.
    Joined,
    /// A member joined again with another subscription.
    Resubscribed,
    /// The leader joined again, to have the partitions reassigned.
    LeaderRejoined,
    /// A member left.
    Left,
    /// The member sent no heartbeat within its session timeout.
    SessionTimedOut,
    /// A member did not join the new generation within the rebalance timeout.
    NotRejoined,
    /// A member did not ask for its assignment within the rebalance timeout.
    NotSynced,
    /// A member did not give up partitions within the rebalance timeout.
    NotRevoked,
    /// The last member with the consumer protocol is gone, and the group is a classic one again.
    Downgraded,
    /// The group has more members than `group.max.size` allows.
    TooLarge,
}

impl RebalanceReason {
    /// Returns the reason as a clause in plain English.
    pub fn text(self) -> &'static str {
        match self {
            RebalanceReason::Joined => "member joined",
            RebalanceReason::Resubscribed => "member changed its subscription",
            RebalanceReason::LeaderRejoined => "leader asked for a new assignment",
            RebalanceReason::Left => "member left",
            RebalanceReason::SessionTimedOut => "no heartbeat within the session timeout",
            RebalanceReason::NotRejoined => "member did not rejoin within the rebalance timeout",
            RebalanceReason::NotSynced => "member did not fetch its assignment within the rebalance timeout",
            RebalanceReason::NotRevoked => "member did not revoke partitions within the rebalance timeout",
            RebalanceReason::Downgraded => "only members with the classic protocol are left",
            RebalanceReason::TooLarge => "more members than group.max.size",
        }
    }
}
