//! Fills the corpus of a fuzz target: `seed requests|responses|batches|frames|sasl FOLDER`. The
//! first three get the frames of real clients, `frames` those of brokers, and `sasl` exchanges.

use std::{fs, path::Path};

use ailurus_rpc::protocol::frame::{Content, FrameWriter, HEAD_BYTES, ItemKind};
// This program shares the instrumented libraries of the targets, which call into libFuzzer.
use libfuzzer_sys as _;

fn unhex(text: &str) -> Vec<u8> {
    let pair = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).expect("ascii"), 16).expect("hex");
    text.as_bytes().chunks(2).map(pair).collect()
}

/// Returns the input for `target` from one line of a capture, if the line is relevant for it.
fn seed(target: &str, line: &str) -> Option<Vec<u8>> {
    let [side, api, version, hex] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
    let (version, frame): (u8, _) = (version.parse().ok()?, unhex(hex));
    match (target, side) {
        ("requests", "request") => Some(frame),
        ("responses", "response") => {
            let api = ailurus_wire::ApiKey::ALL.iter().find(|key| key.name() == api)?;
            let tags = usize::from(api.flexible_response_header(version.into()).ok()?);
            Some([&[api.code() as u8, version], &frame[4 + tags..]].concat())
        }
        ("batches", "request") if api == "Produce" => {
            // The batch begins 16 bytes before its magic byte, which is the final 2 of the pattern,
            // after an epoch of 4 bytes.
            let start = frame.windows(5).position(|w| w == [0, 0, 0, 0, 2] || w == [0xff, 0xff, 0xff, 0xff, 2])?;
            Some(frame[start.checked_sub(12)?..].to_vec())
        }
        _ => None,
    }
}

/// Returns a frame between brokers as the fuzz target takes it: the length of the items, and the
/// frame without its head.
fn between_brokers(kinds: &[ItemKind]) -> Vec<u8> {
    let mut writer = FrameWriter::default();
    for kind in kinds {
        let is_empty = matches!(kind, ItemKind::Cancel { .. });
        writer.push(*kind, if is_empty { Content::default() } else { Content::head("a head") });
    }
    let frame = writer.finish(0).concat();
    [&((frame.len() - HEAD_BYTES) as u16).to_le_bytes(), &frame[HEAD_BYTES..]].concat()
}

/// Returns one exchange of each mechanism, as the events of the fuzz target.
fn exchanges() -> [Vec<u8>; 6] {
    let testdata = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/security/testdata");
    let read = |name| fs::read_to_string(testdata.join(name)).expect("the file is checked in");
    // The broker's nonce is made of zero bytes.
    let proof = format!("\x01c=biws,r=n{},p={}=", "A".repeat(32), "A".repeat(43));
    let bearer = format!("\x01n,a=alice,\x01auth=Bearer {}\x01\x01", read("rs256.jwt").trim());
    let join = |events: &[&str]| events.iter().map(|event| event.as_bytes()).collect::<Vec<_>>().join(&0xff);
    [
        join(&["\x02", "\0PLAIN", "\x01alice\0alice\0password"]),
        join(&["\0SCRAM-SHA-256", "\x01n,a=alice,n=alice,r=n,x=y", &proof]),
        join(&["\0SCRAM-SHA-256", "\x01n,,n=AAAAAAAAAAAAAAAAAAAAAA,r=n,tokenauth=true", &proof]),
        join(&["\0OAUTHBEARER", &bearer, "\0OAUTHBEARER", &bearer, "\x01\x01"]),
        join(&["\0GSSAPI", "\x01\x60\0"]),
        join(&[&format!("\x03{}", read("jwks.json"))]),
    ]
}

fn main() {
    let [_, target, folder] = &std::env::args().collect::<Vec<_>>()[..] else {
        panic!("usage: seed requests|responses|batches|frames|sasl FOLDER")
    };
    fs::create_dir_all(folder).expect("the corpus folder can be made");
    if target == "sasl" {
        for (number, bytes) in exchanges().into_iter().chain(ailurus_fuzz::kerberos::seeds()).enumerate() {
            fs::write(Path::new(folder).join(format!("seed-{number}")), bytes).expect("the corpus can be written");
        }
        return;
    }
    if target == "frames" {
        let request = ItemKind::Request { channel: 2, id: 3, response_bytes_max: 100 };
        let all = [
            ItemKind::Message { channel: 1 },
            request,
            ItemKind::Response { id: 4, outcome: 0 },
            ItemKind::Cancel { id: 5 },
        ];
        return fs::write(Path::new(folder).join("seed-0"), between_brokers(&all)).expect("the corpus can be written");
    }
    let captured = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/wire/testdata/captured");
    let mut count = 0;
    for file in fs::read_dir(captured).expect("captures are checked in") {
        let text = fs::read_to_string(file.expect("a folder can be listed").path()).expect("hex is text");
        for bytes in text.lines().filter_map(|line| seed(target, line)) {
            fs::write(Path::new(folder).join(format!("seed-{count}")), bytes).expect("the corpus can be written");
            count += 1;
        }
    }
    assert!(count > 0, "no seed for {target}");
}
