//! The things beside the records that follow the source: topics, offsets, ACLs and schemas.

use std::collections::BTreeSet;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Member, MemberConfig, Target};
use ailurus_security::acl::{Acl, Operation, ResourceType};
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use serde_json::json;

use super::side::{MirrorSide, with_settings, with_two};
use super::stage::on_stage;
use super::*;
use crate::registry::{get, record, register};
use crate::streams;

const AUTHORIZER: Settings = &[
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];
const REGISTRY: Settings = &[("registry.listener", "localhost:8081")];

fn may_read(user: &str, resource_type: ResourceType, name: &str) -> Acl {
    let (principal, operation) = (format!("User:{user}"), Operation::Read);
    Acl { resource_type, name: name.into(), is_prefix: false, principal, host: "*".into(), operation, allows: true }
}

#[test]
fn selected_topics_follow_with_their_partitions_and_settings() {
    with_settings(&[("log.retention.ms", "123456789")], &[], async |old, new| {
        for topic in ["a-1", "a-secret", "b"] {
            old.create(topic, 1, &[("max.message.bytes", "5000"), ("write.caching", "true")]).await;
        }
        new.alter(AlterMirrorRequest { topics: names(&["a-*"]), excluded: names(&["*secret"]), ..old.as_source() })
            .await;
        assert_eq!(new.topics().await, ["a-1:1"]);
        for (name, value) in [("max.message.bytes", "5000"), ("retention.ms", "123456789"), ("write.caching", "false")]
        {
            assert_eq!(new.setting("a-1", name).await, value, "{name}");
        }

        old.create("a-2", 2, &[]).await;
        old.grow("a-1", 3).await.unwrap();
        old.send("a-1", 2, batch(&["a"])).await.unwrap();
        let changes =
            [ConfigUpdate::Delete("max.message.bytes".into()), ConfigUpdate::Set("segment.ms".into(), "77000".into())];
        old.client.alter_configs(&Resource::Topic("a-1".into()), &changes, false).await.unwrap();
        until_equal("the topics follow", async || new.topics().await, ["a-1:3", "a-2:2"]).await;
        new.until_copied(&old, "a-1", 2).await;
        until_equal("a setting follows", async || new.setting("a-1", "segment.ms").await, "77000").await;
        assert_eq!(new.setting("a-1", "max.message.bytes").await, old.setting("a-1", "max.message.bytes").await);

        new.alter(AlterMirrorRequest { topics: names(&["b"]), ..action("alter") }).await;
        old.write("a-2", &["b"]).await;
        until_equal("the topics follow", async || new.topics().await, ["a-1:3", "a-2:2", "b:1"]).await;
        new.until_copied(&old, "a-2", 0).await;
    });
}

#[test]
fn a_copied_offset_has_no_leader_epoch_and_does_not_exceed_the_copy() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a", "b", "c"]).await;
        old.commit("ahead", 5).await;
        let partitions = vec![OffsetCommitRequestPartition {
            committed_offset: 2,
            committed_leader_epoch: 1,
            committed_metadata: Some("text".into()),
            ..Default::default()
        }];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
        old.commit("g", 0).await;
        old.client.call_in(Target::Coordinator("g"), 8..=8, &request).await.unwrap();
        assert_eq!(old.client.committed("g").await.unwrap().pop_first().unwrap().1.leader_epoch, 1);

        new.alter(old.as_source()).await;
        let offsets = async || [new.committed("g").await, new.committed("ahead").await];
        until_equal("the offsets follow", offsets, [2, 3]).await;
        let (_, copied) = new.client.committed("g").await.unwrap().pop_first().unwrap();
        assert_eq!((copied.leader_epoch, &*copied.metadata), (-1, "text"));

        new.restart().await;
        old.commit("g", 1).await;
        old.write("t", &["d", "e", "f"]).await;
        until_equal("the offsets follow in both directions", offsets, [1, 5]).await;
    });
}

#[test]
fn the_members_and_the_commits_of_this_cluster_take_precedence() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 9).await;
        new.alter(old.as_source()).await;
        let (session_timeout, rebalance_timeout) = (Duration::from_secs(120), Duration::from_secs(10));
        let (group, topics) = ("active".to_owned(), vec!["t".to_owned()]);
        let config = MemberConfig { group, topics, instance_id: None, session_timeout, rebalance_timeout };
        let member = Member::start(new.client.clone(), config).await.unwrap();
        new.commit("local", 5).await;
        let groups = ["active", "local", "idle"];
        for group in groups {
            old.commit(group, 3).await;
        }
        let offsets =
            async || [new.committed(groups[0]).await, new.committed(groups[1]).await, new.committed(groups[2]).await];
        new.until_note("while it has members here").await;
        rt::sleep(ROUNDS).await;
        assert_eq!(offsets().await, [-1, 5, 3]);

        member.leave().await.unwrap();
        old.commit("local", 7).await;
        until_equal("the offsets follow", offsets, [3, 7, 3]).await;
    });
}

