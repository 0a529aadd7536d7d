//! The input of `produce`, as people save it.

use std::fs::File;
use std::process::{Command, Output};

use serde_json::{Value, json};

use super::{start, text, words};
use crate::support::{BINARY, Broker, fresh};

/// Runs a command whose standard input is a file with this content.
fn run_with_file(broker: &Broker, line: &str, input: &[u8]) -> Output {
    let path = fresh(&format!("input-{}", broker.id()));
    std::fs::write(&path, input).unwrap();
    let mut command = Command::new(BINARY);
    let output = command.args(words(line)).args(["-b", broker.address()]).stdin(File::open(&path).unwrap()).output();
    std::fs::remove_file(path).unwrap();
    output.unwrap()
}

#[test]
fn marks_and_line_ends_do_not_change_the_records() {
    let broker = start("input-text");
    let formats = [
        ("-K :", "ann:1.10\nbob:\n"),
        ("-f %k=%s\\n", "ann=1.10\nbob=\n"),
        ("-f json", "{\"key\":\"ann\",\"value\":1.10}\n{\"key\":\"bob\",\"value\":\"\"}\n"),
    ];
    for (flags, input) in formats {
        let line = format!("produce t -Z {flags}");
        broker.feed(&words(&line), &format!("\u{feff}{}", input.replace('\n', "\r\n")));
        assert!(run_with_file(&broker, &line, input.replace('\n', "\r").as_bytes()).status.success());
        let wide: Vec<u8> = format!("\u{feff}{input}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let refused = run_with_file(&broker, &line, &wide);
        assert!(refused.status.code() == Some(2) && text(&refused.stderr).contains("is UTF-16"), "{refused:?}");
    }
    let latin = run_with_file(&broker, "produce t -f json", b"{\"value\":\"caf\xe9\"}\n");
    assert!(latin.status.code() == Some(2) && text(&latin.stderr).contains("not UTF-8"), "{latin:?}");
    assert_eq!(broker.out(&words("consume t -e --null - -f %k=%s,")), "ann=1.10,bob=-,".repeat(6));
}

#[test]
fn bytes_can_be_sent_exactly() {
    let broker = start("input-binary");
    for (flag, input) in [("--whole", &b"\xff\xfea\r\n"[..]), ("--binary", b"\xef\xbb\xbfa\r\n"), ("", b"\0\r\n")] {
        let output = run_with_file(&broker, &format!("produce t {flag}"), input);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(text(&output.stderr).contains("carriage returns are kept"), flag.is_empty(), "{output:?}");
    }
    assert_eq!(broker.out(&words("consume t -e -f %s{hex},")), "fffe610d0a,efbbbf610d,000d,");
}

#[test]
fn a_file_is_not_copied_into_too_few_partitions() {
    let broker = start("input-copy");
    let input = b"{\"partition\":0,\"value\":\"a\"}\n{\"partition\":2,\"value\":\"b\"}\n";
    let ends = || -> Value {
        let described = broker.json(&words("topic describe t"));
        described[0]["partitions"].as_array().unwrap().iter().map(|partition| partition["end"].clone()).collect()
    };
    let refused = run_with_file(&broker, "produce t -f json", input);
    let advice = "nothing was written; run `ailurus topic add-partitions t --partitions 3`";
    assert!(refused.status.code() == Some(1) && text(&refused.stderr).contains(advice), "{refused:?}");
    assert_eq!(ends(), json!([0]));
    assert!(run_with_file(&broker, "produce t -f json --ignore-partitions", input).status.success());
    broker.out(&words("topic add-partitions t --partitions 3"));
    assert!(run_with_file(&broker, "produce t -f json", input).status.success());
    assert_eq!(ends(), json!([3, 0, 1]));
}
