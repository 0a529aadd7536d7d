//! The frames of a connection. This module is pure: it converts between items and bytes.
//!
//! ```text
//! frame:  head (24 bytes) | item, head of the item | item, head of the item | ... | payloads
//!         own checksum    | covered by the second checksum of the head      | not covered
//! ```
//!
//! The format is described in `docs/formats/rpc.md`.
//!
//! Invariants: decoding never panics and never allocates in proportion to a length that was only
//! announced. The parts of a received item are slices of the received frame. A part that is kept
//! also keeps the memory of the whole frame.

use ailurus_base::crc::crc32c;
use bytes::{Buf, BufMut, Bytes};

/// Length of a frame's head.
pub const HEAD_BYTES: usize = 24;
/// Length of an item without its content.
pub const ITEM_BYTES: usize = 20;

/// What a message, a request or a response contains. The layers above define the meaning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    /// Small data, protected by a checksum of the frame.
    pub head: Bytes,
    /// Data that is sent without being copied. The connection adds no checksum, so the payload must
    /// have its own, as record batches do.
    pub payload: Vec<Bytes>,
}

impl Content {
    /// Creates content without a payload.
    pub fn head(head: impl Into<Bytes>) -> Content {
        Content { head: head.into(), payload: Vec::new() }
    }

    /// Returns the number of bytes of both parts.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.payload.iter().map(Bytes::len).sum::<usize>()
    }
}

/// [`Content`] that has arrived.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Received {
    /// See [`Content::head`].
    pub head: Bytes,
    /// See [`Content::payload`]. The receiver must verify it.
    pub payload: Bytes,
}

impl Received {
    /// Returns the number of bytes of both parts.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.payload.len()
    }
}

/// The purpose of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemKind {
    /// A message without a response.
    Message {
        /// The number of the channel.
        channel: u8,
    },
    /// A request. It gets exactly one response, also if it is cancelled.
    Request {
        /// The number of the channel.
        channel: u8,
        /// Identifies the request among those of this end that have no response yet.
        id: u32,
        /// The largest response that the sender accepts, in bytes.
        response_bytes_max: u32,
    },
    /// The response to a request of the other end.
    Response {
        /// The id of the request.
        id: u32,
        /// The number of the [`crate::connection::calls::CallOutcome`].
        outcome: u8,
    },
    /// The sender no longer needs the response to this request.
    Cancel {
        /// The id of the request.
        id: u32,
    },
}

/// One element of a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The purpose of the item.
    pub kind: ItemKind,
    /// Empty for [`ItemKind::Cancel`].
    pub content: Received,
}

/// The reason why received bytes are not a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The head of a frame is damaged, or the bytes are no head.
    #[error("the checksum of a frame's head is wrong")]
    Head,
    /// The frame is longer than the receiver allows.
    #[error("a frame of {bytes} bytes is longer than the limit of {max}")]
    TooLong {
        /// The announced length.
        bytes: u64,
        /// The limit.
        max: u64,
    },
    /// The items of a frame are damaged.
    #[error("the checksum of a frame's items is wrong")]
    Items,
    /// The checksums are right, but the content is invalid. The sender has a bug.
    #[error("a frame is malformed: {0}")]
    Malformed(&'static str),
}

/// The head of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// Number of bytes that the sender of this frame has received on the connection.
    pub received: u64,
    items_bytes: u32,
    payload_bytes: u32,
    items_checksum: u32,
}

impl Head {
    /// Decodes a head and checks that the frame is not longer than `frame_bytes_max`.
    pub fn decode(mut bytes: &[u8], frame_bytes_max: u64) -> Result<Head, FrameError> {
        assert_eq!(bytes.len(), HEAD_BYTES, "a head has a fixed length");
        let checksum = crc32c(&bytes[..HEAD_BYTES - 4]);
        let head = Head {
            received: bytes.get_u64_le(),
            items_bytes: bytes.get_u32_le(),
            payload_bytes: bytes.get_u32_le(),
            items_checksum: bytes.get_u32_le(),
        };
        if bytes.get_u32_le() != checksum {
            return Err(FrameError::Head);
        }
        if head.body_bytes() > frame_bytes_max {
            return Err(FrameError::TooLong { bytes: head.body_bytes(), max: frame_bytes_max });
        }
        Ok(head)
    }

    /// Returns the number of bytes that follow the head.
    pub fn body_bytes(&self) -> u64 {
        u64::from(self.items_bytes) + u64::from(self.payload_bytes)
    }

    /// Returns the items in the bytes that follow the head.
    ///
    /// # Panics
    /// Panics if `body` does not have the announced length.
    pub fn items(&self, mut body: Bytes) -> Result<Items, FrameError> {
        assert_eq!(body.len() as u64, self.body_bytes(), "the body is read as a whole");
        let items = body.split_to(self.items_bytes as usize);
        if crc32c(&items) != self.items_checksum {
            return Err(FrameError::Items);
        }
        Ok(Items { items, payload: body })
    }
}

