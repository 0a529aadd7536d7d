//! Tests of the rules for topics.
#![allow(clippy::unwrap_used, reason = "tests")]

use ailurus_model::FormatLevel;
use ailurus_settings::{BrokerSettings, Brokers, Texts, TopicOverrides, TopicRules, levels, replace_broker};

/// Returns the settings in `pairs`, which are separated by spaces. `@` stands for `topic.rules.`.
fn broker(pairs: &str) -> BrokerSettings {
    let mut settings = BrokerSettings::default();
    pairs.split(' ').for_each(|pair| settings.set_pair(&pair.replace('@', "topic.rules.")).unwrap());
    settings
}

fn overrides(pairs: &str) -> TopicOverrides {
    TopicOverrides::parse(pairs.split_whitespace().map(|pair| pair.split_once('=').unwrap())).unwrap()
}

fn judge(conditions: &str, before: Option<&str>, after: &str) -> Result<(), String> {
    let settings = broker(&format!("@configs={conditions}"));
    let rules = TopicRules::new(&settings, &settings.config()).unwrap();
    rules.check_configs(before.map(overrides).as_ref(), &overrides(after))
}

#[test]
fn the_settings_in_effect_must_meet_the_conditions() {
    let cases = [
        ("retention.ms<=30d", "retention.ms=2592000000", true),
        ("retention.ms<=30d", "retention.ms=2592000001", false),
        ("retention.ms<=30d", "retention.ms=-1", false),
        ("retention.ms>=1h", "retention.ms=-1", true),
        ("retention.ms>=1h", "retention.ms=0", false),
        ("retention.ms>=-1", "retention.ms=9223372036854775807", false),
        ("retention.ms<=1d", "", false),
        ("retention.ms<=1d log.retention.hours=24", "", true),
        ("retention.ms<=1d log.retention.hours=-1", "", false),
        ("retention.bytes<=1GiB", "retention.bytes=-7", false),
        ("local.retention.ms<=1d", "", false),
        ("local.retention.ms<=1d", "retention.ms=1000", true),
        ("remote.copy.lag.ms<=1d", "remote.copy.lag.ms=-1 retention.ms=1000", true),
        ("message.timestamp.after.max.ms<=1h", "message.timestamp.difference.max.ms=7200000", false),
        ("compression.zstd.level<=3", "compression.zstd.level=-1", true),
        ("min.cleanable.dirty.ratio>=0.3", "min.cleanable.dirty.ratio=0.25", false),
        ("min.cleanable.dirty.ratio=0.50", "", true),
        ("cleanup.policy=delete", "cleanup.policy=compact,delete", false),
        ("cleanup.policy=delete", "cleanup.policy=", false),
        ("cleanup.policy=delete|compact", "cleanup.policy=compact,delete", true),
        ("write.caching=FALSE", "write.caching=true", false),
        ("write.caching=FALSE", "", true),
    ];
    for (conditions, topic, is_allowed) in cases {
        assert_eq!(judge(conditions, None, topic).is_ok(), is_allowed, "{conditions}: {topic}");
    }
    assert_eq!(
        judge("retention.bytes<=1GiB", None, "").unwrap_err(),
        "retention.bytes=-1 (no limit), which applies because the topic does not set it, breaks the rule \
         topic.rules.configs (retention.bytes<=1GiB)"
    );
}

#[test]
fn a_topic_that_breaks_a_rule_may_change_unless_it_gets_worse() {
    let cases = [
        ("retention.ms=-1", "retention.ms=-1 segment.ms=5", true),
        ("retention.ms=-1", "retention.ms=9000", true),
        ("retention.ms=9000", "retention.ms=9001", false),
        ("retention.ms=9000", "retention.ms=-1", false),
        ("retention.ms=9000", "retention.ms=999", false),
        ("retention.ms=9000", "", false),
        ("retention.ms=5", "retention.ms=6", true),
        ("retention.ms=5", "retention.ms=4", false),
        ("cleanup.policy=compact", "cleanup.policy=compact,delete", true),
        ("cleanup.policy=compact", "cleanup.policy=", false),
        ("", "cleanup.policy=compact,delete", false),
    ];
    for (before, after, is_allowed) in cases {
        let judged = judge("retention.ms>=1s,retention.ms<=2s,cleanup.policy=delete", Some(before), after);
        assert_eq!(judged.is_ok(), is_allowed, "{before} to {after}");
    }
    let settings = broker("@partitions.min=3 @partitions.max=6");
    let rules = TopicRules::new(&settings, &settings.config()).unwrap();
    let cases = [(None, 2, false), (None, 3, true), (None, 7, false), (Some(1), 2, true), (Some(8), 9, false)];
    for (before, count, is_allowed) in cases {
        assert_eq!(rules.check_partitions(before, count).is_ok(), is_allowed, "{before:?} to {count}");
    }
}

