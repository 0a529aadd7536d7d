//! The rules of a classic group for its offsets: who may commit, and which offsets are in use.

use ailurus_stm::Now;
use bytes::Bytes;

use crate::error::CoordinatorError;
use crate::group::classic::{ClassicGroup, ClassicPhase};
use crate::group::format::GroupRecord;
use crate::group::offsets::InUse;
use crate::group::request::CommitRequest;
use crate::group::subscription;

impl ClassicGroup {
    /// Checks the commit of a member.
    ///
    /// Commits are allowed in Preparing, because members commit before they release their
    /// partitions. In Completing, the partitions may already belong to other members. A producer
    /// cannot retry in the next generation, so its commit is accepted in Completing as well.
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), CoordinatorError> {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        self.check_generation(request.generation)?;
        match self.phase {
            ClassicPhase::Completing { .. } if !request.transactional => Err(CoordinatorError::RebalanceInProgress),
            _ => Ok(()),
        }
    }

    /// Returns the offsets that must not expire. During a rebalance, the subscriptions may change.
    pub(crate) fn in_use(&self) -> InUse {
        match self.phase {
            ClassicPhase::Empty => InUse::Nothing { since: self.protocol_type.as_ref().and(self.state_since) },
            ClassicPhase::Stable { .. } => self.subscribed(),
            ClassicPhase::Preparing { .. } | ClassicPhase::Completing { .. } => InUse::Everything,
        }
    }

    /// Returns the offsets that OffsetDelete must not delete.
    pub(crate) fn undeletable(&self) -> Result<InUse, CoordinatorError> {
        match self.phase {
            ClassicPhase::Empty => Ok(self.in_use()),
            _ if self.protocol_type() == subscription::CONSUMER => Ok(self.subscribed()),
            _ => Err(CoordinatorError::NonEmptyGroup),
        }
    }

    /// If the subscriptions cannot be parsed, the members may consume any topic.
    fn subscribed(&self) -> InUse {
        self.subscribed_topics().map_or(InUse::Everything, InUse::Topics)
    }

    /// Returns true if the group has no members, and no member ids that may still join.
    pub(crate) fn is_deserted(&self) -> bool {
        self.phase == ClassicPhase::Empty && self.pending.is_empty()
    }

    /// Returns the record of a group without members, if the log has no record of it.
    pub(crate) fn first_record(&self, now: Now) -> Option<GroupRecord> {
        let value = || Some(self.snapshot(now, |_| Bytes::new()));
        (!self.stored && self.phase == ClassicPhase::Empty)
            .then(|| GroupRecord::Group { group: self.id.to_string(), value: value() })
    }

    /// Returns the tombstone of the group, if the log has a record of it.
    pub(crate) fn tombstone(&self) -> Option<GroupRecord> {
        self.stored.then(|| GroupRecord::Group { group: self.id.to_string(), value: None })
    }
}
