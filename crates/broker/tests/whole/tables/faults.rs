//! Kills, outages, rollbacks, and tables that do not fit their logs.

use ailurus_client::admin::TopicSpec;
use serde_json::{Value, json};
use sim_server::table::object_name;

use super::*;
use crate::trio::on_three;

async fn create_with_schema(broker: Broker) {
    registry::register(&client(), "t-value", &registry::record("a")).await;
    broker.create("t", 1, SCHEMA).await;
}

/// Makes the metadata file at `location` the current one.
async fn register(namespace: &str, location: &str) {
    let request =
        AlterTableRequest { location: location.into(), is_for_rejected: namespace == REJECTED, ..action("register") };
    until("the file is registered", async || client().alter_table(&request).await.is_ok()).await;
}

#[test]
fn a_kill_after_any_write_of_a_commit_loses_and_repeats_nothing() {
    let mut machine = machine();
    machine.run(async || create_with_schema(Broker::start(LAKE).await).await).finished();
    for writes in 0..16 {
        machine.crash();
        let main = async move || {
            with_store(|store| {
                store.set_faults(StoreFaults { latency: Duration::from_millis(20), ..Default::default() })
            });
            let broker = Broker::start(LAKE).await;
            check_pairs(broker, 0..2 * writes).await;
            produce_pair(broker).await;
            let (puts, since) = (|| with_store(|store| store.counts().puts as i64), rt::now());
            let wanted = puts() + writes;
            while puts() < wanted && since.elapsed() < Duration::from_secs(2) {
                rt::sleep(Duration::from_millis(2)).await;
            }
        };
        machine.run(main).finished();
    }
}

#[test]
fn a_rollback_of_either_table_is_filled_again() {
    with_lake(async |broker| {
        create_with_schema(broker).await;
        let mut end = 0;
        // The list of a single commit is used again. After several, the records are replayed.
        for (namespace, commits) in [(MAIN, 2), (REJECTED, 1), (REJECTED, 3), (MAIN, 1)] {
            until_covered().await;
            let earlier = location(broker, namespace).await;
            for _ in 0..commits {
                produce_pair(broker).await;
                until_covered().await;
            }
            register(namespace, &earlier).await;
            produce_pair(broker).await;
            end += 2 * commits + 2;
            check_pairs(broker, 0..end).await;
        }
    });
}

#[test]
fn a_rejected_record_outlasts_a_long_failure_between_the_two_commits() {
    with_lake(async |broker| {
        broker.create("t", 1, &[SCHEMA, &[("iceberg.delete.delay.ms", "0")]].concat()).await;
        until_covered().await;
        with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(200), ..Default::default() }));
        produce_pair(broker).await;
        let lists =
            || with_store(|store| Vec::from_iter(store.objects().keys().filter(|it| it.ends_with(".list")).cloned()));
        until("the list is written", async || !lists().is_empty()).await;
        let refused = lists();
        with_store(|store| store.set_faults(StoreFaults { refused, ..Default::default() }));
        // A second conversion would not reject the first record.
        registry::register(&client(), "t-value", &registry::record("a")).await;
        rt::sleep(Duration::from_secs(60)).await;
        until_error("waiting", ".list").await;
        set_outage(false);
        check_offsets(broker, []).await;
        assert_eq!(offsets(broker, REJECTED).await, [0, 1]);
    });
}

#[test]
fn a_table_of_another_history_stops_and_explains() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        fill(0, 2).await;
        let good = until_covered().await.metadata_location;
        let mut metadata = read(&good, |table| table.metadata().clone());
        let text = metadata.snapshots.last_mut().unwrap().summary.get_mut("ailurus.progress").unwrap();
        let mut progress: Value = serde_json::from_str(text).unwrap();
        progress["partitions"][0][0] = json!(4);
        *text = progress.to_string();
        let ahead = format!("{}/metadata/ahead.metadata.json", metadata.location);
        with_store(|store| store.objects().insert(object_name(&ahead).to_owned(), metadata.to_bytes().into()));
        register(MAIN, &ahead).await;
        until_error("stopped", "at offset 4, ahead of the log's end 2").await;
        fill(0, 5).await;
        until_error("stopped", "different records at offset 3").await;
        assert_eq!(offsets(broker, MAIN).await, [0, 1]);
        register(MAIN, &good).await;
        check_offsets(broker, 0..7).await;
    });
}

