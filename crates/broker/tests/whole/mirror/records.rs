//! The records of a mirrored topic: their offsets, their gaps, and who may change them.

use ailurus_client::{Isolation, When};
use ailurus_record::Codec;

use super::scripted::{ScriptedSource, batch_at};
use super::side::{MirrorSide, with_settings, with_two};
use super::stage::on_stage;
use super::*;

#[test]
fn batches_keep_their_offsets_codecs_producers_and_markers() {
    with_two(async |old, new| {
        old.create("t", 2, &[]).await;
        let (id, epoch) = old.client.init_producer_id().await.unwrap();
        for (place, codec) in (0..).zip([Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd]) {
            old.send("t", 1, batch(&["a", "b"]).codec(codec).producer(id, epoch, 2 * place)).await.unwrap();
        }
        let (mut producer, first) = (old.transactional("x").await, ("t".to_owned(), 0));
        producer.send(&first, batch(&["aborted"])).await.unwrap();
        producer.abort().await.unwrap();
        producer.send(&first, batch(&["committed"])).await.unwrap();
        producer.commit().await.unwrap();
        producer.send(&first, batch(&["open"])).await.unwrap();

        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.until_copied(&old, "t", 1).await;
        assert_eq!(new.values("t").await, ["committed"]);
        assert_eq!(new.offset("t", 0, When::Latest, Isolation::ReadCommitted).await, 4);
        producer.commit().await.unwrap();
        until_equal("the marker arrives", async || new.values("t").await, ["committed", "open"]).await;

        for (index, batches) in [(0, 6), (1, 5)] {
            let found = new.client.verify_mirror("t", index).await.unwrap();
            assert_eq!((found.batches, found.checksums.0, found.differences), (batches, found.checksums.1, vec![]));
        }
        let total = new.status().await.total;
        assert_eq!((total.partitions, total.copied_offsets, total.lag_offsets, total.remaining_ms), (2, 16, 0, 0));
        let id_of = async |side: &MirrorSide| side.client.topic("t", false).await.unwrap().id;
        assert_ne!(id_of(&old).await, id_of(&new).await);
    });
}

#[test]
fn a_copy_begins_at_the_start_of_its_source_and_follows_it() {
    with_two(async |old, new| {
        for (topic, start) in [("between", 3), ("within", 4), ("empty", 9)] {
            old.create(topic, 1, &[]).await;
            for values in [["a", "b", "c"], ["d", "e", "f"], ["g", "h", "i"]] {
                old.write(topic, &values).await;
            }
            old.trim(topic, start).await.unwrap();
        }
        new.alter(old.as_source()).await;
        for topic in ["between", "within", "empty"] {
            new.until_copied(&old, topic, 0).await;
            assert_eq!(new.differences(topic, 0).await, [""; 0], "{topic}");
        }
        assert_eq!(new.values("within").await, ["e", "f", "g", "h", "i"]);
        assert_eq!(new.status().await.total.skipped_offsets, 0);

        new.restart().await;
        old.trim("between", 7).await.unwrap();
        old.trim("within", 9).await.unwrap();
        old.write("empty", &["j"]).await;
        for topic in ["between", "within", "empty"] {
            new.until_copied(&old, topic, 0).await;
            assert_eq!(new.values(topic).await, old.values(topic).await);
            assert_eq!(new.differences(topic, 0).await, [""; 0], "{topic}");
        }
        new.until_healthy().await;
    });
}

#[test]
fn offsets_and_gaps_beyond_32_bits_survive_a_failover_and_a_restart() {
    const START: i64 = (1 << 33) + 5;
    const FAR: i64 = START + (1 << 34);
    on_stage(async |stage| {
        let (old, new) = (ScriptedSource::start(&[START]).await, MirrorSide::start(&stage, "new", 3, &[]).await);
        let until_copied = async |end| {
            new.until_range("t", 0, START..end).await;
            assert_eq!(new.batches("t", 0).await, old.batches(0));
        };
        old.push(0, batch_at(START - 1, &["deleted", "a"]));
        old.push(0, batch_at(START + 9, &["b"]));
        old.push(0, batch_at(FAR, &["c"]));
        new.alter(ScriptedSource::creation()).await;
        until_copied(FAR + 1).await;
        let partition = new.client.topic("t", false).await.unwrap().partitions.remove(0);
        assert!(partition.replicas.len() == 3 && partition.leader_epoch < 77, "{partition:?}");

        new.crash(partition.leader);
        old.push(0, batch_at(FAR + 3, &["d"]));
        until_copied(FAR + 4).await;
        new.start_again(&[partition.leader]).await;
        new.restart().await;
        old.push(0, batch_at(FAR + 4, &["e"]));
        until_copied(FAR + 5).await;
        let ends = async || {
            let replicas = new.client.describe_health(Some("t")).await.unwrap().unwrap().replicas;
            replicas.iter().map(|it| (it.log_start_offset, it.log_end_offset)).collect::<Vec<_>>()
        };
        until_equal("the replicas are equal", ends, [(START, FAR + 5); 3]).await;
        assert_eq!(new.differences("t", 0).await, [""; 0]);

        new.promote().await;
        assert_eq!(new.write("t", &["f"]).await, FAR + 5);
        assert_eq!(new.values("t").await, ["a", "b", "c", "d", "e", "f"]);
    });
}