#[test]
fn a_streams_group_counts_as_active_on_both_sides() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 9).await;
        new.alter(old.as_source()).await;
        // This group is not ready, which must not be taken for empty.
        let join = streams::joining("g", "a", "missing", &[]);
        let has_joined =
            async || new.client.call(Target::Coordinator("g"), &join).await.is_ok_and(|told| told.error_code.is_none());
        until("the member joins", has_joined).await;
        old.commit("g", 3).await;
        new.until_note("while it has members here").await;
        new.client.call(Target::Coordinator("g"), &streams::running("a", -1, &[])).await.unwrap();
        until_equal("the offset follows", async || new.committed("g").await, 3).await;

        assert!(old.client.call(Target::Coordinator("g"), &join).await.unwrap().error_code.is_none());
        let promoted = new.alter(planned_promotion()).await;
        assert!(format!("{promoted:?}").contains("it has members on the source"), "{promoted:?}");
    });
}

#[test]
fn acls_follow_and_those_of_this_cluster_stay() {
    with_settings(AUTHORIZER, AUTHORIZER, async |old, new| {
        let [own, on_topic, elsewhere, later] = [("own", "t"), ("a", "t"), ("a", "u"), ("b", "t")]
            .map(|(user, topic)| may_read(user, ResourceType::Topic, topic));
        let on_group = may_read("a", ResourceType::Group, "g");
        let until_acls = async |mut expected: Vec<&Acl>| {
            expected.sort();
            let sorted = async || Vec::from_iter(BTreeSet::from_iter(new.client.all_acls().await.unwrap()));
            until_equal("the ACLs follow", sorted, Vec::from_iter(expected.into_iter().cloned())).await;
        };
        old.create("t", 1, &[]).await;
        old.client.create_acls(&[on_topic.clone(), on_group.clone(), elsewhere]).await.unwrap();
        new.client.create_acls(std::slice::from_ref(&own)).await.unwrap();
        assert_eq!(new.alter(AlterMirrorRequest { topics: names(&["t"]), ..old.as_source() }).await.acls, 2);
        until_acls(vec![&own, &on_topic, &on_group]).await;

        new.restart().await;
        old.client.delete_acls(&[on_topic]).await.unwrap();
        old.client.create_acls(std::slice::from_ref(&later)).await.unwrap();
        until_acls(vec![&own, &later, &on_group]).await;
        new.alter(action("remove")).await;
        until_acls(vec![&own, &later, &on_group]).await;
    });
}

#[test]
fn schemas_keep_their_ids_and_are_read_only_until_the_promotion() {
    with_settings(REGISTRY, REGISTRY, async |old, new| {
        let schema = async |id: i32| get(&new.client, &format!("/schemas/ids/{id}")).await["schema"].clone();
        let first = register(&old.client, "first", &record("a")).await;
        new.alter(AlterMirrorRequest { topics: names(&["t"]), ..old.as_source() }).await;
        until_equal("a schema follows", async || schema(first).await, record("a")).await;
        let second = register(&old.client, "second", &record("b")).await;
        until_equal("a later schema follows", async || schema(second).await, record("b")).await;

        let body = json!({ "schema": record("c") }).to_string();
        let refused = new.client.call_registry("POST", "/subjects/third/versions", body.into()).await.unwrap();
        assert!(refused.status == 422 && String::from_utf8_lossy(&refused.body).contains("mirror"), "{refused:?}");
        assert_eq!(register(&new.client, "first", &record("a")).await, first, "a producer finds its schema");

        new.promote().await;
        assert_eq!(register(&new.client, "third", &record("c")).await, second + 1);
    });
}

