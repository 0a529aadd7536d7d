//! Tests of the selection, merging and text of events.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::acl::{Operation, ResourceType};
use crate::principal::Principal;

const WINDOW_MS: u64 = 1000;

fn at(ms: u64) -> AuditTime {
    AuditTime { unix_ms: ms as i64, steady: Duration::from_millis(ms) }
}

fn backlog(bytes: usize) -> Backlog {
    Backlog::new(Stream::new(1, 0xab, 2), bytes, Duration::from_millis(WINDOW_MS))
}

fn event<'a>(principal: &'a Principal, action: AuditAction<'a>) -> AuditEvent<'a> {
    let address = "::ffff:10.0.0.7".parse().unwrap();
    AuditEvent {
        actor: Actor { principal, address, listener: "SSL", client_id: Some("c"), api: Some("Fetch") },
        action,
    }
}

fn read<'a>(principal: &'a Principal, topic: &'a str, verdict: AccessDecision) -> AuditEvent<'a> {
    event(principal, AuditAction::Authorization(Operation::Read, ResourceType::Topic, topic, verdict))
}

fn parsed(batch: &Batch) -> impl Iterator<Item = Value> {
    batch.records.iter().map(|record| serde_json::from_slice(&record.json).unwrap())
}

fn drain(backlog: &mut Backlog, ms: u64) -> Vec<Value> {
    std::iter::from_fn(|| backlog.take(at(ms))).flat_map(|batch| parsed(&batch).collect::<Vec<_>>()).collect()
}

#[test]
fn the_first_event_is_written_at_once_and_its_repetitions_after_the_window() {
    let (mut backlog, alice) = (backlog(1 << 20), Principal::user("alice"));
    let event = read(&alice, "t", AccessDecision::Allowed);
    let ticket = backlog.add(&event, at(5));
    let first = backlog.take(at(5)).unwrap();
    let expected = concat!(
        r#"{"time":"1970-01-01T00:00:00.005Z","type":"authorization","outcome":"allowed","principal":"User:alice","#,
        r#""operation":"Read","resource_type":"Topic","resource":"t","address":"10.0.0.7","listener":"SSL","#,
        r#""client_id":"c","api":"Fetch","count":1,"last_time":"1970-01-01T00:00:00.005Z","broker":1,"#,
        r#""id":"00000000000000ab-2-0"}"#
    );
    assert_eq!((str::from_utf8(&first.records[0].json).unwrap(), Some(first.upto)), (expected, ticket));
    for ms in [10, 20, 900] {
        assert_eq!(backlog.add(&event, at(ms)), ticket);
    }
    assert!(drain(&mut backlog, 1004).is_empty());
    let [rest] = &drain(&mut backlog, 1005)[..] else { panic!("one record") };
    let expected = json!(["1970-01-01T00:00:00.010Z", 3, "1970-01-01T00:00:00.900Z"]);
    assert_eq!(json!([rest["time"], rest["count"], rest["last_time"]]), expected);
    assert!(drain(&mut backlog, 2005).is_empty());
    assert_eq!(backlog.next_work(), None);
}

#[test]
fn an_old_record_does_not_cover_new_events_while_the_output_stands_still() {
    let (mut backlog, alice) = (backlog(1 << 20), Principal::user("alice"));
    let event = read(&alice, "t", AccessDecision::Allowed);
    backlog.add(&event, at(0));
    let written = backlog.take(at(0)).unwrap().upto;
    assert!(backlog.add(&event, at(WINDOW_MS)).unwrap() > written);
}

#[test]
fn a_flood_displaces_neither_other_sources_nor_other_categories() {
    let mut backlog = backlog(1 << 20);
    let flooders: Vec<_> = (0..20).map(|number| Principal::user(&format!("m{number}"))).collect();
    let mut dropped = 0;
    for number in 0..2000 {
        let (flooder, topic) = (&flooders[number % flooders.len()], number.to_string());
        dropped += u64::from(backlog.add(&read(flooder, &topic, AccessDecision::Denied), at(0)).is_none());
    }
    assert!(dropped > 1800, "{dropped}");
    assert!(backlog.add(&read(&Principal::user("alice"), "t", AccessDecision::Denied), at(0)).is_some());
    assert!(backlog.add(&read(&flooders[0], "t", AccessDecision::Allowed), at(0)).is_some());
    let records = drain(&mut backlog, WINDOW_MS);
    let reports: Vec<_> = records.iter().filter(|record| record["type"] == "dropped").collect();
    assert_eq!(reports.iter().map(|report| report["count"].as_u64().unwrap()).sum::<u64>(), dropped);
    assert_eq!(reports.iter().filter(|report| report["source"].is_string()).count(), 16);
}

#[test]
fn varying_client_ids_do_not_hide_a_later_event_of_the_same_source() {
    let (mut backlog, eve) = (backlog(8 << 20), Principal::user("eve"));
    let noise = read(&eve, "noise", AccessDecision::Denied);
    for number in 0..600 {
        let actor = Actor { client_id: Some(&number.to_string()), ..noise.actor };
        assert!(backlog.add(&AuditEvent { actor, ..noise }, at(0)).is_some(), "{number}");
    }
    assert!(backlog.add(&read(&eve, "payroll", AccessDecision::Denied), at(0)).is_some());
    let records = drain(&mut backlog, 0);
    assert_eq!((&records[0]["client_id"], &records.last().unwrap()["resource"]), (&json!("0"), &json!("payroll")));
    assert_eq!(records.iter().map(|record| record["count"].as_u64().unwrap()).sum::<u64>(), 601);
}

