//! The fetch session with one broker of the source (KIP-227). In a session, a request names only
//! the partitions that have changed, so idle ones cost neither side anything.

use std::collections::BTreeMap;

use ailurus_client::{FetchBuilder, FetchPosition};
use ailurus_model::{Offset, TopicId};
use ailurus_wire::Str;
use ailurus_wire::fetch::ForgottenTopic;

/// A partition of the source, and where its next fetch begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct FetchSlot {
    pub(super) topic: Str,
    pub(super) topic_id: TopicId,
    pub(super) index: i32,
    /// The offset and the leader epoch; `None` while the partition is not fetched.
    pub(super) wanted: Option<(Offset, i32)>,
    /// The value of `wanted` that the broker knows.
    pub(super) sent: Option<(Offset, i32)>,
}

impl FetchSlot {
    /// Returns the position in the partition with this offset and leader epoch.
    pub(super) fn at(&self, (Offset(offset), leader_epoch): (Offset, i32)) -> FetchPosition<'_> {
        FetchPosition { topic: &self.topic, topic_id: self.topic_id, partition: self.index, offset, leader_epoch }
    }
}

/// The state of a session.
#[derive(Default)]
pub(super) struct SourceSession {
    id: i32,
    /// 0 if the next request lists all partitions, and begins a new session.
    epoch: i32,
    /// The number of requests. A broker fills a response in the order of a full request.
    turns: usize,
}

impl SourceSession {
    /// Returns the next request without its limits, and notes in `slots` what it says.
    pub(super) fn request(&mut self, slots: &mut [FetchSlot], partition_max_bytes: i32) -> FetchBuilder {
        let mut changed = Vec::new();
        let mut forgotten = BTreeMap::<(Str, TopicId), Vec<i32>>::new();
        self.turns += 1;
        let (later, earlier) = slots.split_at_mut(self.turns % slots.len().max(1));
        for slot in earlier.iter_mut().chain(later) {
            let sent = std::mem::replace(&mut slot.sent, slot.wanted).filter(|_| self.epoch > 0);
            match slot.wanted {
                wanted if wanted == sent => {}
                None => forgotten.entry((slot.topic.clone(), slot.topic_id)).or_default().push(slot.index),
                Some(position) => changed.push(slot.at(position)),
            }
        }
        let forget = |((topic, topic_id), partitions)| ForgottenTopic { topic, topic_id, partitions };
        let forgotten = forgotten.into_iter().map(forget).collect();
        FetchBuilder::new(changed, partition_max_bytes).session(self.id, self.epoch, forgotten)
    }

    /// Continues the session with the id in a response. With 0, the broker has kept none.
    pub(super) fn on_response(&mut self, id: i32) {
        self.epoch = if id == 0 { 0 } else { self.epoch.checked_add(1).unwrap_or(1) };
        self.id = id;
    }

    /// Lets the next request replace the session.
    pub(super) fn restart(&mut self) {
        self.epoch = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the epoch of the next request, and the partitions that it fetches and forgets.
    fn next(session: &mut SourceSession, slots: &mut [FetchSlot]) -> (i32, Vec<i32>, Vec<i32>) {
        let request = session.request(slots, 1).build(std::time::Duration::ZERO, 1);
        let fetched = request.topics.iter().flat_map(|it| &it.partitions).map(|it| it.partition).collect();
        (
            request.session_epoch,
            fetched,
            request.forgotten_topics_data.into_iter().flat_map(|it| it.partitions).collect(),
        )
    }

    #[test]
    fn a_session_names_only_changes_and_full_requests_take_turns() {
        let wanted = Some((Offset(0), 0));
        let slot = |index| FetchSlot { topic: "t".into(), topic_id: TopicId::NONE, index, wanted, sent: None };
        let (mut session, mut slots) = (SourceSession::default(), [slot(0), slot(1), slot(2)]);
        assert_eq!(next(&mut session, &mut slots), (0, vec![1, 2, 0], vec![]));
        session.on_response(0);
        assert_eq!(next(&mut session, &mut slots), (0, vec![2, 0, 1], vec![]));
        session.on_response(7);
        (slots[0].wanted, slots[2].wanted) = (Some((Offset(5), 0)), None);
        assert_eq!(next(&mut session, &mut slots), (1, vec![0], vec![2]));
        session.restart();
        assert_eq!(next(&mut session, &mut slots), (0, vec![1, 0], vec![]));
    }
}
