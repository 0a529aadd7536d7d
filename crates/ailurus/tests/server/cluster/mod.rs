//! Tests of the flags, commands and probes for clusters, with real processes.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests look at the brokers from outside")]

mod certificates;
mod dry_runs;
mod outages;
mod pods;

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::support::interface::check_json;
use crate::support::{BINARY, Broker, failed_start, fresh, until};

/// Short elections, and little work for each broker.
const QUICK: &str = "-s raft.election.timeout.ms=400 -s raft.heartbeat.interval.ms=50 -s shards=1";

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// The directories and cluster addresses of the brokers of one test.
struct Site {
    dir: PathBuf,
    host: String,
    seeds: u16,
}

impl Site {
    /// Each test of each process has a loopback address of its own, so its ports are free.
    fn new(test: u8, seeds: u16) -> Site {
        let [.., high, low] = std::process::id().to_be_bytes();
        Site { dir: fresh(&format!("cluster-{test}")), host: format!("127.{high}.{low}.{}", 100 + test), seeds }
    }

    fn address(&self, place: u16) -> String {
        format!("{}:{}", self.host, 6000 + place)
    }

    fn dir(&self, place: u16) -> PathBuf {
        self.dir.join(place.to_string())
    }

    fn flags(&self, id: u16, place: u16) -> String {
        let seeds: Vec<String> = (1..=self.seeds).map(|seed| self.address(seed)).collect();
        format!("{QUICK} --node-id {id} --cluster-addr {} --seeds {}", self.address(place), seeds.join(","))
    }

    fn start<const N: usize>(&self, ids: [u16; N]) -> [Broker; N] {
        ids.map(|id| Broker::launch(&self.dir(id), &words(&self.flags(id, id)))).map(Broker::ready)
    }

    #[track_caller]
    fn ends(&self, place: u16, flags: &str, code: i32, text: &str) {
        let (found, said) = failed_start(&self.dir(place), &words(flags));
        assert!(found == code && said.contains(text), "{found}: {said}");
    }
}

fn until_health(broker: &Broker, text: &str) {
    until(text, || {
        let said = format!("\n{}", String::from_utf8(broker.run(&["cluster", "health"], "").stdout).unwrap());
        said.contains(text)
    });
}

fn until_page(broker: &Broker, path: &str, text: &str) {
    until(text, || broker.get(path).contains(text));
}

#[test]
fn an_operator_moves_a_leader_and_restarts_a_broker() {
    let site = Site::new(1, 3);
    let [one, two, three] = site.start([1, 2, 3]);
    one.out(&words("topic create t"));
    one.feed(&words("produce t"), "a\nb\n");
    until_health(&one, "\nhealthy: 3 brokers");
    assert_eq!(one.json(&words("partition transfer-leadership t:0 --to 3"))[0]["leader"], 3);
    assert!(one.fault(&words("partition transfer-leadership t:0 --to 4")).1.contains("no in-sync replica"));
    assert!(one.fault(&words("partition recover t:0 --yes")).1.contains("needs no recovery"));
    assert!(one.fault(&words("partition list other")).1.contains("does not exist"));
    let leader = &one.json(&words("partition describe t"))[0];
    assert_eq!(json!([leader["broker"], leader["condition"], leader["end"]]), json!([3, "leader", 2]));
    until_page(&three, "/safe-to-restart", "200 OK");

    assert!(three.end("-TERM").success());
    until_health(&one, "the replica on broker 3 is unreachable");
    assert_eq!(one.json(&words("cluster info"))["members"][2]["state"], "unreachable");
    let probe = one.get("/safe-to-restart");
    assert!(probe.starts_with("HTTP/1.1 503") && probe.contains("t:0") && probe.contains("no controller"), "{probe}");
    let counts = |broker: &Broker| broker.get("/metrics").contains("underreplicatedpartitions 1");
    until("only the leader counts the partition", || counts(&one) != counts(&two));

    let three = site.start([3]);
    until_page(&one, "/safe-to-restart", "200 OK");
    one.out(&words("topic create pair -r 2"));
    until_health(&one, "note: one failure stops writes in 1 partition: pair:0");
    let health = one.run(&words("cluster health --format json"), "").stdout;
    check_json("cluster health", &[&serde_json::from_slice(&health).unwrap()]);

    assert!(one.get("/healthz").starts_with("HTTP/1.1 200"));
    drop((two, three));
    until("the last broker is not ready", || one.get("/healthz").contains("reaches no majority"));
    assert!(one.get("/healthz").starts_with("HTTP/1.1 503") && one.get("/livez").starts_with("HTTP/1.1 200"));
}

#[test]
fn a_partition_is_recovered_with_consent() {
    let mut brokers = Vec::from(Site::new(2, 5).start([1, 2, 3, 4, 5]));
    brokers[0].out(&words("topic create t"));
    brokers[0].feed(&words("produce t"), "a\nb\n");
    let placed = &brokers[0].json(&words("partition list t"))[0];
    let is_follower = |id: &Value| *id != placed["leader"] && placed["replicas"].as_array().unwrap().contains(id);
    let lost: Vec<_> =
        brokers.iter().map(|broker| &broker.banner["node"]).filter(|id| is_follower(id)).cloned().collect();
    brokers.retain(|broker| !lost.contains(&broker.banner["node"]));
    let broker = &brokers[0];
    until_health(broker, "no leader in 1 partition");
    until("there is a plan", || broker.run(&words("partition recover --dry-run"), "").status.success());
    assert_eq!(broker.fault(&words("partition recover")).0, 2);
    let done = &broker.json(&words("partition recover --yes"))[0];
    assert_eq!((&done["survivor"], &done["lost_from"]), (&placed["leader"], &json!(2)));
    check_json("partition recover", &[&json!([done])]);
    broker.feed(&words("produce t"), "c\n");
    assert_eq!(broker.out(&words("consume t --exit-at-end")), "a\nb\nc\n");
}

