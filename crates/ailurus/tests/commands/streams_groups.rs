//! Tests of `ailurus group` with streams groups.

use ailurus_wire::streams_group_heartbeat::{
    Endpoint, StreamsGroupHeartbeatRequest, Subtopology, TaskOffset, TopicInfo, Topology,
};
use serde_json::json;

use super::{start, words};
use crate::support::client::Client;
use crate::support::interface::check_json;
use crate::support::until;

/// Returns the first heartbeat of a member whose tasks read the topics `a` and `b`, and have state.
fn joining(member: &str) -> StreamsGroupHeartbeatRequest {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["a".into(), "b".into()],
        state_changelog_topics: vec![TopicInfo { name: "app-changelog".into(), ..Default::default() }],
        ..Default::default()
    };
    let at = |offset| (0..2).map(|partition| TaskOffset { subtopology_id: "0".into(), partition, offset }).collect();
    StreamsGroupHeartbeatRequest {
        group_id: "app".into(),
        member_id: member.into(),
        rebalance_timeout_ms: 300_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(format!("process-{member}").into()),
        user_endpoint: Some(Endpoint { host: member.into(), port: 80 }),
        task_offsets: Some(at(3)),
        task_end_offsets: Some(at(10)),
        ..Default::default()
    }
}

/// Sends a heartbeat, and turns it into the next one, which confirms the assigned tasks.
fn beat(client: &mut Client, request: &mut StreamsGroupHeartbeatRequest) {
    let response = client.call(1, &*request);
    assert!(response.error_code.is_none(), "{response:?}");
    (request.member_epoch, request.topology) = (response.member_epoch, None);
    if response.active_tasks.is_some() {
        (request.active_tasks, request.standby_tasks) = (response.active_tasks, response.standby_tasks);
    }
}

#[test]
fn a_streams_group_is_described_reset_and_deleted() {
    let broker = start("streams-group");
    let (out, describe) = (|line| broker.out(&words(line)), || broker.json(&words("group describe app")));
    out("topic create a --partitions 2");
    broker.feed(&words("produce a -p 0"), "1\n2\n");
    out("group reset app -t a --to-earliest");
    out("config alter group app --set streams.num.standby.replicas=1 --set streams.initial.rebalance.delay.ms=0");
    let (mut client, mut members) = (Client::connect(broker.address()), [joining("x"), joining("y")]);
    members.iter_mut().for_each(|member| beat(&mut client, member));
    assert!(out("group list --type streams --state not-ready").contains("app"));
    assert_eq!(out("group list --type classic,share"), "no groups\n");
    assert!(out("group describe app").contains("source topics are missing: b\n"));

    out("topic create b --partitions 1");
    until("each task has a standby", || {
        members.iter_mut().for_each(|member| beat(&mut client, member));
        let group = &describe()[0];
        group["state"] == "Stable" && (0..2).all(|task| group["tasks"][task]["standbys"][0].is_object())
    });
    let described = describe();
    check_json("group describe STREAMS-GROUP", &[&described]);
    let (first, second) = (&described[0]["tasks"][0], &described[0]["tasks"][1]);
    assert_eq!(json!([first["task"], first["state"], first["lag"], second["lag"]]), json!(["0_0", "assigned", 2, 0]));
    assert_eq!(first["standbys"], json!([{ "member": second["active"], "lag": 7 }]));
    assert_eq!(second["partitions"], json!([{ "topic": "a", "partition": 1 }]), "`b` has no such partition");
    let text = words(&out("group describe app --members")).join(" ");
    for part in ["type streams", "processes 2 tasks 2", "0_0 assigned 2 a:0,b:0", "process-x x -", "x:80 0_"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    for line in ["reset app --to-latest", "delete app", "delete-offsets app -t a"] {
        for flag in ["--dry-run", "--yes"] {
            assert_eq!(broker.fault(&words(&format!("group {line} {flag}"))).0, 1, "{line} {flag}");
        }
    }

    for member in members {
        beat(&mut client, &mut StreamsGroupHeartbeatRequest { member_epoch: -1, ..member });
    }
    broker.feed(&words("produce b"), "3\n");
    out("group reset app -t b --to-earliest");
    let task = &describe()[0]["tasks"][0];
    assert_eq!(json!([task["state"], task["lag"]]), json!(["unassigned", 3]));
    out("group delete-offsets app -t a --dry-run");
    out("group delete-offsets app -t a");
    assert_eq!(broker.json(&words("group list"))[0]["lag"], 1);
    out("group delete-offsets app -t b");
    let (code, fault) = broker.fault(&words("group reset app --to-earliest"));
    assert!(code == 1 && fault.contains("group `app` has no committed offsets"), "{fault}");
    out("group delete app");
    assert_eq!(out("group list"), "no groups\n");
}
