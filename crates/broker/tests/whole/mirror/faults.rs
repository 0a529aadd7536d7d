//! Sources that fail, lose records or send damaged ones. A fault stops only its partitions.

use ailurus_record::HEADER_LEN;

use super::scripted::{MAGIC_AT, ScriptedSource, batch_at};
use super::side::{MirrorSide, with_two};
use super::stage::on_stage;
use super::*;

/// Runs `test` with a mirror that has copied three batches in each of two partitions.
fn with_scripted_source(size: i32, test: impl AsyncFnOnce(ScriptedSource, MirrorSide) + 'static) {
    on_stage(async move |stage| {
        let (old, new) = (ScriptedSource::start(&[0, 0]).await, MirrorSide::start(&stage, "new", size, &[]).await);
        for index in 0..2 {
            (0..).zip(["a", "b", "c"]).for_each(|(offset, value)| old.push(index, batch_at(offset, &[value])));
        }
        new.alter(ScriptedSource::creation()).await;
        new.until_range("t", 0, 0..3).await;
        new.until_range("t", 1, 0..3).await;
        test(old, new).await;
    });
}

#[test]
fn a_mirror_reports_an_unreachable_source_and_continues_by_itself() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a"]).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        old.crash(1);
        new.until_stopped(&["t:0"], "old1").await;
        let before = new.status().await.total;
        assert_refused(new.client.alter_mirror(&planned_promotion()).await, ErrorCode::NetworkException, "t:0");
        rt::sleep(Duration::from_secs(2)).await;
        assert!(before.stopped_partitions == 1 && new.status().await.total.lag_ms >= before.lag_ms + 2000);
        assert_eq!(new.values("t").await, ["a"]);

        old.start_again(&[1]).await;
        old.write("t", &["b"]).await;
        new.until_copied(&old, "t", 0).await;
        new.until_healthy().await;
    });
}

#[test]
fn a_copy_outlives_the_deletion_of_its_source_and_is_not_mixed_with_a_new_topic() {
    with_two(async |old, new| {
        for topic in ["t", "u"] {
            old.create(topic, 1, &[]).await;
            old.write(topic, &["a"]).await;
        }
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        old.delete("t").await;
        new.until_stopped(&["t:0"], "has deleted the topic").await;
        new.expect_refusal(planned_promotion(), "t:0 is stopped").await;
        assert_refused(new.client.verify_mirror("t", 0).await, ErrorCode::InvalidRequest, "deleted");

        old.create("t", 2, &[]).await;
        old.write("t", &["x"]).await;
        old.write("t", &["y"]).await;
        old.commit("g", 1).await;
        old.write("u", &["b"]).await;
        new.until_stopped(&["t:0"], "has created it again").await;
        new.until_copied(&old, "u", 0).await;
        rt::sleep(ROUNDS).await;
        assert_eq!(new.values("t").await, ["a"]);
        assert_eq!(new.topics().await, ["t:1", "u:1"]);
        assert_eq!(new.committed("g").await, -1, "the offset belongs to the new topic");

        new.delete("t").await;
        new.until_copied(&old, "t", 0).await;
        new.until_healthy().await;
    });
}

#[test]
fn records_that_the_source_deletes_too_early_are_reported() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 2).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(action("pause")).await;
        old.fill("t", 5).await;
        old.trim("t", 5).await.unwrap();
        new.alter(action("resume")).await;
        new.until_copied(&old, "t", 0).await;
        new.restart().await;
        until_equal("the number outlives a restart", async || new.status().await.total.skipped_offsets, 3).await;
        new.restart().await;
        until_equal("the count survives", async || new.status().await.total.skipped_offsets, 3).await;
        assert!(
            matches!(&new.findings().await[..], [risk] if !risk.is_problem && risk.what.contains("missed records"))
        );
    });
}

#[test]
fn a_new_topic_whose_name_is_taken_is_reported_and_prevents_a_planned_promotion() {
    with_two(async |old, new| {
        new.create("taken", 1, &[]).await;
        new.alter(old.as_source()).await;
        for topic in ["taken", "u"] {
            old.create(topic, 1, &[]).await;
            old.write(topic, &["a"]).await;
        }
        new.until_copied(&old, "u", 0).await;
        new.until_note("another topic has the name here").await;
        assert!(matches!(&new.findings().await[..], [problem] if problem.is_problem && problem.why.contains("taken")));
        new.expect_refusal(planned_promotion(), "the mirror is incomplete").await;
        new.expect_refusal(AlterMirrorRequest { topics: names(&["*"]), ..planned_promotion() }, "topic taken").await;
        assert_eq!(new.write("taken", &["own"]).await, 0);

        new.alter(AlterMirrorRequest { excluded: names(&["taken"]), ..action("alter") }).await;
        new.until_healthy().await;
        new.promote().await;
    });
}

