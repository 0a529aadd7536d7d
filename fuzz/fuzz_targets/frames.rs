//! Fuzzes what a connection between brokers receives: a frame after two bytes with the length of
//! its items, and the body of a handshake. Checksums are correct, because otherwise nothing after
//! them would be tested.
#![no_main]

use ailurus_fuzz::within;
use ailurus_rpc::protocol::frame::{Content, FrameWriter, HEAD_BYTES, Head, Item};
use ailurus_rpc::protocol::hello::{Envelope, Hello, Welcome};
use bytes::Bytes;
use crc32c::crc32c;

/// Bytes that the decoder of a handshake may allocate: a cluster id.
const HANDSHAKE_BYTES: usize = 64;

fn frame(items: &[u8], payload: &[u8]) -> Vec<u8> {
    let mut frame = [0u64.to_le_bytes().to_vec(), (items.len() as u32).to_le_bytes().to_vec()].concat();
    frame.extend((payload.len() as u32).to_le_bytes());
    frame.extend(crc32c(items).to_le_bytes());
    frame.extend(crc32c(&frame).to_le_bytes());
    [&frame, items, payload].concat()
}

fn handshake(data: &[u8]) {
    let envelope = Envelope { versions: (1, 1), body: Bytes::copy_from_slice(data) };
    if let Ok(hello) = within(HANDSHAKE_BYTES, || Hello::decode(envelope.clone())) {
        hello.encode();
    }
    if let Ok(Ok(welcome)) = within(HANDSHAKE_BYTES, || Welcome::decode(envelope)) {
        welcome.encode();
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    handshake(data);
    let [low, high, rest @ ..] = data else { return };
    let (items, payload) = rest.split_at(usize::from(u16::from_le_bytes([*low, *high])).min(rest.len()));
    let frame = frame(items, payload);
    let head = Head::decode(&frame[..HEAD_BYTES], rest.len() as u64).expect("its checksum is correct");
    let body = Bytes::copy_from_slice(rest);
    let items = within(0, || head.items(body)).expect("their checksum is correct");
    let mut writer = FrameWriter::default();
    for item in items {
        let Ok(Item { kind, content }) = item else { return };
        writer.push(kind, Content { head: content.head, payload: vec![content.payload] });
    }
    assert_eq!(writer.finish(0).concat(), frame, "what was read is written in the same way");
});
