//! Planned and forced promotions, the producers after them, and the way back.

use ailurus_client::{Isolation, Target, When};
use ailurus_model::Acks;
use ailurus_partition::producers::ids::{ProducerOwner, SERIAL_END};
use ailurus_wire::init_producer_id::InitProducerIdRequest;

use super::scripted::{ScriptedSource, batch_at};
use super::side::{MirrorSide, with_two};
use super::stage::on_stage;
use super::*;

async fn obstacle(new: &MirrorSide) -> String {
    new.alter(planned_promotion()).await.obstacle.expect("the promotion waits").into()
}

#[test]
fn a_planned_promotion_waits_for_a_quiet_source_without_open_transactions() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        new.alter(old.as_source()).await;
        let client = old.client.clone();
        let writer = rt::spawn(rt::TaskClass::Kafka, async move {
            for _ in 0..20 {
                client.produce("t", 0, batch(&["a"]).build(), Acks::All).await.unwrap();
                rt::sleep(Duration::from_millis(100)).await;
            }
        });
        assert!(obstacle(&new).await.contains("still receives records in t:0"));
        writer.await;
        let mut producer = old.transactional("x").await;
        producer.send(&("t".into(), 0), batch(&["b"])).await.unwrap();
        assert!(obstacle(&new).await.contains("open transaction in t:0"));
        assert_refused(new.send("t", 0, batch(&["c"])).await, ErrorCode::PolicyViolation, "mirror");

        producer.commit().await.unwrap();
        old.commit("g", 21).await;
        old.create("last", 1, &[]).await;
        old.write("last", &["a"]).await;
        new.promote().await;
        assert_eq!((&*new.status().await.state, new.committed("g").await), ("promoted", 21));
        for topic in ["t", "last"] {
            assert_eq!(new.batches(topic, 0).await, old.batches(topic, 0).await);
        }

        assert_eq!(new.write("t", &["own"]).await, 22);
        assert_eq!(new.differences("t", 0).await, [""; 0]);
        old.write("t", &["late", "later"]).await;
        old.commit("g", 22).await;
        rt::sleep(ROUNDS).await;
        assert_eq!((new.range("t", 0).await, new.committed("g").await), (0..23, 21));
        assert_eq!(new.differences("t", 0).await, ["the mirror lacks the offsets from 22 to 23"]);
    });
}

#[test]
fn a_planned_promotion_waits_for_a_copy_that_is_behind() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 20).await;
        new.alter(AlterMirrorRequest { bytes_per_second: 4000, ..old.as_source() }).await;
        assert!(obstacle(&new).await.contains("not copied yet"));
        new.promote().await;
        assert_eq!(new.batches("t", 0).await, old.batches("t", 0).await);
    });
}

#[test]
fn a_partial_promotion_leaves_the_other_topics_mirrored() {
    with_two(async |old, new| {
        for topic in ["t", "u"] {
            old.create(topic, 1, &[]).await;
            old.write(topic, &["a"]).await;
        }
        let mut producer = old.transactional("x").await;
        producer.send(&("u".into(), 0), batch(&["open"])).await.unwrap();
        old.commit("g", 1).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        let done = new.alter(AlterMirrorRequest { topics: names(&["t"]), ..planned_promotion() }).await;
        assert_eq!((done.obstacle, done.topics.len(), done.groups), (None, 1, 1));
        assert_eq!(new.write("t", &["own"]).await, 1);
        assert_refused(new.send("u", 0, batch(&["own"])).await, ErrorCode::PolicyViolation, "mirror");

        old.write("t", &["late"]).await;
        old.grow("t", 2).await.unwrap();
        old.commit("g", 0).await;
        producer.commit().await.unwrap();
        rt::sleep(ROUNDS).await;
        new.until_copied(&old, "u", 0).await;
        assert_eq!(new.values("t").await, ["a", "own"]);
        assert_eq!(new.topics().await, ["t:1", "u:1"]);
        assert_eq!(new.committed("g").await, 1);
        let status = new.status().await;
        assert_eq!(
            (&*status.state, status.topics[0].is_promoted, status.topics[1].is_promoted),
            ("copying", true, false)
        );

        new.delete("t").await;
        rt::sleep(ROUNDS).await;
        assert_eq!(new.topics().await, ["u:1"], "a promoted topic is not copied again");
    });
}

