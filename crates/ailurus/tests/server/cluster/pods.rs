//! The probes of a pod, and the steps with which a set of pods shrinks and grows.

use std::process::Command;

use serde_json::json;

use super::{Site, until_health, words};
use crate::support::interface::check_json;
use crate::support::{BINARY, Broker, until, until_within};

/// Returns whether `ailurus probe` ends with this code and says `text`.
fn probe_says(admin: &str, line: &str, code: i32, text: &str) -> bool {
    let output = Command::new(BINARY).args(["probe", "--admin-addr", admin]).args(words(line)).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    output.status.code() == Some(code) && said.contains(text)
}

#[test]
fn readiness_names_a_missing_seed_and_does_not_need_a_majority() {
    let site = Site::new(30, 3);
    let admin = site.address(9);
    let says = |line: &str, code, text: &str| probe_says(&admin, line, code, text);
    assert!(says("live", 3, &admin) && says("ready --wait 100ms", 3, "waiting"));
    assert!(says("safe-to-restart --wait 1m", 0, "no broker runs"));

    let flags = format!("{} -s admin.listener={admin} -s admin.anonymous.access=all", site.flags(1, 1));
    let one = Broker::launch(&site.dir(1), &words(&flags));
    let two = Broker::launch(&site.dir(2), &words(&site.flags(2, 2)));
    until("the missing seed is named", || says("ready", 1, &format!("the seed {} does not answer", site.address(3))));
    assert!(says("live", 0, "yes") && says("safe-to-restart", 1, "starting"));
    assert!(says("safe-to-restart --wait 1m", 0, "does not serve"));

    let three = site.start([3]);
    assert!(says("ready --wait 1m", 0, "yes"));
    let (one, two) = (one.ready(), two.ready());
    one.out(&words("topic create t"));
    assert!(says("healthy --wait 1m", 0, "yes") && says("safe-to-restart --wait 1m", 0, "yes"));
    check_json("probe", &[&one.json(&["probe", "ready", "--admin-addr", &admin])]);

    drop((two, three));
    until("the majority is missed", || says("healthy", 1, "reaches no majority"));
    assert!(says("ready", 0, "yes") && one.get("/readyz").starts_with("HTTP/1.1 200"));
    assert!(says("safe-to-restart --wait 100ms", 1, "waiting"));
}

#[test]
fn brokers_above_an_id_leave_and_only_a_new_pod_returns() {
    let site = Site::new(31, 1);
    std::fs::create_dir_all(&site.dir).unwrap();
    let marker = site.dir.join("marker");
    let with_marker = format!("{} --rejoin-marker {}", site.flags(3, 3), marker.display());
    let [one, _two] = site.start([1, 2]);
    let mut three = Broker::start(&site.dir(3), &words(&with_marker));
    assert!(marker.exists());
    until_health(&one, "\nhealthy: 3 brokers");
    one.out(&words("topic create t -r 2 -p 3"));
    one.feed(&words("produce t"), "a\n");

    for (last, text) in [(0, "no broker would stay"), (1, "topic t has 2 replicas, but only 1 broker would stay")] {
        let (code, said) = one.fault(&words(&format!("cluster decommission --above {last} --yes")));
        assert!(code == 1 && said.contains(text), "{said}");
    }
    let above_two = |flag: &str| one.json(&words(&format!("cluster decommission --above 2 {flag}")));
    assert_eq!(above_two("--dry-run")["brokers"], json!([3]));
    let members = one.json(&words("cluster info"))["members"].take();
    assert!(members.as_array().unwrap().iter().all(|it| it["mode"] != "decommissioning"), "{members}");
    let left = above_two("--yes");
    assert_eq!(left, json!({ "brokers": [3], "outcome": "left the cluster" }));
    check_json("cluster decommission --above", &[&left]);
    assert_eq!(above_two("--yes")["brokers"], json!([]));
    until_within(std::time::Duration::from_secs(60), "the broker has ended", || three.ended().is_some());
    assert_eq!(three.wait().code(), Some(72));

    site.ends(3, &with_marker, 64, "decommissioned");
    std::fs::remove_file(&marker).unwrap();
    let three = Broker::start(&site.dir(3), &words(&with_marker));
    until_health(&one, "\nhealthy: 3 brokers");
    assert!(marker.exists());
    assert_eq!(three.out(&words("consume t --exit-at-end")), "a\n");
}
