//! Every `--dry-run` changes nothing, and ends with the exit code of the real run that follows it.
//! Only `apply` differs: its dry run ends with 6 where the real run succeeds with changes.
#![allow(clippy::disallowed_types, reason = "the scenes run on threads, beside the brokers")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;

use ailurus_wire::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ailurus_wire::describe_quorum::{DescribeQuorumRequest, PartitionData, TopicData};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use serde_json::{Value, json};

use super::{Site, until_health, words};
use crate::support::client::Client;
use crate::support::interface::check_json;
use crate::support::{BINARY, Broker, failed_start, fresh, until};

const WITH_AUTHORIZER: &str = "-s authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
    -s allow.everyone.if.no.acl.found=true";

/// The command lines that were compared, each with whether it has succeeded.
type Compared = Mutex<Vec<(String, bool)>>;

#[test]
fn every_dry_run_predicts_its_real_run_and_changes_nothing() {
    let compared = Compared::default();
    std::thread::scope(|scope| {
        for scenes in [
            topics,
            groups,
            dead_letters,
            rights,
            schemas,
            mirrors,
            tables,
            content,
            a_restore,
            an_upgrade,
            a_lost_broker,
            a_shrinking_cluster,
            a_lost_controller,
        ] {
            scope.spawn({
                let compared = &compared;
                move || scenes(compared)
            });
        }
    });
    let (compared, commands) = (compared.into_inner().unwrap(), commands_with_the_flag());
    assert!(commands.contains("start") && commands.contains("topic-delete"), "{commands:?}");
    for (command, succeeds) in commands.iter().flat_map(|command| [(command, true), (command, false)]) {
        let is_case = |line: &str| {
            (1..=3).any(|count| words(line).into_iter().take(count).collect::<Vec<_>>().join("-") == *command)
        };
        let has_case = compared.iter().any(|(line, succeeded)| is_case(line) && *succeeded == succeeds);
        assert!(has_case, "{command} has no case that {}", if succeeds { "succeeds" } else { "fails" });
    }
}

/// Returns the commands as their manual pages are named. These are generated from the parser.
fn commands_with_the_flag() -> BTreeSet<String> {
    let dir = fresh("dry-run-pages");
    assert!(Command::new(BINARY).arg("man").arg(&dir).status().unwrap().success());
    let pages =
        files(&dir).into_iter().filter(|(_, page)| String::from_utf8_lossy(page).contains(r"\fB\-\-dry\-run\fR"));
    pages.map(|(path, _)| path.file_stem().unwrap().to_str().unwrap().replace("ailurus-", "")).collect()
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    // A running broker may remove a file meanwhile.
    let paths = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let read = |path: PathBuf| match path.is_dir() {
        true => files(&path),
        false => BTreeMap::from([(path.clone(), std::fs::read(path).unwrap_or_default())]),
    };
    paths.flat_map(read).collect()
}

/// A broker against which commands are compared.
struct Scene<'a> {
    broker: &'a Broker,
    dir: &'a Path,
    compared: &'a Compared,
}

impl Scene<'_> {
    fn prepare(&self, line: &str) {
        self.broker.out(&words(line));
    }

    /// Compares the runs of each line, which begins with the expected exit code. `6/0` has that of
    /// the dry run first.
    fn compare(&self, cases: &[&str]) {
        for case in cases {
            let (code, line) = case.split_once(' ').unwrap();
            let (dry_code, code) = code.split_once('/').unwrap_or((code, code));
            let run = |line: &str, code: &str| {
                let output = self.broker.run(&words(line), "");
                let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
                assert_eq!(output.status.code(), code.parse().ok(), "{line}: {said}");
                said
            };
            let (before, mut foreseen) = (self.state(), String::new());
            // A broker also writes by itself for a while, for example segments. A change that only
            // the first dry run makes shows in the state.
            until(&format!("`{line} --dry-run` changes no byte"), || {
                let bytes = files(self.dir);
                foreseen = run(&format!("{line} --dry-run"), dry_code);
                files(self.dir) == bytes
            });
            assert_eq!(self.state(), before, "{line}");
            let done = run(line, code);
            if line.starts_with("topic create") && code == "0" {
                assert_eq!(foreseen.replace("could create", "created"), done);
            }
            self.compared.lock().unwrap().push((line.to_owned(), code == "0"));
        }
    }

    /// Returns the topics, and the end of the controller's log. A cluster of several brokers
    /// extends this log by itself, so the modes of its brokers take its place.
    fn state(&self) -> Value {
        let members = self.broker.json(&words("cluster info"))["members"].as_array().unwrap().clone();
        let mut topics = self.broker.json(&words("topic list --internal"));
        // A size on the disk changes by itself when the broker writes segments.
        topics.as_array_mut().unwrap().iter_mut().for_each(|topic| topic["bytes"] = Value::Null);
        if members.len() > 1 {
            return json!([topics, members.iter().map(|member| &member["mode"]).collect::<Vec<_>>()]);
        }
        let log = TopicData { topic_name: "__cluster_metadata".into(), partitions: vec![PartitionData::default()] };
        let quorum = Client::connect(self.broker.address()).call(0, &DescribeQuorumRequest { topics: vec![log] });
        json!([topics, quorum.topics[0].partitions[0].high_watermark])
    }
}

