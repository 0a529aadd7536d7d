//! Tests of the variables of Kafka's container images.

use ailurus_settings::{BrokerSettings, Layer, registry};

const KAFKA_NAMES: &str = include_str!("../../testdata/kafka-4-broker-names.txt");
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SASL: &str = "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092";
const TLS: &str = "KAFKA_LISTENERS=SSL://:9092";
const JAAS_FILE: &str = "KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=/jaas";
const LISTED_USERS: &str = "listener.name.sasl_plaintext.plain.sasl.jaas.config";

/// Returns the pairs of `NAME=VALUE | NAME=VALUE`.
fn pairs(text: &str) -> Vec<(String, String)> {
    let pairs = text.split(" | ").filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').expect("a pair"));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Loads the variables as a start does, on a machine that has only these `files`.
fn load(variables: &str, files: &[(&str, &str)]) -> Result<BrokerSettings, String> {
    let read = |path: &str| {
        let file = files.iter().find(|(name, _)| *name == path);
        file.map(|(_, text)| text.as_bytes().to_vec()).ok_or_else(|| format!("cannot read {path}"))
    };
    let (mut settings, mut variables) = (BrokerSettings::default(), pairs(variables));
    let mut all = || {
        if let Ok(file) = read("server.properties") {
            settings.load_properties("server.properties", &file)?;
        }
        settings.load_value_files(&mut variables, &read)?;
        settings.load_environment(variables.clone(), &[])?;
        settings.load_kafka_environment(&variables, &read)?;
        settings.respell_overrides();
        settings.check()
    };
    all().map_err(|error| error.to_string())?;
    Ok(settings)
}

/// Checks that the variables lead to the `expected` settings. An empty value stands for none.
#[track_caller]
fn gives(variables: &str, files: &[(&str, &str)], expected: &str) -> BrokerSettings {
    let settings = load(variables, files).unwrap_or_else(|error| panic!("{variables}: {error}"));
    for (name, value) in pairs(expected) {
        let found = settings.get(&name).or_else(|| settings.chosen(&name).map(str::to_owned));
        assert_eq!(found.unwrap_or_default(), value, "{name} with {variables}");
    }
    settings
}

/// Checks that the variables stop a start with an error that has `part`, and not the password.
#[track_caller]
fn stops(variables: &str, files: &[(&str, &str)], part: &str) {
    let Err(error) = load(variables, files) else { panic!("{variables} is accepted") };
    assert!(error.contains(part) && !error.contains("hunter2"), "{variables}: {error}");
}

#[test]
fn names_and_values_are_read_as_in_the_images() {
    let scram = "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=a";
    for (variables, expected) in [
        ("KAFKA_NUM_PARTITIONS=3", "num.partitions=3"),
        ("KAFKA_CFG_NUM_PARTITIONS=3", "num.partitions=3"),
        ("KAFKA_num.partitions=3", "num.partitions=3"),
        ("KAFKA_NUM_PARTITIONS= | CLUSTER_ID=", "num.partitions=1 | cluster.id="),
        ("KAFKA_AUTO_CREATE_TOPICS_ENABLE=False", "auto.create.topics.enable=false"),
        ("KAFKA_LOGS_DIRS=/a | KAFKA_MAX_MESSAGE_BYTES=7", "log.dirs=/a | message.max.bytes=7"),
        ("KAFKA_LOG_DIR=/a", "log.dirs=/a"),
        ("KAFKA_LOG_DIR=/a | KAFKA_CFG_NODE_ID=0", "log.dirs=ailurus-data"),
        ("CLUSTER_ID=abcdefghijklmnopqrstuv", "cluster.id=abcdefghijklmnopqrstuv"),
        ("KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv", "cluster.id=abcdefghijklmnopqrstuv"),
        ("CLUSTER_ID=production | KAFKA_CLUSTER_ID=lkc-1", "cluster.id="),
        ("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1,SSL://b:2,", "listeners=PLAINTEXT://:1,SSL://:2"),
        (&format!("{SASL} | KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG=a"), scram),
        (&format!("{SASL} | KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SCRAM_SHA_256_SASL_JAAS_CONFIG=a"), scram),
        ("KAFKA_SSL_KEYSTORE_KEY=a\\nb", "ssl.keystore.key=a\nb"),
        ("KAFKA_SASL_JAAS_CONFIG=m \\\n  a=\\\"\\u00e4\\\\n\\\";\\", "sasl.jaas.config=m a=\"ä\\n\";"),
    ] {
        gives(variables, &[], expected);
    }
    stops("KAFKA_NUM_PARTITIONS=many", &[], "KAFKA_NUM_PARTITIONS");
    stops("KAFKA_NODE_ID_COMMAND=hostname", &[], "no shell commands");
}

#[test]
fn the_variables_rank_between_the_file_and_those_of_ailurus() {
    let file = [("server.properties", "num.partitions=2"), ("/five", "5\n")];
    for (variables, expected) in [
        ("", "num.partitions=2"),
        ("KAFKA_NUM_PARTITIONS=3", "num.partitions=3"),
        ("KAFKA_NUM_PARTITIONS=3 | AILURUS_NUM_PARTITIONS=4", "num.partitions=4"),
        ("KAFKA_NUM_PARTITIONS=many | AILURUS_NUM_PARTITIONS=4", "num.partitions=4"),
        ("KAFKA_NUM_PARTITIONS=3 | AILURUS_NUM_PARTITIONS_FILE=/five", "num.partitions=5"),
        ("KAFKA_LOG_RETENTION_MS=1 | AILURUS_LOG_RETENTION_HOURS=1", "log.retention.ms=3600000"),
        ("KAFKA_LOG_RETENTION_HOURS=1 | AILURUS_LOG_RETENTION_MS=1", "log.retention.ms=1"),
        ("KAFKA_NODE_ID=1 | AILURUS_BROKER_ID=2", "node.id=2"),
        ("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1 | AILURUS_LISTENERS=PLAINTEXT://b:2", "listeners=PLAINTEXT://b:2"),
    ] {
        gives(variables, &file, expected);
    }
    stops("AILURUS_NUM_PARTITIONS_FILE=/five | AILURUS_NUM_PARTITIONS=4", &file, "is set too");
    stops("AILURUS_AUTHORIZER_CLASS_NAME_FILE=/a", &[("/a", "\n")], "/a is empty");
    stops("AILURUS_SASL_BOOTSTRAP_PASSWORD_FILE=/missing", &file, "cannot read /missing");
}

#[test]
fn the_aliases_of_bitnami_win_over_its_own_variables() {
    let sasl = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 | KAFKA_CLIENT_USERS=a | KAFKA_CLIENT_PASSWORDS=x";
    let voters = "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1 | KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:1,2@d:1";
    for (variables, expected) in [
        ("KAFKA_CFG_NUM_PARTITIONS=3 | KAFKA_NUM_PARTITIONS=4", "num.partitions=4"),
        ("KAFKA_CFG_NUM_PARTITIONS=many | KAFKA_NUM_PARTITIONS=4", "num.partitions=4"),
        ("KAFKA_CFG_NUM_PARTITIONS=3 | KAFKA_NUM_PARTITIONS=", "num.partitions=3"),
        ("KAFKA_CFG_LOG_DIRS=/a | KAFKA_LOGS_DIRS=/b", "log.dirs=/b"),
        ("KAFKA_MESSAGE_MAX_BYTES=7 | KAFKA_MAX_MESSAGE_BYTES=8", "message.max.bytes=7"),
        ("KAFKA_LOG_SEGMENT_BYTES=7000000 | KAFKA_SEGMENT_BYTES=8000000", "log.segment.bytes=7000000"),
        (voters, "cluster.seeds=c:1,d:1"),
        (&format!("{sasl} | KAFKA_BROKER_USER=b | KAFKA_BROKER_PASSWORD=y"), "sasl.bootstrap.users=b=y"),
        // Bitnami's image does not read this variable without its prefix.
        ("KAFKA_CFG_BROKER_RACK=a | KAFKA_BROKER_RACK=b", "broker.rack=a"),
    ] {
        gives(variables, &[], expected);
    }
}

#[test]
fn variables_of_bitnami_name_files_with_their_values() {
    const MECHANISMS: &str = "KAFKA_CFG_SASL_ENABLED_MECHANISMS_FILE";
    let jaas = format!("KafkaServer {{ {PLAIN} user_a=\"x\"; }};");
    let files = [
        ("/plain", "PLAIN\n"),
        ("/empty", "\n"),
        ("/listeners", "PLAINTEXT://:1"),
        ("/voters", "1@a:1,2@b:1"),
        ("/options", "-Djava.security.auth.login.config=/jaas"),
        ("/jaas", &jaas),
        ("/path", "/mounted"),
        ("/mounted/certs/kafka.keystore.pem", ""),
    ];
    let tls = "KAFKA_CFG_LISTENERS=SSL://:9092";
    for (variables, expected) in [
        (&format!("{SASL} | {MECHANISMS}=/plain")[..], "sasl.enabled.mechanisms=PLAIN"),
        (
            &format!("{SASL} | {MECHANISMS}=/plain | KAFKA_CFG_SASL_ENABLED_MECHANISMS=x"),
            "sasl.enabled.mechanisms=PLAIN",
        ),
        (&format!("{SASL} | {MECHANISMS}="), "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("KAFKA_CFG_LISTENERS_FILE=/listeners", "listeners=PLAINTEXT://:1"),
        ("KAFKA_CFG_LISTENERS_FILE=/listeners | KAFKA_LISTENERS=PLAINTEXT://:2", "listeners=PLAINTEXT://:2"),
        ("KAFKA_CFG_LISTENERS_FILE=/missing | KAFKA_LISTENERS=PLAINTEXT://:2", "listeners=PLAINTEXT://:2"),
        ("KAFKA_CFG_LOG_SEGMENT_BYTES_FILE=/missing | KAFKA_SEGMENT_BYTES=8000000", "log.segment.bytes=8000000"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS_FILE=/voters", "cluster.seeds=a:1,b:1"),
        (&format!("{tls} | KAFKA_TLS_TRUSTSTORE_FILE_FILE=/path"), "ssl.truststore.location=/mounted"),
        (
            &format!("{tls} | KAFKA_TLS_TYPE=PEM | KAFKA_MOUNTED_CONF_DIR_FILE=/path"),
            "ssl.keystore.location=/mounted/certs/kafka.keystore.pem",
        ),
    ] {
        gives(variables, &files, expected);
    }
    let users = format!("{LISTED_USERS}={PLAIN} user_a=\"x\";");
    assert_eq!(gives(&format!("{SASL} | KAFKA_OPTS_FILE=/options"), &files, &users).warnings(), [""; 0]);
    stops(&format!("{MECHANISMS}=/missing"), &files, "cannot read /missing");
    stops("KAFKA_CFG_LISTENERS_FILE=/missing | KAFKA_LISTENERS=", &files, "cannot read /missing");
    stops(&format!("{MECHANISMS}=/empty"), &files, "/empty is empty");
    stops(&format!("{MECHANISMS}=/voters"), &files, MECHANISMS);
    stops("KAFKA_CFG_SSL_CLIENT_AUHT_FILE=/plain", &files, "KAFKA_CFG_SSL_CLIENT_AUHT_FILE");
}

#[test]
fn the_quorum_becomes_the_seeds() {
    let node = |id: i32, roles: &str, listeners: &str, rest: &str| {
        format!(
            "KAFKA_NODE_ID={id} | KAFKA_PROCESS_ROLES={roles} | KAFKA_LISTENERS={listeners} | \
             KAFKA_CONTROLLER_LISTENER_NAMES=C | KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://me:9092 | {rest}"
        )
    };
    let combined = |id, rest: &str| node(id, "broker,controller", "PLAINTEXT://:9092,C://:9093", rest);
    let voters = |list: &str| format!("KAFKA_CONTROLLER_QUORUM_VOTERS={list}");
    let servers = |list: &str| format!("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS={list}");
    let (three, all) = (voters("0@a:9093, 1@b:9093,2@[::2]:9093"), "a:9093,b:9093,[::2]:9093");
    let with_acls = "KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for (variables, seeds, listener, advertised) in [
        (combined(1, &voters("1@localhost:9093")), "", "localhost:9093", ""),
        (combined(1, &voters("1@a:9093")), "", "0.0.0.0:9093", "a:9093"),
        (combined(1, &format!("{} | {with_acls}", voters("1@a:9093"))), "", "", ""),
        (combined(1, &servers("localhost:9093")), "", "localhost:9093", ""),
        (combined(0, &three), all, "0.0.0.0:9093", "a:9093"),
        (combined(2, &three), all, "0.0.0.0:9093", "[::2]:9093"),
        (combined(1, &servers("me:9093,b:9093")), "me:9093,b:9093", "0.0.0.0:9093", "me:9093"),
        (node(4, "broker", "PLAINTEXT://:9092", &three), all, "0.0.0.0:7092", "me:7092"),
        (node(4, "broker", "PLAINTEXT://:9092", &voters("1@a:9093")), "a:9093", "0.0.0.0:7092", "me:7092"),
        (combined(1, &format!("{three} | AILURUS_CLUSTER_SEEDS=x:1")), "x:1", "", ""),
    ] {
        let expected =
            format!("cluster.seeds={seeds} | cluster.listener={listener} | cluster.advertised.listener={advertised}");
        let settings = gives(&variables, &[], &expected);
        assert_eq!((settings.is_single_kafka_node(), settings.kafka_membership()), (seeds.is_empty(), None));
    }
    stops(&node(1, "controller", "C://:9093", &three), &[], "every node of Ailurus is a broker");
    stops(&combined(1, &voters("x@a:9093")), &[], "ID@HOST:PORT");
    stops(&combined(1, &voters("1@a")), &[], "KAFKA_CONTROLLER_QUORUM_VOTERS");
}

#[test]
fn only_a_single_broker_starts_with_the_variables_for_zookeeper() {
    for (id, factor, starts) in [(0, 1, true), (1, 1, true), (2, 1, false), (0, 3, false), (1, 3, false)] {
        let variables = format!(
            "KAFKA_ZOOKEEPER_CONNECT=zk:2181 | KAFKA_BROKER_ID={id} | KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR={factor}"
        );
        assert_eq!(load(&variables, &[]).unwrap().kafka_membership().is_none(), starts, "{variables}");
    }
}

#[test]
fn a_jaas_file_lists_the_users_of_each_listener() {
    let variables = format!("{SASL} | {JAAS_FILE}");
    let section = |name: &str, user: &str| format!("// {user}\n{name} {{ {PLAIN} user_{user}=\"hunter2\"; }};\n");
    for (text, user) in [
        (section("KafkaClient", "a") + &section("KafkaServer", "b"), "b"),
        (section("KafkaServer", "a") + &section("sasl_plaintext.KafkaServer", "b"), "b"),
        (section("other.KafkaServer", "b") + &section("KafkaServer", "a"), "a"),
    ] {
        let expected = format!("{LISTED_USERS}={PLAIN} user_{user}=\"hunter2\";");
        let warnings = gives(&variables, &[("/jaas", &text)], &expected).warnings().concat();
        assert!(!warnings.contains("KAFKA_OPTS"), "it is not ignored: {warnings}");
    }
    let file = [("/jaas", &section("KafkaServer", "a")[..])];
    gives(&format!("{variables} | AILURUS_SASL_JAAS_CONFIG=own"), &file, &format!("{LISTED_USERS}="));
    assert!(load(&variables, &[("/jaas", "")]).unwrap().warnings().concat().contains("no section KafkaServer"));
    stops(&variables, &[], "cannot read /jaas");
    stops(&variables, &[("/jaas", "KafkaServer { m p=\"hunter2")], "a JAAS file has sections");
    stops(&variables, &[("/jaas", "KafkaServer { Ldap required p=\"hunter2\"; };")], "only the login modules");
    gives(JAAS_FILE, &[], "sasl.jaas.config=");
}

#[test]
fn a_jaas_file_and_the_options_of_java_configure_kerberos() {
    const ENTRY: &str = "com.sun.security.auth.module.Krb5LoginModule required keyTab=\"/keytab\";";
    const MECHANISMS: &str = "listener.name.sasl_plaintext.sasl.enabled.mechanisms";
    const LOGIN: &str = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config";
    let (text, variables) = (format!("KafkaServer {{ {ENTRY} }};"), format!("{SASL} | KRB5_CONFIG=/mit | {JAAS_FILE}"));
    for (more, expected) in [
        ("", &format!("{LOGIN}={ENTRY} | {MECHANISMS}=GSSAPI | sasl.kerberos.config=/mit")[..]),
        (" -Djava.security.krb5.conf=/java", "sasl.kerberos.config=/java"),
        (" -Djava.security.krb5.realm=R", "sasl.kerberos.default.realm=R"),
        (" | AILURUS_SASL_KERBEROS_CONFIG=/own", "sasl.kerberos.config=/own"),
        (" | KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", &format!("{MECHANISMS}= | sasl.kerberos.config=")),
        (&format!(" | KAFKA_SASL_JAAS_CONFIG={ENTRY}"), &format!("{LOGIN}=")),
    ] {
        let warnings = gives(&format!("{variables}{more}"), &[("/jaas", &text)], expected).warnings().concat();
        assert_eq!(warnings.contains("has GSSAPI in"), more.contains("PLAIN"), "{warnings}");
    }
}

#[test]
fn mirrors_get_their_kerberos_configuration_without_a_listener() {
    let variables = "AILURUS_MIRROR_KERBEROS_ALLOWED_FILES=/keytab | KAFKA_OPTS=-Djava.security.krb5.conf=/java";
    assert_eq!(gives(variables, &[], "sasl.kerberos.config=/java").warnings(), [""; 0]);
}

#[test]
fn the_kerberos_settings_of_clients_do_not_stop_a_start() {
    for variable in ["SERVICE_NAME=kafka", "SERVICENAME=kafka", "CONF=/a", "KEYTAB=/a", "TICKET_RENEW_JITTER=x"] {
        let variables = format!("{SASL} | KAFKA_SASL_KERBEROS_{variable}");
        gives(&variables, &[], "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512");
    }
    let file = [("server.properties", "sasl.kerberos.ticket.renew.window.factor=0.8")];
    assert!(gives(SASL, &file, "").warnings().concat().contains("window.factor has no effect"));
}

#[test]
fn the_path_of_a_jaas_file_may_be_quoted() {
    const OPTION: &str = "-Djava.security.auth.login.config";
    let text = format!("KafkaServer {{ {PLAIN} user_a=\"x\"; }};");
    for (options, path) in [
        (format!("-Xmx1g {OPTION}=\"/my files/jaas\" -Da=b"), "/my files/jaas"),
        (format!("{OPTION}=='file:/a - b/jaas'"), "/a - b/jaas"),
        (format!("-Da='b c' \"{OPTION}=/my  files/jaas\""), "/my  files/jaas"),
        (format!("-Da=it's {OPTION}=/o'neill/jaas x"), "/o'neill/jaas"),
        // Docker keeps the quotes around a whole value.
        (format!("\"-Xmx1g {OPTION}=/jaas -Da=b\""), "/jaas"),
        (format!("{OPTION}=/first\n{OPTION}=/last"), "/last"),
    ] {
        let expected = format!("{LISTED_USERS}={PLAIN} user_a=\"x\";");
        gives(&format!("{SASL} | KAFKA_OPTS={options}"), &[(path, &text)], &expected);
    }
}

#[test]
fn the_users_of_bitnami_serve_for_plain_and_scram() {
    let with = |rest: &str| format!("KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 | {rest}");
    let two = format!("sasl.bootstrap.users=a=x\nb=y | {LISTED_USERS}={PLAIN} \"user_a\"=\"x\" \"user_b\"=\"y\";");
    for (rest, expected) in [
        ("KAFKA_CLIENT_USERS=a,b | KAFKA_CLIENT_PASSWORDS=x;y", &two[..]),
        ("KAFKA_CLIENT_USERS=a b | KAFKA_CLIENT_PASSWORDS=old | KAFKA_CLIENT_PASSWORDS_FILE=/secret", &two),
        ("KAFKA_CLIENT_PASSWORDS=x", "sasl.bootstrap.users=user=x"),
        ("KAFKA_CLIENT_PASSWORDS=x | KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN", "sasl.bootstrap.users="),
    ] {
        gives(&with(rest), &[("/secret", "x,y\n")], expected);
    }
    let without_users = gives(&with(""), &[], &format!("sasl.bootstrap.users= | {LISTED_USERS}="));
    assert!(without_users.warnings().concat().contains("default user is not created"));
    stops(&with("KAFKA_CLIENT_USERS=a,b | KAFKA_CLIENT_PASSWORDS=hunter2"), &[], "has 2 names");
    stops(&with("KAFKA_CLIENT_PASSWORDS_FILE=/missing"), &[], "cannot read /missing");
}

#[test]
fn certificates_are_found_where_the_images_look() {
    let paths = ["keystore.pem", "keystore.key", "truststore.pem"];
    let paths = paths.map(|name| format!("/bitnami/kafka/config/certs/kafka.{name}"));
    let files = paths.each_ref().map(|path| (&path[..], ""));
    let [chain, key, trusted] = &paths;
    let bitnami = "KAFKA_CFG_LISTENERS=SSL://:9092 | KAFKA_TLS_TYPE=PEM";
    let stores =
        format!("ssl.keystore.location={chain} | ssl.keystore.key.location={key} | ssl.truststore.location={trusted}");
    for (rest, expected) in [
        ("", &stores[..]),
        ("", "ssl.client.auth=required"),
        ("KAFKA_TLS_CLIENT_AUTH=none", "ssl.client.auth=none"),
        ("KAFKA_TLS_SSL_CLIENT_AUTH=requested", "listener.name.ssl.ssl.client.auth=requested"),
        ("KAFKA_TLS_TRUSTSTORE_FILE=/ca", "ssl.truststore.location=/ca"),
        ("KAFKA_CFG_SSL_KEYSTORE_LOCATION=/own", "ssl.keystore.location=/own | ssl.keystore.key.location="),
    ] {
        gives(&format!("{bitnami} | {rest}"), &files, expected);
    }
    stops(bitnami, &[], "no readable kafka.keystore.pem");
    stops(&format!("{bitnami} | KAFKA_TLS_CLIENT_AUTH=yes"), &files, "KAFKA_TLS_CLIENT_AUTH");
    let java = "/bitnami/kafka/config/certs/kafka.keystore.jks";
    gives(
        "KAFKA_CFG_LISTENERS=SSL://:9092 | KAFKA_CERTIFICATE_PASSWORD=x | KAFKA_CFG_SSL_KEY_PASSWORD=y",
        &[(java, "")],
        &format!(
            "ssl.keystore.location={java} | ssl.keystore.password=x | ssl.truststore.password=x | ssl.key.password=y"
        ),
    );

    let apache = "KAFKA_LISTENERS=SSL://:9092 | KAFKA_SSL_KEYSTORE_FILENAME=a.pem | KAFKA_SSL_KEY_CREDENTIALS=word";
    let expected = "ssl.keystore.location=/etc/kafka/secrets/a.pem | ssl.key.password=x | ssl.client.auth=none";
    gives(apache, &[("/etc/kafka/secrets/word", "x\n")], expected);
    stops(apache, &[], "KAFKA_SSL_KEY_CREDENTIALS");
}

#[test]
fn the_usual_options_of_javas_tls_start_with_a_warning() {
    for variable in [
        "KAFKA_SSL_PROTOCOL=TLS",
        "KAFKA_SSL_PROTOCOL=TLSv1.3",
        "KAFKA_CFG_SSL_PROTOCOL=TLSv1.2",
        "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=HTTPS",
        "KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=https",
        "KAFKA_SSL_KEYMANAGER_ALGORITHM=SunX509",
        "KAFKA_CFG_SSL_TRUSTMANAGER_ALGORITHM=PKIX",
        "KAFKA_SSL_SECURE_RANDOM_IMPLEMENTATION=SHA1PRNG",
        "KAFKA_ENABLE_FIPS=false",
        "KAFKA_OPTS=-Djdk.tls.ephemeralDHKeySize=2048 -Djdk.tls.client.protocols=TLSv1.3 -Dcom.redhat.fips=false",
        "KAFKA_OPTS=-Djdk.tls.server.protocols=TLSv1.3,TLSv1.2 -Djdk.tls.disabledAlgorithms='SSLv3, TLSv1.1, RC4'",
    ] {
        let settings = gives(&format!("{TLS} | {variable}"), &[], "ssl.enabled.protocols=TLSv1.2,TLSv1.3");
        assert!(settings.warnings().concat().contains(&pairs(variable)[0].0), "{variable}");
    }
    // Outside Bitnami's image, this variable is meant for other programs.
    gives(&format!("{TLS} | JAVA_TOOL_OPTIONS=-Dcom.redhat.fips=true"), &[], "");
}

#[test]
fn stricter_options_of_javas_tls_stop_a_broker_with_tls() {
    for variable in [
        "KAFKA_SSL_PROTOCOL=TLSv1.4",
        "KAFKA_SSL_KEYMANAGER_ALGORITHM=BCFIPS",
        "KAFKA_CFG_SSL_TRUSTMANAGER_ALGORITHM=Spiffe",
        "KAFKA_SSL_SECURE_RANDOM_IMPLEMENTATION=PKCS11",
        "KAFKA_ENABLE_FIPS=true",
        "KAFKA_OPTS=-Dpassword=hunter2 -Djdk.tls.server.protocols=TLSv1.3",
        "KAFKA_OPTS=-Djdk.tls.disabledAlgorithms=\"SSLv3, TLSv1.2\"",
        "KAFKA_OPTS=-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384",
        "KAFKA_OPTS=-Djava.security.properties==/fips.security",
        "KAFKA_JVM_PERFORMANCE_OPTS=-Dorg.bouncycastle.fips.approved_only=true",
        "JAVA_TOOL_OPTIONS=-Dcom.redhat.fips=true | KAFKA_CFG_NODE_ID=0",
    ] {
        gives(variable, &[], "");
        for with_tls in [TLS, "AILURUS_CLUSTER_SSL_MODE=require", "AILURUS_ADMIN_TLS_ENABLE=true"] {
            stops(&format!("{with_tls} | {variable}"), &[], &pairs(variable)[0].0);
        }
    }
    let between_brokers = "AILURUS_CLUSTER_SSL_MODE=require | KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM";
    stops(&format!("{between_brokers}=HTTPS"), &[], "cluster.ssl.principals");
    for off in ["", " ", "\"\"", "none"] {
        gives(&format!("{between_brokers}={off}"), &[], "");
    }
}

#[test]
fn each_of_kafkas_security_settings_is_applied_or_refused() {
    let words = ["ssl", "sasl", "security", "authorizer", "super", "principal", "delegation", "acl"];
    // These say how a program logs in to others, or have no meaning without a listener with TLS.
    let of_clients = [
        "sasl.client.",
        "sasl.kerberos.min.",
        "sasl.kerberos.ticket.",
        "sasl.login.",
        "sasl.mechanism.",
        "sasl.oauthbearer.assertion.",
        "sasl.oauthbearer.client.",
        "sasl.oauthbearer.jwt.retriever.",
        "sasl.oauthbearer.scope",
        "sasl.oauthbearer.token.",
        "ssl.endpoint.identification.",
        "ssl.keymanager.",
        "ssl.protocol",
        "ssl.secure.random.",
        "ssl.trustmanager.",
    ];
    let names = KAFKA_NAMES.lines().skip(1).filter(|name| name.split('.').any(|word| words.contains(&word)));
    let names: Vec<&str> = names.filter(|name| !of_clients.iter().any(|start| name.starts_with(start))).collect();
    assert!(names.len() > 40, "{names:?}");
    for (name, prefix) in names.into_iter().flat_map(|name| [(name, "KAFKA_"), (name, "KAFKA_CFG_")]) {
        let variable = format!("{prefix}{}", name.to_uppercase().replace('.', "_"));
        if let Ok(settings) = load(&format!("{variable}=1"), &[]) {
            let is_applied = registry::broker(name).is_some() && settings.chosen(name).is_some();
            assert!(is_applied, "{variable} is ignored");
            assert_eq!(settings.place(Layer::KafkaEnvironment, name), Some(&variable[..]));
        }
    }
    for typo in ["KAFKA_SUPER_USER", "KAFKA_SSL_CLIENT_AUHT", "KAFKA_CFG_TLS_ON", "KAFKA_LISTENER_NAME_A_SSL_X"] {
        stops(&format!("{typo}=hunter2"), &[], typo);
    }
}

#[test]
fn variables_of_clients_and_of_kubernetes_change_nothing() {
    let names = "HOME VERSION BOOTSTRAP_SERVERS BROKERS URL TOPIC GROUP_ID CLIENT_ID ACKS AUTO_OFFSET_RESET USERNAME \
                 PASSWORD SECURITY_PROTOCOL SASL_MECHANISM SASL_USERNAME SASL_PASSWORD SSL_CA_LOCATION SSL_CAFILE \
                 SSL_KEY_LOCATION SSL_ENABLED TLS_ENABLED CLUSTERS_0_NAME SERVICE_HOST SERVICE_PORT UI_PORT PORT \
                 SERVICE_PORT_SASL_SSL SSL_PORT SSL_SERVICE_HOST PORT_9092_TCP SASL_PORT_9094_TCP_ADDR 0_SERVICE_HOST \
                 CONTROLLER_SERVICE_HOST CONTROLLER_PORT METRICS_PORT REST_BOOTSTRAP_SERVERS";
    let others = ["KAFKA_COMPRESSION_TYPE=none".to_owned(), "CLUSTER_ID_FILE=/missing".to_owned()];
    for variable in names.split_whitespace().map(|name| format!("KAFKA_{name}=tcp://10.0.0.7:9092")).chain(others) {
        assert_eq!(load(&variable, &[]), Ok(BrokerSettings::default()), "{variable}");
    }
}

#[test]
fn the_variables_for_the_jvm_share_one_warning_without_values() {
    let settings = load("KAFKA_HEAP_OPTS=hunter2 | KAFKA_OPTS=hunter2 | JMX_PORT=1", &[]).unwrap();
    let expected =
        "Ailurus does not run on a JVM, so these variables are ignored: JMX_PORT, KAFKA_HEAP_OPTS, KAFKA_OPTS";
    assert_eq!(settings.warnings(), [expected]);
}

#[test]
fn variables_without_effect_are_named_and_the_roles_of_a_quorum_are_not() {
    let warnings = |variables: &str| gives(variables, &[], "").warnings().join("\n");
    for variable in ["KAFKA_CREATE_TOPICS", "KAFKA_SSL_PROTOCOL", "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM"] {
        assert!(warnings(&format!("{variable}=x")).contains(variable), "{variable}");
    }
    let node = "KAFKA_NODE_ID=1 | KAFKA_PROCESS_ROLES=broker,controller | KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093";
    assert_eq!(warnings(node), "");
}

#[test]
fn an_incomplete_escape_stops_the_start() {
    assert!(load(r"KAFKA_BROKER_RACK=a\u00", &[]).unwrap_err().starts_with("KAFKA_BROKER_RACK: "));
}
