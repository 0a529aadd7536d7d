//! Tables of compacted topics, retries of rejected records, and merges.

use ailurus_client::admin::TopicSpec;
use ailurus_record::Codec;
use ailurus_wire::elect_leaders::ElectLeadersRequest;

use super::*;
use crate::trio::{on_three, try_call};

const COMPACT: Settings = &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "86400000")];
const EAGER: Settings =
    &[("min.compaction.lag.ms", "0"), ("max.compaction.lag.ms", "200"), ("delete.retention.ms", "0")];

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
    // Other tasks also put objects, so a count of puts can miss the moment between the two commits.
    // The kill of the last round waits for that moment.
    const LAST_ROUND: i64 = 14;
    let mut machine = machine();
    machine.run(async || create(Broker::start(LAKE).await, &[]).await).finished();
    for round in 0..=LAST_ROUND {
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
            let is_due = async || match round {
                LAST_ROUND => {
                    let status = client().describe_tables(Some("t")).await.unwrap().tables.remove(0);
                    assert!(since.elapsed() < Duration::from_secs(30), "no moment lies between the two commits");
                    (status.rows, status.rejected_rows) == (round + 1, 1)
                }
                _ => puts() >= wanted || since.elapsed() >= Duration::from_secs(2),
            };
            while !is_due().await {
                rt::sleep(Duration::from_millis(2)).await;
            }
        };
        machine.run(main).finished();
    }
    machine.crash();
    machine.run(async || check(Broker::start(LAKE).await, &Vec::from_iter(0..=LAST_ROUND), &[]).await).finished();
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

#[test]
fn a_record_that_is_too_large_removes_the_row_of_its_key() {
    with_lake(async |broker| {
        create(broker, COMPACT).await;
        write("a=1 b=1 c=1 d=1 e=1").await;
        let (mut batch, large) = (BatchBuilder::new().codec(Codec::Zstd), vec![0; 65 << 20]);
        for (key, value) in [(b"a", Some(&large[..17 << 20])), (b"b", None), (b"c", Some(&large[..17 << 20]))] {
            batch.push(rt::unix_ms(), Some(key), value, &[]);
        }
        client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
        check_offsets(broker, [3, 4]).await;
        // This tombstone can be read, but its header exceeds the limit of a row.
        alter("t", &[("max.message.bytes", "70000000")]).await.unwrap();
        let mut batch = BatchBuilder::new().codec(Codec::Zstd);
        batch.push(rt::unix_ms(), Some(b"d"), None, &[(Default::default(), Some(&large))]);
        client().produce("t", 0, batch.build(), Acks::All).await.unwrap();
        write("a=1").await;
        check(broker, &[4, 9], &[7, 8]).await;
    });
}

fn set_latency(ms: u64) {
    with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(ms), ..Default::default() }));
}

#[test]
fn rejected_records_are_merged_and_a_retry_is_accepted_during_a_long_search() {
    with_lake(async |broker| {
        create(broker, COMPACT).await;
        let settings = [("iceberg.partition.by", "truncate(2,offset)"), ("iceberg.maintenance.enable", "false")];
        alter("t", &settings).await.unwrap();
        until_covered().await;
        let keys = |step| Vec::from_iter((0..300).step_by(step).map(|key| format!("k{key}"))).join(" ");
        write(&format!("{}=1", keys(1).replace(' ', "=1 "))).await;
        for round in 0..10 {
            write(&format!("a{round}=9 b{round}=9")).await;
        }
        set_latency(50);
        let (tombstones, before) = (format!("a0 {}", keys(2)), location(broker, MAIN).await);
        let writer = rt::spawn(rt::TaskClass::Cluster, async move { write(&tombstones).await });
        rt::sleep(Duration::from_secs(2)).await;
        client().alter_table(&action("retry")).await.unwrap();
        alter("t", &[("iceberg.maintenance.enable", "true")]).await.unwrap();
        let is_merged = async || read(&location(broker, REJECTED).await, |table| table.files().unwrap().len()) == 1;
        until("the rejected records are merged", is_merged).await;
        assert_eq!(location(broker, MAIN).await, before, "the search has ended");
        set_latency(0);
        writer.await;
        check(broker, &Vec::from_iter((1..300).step_by(2)), &Vec::from_iter(301..320)).await;
    });
}

/// Writes a value and its tombstone, with records for several commits in between.
async fn write_distant_tombstone(client: &Client) {
    for (offset, key) in (0..16).chain([0, 17]).enumerate() {
        let value = Vec::from_iter((0..60_000).flat_map(|_| rt::random_u64().to_le_bytes()));
        let mut batch = BatchBuilder::new();
        batch.push(rt::unix_ms(), Some(&[key]), (offset != 16).then_some(&value[..]), &[]);
        client.produce("t", 0, batch.build(), Acks::All).await.unwrap();
    }
}