fn alone(name: &str, settings: &str, compared: &Compared, play: impl FnOnce(&Scene<'_>)) {
    let dir = fresh(&format!("dry-run-{name}"));
    let broker = Broker::start(&dir, &words(&format!("-s shards=1 -s offsets.topic.num.partitions=2 {settings}")));
    play(&Scene { broker: &broker, dir: &dir, compared });
}

fn dead_letters(compared: &Compared) {
    alone("dead-letters", "-s transaction.state.log.num.partitions=1", compared, |scene| {
        scene.prepare("topic create t dlq.t --partitions 1 -c errors.deadletterqueue.group.enable=true");
        let mut client = Client::connect(scene.broker.address());
        client.call(3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() });
        let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 0 }];
        let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
        let request = AlterShareGroupOffsetsRequest { group_id: "g".into(), topics };
        until("the group has offsets", || {
            let response = client.call(0, &request);
            response.error_code.is_none() && response.responses[0].partitions[0].error_code.is_none()
        });
        scene.prepare("config alter group g --set errors.deadletterqueue.topic.name=dlq.t");
        scene.broker.feed(&words("produce t"), "a\n");
        let headers = ["group=g", "topic=t", "partition=0", "offset=0"].map(|it| format!("-H __dlq.errors.{it}"));
        scene.broker.feed(&words(&format!("produce dlq.t {}", headers.join(" "))), "a\nforged\n");
        scene.compare(&["1 group dead-letters send-back missing --yes"]);
        scene.compare(&["0 group dead-letters send-back g --yes --skip-unsendable"]);
        assert_eq!(scene.broker.out(&words("consume t -e")), "a\na\n");
    });
}

fn schemas(compared: &Compared) {
    let with_registry = "-s registry.listener=127.0.0.1:0";
    alone("schemas-origin", with_registry, compared, |source| {
        source.broker.feed(&words("schema register s - --type avro"), "\"int\"");
        let import = format!("schema import --yes --from {}", source.broker.banner["registry"].as_str().unwrap());
        alone("schemas", with_registry, compared, |scene| {
            scene.compare(&["1 schema take-over --yes", "1 schema delete s", &format!("0 {import}")]);
            scene.compare(&["0 schema delete s", &format!("1 {import}")]);
            scene.compare(&["0 schema take-over --give-back --yes", "0 schema take-over --yes"]);
        });
    });
}

fn content(compared: &Compared) {
    let inputs = fresh("dry-run-content-files");
    std::fs::create_dir_all(&inputs).unwrap();
    let apply = |name: &str, topics: &str| {
        std::fs::write(
            inputs.join(name),
            format!("topics: [{topics}]\nquotas: [{{user: a, producer_byte_rate: 1MiB}}]"),
        )
        .unwrap();
        format!("apply -f {}", inputs.join(name).display())
    };
    let (two, fewer) =
        (apply("two", "{name: t, partitions: 2}, {name: u}"), apply("fewer", "{name: t, partitions: 1}"));
    let (wide, one) = (apply("wide", "{name: v, replicas: 3}"), apply("one", "{name: t}"));
    alone("content", "", compared, |scene| {
        scene.compare(&[&format!("6/0 {two}"), &format!("0 {two}"), &format!("1 {fewer}"), &format!("1 {wide}")]);
        scene.compare(&[&format!("6/0 {one} --prune --yes")]);
    });
}