#[test]
fn a_damaged_batch_stops_its_partition_until_the_source_repairs_it() {
    with_scripted_source(1, async |old, new| {
        let cases = [(3, HEADER_LEN + 2, "does not match its checksum"), (6, MAGIC_AT, "has the unknown format 3")];
        for (end, at, reason) in cases {
            let intact = batch_at(end + 1, &["damaged"]);
            let mut damaged = intact.to_vec();
            damaged[at] ^= 1;
            old.edit(0, |log| log.extend([batch_at(end, &["before"]), damaged.into(), batch_at(end + 2, &["after"])]));
            new.until_stopped(&["t:0"], &format!("the batch at offset {} {reason}", end + 1)).await;
            old.push(1, batch_at(end, &["x", "y", "z"]));
            new.until_range("t", 1, 0..end + 3).await;
            assert_eq!(new.range("t", 0).await, 0..end + 1);
            new.expect_refusal(planned_promotion(), reason).await;

            old.edit(0, |log| log[end as usize + 1] = intact);
            new.until_range("t", 0, 0..end + 3).await;
            new.until_healthy().await;
        }
        assert_eq!(new.batches("t", 0).await, old.batches(0));
    });
}

#[test]
fn a_source_that_has_lost_records_stops_the_partition_until_a_recopy() {
    with_scripted_source(3, async |old, new| {
        old.edit(0, |log| log.truncate(1));
        new.until_stopped(&["t:0"], "the source ends at offset 1, and the copy at 3").await;
        (1..5).for_each(|offset| old.push(0, batch_at(offset, &["other"])));
        old.push(1, batch_at(3, &["d"]));
        new.until_stopped(&["t:0"], "other records than the copy at offset 2").await;
        new.until_range("t", 1, 0..4).await;
        assert_eq!(new.values("t").await, ["a", "b", "c"]);
        assert!(!new.differences("t", 0).await.is_empty());

        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 1);
        new.until_range("t", 0, 0..5).await;
        new.until_healthy().await;
        new.crash(new.leader("t", 0).await);
        assert_eq!(new.batches("t", 0).await, old.batches(0));
        assert_eq!(new.batches("t", 1).await, old.batches(1));
    });
}

/// Runs `test` with a mirror that has copied one batch in each of 200 partitions.
fn with_wide_source(test: impl AsyncFnOnce(ScriptedSource, MirrorSide) + 'static) {
    on_stage(async move |stage| {
        let (old, new) = (ScriptedSource::start(&[0; 200]).await, MirrorSide::start(&stage, "new", 1, &[]).await);
        (0..200).for_each(|index| old.push(index, batch_at(0, &["a"])));
        new.alter(ScriptedSource::creation()).await;
        for index in 0..200 {
            new.until_range("t", index, 0..1).await;
        }
        test(old, new).await;
    });
}

#[test]
fn verify_notices_that_a_wide_topic_is_deleted_between_two_parts() {
    with_wide_source(async |old, new| {
        old.withheld_from.set(Some(1));
        old.push(0, batch_at(1, &["b"]));
        let client = new.client.clone();
        let verified = rt::spawn(rt::TaskClass::Kafka, async move { client.verify_mirror("t", 0).await });
        rt::sleep(Duration::from_millis(50)).await;
        old.edit(0, Vec::clear);
        old.hides_topic.set(true);
        assert_refused(verified.await, ErrorCode::InvalidRequest, "deleted");
    });
}

#[test]
fn verify_reads_the_metadata_of_a_wide_topic_rarely_and_again_before_it_reports_a_difference() {
    with_wide_source(async |old, new| {
        let before = old.metadata_count.get();
        for index in 0..200 {
            assert_eq!(new.differences("t", index).await, [""; 0]);
        }
        let count = old.metadata_count.get() - before;
        assert!(count < 50, "{count} requests for the metadata of all partitions");

        assert_eq!(new.differences("t", 0).await, [""; 0]);
        old.edit(0, |batches| batches[0] = batch_at(0, &["of another topic"]));
        old.hides_topic.set(true);
        assert_refused(new.client.verify_mirror("t", 0).await, ErrorCode::InvalidRequest, "deleted");
    });
}

