//! Tests of a listener's requirements for clients, and of their reports in the probes and the log.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;

use ailurus_wire::ErrorCode;
use ailurus_wire::sasl_handshake::SaslHandshakeRequest;

use super::write_certificates;
use crate::support::client::Client;
use crate::support::{BINARY, Broker, fresh, until};

const KEYS: &str = include_str!("../../../../security/testdata/jwks.json");

fn flags(settings: &str) -> Vec<&str> {
    settings.split_whitespace().flat_map(|setting| ["--set", setting]).collect()
}

#[test]
fn a_listener_with_sasl_asks_for_certificates_only_by_its_own_setting() {
    let dir = fresh("listener-client-auth");
    std::fs::create_dir_all(&dir).unwrap();
    write_certificates(&dir, "good", &["broker"]);
    std::fs::write(dir.join("password"), "builder").unwrap();
    let settings = "listeners=CERTS://127.0.0.1:0,USERS://127.0.0.1:0,BOTH://127.0.0.1:0
        listener.security.protocol.map=CERTS:SSL,USERS:SASL_SSL,BOTH:SASL_SSL
        ssl.keystore.location=DIR/broker.pem ssl.truststore.location=DIR/good-ca.pem
        ssl.client.auth=required listener.name.both.ssl.client.auth=required
        sasl.bootstrap.user=admin sasl.bootstrap.password=builder"
        .replace("DIR", dir.to_str().unwrap());
    let broker = Broker::with_log("warn", &dir.join("log"), &dir.join("data"), &flags(&settings));
    let user = "--sasl-user admin --sasl-password-file password";
    for (at, (login, is_served)) in [("", false), (user, true), (user, false)].into_iter().enumerate() {
        let address = broker.banner["listeners"][at]["advertised"].as_str().unwrap();
        let mut command = Command::new(BINARY);
        command.current_dir(&dir).args(["cluster", "info", "--tls-ca", "good-ca.pem", "-b", address]);
        let output = command.args(login.split_whitespace()).output().unwrap();
        let lacks_certificate = String::from_utf8_lossy(&output.stderr).contains("certificate");
        assert_eq!((output.status.success(), lacks_certificate), (is_served, !is_served), "{at}: {output:?}");
    }
    let log = std::fs::read_to_string(dir.join("log")).unwrap();
    let warned: Vec<&str> = log.lines().filter(|line| line.contains("does NOT ask clients")).collect();
    assert!(warned.len() == 1 && warned[0].contains("set listener.name.users.ssl.client.auth=required"), "{log}");
}

#[test]
fn a_broker_is_not_ready_before_it_has_keys_for_tokens() {
    let issuer = TcpListener::bind("127.0.0.1:0").unwrap();
    issuer.set_nonblocking(true).unwrap();
    let answer = |status: &str| {
        let Ok((mut socket, _)) = issuer.accept() else { return false };
        BufReader::new(&socket).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).for_each(drop);
        write!(socket, "HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{KEYS}", KEYS.len()).is_ok()
    };
    let settings = format!(
        "listeners=SASL_PLAINTEXT://127.0.0.1:0 sasl.enabled.mechanisms=OAUTHBEARER
         sasl.oauthbearer.jwks.endpoint.url=http://{}/keys",
        issuer.local_addr().unwrap()
    );
    let broker = Broker::start(&fresh("listener-no-keys"), &flags(&settings));
    until("the issuer was asked", || answer("503 Service Unavailable"));
    assert!(broker.get("/livez").starts_with("HTTP/1.1 200"));
    for probe in ["/healthz", "/safe-to-restart"].map(|path| broker.get(path)) {
        assert!(probe.starts_with("HTTP/1.1 503") && probe.contains("no keys to verify tokens"), "{probe}");
    }
    until("the broker is ready", || {
        answer("200 OK");
        ["/healthz", "/safe-to-restart"].iter().all(|path| broker.get(path).starts_with("HTTP/1.1 200"))
    });
}

#[test]
fn a_command_that_asks_for_the_mechanisms_is_not_logged_as_a_client_with_sasl() {
    let log = fresh("listener-probe.log");
    let broker = Broker::with_log("warn", &log, &fresh("listener-probe"), &[]);
    for (mechanism, is_logged) in [("NONE", false), ("PLAIN", true)] {
        let response = Client::connect(broker.address()).call(1, &SaslHandshakeRequest { mechanism: mechanism.into() });
        assert_eq!(response.error_code, ErrorCode::IllegalSaslState);
        assert_eq!(std::fs::read_to_string(&log).unwrap().contains("the client uses SASL"), is_logged, "{mechanism}");
    }
}
