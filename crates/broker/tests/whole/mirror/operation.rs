//! The creation of a mirror, its pauses, its limit, its credentials and its removal.

use ailurus_client::{Client, ClientConfig};
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::alter_mirror::SourceCredentials;

use super::side::{with_settings, with_two};
use super::*;
use crate::{Broker, PORT};

#[test]
fn a_dry_run_describes_the_copy_and_creates_nothing() {
    with_two(async |old, new| {
        old.create("t", 2, &[("write.caching", "true")]).await;
        old.fill("t", 5).await;
        old.trim("t", 1).await.unwrap();
        old.commit("g", 2).await;
        let plan = new.alter(AlterMirrorRequest { validate_only: true, ..old.as_source() }).await;
        let [topic] = &plan.topics[..] else { panic!("{plan:?}") };
        assert_eq!((&*topic.name, topic.partitions, topic.offsets, plan.groups), ("t", 2, 4, 1));
        assert!(topic.size_bytes >= 4000, "{plan:?}");
        assert!(plan.notes.iter().any(|note| note.text.contains("write.caching=true is not copied")), "{plan:?}");
        assert_eq!((new.topics().await, new.client.describe_mirrors(None, false).await.unwrap()), (vec![], vec![]));
    });
}

#[test]
fn invalid_requests_are_refused_and_leave_nothing_behind() {
    with_two(async |old, new| {
        for (side, topic) in [(&old, "t"), (&old, "taken"), (&new, "taken")] {
            side.create(topic, 1, &[]).await;
        }
        let valid = || AlterMirrorRequest { topics: names(&["t"]), ..old.as_source() };
        for (request, text) in [
            (new.as_source(), "needs two clusters"),
            (old.as_source(), "a topic with the name exists here"),
            (AlterMirrorRequest { name: "".into(), ..valid() }, "a mirror's name"),
            (AlterMirrorRequest { name: "a/b".into(), ..valid() }, "a mirror's name"),
            (AlterMirrorRequest { name: "m".repeat(250).into(), ..valid() }, "a mirror's name"),
            (AlterMirrorRequest { topics: names(&["a b"]), ..valid() }, "neither a topic name nor a pattern"),
            (AlterMirrorRequest { addresses: None, ..valid() }, "addresses"),
            (AlterMirrorRequest { addresses: names(&["old1:port"]), ..valid() }, "old1:port"),
            (AlterMirrorRequest { settings: overrides(&[("retention.ms", "long")]), ..valid() }, "retention.ms"),
            (action("reflect"), "the action must be"),
        ] {
            new.expect_refusal(request, text).await;
        }
        let unreachable = AlterMirrorRequest { addresses: names(&["old1:1"]), ..valid() };
        assert_refused(new.client.alter_mirror(&unreachable).await, ErrorCode::NetworkException, "old1:1");
        for name in ["alter", "pause", "resume", "promote", "recopy", "remove"] {
            assert_refused(new.client.alter_mirror(&action(name)).await, ErrorCode::ResourceNotFound, "");
        }
        assert_eq!(new.topics().await, ["taken:1"]);
        assert_eq!(new.client.describe_mirrors(None, false).await.unwrap(), []);
        assert_refused(new.client.verify_mirror("taken", 0).await, ErrorCode::InvalidRequest, "not mirrored");

        new.alter(valid()).await;
        new.expect_refusal(valid(), "exists already").await;
        new.expect_refusal(AlterMirrorRequest { name: "second".into(), ..valid() }, "another mirror").await;
        new.expect_refusal(AlterMirrorRequest { topics: names(&["taken"]), ..forced_promotion() }, "no topic").await;
    });
}

