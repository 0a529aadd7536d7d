//! The ports, the limits of connections and bodies, and the front of the registry.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use serde_json::json;

use super::http::HttpClient;
use super::{start, words};
use crate::support::{Broker, failed_start, fresh};

#[test]
fn the_registry_answers_in_the_accepted_type_and_always_in_json() {
    let (broker, _) = start("registry", "");
    let mut registry = HttpClient::new(&broker.banner["registry"]);
    let schema = json!({ "schema": "\"string\"" }).to_string();
    for named in
        ["application/vnd.schemaregistry.v1+json", "application/json; charset=utf-8", "application/octet-stream"]
    {
        let answer = registry.send("POST", "/subjects/a%2Fb/versions", &format!("content-type: {named}\r\n"), &schema);
        assert_eq!(answer.ok()["id"], 1);
        assert!(answer.head.contains("content-type: application/vnd.schemaregistry.v1+json\r\n"), "{answer:?}");
    }
    let listed = registry.send("GET", "/subjects?deleted=false", "accept: application/json\r\n", "");
    assert!(listed.ok() == json!(["a/b"]) && listed.head.contains("content-type: application/json\r\n"), "{listed:?}");
    assert_eq!(registry.get("/schemas/ids/9").error(), (404, 40403));
    assert_eq!(registry.get("/associations/resources/-/t").error().0, 404);
    assert_eq!(
        registry.send("POST", "/subjects/a/versions", "content-type: text/plain\r\n", &schema).error(),
        (415, 415)
    );
    assert_eq!(registry.send("POST", "/subjects/a/versions", "", &" ".repeat((4 << 20) + 1)).error(), (413, 413));
    let metrics = broker.get("/metrics");
    assert!(metrics.contains("ailurus_http_requests_total{listener=\"registry\",status=\"2xx\"} 4\n"), "{metrics}");
    let mut check = TcpStream::connect(broker.banner["registry"].as_str().unwrap()).unwrap();
    check.write_all(b"HEAD /subjects HTTP/1.0\r\n\r\n").unwrap();
    let answer = std::io::read_to_string(check).unwrap();
    assert!(answer.contains(" 200 ") && answer.ends_with("\r\n\r\n"), "{answer}");
    assert!(broker.end("-TERM").success());
}

#[test]
fn pages_in_a_browser_reach_neither_listener() {
    let (broker, proxy) = start("browser", "");
    for (mut client, path) in [(proxy, "/topics"), (HttpClient::new(&broker.banner["registry"]), "/subjects")] {
        assert_eq!(client.send("GET", path, "host: other.example\r\n", "").error(), (401, 40101));
        assert_eq!(client.send("POST", path, "origin: http://other.example\r\n", "{}").error(), (403, 40301));
        assert_eq!(client.send("GET", path, "sec-fetch-site: cross-site\r\n", "").error(), (403, 40301));
        assert_eq!(client.send("GET", path, "sec-fetch-site: none\r\n", "").ok(), json!([]));
    }
}

#[test]
fn a_response_announces_the_end_of_the_connection_if_the_body_stays_unread() {
    let (broker, proxy) = start("unread", "");
    for (mut client, path) in [(proxy, "/topics"), (HttpClient::new(&broker.banner["registry"]), "/subjects")] {
        for framing in ["content-length: 2\r\n", "transfer-encoding: chunked\r\n"] {
            for (header, status) in [("host: other.example\r\n", 401), ("origin: http://other.example\r\n", 403)] {
                client.begin("POST", path, &format!("{header}{framing}"));
                let answer = client.answer();
                assert!(answer.status == status && answer.closes(), "{answer:?}");
            }
        }
        let without_body = client.send("GET", path, "host: other.example\r\n", "");
        assert!(without_body.status == 401 && !without_body.closes(), "{without_body:?}");
    }
    let mut registry = HttpClient::new(&broker.banner["registry"]);
    let after_reading = registry.post("/subjects/a/versions", &json!({ "schema": "nonsense" }));
    assert!(after_reading.status == 422 && !after_reading.closes(), "{after_reading:?}");
    registry.begin("POST", "/subjects/a/versions", "transfer-encoding: chunked\r\n");
    registry.write_chunk(&json!({ "schema": "\"string\"" }).to_string());
    registry.write_chunk("");
    let after_chunks = registry.answer();
    assert!(after_chunks.status == 200 && !after_chunks.closes(), "{after_chunks:?}");
}

#[test]
fn large_and_unfinished_requests_block_no_other_client() {
    let (broker, mut proxy) = start("limits", "--memory 192MiB");
    let connect = |_| TcpStream::connect(broker.banner["proxy"].as_str().unwrap()).unwrap();
    let mut idle: Vec<TcpStream> = (0..120).map(connect).collect();
    assert_eq!(proxy.get("/brokers").ok()["brokers"].as_array().unwrap().len(), 1);
    // The oldest connection has made room, long before its time limit.
    idle[0].set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    assert_eq!(idle[0].read(&mut [0]).unwrap(), 0);

    proxy.begin("POST", "/topics/t", "content-type: application/json\r\ntransfer-encoding: chunked\r\n");
    (0..5).for_each(|_| proxy.write_chunk(&" ".repeat(1 << 20)));
    assert_eq!(proxy.answer().error(), (413, 413));
    assert_eq!(proxy.send("POST", "/consumers/g", "", &" ".repeat(200_000)).error(), (413, 413));
    assert_eq!(proxy.send("GET", "/topics", &format!("filler: {}\r\n", "x".repeat(40_000)), "").status, 431);
    assert_eq!((proxy.get("/else").error(), proxy.delete("/topics/t").error()), ((404, 404), (405, 405)));
}

#[test]
fn a_chosen_address_must_be_usable() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let cases = [
        (format!("--proxy-addr {}", taken.local_addr().unwrap()), 69, "--proxy-addr"),
        ("--registry-addr localhost".to_owned(), 64, "write localhost:8081"),
        ("--proxy-addr 127.0.0.1:0 -s proxy.tls.enable=true".to_owned(), 64, "listener proxy"),
    ];
    for (flags, expected, text) in cases {
        let (code, said) = failed_start(&fresh("rest-unusable"), &words(&flags));
        assert!(code == expected && said.contains(text), "{code} {said}");
    }
}

#[test]
fn dev_mode_moves_away_from_a_taken_default_port() {
    // This loopback address belongs to this test alone, so its ports are free.
    let [.., high, low] = std::process::id().to_be_bytes();
    let (host, dir) = (format!("127.{high}.{low}.81"), fresh("rest-default"));
    let _taken = TcpListener::bind((host.as_str(), 8081));
    let listeners = format!("--set=listeners=PLAINTEXT://{host}:9092");
    let mut command = Broker::through(&["env"], &dir, &[&listeners, &format!("--cluster-addr={host}:7092")]);
    let broker = Broker::of(command.env_remove("AILURUS_REGISTRY_LISTENER").env_remove("AILURUS_PROXY_LISTENER"));
    let registry = broker.banner["registry"].as_str().unwrap();
    assert!(registry.starts_with(&host) && !registry.ends_with(":8081"), "{registry}");
    assert_eq!(HttpClient::new(&broker.banner["registry"]).get("/subjects").ok(), json!([]));
    assert_eq!(HttpClient::new(&broker.banner["proxy"]).get("/topics").ok(), json!([]));
}