#[test]
fn groups_acls_and_schemas_can_be_left_out() {
    const BOTH: Settings = &[AUTHORIZER[0], AUTHORIZER[1], REGISTRY[0]];
    with_settings(BOTH, BOTH, async |old, new| {
        old.create("t", 1, &[]).await;
        old.write("t", &["a"]).await;
        old.commit("g", 1).await;
        old.client.create_acls(&[may_read("a", ResourceType::Topic, "t")]).await.unwrap();
        register(&old.client, "s", &record("a")).await;
        new.alter(AlterMirrorRequest { skips_groups: true, skips_acls: true, skips_schemas: true, ..old.as_source() })
            .await;
        rt::sleep(ROUNDS).await;
        new.promote().await;
        assert_eq!(new.topics().await, ["t:1"]);
        assert_eq!((new.committed("g").await, new.client.all_acls().await.unwrap()), (-1, vec![]));
    });
}

#[test]
fn the_source_decides_nothing_about_a_promoted_topic_or_an_equal_acl() {
    with_settings(AUTHORIZER, AUTHORIZER, async |old, new| {
        let [shared, on_u] = ["shared", "a"].map(|user| may_read(user, ResourceType::Topic, "u"));
        let [on_prefix, on_other] =
            ["t", "u"].map(|name| Acl { is_prefix: true, ..may_read("a", ResourceType::Topic, name) });
        let all = [shared.clone(), on_prefix.clone(), on_other, on_u];
        old.create("t", 1, &[]).await;
        old.create("u", 1, &[]).await;
        old.client.create_acls(&all).await.unwrap();
        new.client.create_acls(std::slice::from_ref(&shared)).await.unwrap();
        new.alter(old.as_source()).await;
        new.alter(AlterMirrorRequest { topics: names(&["t"]), ..forced_promotion() }).await;

        old.client.delete_acls(&all).await.unwrap();
        new.delete("t").await;
        new.until_note("promoted topics may need them").await;
        rt::sleep(ROUNDS).await;
        assert_eq!(BTreeSet::from_iter(new.client.all_acls().await.unwrap()), [shared, on_prefix].into());
        assert_eq!(new.topics().await, ["u:1"]);
    });
}

#[test]
fn prefixed_acls_follow_for_schemas_and_for_a_copy_that_is_no_longer_selected() {
    with_settings(AUTHORIZER, AUTHORIZER, async |old, new| {
        old.create("t1", 1, &[]).await;
        new.alter(old.as_source()).await;
        new.alter(AlterMirrorRequest { topics: names(&["other"]), ..action("alter") }).await;
        let all = ["_", "t", "x"].map(|name| Acl {
            is_prefix: true,
            allows: false,
            ..may_read("a", ResourceType::Topic, name)
        });
        old.client.create_acls(&all).await.unwrap();
        until_equal("the denials follow", async || new.client.all_acls().await.unwrap(), &all[..2]).await;
    });
}

#[test]
fn a_reset_here_lasts_until_the_group_advances_on_the_source() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 9).await;
        old.commit("g", 6).await;
        new.alter(old.as_source()).await;
        until_equal("the offset follows", async || new.committed("g").await, 6).await;
        new.commit("g", 1).await;
        rt::sleep(ROUNDS).await;
        new.restart().await;
        rt::sleep(ROUNDS).await;
        assert_eq!(new.committed("g").await, 1);

        old.commit("g", 7).await;
        until_equal("the later commit follows", async || new.committed("g").await, 7).await;
        new.commit("g", 2).await;
        new.promote().await;
        assert_eq!(new.committed("g").await, 2);
    });
}

#[test]
fn a_reset_lasts_while_the_copy_catches_up_with_an_older_commit() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 40).await;
        old.commit("g", 35).await;
        new.alter(AlterMirrorRequest { bytes_per_second: 2000, ..old.as_source() }).await;
        until("the offset follows the copy", async || (2..20).contains(&new.committed("g").await)).await;
        new.commit("g", 1).await;
        new.until_copied(&old, "t", 0).await;
        new.promote().await;
        assert_eq!(new.committed("g").await, 1);
    });
}

#[test]
fn a_reset_lasts_if_the_mirror_learns_of_an_earlier_commit_afterwards() {
    for is_paused in [false, true] {
        with_two(async move |old, new| {
            old.create("t", 1, &[]).await;
            old.fill("t", 9).await;
            old.commit("g", 6).await;
            new.alter(old.as_source()).await;
            until_equal("the offset follows", async || new.committed("g").await, 6).await;
            rt::sleep(ROUNDS).await;
            new.alter(action(if is_paused { "pause" } else { "resume" })).await;
            old.commit("g", 8).await;
            new.commit("g", 1).await;
            rt::sleep(ROUNDS).await;
            new.alter(action("resume")).await;
            rt::sleep(ROUNDS).await;
            assert_eq!(new.committed("g").await, 1);
        });
    }
}

