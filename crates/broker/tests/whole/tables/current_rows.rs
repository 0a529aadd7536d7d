//! Tables of compacted topics, retries of rejected records, and merges.

use super::*;

const COMPACT: Settings = &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "86400000")];

/// Creates `t` and the schema with the id 1.
async fn create(broker: Broker, settings: Settings) {
    registry::register(&client(), "first", &registry::record("a")).await;
    broker.create("t", 1, &[SCHEMA, settings].concat()).await;
}

/// Appends records and waits for the tables. `a=2` has the schema with id 2, and `a` no value.
async fn write(text: &str) {
    let mut batch = BatchBuilder::new();
    for word in text.split(' ') {
        let (key, id) = word.split_once('=').unwrap_or((word, ""));
        let value = id.parse().ok().map(|id: u8| vec![0, 0, 0, 0, id, 14]);
        batch.push(rt::unix_ms(), Some(key.as_bytes()), value.as_deref(), &[]);
    }
    client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
    until_covered().await;
}

/// Registers the schema with the next `id`, and requests a retry.
async fn request_retry(id: i64) {
    registry::register(&client(), &format!("s{id}"), &registry::record(&format!("f{id}"))).await;
    client().alter_table(&action("retry")).await.unwrap();
}

/// Waits for the end of a retry, and checks the offsets in both tables.
async fn check(broker: Broker, main: &[i64], rejected: &[i64]) {
    until_status(&client(), |table| &*table.state == "following" && !table.is_retrying).await;
    assert_eq!([offsets(broker, MAIN).await, offsets(broker, REJECTED).await], [main, rejected]);
}

#[test]
fn the_newest_record_of_a_key_is_in_one_of_the_tables() {
    with_lake(async |broker| {
        create(broker, COMPACT).await;
        write("a=1 b=1 c=2 d=2 e=1 e=1").await;
        check(broker, &[0, 1, 5], &[2, 3]).await;
        write("a b=2 c=1 d f=2 f g=9").await;
        check(broker, &[5, 8], &[7, 12]).await;
        request_retry(2).await;
        check(broker, &[5, 7, 8], &[12]).await;
        assert_eq!(rows(broker, MAIN).await[1]["f2"], 7);
    });
}

#[test]
fn the_table_follows_each_change_of_the_cleanup_policy() {
    with_lake(async |broker| {
        create(broker, &[]).await;
        write("a=1 b=1 c=2 d=1").await;
        write("a=1 b c d=2").await;
        check(broker, &[0, 1, 3, 4, 5, 6], &[2, 7]).await;
        alter("t", COMPACT).await.unwrap();
        request_retry(2).await;
        check(broker, &[4, 7], &[]).await;
        alter("t", &[("cleanup.policy", "delete")]).await.unwrap();
        write("a=1 d").await;
        check(broker, &[4, 7, 8, 9], &[]).await;
        alter("t", COMPACT).await.unwrap();
        until("the replaced rows are gone", async || offsets(broker, MAIN).await == [8]).await;
    });
}

#[test]
fn a_rollback_of_either_table_brings_no_replaced_record_back() {
    for namespace in [MAIN, REJECTED] {
        with_lake(async move |broker| {
            create(broker, COMPACT).await;
            write("a=1 b=2").await;
            let earlier = location(broker, namespace).await;
            for text in ["a=9", "c=2", "d=2", "b c d=1"] {
                write(text).await;
            }
            let request = AlterTableRequest {
                location: (*earlier).into(),
                is_for_rejected: namespace == REJECTED,
                ..action("register")
            };
            until("the file is registered", async || client().alter_table(&request).await.is_ok()).await;
            write("e=1").await;
            request_retry(2).await;
            check(broker, &[7, 8], &[2]).await;
        });
    }
}

#[test]
fn a_retry_continues_after_a_kill_at_any_write() {
    let (mut machine, mut was_in_both) = (machine(), false);
    machine.run(async || create(Broker::start(LAKE).await, &[]).await).finished();
    for round in 0..14 {
        machine.crash();
        let main = async move || {
            with_store(|store| {
                store.set_faults(StoreFaults { latency: Duration::from_millis(20), ..Default::default() })
            });
            let broker = Broker::start(LAKE).await;
            check(broker, &Vec::from_iter(0..round), &[]).await;
            write(&format!("a={}", round + 2)).await;
            request_retry(round + 2).await;
            let (puts, since) = (|| with_store(|store| store.counts().puts as i64), rt::now());
            let wanted = puts() + round;
            while puts() < wanted && since.elapsed() < Duration::from_secs(2) {
                rt::sleep(Duration::from_millis(2)).await;
            }
            let status = client().describe_tables(Some("t")).await.unwrap().tables.remove(0);
            (status.rows, status.rejected_rows) == (round + 1, 1)
        };
        was_in_both |= machine.run(main).finished();
    }
    assert!(was_in_both, "no kill came between the two commits");
}

#[test]
fn both_tables_keep_few_files_while_records_arrive() {
    for settings in [&[], COMPACT] {
        with_lake(async move |broker| {
            create(broker, settings).await;
            for round in 0..30 {
                write(&format!("good{round}=1 bad{round}=9 hot=1")).await;
                for namespace in [MAIN, REJECTED] {
                    let files = read(&location(broker, namespace).await, |table| table.files().unwrap().len());
                    assert!(files <= 10, "{files} files in round {round}");
                }
            }
            let is_kept = |offset: &i64| offset % 3 == 0 || (offset % 3 == 2 && settings.is_empty()) || *offset == 89;
            check(broker, &Vec::from_iter((0..90).filter(is_kept)), &Vec::from_iter((1..90).step_by(3))).await;
        });
    }
}

#[test]
fn files_are_merged_only_while_maintenance_is_on() {
    with_lake(async |broker| {
        create(broker, &[("iceberg.maintenance.enable", "false")]).await;
        for _ in 0..12 {
            write("a=1").await;
        }
        assert_eq!(until_covered().await.files, 12);
        alter("t", &[("iceberg.maintenance.enable", "true")]).await.unwrap();
        until_status(&client(), |table| table.files == 1).await;
        check_offsets(broker, 0..12).await;
    });
}
