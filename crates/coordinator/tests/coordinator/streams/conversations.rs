//! Runs the conversations in `testdata/streams`. Each indented line is an expected answer.
//!
//! ```text
//! new                           begins again with an empty log
//! topics NAME=COUNT...          creates, resizes or deletes topics
//! topology SUBTOPOLOGY...       the topology for later joins; see `stage::topology`
//! set NAME=VALUE                the group's setting streams.NAME
//! limit NAME=VALUE              a limit of the broker, from the next reload on
//! beat ID [lost] [silent] ...   a heartbeat, whose reply is lost, or that reports no tasks
//! settle                        heartbeats of all members, then the description
//! commit ID TOPIC PARTITION     OffsetCommit; the id - is no member
//! classic, consumer             a join with another protocol
//! record KEY VALUE              decodes a record, and encodes it again
//! ```
//!
//! A task is written `SUBTOPOLOGY_PARTITION`, and a standby is in parentheses.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::str::FromStr;

use ailurus_coordinator::format::GroupRecord;
use ailurus_coordinator::format::json::to_json;
use ailurus_coordinator::*;

use super::stage::{GROUP, Stage, topology};

/// The words of a command, and its `NAME=VALUE` pairs.
struct Line<'a> {
    words: Vec<&'a str>,
    pairs: BTreeMap<&'a str, &'a str>,
}

impl Line<'_> {
    fn get<T: FromStr<Err: Debug>>(&self, name: &str) -> Option<T> {
        self.pairs.get(name).map(|value| value.parse().unwrap())
    }

    fn has(&self, word: &str) -> bool {
        self.words.contains(&word)
    }
}

fn converse(name: &str) {
    #[allow(clippy::disallowed_methods, reason = "a test: the repository is its input")]
    let expected = std::fs::read_to_string(format!("{}/testdata/streams/{name}.txt", env!("CARGO_MANIFEST_DIR")));
    let (expected, mut actual, mut stage) = (expected.unwrap(), String::new(), Stage::new());
    for text in expected.lines().filter(|line| !line.starts_with(' ')) {
        actual += &format!("{text}\n");
        if !text.is_empty() && !text.starts_with('#') {
            let words = text.split(' ').filter(|word| !word.contains('=')).collect();
            let line = Line { words, pairs: text.split(' ').filter_map(|word| word.split_once('=')).collect() };
            actual.extend(perform(&mut stage, &line).iter().map(|answer| format!("    {}\n", answer.trim_end())));
        }
    }
    assert!(actual == expected, "the conversation went differently:\n-----\n{actual}-----");
}

fn perform(stage: &mut Stage, line: &Line<'_>) -> Vec<String> {
    match line.words[0] {
        "new" => *stage = Stage::new(),
        "topics" => line.pairs.iter().for_each(|(name, count)| stage.topic(name, count.parse().unwrap())),
        "topology" => stage.topology = topology(line.get("epoch").unwrap_or(0), &line.words[1..]),
        "set" => line.pairs.iter().for_each(|(name, value)| stage.set(name, value)),
        "limit" => {
            let default = GroupCoordinatorConfig::default();
            stage.config = GroupCoordinatorConfig {
                streams_max_size: line.get("members").unwrap_or(default.streams_max_size),
                group_bytes_max: line.get("memory").unwrap_or(default.group_bytes_max),
                member_bytes_max: line.get("member-bytes").unwrap_or(default.member_bytes_max),
                ..default
            };
        }
        "wait" => stage.wait(line.words[1].parse().unwrap()),
        "expire" => stage.run(|stm, now, effects| stm.expire(now, GROUP, effects)),
        "beat" => return beat(stage, line),
        "describe" => return describe(stage),
        "settle" => {
            stage.settle();
            return describe(stage);
        }
        "record" => return record(line.words[1], line.words[2]),
        _ => return vec![ask(stage, line).unwrap_or_else(|error| error.to_string())],
    }
    Vec::new()
}

/// Performs a command whose answer is one line.
fn ask(stage: &mut Stage, line: &Line<'_>) -> Result<String, CoordinatorError> {
    let (group_id, generation) = (GROUP.to_owned(), line.get("epoch").unwrap_or(-1));
    let member_id = line.words.get(1).map_or("", |id| id.trim_matches('-')).to_owned();
    let error = match line.words[0] {
        "reload" => return Ok(format!("{} records", stage.reload())),
        "list" => {
            let groups = stage.stm.list(&ListFilter::default());
            return Ok(format!("{:?}", groups.first().map(|it| (it.group_type, &it.protocol_type, it.state))));
        }
        "lag" => return Ok(format!("{:?}", stage.stm.lag(GROUP, &[("in".to_owned(), vec![Some(0..10); 2])].into()))),
        "fetch" => {
            let request = FetchRequest { group_id, member_id, member_epoch: generation, ..Default::default() };
            let topics = stage.stm.fetch(&request, |_, _| true)?;
            return Ok(format!("{} offsets", topics.iter().map(|(_, all)| all.len()).sum::<usize>()));
        }
        "commit" => {
            let partition = line.words[3].parse().unwrap();
            let offset = CommitPartition { partition, offset: 7, leader_epoch: -1, metadata: String::new() };
            let request = CommitRequest {
                group_id,
                member_id,
                generation,
                transactional: line.has("transactional"),
                predates_epochs: line.has("v8"),
                topics: vec![(line.words[2].to_owned(), vec![offset])],
                ..Default::default()
            };
            stage.run(|stm, now, effects| stm.commit(now, request, effects))[0].1[0].1
        }
        "delete" => stage.run(|stm, now, effects| stm.delete(now, GROUP, effects)).err(),
        "delete-offset" => {
            let request = OffsetDeleteRequest { group_id, topics: vec![(line.words[1].to_owned(), vec![0])] };
            stage.run(|stm, now, effects| stm.delete_offsets(now, request, effects))?[0].1[0].1
        }
        "classic" => join_classic(stage).err(),
        "consumer" => {
            let (topics, owned, rebalance_timeout_ms) = (Some([].into()), Some([].into()), Some(1));
            let request =
                ConsumerHeartbeat { group_id, member_id, topics, owned, rebalance_timeout_ms, ..Default::default() };
            stage.run(|stm, now, effects| stm.consumer_heartbeat(now, request, effects)).err().map(|it| it.error)
        }
        other => panic!("unknown command {other}"),
    };
    error.map_or(Ok("ok".to_owned()), Err)
}

