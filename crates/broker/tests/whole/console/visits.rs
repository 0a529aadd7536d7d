//! The requests that users make at a console, each with the checks of its answers.
//!
//! The topic `t` gets numbered records through the consoles. The topic `large` has one record in
//! each partition, which the group `g` has not read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ailurus_client::{Client, Fetcher, FetcherConfig};
use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use serde_json::{Value, json};

use super::api::{Api, Ledger, Place};
use crate::cluster::{NEWS, try_create};

/// The size of a large record. A response of more than 128 KiB needs a second call between brokers.
const LARGE_BYTES: usize = 130 << 10;
/// The credentials `onlooker:secret`.
const ONLOOKER: &str = "Basic b25sb29rZXI6c2VjcmV0";
/// The number of kinds of visits.
pub(super) const KINDS: u64 = 8;

/// Makes a visit of one kind. `choice` selects among its variants.
pub(super) async fn visit(api: &Api, kind: u64, choice: u64) {
    let partition = (choice % 3) as i64;
    match kind {
        0 | 1 => produce(api, partition).await,
        2 => search(api, if choice.is_multiple_of(2) { "oldest" } else { "newest" }).await,
        3 => search_large(api, partition).await,
        4 => describe_topic(api).await,
        5 => activity(api).await.map(drop),
        6 => lag_history(api).await.map(drop),
        _ => try_without_rights(api, partition).await,
    };
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("{value} is not a list"))
}

pub(super) fn numbers(values: &Value, field: &str) -> Vec<i64> {
    list(values).iter().map(|value| value[field].as_i64().unwrap()).collect()
}

fn has_note(answer: &Value, words: &str) -> bool {
    list(&answer["notes"]).iter().any(|note| note.as_str().unwrap().contains(words))
}

fn place(record: &Value) -> Place {
    (record["partition"].as_i64().unwrap(), record["offset"].as_i64().unwrap())
}

fn large_value(partition: i64) -> String {
    (0..LARGE_BYTES / 64).map(|line| format!("{partition}{line:063}")).collect()
}

/// Creates the topics and the group. Each partition of `large` is on one of the brokers `homes`,
/// and unavailable without it. The partitions of `t` are on all of these brokers.
pub(super) async fn create_topics(client: Client, homes: [i32; 3]) {
    let on_all = homes.map(|home| Vec::from_iter([home].into_iter().chain(&BTreeSet::from(homes) - &[home].into())));
    assert_eq!(try_create(1, "t", &on_all.each_ref().map(Vec::as_slice)).await, ErrorCode::None);
    assert_eq!(try_create(1, "large", &homes.each_ref().map(std::slice::from_ref)).await, ErrorCode::None);
    rt::sleep(NEWS).await;
    for partition in 0..3 {
        let mut batch = BatchBuilder::new();
        batch.push(rt::unix_ms(), None, Some(large_value(partition.into()).as_bytes()), &[]);
        client.produce("large", partition, batch.build(), Acks::All).await.unwrap();
    }
    client.commit("g", &(0..3).map(|partition| (("large".to_owned(), partition), 0)).collect()).await.unwrap();
}

/// Creates a user whose requests get as far as the leaders of `t`: it may look the topic up, and
/// gets a producer id for its right on another topic.
pub(super) async fn create_onlooker(api: &Api) {
    let acl = |operation, name| {
        json!({ "permission": "allow", "principal": "User:onlooker", "operation": operation, "resource_type": "Topic",
            "pattern": "literal", "name": name, "host": "*" })
    };
    api.ask("/security/users", &json!({ "name": "onlooker", "password": "secret" })).await;
    api.ask("/security/acls", &json!({ "acls": [acl("Describe", "t"), acl("Write", "own")] })).await;
}

async fn produce(api: &Api, partition: i64) -> Option<()> {
    let number = api.ledger.sent.replace(api.ledger.sent.get() + 1);
    let record = json!({ "partition": partition, "value": { "text": number.to_string() } });
    let stored = place(&api.ask("/topics/t/records", &record).await?);
    assert_eq!(stored.0, partition);
    api.ledger.confirmed.borrow_mut().insert(number, stored);
    Some(())
}

