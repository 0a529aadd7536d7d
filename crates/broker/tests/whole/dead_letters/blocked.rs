//! Queues that cannot take dead letters, and settings that are refused.

use ailurus_model::FormatLevel;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::delete_groups::DeleteGroupsRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};

use super::*;
use crate::compression::once;
use crate::features::{DOWNGRADE, UPGRADE, level, update};
use crate::share_member::ACCEPT;
use crate::user::{User, with_authorizer};

const AUTO_CREATE: &str = "errors.deadletterqueue.auto.create.topics.enable";

/// Kafka's type of a resource, and its name.
const TOPIC: (i8, &str) = (2, "t");
const BROKERS: (i8, &str) = (4, "");
const GROUP: (i8, &str) = (32, "g");

fn set((resource_type, resource): (i8, &str), name: &str, value: &str) -> IncrementalAlterConfigsRequest {
    let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    IncrementalAlterConfigsRequest { resources, ..Default::default() }
}

#[test]
fn records_are_held_and_health_names_each_obstacle() {
    once(SMALL, async |broker| {
        let mut a = begin(broker, 3).await;
        assert!(finding(&a).await.is_some_and(|risk| !risk.is_problem && risk.next.contains("create the topic")));
        reject(&mut a, 0, 1).await;
        assert_eq!(a.fetch(9).await, "0:2-2#1");
        assert_eq!(a.acknowledge(&[(2, 2, ACCEPT)]).await, OK);
        for (name, why) in [
            ("dlq.\u{1b}", "`dlq.\u{fffd}` is not a valid name"),
            ("other", "does not begin with"),
            (QUEUE, "topic `dlq.t` does not exist; held records: 2"),
        ] {
            a.configure(NAME, name).await;
            until_blocked(&a, why).await;
        }
        let schemas = "confluent.value.schema.validation";
        broker.create(QUEUE, 1, &[("cleanup.policy", "compact"), (schemas, "true")]).await;
        for (why, (name, value)) in
            [("not enabled", ENABLED), ("compacted", ("cleanup.policy", "delete")), ("schemas", (schemas, "false"))]
        {
            rt::sleep(3 * SECOND).await;
            until_blocked(&a, why).await;
            assert_eq!(&*finding(&a).await.unwrap().partitions[0], "t:0");
            assert_eq!((a.offsets().await, a.fetch(9).await), (vec![(0, 2)], String::new()));
            broker.alter(QUEUE, name, value).await;
        }
        until_finished(&a).await;
        assert_eq!((letters(&a, 0).await.len(), finding(&a).await), (2, None));
    });
}

#[test]
fn a_queue_is_created_on_request_within_the_rules_for_topics() {
    once(&[("offsets.topic.num.partitions", "1"), (AUTO_CREATE, "true"), ("audit.enable", "true")], async |broker| {
        let mut a = begin(broker, 1).await;
        assert_eq!(finding(&a).await, None);
        broker.call(1, &set(BROKERS, "topic.rules.name.pattern", "x.*")).await;
        reject(&mut a, 0, 0).await;
        until_blocked(&a, "cannot be created").await;
        broker.call(1, &set(BROKERS, "topic.rules.name.pattern", ".*")).await;
        until_finished(&a).await;
        assert_eq!(letters(&a, 0).await.len(), 1);
        rt::sleep(SECOND).await;
        let log = crate::audit::log("localhost").await;
        let own = log.iter().filter(|it| it["resource"] == QUEUE && it["principal"] == "Node:ailurus");
        assert_eq!(Vec::from_iter(own.map(|it| it["outcome"].clone())), ["requested", "succeeded"]);
    });
}

