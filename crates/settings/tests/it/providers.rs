//! Tests of config providers, with files and variables in a table.

use std::path::{Path, PathBuf};

use ailurus_settings::files::providers::ProviderHost;
use ailurus_settings::{
    AlterOperation, Alteration, BrokerSettings, Brokers, ProviderDeclarations, Texts, TopicRules, alter_broker,
    describe_broker,
};

const DECLARED: &str = "config.providers=file, dir,env
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.file.param.allowed.paths=/secrets
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.env.param.allowlist.pattern=APP_.*
";

/// The paths of files and the names of variables, with their contents.
const CONTENTS: [(&str, &str); 8] = [
    ("/secrets/a.properties", "# notes\r\nrack = first\r\nrack = XYZZY\r\na\\:b=colon\r\ncount=4\r\n"),
    ("/secrets/rack", "XYZZY\r\n"),
    ("/secrets-old/a.properties", "rack=XYZZY"),
    ("APP_RACK", "XYZZY"),
    ("APP_EMPTY", ""),
    ("APP_NESTED", "${env:APP_RACK}"),
    ("APP_RULE", "retention.ms<=1h"),
    ("MY_APP_RACK", "XYZZY"),
];

struct TableHost;

impl ProviderHost for TableHost {
    fn variable(&self, name: &str) -> Result<String, String> {
        CONTENTS.iter().find(|(key, _)| *key == name).map(|(_, text)| (*text).to_owned()).ok_or("missing".into())
    }

    fn real_path(&self, path: &Path) -> Result<PathBuf, String> {
        CONTENTS.iter().any(|(file, _)| Path::new(file).starts_with(path)).then(|| path.into()).ok_or("missing".into())
    }

    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        self.variable(&path.to_string_lossy()).map(String::into_bytes)
    }
}

fn load(text: &str) -> Result<BrokerSettings, String> {
    let (mut settings, mut declarations) = (BrokerSettings::default(), ProviderDeclarations::default());
    declarations.add_properties(text.as_bytes());
    let load = |settings: &mut BrokerSettings| settings.load_properties("f", text.as_bytes());
    let loaded = settings.with_providers(&declarations, Box::new(TableHost), load);
    loaded.flatten().map(|()| settings).map_err(|error| error.to_string())
}

#[test]
fn references_of_declared_providers_are_replaced() {
    let cases = [
        ("${file:/secrets/a.properties:rack}", "XYZZY"),
        ("${file:/secrets/a.properties:a:b}", "colon"),
        ("<${dir:/secrets:rack}${env:APP_RACK}>", "<XYZZYXYZZY>"),
        ("${env::APP_RACK}", "XYZZY"),
        ("a${env:APP_EMPTY}b", "ab"),
        ("${env:APP_NESTED}", "${env:APP_RACK}"),
        ("${other:a} ${plain} $${env:APP_RACK} ${env:APP_RACK", "${other:a} ${plain} $XYZZY ${env:APP_RACK"),
    ];
    for (written, value) in cases {
        // The declarations may follow the references.
        let settings = load(&format!("broker.rack={written}\n{DECLARED}")).unwrap();
        assert_eq!((settings.get("broker.rack").unwrap(), settings.warnings()), (value.to_owned(), vec![]));
        assert_eq!(load(&format!("broker.rack={written}")).unwrap().get("broker.rack").unwrap(), written);
    }
    let strimzi = "config.providers=e\nconfig.providers.e.class=io.strimzi.kafka.EnvVarConfigProvider";
    assert_eq!(load(&format!("{strimzi}\nbroker.rack=${{e:APP_RACK}}")).unwrap().get("broker.rack").unwrap(), "XYZZY");
}

