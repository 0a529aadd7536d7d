//! Tests that each setting means the same in TOML, in properties, in the environment and with
//! `--set`.

use ailurus_settings::registry::broker_settings;
use ailurus_settings::{BrokerSettings, ConfigType, Setting, StartupError, Valid, describe_broker};

const KAFKA_NAMES: &str = include_str!("../../testdata/kafka-4-broker-names.txt");

/// The numbers and switches of which release `03f02289` ignores every value.
const IGNORED_BY_RELEASE: [&str; 9] = [
    "errors.deadletterqueue.auto.create.topics.enable",
    "group.streams.acceptable.recovery.lag",
    "group.streams.max.size",
    "group.streams.task.offset.interval.ms",
    "remote.log.manager.copy.max.bytes.per.second",
    "remote.log.manager.fetch.max.bytes.per.second",
    "remote.storage.new.topics.enable",
    "remote.storage.scrub.bytes.per.second",
    "remote.storage.scrub.interval.ms",
];

/// One way to write a setting.
#[derive(Debug)]
pub(crate) enum Written {
    Toml(String),
    Properties(String),
    Variable(String, String),
    Flag(String),
}

impl Written {
    /// Returns the warnings about ignored variables.
    pub(crate) fn load(&self, settings: &mut BrokerSettings) -> Result<Vec<StartupError>, StartupError> {
        match self {
            Written::Toml(text) => settings.load_file("f", text.as_bytes())?,
            Written::Properties(text) => settings.load_properties("f", text.as_bytes())?,
            Written::Variable(name, value) => return settings.load_environment([(name.clone(), value.clone())], &[]),
            Written::Flag(pair) => settings.set_pair(pair)?,
        }
        Ok(Vec::new())
    }
}

/// Returns the plainest spelling of each of the four forms.
pub(crate) fn four_forms(name: &str, value: &str) -> [Written; 4] {
    let variable = format!("AILURUS_{}", name.to_ascii_uppercase().replace(['.', '-'], "_"));
    [
        Written::Flag(format!("{name}={value}")),
        Written::Toml(format!("\"{name}\" = '{value}'")),
        Written::Properties(format!("{name}={}", value.replace('\\', "\\\\"))),
        Written::Variable(variable, value.to_owned()),
    ]
}

fn spellings(name: &str, row: &Setting, value: &str) -> Vec<Written> {
    let escaped: String = value.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect();
    let (first, rest) = escaped.split_at(escaped.len().min(6));
    let mut all = Vec::from(four_forms(name, value));
    all.extend(four_forms(name, &format!(" {value} ")));
    all.extend([
        Written::Toml(format!("{name} = '{value}' # a comment")),
        Written::Properties(format!("  {name} : {escaped}\t")),
        Written::Properties(format!("{name} {first}\\\r\n    {rest}\r\n")),
    ]);
    if let Some((table, key)) = name.rsplit_once('.') {
        all.push(Written::Toml(format!("[{table}]\n{key} = '{value}'")));
        all.push(Written::Toml(format!("{table} = {{ {key} = '{value}' }}")));
    }
    if ["true", "false"].contains(&value) || value.parse::<f64>().is_ok() {
        all.push(Written::Toml(format!("{name} = {value}")));
    }
    let separator =
        if row.doc.contains("semicolons") { Some(';') } else { (row.kind == ConfigType::List).then_some(',') };
    if let Some(separator) = separator {
        let items: Vec<String> = value.split(separator).map(|item| format!("'{item}'")).collect();
        all.push(Written::Toml(format!("{name} = [\n{},\n]", items.join(", "))));
    }
    all
}

/// Returns values that the setting accepts, and some that it may refuse.
fn values(row: &Setting) -> Vec<&'static str> {
    let odd = match row.kind {
        ConfigType::Boolean => ["TRUE", "1"],
        ConfigType::Int | ConfigType::Short | ConfigType::Long | ConfigType::Double => ["-7", "2MiB"],
        _ => ["User:CN=a,O=b;User:c", "é😀 #x=\"y\" \\z:"],
    };
    [row.example, row.default.unwrap_or("10")].into_iter().chain(odd).collect()
}

#[test]
fn every_setting_means_the_same_in_every_form() {
    let mut accepted = 0;
    for (row, value) in broker_settings().flat_map(|row| values(row).into_iter().map(move |value| (row, value))) {
        // A properties file with a role other than `broker` is refused at once, other forms later.
        if row.name == "process.roles" && !value.contains("broker") {
            continue;
        }
        let expected = row.check_human(value).ok();
        accepted += usize::from(expected.is_some());
        for written in spellings(row.name, row, value) {
            let mut settings = BrokerSettings::default();
            let found = written.load(&mut settings).ok().map(|ignored| {
                assert_eq!(ignored, [], "{written:?}");
                settings.chosen(row.name).map(str::to_owned)
            });
            let is_accepted = expected.is_some() || IGNORED_BY_RELEASE.contains(&row.name);
            assert_eq!(found, is_accepted.then(|| expected.clone()), "{written:?}");
        }
    }
    assert!(accepted > 2 * broker_settings().count(), "only {accepted} values were valid");
}