#[test]
fn the_last_broker_rescues_the_cluster() {
    let site = Site::new(3, 3);
    let brokers = site.start([1, 2, 3]);
    brokers[0].feed(&words("produce t"), "a\n");
    brokers[0].out(&words("partition transfer-leadership t --to 1"));
    drop(brokers);
    site.ends(1, &format!("{} --rescue", site.flags(1, 1)), 2, "not confirmed");
    let preview = "start --rescue --dry-run --format json --kafka-addr 127.0.0.1:0 --admin-addr off --data-dir";
    let mut command = Command::new(BINARY);
    let plan = command.args(words(preview)).arg(site.dir(1)).args(words(&site.flags(1, 1))).output().unwrap().stdout;
    check_json("start --rescue", &[&serde_json::from_slice(&plan).unwrap()]);
    site.ends(1, &format!("{} --rescue --yes", site.flags(1, 1)), 0, "rescued");
    let [one] = site.start([1]);
    site.ends(2, &site.flags(2, 2), 64, "has replaced this data directory");
    for id in [2, 3] {
        std::fs::remove_dir_all(site.dir(id)).unwrap();
    }
    let _others = site.start([2, 3]);
    until_health(&one, "\nhealthy: 3 brokers");
    assert_eq!(one.out(&words("consume t --exit-at-end")), "a\n");
}

#[test]
fn brokers_that_do_not_belong_are_refused() {
    // Seeds that name only the broker itself found a cluster of one, which another broker joins.
    let site = Site::new(4, 1);
    let [one, _two] = site.start([1, 2]);
    drop(Broker::start(&site.dir(3), &["--node-id", "3"]));
    site.ends(3, &site.flags(3, 3), 64, "belongs to cluster");
    site.ends(3, &site.flags(4, 3), 64, "remove --node-id");
    site.ends(4, &site.flags(2, 4), 64, "node.id");
    site.ends(5, &format!("{} --advertise-cluster-addr {}", site.flags(5, 5), site.address(2)), 64, &site.address(2));
    site.ends(6, "--seeds 192.0.2.1:7092", 64, "--cluster-addr");
    site.ends(6, "--seeds localhost", 64, "HOST:PORT");
    site.ends(6, "--rescue", 64, "not the data directory");
    site.ends(6, "--dry-run", 2, "--rescue");
    until_health(&one, "\nhealthy: 2 brokers");
    let mut drained = one.json(&words("cluster drain 2"));
    // The load of another broker may not have arrived. `cluster shards` has the same fields.
    drained["shards"].as_array_mut().unwrap().clear();
    check_json("cluster drain", &[&drained]);
}

#[test]
fn a_start_that_waits_is_alive_and_can_be_stopped() {
    let site = Site::new(5, 3);
    for flags in [site.flags(1, 1), "--cluster-addr not-yet.invalid:7092".to_owned()] {
        let admin = site.address(9);
        let mut broker = Broker::begin(&site.dir(1), &words(&format!("{flags} -s admin.listener={admin}")));
        until("the admin port is open", || TcpStream::connect(&admin).is_ok());
        broker.banner = json!({ "admin": admin });
        assert!(broker.get("/livez").starts_with("HTTP/1.1 200"));
        assert!(broker.get("/healthz").starts_with("HTTP/1.1 503"));
        assert!(broker.end("-TERM").success());
    }
}

#[test]
fn the_banner_of_three_brokers_names_the_console_unless_it_is_off() {
    for (mode, shown) in [("off", "off"), ("read-only", "http://127.0.0.1:")] {
        let flags = format!("start --mode dev --brokers 3 {QUICK} -s console.mode={mode} -s journal.file.bytes=4MiB");
        let mut command = Command::new(BINARY);
        command.args(words(&flags)).args(words("--kafka-addr 127.0.0.1:0 --admin-addr 127.0.0.1:0 --data-dir"));
        let mut parent = command.arg(fresh("cluster-banner")).env_clear().stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(parent.stdout.as_mut().unwrap()).lines().map_while(Result::ok);
        let banner: Vec<String> = lines.by_ref().take_while(|line| !line.contains("Ctrl-C")).collect();
        assert!(Command::new("kill").arg(parent.id().to_string()).status().unwrap().success());
        parent.wait().unwrap();
        let console = banner.iter().find_map(|line| line.trim().strip_prefix("console"));
        assert!(console.is_some_and(|console| console.trim().starts_with(shown)), "{banner:#?}");
    }
}

#[test]
fn three_brokers_for_developers_survive_a_kill_and_end_with_their_parent() {
    let parent = Broker::start(&fresh("cluster-dev"), &words(&format!("{QUICK} --brokers 3")));
    check_json("start --brokers", &[&parent.banner]);
    let brokers = parent.banner["brokers"].as_array().unwrap().clone();
    parent.feed(&words("produce t"), "a\n");
    let leader = &parent.json(&words("partition list t"))[0]["leader"];
    let pid = &brokers.iter().find(|broker| broker["node"] == *leader).unwrap()["pid"];
    assert!(Command::new("kill").args(["-KILL", &pid.to_string()]).status().unwrap().success());
    parent.feed(&words("produce t"), "b\n");
    assert_eq!(parent.out(&words("consume t --exit-at-end")), "a\nb\n");
    parent.end("-KILL");
    until("all have ended", || {
        brokers.iter().all(|broker| TcpStream::connect(broker["kafka"].as_str().unwrap()).is_err())
    });
}
