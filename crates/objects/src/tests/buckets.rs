//! Tests of the cloud clients against a server with prepared responses.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ailurus_rt::ObjectStore;
use ailurus_rt::ObjectStoreError::{Denied, NotFound, Unavailable};

use super::run;
use crate::{SILENCE_MAX, StoreInspector};

/// The text that stands for a secret, in credentials and in the server's messages.
const SECRET: &str = "c2VjcmV0";

/// A response with this end is cut short there.
const CUT: &str = "<cut>";

#[derive(Default)]
struct MockState {
    responses: VecDeque<String>,
    /// The first line and the body of each request.
    requests: Vec<String>,
    connections: usize,
}

/// A server that sends its responses in order, and then stays silent.
pub(super) struct MockServer {
    endpoint: String,
    state: Arc<Mutex<MockState>>,
}

impl MockServer {
    pub(super) fn start(responses: impl IntoIterator<Item = String>) -> MockServer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let state =
            Arc::new(Mutex::new(MockState { responses: responses.into_iter().collect(), ..Default::default() }));
        let shared = state.clone();
        std::thread::spawn(move || {
            for socket in listener.incoming() {
                let state = shared.clone();
                state.lock().unwrap().connections += 1;
                std::thread::spawn(move || converse(&socket.unwrap(), &state));
            }
        });
        MockServer { endpoint, state }
    }

    pub(super) fn store(&self, scheme: &str) -> ObjectStore {
        self.inspector(scheme, SILENCE_MAX).store()
    }

    pub(super) fn inspector(&self, scheme: &str, silence_max: Duration) -> StoreInspector {
        let url = format!("{scheme}://bucket/pre?endpoint={}", self.endpoint);
        StoreInspector::open_with(&url, &credentials(), silence_max).unwrap()
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.state.lock().unwrap().requests.clone()
    }
}

fn open_with(url: &str, variables: &[(String, String)]) -> Result<ObjectStore, String> {
    StoreInspector::open_with(url, variables, SILENCE_MAX).map(|inspector| inspector.store()).map_err(|error| {
        assert_eq!(error.kind(), std::io::ErrorKind::InvalidInput);
        error.to_string()
    })
}

pub(super) fn credentials() -> Vec<(String, String)> {
    variables(&[
        ("AWS_ACCESS_KEY_ID", "dummy"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
        ("GOOGLE_BEARER_TOKEN", SECRET),
        ("AZURE_STORAGE_ACCOUNT_NAME", "dummy"),
        ("AZURE_STORAGE_SAS_TOKEN", &format!("sig={SECRET}")),
    ])
}

pub(super) fn variables(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|&(name, value)| (name.into(), value.into())).collect()
}

fn converse(mut socket: &TcpStream, state: &Mutex<MockState>) -> Option<()> {
    let mut reader = BufReader::new(socket);
    loop {
        let head: Vec<_> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut request = format!("{} ", head.first()?);
        (&mut reader).take(length.unwrap_or(0)).read_to_string(&mut request).ok()?;
        let mut state = state.lock().unwrap();
        state.requests.push(request);
        let Some(response) = state.responses.pop_front() else { continue };
        socket.write_all(response.trim_end_matches(CUT).as_bytes()).ok()?;
        if response.ends_with(CUT) {
            return None;
        }
    }
}