#[test]
fn a_compacted_topic_is_copied_with_its_gaps_and_verified_by_key() {
    with_settings(&[("log.cleaner.backoff.ms", "200")], &[("log.cleaner.enable", "false")], async |old, new| {
        let compacted = &[
            ("cleanup.policy", "compact"),
            ("segment.bytes", "400"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("min.compaction.lag.ms", "3600000"),
        ];
        old.create("t", 1, compacted).await;
        for round in 0..10 {
            for key in [&format!("once-{round}"), "often", "often", "often"] {
                old.write("t", &[key]).await;
            }
        }
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        old.set("t", "min.compaction.lag.ms", "0").await.unwrap();
        until("the source has compacted", async || old.values("t").await.len() < 20).await;
        let found = new.client.verify_mirror("t", 0).await.unwrap();
        assert!(found.is_compacted && found.differences.is_empty() && found.end == 40, "{found:?}");
        assert_eq!(new.values("t").await.len(), 40);

        rt::sleep(ROUNDS).await;
        new.delete("t").await;
        new.until_copied(&old, "t", 0).await;
        assert!(new.batches("t", 0).await.iter().all(|(header, _)| header.records_count > 0));
        assert_eq!(new.values("t").await, old.values("t").await);
        assert_eq!(new.differences("t", 0).await, [""; 0]);
    });
}

#[test]
fn clients_cannot_change_a_mirrored_topic_until_the_promotion() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a", "b"]).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        let policy = ErrorCode::PolicyViolation;
        assert_refused(new.send("t", 0, batch(&["c"])).await, policy, "mirror");
        assert_refused(new.transactional("x").await.send(&("t".into(), 0), batch(&["c"])).await, policy, "mirror");
        assert_refused(new.trim("t", 1).await, policy, "");
        assert_refused(new.grow("t", 2).await, policy, "follow its source");
        assert_refused(new.set("t", "retention.ms", "1").await, ErrorCode::InvalidConfig, "follows its source");
        new.set("t", "write.caching", "true").await.unwrap();
        rt::sleep(ROUNDS).await;
        assert_eq!((new.range("t", 0).await, &*new.setting("t", "write.caching").await), (0..2, "true"));

        new.promote().await;
        assert_eq!(new.write("t", &["c"]).await, 2);
        new.trim("t", 1).await.unwrap();
        new.grow("t", 2).await.unwrap();
        assert_eq!(new.send("t", 1, batch(&["d"])).await.unwrap(), 0);
        new.set("t", "retention.ms", "-1").await.unwrap();
    });
}

#[test]
fn retention_applies_only_after_the_promotion() {
    with_two(async |old, new| {
        old.create("t", 1, &[("retention.ms", "-1"), ("segment.bytes", "2000")]).await;
        old.fill("t", 8).await;
        let settings = overrides(&[("retention.ms", "1000"), ("retention.bytes", "1")]);
        new.alter(AlterMirrorRequest { settings, ..old.as_source() }).await;
        rt::sleep(ROUNDS).await;
        assert_eq!((new.range("t", 0).await, &*new.setting("t", "retention.ms").await), (0..8, "1000"));
        new.restart().await;
        rt::sleep(ROUNDS).await;
        assert_eq!(new.range("t", 0).await, 0..8);
        new.promote().await;
        new.until_range("t", 0, 8..8).await;
    });
}

#[test]
fn a_tiered_mirror_continues_from_the_object_store() {
    let store = &[("remote.storage.url", "file:///simulated"), ("remote.storage.upload.interval.ms", "1000")];
    with_settings(&[], store, async |old, new| {
        let local_start = async || {
            let tiers = new.client.describe_health(Some("t")).await.unwrap().unwrap().tiers;
            tiers.first().map(|tier| tier.local_start_offset)
        };
        old.create("t", 1, &[]).await;
        old.fill("t", 20).await;
        old.trim("t", 3).await.unwrap();
        let settings = overrides(&[("remote.storage.enable", "true"), ("local.retention.bytes", "0")]);
        new.alter(AlterMirrorRequest { settings, ..old.as_source() }).await;
        until_equal("the disk has no record", local_start, Some(20)).await;
        new.until_copied(&old, "t", 0).await;

        new.restart().await;
        old.fill("t", 5).await;
        old.trim("t", 10).await.unwrap();
        until_equal("the disk has no record", local_start, Some(25)).await;
        new.until_copied(&old, "t", 0).await;
        assert_eq!(new.differences("t", 0).await, [""; 0]);

        new.promote().await;
        new.restart().await;
        assert_eq!(new.write("t", &["own"]).await, 25);
        assert_eq!(new.values("t").await.len(), 16);
    });
}
