//! Tests of a `server.properties` of Apache Kafka. Each property is applied, reported as having no
//! effect, or refused.

use ailurus_settings::BrokerSettings;

fn load(text: &str) -> Result<(BrokerSettings, String), String> {
    let mut settings = BrokerSettings::default();
    settings.load_properties("server.properties", text.as_bytes()).map_err(|error| error.to_string())?;
    let idle = settings.warnings().join("\n");
    Ok((settings, idle))
}

/// The settings that a file for a single Kafka 4 broker usually has.
const SINGLE: &str = "
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://broker.example.net:9092,CONTROLLER://broker.example.net:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
num.network.threads=3
socket.send.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/var/lib/data
num.partitions=6
offsets.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
";

#[test]
fn the_file_of_a_single_broker_is_applied() {
    let (settings, idle) = load(SINGLE).unwrap();
    let config = settings.config();
    assert_eq!((config.node_id, config.num_partitions, &*config.log_dirs[0]), (1, 6, "/var/lib/data"));
    let [listener] = &config.client_listeners().unwrap()[..] else { panic!("the controller needs no listener") };
    assert_eq!(listener.endpoint.to_string(), "PLAINTEXT://:9092");
    assert_eq!(listener.advertised.as_ref().unwrap().to_string(), "PLAINTEXT://broker.example.net:9092");
    assert_eq!((settings.check(), config.protection_between_brokers()), (Ok(()), None));
    assert!(idle.contains("num.network.threads") && idle.contains("socket.send.buffer.bytes"));
    assert!(!idle.contains("num.partitions"), "{idle:?}");
    assert_eq!(settings.kafka_membership(), None);
}

#[test]
fn settings_that_are_unsafe_to_ignore_are_refused() {
    let cases = [
        ("ssl.engine.unknown=x", "server.properties:1: ssl.engine.unknown: Ailurus lacks this security setting"),
        ("delegation.unknown=x", "does not ignore it"),
        ("listener.name.lan.ssl.engine.unknown=x", "does not ignore it"),
        ("process.roles=controller", "the file of a controller"),
        ("controller.quorum.voters=1@a:9093,2@b:9093", "cluster.seeds"),
        ("num.partitons=3", "did you mean num.partitions?"),
        ("num.partitions=many", "num.partitions must be a whole number"),
        ("listeners=PLAINTEXT://localhost", "port missing: write localhost:9092"),
    ];
    for (text, part) in cases {
        let error = load(text).unwrap_err();
        assert!(error.contains(part), "{text}: {error}");
    }
    let all = load("ssl.a=1\nnum.partitions=2\nnum.partitons=3").unwrap_err();
    assert_eq!(all.lines().count(), 2, "{all}");
    assert!(load("ssl.keystore.location=\nauthorizer.class.name=").is_ok(), "nothing is asked for");
}