#[test]
fn a_forced_promotion_aborts_open_transactions_and_names_what_is_missing() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        let mut producers = [old.transactional("x").await, old.transactional("y").await];
        for producer in &mut producers {
            producer.send(&("t".into(), 0), batch(&["open"])).await.unwrap();
        }
        old.write("t", &["plain"]).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(action("pause")).await;
        old.write("t", &["lost"; 4]).await;
        until_equal("the lag is known", async || new.status().await.total.lag_offsets, 4).await;
        old.crash(1);
        assert_eq!(new.values("t").await, [""; 0]);

        let done = new.alter(forced_promotion()).await;
        let remark = done.topics[0].remark.as_deref().unwrap();
        assert!(done.topics[0].offsets == 4 && remark.contains("open transactions are aborted: 2"), "{done:?}");
        assert!(done.notes.iter().any(|note| note.text.contains("after the last contact")), "{done:?}");
        assert_eq!(new.offset("t", 0, When::Latest, Isolation::ReadCommitted).await, 7);
        let mut producer = new.transactional("x").await;
        producer.send(&("t".into(), 0), batch(&["own"])).await.unwrap();
        producer.commit().await.unwrap();
        until_equal("the commit", async || new.values("t").await, ["plain", "own"]).await;
        new.restart().await;
        assert_eq!(new.values("t").await, ["plain", "own"]);
    });
}

#[test]
fn a_producer_with_the_id_of_a_mirrored_one_loses_no_batch() {
    on_stage(async |stage| {
        let old = MirrorSide::start(&stage, "old", 1, &[]).await;
        let new = MirrorSide::start(&stage, "new", 3, &[]).await;
        let (id, epoch) = new.client.init_producer_id().await.unwrap();
        let send = async |side: &MirrorSide, index, sequence| {
            side.send("t", index, batch(&["same"]).producer(id, epoch, sequence)).await.unwrap()
        };
        let check = async |index| {
            for sequence in [0, 1, 2, 2] {
                assert_eq!(send(&new, index, sequence).await, 3 + i64::from(sequence), "partition {index}");
            }
        };
        old.create("t", 4, &[]).await;
        for (index, sequence) in (0..3).flat_map(|index| (0..3).map(move |sequence| (index, sequence))) {
            send(&old, index, sequence).await;
        }
        let highest = (1 << 41) + 9;
        old.send("t", 3, batch(&["a"]).producer(ProducerOwner::Principal(7).id(highest), 0, 0)).await.unwrap();
        for invented in [SERIAL_END - 1, 1 << 50, i64::MAX] {
            old.send("t", 3, batch(&["a"]).producer(invented, 0, 0)).await.unwrap();
        }
        new.alter(old.as_source()).await;
        new.promote().await;
        check(0).await;
        for broker in 1..=3 {
            let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
            let given = new.client.call(Target::Node(broker), &request).await.unwrap();
            assert!((highest + 1..2 * highest).contains(&given.producer_id), "broker {broker}: {given:?}");
        }

        let leader = new.leader("t", 1).await;
        new.crash(leader);
        check(1).await;
        new.start_again(&[leader]).await;
        new.restart().await;
        check(2).await;
        assert_eq!(send(&new, 0, 2).await, 5, "the producers after the promotion are remembered");
        assert!(new.client.init_producer_id().await.unwrap().0 > highest);
    });
}

#[test]
fn the_direction_is_reversed_twice_without_copying_anything_again() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 60).await;
        new.alter(old.as_source()).await;
        new.promote().await;
        new.alter(action("remove")).await;
        for (source, follower) in [(&new, &old), (&old, &new)] {
            let end = source.write("t", &["more"]).await + 1;
            source.commit("g", end).await;
            follower.expect_refusal(source.as_source(), "--adopt").await;
            // At this rate, a whole copy would take a minute.
            follower.alter(AlterMirrorRequest { adopts: true, bytes_per_second: 1000, ..source.as_source() }).await;
            let began = rt::now();
            assert_refused(follower.send("t", 0, batch(&["own"])).await, ErrorCode::PolicyViolation, "mirror");
            follower.until_copied(source, "t", 0).await;
            assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
            follower.promote().await;
            assert_eq!(follower.committed("g").await, end);
        }
        assert_eq!(new.write("t", &["own"]).await, 62);
    });
}

