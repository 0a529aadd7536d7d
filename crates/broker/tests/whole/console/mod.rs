//! The console's background work under faults: the relay of requests between brokers, the questions
//! that they ask each other, and their samplers. Requests are JSON, and pass the real router.
//!
//! Reading order: the tests here; `visits` (requests and their checks); `api` (the way to the
//! router, and the facts for the checks); `machines` (brokers and faults). `mirrors` has the tests
//! with a second cluster.

mod api;
mod machines;
mod mirrors;
mod visits;

use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_model::Acks;
use ailurus_record::{BatchBuilder, Codec};
use ailurus_rt as rt;
use ailurus_rt::sim::{Dice, World, seeds};
use ailurus_wire::ErrorCode;
use serde_json::{Value, json};

use self::machines::Consoles;
use self::visits::{KINDS, activity, lag_history, numbers, visit};
use crate::cluster::{NEWS, try_create};

/// The time between two visits.
const TICK: Duration = Duration::from_millis(150);
/// The time between two samples of lag.
const LAG_INTERVAL: Duration = Duration::from_secs(30);
/// Time within which a cluster recovers, and each broker samples a whole interval of its activity.
const RECOVERY: Duration = Duration::from_secs(25);

fn three_with_topics(seed: u64) -> Consoles {
    let mut consoles = Consoles::start(seed, 3);
    consoles.with_client(async |client| visits::create_topics(client, [1, 2, 3]).await);
    consoles
}

#[test]
fn answers_are_right_or_say_what_is_missing_under_random_faults() {
    for seed in seeds(3) {
        let (mut consoles, mut dice) = (three_with_topics(seed), Dice::new(seed));
        consoles.ledger.has_faults.set(true);
        consoles.visit(1, visits::create_onlooker);
        consoles.run_for(Duration::from_secs(1));
        for _ in 0..300 {
            let (broker, kind, choice) = (1 + dice.below(3) as i32, dice.below(KINDS), dice.below(6));
            consoles.begin(broker, move |api| async move { visit(&api, kind, choice).await });
            // Most requests take a few milliseconds, and faults must meet them.
            consoles.run_for(Duration::from_micros(dice.below(4000)));
            if dice.chance(120_000) {
                consoles.cause_fault(&mut dice);
            }
            consoles.run_for(TICK);
        }
        recover(&mut consoles);
        // Each broker reaches each leader, and then finds the records of all brokers.
        for (kind, broker) in (1..KINDS).flat_map(|kind| (1..=3).map(move |broker| (kind, broker))) {
            (0..3).for_each(|choice| consoles.visit(broker, async move |api| visit(api, kind, choice).await));
        }
        let stored = consoles.with_client(visits::consume);
        visits::check_stored(&consoles.ledger, &stored);
    }
}

/// Ends all faults. From then on, answers must be complete.
fn recover(consoles: &mut Consoles) {
    consoles.heal();
    consoles.ledger.brokers().for_each(|broker| consoles.set_clock(broker, 0));
    consoles.start_all();
    consoles.run_for(RECOVERY);
    consoles.finish_visits();
    consoles.ledger.has_faults.set(false);
}

/// The requests wait for brokers that are cut off, and for each other's large responses.
#[test]
fn a_stop_ends_the_requests_that_run() {
    for seed in seeds(2) {
        let (mut consoles, mut dice) = (three_with_topics(seed), Dice::new(seed));
        consoles.ledger.has_faults.set(true);
        consoles.cut(1, 3);
        for broker in 1..=3 {
            consoles.stop(broker);
        }
        while consoles.ledger.brokers().any(|broker| consoles.ledger.broker(broker).down_since.is_none()) {
            // The last kind needs a user.
            let (broker, kind, choice) = (1 + dice.below(3) as i32, dice.below(KINDS - 1), dice.below(6));
            consoles.begin(broker, move |api| async move { visit(&api, kind, choice).await });
            consoles.run_for(TICK / 5);
        }
    }
}

#[test]
fn the_samples_add_up_to_the_produced_bytes_although_a_link_fails() {
    const RECORDS: i64 = 30;
    const RECORD_BYTES: i64 = 10_000;
    for seed in seeds(1) {
        let mut consoles = three_with_topics(seed);
        // A broker's first interval is shorter than the others.
        consoles.run_for(Duration::from_secs(11));
        consoles.cut(1, 2);
        let begun_ms = consoles.with_client(async |client| {
            let begun_ms = rt::unix_ms();
            for number in 0..RECORDS {
                let mut batch = BatchBuilder::new();
                batch.push(rt::unix_ms(), None, Some(&[7; RECORD_BYTES as usize]), &[]);
                client.produce("t", number as i32 % 3, batch.build(), Acks::All).await.unwrap();
                rt::sleep(Duration::from_millis(700)).await;
            }
            begun_ms
        });
        consoles.heal();
        consoles.run_for(Duration::from_secs(15));
        for broker in 1..=3 {
            let points = consoles.visit(broker, activity).unwrap();
            let first = numbers(&points, "timestamp_ms").partition_point(|start_ms| start_ms + 10_000 <= begun_ms);
            let sum = |field| numbers(&points, field)[first..].iter().sum::<i64>();
            assert_eq!(sum("produce_requests"), RECORDS, "{points}");
            // The heads of requests and batches count too.
            let (sampled, produced) = (10 * sum("bytes_in_per_second"), RECORDS * RECORD_BYTES);
            assert!((produced..produced * 103 / 100).contains(&sampled), "{sampled}: {points}");
        }
    }
}

