//! Commands and mirrors that obtain their tokens. The issuer and the services of AWS are mocks on
//! the loopback interface.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc;

use super::secured::Home;
use super::{text, words};
use crate::support::{BINARY, Broker, until};

const KEYS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata/jwks.json");
const TOKEN: &str = include_str!("../../../security/testdata/rs256.jwt").trim_ascii();

/// Starts an HTTP server. Returns its URL, and the requests that it has answered.
fn mock(answer: fn(&str) -> (u16, String)) -> (String, mpsc::Receiver<String>) {
    let (listener, (seen, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut socket in listener.incoming().map(Result::unwrap) {
            let (mut reader, mut request) = (BufReader::new(&socket), String::new());
            while reader.read_line(&mut request).is_ok_and(|bytes| bytes > 2) {}
            let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            // A command may end in the middle of a renewal.
            _ = reader.take(length.unwrap_or(0)).read_to_string(&mut request);
            let (status, body) = answer(&request);
            _ = seen.send(request);
            _ = write!(
                socket,
                "HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    (url, requests)
}

/// Issues a token to the client `app` with the secret `XYZZY`.
fn issuer(request: &str) -> (u16, String) {
    let parts =
        ["POST /token ", "Basic YXBwOlhZWlpZ\r", "x-www-form-urlencoded", "\ngrant_type=client_credentials&scope=a"];
    match parts.iter().all(|part| request.contains(part)) {
        true => (200, format!(r#"{{"access_token":"{TOKEN}","expires_in":3}}"#)),
        false => (401, r#"{"error":"invalid_client","error_description":"XYZZY"}"#.to_owned()),
    }
}

/// Starts a broker that accepts [`TOKEN`] and has the topic `orders`. Returns it with the first
/// properties of its clients.
fn start_source(home: &Home) -> (Broker, String) {
    let settings = [
        "--set=shards=1",
        "--set=listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
        "--set=sasl.enabled.mechanisms=OAUTHBEARER",
        "--set=sasl.oauthbearer.expected.audience=kafka",
        "--set=connections.max.reauth.ms=2000",
        &format!("--set=sasl.oauthbearer.jwks.endpoint.url=file:{KEYS}"),
    ];
    let broker = Broker::start(&home.dir.join("source"), &settings);
    broker.out(&words("topic create orders"));
    let address = broker.banner["listeners"][1]["advertised"].as_str().unwrap().to_owned();
    (broker, format!("bootstrap.servers={address}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"))
}

/// The account at [`issuer`], as Kafka 3, Kafka 4 and librdkafka name it.
const ACCOUNTS: [&str; 3] = [
    "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n\
     sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \\\n  \
     clientId='app' clientSecret='XYZZY' scope='a' extension_logicalCluster='c';\nsasl.login.connect.timeout.ms=15000",
    "sasl.oauthbearer.client.credentials.client.id=app \nsasl.oauthbearer.client.credentials.client.secret = XYZZY \n\
     sasl.oauthbearer.scope=a",
    "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=XYZZY\n\
     sasl.oauthbearer.scope=a\nsasl.oauthbearer.extensions=logicalCluster=c,identityPoolId=p\nhttps.ca.location=probe",
];

fn saved_on_windows(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}\n").replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn a_command_takes_its_token_from_an_issuer_or_a_file() {
    let (home, (url, _requests)) = (Home::new("logins-command"), mock(issuer));
    let (_broker, common) = start_source(&home);
    let list = "topic list --command-config client.properties";
    let save = |name: &str, text: &str| fs::write(home.dir.join(name), saved_on_windows(text)).unwrap();
    let configure =
        |rest: &str| save("client.properties", &format!("{common}sasl.oauthbearer.token.endpoint.url={rest}"));
    for account in ACCOUNTS {
        configure(&format!("{url}/token\n{account}"));
        home.says(list, 0, "orders");
    }
    configure(&format!("{url}/token\n{}", ACCOUNTS[1].replace("XYZZY", "XYZZY-wrong")));
    home.says(list, 1, "the issuer answers with status 401 (invalid_client)");

    save("token", TOKEN);
    home.says(&format!("{list} --sasl-token-file token"), 0, "orders");
    assert!(home.run(&format!("{list} --sasl-token-file /dev/stdin"), TOKEN).status.success());
    configure("file:token");
    home.says(list, 0, "orders");
    save("token", "XYZZY\nXYZZY");
    home.says(list, 1, "one token on one line");

    save("empty", "\n");
    save("token", TOKEN);
    home.says(&format!("{list} --sasl-token-file empty"), 0, "orders");
}

#[test]
fn a_mirror_renews_its_token_at_an_issuer_or_in_a_file() {
    let (home, (url, requests)) = (Home::new("logins-mirror"), mock(issuer));
    let ((source, common), log) = (start_source(&home), home.dir.join("broker.log"));
    let urls = [format!("{url}/token"), format!("file:{}/token", home.dir.display())];
    let allowed = format!("--set=mirror.token.allowed.urls={}", urls.join(","));
    let settings = ["--set=shards=1", "--set=mirror.token.file.allowed.hosts=127.0.0.1", &allowed];
    let copy = Broker::with_log("debug", &log, &home.dir.join("copy"), &settings);
    let order = |verb: &str, url: &str, code, part| {
        let properties = format!("{common}sasl.oauthbearer.token.endpoint.url={url}\n{}", ACCOUNTS[0]);
        fs::write(home.dir.join("source.properties"), properties).unwrap();
        home.says(
            &format!("mirror {verb} old --from-config source.properties --bootstrap {}", copy.address()),
            code,
            part,
        );
    };
    let copies = |value: &str| {
        source.feed(&words("produce orders"), value);
        until("the record is copied", || copy.out(&words("consume orders --exit-at-end")).contains(value));
    };
    order("create", &format!("{url}/other"), 1, "mirror.token.allowed.urls");
    assert_eq!(requests.try_iter().count(), 0);
    order("create", &urls[0], 0, "mirror.secret.key");
    (0..4).for_each(|_| until("a token is requested", || requests.try_recv().is_ok()));
    copies("first");

    order("alter", &urls[1], 1, "token does not exist");
    fs::write(home.dir.join("token"), saved_on_windows(TOKEN)).unwrap();
    order("alter", &urls[1], 0, "old");
    copies("second");
    let shown = fs::read_to_string(log).unwrap() + &copy.out(&words("mirror status old"));
    assert!(!shown.contains("XYZZY") && !shown.contains(TOKEN));
}

/// Answers as the services of an instance and a container, and as STS, which grants only the role
/// `first`.
fn aws(request: &str) -> (u16, String) {
    let keys = |id: &str| {
        format!(
            r#"{{"AccessKeyId":"{id}","SecretAccessKey":"XYZZY","Token":"XYZZY","Expiration":"2099-01-01T00:00:00Z"}}"#
        )
    };
    let assumed =
        "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>XYZZY</SecretAccessKey><SessionToken>t</SessionToken>";
    match request.split(' ').nth(1).unwrap_or_default() {
        "/latest/api/token" | "/latest/meta-data/iam/security-credentials/" => (200, "name".to_owned()),
        "/latest/meta-data/iam/security-credentials/name" => (200, keys("INSTANCE")),
        "/container" => (200, keys("CONTAINER")),
        path if path.contains("RoleArn=first") => (200, assumed.to_owned()),
        _ => (403, "<Code>AccessDenied</Code><Message>XYZZY</Message>".to_owned()),
    }
}

/// The request for the last role shows which keys the command has found.
#[test]
fn keys_for_aws_come_from_the_usual_places() {
    let (home, (url, requests)) = (Home::new("logins-aws"), mock(aws));
    fs::create_dir(home.dir.join(".aws")).unwrap();
    let properties = format!(
        "bootstrap.servers={}\nsasl.mechanism=AWS_MSK_IAM\n\
         sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsRoleArn=\"last\";\n\
         sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler",
        url.trim_start_matches("http://")
    );
    for (name, content) in [
        (".aws/credentials", "[keys]\r\naws_access_key_id = FILE\r\naws_secret_access_key = XYZZY\r\n"),
        (".aws/config", "[profile role]\nrole_arn = first\nsource_profile = keys\n"),
        ("pod-token", "dummy"),
        ("client.properties", &properties),
    ] {
        fs::write(home.dir.join(name), content).unwrap();
    }
    let container = format!("AWS_CONTAINER_CREDENTIALS_FULL_URI={url}/container");
    for (variables, expected) in [
        ("AWS_ACCESS_KEY_ID=VARIABLE AWS_SECRET_ACCESS_KEY=XYZZY AWS_PROFILE=keys", Ok("VARIABLE")),
        ("AWS_PROFILE=keys", Ok("FILE")),
        ("AWS_PROFILE=role", Ok("ROLE")),
        (&format!("{container} AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=pod-token"), Ok("CONTAINER")),
        ("", Ok("INSTANCE")),
        (&container, Err("needs AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")),
        ("AWS_EC2_METADATA_DISABLED=true", Err("no credentials for AWS were found")),
    ] {
        let mut command = home.command(BINARY);
        command.env_clear().env("HOME", &home.dir).env("AWS_REGION", "eu-west-1");
        // The library reads the first name by itself, so no mistake of ours leads to a real host.
        command.envs(
            ["AWS_METADATA_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_ENDPOINT_URL_STS"]
                .map(|name| (name, &url)),
        );
        command.envs(variables.split_whitespace().filter_map(|pair| pair.split_once('=')));
        let output = command.args(words("topic list --command-config client.properties")).output().unwrap();
        let (said, seen) = (text(&output.stderr), Vec::from_iter(requests.try_iter()));
        let reason = expected.err().unwrap_or("STS answers with status 403 (AccessDenied)");
        assert!(said.contains(reason) && !said.contains("XYZZY"), "{variables}: {said}");
        let last = seen.iter().rfind(|request| request.contains("RoleArn=last"));
        let signer = last.and_then(|request| request.split_once("X-Amz-Credential=")?.1.split('%').next());
        assert_eq!(signer, expected.ok(), "{variables}");
    }
}