#[test]
fn a_former_source_keeps_the_records_that_were_never_copied_until_a_recopy() {
    with_two(async |old, new| {
        old.create("t", 2, &[]).await;
        old.write("t", &["a"]).await;
        old.send("t", 1, batch(&["a"])).await.unwrap();
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.until_copied(&old, "t", 1).await;
        new.alter(forced_promotion()).await;
        old.write("t", &["never copied"]).await;
        for (index, value) in [(0, "b"), (0, "c"), (1, "b")] {
            new.send("t", index, batch(&[value])).await.unwrap();
        }

        old.alter(AlterMirrorRequest { adopts: true, ..new.as_source() }).await;
        old.until_stopped(&["t:0"], "other records than the copy at offset 1").await;
        old.until_copied(&new, "t", 1).await;
        old.restart().await;
        old.until_stopped(&["t:0"], "other records than the copy at offset 1").await;
        assert_eq!(old.values("t").await, ["a", "never copied"]);
        old.expect_refusal(planned_promotion(), "t:0 is stopped").await;

        let done = old.alter(action("recopy")).await;
        assert_eq!((done.topics[0].partitions, done.topics[0].offsets), (1, 2));
        old.until_copied(&new, "t", 0).await;
        old.until_healthy().await;
    });
}

#[test]
fn a_recopy_needs_the_source_and_leaves_no_offset_beyond_the_emptied_partition() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a", "b"]).await;
        old.commit("g", 2).await;
        new.alter(old.as_source()).await;
        until_equal("the offset follows", async || new.committed("g").await, 2).await;
        new.alter(forced_promotion()).await;
        old.write("t", &["never copied"]).await;
        new.write("t", &["c", "d"]).await;
        old.alter(AlterMirrorRequest { adopts: true, ..new.as_source() }).await;
        old.until_stopped(&["t:0"], "other records than the copy at offset 2").await;
        old.alter(action("pause")).await;

        new.crash(1);
        for validate_only in [true, false] {
            assert!(old.client.alter_mirror(&AlterMirrorRequest { validate_only, ..action("recopy") }).await.is_err());
        }
        assert_eq!((old.range("t", 0).await, old.committed("g").await), (0..3, 2));

        new.start_again(&[1]).await;
        old.alter(action("recopy")).await;
        old.until_range("t", 0, 0..0).await;
        assert_eq!(old.committed("g").await, 0);
        old.alter(action("resume")).await;
        until_equal("the offset follows", async || old.committed("g").await, 2).await;
    });
}

#[test]
fn a_forced_promotion_gives_out_no_offset_that_the_source_is_known_to_have() {
    for is_lost in [false, true] {
        with_two(async move |old, new| {
            old.create("t", 1, &[]).await;
            old.write("t", &["a"]).await;
            new.alter(old.as_source()).await;
            new.until_copied(&old, "t", 0).await;
            new.alter(action("pause")).await;
            rt::sleep(ROUNDS).await;
            old.write("t", &["left behind"; 4]).await;
            if is_lost {
                rt::sleep(ROUNDS).await;
                old.crash(1);
                new.restart().await;
            }
            new.alter(forced_promotion()).await;
            assert_eq!(new.write("t", &["own"]).await, 5);
            assert_eq!(new.values("t").await, ["a", "own"]);
            if !is_lost {
                assert_eq!(new.differences("t", 0).await, ["the mirror lacks the offsets from 1 to 4"]);
            }
        });
    }
}

#[test]
fn topics_and_partitions_that_only_the_source_gets_after_a_promotion_are_found() {
    with_two(async |old, new| {
        let problems = async || new.leftovers(true).await;
        for topic in ["t", "u"] {
            old.create(topic, 1, &[]).await;
        }
        new.alter(old.as_source()).await;
        new.promote().await;
        old.grow("t", 2).await.unwrap();
        old.create("late", 1, &[]).await;
        new.grow("u", 2).await.unwrap();
        new.send("u", 1, batch(&["own"])).await.unwrap();
        assert_eq!((problems().await, new.differences("u", 1).await), (vec![], vec![]));

        old.send("t", 1, batch(&["a"])).await.unwrap();
        old.write("late", &["a"]).await;
        assert_eq!(problems().await, ["topics late, t: the source has records in partitions that the mirror lacks"]);
    });
}