#[test]
fn the_lag_is_unknown_while_a_partition_has_no_leader() {
    for seed in seeds(1) {
        let mut consoles = Consoles::start(seed, 3);
        let coordinator = consoles.with_client(async |client| client.find_coordinator("g").await.unwrap());
        let other = coordinator % 3 + 1;
        consoles.with_client(async move |client| {
            visits::create_topics(client, [coordinator, coordinator, other]).await;
        });
        consoles.run_for(LAG_INTERVAL);
        consoles.ledger.has_faults.set(true);
        consoles.end(other, World::crash);
        consoles.run_for(LAG_INTERVAL);
        recover(&mut consoles);
        consoles.run_for(LAG_INTERVAL - RECOVERY);
        assert_eq!(consoles.visit(other, lag_history).unwrap(), [Some(3), None, Some(3)]);
    }
}

/// All brokers answer, so no note about a broker explains the missing lag.
#[test]
fn a_group_with_a_partition_without_a_leader_has_a_note() {
    for seed in seeds(1) {
        let mut consoles = Consoles::start(seed, 3);
        consoles.with_client(async |client| {
            assert_eq!(try_create(1, "pair", &[&[1, 2], &[2, 3]]).await, ErrorCode::None);
            rt::sleep(NEWS).await;
            client.commit("g", &(0..2).map(|partition| (("pair".to_owned(), partition), 0)).collect()).await.unwrap();
        });
        consoles.ledger.has_faults.set(true);
        consoles.cut(2, 3);
        consoles.run_for(RECOVERY);
        for path in ["/groups?topic=pair", "/groups/details?id=g", "/topics"] {
            let answer = consoles.visit(1, async move |api| api.ask(path, &Value::Null).await).unwrap();
            assert_eq!(answer["notes"], json!(["Figures may be incomplete (partitions without a leader: 1)."]));
        }
    }
}

#[test]
fn each_broker_shows_the_addresses_and_settings_of_the_others() {
    let mut consoles = three_with_topics(1);
    let get = |consoles: &mut Consoles, path: &'static str| {
        consoles.visit(1, async move |api| api.send(None, path, &Value::Null).await)
    };
    let (_, broker) = get(&mut consoles, "/brokers/2");
    assert!(broker["release"].is_string() && broker["listeners"].as_array().unwrap().len() == 1, "{broker}");
    let (_, listed) = get(&mut consoles, "/brokers/2/settings");
    assert!(listed["settings"].as_array().unwrap().iter().any(|it| it["name"] == "node.id" && it["value"] == "2"));
    assert_eq!(["/brokers/4", "/brokers/4/settings"].map(|path| get(&mut consoles, path).0), [404; 2]);
    consoles.end(2, World::crash);
    consoles.run_for(RECOVERY);
    let (_, dead) = get(&mut consoles, "/brokers/2");
    assert_eq!((&dead["state"], &dead["listeners"]), (&json!("unreachable"), &broker["listeners"]));
}

#[test]
fn the_counts_of_the_overview_the_topics_and_the_cores_agree() {
    let mut consoles = three_with_topics(1);
    consoles.run_for(RECOVERY);
    let [overview, topics, all, cores] = ["/overview", "/topics", "/topics?internal=true", "/cores"]
        .map(|path| consoles.visit(2, async move |api| api.ask(path, &Value::Null).await).unwrap());
    assert_eq!([&overview["topics"], &overview["partitions"]], [&topics["total"], &topics["partition_total"]]);
    assert_eq!(overview["internal_topics"], topics["internal_omitted"]);
    let sum = |values: &Value, field| numbers(values, field).iter().sum::<i64>();
    let partitions = overview["partitions"].as_i64().unwrap() + overview["internal_partitions"].as_i64().unwrap();
    assert_eq!([sum(&overview["brokers"], "leaders"), all["partition_total"].as_i64().unwrap()], [partitions; 2]);
    let on_cores = cores["brokers"].as_array().unwrap().iter().map(|broker| sum(&broker["shards"], "replica_count"));
    assert_eq!(on_cores.collect::<Vec<_>>(), numbers(&overview["brokers"], "replicas"));
}

#[test]
fn a_broker_whose_clock_differs_is_named() {
    for seed in seeds(1) {
        let mut consoles = Consoles::start(seed, 3);
        consoles.ledger.has_faults.set(true);
        consoles.set_clock(2, 7_200_000);
        consoles.run_for(Duration::from_secs(12));
        (1..=3).for_each(|broker| assert!(consoles.visit(broker, activity).is_some()));
    }
}

