//! Frames and handshakes are read as they were written, and damaged ones are refused.

use ailurus_model::{DirectoryId, FormatLevel, NodeId, Revision, ShardId};
use ailurus_rpc::protocol::frame::{Content, FrameError, FrameWriter, HEAD_BYTES, Head, Item, ItemKind};
use ailurus_rpc::protocol::hello::{ENVELOPE_BYTES, Envelope, Hello, MAGIC, PeerLimits, Wanted, Welcome};
use ailurus_rpc::{PeerIdentity, Registration};
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;

const FRAME_BYTES_MAX: u64 = 10_000;

fn decode(frame: &[u8]) -> Result<Vec<Item>, FrameError> {
    let head = Head::decode(&frame[..HEAD_BYTES], FRAME_BYTES_MAX)?;
    head.items(Bytes::copy_from_slice(&frame[HEAD_BYTES..]))?.collect()
}

fn kind() -> impl Strategy<Value = ItemKind> {
    prop_oneof![
        any::<u8>().prop_map(|channel| ItemKind::Message { channel }),
        any::<(u8, u32, u32)>().prop_map(|(channel, id, response_bytes_max)| ItemKind::Request {
            channel,
            id,
            response_bytes_max
        }),
        any::<(u32, u8)>().prop_map(|(id, outcome)| ItemKind::Response { id, outcome }),
        any::<u32>().prop_map(|id| ItemKind::Cancel { id }),
    ]
}

fn content() -> impl Strategy<Value = Content> {
    let bytes = || vec(any::<u8>(), 0..50).prop_map(Bytes::from);
    (bytes(), vec(bytes(), 0..4)).prop_map(|(head, payload)| Content { head, payload })
}

fn item() -> impl Strategy<Value = (ItemKind, Content)> {
    (kind(), content()).prop_map(|(kind, content)| match kind {
        ItemKind::Cancel { .. } => (kind, Content::default()),
        _ => (kind, content),
    })
}

proptest! {
    #[test]
    fn frames_are_read_as_they_were_written(items in vec(item(), 0..10), received: u64, flipped: prop::sample::Index) {
        let mut writer = FrameWriter::default();
        for (kind, content) in &items {
            writer.push(*kind, content.clone());
        }
        let body_bytes = writer.body_bytes();
        let mut frame = writer.finish(received).concat();
        prop_assert_eq!(frame.len(), HEAD_BYTES + body_bytes);
        prop_assert_eq!(Head::decode(&frame[..HEAD_BYTES], FRAME_BYTES_MAX).map(|head| head.received), Ok(received));
        let read = decode(&frame).expect("it is whole");
        prop_assert_eq!(read.len(), items.len());
        for (read, (kind, content)) in read.iter().zip(&items) {
            prop_assert_eq!(read.kind, *kind);
            prop_assert_eq!((&read.content.head, &read.content.payload[..]), (&content.head, &content.payload.concat()[..]));
        }
        // Every bit before the payloads is protected.
        let payload: usize = items.iter().flat_map(|(_, content)| &content.payload).map(Bytes::len).sum();
        let bit = flipped.index(8 * (frame.len() - payload));
        frame[bit / 8] ^= 1 << (bit % 8);
        prop_assert!(decode(&frame).is_err(), "bit {bit} was changed");
    }

    #[test]
    fn handshakes_are_read_as_they_were_written(
        ids in any::<(u16, u16, u16, u16, u32, u32, u128, u64)>(),
        node in proptest::option::of(0..i32::MAX),
        cluster in proptest::option::of("[A-Za-z0-9_-]{1,64}"),
        level in 1..4u16,
        flipped: prop::sample::Index,
    ) {
        let (oldest, newest, from_shard, shard, message_bytes_max, calls_bytes_max, directory, revision) = ids;
        let registration = Registration { directory: DirectoryId(directory | 1), revision: Revision(revision) };
        let node = node.map(NodeId);
        let from = PeerIdentity { cluster, node, registration };
        let limits = PeerLimits { message_bytes_max, calls_bytes_max, level_max: FormatLevel(level) };
        let hello = Hello {
            versions: oldest..=newest,
            from: from.clone(),
            from_shard: ShardId(from_shard),
            limits,
            wanted: Wanted { node, registration: node.map(|_| registration), shard: ShardId(shard) },
        };
        let mut bytes = hello.encode().to_vec();
        prop_assert_eq!(envelope(&bytes).map(Hello::decode), Ok(Ok(hello)));
        let welcome = Welcome { version: 2, from, limits };
        prop_assert_eq!(envelope(&welcome.encode()).map(Welcome::decode), Ok(Ok(Ok(welcome))));
        let bit = flipped.index(8 * bytes.len());
        bytes[bit / 8] ^= 1 << (bit % 8);
        prop_assert!(envelope(&bytes).is_err(), "bit {bit} was changed");
    }

    #[test]
    fn nothing_panics_on_any_bytes(bytes in vec(any::<u8>(), 0..200)) {
        let fields = Envelope { versions: (2, 2), body: bytes.clone().into() };
        _ = Hello::decode(fields.clone());
        _ = Welcome::decode(fields);
        _ = envelope(&[&MAGIC[..], &bytes].concat());
        if bytes.len() >= HEAD_BYTES {
            prop_assert!(Head::decode(&bytes[..HEAD_BYTES], FRAME_BYTES_MAX).is_err());
        }
    }
}

/// Reads an envelope as a connection does.
fn envelope(bytes: &[u8]) -> Result<Envelope, &'static str> {
    let (magic, rest) = bytes.split_at(MAGIC.len());
    if magic != MAGIC {
        return Err("other magic");
    }
    let (start, rest) = rest.split_at_checked(ENVELOPE_BYTES).ok_or("cut off")?;
    let missing = Envelope::missing_bytes(start).map_err(|_| "too long")?;
    let rest = rest.get(..missing).ok_or("cut off")?;
    Envelope::decode(start, Bytes::copy_from_slice(rest)).map_err(|_| "damaged")
}

#[test]
fn a_refusal_is_one_line_of_text() {
    let refusal = envelope(&Welcome::refuse("do this\nand that")).expect("it is whole");
    assert_eq!(Welcome::decode(refusal), Ok(Err("do this and that".to_owned())));
}

#[test]
fn a_frame_that_is_too_long_is_refused_by_its_head() {
    let mut writer = FrameWriter::default();
    writer.push(ItemKind::Message { channel: 1 }, Content::head(vec![0; FRAME_BYTES_MAX as usize]));
    let frame = writer.finish(0).concat();
    let expected = FrameError::TooLong { bytes: FRAME_BYTES_MAX + 20, max: FRAME_BYTES_MAX };
    assert_eq!(Head::decode(&frame[..HEAD_BYTES], FRAME_BYTES_MAX), Err(expected));
}