/// Writes 20 further keys slowly, because a tombstone expires only in a later pass of compaction.
async fn keep_compacting(client: &Client) {
    for key in 100..120 {
        let mut batch = BatchBuilder::new();
        batch.push(rt::unix_ms(), Some(&[key]), Some(b"v"), &[]);
        let batch = batch.build();
        until("the key is written", async || client.produce("t", 0, batch.clone(), Acks::All).await.is_ok()).await;
        rt::sleep(Duration::from_secs(1)).await;
    }
}

async fn configure(client: &Client, settings: Settings) {
    let changes = Vec::from_iter(settings.iter().map(|&(name, value)| ConfigUpdate::Set(name.into(), value.into())));
    let is_set = async || client.alter_configs(&Resource::Topic("t".into()), &changes, false).await.is_ok();
    until("the settings are changed", is_set).await;
}

/// Turns the table on, and waits for its first rows.
async fn begin_backfill(client: &Client) {
    set_latency(300);
    configure(client, &[("iceberg.mode", "raw"), ("iceberg.target.lag.ms", "100")]).await;
    assert_eq!(&*until_status(client, |table| table.rows > 0).await.state, "backfilling");
}

#[test]
fn a_backfill_reports_a_tombstone_that_a_new_leader_has_removed() {
    const SETTINGS: Settings =
        &[("iceberg.storage.url", STORAGE_URL), ("iceberg.memory.bytes", "8388608"), ("log.cleaner.backoff.ms", "200")];
    const WITHOUT_COMPACTION: Settings = &[SETTINGS[0], SETTINGS[1], ("log.cleaner.enable", "false")];
    on_three(SETTINGS, async |trio| {
        let configs = COMPACT.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        let topic = TopicSpec { name: "t".into(), partitions: 1, replicas: 3, configs };
        registry::client_of("b1").create_topics(&[topic], false).await.unwrap();
        write_distant_tombstone(&registry::client_of("b1")).await;
        let mut first = 1;
        while !trio.look_at(first, "t", |it| it.is_leader()).await {
            first += 1;
        }
        trio.kill(first);
        let client = registry::client_of(&format!("b{}", first % 3 + 1));
        trio.start_with(first, WITHOUT_COMPACTION, &[1, 2, 3]);
        rt::sleep(Duration::from_secs(5)).await;
        let elect = ElectLeadersRequest { topic_partitions: None, timeout_ms: 1000, ..Default::default() };
        let leads =
            async || try_call(first, 1, &elect).await.is_ok() && trio.look_at(first, "t", |it| it.is_leader()).await;
        until("the broker without compaction leads", leads).await;
        configure(&client, EAGER).await;
        keep_compacting(&client).await;
        for other in (1..=3).filter(|other| *other != first) {
            let removed = || trio.look_at(other, "t", |it| it.replica().log().copy_source().tombstones_removed_below());
            until("the tombstone is removed", async || removed().await.0 > 0).await;
        }
        begin_backfill(&client).await;
        trio.kill(first);
        set_latency(0);
        let status = until_covered_at(&client).await;
        assert_eq!((status.rows, status.missed_offsets), (37, 1));
        client.alter_table(&action("drop")).await.unwrap();
        until_status(&client, |table| (table.rows, table.missed_offsets, table.lag_offsets) == (36, 0, 0)).await;
    });
}

#[test]
fn a_backfill_reports_a_tombstone_that_is_removed_after_the_hold() {
    const WITHOUT_HOLD: Settings = &[TIERED[0], TIERED[1], ("iceberg.hold.max.ms", "0")];
    let cases: [(Settings, Settings, _); 4] =
        [(&[], EAGER, (37, 1)), (TIERED, EAGER, (37, 1)), (WITHOUT_HOLD, EAGER, (37, 1)), (TIERED, &[], (36, 0))];
    for (tier, compaction, expected) in cases {
        with_lake(async move |broker| {
            broker.create("t", 1, &[COMPACT, tier].concat()).await;
            write_distant_tombstone(&client()).await;
            begin_backfill(&client()).await;
            alter("t", &[SCHEMA, compaction, &[("iceberg.hold.max.ms", "5000")]].concat()).await.unwrap();
            set_latency(0);
            keep_compacting(&client()).await;
            rt::sleep(Duration::from_secs(30)).await;
            alter("t", RAW).await.unwrap();
            let status = until_covered().await;
            assert_eq!((status.rows, status.missed_offsets), expected, "{tier:?} {compaction:?}");
        });
    }
}
