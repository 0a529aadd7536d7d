//! Sources that compact records before they are copied. The copy is exact, or says that it is not.

use super::scripted::{ScriptedSource, batch_at};
use super::side::{MirrorSide, with_settings};
use super::stage::on_stage;
use super::*;

const CLEANER: Settings = &[("log.cleaner.backoff.ms", "200")];
const EXPIRING: Settings = &[
    ("cleanup.policy", "compact"),
    ("segment.ms", "200"),
    ("min.cleanable.dirty.ratio", "0"),
    ("delete.retention.ms", "200"),
];

/// Runs `test` with a mirror that has copied the key `a` of the compacted topic `t`.
fn with_compacted(configs: Settings, test: impl AsyncFnOnce(MirrorSide, MirrorSide) + 'static) {
    with_settings(CLEANER, CLEANER, async move |old, new| {
        old.create("t", 1, configs).await;
        old.write("t", &["a"]).await;
        new.alter(old.as_source()).await;
        new.until_range("t", 0, 0..1).await;
        test(old, new).await;
    });
}

async fn pause(new: &MirrorSide) {
    new.alter(action("pause")).await;
    rt::sleep(Duration::from_secs(2)).await;
}

async fn delete_key(side: &MirrorSide, key: &str) -> i64 {
    let mut tombstone = BatchBuilder::new();
    tombstone.push(rt::unix_ms(), Some(key.as_bytes()), None, &[]);
    side.send("t", 0, tombstone).await.unwrap()
}

/// Repeats `write` until compaction has removed the batch at `offset`.
async fn until_removed(side: &MirrorSide, offset: i64, mut write: impl AsyncFnMut()) {
    for _ in 0..100 {
        write().await;
        rt::sleep(Duration::from_millis(300)).await;
        if side.batches("t", 0).await.iter().all(|(header, _)| header.base_offset != offset) {
            return;
        }
    }
    panic!("the batch at offset {offset} is not removed");
}

async fn until_replaced(side: &MirrorSide, offset: i64) {
    until_removed(side, offset, async || _ = side.write("t", &["other"]).await).await;
}

async fn repair_and_promote(old: &MirrorSide, new: &MirrorSide) {
    assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 1);
    new.until_healthy().await;
    new.promote().await;
    assert_eq!(new.differences("t", 0).await, [""; 0]);
    assert_eq!(new.range("t", 0).await, old.range("t", 0).await);
}

/// Lets the source abort a copied transaction at offset 1, and remove its marker during a pause.
async fn miss_marker(old: &MirrorSide, new: &MirrorSide) {
    let (mut producer, partition) = (old.transactional("x").await, ("t".to_owned(), 0));
    producer.send(&partition, batch(&["aborted"])).await.unwrap();
    new.until_range("t", 0, 0..2).await;
    pause(new).await;
    producer.abort().await.unwrap();
    until_removed(old, 2, async || {
        producer.send(&partition, batch(&["committed"])).await.unwrap();
        producer.commit().await.unwrap();
    })
    .await;
    new.alter(action("resume")).await;
}

#[test]
fn a_missed_marker_stops_the_copy_and_its_records_never_count_as_committed() {
    for is_forced in [false, true] {
        with_compacted(EXPIRING, async move |old, new| {
            miss_marker(&old, &new).await;
            new.until_stopped(&["t:0"], "missed the marker of the transaction at offset 1").await;
            new.expect_refusal(planned_promotion(), "missed the marker").await;
            assert_eq!(new.values("t").await, ["a"]);
            if is_forced {
                old.crash(1);
                new.restart().await;
                new.until_stopped(&["t:0"], "missed the marker").await;
                let done = new.alter(forced_promotion()).await;
                assert!(done.topics[0].remark.as_deref().unwrap().contains("differ from the source"), "{done:?}");
            } else {
                repair_and_promote(&old, &new).await;
            }
            new.write("t", &["own"]).await;
            let values = new.values("t").await;
            assert!(values.contains(&"own".into()) && !values.contains(&"aborted".into()), "{values:?}");
        });
    }
}

