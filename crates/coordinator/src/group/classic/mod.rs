//! The members of a classic group and their generation. One of the members assigns the partitions.
//!
//! ```text
//!            first join                all joined, or deadline             leader's assignment is in the log
//!   Empty ───────────────▶ Preparing ─────────────────────────▶ Completing ─────────────────────────▶ Stable
//!     ▲                     ▲   │  ▲                                │                                     │
//!     └── no member left ───┼───┘  └──── member gone or changed ────┴─────────────────────────────────────┘
//! ```
//!
//! A group has two kinds of state:
//!
//! - *Stored* state: the last generation that reached Stable or Empty, with its members and
//!   assignments. Only `replay.rs` changes it, from a record that is in the log, both live and
//!   during recovery. An operation that needs such a change adds the record to [`GroupEffects`] and
//!   leaves the stored state as it is.
//! - *Transient* state: the members that have joined the next generation, parked requests, and
//!   deadlines. It is never stored and ends with the process. Clients then join again. Operations
//!   change it directly.
//!
//! Invariants:
//!
//! - Every token is answered exactly once.
//! - A member with a parked request has no session deadline, except during the first join of a new
//!   member.
//! - Preparing and Completing have a deadline, so no request is parked forever.
//!
//! Reading order: `member`; the operations `join`, `sync` and `presence` (heartbeat, leave,
//! expiry); `rebalance`, which they trigger; `replay` for the stored state; `commits`.

mod commits;
mod join;
mod member;
mod presence;
mod rebalance;
mod replay;
mod sync;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_stm::{Now, Tick};

use crate::error::CoordinatorError;
pub(crate) use crate::group::classic::join::Joining;
use crate::group::classic::member::{ClassicMember, ClassicMembers};
pub(crate) use crate::group::classic::sync::fits_record;
use crate::group::effects::{Cx, GroupEffects};
use crate::group::event::{EventKind, GroupEvent};
use crate::group::format::{GroupMetadata, MemberMetadata};
use crate::group::request::{DescribedMember, GroupState, GroupSummary, JoinReply, JoinRequest, SyncReply};
use crate::group::subscription;

/// The state of the group, with its deadline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ClassicPhase {
    Empty,
    /// Members are joining. Those that have not joined by the deadline are removed.
    Preparing {
        deadline: Tick,
        initial: Option<Initial>,
    },
    /// The leader computes the assignment. Members that have not synced by the deadline are
    /// removed.
    Completing {
        deadline: Tick,
    },
    /// The members have a generation. `deadline` is that of Completing, while some members have not
    /// synced yet.
    Stable {
        deadline: Option<Tick>,
    },
}

/// The first rebalance of an empty group. It waits for a delay, which is repeated as long as new
/// members join during it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Initial {
    /// Time by which the deadline may still be extended, in milliseconds.
    remaining_ms: u64,
    /// Whether a member has joined since the deadline was set.
    grew: bool,
}

/// A classic group, as described in the [module documentation](self).
pub(crate) struct ClassicGroup {
    id: Rc<str>,
    phase: ClassicPhase,
    /// The current generation. It is 0 for a new group, because Kafka's clients take -1 for "no
    /// generation".
    generation: i32,
    protocol_type: Option<String>,
    protocol: Option<String>,
    leader: Option<String>,
    /// Time at which the group became Stable or Empty, in milliseconds since 1970. `None` for a
    /// group that never had members.
    state_since: Option<i64>,
    members: ClassicMembers,
    /// Member ids that were given out (KIP-394) but have not joined yet, with the time at which
    /// they expire.
    pending: BTreeMap<String, Tick>,
    /// Whether the log has a record of the group, so that its removal needs a tombstone.
    stored: bool,
}

impl ClassicGroup {
    pub(crate) fn new(id: Rc<str>) -> Self {
        ClassicGroup {
            id,
            phase: ClassicPhase::Empty,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            state_since: None,
            members: ClassicMembers::default(),
            pending: BTreeMap::new(),
            stored: false,
        }
    }

    pub(crate) fn state(&self) -> GroupState {
        match self.phase {
            ClassicPhase::Empty => GroupState::Empty,
            ClassicPhase::Preparing { .. } => GroupState::PreparingRebalance,
            ClassicPhase::Completing { .. } => GroupState::CompletingRebalance,
            ClassicPhase::Stable { .. } => GroupState::Stable,
        }
    }

    pub(crate) fn generation(&self) -> i32 {
        self.generation
    }

    /// Iterates over the members, each as the request with which it would join again, and with its
    /// assignment.
    pub(crate) fn joins(&self) -> impl Iterator<Item = (JoinRequest, &[u8])> {
        self.members.iter().map(|member| (member.as_join(), &*member.assignment))
    }

    pub(crate) fn members_count(&self) -> usize {
        self.members.len()
    }

    pub(crate) fn protocol_type(&self) -> &str {
        self.protocol_type.as_deref().unwrap_or_default()
    }