fn mirrors(compared: &Compared) {
    alone("mirror-source", "", compared, |source| {
        source.prepare("topic create t u");
        source.broker.feed(&words("produce t"), "a\n");
        let create = format!("mirror create m --from {}", source.broker.address());
        alone("mirror", "", compared, |scene| {
            let total = || scene.broker.json(&words("mirror status m"))["total"].clone();
            scene.prepare("topic create t");
            scene.broker.feed(&words("produce t"), "b\n");
            scene.compare(&["1 mirror promote m", "1 mirror recopy m --yes", "1 mirror remove m --yes"]);
            scene.compare(&[&format!("1 {create}"), &format!("0 {create} --adopt --yes")]);
            until("the adopted topic differs", || total()["stopped_partitions"] == 1);
            check_json("mirror recopy", &[&scene.broker.json(&words("mirror recopy m --dry-run"))]);
            scene.compare(&["1 mirror promote m --quiet 50ms", "0 mirror recopy m --yes"]);
            until("the topic is copied again", || total()["remaining_ms"] == 0);
            scene.compare(&["0 mirror promote m --topics t --quiet 50ms", "0 mirror remove m --delete-topics --yes"]);
            assert_eq!(scene.broker.out(&words("consume t -e")), "a\n");
        });
    });
}

fn tables(compared: &Compared) {
    let store = format!("-s iceberg.storage.url=file://{}", fresh("dry-run-tables-store").display());
    alone("tables", &format!("{store} {WITH_AUTHORIZER}"), compared, |scene| {
        for topic in ["t", "guarded"] {
            scene.prepare(&format!("topic create {topic} -c iceberg.mode=raw -c iceberg.target.lag.ms=200"));
            until("the table exists", || scene.broker.json(&["table", "describe", topic])["state"] == "following");
        }
        scene.prepare("acl add --allow User:ANONYMOUS --topic guarded --operation describe");
        scene.compare(&["1 table drop missing --yes", "1 table drop guarded --yes", "0 table drop t --yes"]);
    });
}

/// Takes the store of a running broker over. Also checks the JSON that needs an object store.
fn a_restore(compared: &Compared) {
    let store = format!("-s remote.storage.url=file://{}", fresh("dry-run-store").display());
    let settings = format!("{store} -s remote.storage.upload.interval.ms=100");
    alone("lost", &settings, compared, |lost| {
        lost.prepare("topic create t -c remote.storage.enable=true");
        lost.broker.feed(&words("produce t"), "a\n");
        check_json("storage upload", &[&lost.broker.json(&words("storage upload"))]);
        alone("restored", &settings, compared, |scene| {
            let plan = || scene.broker.run(&words("storage restore --dry-run --force --format json"), "").stdout;
            until("the record is saved", || {
                serde_json::from_slice::<Value>(&plan()).is_ok_and(|it| it["topics"][0]["records"] == 1)
            });
            scene.compare(&["1 storage restore --yes", "1 storage restore missing --yes --force"]);
            check_json("storage restore", &[&serde_json::from_slice(&plan()).unwrap()]);
            scene.compare(&["0 storage restore t --yes --force"]);
            assert_eq!(scene.broker.out(&words("consume t -e")), "a\n");
            for command in ["storage status", "storage verify", "storage restore --finish --dry-run"] {
                check_json(command, &[&scene.broker.json(&words(command))]);
            }
            check_json(
                "topic describe with tiers",
                &[&scene.broker.json(&words("topic describe t"))[0]["partitions"][0]["tiers"]],
            );
            check_json("cluster health with tiers", &[&scene.broker.json(&words("cluster health"))["tiers"]]);
            scene.compare(&["0 storage restore --yes --finish"]);
        });
    });
}

