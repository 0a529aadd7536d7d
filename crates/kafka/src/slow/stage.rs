//! The stages of a request.

use ailurus_wire::ApiKey;

/// A part of a request's time: one kind of work, or one kind of wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Stage {
    /// The frame arrives from the client.
    Receive,
    /// A quota holds the request back.
    Quota,
    /// The request waits for memory for its frame, or for decoding.
    Memory,
    /// The handler works, or waits for something that has no stage of its own.
    #[default]
    Processing,
    /// The request travels to the owner of its partitions, or the answer travels back and is
    /// encoded. This includes the time for which these shards run other tasks.
    Call,
    /// The batches wait at the owner until the tails and the journal have space.
    Drain,
    /// A batch waits at the owner, because too many earlier ones are not committed.
    Backlog,
    /// The batches are appended, and written and flushed on this broker.
    Flush,
    /// The batches are stored here, and wait for a follower. A lookup of offsets waits for
    /// followers to confirm the leader.
    Follower,
    /// The request is at an owner whose answer has not come. Without it, the time cannot be
    /// divided.
    Owner,
    /// The request waits as its client has asked: for records, or for the members of a group.
    Wait,
    /// The owner reads records from memory or from the disk.
    Read,
    /// A fetch or a lookup of offsets waits for the object store.
    Store,
    /// The request waits for a new leader, or for a partition that moves between shards.
    Leader,
    /// The request is at the coordinator of a group or of a transaction.
    Coordinator,
    /// The request waits for the controller.
    Controller,
    /// The request waits for the audit log.
    Audit,
    /// The request waits behind earlier requests of its connection.
    Earlier,
    /// The response is sent.
    Send,
    /// The remainder of a request with more stages than are kept.
    Other,
}

impl Stage {
    /// All stages, in the order of their declaration.
    pub const ALL: [Stage; 20] = {
        use Stage::*;
        [
            Receive,
            Quota,
            Memory,
            Processing,
            Call,
            Drain,
            Backlog,
            Flush,
            Follower,
            Owner,
            Wait,
            Read,
            Store,
            Leader,
            Coordinator,
            Controller,
            Audit,
            Earlier,
            Send,
            Other,
        ]
    };

    /// Returns the name that responses and metrics have.
    pub fn name(self) -> &'static str {
        match self {
            Stage::Receive => "receive",
            Stage::Quota => "quota",
            Stage::Memory => "memory",
            Stage::Processing => "processing",
            Stage::Call => "call",
            Stage::Drain => "drain",
            Stage::Backlog => "backlog",
            Stage::Flush => "flush",
            Stage::Follower => "follower",
            Stage::Owner => "owner",
            Stage::Wait => "wait",
            Stage::Read => "read",
            Stage::Store => "store",
            Stage::Leader => "leader",
            Stage::Coordinator => "coordinator",
            Stage::Controller => "controller",
            Stage::Audit => "audit",
            Stage::Earlier => "earlier",
            Stage::Send => "send",
            Stage::Other => "other",
        }
    }

    /// Returns the stage in which the handler of `api` runs, unless it enters another one.
    pub(crate) fn of_handler(api: ApiKey) -> Stage {
        use ApiKey::*;
        match api {
            JoinGroup | SyncGroup => Stage::Wait,
            Heartbeat | LeaveGroup | DescribeGroups | ListGroups | DeleteGroups => Stage::Coordinator,
            ConsumerGroupHeartbeat | ConsumerGroupDescribe => Stage::Coordinator,
            StreamsGroupHeartbeat | StreamsGroupDescribe => Stage::Coordinator,
            OffsetCommit | OffsetFetch | OffsetDelete => Stage::Coordinator,
            ShareGroupHeartbeat | ShareGroupDescribe | ShareAcknowledge => Stage::Coordinator,
            DescribeShareGroupOffsets | AlterShareGroupOffsets | DeleteShareGroupOffsets => Stage::Coordinator,
            AddPartitionsToTxn | AddOffsetsToTxn | EndTxn | TxnOffsetCommit => Stage::Coordinator,
            InitProducerId | ListTransactions | DescribeTransactions => Stage::Coordinator,
            _ => Stage::Processing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stage_has_its_place_and_is_in_the_manual() {
        let page = include_str!("../../../../docs/operations/slow-requests.md");
        for (place, stage) in Stage::ALL.into_iter().enumerate() {
            assert_eq!(stage as usize, place);
            assert!(page.contains(&format!("| `{}` |", stage.name())), "{stage:?}");
        }
    }
}