    /// Returns true if the group can be removed from memory without loss, because it is empty and
    /// the log has no record of it.
    pub(crate) fn is_forgettable(&self) -> bool {
        self.phase == ClassicPhase::Empty && !self.stored && self.pending.is_empty()
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        let phase = match self.phase {
            ClassicPhase::Empty => None,
            ClassicPhase::Preparing { deadline, .. } | ClassicPhase::Completing { deadline } => Some(deadline),
            ClassicPhase::Stable { deadline } => deadline,
        };
        let sessions = self.members.iter().filter_map(|member| member.session_ends);
        sessions.chain(self.pending.values().copied()).chain(phase).min()
    }

    /// Returns the memory used by members and by member ids that have not joined yet, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let pending = self.pending.keys().map(|id| (member::MEMBER_BYTES + id.len()) as u64);
        self.members.iter().map(ClassicMember::bytes).sum::<u64>() + pending.sum::<u64>()
    }

    /// Refuses all parked requests, because another broker now coordinates the group.
    pub(crate) fn abandon(&mut self, effects: &mut GroupEffects, error: CoordinatorError) {
        for member in self.members.iter_mut() {
            if let Some(token) = member.join.take() {
                effects.join(token, JoinReply::refused(member.id.clone(), error));
            }
            if let Some(token) = member.sync.take() {
                effects.sync(token, SyncReply::refused(error));
            }
        }
    }

    /// Returns the description of the group for DescribeGroups.
    pub(crate) fn describe(&self) -> GroupSummary {
        let stable = matches!(self.phase, ClassicPhase::Stable { .. });
        let protocol = if stable { self.protocol.clone().unwrap_or_default() } else { String::new() };
        let describe = |member: &ClassicMember| DescribedMember {
            member_id: member.id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            metadata: if stable { member.metadata(&protocol) } else { Default::default() },
            assignment: if stable { member.assignment.clone() } else { Default::default() },
        };
        GroupSummary {
            error: None,
            group_id: self.id.to_string(),
            state: self.state(),
            protocol_type: self.protocol_type().to_owned(),
            members: self.members.iter().map(describe).collect(),
            protocol,
        }
    }

    /// Checks that the member exists and, if `instance_id` is given, that it is the current member
    /// with this instance id.
    fn check_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), CoordinatorError> {
        if let Some(instance) = instance_id {
            let known = self.members.instance(instance).ok_or(CoordinatorError::UnknownMemberId)?;
            if known.id != member_id {
                return Err(CoordinatorError::FencedInstanceId);
            }
        }
        self.members.get(member_id).map(|_| ()).ok_or(CoordinatorError::UnknownMemberId)
    }

    fn check_generation(&self, generation: i32) -> Result<(), CoordinatorError> {
        if generation == self.generation { Ok(()) } else { Err(CoordinatorError::IllegalGeneration) }
    }

    fn event(&self, cx: &mut Cx<'_>, kind: EventKind) {
        cx.effects.events.push(GroupEvent { group: self.id.to_string(), members: self.members.len(), kind });
    }

    fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// Returns the time that a rebalance waits, in milliseconds: the longest rebalance timeout of
    /// all members. It is at least 1 even if requests or records have lower values, so that a
    /// deadline is always in the future.
    fn rebalance_timeout_ms(&self) -> u64 {
        self.members.iter().map(|member| member.rebalance_timeout_ms.max(1) as u64).max().unwrap_or(1)
    }

    /// Returns the topics that the members subscribe to or are assigned, as far as their metadata
    /// can be read. Unlike the subscriptions of a generation, they are known during a rebalance.
    pub(crate) fn member_topics(&self) -> BTreeSet<String> {
        let consumers = self.members.iter().filter(|_| self.protocol_type() == subscription::CONSUMER);
        let offers = consumers.filter_map(|member| Some((&member.protocols.first()?.metadata, &member.assignment)));
        offers.flat_map(|(metadata, assignment)| subscription::named_topics(metadata, assignment)).collect()
    }

    /// Returns the topics to which the members have subscribed. Returns `None` if the members are
    /// not consumers, or if the metadata of one of them cannot be parsed.
    fn subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if self.protocol_type() != subscription::CONSUMER {
            return None;
        }
        let mut topics = BTreeSet::new();
        for member in self.members.iter() {
            let protocol = self.protocol.as_deref()?;
            topics.append(&mut subscription::topics(&member.metadata(protocol))?);
        }
        Some(topics)
    }

    /// Creates a record of the group's current state. `assignment` returns the assignment of each
    /// member.
    fn snapshot(&self, now: Now, assignment: impl Fn(&ClassicMember) -> bytes::Bytes) -> GroupMetadata {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let member = |member: &ClassicMember| MemberMetadata {
            member_id: member.id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: member.session_timeout_ms,
            subscription: member.metadata(protocol),
            assignment: assignment(member),
        };
        GroupMetadata {
            protocol_type: self.protocol_type().to_owned(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: Some(now.unix_ms),
            members: self.members.iter().map(member).collect(),
        }
    }
}