#[test]
fn a_marker_that_expires_under_a_setting_which_the_copy_never_saw_commits_nothing() {
    with_compacted(&EXPIRING[..3], async |old, new| {
        let (mut producer, partition) = (old.transactional("x").await, ("t".to_owned(), 0));
        producer.send(&partition, batch(&["aborted"])).await.unwrap();
        new.until_range("t", 0, 0..2).await;
        pause(&new).await;
        old.set("t", "delete.retention.ms", "200").await.unwrap();
        producer.abort().await.unwrap();
        until_removed(&old, 2, async || {
            producer.send(&partition, batch(&["committed"])).await.unwrap();
            producer.commit().await.unwrap();
        })
        .await;
        old.set("t", "delete.retention.ms", "86400000").await.unwrap();
        new.alter(action("resume")).await;
        new.promote().await;
        let values = new.values("t").await;
        assert!(values.contains(&"committed".into()) && !values.contains(&"aborted".into()), "{values:?}");
    });
}

#[test]
fn a_transaction_whose_marker_the_source_still_has_continues_across_a_gap() {
    with_compacted(EXPIRING, async |old, new| {
        let mut producer = old.transactional("x").await;
        producer.send(&("t".into(), 0), batch(&["committed"])).await.unwrap();
        new.until_range("t", 0, 0..2).await;
        pause(&new).await;
        let replaced = old.write("t", &["other"]).await;
        producer.commit().await.unwrap();
        until_replaced(&old, replaced).await;
        new.alter(action("resume")).await;
        new.promote().await;
        assert_eq!(new.values("t").await[..2], ["a", "committed"]);
    });
}

#[test]
fn a_missed_tombstone_is_found_without_an_operator_and_outlives_the_source() {
    with_compacted(EXPIRING, async |old, new| {
        new.crash(1);
        until_replaced(&old, delete_key(&old, "a").await).await;
        new.start_again(&[1]).await;
        new.until_stopped(&["t:0"], "the key at offset 0 has another latest value").await;
        new.expect_refusal(planned_promotion(), "missed tombstone").await;
        assert!(!new.differences("t", 0).await.is_empty());
        old.crash(1);
        new.restart().await;
        new.until_stopped(&["t:0"], "missed tombstone").await;

        old.start_again(&[1]).await;
        until("the source answers", async || new.client.verify_mirror("t", 0).await.is_ok()).await;
        repair_and_promote(&old, &new).await;
        assert!(!new.values("t").await.contains(&"a".into()));
    });
}

#[test]
fn a_copy_that_cannot_be_compared_says_so_and_is_not_stopped() {
    with_compacted(EXPIRING, async |old, new| {
        pause(&new).await;
        until_replaced(&old, old.write("t", &["other"]).await).await;
        old.fill("t", 30).await;
        new.alter(AlterMirrorRequest { bytes_per_second: 2000, ..action("alter") }).await;
        new.alter(action("resume")).await;
        let counts = async || {
            let total = new.status().await.total;
            (total.unchecked_partitions, total.stopped_partitions)
        };
        until_equal("the copy is unchecked", counts, (1, 0)).await;
        assert!(matches!(&new.findings().await[..], [risk] if !risk.is_problem && risk.what.contains("tombstones")));
        old.crash(1);
        new.restart().await;
        until_equal("the doubt outlives a restart", counts, (1, 1)).await;
        let plan = new.alter(AlterMirrorRequest { validate_only: true, ..forced_promotion() }).await;
        assert!(plan.topics[0].remark.as_deref().unwrap().contains("may have missed a tombstone: 1"), "{plan:?}");

        old.start_again(&[1]).await;
        new.alter(AlterMirrorRequest { bytes_per_second: 0, ..action("alter") }).await;
        until_equal("the comparison finds nothing", counts, (0, 0)).await;
        new.promote().await;
    });
}

