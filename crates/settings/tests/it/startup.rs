//! Tests of the layers, and of the places that errors name.

use ailurus_settings::{BrokerSettings, Endpoint, Invalid, IoBackend, Layer, Profile, Texts};
use proptest::prelude::*;

fn file(text: &str) -> Result<BrokerSettings, String> {
    let mut settings = BrokerSettings::default();
    settings.load_file("ailurus.toml", text.as_bytes()).map(|()| settings).map_err(|error| error.to_string())
}

#[test]
fn later_layers_take_precedence() {
    let mut settings = BrokerSettings::new(Profile::Dev);
    let mut seen = Vec::new();
    let mut look = |settings: &BrokerSettings| seen.push(settings.config().group_initial_rebalance_delay_ms);
    look(&BrokerSettings::default());
    look(&settings);
    settings.load_file("f", b"group.initial.rebalance.delay.ms = 1").unwrap();
    look(&settings);
    let variable = ("AILURUS_GROUP_INITIAL_REBALANCE_DELAY_MS".to_owned(), "2s".to_owned());
    settings.load_environment([variable], &[]).unwrap();
    look(&settings);
    settings.set_pair("group.initial.rebalance.delay.ms=3").unwrap();
    look(&settings);
    assert_eq!(seen, [3000, 0, 1, 2000, 3]);
}

#[test]
fn dynamic_settings_take_precedence_and_unknown_ones_are_named() {
    let mut settings = BrokerSettings::default();
    settings.set_pair("message.max.bytes=1").unwrap();
    let texts =
        |pairs: &[(&str, &str)]| pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect::<Texts>();
    let cluster = texts(&[("message.max.bytes", "2"), ("log.retention.ms", "5"), ("gone.by.now", "1")]);
    let refused = settings.set_dynamic(&cluster, &texts(&[("message.max.bytes", "3"), ("log.segment.bytes", "none")]));
    assert_eq!(refused, ["gone.by.now", "log.segment.bytes"]);
    assert_eq!(settings.get("message.max.bytes").as_deref(), Some("3"));
    assert_eq!(settings.get("log.retention.ms").as_deref(), Some("5"));
    settings.set_dynamic(&Texts::new(), &Texts::new());
    assert_eq!(settings.get("message.max.bytes").as_deref(), Some("1"));
}

#[test]
fn a_file_may_use_every_notation_of_toml() {
    let settings = file(
        r#"
        num.partitions = 4
        "auto.create.topics.enable" = false
        listeners = ["PLAINTEXT://127.0.0.1:9092", "LAN://[::1]:0"]
        io.backend = "epoll"
        storage.min.free.bytes = "2GiB"
        journal = { file.bytes = 0x800000 }
        max.connections.per.ip = 7
        [ssl]
        # client.auth = "required"
        [log]
        retention.hours = 2
        cleaner.min.cleanable.ratio = 0.25
        cleanup.policy = ["compact", "delete"]
        "#,
    )
    .unwrap();
    let config = settings.config();
    assert_eq!((config.num_partitions, config.auto_create_topics_enable), (4, false));
    let endpoint = |listener: &str, host: &str, port| Endpoint { listener: listener.into(), host: host.into(), port };
    assert_eq!(config.listeners, [endpoint("PLAINTEXT", "127.0.0.1", 9092), endpoint("LAN", "::1", 0)]);
    assert_eq!(config.listeners[1].to_string(), "LAN://[::1]:0");
    assert_eq!((config.io_backend, config.storage_min_free_bytes), (IoBackend::Epoll, 2 << 30));
    assert_eq!((config.journal_file_bytes, config.max_connections_per_ip), (8 << 20, 7));
    let topic = ailurus_settings::TopicOverrides::default().config(&settings);
    assert_eq!((topic.retention_ms, topic.min_cleanable_dirty_ratio), (7_200_000, 0.25));
    assert!(topic.cleanup_policy.compact && topic.cleanup_policy.delete);
}