#[test]
fn held_records_are_dropped_with_the_setting_the_offsets_or_the_group() {
    for removed in ["setting", "offsets", "group"] {
        once(SMALL, async move |broker| {
            let mut a = begin(broker, 2).await;
            reject(&mut a, 0, 1).await;
            a.heartbeat(-1).await;
            match removed {
                "setting" => a.configure(NAME, "").await,
                "offsets" => assert_eq!(a.set_start(2).await, OK),
                _ => _ = a.call(2, &DeleteGroupsRequest { groups_names: vec!["g".into()] }).await,
            }
            until_finished(&a).await;
            a.configure(NAME, QUEUE).await;
            broker.create(QUEUE, 1, &[ENABLED]).await;
            rt::sleep(10 * SECOND).await;
            assert_eq!((letters(&a, 0).await.len(), finding(&a).await), (0, None), "{removed}");
        });
    }
}

#[test]
fn below_share_version_2_only_records_that_are_held_already_get_dead_letters() {
    once(SMALL, async |broker| {
        let mut a = begin(broker, 2).await;
        reject(&mut a, 0, 0).await;
        assert_eq!(broker.call(2, &update(&[("share.version", 1, DOWNGRADE)])).await.error_code, OK);
        reject(&mut a, 1, 1).await;
        broker.create(QUEUE, 1, &[ENABLED]).await;
        until_finished(&a).await;
        assert_eq!(headers(&letters(&a, 0).await, "offset"), ["0"]);
        assert_eq!(&*finding(&a).await.unwrap().why, "share.version is below 2");
    });
}

#[test]
fn only_a_writer_of_the_queue_may_have_records_copied_to_it() {
    use ailurus_security::acl::{Operation, ResourceType};
    with_authorizer(async |broker| {
        broker.call(1, &set(GROUP, NAME, QUEUE)).await;
        let user = User::with(broker, "ann", &[(Operation::AlterConfigs, ResourceType::Group, "g")]).await;
        let code = async |name, value| user.call(1, &set(GROUP, name, value)).await.responses[0].error_code;
        let denied = ErrorCode::TopicAuthorizationFailed;
        assert_eq!([code(COPY, " TRUE").await, code(COPY, "false").await], [denied, OK]);
        user.grant(Operation::Write, ResourceType::Topic, QUEUE).await;
        assert_eq!([code(COPY, "true").await, code(NAME, "dlq.u").await, code(NAME, "").await], [OK, denied, OK]);
    });
}

#[test]
fn format_level_2_accepts_only_the_defaults() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    let start = async |level| Broker::try_start("localhost", SMALL, None, level).await.unwrap();
    sim.run(async move || start(FormatLevel::SECOND).await.create("t", 1, &[]).await).finished();
    sim.crash();
    sim.run(async move || {
        let broker = start(FormatLevel::THIRD).await;
        let refusal = async |(resource, name, value)| {
            let answer = broker.call(1, &set(resource, name, value)).await.responses.remove(0);
            answer.error_code.is_error().then(|| answer.error_message.unwrap())
        };
        for default in [(GROUP, NAME, ""), (GROUP, COPY, "FALSE"), (TOPIC, ENABLED.0, "false")] {
            assert_eq!(refusal(default).await, None);
        }
        let delay = (GROUP, "share.redelivery.delay.ms", "1");
        let changes = [
            (GROUP, NAME, QUEUE),
            (GROUP, COPY, "true"),
            delay,
            (TOPIC, ENABLED.0, "true"),
            (BROKERS, AUTO_CREATE, "true"),
        ];
        for change in changes {
            assert!(refusal(change).await.unwrap().contains("needs format level 3"), "{change:?}");
        }
        let raised = broker.call(2, &update(&[("share.version", 2, UPGRADE)])).await;
        assert!(raised.error_message.unwrap().contains("needs format level 3"));
        assert_eq!(level(broker, "share.version").await.0, 1);
        assert_eq!(broker.call(2, &update(&[("ailurus.version", 3, UPGRADE)])).await.error_code, OK);
        assert_eq!(level(broker, "share.version").await.0, 2);
        for change in changes {
            assert_eq!(refusal(change).await, None);
        }
    })
    .finished();
}