#[test]
fn a_mirror_needs_the_second_format_level() {
    let main = async || {
        Broker::try_start("localhost", &[], None, FormatLevel::FIRST).await.unwrap();
        let address = format!("localhost:{PORT}");
        let request = AlterMirrorRequest { addresses: names(&[&address]), ..action("create") };
        let client = Client::new(ClientConfig { bootstrap: vec![address], ..ClientConfig::default() });
        assert_refused(client.alter_mirror(&request).await, ErrorCode::InvalidRequest, "upgrade finalize");
    };
    Sim::new(1, SimConfig::default()).run(main).finished();
}

#[test]
fn a_paused_mirror_copies_nothing_and_shows_its_lag() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a"]).await;
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(action("pause")).await;
        old.write("t", &["b", "c"]).await;
        old.create("u", 1, &[]).await;
        rt::sleep(ROUNDS).await;
        let status = new.status().await;
        assert_eq!((&*status.state, status.total.lag_offsets, status.total.remaining_ms), ("paused", 2, -1));
        assert!(status.total.lag_ms >= 5000, "{status:?}");
        assert_eq!((new.range("t", 0).await, new.topics().await.len()), (0..1, 1));
        assert!(matches!(&new.findings().await[..], [risk] if !risk.is_problem && risk.why.contains("paused")));
        assert_eq!(new.differences("t", 0).await, ["the mirror lacks the offsets from 1 to 2"]);
        new.expect_refusal(planned_promotion(), "paused").await;

        new.alter(action("resume")).await;
        new.until_copied(&old, "t", 0).await;
        new.until_copied(&old, "u", 0).await;
        new.until_healthy().await;
    });
}

#[test]
fn the_limit_holds_for_all_shards_together_until_it_is_removed() {
    with_settings(&[], &[("mirror.fetch.bytes", "2048")], async |old, new| {
        for topic in ["t", "u"] {
            old.create(topic, 1, &[]).await;
            old.fill(topic, 60).await;
        }
        new.alter(AlterMirrorRequest { bytes_per_second: 4000, ..old.as_source() }).await;
        rt::sleep(Duration::from_secs(10)).await;
        let total = new.status().await.total;
        assert!((28..=44).contains(&total.copied_offsets), "{total:?}");
        assert_eq!(total.copied_offsets + total.lag_offsets, 120);
        assert!((3000..5000).contains(&total.bytes_per_second), "{total:?}");
        assert!((15_000..35_000).contains(&total.remaining_ms), "{total:?}");

        let began = rt::now();
        new.alter(AlterMirrorRequest { bytes_per_second: 0, ..action("alter") }).await;
        assert_eq!(new.differences("t", 0).await, [""; 0], "the verification waits for the copy");
        new.until_copied(&old, "u", 0).await;
        assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    });
}

#[test]
fn a_removal_promotes_the_topics_or_deletes_those_that_are_not_promoted() {
    with_two(async |old, new| {
        for topic in ["t", "u"] {
            old.create(topic, 1, &[]).await;
            old.write(topic, &["a"]).await;
        }
        new.alter(old.as_source()).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(AlterMirrorRequest { topics: names(&["t"]), ..forced_promotion() }).await;
        new.alter(AlterMirrorRequest { deletes_topics: true, ..action("remove") }).await;
        rt::sleep(ROUNDS).await;
        assert_eq!(new.topics().await, ["t:1"]);

        new.alter(AlterMirrorRequest { excluded: names(&["t"]), ..old.as_source() }).await;
        new.until_copied(&old, "u", 0).await;
        new.alter(action("remove")).await;
        assert_eq!(new.client.describe_mirrors(None, false).await.unwrap(), []);
        old.write("u", &["late"]).await;
        new.restart().await;
        for topic in ["t", "u"] {
            new.write(topic, &["own"]).await;
            assert_eq!(new.values(topic).await, ["a", "own"]);
        }
    });
}