#[test]
fn verify_ignores_compaction_after_a_promotion_and_finds_an_open_transaction() {
    with_compacted(EXPIRING, async |old, new| {
        old.write("t", &["other"]).await;
        new.promote().await;
        until_replaced(&new, delete_key(&new, "a").await).await;
        assert_eq!(new.differences("t", 0).await, [""; 0]);

        old.transactional("x").await.send(&("t".into(), 0), batch(&["late"])).await.unwrap();
        let found = new.differences("t", 0).await;
        assert_eq!(found, ["the source has an open transaction at offset 2, which is not copied"]);
    });
}

#[test]
fn a_consumer_reaches_the_end_of_a_gap_that_a_forced_promotion_leaves_in_a_compacted_topic() {
    with_compacted(EXPIRING, async |old, new| {
        let replaced = old.write("t", &["other"]).await;
        new.until_range("t", 0, 0..2).await;
        pause(&new).await;
        old.write("t", &["left behind"; 3]).await;
        new.alter(forced_promotion()).await;
        rt::sleep(ROUNDS).await;
        let read = rt::timeout(ROUNDS, new.values("t")).await;
        assert_eq!(read.expect("the consumer reaches the end"), ["a", "other"]);
        until_replaced(&new, replaced).await;
    });
}

/// Runs `test` with a mirror of a compacted topic with the keys `a` and `b`, of which the source
/// returns only those before the offset `returned_end`.
fn with_scripted(
    settings: Settings,
    returned_end: Option<i64>,
    test: impl AsyncFnOnce(ScriptedSource, MirrorSide) + 'static,
) {
    on_stage(async move |stage| {
        let (old, new) = (ScriptedSource::start(&[0]).await, MirrorSide::start(&stage, "new", 1, &[]).await);
        old.settings.set(settings);
        old.edit(0, |log| log.extend([batch_at(0, &["a"]), batch_at(1, &["b"])]));
        old.withheld_from.set(returned_end);
        new.alter(ScriptedSource::creation()).await;
        test(old, new).await;
    });
}

#[test]
fn a_key_that_only_verify_finds_is_repaired_by_a_recopy() {
    with_scripted(&EXPIRING[..1], None, async |old, new| {
        new.until_range("t", 0, 0..2).await;
        old.edit(0, |log| _ = log.remove(0));
        assert_eq!(new.differences("t", 0).await, ["keys with another latest value: 1"]);
        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 1);
        new.promote().await;
        assert_eq!(new.values("t").await, ["b"]);
    });
}

#[test]
fn a_comparison_that_the_source_never_answers_is_repeated() {
    with_scripted(EXPIRING, None, async |old, new| {
        new.until_range("t", 0, 0..2).await;
        old.silent_offset.set(Some(0));
        old.push(0, batch_at(3, &["after a gap"]));
        let unchecked = async || new.status().await.total.unchecked_partitions;
        until_equal("the copy is unchecked", unchecked, 1).await;
        rt::sleep(Duration::from_secs(10)).await;
        old.silent_offset.set(None);

        rt::sleep(Duration::from_secs(140)).await;
        assert_eq!(unchecked().await, 1, "the first comparison still waits");
        until_equal("the second comparison finds nothing", unchecked, 0).await;
        new.promote().await;
    });
}

#[test]
fn a_promotion_passes_an_end_that_compaction_has_removed() {
    with_scripted(&EXPIRING[..1], Some(1), async |_, new| {
        new.promote().await;
        assert_eq!(new.write("t", &["own"]).await, 2);
    });
}

#[test]
fn the_end_of_a_tiered_source_is_never_taken_for_compacted() {
    with_scripted(&[("cleanup.policy", "compact"), ("remote.storage.enable", "true")], Some(1), async |old, new| {
        rt::sleep(Duration::from_secs(20)).await;
        new.until_stopped(&["t:0"], "returns nothing from offset 1 on").await;
        old.withheld_from.set(None);
        new.until_healthy().await;
        new.promote().await;
        assert_eq!(new.values("t").await, ["a", "b"]);
    });
}