#[test]
fn texts_of_clients_are_escaped_and_cut() {
    let (mut backlog, user) = (backlog(1 << 20), format!("\"}}\n\u{9b}\u{2066}\u{7f}{}", "é".repeat(10_000)));
    let action = AuditAction::Authentication { mechanism: "PLAIN", user: Some(&user), failure: Some("wrong password") };
    backlog.add(&event(&Principal::ANONYMOUS, action), at(0));
    let details = json!({ "value": "\"".repeat(100_000) });
    let change = AuditedChange { operation: "Alter", resource_type: "Topic", resource: "t".into(), details };
    backlog.add(&event(&Principal::ANONYMOUS, AuditAction::Change(1, &change, ChangeStage::Requested)), at(0)).unwrap();
    let batch = backlog.take(at(0)).unwrap();
    let is_safe = |json: &[u8]| !str::from_utf8(json).unwrap().contains(ailurus_base::text::needs_escape);
    assert!(batch.records.iter().all(|record| is_safe(&record.json)));
    let records: Vec<_> = parsed(&batch).collect();
    assert_eq!((&records[0]["user"], &records[0]["principal"]), (&json!(user[..511]), &Value::Null));
    assert_eq!(records[1]["details_cut"].as_str().unwrap().len(), 16 << 10);
}

#[test]
fn the_policy_selects_by_class_principal_and_topic() {
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
    let excluded = ["User:robot", "User:ANONYMOUS"].into_iter();
    let policy = AuditPolicy::new(&texts(&["refusals"]), excluded, &texts(&["noise", "tmp-*", "__*"]));
    let (alice, robot) = (Principal::user("alice"), Principal::user("robot"));
    let change = |resource_type, resource: &str| AuditedChange {
        operation: "Alter",
        resource_type,
        resource: resource.into(),
        details: Value::Null,
    };
    let (topic, own, broker) = (change("Topic", "t"), change("Topic", TOPIC), change("Broker", "1"));
    let failure = AuditAction::Authentication { mechanism: "PLAIN", user: Some("robot"), failure: Some("no") };
    let cases = [
        (read(&alice, "t", AccessDecision::Denied), true),
        (read(&alice, "noise2", AccessDecision::WouldDeny), true),
        (read(&alice, "t", AccessDecision::Allowed), false),
        (read(&robot, "t", AccessDecision::Denied), false),
        (read(&alice, "noise", AccessDecision::Denied), false),
        (read(&alice, "tmp-1", AccessDecision::Denied), false),
        (event(&Principal::ANONYMOUS, failure), true),
        (event(&alice, AuditAction::Change(1, &topic, ChangeStage::Requested)), false),
        (event(&robot, AuditAction::Change(1, &own, ChangeStage::Requested)), true),
        (event(&robot, AuditAction::Change(1, &broker, ChangeStage::Succeeded)), true),
    ];
    for (event, is_selected) in cases {
        assert_eq!(policy.selects(&event), is_selected, "{event:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// A step is a pause, then an event about one of 12 topics, or a batch if the number is higher.
    #[test]
    fn every_event_is_counted_once(steps in prop::collection::vec((0..300u64, 0..15u32), 0..200)) {
        let (mut backlog, alice) = (backlog(16 << 10), Principal::user("alice"));
        let (mut ms, mut events, mut records, mut upto) = (0, 0, Vec::new(), AuditTicket::default());
        for (pause, step) in steps {
            ms += pause;
            if step < 12 {
                events += 1;
                let topic = step.to_string();
                let ticket = backlog.add(&read(&alice, &topic, AccessDecision::Allowed), at(ms));
                if ticket.is_some_and(|ticket| ticket <= upto) {
                    let last = records.iter().rfind(|record: &&Value| record["resource"] == topic).unwrap();
                    let last: jiff::Timestamp = last["last_time"].as_str().unwrap().parse().unwrap();
                    prop_assert!(ms < last.as_millisecond() as u64 + WINDOW_MS);
                }
            } else if let Some(batch) = backlog.take(at(ms)) {
                upto = batch.upto;
                records.extend(parsed(&batch));
            }
        }
        backlog.set_window(Duration::ZERO);
        records.extend(drain(&mut backlog, ms));
        prop_assert_eq!(records.iter().map(|record| record["count"].as_u64().unwrap()).sum::<u64>(), events);
        let ids: BTreeSet<_> = records.iter().map(|record| record["id"].as_str().unwrap()).collect();
        prop_assert_eq!((ids.len(), backlog.unreported(), backlog.next_work()), (records.len(), 0, None));
    }
}

#[test]
fn the_registration_of_a_schema_is_management() {
    let write = |of| AuditAction::Authorization(Operation::Write, of, "a", AccessDecision::Allowed);
    let category = |of| event(&Principal::ANONYMOUS, write(of)).category();
    assert_eq!([ResourceType::Subject, ResourceType::Topic].map(category), [Category::Management, Category::Produce]);
}
