//! Tests of settings that would not do what their author expects.

use ailurus_settings::BrokerSettings;
use ailurus_settings::registry::broker_settings;

use crate::forms::four_forms;

/// Returns the outcome of `pairs`, which are separated by spaces, in each of the four forms.
fn in_each_form(pairs: &str) -> [Result<BrokerSettings, String>; 4] {
    [0, 1, 2, 3].map(|form| {
        let mut settings = BrokerSettings::default();
        for (name, value) in pairs.split(' ').map(|pair| pair.split_once('=').expect("NAME=VALUE")) {
            four_forms(name, value)[form].load(&mut settings).map_err(|error| error.to_string())?;
        }
        Ok(settings)
    })
}

fn variables(pairs: &str) -> Vec<(String, String)> {
    let pairs = pairs.split_whitespace().map(|pair| pair.split_once('=').expect("NAME=VALUE"));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[test]
fn a_misspelt_setting_of_security_is_refused_with_a_suggestion() {
    for (typo, meant) in [
        ("authorizer.class", "authorizer.class.name"),
        ("autorizer.class", "authorizer.class.name"),
        ("authoriser.class.name", "authorizer.class.name"),
        ("ssl.client.authentication", "ssl.client.auth"),
        ("kafka.ssl.client.auth", "ssl.client.auth"),
        ("sasl.enabled.mechanism", "sasl.enabled.mechanisms"),
        ("super.user", "super.users"),
        ("superusers", "super.users"),
        ("allow.everyone.if.no.acl", "allow.everyone.if.no.acl.found"),
        ("cluster.tls.mode", "cluster.ssl.mode"),
        ("listener", "listeners"),
        ("audit.enabled", "audit.enable"),
        ("controller.listener.name", "controller.listener.names"),
        ("listener.name.lan.ssl.client.auht", "listener.name.lan.ssl.client.auth"),
    ] {
        for outcome in in_each_form(&format!("{typo}=hunter2")) {
            let error = outcome.unwrap_err();
            assert!(error.ends_with(&format!("did you mean {meant}?")) && !error.contains("hunter2"), "{error}");
        }
    }
}

#[test]
fn a_setting_of_security_without_one_of_its_letters_is_refused() {
    let prefixes = ["authorizer.", "super.", "allow.", "ssl.client.", "cluster.ssl.mode", "listener", "admin.tls."];
    for prefix in prefixes {
        assert!(broker_settings().any(|row| row.name.starts_with(prefix)), "no setting begins with {prefix}");
    }
    for row in broker_settings().filter(|row| prefixes.iter().any(|prefix| row.name.starts_with(prefix))) {
        for place in 0..row.name.len() {
            let typo = format!("{}{}", &row.name[..place], &row.name[place + 1..]);
            let [.., variable] = four_forms(&typo, "x");
            assert!(variable.load(&mut BrokerSettings::default()).is_err(), "{variable:?}");
        }
    }
}

#[test]
fn variables_of_other_programs_do_no_harm() {
    let services = "PORT=tcp://a:1 SERVICE_HOST=a SERVICE_PORT_SASL_SSL=1 SSL_PORT=tcp://a:1 SASL_SERVICE_HOST=a \
                    TLS_PORT_9093_TCP_ADDR=a ENV_AILURUS_SSL_CLIENT_AUTH=required";
    for prefix in ["AILURUS_", "KAFKA_"] {
        let all: Vec<_> =
            variables(services).into_iter().map(|(name, value)| (prefix.to_owned() + &name, value)).collect();
        let mut settings = BrokerSettings::default();
        settings.load_kafka_environment(&all, &|path| Err(path.to_owned())).unwrap();
        assert_eq!(settings, BrokerSettings::default());
        assert_eq!(BrokerSettings::default().load_environment(all, &[]), Ok(Vec::new()));
    }
    let strangers = variables("AILURUS_BIN=a AILURUS_CLUSTER_MODE=a AILURUS_PORT=1 AILURUS_LISTENER= ailurus_shards=1");
    assert_eq!(BrokerSettings::default().load_environment(strangers, &[]).unwrap().len(), 5);
    let error = BrokerSettings::default().load_environment(variables("ailurus_super_users=User:a"), &[]).unwrap_err();
    assert!(error.to_string().contains("write AILURUS_ in upper case"), "{error}");
}

#[test]
fn members_of_a_kafka_cluster_are_told_from_single_brokers() {
    let own =
        "listeners=PLAINTEXT://:9092,C://:9093 controller.listener.names=C advertised.listeners=PLAINTEXT://me:9092";
    for (pairs, is_member) in [
        ("zookeeper.connect=zk:2181", true),
        ("broker.id=1 zookeeper.connect=localhost:2181 offsets.topic.replication.factor=1", true),
        ("broker.id=0 zookeeper.connect=localhost:2181", true),
        ("broker.id=0 zookeeper.connect=zk:2181 offsets.topic.replication.factor=1", true),
        ("broker.id=0 zookeeper.connect=localhost:1,localhost:2 offsets.topic.replication.factor=1", true),
        ("broker.id=0 zookeeper.connect=localhost:2181 offsets.topic.replication.factor=1", false),
        ("zookeeper.connect=", false),
        ("zookeeper.connect=zk:2181 cluster.seeds=a:7092", false),
        ("process.roles=broker", true),
        ("process.roles=controller", true),
        ("process.roles=controller,broker", false),
        ("node.id=1 controller.quorum.voters=1@a:9093,2@b:9093", true),
        ("node.id=2 controller.quorum.voters=1@localhost:9093", true),
        ("node.id=1 controller.quorum.voters=1@a:9093", false),
        ("node.id=1 controller.quorum.voters=1@a:9093 default.replication.factor=3", true),
        ("controller.quorum.voters=1@a:9093", true),
        ("controller.quorum.bootstrap.servers=localhost:9093", false),
        (&format!("{own} controller.quorum.bootstrap.servers=me:9093"), false),
        (&format!("{own} controller.quorum.bootstrap.servers=other:9093"), true),
        (&format!("{own} controller.quorum.bootstrap.servers=localhost:9094"), true),
        (&format!("{own} controller.quorum.bootstrap.servers=me:9093,other:9093"), true),
    ] {
        for outcome in in_each_form(pairs) {
            let sign = outcome.map_or_else(Some, |settings| settings.kafka_membership());
            assert_eq!(sign.is_some(), is_member, "{pairs}: {sign:?}");
        }
    }
}

#[test]
fn settings_that_others_make_useless_cause_a_warning() {
    let authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";
    for (pairs, part) in [
        ("unclean.leader.election.enable=true", "until an operator runs `ailurus partition recover`"),
        ("num.io.threads=1 num.network.threads=1", "num.io.threads, num.network.threads have no effect"),
        ("ssl.client.auth=required", "has the protocol SSL or SASL_SSL"),
        ("ssl.client.auth=required listeners=SSL://:1", ""),
        ("listener.name.plaintext.ssl.client.auth=required listeners=SSL://:1,PLAINTEXT://:2", "protocol SSL or"),
        ("sasl.enabled.mechanisms=PLAIN", "has the protocol SASL_PLAINTEXT or SASL_SSL"),
        ("super.users=User:a", "Without authorizer.class.name"),
        (&format!("super.users=User:a {authorizer}"), ""),
        (&format!("super.users=User:a,User:b {authorizer}"), "separate principals with semicolons"),
        ("cluster.ssl.principals=CN=a", "Without cluster.ssl.mode"),
        ("audit.file.dir=/a", "Without audit.enable"),
        ("log.retention.ms=1 log.retention.hours=2", "log.retention.hours has no effect"),
        ("node.id=1 broker.id=2", "broker.id has no effect"),
        ("node.id=1 broker.id=1", ""),
        ("broker.rack=\"a\"", "has quotes around its value"),
        ("sasl.bootstrap.user=User:a", "begins with User:"),
    ] {
        for outcome in in_each_form(pairs) {
            let warnings = outcome.unwrap().warnings();
            assert_eq!(warnings.len(), usize::from(!part.is_empty()), "{pairs}: {warnings:?}");
            assert!(warnings.concat().contains(part), "{pairs}: {warnings:?}");
        }
    }
    let mut settings = BrokerSettings::default();
    settings.load_properties("f", b"shards=1\nshards=2\ntransaction.max.timeout.m=1").unwrap();
    let warnings = settings.warnings().join("\n");
    assert!(warnings.contains("more than once") && warnings.contains("did you mean transaction.max.timeout.ms?"));
}

#[test]
fn settings_and_files_of_other_products_get_advice() {
    for (text, part) in [
        ("port=9092", "write listeners="),
        ("host.name=a", "write listeners="),
        ("advertised.host.name=a", "write advertised.listeners="),
        ("confluent.support.metrics.enable=true", "Confluent Platform"),
        ("node.id\u{200b}=1", "node.id\\u{200b}; did you mean node.id?"),
        ("log.dirs=C:\\users", "f:1: \\u must be followed by"),
    ] {
        let error = BrokerSettings::default().load_properties("f", text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(part), "{text}: {error}");
    }
    for (file, text, part) in [
        ("a", "shards =\u{a0}1", "no-break space"),
        ("a.YML", "- a", "YAML is not read"),
        ("a.conf", "# b\nredpanda:\n  node_id: 1", "YAML is not read"),
        ("a", "{\"shards\": 1}", "JSON is not read"),
        ("a", "listeners=PLAINTEXT://:9092", "its name must end in .properties"),
    ] {
        let error = BrokerSettings::default().load_file(file, text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(part), "{text}: {error}");
    }
}