#[test]
fn verify_finds_a_changed_and_a_missing_batch_and_a_recopy_repairs_them() {
    with_scripted_source(1, async |old, new| {
        old.edit(0, |log| log[1] = batch_at(1, &["B"]));
        old.edit(1, |log| _ = log.remove(1));
        for index in 0..2 {
            let found = new.client.verify_mirror("t", index).await.unwrap();
            assert_ne!(found.checksums.0, found.checksums.1);
            assert!(matches!(&found.differences[..], [text] if text.contains("offset 1")), "{found:?}");
        }
        new.restart().await;
        new.until_stopped(&["t:0", "t:1"], "other records than the copy at offset 1").await;
        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 2);
        for index in 0..2 {
            new.until_range("t", index, 0..3).await;
            assert_eq!(new.batches("t", index).await, old.batches(index as usize));
            assert_eq!(new.differences("t", index).await, [""; 0]);
        }
        new.promote().await;
    });
}

#[test]
fn verify_gives_up_a_read_that_the_source_never_answers() {
    with_scripted_source(1, async |old, new| {
        old.silent_offset.set(Some(0));
        let client = new.client.clone();
        let verified = rt::spawn(rt::TaskClass::Kafka, async move { client.verify_mirror("t", 0).await });
        rt::sleep(Duration::from_secs(1)).await;
        old.silent_offset.set(None);
        assert_refused(verified.await, ErrorCode::NetworkException, "returns nothing from offset 0 on");
        assert_eq!(new.differences("t", 0).await, [""; 0]);
    });
}

#[test]
fn a_stop_does_not_wait_for_a_verification() {
    with_scripted_source(1, async |old, new| {
        old.silent_offset.set(Some(0));
        let client = new.client.clone();
        let _verifying = rt::spawn(rt::TaskClass::Kafka, async move { client.verify_mirror("t", 0).await });
        rt::sleep(Duration::from_secs(1)).await;
        rt::timeout(Duration::from_secs(20), new.stop(1)).await.expect("a supervisor would kill the broker");
    });
}

#[test]
fn a_batch_that_never_arrives_whole_stops_its_partition() {
    with_scripted_source(1, async |old, new| {
        old.push(0, batch_at(3, &["cut"]).slice(..HEADER_LEN + 2));
        new.until_stopped(&["t:0"], "the batch at offset 3 is incomplete").await;
        old.edit(0, |log| log[3] = batch_at(3, &["cut"]));
        new.until_range("t", 0, 0..4).await;
    });
}

#[test]
fn records_that_the_source_withholds_are_reported_and_never_skipped() {
    with_scripted_source(1, async |old, new| {
        old.withheld_from.set(Some(3));
        old.push(0, batch_at(3, &["late"]));
        rt::sleep(Duration::from_secs(20)).await;
        new.until_stopped(&["t:0"], "returns nothing from offset 3 on").await;
        assert_eq!(new.range("t", 0).await, 0..3);
        old.withheld_from.set(None);
        new.until_healthy().await;
        assert_eq!(new.batches("t", 0).await, old.batches(0));
    });
}

#[test]
fn verify_finds_a_copy_that_ends_before_the_start_of_its_source() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 2).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(action("pause")).await;
        old.fill("t", 3).await;
        old.trim("t", 5).await.unwrap();
        assert_eq!(new.differences("t", 0).await, ["the mirror lacks the offsets from 2 to 4"]);
    });
}

#[test]
fn a_source_that_claims_a_huge_offset_is_refused() {
    with_scripted_source(1, async |old, new| {
        (0..2).for_each(|index| old.push(index, batch_at(1 << 62, &["x"])));
        new.expect_refusal(planned_promotion(), "the source claims").await;
        assert_eq!(new.alter(forced_promotion()).await.topics[0].offsets, 0);
    });
}

/// Settings with which a batch may have 4 MiB, and one of 3 MiB is large.
const SMALL_BROKER: Settings = &[("memory.bytes", "33554432"), ("mirror.fetch.bytes", "1048576")];