#[test]
fn a_later_commit_of_the_source_replaces_one_here_once_the_copy_has_passed_it() {
    with_two(async |old, new| {
        old.create("t", 1, &[]).await;
        old.fill("t", 50).await;
        old.commit("g", 1).await;
        new.alter(AlterMirrorRequest { bytes_per_second: 2000, ..old.as_source() }).await;
        new.commit("g", 40).await;
        rt::sleep(ROUNDS).await;
        old.commit("g", 45).await;
        until_equal("the later commit follows", async || new.committed("g").await, 45).await;
    });
}

#[test]
fn a_reset_is_refused_while_the_group_has_members_on_the_source() {
    with_two(async |old, new| {
        let join = async || {
            let (session_timeout, rebalance_timeout) = (Duration::from_secs(120), Duration::from_secs(10));
            let (group, topics) = ("g".to_owned(), vec!["t".to_owned()]);
            let config = MemberConfig { group, topics, instance_id: None, session_timeout, rebalance_timeout };
            Member::start(old.client.clone(), config).await.unwrap()
        };
        let reset = async |offset| new.client.commit("g", &[(("t".into(), 0), offset)].into()).await;
        old.create("t", 1, &[]).await;
        old.fill("t", 9).await;
        old.commit("g", 6).await;
        let member = join().await;
        new.alter(old.as_source()).await;
        until_equal("the offset follows", async || new.committed("g").await, 6).await;
        assert_eq!(reset(1).await.unwrap_err().code(), Some(ErrorCode::UnknownMemberId));

        member.leave().await.unwrap();
        until("the reset is accepted", async || reset(1).await.is_ok()).await;
        let _member = join().await;
        rt::sleep(ROUNDS).await;
        new.promote().await;
        assert_eq!(new.committed("g").await, 1);
        reset(2).await.unwrap();
    });
}

#[test]
fn an_acl_that_the_source_gets_after_a_promotion_is_named() {
    with_settings(AUTHORIZER, AUTHORIZER, async |old, new| {
        let [copied, late] = ["copied", "late"].map(|user| [may_read(user, ResourceType::Topic, "t")]);
        old.create("t", 1, &[]).await;
        old.client.create_acls(&copied).await.unwrap();
        new.alter(old.as_source()).await;
        new.promote().await;
        new.client.delete_acls(&copied).await.unwrap();
        old.client.create_acls(&late).await.unwrap();
        assert_eq!(new.leftovers(false).await, [format!("ACL {}: only on the source", late[0])]);
    });
}

#[test]
fn the_dry_run_names_rights_that_differ_and_leaves_out_the_topics_of_vendors() {
    const OPEN: Settings =
        &[AUTHORIZER[0], ("super.users", "User:ANONYMOUS;User:root"), ("allow.everyone.if.no.acl.found", "true")];
    with_settings(OPEN, AUTHORIZER, async |old, new| {
        for topic in ["t", "__amazon_msk_canary", "_confluent-metrics"] {
            old.create(topic, 1, &[]).await;
        }
        let topics = names(&["*", "_confluent-metrics"]);
        let plan = new.alter(AlterMirrorRequest { validate_only: true, topics, ..old.as_source() }).await;
        assert_eq!(Vec::from_iter(plan.topics.iter().map(|topic| &*topic.name)), ["_confluent-metrics", "t"]);
        for text in ["allow.everyone.if.no.acl.found is true on the source and false here", "user User:root"] {
            assert!(plan.notes.iter().any(|note| note.text.contains(text)), "{text}: {plan:?}");
        }
    });
}

#[test]
fn a_copy_has_its_own_table_before_and_after_its_promotion() {
    on_stage(async |stage| {
        let old = MirrorSide::start(&stage, "old", 1, &[]).await;
        let new = MirrorSide::start(&stage, "new", 1, &[("iceberg.storage.url", "s3://sim/tables")]).await;
        old.create("t", 1, &[]).await;
        old.fill("t", 20).await;
        new.alter(AlterMirrorRequest { settings: overrides(&[("iceberg.mode", "raw")]), ..old.as_source() }).await;
        new.until_copied(&old, "t", 0).await;
        rt::sleep(ROUNDS).await;
        assert_eq!(crate::tables::until_covered_at(&new.client).await.rows, 20);
        new.promote().await;
        new.write("t", &["own"]).await;
        assert_eq!(crate::tables::until_covered_at(&new.client).await.rows, 21);
    });
}
