//! Tables in an external catalog, where another engine changes one of the two.

use std::cell::RefCell;
use std::collections::BTreeSet;

use ailurus_tables::CatalogResponse;
use serde_json::{Value, json};
use sim_server::table::PlainCatalog;

use super::*;

thread_local! {
    /// All shards of a simulation run on the thread of its test.
    static CATALOG: RefCell<PlainCatalog> = RefCell::default();
}

/// Runs a test with the topic `t` and the schema with the id 1, once for each cleanup policy.
fn with_catalog(test: impl AsyncFn() + Copy + 'static) {
    for policy in ["delete", "compact,delete"] {
        CATALOG.take();
        let main = async move || {
            let catalog = CatalogEffects::with_transport(Arc::new(|request| {
                let (status, body) =
                    CATALOG.with_borrow_mut(|it| it.serve(request.method, &request.url, &request.body));
                Box::pin(std::future::ready(Ok(CatalogResponse { status, body: body.to_string().into() })))
            }));
            let settings = [LAKE, &[("iceberg.catalog.url", "http://localhost:8181")]].concat();
            let options = options("localhost", &settings, None, FormatLevel::NEWEST);
            let (_running, broker) = services::start(simulate_with(options, catalog)).await;
            register_schema(1).await;
            broker.create("t", 1, &[SCHEMA, &[("cleanup.policy", policy)]].concat()).await;
            test().await;
        };
        machine().run(main).finished();
    }
}

async fn register_schema(id: i32) {
    assert_eq!(registry::register(&client(), &format!("s{id}"), &registry::record(&format!("f{id}"))).await, id);
}

/// Appends a record with a new key and the id of a schema.
async fn produce(id: u8) {
    produce_with_key(rt::random_u64(), id).await;
}

async fn produce_with_key(key: u64, id: u8) {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), Some(&key.to_be_bytes()), Some(&[0, 0, 0, 0, id, 14]), &[]);
    client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
}

/// Brings a record for each id of a schema into the tables, each in a commit of its own.
async fn write(ids: &[u8]) {
    for id in ids {
        produce(*id).await;
        until_covered().await;
    }
}

async fn delete_before(offset: i64) {
    client().delete_records(&[(("t".to_owned(), 0), offset)].into()).await.unwrap();
}

/// Returns the function that rolls a table back to its current state.
fn save(namespace: &'static str) -> impl FnOnce() {
    let saved = CATALOG.with_borrow(|it| it.tables[namespace].clone());
    move || CATALOG.with_borrow_mut(|it| _ = it.tables.insert(namespace.to_owned(), saved))
}

fn drop_table(namespace: &str) {
    CATALOG.with_borrow_mut(|it| it.tables.remove(namespace));
}

fn edit(namespace: &str, change: impl FnOnce(&mut Value)) {
    CATALOG.with_borrow_mut(|it| change(&mut it.tables.get_mut(namespace).unwrap()["metadata"]));
}

/// Checks the offsets in both tables and the missed ones, after the brokers have seen any change.
async fn check(main: &[i64], rejected: &[i64], missed: i64) {
    rt::sleep(2 * TableLimits::tiny().idle_interval).await;
    let status =
        until_status(&client(), |it| &*it.state == "following" && it.lag_offsets == 0 && !it.is_retrying).await;
    let offsets = [MAIN, REJECTED].map(|namespace| {
        let metadata = CATALOG.with_borrow(|it| it.metadata(namespace));
        let rows = with_store(|store| TableReader::new(store.objects(), metadata).rows().unwrap());
        Vec::from_iter(rows.iter().map(|row| row["offset"].as_i64().unwrap()))
    });
    assert_eq!(offsets, [main, rejected]);
    assert_eq!(status.missed_offsets, missed);
}

#[test]
fn a_record_whose_schema_has_appeared_is_in_one_table_after_a_rollback_or_a_drop() {
    for (namespace, is_dropped) in [(MAIN, false), (MAIN, true), (REJECTED, false), (REJECTED, true)] {
        with_catalog(async move || {
            write(&[1, 9]).await;
            let roll_back = save(namespace);
            write(&[2, 1, 9]).await;
            register_schema(2).await;
            if is_dropped {
                drop_table(namespace)
            } else {
                roll_back()
            }
            match namespace {
                MAIN => check(&[0, 2, 3], &[1, 4], 0).await,
                _ => check(&[0, 3], &[1, 2, 4], 0).await,
            }
            client().alter_table(&action("retry")).await.unwrap();
            check(&[0, 2, 3], &[1, 4], 0).await;
        });
    }
}

#[test]
fn a_record_whose_schema_has_gone_stays_rejected_through_rollbacks_of_both_tables() {
    with_catalog(async || {
        write(&[1]).await;
        let roll_main_back = save(MAIN);
        write(&[1, 9]).await;
        let roll_rejected_back = save(REJECTED);
        alter("t", &[("confluent.schema.validation.context.name", "empty")]).await.unwrap();
        roll_main_back();
        check(&[0], &[1, 2], 0).await;
        write(&[9]).await;
        roll_rejected_back();
        check(&[0], &[1, 2, 3], 0).await;
        drop_table(REJECTED);
        check(&[0], &[1, 2, 3], 0).await;
    });
}