#[test]
fn a_shard_receives_one_large_batch_at_a_time() {
    on_stage(async |stage| {
        let (old, new) =
            (ScriptedSource::start(&[0; 6]).await, MirrorSide::start(&stage, "new", 1, SMALL_BROKER).await);
        old.brokers.set(6);
        // The last fetcher of a shard waits for longer than a fetch may take.
        old.large_delay.set(Duration::from_secs(6));
        let large = batch_at(0, &[&"x".repeat(3 << 20)]);
        (0..6).for_each(|index| old.push(index, large.clone()));
        new.alter(ScriptedSource::creation()).await;
        for index in 0..6 {
            new.until_range("t", index, 0..1).await;
        }
        let sent = old.large_responses.take();
        assert_eq!(sent.len(), 6, "no response is requested twice");
        let at_once = |time| sent.iter().filter(|other| other.contains(time)).count();
        let most = sent.iter().map(|response| at_once(&response.start)).max().unwrap();
        assert!((1..=usize::from(rt::sim::MachineConfig::default().shards)).contains(&most), "{most} at once");
    });
}

#[test]
fn a_batch_beyond_the_limit_stops_only_its_partition() {
    on_stage(async |stage| {
        let (old, new) =
            (ScriptedSource::start(&[0; 4]).await, MirrorSide::start(&stage, "new", 1, SMALL_BROKER).await);
        old.push(0, batch_at(0, &[&"x".repeat(9 << 20)]));
        (1..4).for_each(|index| old.push(index, batch_at(0, &["small"])));
        new.alter(ScriptedSource::creation()).await;
        new.until_stopped(&["t:0"], "the batch at offset 0 has more than").await;
        for index in 1..4 {
            old.push(index as usize, batch_at(1, &["later"]));
            new.until_range("t", index, 0..2).await;
        }
    });
}

#[test]
fn batches_that_take_long_to_arrive_are_copied() {
    with_scripted_source(1, async |old, new| {
        old.large_delay.set(Duration::from_secs(12));
        for offset in 3..6 {
            old.push(0, batch_at(offset, &[&"x".repeat(2 << 20)]));
            new.until_range("t", 0, 0..offset + 1).await;
        }
    });
}

#[test]
fn a_source_that_has_lost_only_its_last_record_is_copied_again() {
    with_scripted_source(1, async |old, new| {
        old.edit(0, |log| log.truncate(2));
        new.restart().await;
        new.until_stopped(&["t:0"], "the source ends at offset 2, and the copy at 3").await;
        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 1);
        new.until_range("t", 0, 0..2).await;
        new.promote().await;
    });
}

#[test]
fn a_recopy_repairs_a_paused_copy_that_ends_after_its_source() {
    with_scripted_source(1, async |old, new| {
        new.alter(action("pause")).await;
        rt::sleep(ROUNDS).await;
        old.edit(0, |log| log.truncate(1));
        assert_eq!(new.differences("t", 0).await, ["the mirror ends at offset 3, and the source at 1"]);
        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 1);
        new.alter(action("resume")).await;
        new.until_range("t", 0, 0..1).await;
    });
}

#[test]
fn a_throttled_mirror_reports_its_lag() {
    with_scripted_source(1, async |old, new| {
        old.is_throttled.set(true);
        rt::sleep(Duration::from_secs(1)).await;
        old.push(0, batch_at(3, &["d", "e"]));
        until_equal("the missing records", async || new.status().await.total.lag_offsets, 2).await;
        until("the lag grows", async || new.status().await.total.lag_ms >= 10_000).await;
        old.is_throttled.set(false);
        new.until_range("t", 0, 0..5).await;
        until_equal("the lag ends", async || new.status().await.total.lag_ms, 0).await;
    });
}

#[test]
fn a_source_without_fetch_sessions_is_named_by_the_dry_run_and_refused() {
    on_stage(async |stage| {
        let (old, new) = (ScriptedSource::start(&[0]).await, MirrorSide::start(&stage, "new", 1, &[]).await);
        old.fetch_version.set(6);
        let plan = new.alter(AlterMirrorRequest { validate_only: true, ..ScriptedSource::creation() }).await;
        assert!(plan.notes.iter().any(|it| it.is_problem && it.text.contains("version 7 of Fetch")), "{plan:?}");
        new.expect_refusal(ScriptedSource::creation(), "version 7 of Fetch").await;
    });
}

