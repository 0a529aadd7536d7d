//! Settings of groups and of telemetry subscriptions.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use ailurus_settings::{
    AlterError, BrokerSettings, ClientProperty, ConfigSource, GroupConfig, Layer, MigrationPolicy, OffsetReset,
    TelemetrySubscription, Texts, describe_group, re2, replace_group, replace_subscription,
};

/// Parses `NAME=VALUE` pairs that are separated by spaces.
fn pairs(text: &str) -> Vec<(String, Option<String>)> {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).collect()
}

fn broker(text: &str) -> BrokerSettings {
    let mut settings = BrokerSettings::default();
    text.split_whitespace().for_each(|pair| settings.set_pair(pair).unwrap());
    settings
}

fn outcome(result: Result<Texts, AlterError>) -> String {
    result.map_or_else(|error| format!("{} {error}", error.code()), |_| "accepted".to_owned())
}

#[test]
fn group_settings_are_checked_against_the_brokers_bounds() {
    let broker = broker("group.consumer.min.session.timeout.ms=1000");
    for (text, expected) in [
        ("consumer.session.timeout.ms=60000 share.delivery.count.limit=2", "accepted"),
        ("consumer.session.timeout.ms=60001", "is 60001, which is more than group.consumer.max.session.timeout.ms"),
        ("consumer.session.timeout.ms=5000", "40 consumer.heartbeat.interval.ms is 5000, which is not less than"),
        ("share.record.lock.duration.ms=14999", "less than group.share.min.record.lock.duration.ms (15000)"),
        ("share.isolation.level=serializable", "40 share.isolation.level must be read_committed or"),
        ("share.auto.offset.reset=none", "40 share.auto.offset.reset must be earliest"),
        ("share.auto.ofset.reset=latest", "did you mean share.auto.offset.reset?"),
        ("streams.num.standby.replicas=2 streams.num.warmup.replicas=1", "accepted"),
        ("streams.num.standby.replicas=3", "more than group.streams.max.standby.replicas (2)"),
        ("errors.deadletterqueue.topic.name=dlq.a share.redelivery.delay.ms=500", "accepted"),
        ("errors.deadletterqueue.topic.name=__a", "40 errors.deadletterqueue.topic.name must not begin with `__`"),
        ("share.redelivery.delay.ms=-1", "40 share.redelivery.delay.ms must be from"),
    ] {
        let outcome = outcome(replace_group(&pairs(text), &broker));
        assert!(outcome.contains(expected), "{text}: {outcome}");
    }
}

#[test]
fn a_stored_value_is_limited_by_later_bounds() {
    let stored = replace_group(&pairs("consumer.session.timeout.ms=60000"), &broker("")).unwrap();
    let narrower = broker("group.consumer.max.session.timeout.ms=50000 group.share.delivery.count.limit=3");
    let config = GroupConfig::new(&stored, &narrower);
    assert_eq!((config.consumer_session_timeout_ms, config.share_delivery_count_limit), (50_000, 3));
    let names = ["consumer.session.timeout.ms", "share.auto.offset.reset", "share.delivery.count.limit"];
    let sources: Vec<_> = describe_group(&stored, &narrower, Some(&names)).iter().map(|entry| entry.source).collect();
    assert_eq!(sources, [ConfigSource::DynamicGroup, ConfigSource::Default, ConfigSource::StaticBroker]);
}