pub(super) fn response(status: u16, headers: &str, body: &str) -> String {
    let fixed = "ETag: \"1\"\r\nLast-Modified: Mon, 01 Jan 2024 00:00:00 GMT";
    format!("HTTP/1.1 {status} X\r\n{fixed}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len())
}

pub(super) fn refusal(status: u16, code: &str) -> String {
    response(status, "", &format!("<Error>\n<Code>{code}</Code><Message>{SECRET}</Message></Error>"))
}

/// Returns the response to a read of the first eight bytes.
fn part(body: &str) -> String {
    response(206, "Content-Range: bytes 0-7/100\r\n", body)
}

#[test]
fn refusals_are_classified_and_have_no_secrets() {
    run(async || {
        let no_bucket = |code| Unavailable(format!("the bucket does not exist: 404 Not Found ({code})"));
        for scheme in ["s3", "gs", "az"] {
            for (status, code, expected) in [
                (404, "NoSuchKey", NotFound),
                (404, "NoSuchBucket", no_bucket("NoSuchBucket")),
                (404, "ContainerNotFound", no_bucket("ContainerNotFound")),
                (403, "AccessDenied", Denied("403 Forbidden (AccessDenied)".into())),
                (401, "", Denied("401 Unauthorized".into())),
                (400, "ExpiredToken", Denied("400 Bad Request (ExpiredToken)".into())),
                (400, "InvalidArgument", Unavailable("400 Bad Request (InvalidArgument)".into())),
                (301, "", Unavailable("it redirects the request; check the region and the endpoint".into())),
            ] {
                let store = MockServer::start(vec![refusal(status, code); 4]).store(scheme);
                assert_eq!(store.get("a".into(), 0..8).await, Err(expected.clone()), "{scheme}");
                if expected != NotFound {
                    assert_eq!(store.put("a".into(), Vec::new()).await, Err(expected.clone()), "{scheme}");
                    assert_eq!(store.list("a", None).await.unwrap_err(), expected, "{scheme}");
                    assert_eq!(store.delete(vec!["a".into()]).await, Err(expected), "{scheme}");
                }
            }
        }
    });
}

#[test]
fn throttled_requests_are_sent_three_times_on_one_connection() {
    run(async || {
        let server = MockServer::start([vec![refusal(503, "SlowDown"); 4], vec![response(200, "", "")]].concat());
        let store = server.store("s3");
        let put = async || store.put("a".into(), vec!["x".into(), "y".into()]).await;
        assert_eq!(put().await, Err(Unavailable("503 Service Unavailable (SlowDown)".into())));
        assert_eq!(put().await, Ok(()));
        assert_eq!(server.requests(), ["PUT /bucket/pre/a HTTP/1.1 xy"; 5]);
        assert_eq!(server.state.lock().unwrap().connections, 1);
    });
}

#[test]
fn short_bodies_are_never_returned() {
    run(async || {
        let cut = part(&format!("123{CUT}"));
        let responses = [vec![cut.clone(), part("12345678")], vec![cut; 3], vec![part("123")]];
        let store = MockServer::start(responses.concat()).store("s3");
        assert_eq!(store.get("a".into(), 0..8).await.unwrap(), "12345678");
        for reason in ["no complete response from 127.0.0.1:", "8 bytes"] {
            let result = store.get("a".into(), 0..8).await;
            assert!(matches!(&result, Err(Unavailable(text)) if text.contains(reason)), "{result:?}");
        }
    });
}

#[test]
fn a_size_is_asked_for_without_the_content() {
    run(async || {
        for scheme in ["s3", "gs", "az"] {
            let found = response(200, "", "").replace("Content-Length: 0", "Content-Length: 42");
            let server = MockServer::start([found, response(404, "", "")]);
            let store = server.store(scheme);
            assert_eq!((store.size("a".into()).await, store.size("b".into()).await), (Ok(42), Err(NotFound)));
            assert!(server.requests()[0].starts_with("HEAD "), "{scheme}");
        }
    });
}

#[test]
fn a_silent_server_causes_a_timeout() {
    run(async || {
        let store = MockServer::start([]).inspector("s3", Duration::from_millis(50)).store();
        let result = store.get("a".into(), 0..8).await;
        assert!(matches!(&result, Err(Unavailable(text)) if text.contains("no answer within")), "{result:?}");
    });
}

#[test]
fn listings_continue_after_odd_names() {
    run(async || {
        let page = |keys: &[&str], end: &str| {
            let facts = "<Size>1</Size><LastModified>2024-01-01T00:00:00Z</LastModified>";
            let objects: String =
                keys.iter().map(|key| format!("<Contents><Key>{key}</Key>{facts}</Contents>")).collect();
            response(200, "", &format!("<ListBucketResult>{objects}{end}</ListBucketResult>"))
        };
        let keys = ["pre/t//a", "pre/t/1", "pre/t/../a", "pre/t/a&#1;", "pre/t/folder/"];
        for scheme in ["s3", "gs"] {
            let first = page(&keys, "<NextContinuationToken>next</NextContinuationToken>");
            let server = MockServer::start([first, page(&["pre/t/u/2"], "")]);
            let store = server.store(scheme);
            let first = store.list("t", None).await.unwrap();
            let second = store.list("t", first.next).await.unwrap();
            assert_eq!((first.names, second.names, second.next), (vec!["t/1".into()], vec!["t/u/2".into()], None));
            let requests = server.requests();
            assert!(requests[0].contains("prefix=pre%2Ft%2F") && requests[1].contains("token=next"), "{requests:?}");
        }
    });
}

#[test]
fn refused_credentials_are_denied() {
    run(async || {
        let server = MockServer::start([response(400, "", &format!(r#"{{"error":"invalid_client","a":"{SECRET}"}}"#))]);
        let environment = variables(&[
            ("AZURE_STORAGE_ACCOUNT_NAME", "dummy"),
            ("AZURE_CLIENT_ID", "dummy"),
            ("AZURE_TENANT_ID", "dummy"),
            ("AZURE_CLIENT_SECRET", SECRET),
            ("AZURE_AUTHORITY_HOST", &server.endpoint),
        ]);
        let store = open_with(&format!("az://bucket?endpoint={}", server.endpoint), &environment);
        let expected = Denied("no credentials were found: 400 Bad Request (invalid_client)".into());
        assert_eq!(store.unwrap().get("a".into(), 0..8).await, Err(expected));
    });
}

#[test]
fn an_endpoint_from_the_environment_needs_permission_for_plain_http() {
    run(async || {
        let server = MockServer::start([part("12345678")]);
        for (allows, is_read) in [("", false), ("true", true)] {
            let more = variables(&[("AWS_ENDPOINT_URL", &server.endpoint), ("AWS_ALLOW_HTTP", allows)]);
            let store = open_with("s3://bucket", &[credentials(), more].concat()).unwrap();
            assert_eq!(store.get("a".into(), 0..8).await.is_ok(), is_read);
        }
        assert_eq!(server.requests(), ["GET /bucket/a HTTP/1.1 "]);
    });
}

#[test]
fn malformed_credentials_are_not_repeated() {
    let environment = variables(&[("GOOGLE_SERVICE_ACCOUNT_KEY", &format!("\"{SECRET}\""))]);
    let error = open_with("gs://bucket?endpoint=http://127.0.0.1:1", &environment).err().unwrap();
    assert!(error.contains("not usable") && !error.contains(SECRET), "{error}");
}

#[test]
fn the_supported_types_of_google_credentials_are_named() {
    let file = std::env::temp_dir().join(format!("ailurus-objects-google-{}", std::process::id()));
    std::fs::write(&file, r#"{"type":"external_account"}"#).unwrap();
    let environment = variables(&[("GOOGLE_APPLICATION_CREDENTIALS", file.to_str().unwrap())]);
    let error = open_with("gs://bucket?endpoint=http://127.0.0.1:1", &environment).err().unwrap();
    std::fs::remove_file(file).unwrap();
    assert!(error.contains("service_account") && error.contains("external_account"), "{error}");
}

#[test]
fn credentials_stay_in_use_while_their_refresh_fails() {
    run(async || {
        // The library refreshes a token that expires within five minutes.
        let token = response(200, "", r#"{"access_token":"a","expires_in":200}"#);
        let service = MockServer::start([vec![token], vec![refusal(400, "Gone"); 100]].concat());
        let server = MockServer::start([vec![part("12345678"); 2], vec![refusal(403, "Expired")]].concat());
        let environment = variables(&[
            ("AZURE_STORAGE_ACCOUNT_NAME", "dummy"),
            ("AZURE_CLIENT_ID", "dummy"),
            ("AZURE_TENANT_ID", "dummy"),
            ("AZURE_CLIENT_SECRET", SECRET),
            ("AZURE_AUTHORITY_HOST", &service.endpoint),
        ]);
        let store = open_with(&format!("az://bucket?endpoint={}", server.endpoint), &environment).unwrap();
        for _ in 0..2 {
            assert_eq!(store.get("a".into(), 0..8).await.unwrap(), "12345678");
            // It keeps a new token for 100 ms.
            ailurus_rt::sleep(Duration::from_millis(150)).await;
        }
        let why = "403 Forbidden (Expired); the credentials could not be renewed: 400 Bad Request (Gone)";
        assert_eq!(store.get("a".into(), 0..8).await, Err(Denied(why.into())));
    });
}