#[test]
fn errors_name_the_line_or_variable() {
    let cases = [
        ("\n\nnum.partitons = 4", "ailurus.toml:3: unknown setting num.partitons; did you mean num.partitions?"),
        (
            "[num]\npartitions = 1\n[logs]\ndirs = 1",
            "ailurus.toml:4: unknown setting logs.dirs; did you mean log.dirs?",
        ),
        ("[listener]", "ailurus.toml:1: unknown setting listener; did you mean listeners?"),
        ("xyzzy.plugh.twisty = 1", "ailurus.toml:1: unknown setting xyzzy.plugh.twisty"),
        (
            "retention.ms = 1",
            "ailurus.toml:1: unknown setting retention.ms: it belongs to topics; the broker's default for them is log.retention.ms",
        ),
        ("num.partitions = \"four\"", "ailurus.toml:1: num.partitions must be a whole number, not `four`"),
        ("num.partitions = true", "ailurus.toml:1: num.partitions must be a whole number, not `true`"),
        ("a = 1\n\nnum.partitions = 0", "ailurus.toml:1: unknown setting a"),
        ("memory.bytes = \"10MiB\"", "ailurus.toml:1: memory.bytes must be at least 33554432 (32MiB), not `10MiB`"),
        ("num.partitions = 0", "ailurus.toml:1: num.partitions must be at least 1, not `0`"),
        (
            "num.partitions = 2147483648",
            "ailurus.toml:1: num.partitions must be from -2147483648 to 2147483647, not `2147483648`",
        ),
        ("num.partitions = 1979-05-27", "ailurus.toml:1: num.partitions cannot be a date"),
        ("io.direct = 1", "ailurus.toml:1: io.direct must be true or false, not `1`"),
        ("io.backend = \"kqueue\"", "ailurus.toml:1: io.backend must be auto, uring or epoll, not `kqueue`"),
        (
            "listeners = \"localhost\"",
            "ailurus.toml:1: listeners cannot be `localhost`: port missing: write localhost:9092",
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(file(text).unwrap_err(), expected);
    }
    let clash = file("max.connections = 1\nmax.connections.per.ip = 2").unwrap_err();
    assert!(clash.starts_with("ailurus.toml:2: ") && clash.ends_with("\"max.connections\" = 100"), "{clash}");
    let quoted = file("\"max.connections\" = 1\n\"max.connections.per.ip\" = 2").unwrap().config();
    assert_eq!((quoted.max_connections, quoted.max_connections_per_ip), (1, 2));
    assert!(file("num.partitions = ").unwrap_err().starts_with("ailurus.toml:1: "));

    let mut settings = BrokerSettings::default();
    settings
        .load_file("f", b"num.partitions = 1\n\xff")
        .unwrap_err()
        .to_string()
        .strip_prefix("f:2: the text is not UTF-8")
        .unwrap();
    let variables = [("AILURUS_NUM_PARTITION", "3"), ("PATH", "/bin"), ("AILURUS_LOG", "debug")];
    let variables = || variables.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned()));
    let strangers = |settings: &mut BrokerSettings, others: &[&str]| -> Vec<String> {
        settings.load_environment(variables(), others).unwrap().iter().map(ToString::to_string).collect()
    };
    let found = strangers(&mut settings, &["AILURUS_NUM_PARTITION"]);
    assert!(found.len() == 1 && found[0].starts_with("AILURUS_LOG: unknown setting log"), "{found:?}");
    let found = strangers(&mut settings, &["AILURUS_LOG"]);
    assert_eq!(found, ["AILURUS_NUM_PARTITION: unknown setting num.partition; did you mean num.partitions?"]);
    let injected = ["SERVICE_HOST", "SERVICE_PORT", "PORT", "PORT_9092_TCP", "PORT_9092_TCP_ADDR"];
    let injected = injected.map(|name| (format!("AILURUS_{name}"), "tcp://10.0.0.7:9092".to_owned()));
    assert_eq!(settings.load_environment(injected, &[]), Ok(Vec::new()));
    let wrong = [("AILURUS_NUM_PARTITIONS".to_owned(), "four".to_owned())];
    let error = settings.load_environment(wrong, &[]).unwrap_err().to_string();
    assert!(error.starts_with("AILURUS_NUM_PARTITIONS: num.partitions must be a whole number"), "{error}");
    assert_eq!(
        settings.set_pair("num.partitions").unwrap_err().to_string(),
        "`num.partitions` has no value: write NAME=VALUE"
    );
}

