//! Changes of a topic and of its settings.

use ailurus_client::admin::TopicSpec;

use super::*;

async fn refused_creation(settings: &[(&str, &str)]) -> String {
    let configs = settings.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    let topic = TopicSpec { name: "new".into(), partitions: 1, replicas: 1, configs };
    client().create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap_err().to_string()
}

#[test]
fn bad_settings_are_refused_when_they_are_set() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        for (terms, words) in
            [("week(timestamp)", "is none of"), ("day(key)", "does not take"), ("id", "no simple column")]
        {
            let settings = [RAW[0], ("iceberg.partition.by", terms)];
            for refusal in [refused_creation(&settings).await, alter("t", &settings).await.unwrap_err()] {
                assert!(refusal.contains(words), "{refusal}");
            }
        }
        registry::register(&client(), "s", &registry::record("a")).await;
        assert!(alter("_schemas", RAW).await.unwrap_err().contains("internal topic"));
    });
}

#[test]
fn a_table_needs_a_store_and_the_format_level() {
    for (settings, level, words) in
        [(&[][..], FormatLevel::NEWEST, "no iceberg.storage.url"), (LAKE, FormatLevel::SECOND, "level 3")]
    {
        let main = async move || {
            Broker::try_start("localhost", settings, None, level).await.unwrap();
            refused_creation(RAW).await
        };
        let refusal = machine().run(main).finished();
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[test]
fn a_table_continues_after_a_pause_with_more_partitions() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        fill(0, 2).await;
        until_covered().await;
        alter("t", &[("iceberg.mode", "none")]).await.unwrap();
        rt::sleep(Duration::from_secs(1)).await;
        fill(0, 1).await;
        rt::sleep(Duration::from_secs(3)).await;
        assert_eq!(offsets(broker, MAIN).await, [0, 1]);
        alter("t", RAW).await.unwrap();
        check_offsets(broker, 0..3).await;
        client().create_partitions(&[("t".to_owned(), 3)], false).await.unwrap();
        fill(2, 2).await;
        check_offsets(broker, [0, 1, 2, 0, 1]).await;
    });
}

#[test]
fn a_new_partitioning_applies_to_new_files() {
    with_lake(async |broker| {
        broker.create("t", 1, &[RAW, &[("iceberg.maintenance.enable", "false")]].concat()).await;
        let all_columns = "partition, bucket(4, offset), hour(timestamp), key, tombstone, truncate(2, value)";
        for terms in ["", "day(timestamp)", all_columns, ""] {
            alter("t", &[("iceberg.partition.by", terms)]).await.unwrap();
            until_covered().await;
            fill(0, 1).await;
            until_covered().await;
        }
        let mut files = read(&check_offsets(broker, 0..4).await.metadata_location, |it| it.files().unwrap());
        files.sort_by_key(|it| it.sequence_number);
        assert_eq!(Vec::from_iter(files.iter().map(|it| it.file.partition.len())), [0, 1, 6, 0]);
    });
}

#[test]
fn a_partitioning_by_a_missing_column_is_reported_and_stops_nothing() {
    with_lake(async |broker| {
        registry::register(&client(), "t-value", &registry::record("a")).await;
        broker.create("t", 1, &[SCHEMA, &[("iceberg.partition.by", "typo")]].concat()).await;
        produce_pair(broker).await;
        assert!(until_covered().await.error.unwrap().contains("no such column"));
        check_pairs(broker, 0..2).await;
    });
}

#[test]
fn the_table_of_a_deleted_topic_stays_until_it_is_dropped() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        fill(0, 3).await;
        let old = until_covered().await.metadata_location;
        client().delete_topics(&["t".to_owned()]).await.unwrap();
        broker.create("t", 1, &[RAW, &[("iceberg.delete.delay.ms", "0")]].concat()).await;
        fill(0, 5).await;
        until_error("stopped", "ailurus table drop t").await;
        assert_eq!(offsets(broker, MAIN).await, [0, 1, 2]);
        client().alter_table(&action("drop")).await.unwrap();
        check_offsets(broker, 0..5).await;
        rt::sleep(Duration::from_secs(60)).await;
        assert_eq!(read(&old, |table| table.rows().unwrap().len()), 3);
    });
}

#[test]
fn a_dropped_table_is_filled_again() {
    with_lake(async |broker| {
        broker.create("t", 1, RAW).await;
        fill(0, 4).await;
        until_covered().await;
        client().delete_records(&[(("t".to_owned(), 0), 1)].into()).await.unwrap();
        client().alter_table(&action("drop")).await.unwrap();
        assert_eq!(check_offsets(broker, 1..4).await.missed_offsets, 0);
    });
}
