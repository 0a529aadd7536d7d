//! What waits to be sent on one connection, and how it is divided into frames.
//!
//! Messages and calls (requests, responses and cancellations) wait in separate queues. Messages go
//! first, because elections depend on their delay. If they leave no space for a call, the next
//! frame begins with one, so that calls are not delayed for ever.
//!
//! Invariants: the order within each queue is kept. Messages hold units of `space` until they are
//! written. The queue of calls is limited by their senders: see [`crate::connection::calls`].

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore, Units};
use ailurus_rt as rt;

use crate::channel::PROBE_CODE;
use crate::protocol::frame::{Content, FrameWriter, ITEM_BYTES, ItemKind};

/// Usual maximum length of a frame without its head. A single larger item has a frame of its own.
pub(crate) const FRAME_BYTES: usize = 256 << 10;

/// Memory that an item in a queue takes beside its content, as an upper estimate.
const ITEM_MEMORY: u64 = 256;

/// Returns the length of the longest frame, without its head, if no message is longer than
/// `message_bytes_max`.
pub(crate) fn frame_bytes_max(message_bytes_max: u32) -> u64 {
    (FRAME_BYTES as u64).max(ITEM_BYTES as u64 + u64::from(message_bytes_max))
}

pub(crate) struct Outbox {
    queues: RefCell<Queues>,
    /// The free bytes of the queue of messages.
    space: Rc<Semaphore>,
    space_bytes: u64,
    changed: Notify,
}

#[derive(Default)]
struct Queues {
    messages: VecDeque<QueuedItem>,
    calls: VecDeque<QueuedItem>,
    /// The next frame begins with a call.
    call_first: bool,
    /// A frame is sent even if nothing waits.
    frame_due: bool,
    /// That frame has a probe, unless it has other items.
    probe_due: bool,
    closed: bool,
}

struct QueuedItem {
    kind: ItemKind,
    content: Content,
    /// For a message its space in the queue. For a response its share of the limit for calls.
    units: Option<Units>,
}

impl QueuedItem {
    fn bytes(&self) -> usize {
        ITEM_BYTES + self.content.bytes()
    }
}

/// The items of the next frame.
#[derive(Default)]
pub(crate) struct NextFrame {
    pub(crate) writer: FrameWriter,
    /// Number of items, without a probe.
    pub(crate) items: u64,
    /// The space of the messages in this frame, to be released once they are written.
    pub(crate) space: Vec<Units>,
}

impl Outbox {
    pub(crate) fn new(space_bytes: u64) -> Self {
        Outbox { queues: RefCell::default(), space: Semaphore::new(space_bytes), space_bytes, changed: Notify::new() }
    }

    /// Returns space for a message, or `None` if the queue is full or others wait for space.
    pub(crate) fn try_reserve(&self, content: &Content) -> Option<Units> {
        self.space.try_acquire(self.cost(content))
    }

    /// Waits for space for a message.
    pub(crate) async fn reserve(&self, content: &Content) -> Units {
        self.space.acquire(self.cost(content)).await
    }

    /// A message that is larger than the queue takes all of its space.
    fn cost(&self, content: &Content) -> u64 {
        (content.bytes() as u64 + ITEM_MEMORY).min(self.space_bytes)
    }

    pub(crate) fn push_message(&self, kind: ItemKind, content: Content, space: Units) {
        self.push(QueuedItem { kind, content, units: Some(space) }, |queues| &mut queues.messages);
    }

    /// Adds a request, a response or a cancellation. `units` are released when the item is taken
    /// out of the queue.
    pub(crate) fn push_call(&self, kind: ItemKind, content: Content, units: Option<Units>) {
        self.push(QueuedItem { kind, content, units }, |queues| &mut queues.calls);
    }

    fn push(&self, item: QueuedItem, queue: impl FnOnce(&mut Queues) -> &mut VecDeque<QueuedItem>) {
        let mut queues = self.queues.borrow_mut();
        if !queues.closed {
            queue(&mut queues).push_back(item);
            drop(queues);
            self.changed.notify_all();
        }
    }

    /// Lets the next frame be sent even if nothing waits.
    pub(crate) fn request_frame(&self) {
        self.queues.borrow_mut().frame_due = true;
        self.changed.notify_all();
    }

    /// Like [`Outbox::request_frame`], for a frame that the other end must confirm.
    pub(crate) fn request_probe(&self) {
        self.queues.borrow_mut().probe_due = true;
        self.request_frame();
    }