#[test]
fn a_wrong_value_that_a_release_ignores_causes_a_warning() {
    let protecting = [
        "delegation.token.expiry.check.interval.ms",
        "delegation.token.expiry.time.ms",
        "delegation.token.max.lifetime.ms",
        "max.delegation.tokens",
        "remote.storage.read.only",
    ];
    let wrong = IGNORED_BY_RELEASE.into_iter().flat_map(|name| ["", "many", "-7"].map(|value| (name, value)));
    for (name, value) in wrong.chain(protecting.map(|name| (name, ""))).chain([("group.streams.min.size", "1")]) {
        for written in four_forms(name, value) {
            let mut settings = BrokerSettings::default();
            assert_eq!(written.load(&mut settings), Ok(Vec::new()), "{written:?}");
            assert_eq!((settings.check(), settings.chosen(name)), (Ok(()), None), "{written:?}");
            assert!(settings.warnings().iter().any(|it| it.contains(name) && it.ends_with("(ignored)")), "{written:?}");
        }
    }
    for name in protecting {
        assert!(BrokerSettings::default().set_pair(&format!("{name}=many")).is_err(), "{name}");
    }
}

#[test]
fn every_setting_of_a_listener_means_the_same_in_every_form() {
    let mut base = BrokerSettings::default();
    base.set_pair("listeners=SASL_SSL://:1,my-lan_2://:2").unwrap();
    let mut compared = 0;
    for row in broker_settings().filter(|row| row.name.starts_with("ssl.") || row.name.starts_with("sasl.")) {
        let value = row.example;
        let of_mechanism = row.name.starts_with("sasl.").then_some("my-lan_2.scram-sha-256");
        for scope in ["sasl_ssl", "my-lan_2"].into_iter().chain(of_mechanism).filter(|_| row.check(value).is_ok()) {
            let name = format!("listener.name.{scope}.{}", row.name);
            for written in four_forms(&name, value) {
                let mut settings = base.clone();
                assert_eq!(written.load(&mut settings), Ok(Vec::new()), "{written:?}");
                settings.respell_overrides();
                assert_eq!(settings.chosen(&name), Some(value), "{written:?}");
                assert_eq!(describe_broker(&settings, Some(&[&name])).len(), 1, "{written:?}");
                compared += 1;
            }
        }
    }
    assert!(compared > 100, "only {compared} forms were compared");
}

#[test]
fn toml_that_has_no_equal_in_other_forms_is_refused() {
    for (text, part) in [
        ("broker.rack = ['a', 'b']", "broker.rack cannot be an array"),
        ("sasl.bootstrap.password = 1_000", "put the value in quotes"),
        ("broker.rack = 0x10", "put the value in quotes"),
        ("broker.rack = +1", "put the value in quotes"),
        ("[[listeners]]\nhost = 'a'", "listeners cannot be a table"),
        ("num.partitions = 0xffffffffffffffff", "must be a whole number"),
    ] {
        let error = BrokerSettings::default().load_file("f", text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(part), "{text}: {error}");
    }
}

#[test]
fn every_setting_without_effect_causes_a_warning_in_every_form() {
    let pairs = broker_settings().filter(|row| !row.active).map(|row| match row.valid {
        Valid::OneOf([first, ..]) => (row.name, *first),
        _ => (row.name, row.default.unwrap_or(row.example)),
    });
    let others = [("socket.send.buffer.bytes", "1"), ("zookeeper.session.timeout.ms", "1"), ("ssl.provider", "")];
    for (name, value) in pairs.chain(others) {
        for written in four_forms(name, value) {
            let mut settings = BrokerSettings::default();
            assert_eq!(written.load(&mut settings), Ok(Vec::new()), "{written:?}");
            let warnings = settings.warnings();
            assert!(
                matches!(&warnings[..], [one] if one.starts_with(&format!("{name} has no effect"))),
                "{warnings:?}"
            );
        }
    }
}

#[test]
fn no_setting_of_kafka_is_taken_for_a_typo() {
    let is_ours = |name: &str| ailurus_settings::registry::broker(name).is_some() || name == "config.providers";
    for name in KAFKA_NAMES.lines().skip(1).filter(|name| !is_ours(name)) {
        let outcomes = four_forms(name, "1").map(|written| match written.load(&mut BrokerSettings::default()) {
            Ok(ignored) if ignored.is_empty() => "no effect",
            Err(error) if error.to_string().contains("Java") || error.to_string().contains("security setting") => {
                "refused"
            }
            other => panic!("{written:?}: {other:?}"),
        });
        assert_eq!(outcomes, [outcomes[0]; 4], "{name}");
    }
}
