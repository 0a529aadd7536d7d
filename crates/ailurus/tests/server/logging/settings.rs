//! Tests of what the binary says about settings, and of the files from which it reads them.

use std::io::Write;
use std::process::{Command, Stdio};

use crate::support::{BINARY, Broker, failed_start, fresh, until};

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn each_way_to_set_a_setting_without_effect_warns() {
    let log = fresh("no-effect.log");
    let broker = Broker::with_log("warn", &log, &fresh("no-effect"), &["--set", "background.threads=2"]);
    let commands = [
        ("topic create t -c", "unclean.leader.election.enable=true"),
        ("topic alter t --set", "preallocate=true"),
        ("config alter broker all --set", "num.io.threads=2"),
        ("config alter group g --set", "streams.num.warmup.replicas=1"),
    ];
    let warning = |pair: &str| format!("{} has no effect", pair.split('=').next().unwrap());
    for (command, pair) in commands {
        let output = broker.run(&command.split(' ').chain([pair]).collect::<Vec<_>>(), "");
        let said = String::from_utf8(output.stderr).unwrap();
        let new_group = "note: group `g` does not exist yet, and gets these settings when it does\n";
        let expected = format!("{}warning: {}", if command.contains("group") { new_group } else { "" }, warning(pair));
        assert!(output.status.success() && said.starts_with(&expected), "{said}");
    }
    assert_eq!(
        broker.run(&["topic", "alter", "t", "--set", "retention.ms=1d", "--delete", "preallocate"], "").stderr,
        b""
    );
    for pair in commands.map(|(_, pair)| pair).into_iter().chain(["background.threads"]) {
        until(pair, || std::fs::read_to_string(&log).unwrap().matches(&warning(pair)).count() == 1);
    }
    for (name, applies, has_effect) in [("preallocate", "no effect\n", false), ("segment.ms", "at once\n", true)] {
        let words = ["config", "describe", "topic", "t", name];
        assert!(broker.out(&words).ends_with(applies), "{name}");
        let entry = &broker.json(&words)["configs"][0];
        assert_eq!((entry["has_effect"].as_bool(), entry.get("documentation")), (Some(has_effect), None));
    }
}

#[test]
fn the_file_of_a_kafka_cluster_founds_no_cluster() {
    let (dir, file, log) = (fresh("member"), fresh("MEMBER.PROPERTIES"), fresh("member.log"));
    std::fs::write(&file, utf16("\u{feff}broker.id=1\r\nzookeeper.connect=127.0.0.1:1/kafka\r\n")).unwrap();
    let words = ["--config", file.to_str().unwrap()];
    let (code, said) = failed_start(&dir, &words);
    assert!(code == 64 && said.contains("zookeeper.connect") && said.contains("cluster.seeds"), "{said}");
    assert!(!dir.exists());

    let cluster = Broker::start(&dir, &[]).banner["cluster"].clone();
    assert_eq!(Broker::with_log("warn", &log, &dir, &words).banner["cluster"], cluster);
    assert!(std::fs::read_to_string(&log).unwrap().contains("stays in the cluster of its data directory"));
}

#[test]
fn a_password_is_the_same_however_its_file_is_saved() {
    let listeners = "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0";
    let broker = Broker::start(&fresh("saved-passwords"), &["--set", listeners]);
    let secured = broker.banner["listeners"][1]["address"].as_str().unwrap();
    let create = |name: &str, input: &[u8]| {
        let mut command = Command::new(BINARY);
        command.args([
            "user",
            "create",
            name,
            "--password-stdin",
            "--mechanism",
            "SCRAM-SHA-512",
            "-b",
            broker.address(),
        ]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap()
    };
    let file = fresh("saved-password.txt");
    let logs_in = |flags: &[&str], content: &[u8]| {
        std::fs::write(&file, content).unwrap();
        let output =
            Command::new(BINARY).args(["topic", "list", "-b", secured]).args(flags).arg(&file).output().unwrap();
        assert!(output.status.success(), "{content:?}: {}", String::from_utf8_lossy(&output.stderr));
    };
    // The second character has the byte of a line end in UTF-16.
    let saved = ["\u{feff}a上bc\r".as_bytes().to_vec(), utf16("\u{feff}a上bc\r\n")];
    assert_eq!(create("plain", "a上bc".as_bytes()), "");
    for (name, bytes) in ["a", "b"].into_iter().zip(saved) {
        logs_in(&["--sasl-user", "plain", "--sasl-password-file"], &bytes);
        assert_eq!(create(name, &bytes), "");
        logs_in(&["--command-config"], &utf16(&format!("sasl.username={name}\r\nsasl.password=a上bc\r\n")));
    }
    logs_in(&["--sasl-user", "plain", "--sasl-password-file"], "a上bc\n \n".as_bytes());
    assert!(create("spaced", b"x \r\n").contains("ends with a space"));
    assert!(create("User:carl", b"x").contains("create the user carl"));
}