#[test]
fn patterns_match_whole_names() {
    let settings = broker(r"@name.pattern=a|b\.\w{1,249} @exempt.pattern=x.*");
    let rules = TopicRules::new(&settings, &settings.config()).unwrap();
    assert_eq!(["a", "ab", "b.c", "xb.c"].map(|name| rules.check_name(name).is_ok()), [true, false, true, false]);
    assert!(rules.exempts("xy") && !rules.exempts("yx"));
}

#[test]
fn a_bad_rule_is_refused_at_the_start_and_at_run_time() {
    let many = format!("@configs={}", ["segment.ms>=1"; 101].join(","));
    let cases = [
        ("@name.pattern=(a", "name.pattern is not a valid regular expression"),
        ("@exempt.pattern=*-changelog", "exempt.pattern is not a valid regular expression"),
        ("@replicas.min=3 @replicas.max=2", "replicas.min is more than topic.rules.replicas.max"),
        ("@configs=retention.sm<=1d", "did you mean retention.ms?"),
        ("@configs=retention.ms<1d", "write SETTING>=VALUE"),
        ("@configs=retention.ms=<1d", "write SETTING>=VALUE"),
        ("@configs=cleanup.policy=compact,delete", "cannot have `delete`"),
        ("@configs=cleanup.policy=keep", "must be compact or delete"),
        ("@configs=cleanup.policy<=delete", "is no number"),
        ("@configs=retention.bytes<=1GB", "1GiB"),
        ("@configs=local.retention.ms>=-2", "-2 stands for retention.ms"),
        ("@configs=replication.factor>=3", "use topic.rules.replicas.min"),
        ("@configs=retention.ms>=2d,retention.ms<=1d", "no value meets both"),
        ("@configs=retention.ms>=-1,retention.ms<=1d", "no value meets both"),
        ("@configs=write.caching=true,write.caching=false", "only one condition"),
        (&many, "100 are allowed"),
    ];
    for (pairs, part) in cases {
        let error = broker(pairs).check().unwrap_err().to_string();
        assert!(error.contains(part), "{pairs}: {error}");
        let pair = |text: &str| text.split_once('=').map(|(name, value)| (name.into(), Some(value.into()))).unwrap();
        let pairs: Vec<_> = pairs.replace('@', "topic.rules.").split(' ').map(pair).collect();
        assert_eq!(replace_broker(Brokers::All, &pairs, &BrokerSettings::default()).unwrap_err().to_string(), error);
    }
    let misspelt = [("AILURUS_TOPIC_RULES_PARTITION_MAX".to_owned(), "1".to_owned())];
    assert!(BrokerSettings::default().load_environment(misspelt, &[]).is_err());
}

#[test]
fn rules_hold_for_all_brokers_or_for_none() {
    let pairs = [("topic.rules.partitions.max".to_owned(), Some("3".to_owned()))];
    let set = |brokers| replace_broker(brokers, &pairs, &BrokerSettings::default()).map(|texts: Texts| texts.len());
    assert!(set(Brokers::All) == Ok(1) && set(Brokers::This).unwrap_err().to_string().contains("only for all"));
    let settings = broker("@partitions.max=3");
    assert!(levels::check_start(&settings, FormatLevel::SECOND).unwrap_err().contains("topic.rules.partitions.max"));
    assert_eq!(levels::check_start(&settings, FormatLevel::THIRD), Ok(()));
}

#[test]
fn policy_classes_point_to_the_rules() {
    for name in ["create.topic.policy.class.name", "alter.config.policy.class.name"] {
        let error = BrokerSettings::default().set_pair(&format!("{name}=a.B")).unwrap_err();
        assert!(error.to_string().contains("topic.rules.*"), "{error}");
        assert_eq!(BrokerSettings::default().set_pair(&format!("{name}=")), Ok(()));
    }
}
