//! The messages of a broker about its object store, at its start and at its stop.

#![allow(clippy::disallowed_methods, reason = "the tests read the log of a real process")]

use crate::support::{Broker, failed_start, fresh};

#[test]
fn an_option_without_effect_stops_only_a_new_broker() {
    let (dir, log) = (fresh("ignored-option"), fresh("ignored-option-log").with_extension("log"));
    let url = "remote.storage.url=s3://a?endpoint=http://127.0.0.1:1&server_side_encryption=AES256&sse_kms_key_id=b";
    let (code, said) = failed_start(&dir, &["--set", url]);
    assert!(code == 64 && said.contains("sse_kms_key_id has no effect"), "{said}");
    assert!(Broker::start(&dir, &[]).end("-TERM").success());
    assert!(Broker::with_log("warn", &log, &dir, &["--set", url]).end("-TERM").success());
    assert!(std::fs::read_to_string(log).unwrap().contains("sse_kms_key_id has no effect"));
}

/// The suite `power` has the other case, a file system that has failed or is full.
#[test]
fn a_url_that_cannot_name_a_folder_is_a_wrong_setting() {
    let (dir, file) = (fresh("file-as-store"), fresh("file-as-store").with_extension("txt"));
    std::fs::write(&file, "").unwrap();
    for setting in ["remote.storage.url", "iceberg.storage.url"] {
        for path in [file.clone(), file.join("below"), dir.join("x".repeat(300))] {
            let (code, said) = failed_start(&dir, &["--set", &format!("{setting}=file://{}", path.display())]);
            assert!(code == 64 && said.contains(&format!("{setting}: cannot create")), "{code}: {said}");
        }
    }
}

#[test]
fn a_stop_names_the_records_that_are_not_uploaded() {
    let (dir, log) = (fresh("stop-uploads"), fresh("stop-uploads-log").with_extension("log"));
    let url = format!("remote.storage.url=file://{}", fresh("stop-uploads-store").display());
    let broker =
        Broker::with_log("warn", &log, &dir, &["--set", &url, "--set", "remote.storage.upload.interval.ms=3600000"]);
    assert_eq!(broker.fault(&["storage", "upload"]).0, 1);
    for topic in ["sent", "left"] {
        broker.out(&["topic", "create", topic, "-c", "remote.storage.enable=true"]);
        broker.feed(&["produce", topic], "a\nb\n");
    }
    assert!(broker.out(&["storage", "upload", "sent"]).starts_with("complete"));
    assert!(broker.end("-TERM").success());
    let said = std::fs::read_to_string(log).unwrap();
    assert!(said.contains("2 of left") && !said.contains("of sent"), "{said}");
}