#[test]
fn the_brokers_defaults_for_groups_must_be_consistent() {
    for (text, expected) in [
        ("group.consumer.session.timeout.ms=10s", "less than group.consumer.min.session.timeout.ms (45000)"),
        ("group.share.min.session.timeout.ms=1 group.share.session.timeout.ms=5s", "not less than group.share.session"),
        ("group.share.max.share.sessions=10", "less than group.share.max.size (200)"),
        ("group.consumer.assignors=", "must have a value"),
    ] {
        let error = broker(text).check().unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
    let policy = broker("group.consumer.migration.policy=UPGRADE").config().group_consumer_migration_policy;
    assert_eq!(policy, MigrationPolicy::Upgrade);
}

#[test]
fn durations_follow_iso_8601() {
    let parse = |text: &str| OffsetReset::parse(&format!("by_duration:{text}"));
    for (text, ms) in [("P1D", 86_400_000), ("pt1h", 3_600_000), ("P1DT1H1M1.5S", 90_061_500), ("PT0S", 0)] {
        assert_eq!(parse(text), Some(OffsetReset::ByDuration(Duration::from_millis(ms))), "{text}");
    }
    for text in
        ["", "P", "PT", "P1DT", "1D", "P1W", "P1M", "PT1", "PT1M1H", "-PT1H", "PT-1H", "PT.5S", "P999999999999D"]
    {
        assert_eq!(parse(text), None, "{text}");
    }
}

#[test]
fn subscriptions_are_refused_with_kafkas_codes() {
    for (text, expected) in [
        ("metrics=* interval.ms=100 match=client_id=a.*,client_source_port=9", "accepted"),
        ("interval.ms=99", "42 interval.ms must be from 100 to 3600000"),
        ("interval.ms=soon", "40 interval.ms must be a whole number"),
        ("metric=a", "42 metric is not a setting of subscriptions; did you mean metrics?"),
        ("interval.ms=soon metric=a", "42 metric is not a setting of subscriptions"),
        ("match=client_id", "40 match needs conditions like"),
        ("match=client=a", "40 match names `client`"),
        ("match=client_id=a)(b", "40 match has the invalid expression"),
        (r"match=client_id=\Qa.b\E\p{Lu}", "accepted"),
        // Java reads these as an intersection and as a backreference, and RE2 does not.
        ("match=client_id=[a-z&&b]", "40 match has the invalid expression"),
        (r"match=client_id=(a)\11", "40 match has the invalid expression"),
        ("match=client_id=(a{1000}){1000}", "40 match has the invalid expression"),
    ] {
        let outcome = outcome(replace_subscription(&pairs(text), &BrokerSettings::default()));
        assert!(outcome.starts_with(expected), "{text}: {outcome}");
    }
}

#[test]
fn all_conditions_must_match_whole_values() {
    let texts =
        replace_subscription(&pairs("match=client_id=a|b.*,client_software_name=java"), &BrokerSettings::default())
            .unwrap();
    let subscription = TelemetrySubscription::new(&texts).unwrap();
    let matches = |id, software| subscription.matches(|name| if name == ClientProperty::Id { id } else { software });
    assert!(matches("a", "java") && matches("bc", "java"));
    assert!(!matches("ab", "java") && !matches("a", "javascript"));
}

#[test]
fn a_condition_may_quote_its_text() {
    let subscription = TelemetrySubscription::new(
        &replace_subscription(&pairs(r"match=client_id=\Qa.\E\pL"), &BrokerSettings::default()).unwrap(),
    )
    .unwrap();
    assert!(subscription.matches(|_| "a.b") && !subscription.matches(|_| "axb"));
}

#[test]
fn stored_expressions_compile_with_every_value_of_their_limits() {
    for name in ["max.regex.bytes", "telemetry.max.regex.bytes"] {
        let accepts = |bytes: usize| BrokerSettings::default().set(Layer::Flags, name, &bytes.to_string()).is_ok();
        assert!(accepts(re2::COMPILED_BYTES_MAX) && !accepts(re2::COMPILED_BYTES_MAX + 1), "{name}");
    }
}

#[test]
fn larger_items_lower_the_greatest_number() {
    let check = |name, count| {
        let mut settings = BrokerSettings::default();
        settings.set(Layer::Flags, "max.name.bytes", "2048").unwrap();
        settings.set(Layer::Flags, "telemetry.max.regex.bytes", "1048576").unwrap();
        settings.set(Layer::Flags, name, count).unwrap();
        settings.check().map_err(|error| error.to_string())
    };
    assert_eq!([check("max.users", "12451"), check("max.quota.entities", "25000")], [Ok(()), Ok(())]);
    assert!(check("max.users", "12452").unwrap_err().contains("allows at most 12451"));
    assert!(check("max.quota.entities", "25001").unwrap_err().contains("allows at most 25000"));
    assert!(check("telemetry.max.subscriptions", "157").unwrap_err().contains("allows at most 156"));
}
