//! The context of a decision, and its results: records, answers and events.

use ailurus_stm::{Now, Refuse};

use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::config::GroupCoordinatorConfig;
use crate::group::event::GroupEvent;
use crate::group::format::GroupRecord;
use crate::group::request::{JoinReply, ReplyToken, SyncReply};

/// The answer to a request that can be parked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ParkedReply {
    /// The reply to a JoinGroup request.
    Join(JoinReply),
    /// The reply to a SyncGroup request.
    Sync(SyncReply),
}

impl Refuse<CoordinatorError> for ParkedReply {
    fn refuse(&mut self, error: CoordinatorError) {
        match self {
            ParkedReply::Join(reply) => *reply = JoinReply::refused(std::mem::take(&mut reply.member_id), error),
            ParkedReply::Sync(reply) => *reply = SyncReply::refused(error),
        }
    }
}

/// The results of a decision, to be processed by the driver.
///
/// The driver appends the records to the log, unchanged and in order. Then it replays each record,
/// or calls `append_failed` if the append failed. It sends the answers once everything appended so
/// far is committed.
#[derive(Default, Debug)]
pub struct GroupEffects {
    /// Records to append and then to replay.
    pub records: Vec<GroupRecord>,
    /// Answers to send.
    pub answers: Vec<(ReplyToken, ParkedReply)>,
    /// Events to write to the broker's log output.
    pub events: Vec<GroupEvent>,
}

impl GroupEffects {
    pub(crate) fn join(&mut self, token: ReplyToken, reply: JoinReply) {
        self.answers.push((token, ParkedReply::Join(reply)));
    }

    pub(crate) fn sync(&mut self, token: ReplyToken, reply: SyncReply) {
        self.answers.push((token, ParkedReply::Sync(reply)));
    }
}

/// The context of an operation.
pub(crate) struct Cx<'a> {
    pub(crate) now: Now,
    pub(crate) config: &'a GroupCoordinatorConfig,
    pub(crate) catalog: &'a dyn Catalog,
    /// Memory that the groups of the shard may still take, in bytes.
    pub(crate) space: u64,
    pub(crate) effects: &'a mut GroupEffects,
}
