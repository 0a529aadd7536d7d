//! The functions of the layers above that take what arrives on a channel.

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_rt::{Gate, LocalBoxFuture};

use crate::channel::Channel;
use crate::connection::Connection;
use crate::protocol::frame::{Content, Received};

/// Takes a message. It runs between two messages of the connection, so it must be short.
type OnMessage = dyn Fn(&Rc<Connection>, Received);
/// Serves a request. The second number is the largest response that is sent, in bytes.
type OnRequest = dyn Fn(&Rc<Connection>, Received, u32) -> LocalBoxFuture<Content>;

/// The functions of one shard, by channel.
#[derive(Default)]
pub(crate) struct Handlers {
    messages: RefCell<[Option<Rc<OnMessage>>; Channel::ALL.len()]>,
    requests: RefCell<[Option<Rc<OnRequest>>; Channel::ALL.len()]>,
    /// Counts the tasks that may call one of the functions, or wait for its result.
    pub(crate) tasks: Gate,
}

impl Handlers {
    pub(crate) fn set_messages(&self, channel: Channel, handler: Rc<OnMessage>) {
        self.messages.borrow_mut()[channel as usize] = Some(handler);
    }

    pub(crate) fn set_requests(&self, channel: Channel, handler: Rc<OnRequest>) {
        self.requests.borrow_mut()[channel as usize] = Some(handler);
    }

    /// Returns the function for messages on the channel with this number in a frame.
    pub(crate) fn for_messages(&self, code: u8) -> Option<Rc<OnMessage>> {
        self.messages.borrow()[Channel::from_code(code)? as usize].clone()
    }

    /// Returns the channel with this number in a frame, and its function for requests.
    pub(crate) fn for_requests(&self, code: u8) -> Option<(Channel, Rc<OnRequest>)> {
        let channel = Channel::from_code(code)?;
        Some((channel, self.requests.borrow()[channel as usize].clone()?))
    }

    /// Removes all functions, and with them what they refer to.
    pub(crate) fn clear(&self) {
        drop((self.messages.take(), self.requests.take()));
    }
}