#[test]
fn offsets_that_groups_commit_on_the_source_after_a_promotion_are_found() {
    on_stage(async |stage| {
        let old = MirrorSide::start(&stage, "old", 1, &[]).await;
        let new = MirrorSide::start(&stage, "new", 3, &[]).await;
        let named = async |are_problems| {
            let names = |text: &String| text.split_once(':').unwrap().0.to_owned();
            new.leftovers(are_problems).await.iter().map(names).collect::<Vec<_>>()
        };
        old.create("t", 1, &[]).await;
        old.fill("t", 9).await;
        for group in ["advanced", "behind", "deleted", "moved", "overtaken", "reset", "rewound"] {
            old.commit(group, 4).await;
        }
        old.commit("beyond", 20).await;
        new.alter(old.as_source()).await;
        new.promote().await;
        for (group, offset) in [("behind", 5), ("moved", 9), ("overtaken", 9), ("reset", 1)] {
            new.commit(group, offset).await;
        }
        new.client.delete_groups(&["deleted".into()]).await.unwrap().remove(0).1.unwrap();
        assert_eq!((named(true).await, named(false).await), (vec![], vec![]));

        for (group, offset) in [("advanced", 7), ("behind", 7), ("late", 7), ("overtaken", 7), ("rewound", 2)] {
            old.commit(group, offset).await;
        }
        assert_eq!(named(true).await, ["groups advanced, behind, late, rewound"]);
        assert_eq!(named(false).await, ["group overtaken"]);

        new.restart().await;
        let expected = ["groups advanced, deleted, late, rewound"];
        until_equal("new coordinators find the commits", async || named(true).await, expected).await;
        assert_eq!(named(false).await, ["groups behind, reset"]);
        for (group, offset) in [("advanced", 7), ("deleted", 4), ("late", 7), ("rewound", 2)] {
            new.commit(group, offset).await;
        }
        assert_eq!(named(true).await, [""; 0]);
    });
}

#[test]
fn a_partition_that_a_paused_mirror_has_emptied_gives_out_no_offset_of_the_source() {
    on_stage(async |stage| {
        let (old, new) = (ScriptedSource::start(&[0]).await, MirrorSide::start(&stage, "new", 1, &[]).await);
        (0..3).for_each(|offset| old.push(0, batch_at(offset, &["a"])));
        new.alter(ScriptedSource::creation()).await;
        new.until_range("t", 0, 0..3).await;
        old.edit(0, |log| log[1] = batch_at(1, &["other"]));
        assert!(!new.differences("t", 0).await.is_empty());
        new.alter(action("pause")).await;
        new.alter(action("recopy")).await;
        until_equal("the lag is known", async || new.status().await.total.lag_offsets, 3).await;
        rt::sleep(ROUNDS).await;
        old.hides_topic.set(true);
        new.restart().await;
        new.alter(forced_promotion()).await;
        assert_eq!(new.write("t", &["own"]).await, 3);
    });
}

#[test]
fn a_planned_promotion_waits_for_a_group_whose_coordinator_is_down() {
    on_stage(async |stage| {
        let old = MirrorSide::start(&stage, "old", 3, &[("offsets.topic.replication.factor", "1")]).await;
        let new = MirrorSide::start(&stage, "new", 1, &[]).await;
        old.create("t", 1, &[]).await;
        old.fill("t", 5).await;
        old.commit("g", 1).await;
        new.alter(old.as_source()).await;
        until_equal("the offset is copied", async || new.committed("g").await, 1).await;
        let coordinator = old.client.list_groups().await.unwrap()[0].coordinator;
        old.commit("g", 5).await;
        old.crash(coordinator);
        for _ in 0..4 {
            rt::sleep(ROUNDS).await;
            let outcome = new.client.alter_mirror(&planned_promotion()).await.expect("the source is not lost");
            assert!(outcome.obstacle.is_some(), "the last commit is missing");
        }
        old.start_again(&[coordinator]).await;
        new.until_healthy().await;
        new.promote().await;
        assert_eq!(new.committed("g").await, 5);
    });
}