#[test]
fn a_record_is_rejected_again_when_a_drop_is_undone() {
    with_catalog(async || {
        write(&[1, 2]).await;
        let undo = save(MAIN);
        register_schema(2).await;
        drop_table(MAIN);
        check(&[0, 1], &[], 0).await;
        undo();
        check(&[0], &[1], 0).await;
    });
}

#[test]
fn a_rollback_brings_back_no_rejected_record_that_a_row_has_replaced() {
    with_catalog(async || {
        alter("t", &[("cleanup.policy", "compact")]).await.unwrap();
        produce_with_key(0, 9).await;
        check(&[], &[0], 0).await;
        let roll_back = save(REJECTED);
        produce_with_key(0, 1).await;
        check(&[1], &[], 0).await;
        roll_back();
        check(&[1], &[], 0).await;
    });
}

#[test]
fn a_retry_that_one_table_has_lost_is_repeated_or_counted() {
    for (namespace, log_start) in [(MAIN, 1), (MAIN, 2), (REJECTED, 4)] {
        with_catalog(async move || {
            write(&[1, 2, 9, 1]).await;
            let roll_back = save(namespace);
            write(&[2, 9]).await;
            register_schema(2).await;
            client().alter_table(&action("retry")).await.unwrap();
            check(&[0, 1, 3, 4], &[2, 5], 0).await;
            delete_before(log_start).await;
            roll_back();
            match log_start {
                1 => check(&[0, 1, 3, 4], &[2, 5], 0).await,
                2 => check(&[0, 3, 4], &[2, 5], 1).await,
                // The table of rejected records ends before offset 3, which cannot be replayed.
                _ => check(&[0, 1, 3, 4], &[2, 5], 1).await,
            }
        });
    }
}

#[test]
fn the_rollback_of_a_retry_needs_no_record_of_an_older_one() {
    with_catalog(async || {
        write(&[2, 1, 3]).await;
        register_schema(2).await;
        client().alter_table(&action("retry")).await.unwrap();
        check(&[0, 1], &[2], 0).await;
        let roll_back = save(MAIN);
        register_schema(3).await;
        client().alter_table(&action("retry")).await.unwrap();
        check(&[0, 1, 2], &[], 0).await;
        delete_before(2).await;
        roll_back();
        check(&[0, 1, 2], &[], 0).await;
    });
}

#[test]
fn rejected_records_that_the_topic_has_lost_stay_or_are_counted() {
    for namespace in [MAIN, REJECTED] {
        with_catalog(async move || {
            write(&[9, 1, 9]).await;
            delete_before(1).await;
            drop_table(namespace);
            if namespace == MAIN { check(&[1], &[0, 2], 0).await } else { check(&[1], &[2], 1).await }
        });
    }
}

#[test]
fn no_file_of_a_snapshot_that_was_rolled_back_is_used_again() {
    with_catalog(async || {
        write(&[9]).await;
        let paths = || {
            let metadata = CATALOG.with_borrow(|it| it.metadata(REJECTED));
            let files = with_store(|store| TableReader::new(store.objects(), metadata).files().unwrap());
            BTreeSet::from_iter(files.iter().map(|it| it.file.path.clone()))
        };
        let (kept, id) = (paths(), CATALOG.with_borrow(|it| it.metadata(REJECTED).current_snapshot().unwrap().id));
        write(&[9]).await;
        let abandoned = &paths() - &kept;
        edit(REJECTED, |table| {
            table["current-snapshot-id"] = json!(id);
            table["refs"]["main"]["snapshot-id"] = json!(id);
        });
        check(&[], &[0, 1], 0).await;
        assert!(!abandoned.is_empty() && paths().is_disjoint(&abandoned));
    });
}

#[test]
fn a_table_of_version_3_is_dropped_unless_it_has_another_owner() {
    with_catalog(async || {
        write(&[1, 9]).await;
        let folders = [MAIN, REJECTED].map(|namespace| CATALOG.with_borrow(|it| it.metadata(namespace).location));
        edit(MAIN, |table| table["format-version"] = json!(3));
        until_error("stopped", "version 3").await;
        edit(MAIN, |table| table["properties"]["ailurus.topic"] = json!("other"));
        assert!(client().alter_table(&action("drop")).await.unwrap_err().to_string().contains("another topic"));
        edit(MAIN, |table| table["properties"]["ailurus.topic"] = json!("t"));
        // The command line describes a table before it drops it.
        alter("t", &[("iceberg.mode", "none")]).await.unwrap();
        until_error("detached", "version 3").await;
        alter("t", SCHEMA).await.unwrap();
        let dropped = client().alter_table(&action("drop")).await.unwrap();
        assert_eq!(Vec::from_iter(dropped.folders.iter().map(ToString::to_string)), folders);
        check(&[0], &[1], 0).await;
    });
}

#[test]
fn columns_that_the_catalog_refuses_are_forgotten_with_their_record() {
    with_catalog(async || {
        write(&[1]).await;
        CATALOG.with_borrow_mut(|it| it.refuses_schemas = true);
        register_schema(2).await;
        for id in [1, 2, 1] {
            produce(id).await;
        }
        until_error("following", "adding columns").await;
        until_status(&client(), |table| table.rows == 2).await;
        delete_before(3).await;
        check(&[0, 1, 3], &[], 1).await;
        until_status(&client(), |table| table.error.is_none()).await;
    });
}