/// Reads all of `t` in pages. The result must have each record that was confirmed before, unless
/// the last page names its partition.
async fn search(api: &Api, start: &str) -> Option<()> {
    let (confirmed, mut found) = (api.ledger.confirmed.borrow().clone(), BTreeSet::new());
    let mut request = json!({ "start": start, "limit": 15 });
    for _ in 0..200 {
        let page = api.ask("/topics/t/records/search", &request).await?;
        for record in list(&page["records"]) {
            let number: u64 = record["value"]["text"].as_str().unwrap().parse().unwrap();
            assert!(found.insert(number), "a search returns record {number} twice");
            let before = api.ledger.found.borrow_mut().insert(place(record), number);
            assert!(before.is_none_or(|before| before == number), "{record} was {before:?}");
        }
        if page["outcome"] == "end" || page["outcome"] == "unavailable" {
            for (number, (partition, _)) in confirmed {
                let is_named = has_note(&page, &format!("Partition {partition} cannot be read"));
                assert!(found.contains(&number) || is_named, "record {number} of {partition} is missing: {page}");
            }
            return Some(());
        }
        request["cursor"] = page["cursor"].clone();
    }
    panic!("a search does not end: {request}");
}

async fn search_large(api: &Api, partition: i64) -> Option<()> {
    let mut request = json!({ "start": "oldest", "partitions": [partition], "whole": true });
    let mut page = api.ask("/topics/large/records/search", &request).await?;
    while page["outcome"] == "budget" && list(&page["records"]).is_empty() {
        request["cursor"] = page["cursor"].clone();
        page = api.ask("/topics/large/records/search", &request).await?;
    }
    match list(&page["records"]) {
        [record] => assert!(record["value"]["text"] == large_value(partition), "the large record has changed"),
        [] => assert!(has_note(&page, &format!("Partition {partition} cannot be read")), "{page}"),
        _ => panic!("a search returns the large record twice"),
    }
    Some(())
}

/// Silent brokers must be named, and offsets that are too low need a note.
async fn describe_topic(api: &Api) -> Option<()> {
    let (begun, confirmed) = (rt::now(), api.ledger.confirmed.borrow().clone());
    let topic = api.ask("/topics/t", &Value::Null).await?;
    for broker in api.ledger.silent_since(begun) {
        assert!(has_note(&topic, &format!("broker {broker}")), "broker {broker} is not named: {topic}");
    }
    for (partition, offset) in confirmed.into_values() {
        match topic["partitions"][partition as usize]["end_offset"].as_i64() {
            Some(end) => assert!(offset < end || has_note(&topic, "incomplete"), "{partition}:{offset}: {topic}"),
            None => assert!(api.ledger.has_faults.get(), "{topic}"),
        }
    }
    Some(())
}

/// Returns the points of the last hour. Each broker must be counted or named.
pub(super) async fn activity(api: &Api) -> Option<Value> {
    let (begun, ledger) = (rt::now(), &api.ledger);
    let history = api.ask("/overview/history", &Value::Null).await?;
    let (counted, notes) = (numbers(&history["brokers"], "id"), &history["notes"]);
    for broker in ledger.brokers() {
        let is_counted = counted.contains(&broker.into());
        assert_ne!(is_counted, has_note(&history, &format!("leave out broker {broker}")), "{broker}: {notes}");
        assert!(!is_counted || ledger.silent_since(begun).all(|silent| silent != broker));
        // A sampler follows its clock from its next interval on.
        let [own, other] = [api.broker, broker].map(|id| ledger.broker(id));
        let is_settled =
            own.clock_set_at.max(other.clock_set_at).max(other.paused.end) + Duration::from_secs(11) < begun;
        if is_counted && is_settled && own.clock_ahead_ms.abs_diff(other.clock_ahead_ms) > 60_000 {
            assert!(has_note(&history, &format!("broker {broker}")), "the points silently lack broker {broker}");
        }
    }
    let (times, brokers) = (numbers(&history["points"], "timestamp_ms"), numbers(&history["points"], "brokers"));
    assert!(times.len() <= 360 && times.is_sorted_by(|one, next| one < next), "{times:?}");
    assert!(brokers.iter().all(|count| *count as usize <= counted.len()), "a broker counts twice: {brokers:?}");
    assert!(ledger.has_faults.get() || brokers.last() == Some(&(counted.len() as i64)), "{history}");
    Some(history["points"].clone())
}