#[test]
fn a_recopy_replaces_a_topic_only_if_the_source_has_created_it_again() {
    const WAY_OUT: &str = "`ailurus mirror promote --now` keeps the records here";
    with_two(async |old, new| {
        old.create("t", 2, &[]).await;
        old.write("t", &["a", "b"]).await;
        old.commit("g", 2).await;
        new.alter(old.as_source()).await;
        until_equal("the offset follows", async || new.committed("g").await, 2).await;
        new.set("t", "flush.ms", "1234").await.unwrap();
        let expect_problem = async |text: &str| {
            let done = new.alter(action("recopy")).await;
            let is_named = done.notes.iter().any(|note| note.is_problem && note.text.contains(text));
            assert!(done.topics.is_empty() && is_named, "{done:?}");
        };
        old.delete("t").await;
        assert_refused(new.client.verify_mirror("t", 0).await, ErrorCode::InvalidRequest, WAY_OUT);
        expect_problem(WAY_OUT).await;

        old.create("t", 1, &[]).await;
        old.write("t", &["x"]).await;
        assert_refused(new.client.verify_mirror("t", 0).await, ErrorCode::InvalidRequest, "has created it again");
        new.alter(AlterMirrorRequest { topics: names(&["other"]), ..action("alter") }).await;
        expect_problem("does not select").await;
        new.alter(AlterMirrorRequest { topics: names(&["t"]), ..action("alter") }).await;
        let plan = new.alter(AlterMirrorRequest { validate_only: true, ..action("recopy") }).await;
        assert_eq!((plan.topics[0].partitions, plan.topics[0].offsets), (2, 2));
        assert_eq!(new.values("t").await, ["a", "b"]);

        assert_eq!(new.alter(action("recopy")).await.topics, plan.topics);
        assert_eq!(new.topics().await, ["t:1"]);
        new.until_copied(&old, "t", 0).await;
        assert_eq!(new.differences("t", 0).await, [""; 0]);
        assert_eq!((&*new.setting("t", "flush.ms").await, new.committed("g").await), ("1234", -1));
        new.until_healthy().await;
        new.promote().await;
    });
}

#[test]
fn a_recopy_replaces_a_topic_without_an_id_that_has_fewer_partitions() {
    with_scripted_source(1, async |old, new| {
        old.hidden_partitions.set(1);
        new.until_stopped(&["t:1"], "has no such partition").await;
        assert_refused(new.client.verify_mirror("t", 1).await, ErrorCode::InvalidRequest, "has no such partition");
        assert_eq!(new.alter(action("recopy")).await.topics.len(), 1);
        assert_eq!(new.topics().await, ["t:1"]);
        new.until_range("t", 0, 0..3).await;
        new.promote().await;
    });
}

/// Stops `t:0` because of its last batch, and `t:1` because of a batch that `verify` finds.
async fn diverge_in_both_ways(old: &ScriptedSource, new: &MirrorSide) {
    old.edit(0, |log| log[2] = batch_at(2, &["other"]));
    old.edit(1, |log| log[1] = batch_at(1, &["other"]));
    new.restart().await;
    until("the copy runs", async || new.client.verify_mirror("t", 1).await.is_ok()).await;
    until_equal("both are stopped", async || new.status().await.total.stopped_partitions, 2).await;
}

#[test]
fn a_difference_is_repaired_after_the_source_has_not_known_its_topic_for_a_while() {
    with_scripted_source(1, async |old, new| {
        diverge_in_both_ways(&old, &new).await;
        old.hides_topic.set(true);
        new.until_stopped(&["t:0", "t:1"], "has deleted the topic").await;
        old.hides_topic.set(false);
        new.until_stopped(&["t:0", "t:1"], "other records than the copy").await;
        assert_eq!(new.alter(action("recopy")).await.topics[0].partitions, 2);
        new.promote().await;
    });
}

#[test]
fn a_copy_that_differs_keeps_learning_the_offsets_that_its_source_gives_out() {
    with_scripted_source(1, async |old, new| {
        diverge_in_both_ways(&old, &new).await;
        (0..2).for_each(|index| old.push(index, batch_at(3, &["d", "e"])));
        new.alter(forced_promotion()).await;
        for index in 0..2 {
            assert_eq!(new.send("t", index, batch(&["own"])).await.unwrap(), 5, "partition {index}");
        }
    });
}

#[test]
fn an_emptied_batch_of_the_source_loses_its_codec_and_is_no_difference() {
    with_scripted_source(1, async |old, new| {
        old.push(0, crate::empty_batches::emptied(&batch_at(3, &["d"]), ailurus_record::Codec::Lz4));
        old.push(0, batch_at(4, &["e"]));
        new.until_range("t", 0, 0..5).await;
        let copied = new.batches("t", 0).await;
        assert!(copied.iter().all(|(header, _)| header.codec() == Ok(ailurus_record::Codec::None)), "{copied:?}");
        assert_eq!(new.differences("t", 0).await, [""; 0]);
    });
}
