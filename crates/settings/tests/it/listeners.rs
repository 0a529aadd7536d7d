//! Tests of the settings of listeners, and of the overrides for one listener.

use ailurus_settings::{BrokerSettings, Brokers, Texts, describe_broker, describe_cluster, replace_broker};

const TWO: &str = "listeners=lan://:1,OUT_SIDE://:2\nlistener.security.protocol.map=LAN:PLAINTEXT,out_side:plaintext\n";

fn load(text: &str) -> Result<BrokerSettings, String> {
    let mut settings = BrokerSettings::default();
    let loaded = settings.load_properties("f", text.as_bytes());
    loaded.and_then(|_| settings.check()).map_err(|error| error.to_string())?;
    Ok(settings)
}

#[test]
fn each_listener_has_a_protocol_and_its_own_advertised_address() {
    let text = "listeners=lan://:1,C://:2,SSL://:3\nlistener.security.protocol.map=Lan:sasl_ssl\n\
                controller.listener.names=c\nadvertised.listeners=SSL://far:4";
    let mut settings = BrokerSettings::default();
    settings.load_properties("f", text.as_bytes()).unwrap();
    let listeners = settings.config().client_listeners().unwrap().into_iter();
    let found: Vec<_> =
        listeners.map(|it| (it.endpoint.listener, it.protocol, it.advertised.map(|it| it.port))).collect();
    assert_eq!(found, [("LAN".to_owned(), "SASL_SSL", None), ("SSL".to_owned(), "SSL", Some(4))]);
}

#[test]
fn contradictions_are_refused() {
    let cases = [
        ("listeners=LAN://:1", "has no protocol for the listener LAN"),
        ("listeners=PLAINTEXT://:1,plaintext://:2", "two listeners named PLAINTEXT"),
        ("listeners=PLAINTEXT://:1,SSL://a:1", "port 1 for both PLAINTEXT and SSL"),
        ("listeners=A B://:1", "named `A B`"),
        ("listeners=C://:1\ncontroller.listener.names=C", "no listener for clients"),
        ("listener.security.protocol.map=LAN:TLS", "has `LAN:TLS`: write NAME:PROTOCOL"),
        ("listener.security.protocol.map=PLAINTEXT:SSL,PLAINTEXT:PLAINTEXT", "has PLAINTEXT twice"),
        ("advertised.listeners=SSL://a:1", "names the listener SSL, but `listeners` has only PLAINTEXT"),
        ("inter.broker.listener.name=LAN", "inter.broker.listener.name names the listener LAN"),
        ("listener.name.lna.max.connections=1", "listener.name.lna.max.connections names the listener LNA"),
        ("listener.name.plaintext.plain.max.connections=1", "names the listener PLAINTEXT.PLAIN"),
        ("listener.name.plaintext.max.connections=x", "listener.name.plaintext.max.connections must be a whole"),
        ("listener.name.plaintext.num.partitions=1", "does not ignore it"),
    ];
    for (text, part) in cases {
        let error = load(text).unwrap_err();
        assert!(error.contains(part), "{text}: {error}");
    }
}

#[test]
fn an_override_applies_to_its_listener_or_mechanism_only() {
    let text = "sasl.kerberos.kinit.cmd=all\nlistener.name.out_side.sasl.kerberos.kinit.cmd=listener";
    let mut settings = load(&format!("{TWO}{text}")).unwrap();
    let variable = "AILURUS_LISTENER_NAME_OUT_SIDE_SCRAM_SHA_256_SASL_KERBEROS_KINIT_CMD";
    assert_eq!(settings.load_environment([(variable.to_owned(), "mechanism".to_owned())], &[]), Ok(Vec::new()));
    settings.check().unwrap();
    let views = [
        (settings.of_listener("LAN"), "all"),
        (settings.of_mechanism("LAN", "SCRAM-SHA-256"), "all"),
        (settings.of_listener("OUT_SIDE"), "listener"),
        (settings.of_mechanism("OUT_SIDE", "PLAIN"), "listener"),
        (settings.of_mechanism("OUT_SIDE", "SCRAM-SHA-256"), "mechanism"),
    ];
    for (view, expected) in views {
        assert_eq!(view.get("sasl.kerberos.kinit.cmd").as_deref(), Some(expected));
    }
    let typo = ("AILURUS_LISTENER_NAME_LAN_SSL_CLIENT_AUHT".to_owned(), "required".to_owned());
    assert!(settings.load_environment([typo], &[]).is_err());
}

#[test]
fn the_limit_of_a_listener_is_altered_and_described() {
    const NAME: &str = "listener.name.lan.max.connections";
    let mut settings = load(&format!("{TWO}max.connections=9\n{NAME}=5")).unwrap();
    assert_eq!(["LAN", "OUT_SIDE"].map(|name| settings.listener_value(name, "max.connections")), [Some("5"), None]);
    assert!(describe_cluster(&settings, None).is_empty());
    let altered = replace_broker(Brokers::All, &[(NAME.to_owned(), Some("7".to_owned()))], &settings).unwrap();
    assert!(settings.set_dynamic(&altered, &Texts::new()).is_empty());
    assert_eq!(settings.listener_value("LAN", "max.connections"), Some("7"));
    let [entry] = &describe_broker(&settings, Some(&[NAME]))[..] else { panic!("one setting was asked for") };
    let values: Vec<_> = entry.synonyms.iter().map(|synonym| synonym.value.as_deref().unwrap()).collect();
    assert_eq!((&*entry.name, values), (NAME, vec!["7", "5"]));
    assert_eq!(describe_cluster(&settings, None).len(), 1);
}