#[test]
fn mistakes_stop_the_start_and_reveal_no_value() {
    let cases = [
        ("broker.rack=${env:APP_UNSET}", "f:7: broker.rack: ${env:APP_UNSET} has no value"),
        ("broker.rack=${env:MY_APP_RACK}", "param.allowlist.pattern"),
        ("broker.rack=${env:/a:APP_RACK}", "a variable has no path"),
        ("broker.rack=${file:/secrets/a.properties}", "write ${PROVIDER:PATH:KEY}"),
        ("broker.rack=${file:/secrets/a.properties:other}", "the file has no such key"),
        ("broker.rack=${file:/secrets-old/a.properties:rack}", "outside the provider's param.allowed.paths"),
        ("broker.rack=${dir:/secrets:../secrets-old/a.properties}", "the name of a file"),
        ("num.partitions=${env:APP_RACK}", "is not a valid INT (at least 1)"),
        ("listeners=${env:APP_RACK}", "is not a valid LIST"),
        ("authorizer.class.name=${env:APP_EMPTY}", "the value from the config provider is empty"),
        ("config.providers=vault", "config.providers.vault.class is not set"),
        ("config.providers.env.class=a.Vault", "cannot load Java classes"),
        ("config.providers.dir.param.allowed.path=/secrets", "has only config.providers.dir.param.allowed.paths"),
        ("config.providers.dir.param.allowed.paths=secrets", "not an absolute path"),
        ("config.providers.dir.param.allowed.paths=/other", "config.providers.dir.param.allowed.paths: missing"),
        ("config.providers.env.param.allowlist.pattern=(", "not a valid regular expression"),
    ];
    for (line, part) in cases {
        let error = load(&format!("{DECLARED}{line}")).unwrap_err();
        assert!(error.contains(part) && !error.contains("XYZZY"), "{line}: {error}");
    }
    let unlisted = load("config.providers.file.class=a.B").unwrap().warnings();
    assert!(unlisted[0].contains("config.providers does not list this provider"), "{unlisted:?}");
    assert!(BrokerSettings::default().set_pair("config.providers=file").is_err());
}

#[test]
fn provided_values_are_not_shown() {
    let settings = load(&format!(
        "{DECLARED}broker.rack=${{env:APP_RACK}}\nlistener.name.a.ssl.keystore.location=/${{env:APP_RACK}}\n\
         preferred.leader.racks=${{env:APP_RACK}}\ntopic.rules.configs=${{env:APP_RULE}}\n\
         log.retention.hours=${{file:/secrets/a.properties:count}}"
    ))
    .unwrap();
    let described = describe_broker(&settings, None);
    for name in ["broker.rack", "listener.name.a.ssl.keystore.location", "log.retention.hours", "log.retention.ms"] {
        let entry = described.iter().find(|entry| entry.name == name).unwrap();
        assert!(entry.sensitive && entry.value.is_none(), "{entry:?}");
    }
    let rules = TopicRules::new(&settings, &settings.config()).unwrap();
    assert!(rules.check_configs(None, &Default::default()).unwrap_err().ends_with("the rule topic.rules.configs"));
    let shown = format!("{described:?} {:?} {settings:?}", settings.startup_values(true));
    assert!(!shown.contains("XYZZY"));
    assert_eq!(settings.conceal("cannot read /XYZZY"), "cannot read [hidden]");
}

#[test]
fn a_running_broker_resolves_nothing() {
    let mut settings = load(&format!("{DECLARED}preferred.leader.racks=${{env:APP_RACK}}")).unwrap();
    let alter = |operation| {
        let (name, value) = ("preferred.leader.racks".into(), Some("${env:APP_RACK}".into()));
        alter_broker(Brokers::All, &Texts::new(), &[Alteration { name, operation, value }], &settings)
    };
    assert!(alter(AlterOperation::Append).unwrap_err().to_string().contains("comes from a config provider"));
    let stored = alter(AlterOperation::Set).unwrap();
    settings.set_dynamic(&stored, &Texts::new());
    let entry = describe_broker(&settings, Some(&["preferred.leader.racks"])).remove(0);
    assert_eq!((entry.value.as_deref(), entry.synonyms[1].value.as_deref()), (Some("${env:APP_RACK}"), None));
    settings.set_pair("broker.rack=${env:APP_RACK}").unwrap();
    assert_eq!(settings.get("broker.rack").unwrap(), "${env:APP_RACK}");
}