#[test]
fn records_wait_for_a_registry_that_does_not_answer() {
    let main = async || {
        let mut options = options("localhost", &LAKE[..1], None, FormatLevel::NEWEST);
        options.services.retain(|row| row.name != "registry");
        let (_running, broker) = services::start(options).await;
        broker.create("t", 1, SCHEMA).await;
        produce_pair(broker).await;
        rt::sleep(Duration::from_secs(20)).await;
        until_error("waiting", "schema registry").await
    };
    let status = machine().run(main).finished();
    assert_eq!((status.lag_offsets, status.rejected_rows), (2, 0));
    assert!(status.lag_ms > 15_000, "{status:?}");
}

#[test]
fn a_silent_store_or_catalog_delays_no_producer_and_no_stop() {
    for catalog in [&[][..], &[("iceberg.catalog.url", "http://localhost:8181")]] {
        let main = async move || {
            let settings = [&LAKE[..1], catalog].concat();
            let (running, broker) = services::start(options("localhost", &settings, None, FormatLevel::NEWEST)).await;
            broker.create("t", 1, RAW).await;
            rt::sleep(Duration::from_secs(2)).await;
            with_store(|store| {
                store.set_faults(StoreFaults { latency: Duration::from_secs(600), ..Default::default() })
            });
            let since = rt::now();
            fill(0, 20).await;
            rt::sleep(Duration::from_secs(3)).await;
            running.stop().await;
            since.elapsed()
        };
        assert!(machine().run(main).finished() < Duration::from_secs(7));
    }
}

#[test]
fn a_new_leader_still_has_the_records_that_wait() {
    on_three(&[("iceberg.storage.url", STORAGE_URL), ("log.retention.check.interval.ms", "200")], async |trio| {
        let settings = RAW.iter().chain(&[("retention.ms", "500")]);
        let configs = settings.map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let client = registry::client_of("b1");
        client
            .create_topics(&[TopicSpec { name: "t".into(), partitions: 3, replicas: 3, configs }], false)
            .await
            .unwrap();
        for is_down in [false, true] {
            until_covered_at(&client).await;
            set_outage(is_down);
            for partition in 0..3 {
                client.produce("t", partition, batch(&[b"v"]).build(), Acks::All).await.unwrap();
            }
        }
        let mut committer = 1;
        while !trio.look_at(committer, "t", |it| it.is_leader()).await {
            committer += 1;
        }
        trio.kill(committer);
        rt::sleep(Duration::from_secs(10)).await;
        set_outage(false);
        let status = until_covered_at(&registry::client_of(&format!("b{}", committer % 3 + 1))).await;
        let rows = read(&status.metadata_location, |table| table.rows().unwrap());
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row["offset"].clone())), [0, 1, 0, 1, 0, 1]);
    });
}

#[test]
fn a_retry_is_accepted_during_a_long_search_for_replaced_rows() {
    with_lake(async |broker| {
        const FILES: u8 = 80;
        let settings = [("cleanup.policy", "compact"), ("iceberg.maintenance.enable", "false")];
        broker.create("t", 1, &[RAW, &settings].concat()).await;
        let produce = async |keys: Vec<u8>| {
            let mut batch = BatchBuilder::new();
            keys.into_iter().for_each(|key| _ = batch.push(rt::unix_ms(), Some(&[key]), Some(b"v"), &[]));
            client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
        };
        for key in 0..FILES {
            produce(vec![key, FILES + key]).await;
            until_covered().await;
        }
        with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(200), ..Default::default() }));
        let puts = || with_store(|store| store.counts().puts);
        let before = puts();
        produce((0..FILES).collect()).await;
        until("the search has written a delete file", async || puts() >= before + 2).await;
        client().alter_table(&action("retry")).await.unwrap();
        assert!(puts() < before + u64::from(FILES), "the request has waited for the search");
        set_outage(false);
        assert_eq!(until_covered().await.rows, 2 * i64::from(FILES));
    });
}