/// The items of a frame, in order. Iteration must end at the first error.
pub struct Items {
    items: Bytes,
    payload: Bytes,
}

impl Iterator for Items {
    type Item = Result<Item, FrameError>;

    fn next(&mut self) -> Option<Self::Item> {
        match (self.items.is_empty(), self.payload.is_empty()) {
            (true, true) => None,
            (true, false) => Some(Err(FrameError::Malformed("payload that belongs to no item"))),
            (false, _) => Some(self.decode()),
        }
    }
}

impl Items {
    fn decode(&mut self) -> Result<Item, FrameError> {
        if self.items.len() < ITEM_BYTES {
            return Err(FrameError::Malformed("an item is incomplete"));
        }
        let mut fields = self.items.split_to(ITEM_BYTES);
        let (kind, code, reserved, id) = (fields.get_u8(), fields.get_u8(), fields.get_u16_le(), fields.get_u32_le());
        let (head, payload) = (fields.get_u32_le() as usize, fields.get_u32_le() as usize);
        let response_bytes_max = fields.get_u32_le();
        let kind = match (kind, id, response_bytes_max) {
            _ if reserved != 0 => return Err(FrameError::Malformed("a reserved field is not 0")),
            (1, 0, 0) => ItemKind::Message { channel: code },
            (2, ..) => ItemKind::Request { channel: code, id, response_bytes_max },
            (3, _, 0) => ItemKind::Response { id, outcome: code },
            (4, _, 0) if code == 0 && head == 0 && payload == 0 => ItemKind::Cancel { id },
            _ => return Err(FrameError::Malformed("an item has an unknown kind, or fields of another kind")),
        };
        if head > self.items.len() || payload > self.payload.len() {
            return Err(FrameError::Malformed("an item is longer than its frame"));
        }
        Ok(Item {
            kind,
            content: Received { head: self.items.split_to(head), payload: self.payload.split_to(payload) },
        })
    }
}

/// A frame that is being written.
pub struct FrameWriter {
    /// The space for the frame's head, and the items with their heads.
    items: Vec<u8>,
    payload: Vec<Bytes>,
    payload_bytes: usize,
}

impl Default for FrameWriter {
    fn default() -> Self {
        FrameWriter { items: vec![0; HEAD_BYTES], payload: Vec::new(), payload_bytes: 0 }
    }
}

impl FrameWriter {
    /// Returns the length of the frame behind its head.
    pub fn body_bytes(&self) -> usize {
        self.items.len() - HEAD_BYTES + self.payload_bytes
    }

    /// Adds an item. The payload is not copied.
    ///
    /// # Panics
    /// Panics if a part of the content has 4 GiB or more.
    pub fn push(&mut self, kind: ItemKind, content: Content) {
        let (number, code, id, response_bytes_max) = match kind {
            ItemKind::Message { channel } => (1, channel, 0, 0),
            ItemKind::Request { channel, id, response_bytes_max } => (2, channel, id, response_bytes_max),
            ItemKind::Response { id, outcome } => (3, outcome, id, 0),
            ItemKind::Cancel { id } => (4, 0, id, 0),
        };
        let payload_bytes: usize = content.payload.iter().map(Bytes::len).sum();
        self.items.put_u8(number);
        self.items.put_u8(code);
        self.items.put_u16_le(0);
        self.items.put_u32_le(id);
        self.items.put_u32_le(length(content.head.len()));
        self.items.put_u32_le(length(payload_bytes));
        self.items.put_u32_le(response_bytes_max);
        self.items.put_slice(&content.head);
        self.payload.extend(content.payload);
        self.payload_bytes += payload_bytes;
    }

    /// Returns the frame as buffers that are sent one after the other. `received` is the number of
    /// bytes that this end has received on the connection.
    pub fn finish(mut self, received: u64) -> Vec<Bytes> {
        let items_checksum = crc32c(&self.items[HEAD_BYTES..]);
        let items_bytes = length(self.items.len() - HEAD_BYTES);
        let mut head = &mut self.items[..HEAD_BYTES - 4];
        head.put_u64_le(received);
        head.put_u32_le(items_bytes);
        head.put_u32_le(length(self.payload_bytes));
        head.put_u32_le(items_checksum);
        let checksum = crc32c(&self.items[..HEAD_BYTES - 4]);
        self.items[HEAD_BYTES - 4..HEAD_BYTES].copy_from_slice(&checksum.to_le_bytes());
        let mut parts = Vec::with_capacity(1 + self.payload.len());
        parts.push(Bytes::from(self.items));
        parts.append(&mut self.payload);
        parts
    }
}

fn length(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("the limits of a connection are far below 4 GiB")
}