#[test]
fn one_hour_of_samples_is_kept_in_order_although_the_clock_is_set_back() {
    for seed in seeds(1) {
        let mut consoles = Consoles::start(seed, 1);
        consoles.with_client(async |client| visits::create_topics(client, [1; 3]).await);
        consoles.run_for(5 * LAG_INTERVAL);
        consoles.set_clock(1, -70_000);
        consoles.run_for(LAG_INTERVAL);
        assert_eq!(consoles.visit(1, lag_history).unwrap(), [Some(3); 4]);
        consoles.visit(1, activity);
        consoles.run_for(121 * LAG_INTERVAL);
        assert_eq!(consoles.visit(1, lag_history).unwrap(), [Some(3); 120]);
        assert_eq!(numbers(&consoles.visit(1, activity).unwrap(), "brokers"), [1; 360]);
    }
}

#[test]
fn a_backward_search_on_a_slow_disk_reads_few_records_twice() {
    const RECORDS: u64 = 400;
    // With the added seed, a little more than one fetch fits into the time of a request.
    for seed in seeds(1).chain([47]) {
        let mut consoles = Consoles::start(seed, 1);
        consoles.with_client(async |client| {
            visits::create_topics(client.clone(), [1; 3]).await;
            for _ in 0..RECORDS {
                let mut batch = BatchBuilder::new();
                batch.push(rt::unix_ms(), None, Some(&[7; 4000]), &[]);
                client.produce("t", 0, batch.build(), Acks::All).await.unwrap();
            }
        });
        consoles.slow_disk(1, Duration::from_millis(150));
        let (mut request, mut scanned) = (json!({ "start": "newest", "partitions": [0], "filter": "\"absent\"" }), 0);
        loop {
            let asked = request.clone();
            let page = consoles.visit(1, async move |api| api.ask("/topics/t/records/search", &asked).await).unwrap();
            scanned += page["progress"]["scanned_records"].as_u64().unwrap();
            assert!(scanned < RECORDS * 5 / 4, "{scanned} records were scanned: {page}");
            if page["outcome"] == "end" {
                break;
            }
            request["cursor"] = page["cursor"].clone();
        }
        assert!(scanned >= RECORDS);
    }
}

#[test]
fn a_broker_without_a_majority_lists_its_topics_and_names_the_cause_of_a_refusal() {
    for seed in seeds(1) {
        let mut consoles = three_with_topics(seed);
        consoles.ledger.has_faults.set(true);
        [2, 3].into_iter().for_each(|other| consoles.cut(1, other));
        consoles.run_for(RECOVERY);
        let topics = consoles.visit(1, async |api| api.ask("/topics", &Value::Null).await).expect("an answer");
        assert!(topics.to_string().contains("large") && topics["notes"] != json!([]), "{topics}");
        let (status, refusal) = consoles.visit(1, async |api| api.send(None, "/topics/unknown", &Value::Null).await);
        assert!(status == 503 && refusal.to_string().contains("no majority"), "{refusal}");
    }
}

#[test]
fn refusals_come_before_the_change_and_in_plain_words() {
    let mut consoles = Consoles::start(1, 1);
    consoles.with_client(async |client| {
        visits::create_topics(client.clone(), [1; 3]).await;
        let compact = ConfigUpdate::Set("cleanup.policy".into(), "compact".into());
        client.alter_configs(&Resource::Topic("t".into()), &[compact], false).await.unwrap();
    });
    let long_password = json!({ "name": "u", "password": "x".repeat(1025) });
    for (path, body, expected, start) in [
        ("/topics/t/trim/preview", json!({ "before": { "kind": "latest" } }), 409, "records can be deleted only"),
        ("/topics/__consumer_offsets/trim/preview", json!({ "before": { "kind": "latest" } }), 409, "an internal"),
        ("/security/users", long_password, 400, "password: "),
    ] {
        let (status, refusal) = consoles.visit(1, async move |api| api.send(None, path, &body).await);
        assert!(status == expected && refusal["error"]["message"].as_str().unwrap().starts_with(start), "{refusal}");
    }
}

#[test]
fn a_search_continues_after_a_record_that_decompresses_too_far() {
    let mut consoles = three_with_topics(1);
    consoles.with_client(async |client| {
        let mut batch = BatchBuilder::new().codec(Codec::Lz4);
        for value in [&b"before"[..], &vec![0; (8 << 20) + 1], b"after"] {
            batch.push(rt::unix_ms(), None, Some(value), &[]);
        }
        client.produce("t", 0, batch.build(), Acks::All).await.unwrap();
    });
    let request = json!({ "start": "oldest", "partitions": [0] });
    let (_, page) = consoles.visit(1, async move |api| api.send(None, "/topics/t/records/search", &request).await);
    assert_eq!(numbers(&page["records"], "offset"), [0, 2]);
    assert!(page["notes"].to_string().contains("Offsets 1 to 1 of partition 0 were skipped"), "{page}");
}