#[test]
fn credentials_are_used_after_a_restart_and_never_shown() {
    const PASSWORD: &str = "not-for-display";
    let with_sasl = &[
        ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
        ("sasl.bootstrap.user", "reader"),
        ("sasl.bootstrap.password", PASSWORD),
    ];
    with_settings(with_sasl, &[("mirror.secret.key", "a long and random key for tests")], async |old, new| {
        let with = |name: &str, secret: &str| {
            let (mechanism, user, secret) = ("SCRAM-SHA-256".into(), "reader".into(), secret.into());
            let credentials = SourceCredentials { mechanism, user, secret, ..Default::default() };
            AlterMirrorRequest { addresses: names(&["old1:9093"]), credentials, ..action(name) }
        };
        old.create("t", 1, &[]).await;
        let wrong = format!("{PASSWORD}-either");
        let mut shown = vec![new.client.alter_mirror(&with("create", &wrong)).await.unwrap_err().to_string()];
        assert!(shown[0].contains("authentication"), "{shown:?}");
        let plan = new.alter(AlterMirrorRequest { validate_only: true, ..with("create", PASSWORD) }).await;
        shown.push(format!("{plan:?} {:?}", new.alter(with("create", PASSWORD)).await));
        shown.push(new.client.alter_mirror(&with("alter", &wrong)).await.unwrap_err().to_string());

        new.restart().await;
        old.write("t", &["a"]).await;
        new.until_copied(&old, "t", 0).await;
        old.crash(1);
        new.until_stopped(&["t:0"], "").await;
        shown.push(format!("{:?} {:?}", new.status().await, new.findings().await));
        assert!(!shown.concat().contains(PASSWORD), "{shown:#?}");
    });
}

#[test]
fn a_mirror_survives_a_snapshot_of_the_controller_and_a_restart() {
    with_two(async |old, new| {
        for topic in ["promoted", "t", "unwanted"] {
            old.create(topic, 1, &[]).await;
            old.write(topic, &["a"]).await;
        }
        new.alter(AlterMirrorRequest { excluded: names(&["un*"]), bytes_per_second: 1 << 20, ..old.as_source() }).await;
        new.until_copied(&old, "promoted", 0).await;
        new.until_copied(&old, "t", 0).await;
        new.alter(AlterMirrorRequest { topics: names(&["promoted"]), ..forced_promotion() }).await;
        new.alter(action("pause")).await;
        let definition = async || {
            let mut mirror = new.status().await;
            let topics: Vec<_> = mirror.topics.drain(..).map(|topic| (topic.name, topic.is_promoted)).collect();
            mirror.total = Default::default();
            (mirror, topics)
        };
        let before = definition().await;
        // With the tiny limits of storage, these changes are enough for several snapshots.
        for round in 0..300 {
            new.set("promoted", "max.message.bytes", &(1_000_000 + round).to_string()).await.unwrap();
        }
        new.restart().await;
        assert_eq!(definition().await, before);
        assert_refused(new.send("t", 0, batch(&["b"])).await, ErrorCode::PolicyViolation, "mirror");
        assert_eq!(new.write("promoted", &["b"]).await, 1);
        assert!(new.client.init_producer_id().await.unwrap().0 >= 1 << 40);

        new.alter(action("resume")).await;
        old.write("t", &["b"]).await;
        new.until_copied(&old, "t", 0).await;
    });
}

#[test]
fn a_mirror_copies_topics_that_break_the_rules() {
    let rules = &[
        ("topic.rules.name.pattern", "other"),
        ("topic.rules.partitions.max", "1"),
        ("topic.rules.configs", "retention.ms<=1d"),
    ];
    with_settings(&[], rules, async |old, new| {
        old.create("t", 2, &[("retention.ms", "-1")]).await;
        new.alter(old.as_source()).await;
        old.grow("t", 3).await.unwrap();
        until_equal("the topic follows", async || new.topics().await, ["t:3"]).await;
        new.promote().await;
        assert_refused(new.grow("t", 4).await, ErrorCode::PolicyViolation, "topic.rules.partitions.max");
    });
}