#[test]
fn only_unambiguous_units_are_accepted() {
    let set = |pair: &str| {
        let mut settings = BrokerSettings::default();
        let name = pair.split_once('=').unwrap().0;
        settings.set_pair(pair).map(|()| settings.get(name).unwrap()).map_err(|error| error.to_string())
    };
    let cases = [
        ("log.retention.ms=7d", "604800000"),
        ("log.retention.ms=2w", "1209600000"),
        ("log.retention.hours=7d", "168"),
        ("offsets.retention.minutes=2h", "120"),
        ("log.segment.bytes=64MiB", "67108864"),
        ("memory.bytes=1G", "1073741824"),
        ("memory.bytes=512m", "536870912"),
        ("log.retention.ms=-1", "-1"),
    ];
    for (pair, kept) in cases {
        assert_eq!(set(pair).as_deref(), Ok(kept), "{pair}");
    }
    let refusals = [
        (
            "memory.bytes=64MB",
            "memory.bytes cannot be `64MB`, which counts in steps of 1000 or of 1024: write 64MiB for 1024",
        ),
        (
            "log.retention.ms=7M",
            "log.retention.ms cannot be `7M`, which could be minutes or months: write 7m for minutes",
        ),
        ("log.retention.hours=90m", "log.retention.hours cannot be `90m`, which is no whole number of hours"),
        ("log.retention.ms=1.5h", "log.retention.ms must be a whole number, not `1.5h`"),
        ("num.partitions=4k", "num.partitions must be a whole number, not `4k`"),
    ];
    for (pair, refusal) in refusals {
        assert_eq!(set(pair).unwrap_err(), refusal);
    }
}

#[test]
fn conflicting_settings_are_refused() {
    let mut settings = BrokerSettings::default();
    assert_eq!(settings.check(), Ok(()));
    settings.set(Layer::Flags, "group.min.session.timeout.ms", "1h").unwrap();
    assert!(settings.check().is_err());
    let mut settings = BrokerSettings::default();
    settings.set(Layer::Flags, "log.cleaner.max.compaction.lag.ms", "5").unwrap();
    settings.set(Layer::Flags, "log.cleaner.min.compaction.lag.ms", "6").unwrap();
    let Err(ailurus_settings::StartupError::Invalid(Invalid { name, .. })) = settings.check() else { panic!() };
    assert_eq!(name, "min.compaction.lag.ms");
}

#[test]
fn an_older_name_applies_if_the_newer_one_is_not_set() {
    let mut settings = BrokerSettings::default();
    settings.set_pair("broker.id=5").unwrap();
    assert_eq!(settings.config().node_id, 5);
    settings.set_pair("node.id=6").unwrap();
    assert_eq!(settings.config().node_id, 6);
}

proptest! {
    #[test]
    fn random_files_are_read_or_refused_with_their_name(bytes in prop::collection::vec(any::<u8>(), 0..80), text in "[a-z.\"=0-9\\[\\]\n{} ]{0,60}") {
        let errors = [
            BrokerSettings::default().load_file("ailurus.toml", &bytes).err().map(|error| error.to_string()),
            BrokerSettings::default().load_properties("ailurus.conf", &bytes).err().map(|error| error.to_string()),
            file(&text).err(),
            file(&format!("log = {{ {text} }}")).err(),
        ];
        for error in errors.into_iter().flatten() {
            prop_assert!(error.contains("ailurus."), "{}", error);
        }
    }
}