    /// Drops everything that waits. Later items are dropped at once.
    pub(crate) fn close(&self) {
        let dropped = {
            let mut queues = self.queues.borrow_mut();
            queues.closed = true;
            (std::mem::take(&mut queues.messages), std::mem::take(&mut queues.calls))
        };
        drop(dropped);
        self.changed.notify_all();
    }

    /// Waits until there is something to send. Returns false if the outbox is closed.
    pub(crate) async fn until_filled(&self) -> bool {
        self.changed
            .until(|| {
                let queues = self.queues.borrow();
                let is_filled = queues.frame_due || !queues.messages.is_empty() || !queues.calls.is_empty();
                if queues.closed { Some(false) } else { is_filled.then_some(true) }
            })
            .await
    }

    /// Takes the items of the next frame out of the queues.
    pub(crate) fn next_frame(&self) -> NextFrame {
        let mut queues = self.queues.borrow_mut();
        let Queues { messages, calls, call_first, frame_due, probe_due, .. } = &mut *queues;
        let mut frame = NextFrame::default();
        *frame_due = false;
        // The units of calls are released here. The other end may send its next request as soon as
        // it has received a response, which can be before the write returns to this end.
        if *call_first {
            rt::rare!("rpc: a call has waited for a frame");
            frame.fill(calls, 1);
        }
        let space = frame.fill(messages, usize::MAX);
        let has_call = *call_first || !frame.fill(calls, 1).is_empty();
        frame.fill(calls, usize::MAX);
        *call_first = !has_call && !calls.is_empty();
        if std::mem::take(probe_due) && frame.items == 0 {
            frame.writer.push(ItemKind::Message { channel: PROBE_CODE }, Content::default());
        }
        frame.space = space.into_iter().flatten().collect();
        frame
    }
}

impl NextFrame {
    /// Moves at most `most` items of `queue` into the frame, as long as they fit. Returns their
    /// units.
    fn fill(&mut self, queue: &mut VecDeque<QueuedItem>, most: usize) -> Vec<Option<Units>> {
        let mut units = Vec::new();
        while let Some(next) = queue.front().filter(|_| units.len() < most) {
            if self.items > 0 && self.writer.body_bytes() + next.bytes() > FRAME_BYTES {
                break;
            }
            let next = queue.pop_front().expect("there is a first item");
            self.writer.push(next.kind, next.content);
            self.items += 1;
            units.push(next.units);
        }
        units
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::protocol::frame::{HEAD_BYTES, Head};

    fn message(outbox: &Outbox, channel: u8, bytes: usize) {
        let content = Content::head(vec![0; bytes]);
        let space = outbox.try_reserve(&content).expect("there is space");
        outbox.push_message(ItemKind::Message { channel }, content, space);
    }

    /// Returns the kinds of the items in the next frame.
    fn next(outbox: &Outbox) -> Vec<ItemKind> {
        let frame = outbox.next_frame().writer.finish(0).concat();
        let head = Head::decode(&frame[..HEAD_BYTES], u64::MAX).expect("it is whole");
        let items = head.items(Bytes::copy_from_slice(&frame[HEAD_BYTES..])).expect("it is whole");
        items.map(|item| item.expect("it is whole").kind).collect()
    }

    #[test]
    fn messages_go_first_and_calls_are_not_delayed_for_ever() {
        let outbox = Outbox::new(1 << 20);
        let response = ItemKind::Response { id: 7, outcome: 0 };
        outbox.push_call(response, Content::head(vec![0; 1 << 20]), None);
        outbox.push_call(ItemKind::Cancel { id: 8 }, Content::default(), None);
        let [first, second, third] = [1, 2, 3].map(|channel| ItemKind::Message { channel });
        (1..=3).for_each(|channel| message(&outbox, channel, 200_000));
        assert_eq!(next(&outbox), [first]);
        assert_eq!(next(&outbox), [response], "it is too long for a frame with other items");
        assert_eq!(next(&outbox), [second, ItemKind::Cancel { id: 8 }]);
        assert_eq!(next(&outbox), [third]);
        assert!(next(&outbox).is_empty());
    }

    #[test]
    fn a_message_holds_its_space_until_it_is_written() {
        let outbox = Outbox::new(1000);
        // It is larger than the queue, and takes all of it.
        message(&outbox, 1, 5000);
        let more = Content::head("x");
        assert!(outbox.try_reserve(&more).is_none());
        let frame = outbox.next_frame();
        assert!(outbox.try_reserve(&more).is_none());
        drop(frame);
        assert!(outbox.try_reserve(&more).is_some());
    }
}