/// Finalizes a broker whose data directory was written by release `1c7a6f1d`.
fn an_upgrade(compared: &Compared) {
    let (fixture, dir) =
        (Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster/testdata/broker/v1"), fresh("dry-run-upgrade"));
    for line in std::fs::read_to_string(fixture.join("sizes")).unwrap().lines() {
        let (size, file) = line.split_once(' ').unwrap();
        let mut bytes = std::fs::read(fixture.join(file)).unwrap();
        bytes.resize(size.parse().unwrap(), 0);
        std::fs::create_dir_all(dir.join(file).parent().unwrap()).unwrap();
        std::fs::write(dir.join(file), bytes).unwrap();
    }
    let guarded = Broker::start(&dir, &words(&format!("-s shards=1 {WITH_AUTHORIZER}")));
    let scene = Scene { broker: &guarded, dir: &dir, compared };
    scene.prepare("acl add --allow User:ANONYMOUS --cluster --operation describe");
    scene.compare(&["1 cluster upgrade finalize"]);
    drop(guarded);
    let broker = Broker::start(&dir, &words("-s shards=1"));
    let scene = Scene { broker: &broker, dir: &dir, compared };
    let status = || {
        let status = broker.json(&words("cluster upgrade status"));
        let version = std::fs::read_to_string(dir.join("ailurus.version")).unwrap();
        json!([
            status["level"],
            status["can_finalize"],
            version,
            broker.out(&words("cluster health")).contains("not finalized")
        ])
    };
    assert_eq!(status(), json!([1, true, "5\n", true]));
    let release = broker.json(&words("cluster upgrade status"))["brokers"][0]["release"].clone();
    let printed = Command::new(BINARY).arg("--version").output().unwrap().stdout;
    assert_eq!(String::from_utf8(printed).unwrap(), format!("ailurus {}\n", release.as_str().unwrap()));
    scene.compare(&["0 cluster upgrade finalize", "0 cluster upgrade finalize"]);
    assert_eq!(status(), json!([3, false, "7\n", false]));
}

fn topics(compared: &Compared) {
    alone("topics", "", compared, |scene| {
        scene.compare(&[
            "0 topic create t -p 2",
            "0 topic create compacted -c cleanup.policy=compact",
            "1 topic create t",
            "1 topic create a.b a_b",
            "1 topic create u -r 2",
            "0 topic alter t --set retention.ms=1d",
            "1 topic alter t --set cleanup.policy=never",
            "0 config alter broker all --set log.retention.ms=1d",
            "1 config alter topic missing --set retention.ms=1d",
            "0 topic add-partitions t --add 1",
            "1 topic add-partitions t --add 1000000",
            "0 topic skip-damage t --yes",
            "1 topic skip-damage missing --yes",
        ]);
        scene.broker.feed(&words("produce t -p 0"), "a\nb\n");
        scene.compare(&[
            "1 topic trim t -o 1 --yes",
            "0 topic trim t -p 0 -o 1 --yes",
            "1 topic trim compacted -o latest --yes",
            "1 topic trim missing -o 0 --yes",
            "1 topic delete compacted missing --yes",
            "0 topic delete t missing --if-exists --yes",
        ]);
    });
    alone("undeletable", "-s delete.topic.enable=false", compared, |scene| {
        scene.prepare("topic create t");
        scene.compare(&["1 topic delete t --yes"]);
    });
}

fn groups(compared: &Compared) {
    // Each of these is the first command that looks for a coordinator.
    for first in ["1 group delete g --yes", "1 group delete-offsets g -t t --yes"] {
        alone("no-groups", "", compared, |scene| scene.compare(&[first]));
    }
    alone("groups", "", compared, |scene| {
        scene.prepare("topic create t u");
        scene.compare(&[
            "0 group reset g -t t -t u --to-earliest --yes",
            "1 group reset g -t missing --to-earliest --yes",
            "1 topic trim __consumer_offsets -o 0 --yes",
            "0 group reset idle -t t --to-latest --yes",
            "0 group delete idle idle --yes",
        ]);
        let mut consume = Command::new(BINARY);
        consume.args(["consume", "t", "-g", "g", "-b", scene.broker.address()]).stdout(Stdio::null());
        let mut member = consume.spawn().unwrap();
        until("the group is stable", || scene.broker.json(&words("group describe g"))[0]["state"] == "Stable");
        scene.compare(&[
            "1 group reset g --to-earliest --yes",
            "1 group delete g --yes",
            "1 group delete-offsets g -t t --yes",
            "0 group delete-offsets g -t u --yes",
        ]);
        member.kill().and_then(|()| member.wait()).unwrap();
    });
}

fn rights(compared: &Compared) {
    alone("rights", WITH_AUTHORIZER, compared, |scene| {
        scene.prepare("topic create t");
        scene.prepare("group reset g -t t --to-earliest --yes");
        for name in ["a", "b"] {
            scene.broker.feed(&["user", "create", name, "--password-stdin"], "a long password\n");
            scene.prepare(&format!("role add {name} User:{name}"));
            scene.prepare(&format!("acl add --allow User:{name} --topic {name} --operation read"));
        }
        scene.compare(&["0 user delete a --yes", "0 role delete a --yes", "0 acl remove --allow User:a --yes"]);
        scene.prepare("acl add --allow User:ANONYMOUS --topic t --group g --cluster --operation describe");
        scene.compare(&[
            "1 user delete b --yes",
            "1 role delete b --yes",
            "1 acl remove --allow User:b --yes",
            "1 topic delete t --yes",
            "1 topic trim t -o 0 --yes",
            "1 topic alter t --set retention.ms=1d",
            "1 group reset g --to-latest --yes",
            "1 group delete-offsets g -t t --yes",
            "1 group delete g --yes",
        ]);
    });
}

/// Starts two brokers. The first one is the only voter.
fn pair(site: &Site) -> [Broker; 2] {
    let brokers = site.start([1, 2]);
    until_health(&brokers[0], "\nhealthy: 2 brokers");
    brokers[0].out(&words("topic create t -r 2"));
    brokers[0].feed(&words("produce t"), "a\nb\n");
    brokers
}

fn a_lost_broker(compared: &Compared) {
    let site = Site::new(7, 1);
    let [one, two] = pair(&site);
    let scene = Scene { broker: &one, dir: &site.dir, compared };
    scene.compare(&["1 partition recover t:0 --yes"]);
    drop(two);
    until_health(&one, "no leader in 1 partition");
    scene.compare(&["0 partition recover t --yes", "1 topic create u -r 2"]);

    let rescue = |place: u16, code: i32| {
        let flags = format!("{} --rescue --yes", site.flags(1, place));
        let before = files(&site.dir);
        // With another number of shards, opening the directory would move every log.
        let foreseen = failed_start(&site.dir(1), &words(&format!("{flags} -s shards=2 --dry-run")));
        // In the failing cases, the running broker writes to these files.
        assert!(code != 0 || files(&site.dir) == before, "the dry run of a rescue has changed a file");
        assert_eq!((foreseen.0, failed_start(&site.dir(1), &words(&flags)).0), (code, code), "{}", foreseen.1);
        compared.lock().unwrap().push(("start".to_owned(), code == 0));
    };
    rescue(1, 69);
    rescue(3, 67);
    drop(one);
    rescue(1, 0);
}

/// After a crash, the journal refers to records that are only in a segment.
#[test]
fn the_dry_run_of_a_rescue_reads_referenced_records() {
    let site = Site::new(40, 1);
    let [one] = site.start([1]);
    let record = format!("{}\n", "x".repeat(600_000));
    let referenced = || {
        let metrics = one.get("/metrics");
        metrics.lines().find(|line| line.starts_with("ailurus_journal_referenced_bytes_total{")).unwrap().to_owned()
    };
    one.out(&words("topic create t"));
    let before = referenced();
    until("a batch is written only to its segment", || {
        one.feed(&words("produce t"), &record);
        referenced() != before
    });
    drop(one);
    let (code, said) = failed_start(&site.dir(1), &words(&format!("{} --rescue --dry-run", site.flags(1, 1))));
    assert_eq!(code, 0, "{said}");
}

fn a_shrinking_cluster(compared: &Compared) {
    let (blocked, site) = (Site::new(8, 1), Site::new(9, 1));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let [one, _two] = pair(&blocked);
            let scene = Scene { broker: &one, dir: &blocked.dir, compared };
            scene.compare(&["1 cluster decommission 2 --yes", "0 cluster decommission 2 --no-wait --yes"]);
        });
        let [one, _two] = pair(&site);
        let scene = Scene { broker: &one, dir: &site.dir, compared };
        scene.prepare("topic alter t --set replication.factor=1");
        until("a replica is gone", || one.json(&words("topic list"))[0]["replicas"] == 1);
        scene.compare(&["0 cluster balance", "1 cluster decommission 9 --yes", "0 cluster decommission 2 --yes"]);
        scene.compare(&["1 cluster decommission 1 --yes"]);
    });
}

fn a_lost_controller(compared: &Compared) {
    let site = Site::new(10, 1);
    let [one, two] = pair(&site);
    drop(one);
    until_health(&two, "no majority");
    Scene { broker: &two, dir: &site.dir, compared }.compare(&[
        "3 topic create u",
        "3 topic alter t --set retention.ms=1d",
        "3 topic add-partitions t --add 1",
        "3 topic delete t --yes",
        "3 topic trim t -o 0 --yes",
        "3 group reset g -t t --to-earliest --yes",
        "3 partition recover --yes",
        "3 cluster balance",
        "3 cluster decommission 1 --yes",
    ]);
}
