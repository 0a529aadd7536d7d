//! Tests of the answers to DescribeConfigs.

use ailurus_settings::{
    BrokerSettings, ConfigEntry, Texts, TopicOverrides, describe_broker, describe_cluster, describe_subscription,
    describe_topic,
};

/// `name=value source [read-only] <- name=value source, ...`
fn show(entry: &ConfigEntry) -> String {
    let value = |value: &Option<String>| value.clone().unwrap_or("null".into());
    let synonyms = entry.synonyms.iter().map(|s| format!("{}={} {:?}", s.name, value(&s.value), s.source));
    let synonyms = synonyms.collect::<Vec<_>>().join(", ");
    let read_only = if entry.read_only { " read-only" } else { "" };
    format!("{}={} {:?}{read_only} <- {synonyms}", entry.name, value(&entry.value), entry.source)
}

fn texts(pairs: &[(&str, &str)]) -> Texts {
    pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect()
}

#[test]
fn a_topic_shows_the_synonyms_of_each_value() {
    let mut broker = BrokerSettings::default();
    let mut overrides = TopicOverrides::default();
    let show_one = |overrides: &TopicOverrides, broker: &BrokerSettings| {
        show(&describe_topic(overrides, broker, Some(&["retention.ms"]))[0])
    };
    assert_eq!(show_one(&overrides, &broker), "retention.ms=604800000 Default <- ");

    broker.set_pair("log.retention.minutes=2").unwrap();
    assert_eq!(
        show_one(&overrides, &broker),
        "retention.ms=120000 StaticBroker <- log.retention.minutes=2 StaticBroker, log.retention.hours=168 Default"
    );

    broker.set_dynamic(&texts(&[("log.retention.ms", "7")]), &texts(&[("log.retention.ms", "-1")]));
    overrides.set("retention.ms", "9").unwrap();
    assert_eq!(
        show_one(&overrides, &broker),
        "retention.ms=9 DynamicTopic <- retention.ms=9 DynamicTopic, log.retention.ms=-1 DynamicBroker, \
         log.retention.ms=7 DynamicDefaultBroker, log.retention.minutes=2 StaticBroker, log.retention.hours=168 Default"
    );
    overrides.remove("retention.ms");
    assert_eq!(overrides.config(&broker).retention_ms, -1);
}

#[test]
fn a_broker_shows_which_settings_can_be_changed() {
    let mut broker = BrokerSettings::default();
    broker.set_pair("num.partitions=3").unwrap();
    let names = [
        "num.partitions",
        "message.max.bytes",
        "advertised.listeners",
        "log.retention.hours",
        "log.retention.ms",
        "no.such",
    ];
    let shown: Vec<_> = describe_broker(&broker, Some(&names)).iter().map(show).collect();
    assert_eq!(
        shown,
        [
            "advertised.listeners=null Default read-only <- ",
            "log.retention.hours=168 Default read-only <- log.retention.hours=168 Default",
            "log.retention.ms=null Default <- ",
            "message.max.bytes=1048588 Default <- message.max.bytes=1048588 Default",
            "num.partitions=3 StaticBroker read-only <- num.partitions=3 StaticBroker, num.partitions=1 Default",
        ]
    );
}

#[test]
fn the_default_broker_shows_only_settings_for_all_brokers() {
    let mut broker = BrokerSettings::default();
    assert!(describe_cluster(&broker, None).is_empty());
    broker.set_dynamic(&texts(&[("max.connections", "5")]), &texts(&[("max.connections", "6")]));
    let shown: Vec<_> = describe_cluster(&broker, None).iter().map(show).collect();
    assert_eq!(shown, ["max.connections=5 DynamicDefaultBroker <- max.connections=5 DynamicDefaultBroker"]);
}

#[test]
fn settings_that_kafka_4_removed_are_shown_if_they_are_set() {
    let broker = BrokerSettings::default();
    let overrides = TopicOverrides::parse([("message.downconversion.enable", "False")]).unwrap();
    let find = |overrides: &TopicOverrides| {
        let all = describe_topic(overrides, &broker, None);
        all.iter().find(|entry| entry.name == "message.downconversion.enable").map(show)
    };
    assert_eq!(find(&TopicOverrides::default()), None);
    let expected =
        "message.downconversion.enable=false DynamicTopic <- message.downconversion.enable=false DynamicTopic";
    assert_eq!(find(&overrides).as_deref(), Some(expected));
}

#[test]
fn ratios_are_written_as_java_writes_them() {
    for (set, described) in
        [("1", "1.0"), ("+.50", "0.5"), ("1e-3", "0.001"), ("0.0001", "1.0E-4"), ("25e-6", "2.5E-5")]
    {
        let name = "min.cleanable.dirty.ratio";
        let overrides = TopicOverrides::parse([(name, set)]).unwrap();
        let shown = show(&describe_topic(&overrides, &BrokerSettings::default(), Some(&[name]))[0]);
        assert!(shown.starts_with(&format!("{name}={described} DynamicTopic <- {name}={described} ")), "{shown}");

        let (name, mut broker) = ("log.cleaner.min.cleanable.ratio", BrokerSettings::default());
        broker.set_dynamic(&Texts::new(), &texts(&[(name, set)]));
        let shown = show(&describe_broker(&broker, Some(&[name]))[0]);
        assert!(shown.starts_with(&format!("{name}={described} DynamicBroker <- {name}={set} ")), "{shown}");
    }
}

#[test]
fn a_subscription_shows_neither_defaults_as_synonyms_nor_repeated_elements() {
    let described = describe_subscription(&texts(&[("metrics", "*,*")]), Some(&["interval.ms", "metrics"]));
    let shown: Vec<_> = described.iter().map(show).collect();
    assert_eq!(
        shown,
        ["interval.ms=300000 Default <- ", "metrics=* DynamicSubscription <- metrics=* DynamicSubscription"]
    );
}

#[test]
fn only_throttled_replicas_keep_their_repetitions() {
    let pairs = [("cleanup.policy", "delete,delete"), ("leader.replication.throttled.replicas", "0:1,0:1")];
    let (overrides, names) = (TopicOverrides::parse(pairs).unwrap(), pairs.map(|(name, _)| name));
    let described = describe_topic(&overrides, &BrokerSettings::default(), Some(&names));
    assert_eq!(Vec::from_iter(described.into_iter().filter_map(|entry| entry.value)), ["delete", "0:1,0:1"]);
}