fn join_classic(stage: &mut Stage) -> Result<(), CoordinatorError> {
    let request = JoinRequest {
        group_id: GROUP.into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinProtocol { name: "stream".into(), metadata: Default::default() }],
        ..Default::default()
    };
    stage.run(|stm, now, effects| {
        stm.join(now, ReplyToken(0), 0, request, effects);
        match effects.answers.first() {
            Some((_, ParkedReply::Join(JoinReply { error: Some(error), .. }))) => Err(*error),
            _ => Ok(()),
        }
    })
}

fn task(text: &str) -> StreamsTaskId {
    let (subtopology, partition) = text.split_once('_').unwrap();
    StreamsTaskId { subtopology: subtopology.into(), partition: partition.parse().unwrap() }
}

fn show(tasks: &TaskRoles) -> String {
    let each = tasks.iter().map(|(task, role)| match role {
        StreamsRole::Active => format!("{}_{}", task.subtopology, task.partition),
        StreamsRole::Standby => format!("({}_{})", task.subtopology, task.partition),
    });
    format!("[{}]", Vec::from_iter(each).join(" "))
}

fn beat(stage: &mut Stage, line: &Line<'_>) -> Vec<String> {
    let usual = stage.request(line.words[1]);
    let list = |name: &str| line.pairs.get(name).map(|text| text.split_terminator(','));
    let owned = list("owns").map(|all| all.map(|it| (task(it), StreamsRole::Active)).collect());
    let offset = |text: &str| text.split_once(':').map(|(it, offset)| (task(it), offset.parse::<i64>().unwrap()));
    let request = StreamsHeartbeat {
        member_epoch: line.get("epoch").unwrap_or(usual.member_epoch),
        instance_id: line.get("instance"),
        rack_id: line.get("rack"),
        endpoint: line.get("host").map(|host| QueryEndpoint { host, port: 80 }),
        endpoints_epoch: line.get("endpoints").unwrap_or(0),
        client_tags: line.get("tag").map(|name| [(name, String::new())].into()),
        task_offsets: list("offsets").map(|all| all.filter_map(offset).collect()),
        requests_shutdown: line.has("shutdown"),
        owned: owned.or(usual.owned).filter(|_| !line.has("silent")),
        topology: usual.topology.filter(|_| !line.has("no-topology")),
        ..usual
    };
    let reply = match stage.send(request, !line.has("lost")) {
        Ok(reply) => reply,
        Err(refusal) => return vec![format!("{} {}", refusal.error, refusal.message.unwrap_or_default())],
    };
    let mut lines = vec![format!("epoch {} {}", reply.member_epoch, reply.tasks.as_ref().map_or(String::new(), show))];
    lines.extend(reply.statuses.iter().map(|(status, why)| format!("{status:?}: {why}")));
    lines.extend(reply.missing_topics.iter().map(|it| format!("create {} with {}", it.name, it.partitions)));
    for (endpoint, HostedPartitions { active, standby }) in reply.endpoints.iter().flatten() {
        lines.push(format!(
            "endpoints {}: {} has {active:?}, standby {standby:?}",
            reply.endpoints_epoch, endpoint.host
        ));
    }
    lines
}

fn describe(stage: &Stage) -> Vec<String> {
    let group = match stage.stm.describe_streams(GROUP) {
        Ok(group) => group,
        Err(error) => return vec![error.to_string()],
    };
    let members = group.members.iter().map(|it| {
        let target = if it.target == it.assignment { String::new() } else { format!("-> {}", show(&it.target)) };
        format!("{} epoch {} {} {target}", it.member_id, it.epoch, show(&it.assignment))
    });
    let head = format!("{}, epoch {}, assigned at {}", group.state.name(), group.epoch, group.target_epoch);
    [head].into_iter().chain(members).collect()
}

fn record(key: &str, value: &str) -> Vec<String> {
    let byte = |hex: &str, at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    let [key, value] = [key, value].map(|hex| Vec::from_iter((0..hex.len()).step_by(2).map(|at| byte(hex, at))));
    let decoded = GroupRecord::decode(&key, Some(&value)).unwrap().unwrap();
    assert_eq!(decoded.encode(), (key.clone().into(), Some(value.clone().into())));
    // The last byte may only say that no tagged field follows.
    assert!((0..value.len() - 1).all(|end| GroupRecord::decode(&key, Some(&value[..end])).is_err()));
    let sorted = |text: String| {
        let mut json: serde_json::Value = text.parse().unwrap();
        json.sort_all_objects();
        json.to_string()
    };
    to_json(&key, Some(&value)).unwrap().map(sorted).into()
}

#[test]
fn members() {
    converse("members");
}

#[test]
fn topics() {
    converse("topics");
}

#[test]
fn state() {
    converse("state");
}

#[test]
fn offsets() {
    converse("offsets");
}

#[test]
fn refusals() {
    converse("refusals");
}

#[test]
fn records() {
    converse("records");
}