/// Returns the samples of the group's lag. The lag never changes, so each is right or unknown.
pub(super) async fn lag_history(api: &Api) -> Option<Vec<Option<i64>>> {
    let begun = rt::now();
    let group = api.ask("/groups/details?id=g", &Value::Null).await?;
    for broker in api.ledger.silent_since(begun) {
        assert!(has_note(&group, &format!("broker {broker}")), "broker {broker} is not named: {group}");
    }
    assert!(group["lag"] == 3 || has_note(&group, "incomplete"), "{group}");
    assert!(group["topics"][0]["lag"].as_i64().is_none_or(|lag| lag == 3), "a wrong point of the chart: {group}");
    let history = &group["history"];
    let times: Vec<i64> = list(&history["timestamps_ms"]).iter().map(|time| time.as_i64().unwrap()).collect();
    let lags: Vec<_> = history["topics"]["large"].as_array().into_iter().flatten().map(Value::as_i64).collect();
    assert!(times.len() <= 120 && times.is_sorted_by(|one, next| one < next), "samples out of order: {history}");
    assert!(lags.len() == times.len() && lags.iter().flatten().all(|lag| *lag == 3), "a wrong lag: {history}");
    Some(lags)
}

async fn try_without_rights(api: &Api, partition: i64) -> Option<()> {
    if api.session.borrow().is_none() {
        let (_, opened) = api.ask_as(Some(ONLOOKER), "/session", &json!({})).await?;
        api.session.replace(Some(format!("Session {}", opened["token"].as_str().unwrap())));
    }
    let session = api.session.borrow().clone();
    for (path, body) in [
        ("/topics/t/records", json!({ "partition": partition, "value": { "text": "forbidden" } })),
        ("/topics/t/records/search", json!({ "partitions": [partition] })),
        ("/topics/large", Value::Null),
        ("/overview/history", Value::Null),
        ("/groups/details?id=g", Value::Null),
    ] {
        let Some((status, answer)) = api.ask_as(session.as_deref(), path, &body).await else { continue };
        // A search fetches nothing from a partition that is empty or has no leader.
        assert!(status == 403 || answer["records"] == json!([]), "{path} at broker {}: {answer}", api.broker);
    }
    Some(())
}

/// Reads `t` with a Kafka consumer.
pub(super) async fn consume(client: Client) -> BTreeMap<Place, u64> {
    let (mut fetcher, mut stored) = (Fetcher::new(client, FetcherConfig::default()), BTreeMap::new());
    (0..3).for_each(|partition| fetcher.seek("t", partition, 0));
    while !fetcher.positions().is_empty() {
        for fetched in fetcher.poll().await.unwrap() {
            for record in fetched.records {
                let number = str::from_utf8(&record.value.unwrap()).unwrap().parse().expect("no forbidden record");
                stored.insert((fetched.partition.into(), record.offset.0), number);
            }
            if fetched.next == fetched.end {
                fetcher.drop_partition("t", fetched.partition);
            }
        }
    }
    stored
}

/// Compares the stored records with all that the consoles have confirmed and found.
pub(super) fn check_stored(ledger: &Ledger, stored: &BTreeMap<Place, u64>) {
    let mut places = BTreeMap::new();
    for (place, number) in stored {
        assert_eq!(places.insert(number, *place), None, "record {number} is stored again at {place:?}");
    }
    for (number, told) in ledger.confirmed.borrow().iter() {
        let place = places.get(number).unwrap_or_else(|| panic!("record {number} is lost"));
        assert!(told == place || *told == (place.0, -1), "record {number} is at {place:?}, not at {told:?}");
    }
    assert_eq!(*ledger.found.borrow(), *stored);
}
