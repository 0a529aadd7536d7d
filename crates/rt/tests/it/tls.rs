//! TLS on the sockets of the operating system and on the simulated network.

use super::both;
use super::network::{assert_is_reset, everywhere, pair};
use ailurus_model::ShardId;
use ailurus_rt as rt;
use bytes::Bytes;
use rt::sim::{Sim, SimConfig, seeds};
use rt::{Conn, ConnRx, ConnTx, Lane, TlsError};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConfig, SupportedProtocolVersion};
use std::io::{ErrorKind, Read, Write};
use std::sync::Arc;

/// Returns a store that trusts a new certificate, and the certificate with its key. Signatures of
/// Ed25519 have a fixed size, so a seed repeats its run.
fn self_signed() -> (RootCertStore, Arc<SingleCertAndKey>) {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).expect("a key");
    let params = rcgen::CertificateParams::new(["broker".to_owned()]).expect("a host");
    let certificate = params.self_signed(&key).expect("a certificate").der().clone();
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).expect("a certificate");
    let key = any_supported_type(&PrivateKeyDer::Pkcs8(key.serialize_der().into())).expect("a key");
    (roots, Arc::new(CertifiedKey::new(vec![certificate], key).into()))
}

/// Returns the configurations of a client and of a server that it trusts.
#[allow(deprecated, reason = "ring is the only provider of cryptography")]
fn configs(version: &'static SupportedProtocolVersion) -> (ClientConfig, Arc<ServerConfig>) {
    let (roots, identity) = self_signed();
    let client = ClientConfig::builder_with_protocol_versions(&[version]).with_root_certificates(roots);
    (client.with_no_client_auth(), Arc::new(ServerConfig::builder().with_no_client_auth().with_cert_resolver(identity)))
}

/// Returns the client's and the server's end of a connection with TLS.
async fn encrypted_pair(version: &'static SupportedProtocolVersion) -> (Conn, Conn) {
    let ((client, server), (of_client, of_server)) = (pair().await, configs(version));
    let (client, server) = both(client.connect_tls(Arc::new(of_client), "broker"), server.accept_tls(of_server)).await;
    let ((client, info), (server, _)) = (client.expect("a handshake"), server.expect("a handshake"));
    assert_eq!(info.protocol, if *version == TLS13 { "TLSv1.3" } else { "TLSv1.2" });
    assert!(info.cipher.starts_with("TLS_") && info.peer_certificates.len() == 1, "{info:?}");
    (client, server)
}

fn pattern(from: usize, len: usize) -> Bytes {
    (from..from + len).map(|place| (place % 251) as u8).collect()
}

/// A client with the buffered interface of rustls, whose records a test can see and change.
struct Manual {
    tls: ClientConnection,
    rx: ConnRx,
    tx: ConnTx,
}

impl Manual {
    /// Returns a client that splits all of its messages into records of 32 bytes, and its server.
    async fn pair() -> (Manual, Conn) {
        let ((client, server), (mut config, of_server)) = (pair().await, configs(&TLS13));
        config.max_fragment_size = Some(32);
        let tls = ClientConnection::new(Arc::new(config), "broker".try_into().expect("a host")).expect("a client");
        let (rx, tx) = client.split();
        let mut manual = Manual { tls, rx, tx };
        let handshake = async {
            manual.flush().await;
            while manual.tls.is_handshaking() {
                assert!(manual.receive_record().await);
            }
            // The first data arrives together with the end of the handshake.
            manual.say(b"first").await;
        };
        let server = both(handshake, server.accept_tls(of_server)).await.1.expect("a handshake").0;
        (manual, server)
    }

    fn records(&mut self) -> Vec<u8> {
        let mut records = Vec::new();
        while self.tls.wants_write() {
            self.tls.write_tls(&mut records).expect("memory");
        }
        records
    }

    async fn flush(&mut self) {
        let records = self.records();
        self.tx.write(vec![records.into()]).await.expect("the server reads");
    }

    async fn say(&mut self, text: &[u8]) {
        self.tls.writer().write_all(text).expect("memory");
        self.flush().await;
    }

    async fn receive_record(&mut self) -> bool {
        let Some(header) = self.rx.read(5).await.expect("a header") else { return false };
        let len = u16::from_be_bytes([header[3], header[4]]);
        let record = [header, self.rx.read(len.into()).await.expect("a record").expect("a record")].concat();
        self.tls.read_tls(&mut &record[..]).expect("a small record");
        self.tls.process_new_packets().expect("a valid record");
        true
    }

    /// Returns all data. Panics if it does not end with close_notify.
    async fn read_to_end(&mut self) -> Vec<u8> {
        while self.receive_record().await {}
        let mut data = Vec::new();
        self.tls.reader().read_to_end(&mut data).expect("close_notify");
        data
    }
}

#[test]
fn bytes_of_all_sizes_cross_in_both_directions_at_once() {
    const SIZES: [usize; 9] = [1, 4, 600, 16_383, 16_384, 16_385, 3, 300_000, 40_000];
    let send = async |mut tx: ConnTx| {
        let all = pattern(0, 2 * SIZES.iter().sum::<usize>());
        let mut rest = all.clone();
        tx.write(SIZES.map(|len| rest.split_to(len)).to_vec()).await.expect("the other end reads");
        for len in SIZES {
            tx.write(vec![rest.split_to(len)]).await.expect("the other end reads");
        }
        tx.finish();
    };
    let receive = async |mut rx: ConnRx| {
        let mut read = 0;
        for len in SIZES.into_iter().rev() {
            let whole = rx.read(len).await.expect("it is open").expect("more bytes");
            let mut frame = rt::net::Frame::in_parts(len);
            while frame.missing() > 0 {
                let part = frame.missing().min(3000);
                let is_ahead = part <= rx.ahead();
                assert_eq!(rx.arrived(part).await.expect("it is open"), is_ahead);
                frame = rx.read_part(frame, part).await.expect("it is open");
            }
            assert!([whole, frame.freeze()].concat() == pattern(read, 2 * len), "at {read}");
            read += 2 * len;
        }
        assert!(rx.read(1).await.expect("a clean end").is_none());
    };
    for version in [&TLS12, &TLS13] {
        everywhere(move || async move {
            let (client, server) = encrypted_pair(version).await;
            let ((client_rx, client_tx), (server_rx, server_tx)) = (client.split(), server.split());
            both(both(send(client_tx), receive(server_rx)), both(send(server_tx), receive(client_rx))).await;
        });
    }
}

#[test]
fn a_session_moves_to_another_shard_with_its_undecrypted_bytes() {
    everywhere(|| async {
        let (mut client, server) = Manual::pair().await;
        server.move_to(ShardId(1), Lane::Kafka, async |conn| {
            let (mut rx, mut tx) = conn.split();
            let first = rx.read(5).await.expect("it is open").expect("data");
            tx.write(vec![first, vec![b'0' + rt::this_shard().0 as u8].into()]).await.expect("it is open");
        });
        assert_eq!(client.read_to_end().await, b"first1");
    });
}

#[test]
fn keys_are_updated_and_close_notify_ends_one_direction() {
    everywhere(|| async {
        let (mut client, server) = Manual::pair().await;
        let (mut rx, mut tx) = server.split();
        assert_eq!(rx.read(5).await.expect("data").as_deref(), Some(&b"first"[..]));
        for _ in 0..3 {
            client.tls.refresh_traffic_keys().expect("TLS 1.3");
            client.say(b"ping").await;
            assert_eq!(rx.read(4).await.expect("data").as_deref(), Some(&b"ping"[..]));
            tx.write(vec!["pong".into()]).await.expect("it is open");
        }
        client.tls.send_close_notify();
        client.flush().await;
        assert!(rx.read(1).await.expect("a clean end").is_none());
        tx.write(vec!["bye".into()]).await.expect("the other direction is open");
        tx.closer().shutdown();
        assert_eq!(client.read_to_end().await, b"pongpongpongbye");
    });
}

#[test]
fn a_reset_sends_no_close_notify() {
    everywhere(|| assert_is_reset(async || encrypted_pair(&TLS13).await));
}

/// Checks that a server delivers nothing of a record after `change`.
fn assert_is_not_delivered(seed: u64, change: impl FnOnce(&mut Vec<u8>) + 'static) {
    let case = move || async move {
        let (mut client, server) = Manual::pair().await;
        client.tls.writer().write_all(b"secret").expect("memory");
        let mut record = client.records();
        change(&mut record);
        client.tx.write(vec![record.into()]).await.expect("it is open");
        client.tx.finish();
        let (mut rx, _tx) = server.split();
        rx.read(5).await.expect("the first record is intact");
        let second = rx.read(6).await.map_err(|error| error.kind());
        assert!(matches!(second, Ok(None) | Err(ErrorKind::InvalidData)), "{second:?}");
    };
    Sim::new(seed, SimConfig::default()).run(case).finished();
}

#[test]
fn a_changed_or_truncated_record_is_never_delivered() {
    for seed in seeds(60) {
        assert_is_not_delivered(seed, move |record| {
            let at = 1 + rt::random_below(record.len() as u64 - 1) as usize;
            match seed % 2 {
                // TLS 1.3 says that the version in the header must be ignored.
                0 => record[if at < 3 { 0 } else { at }] ^= 1 << rt::random_below(8),
                _ => record.truncate(at),
            }
        });
    }
}

#[test]
fn a_record_with_another_type_in_its_header_is_never_delivered() {
    for other in [20, 21, 22, 24] {
        assert_is_not_delivered(1, move |record| record[0] = other);
    }
}

/// Returns the error of a server whose client sends `bytes` and nothing else, and the server's
/// answer.
async fn refusal_of(bytes: Vec<u8>) -> (TlsError, Option<Bytes>) {
    let (client, server) = pair().await;
    let (mut rx, mut tx) = client.split();
    let send = async {
        // The server may close the connection before it has all bytes.
        _ = tx.write(vec![bytes.into()]).await;
        tx.finish();
    };
    let refusal = both(send, server.accept_tls(configs(&TLS13).1)).await.1.err().expect("no handshake");
    (refusal, rx.read(2).await.ok().flatten())
}

#[test]
fn clients_that_do_not_complete_a_handshake_are_told_apart() {
    everywhere(|| async {
        assert!(refusal_of(Vec::new()).await.0.is_silent_peer());
        assert!(matches!(refusal_of(vec![22, 3, 1, 0, 50, 1]).await.0, TlsError::Abandoned));
        let (error, answer) = refusal_of(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff".to_vec()).await;
        assert!(error.to_string().contains("security.protocol=SSL"), "{error}");
        assert_eq!(answer.as_deref(), Some(&[21, 3][..]));
        // A ClientHello that announces 60,000 bytes, in records of 1,024 bytes.
        let record = [&[22, 3, 1, 4, 0, 1, 0, 0xea, 0x60][..], &[0; 1020]].concat();
        let logged = ailurus_rt::Limit::HandshakeBytes.count();
        assert!(matches!(refusal_of(record.repeat(50)).await.0, TlsError::TooLarge));
        assert_eq!(ailurus_rt::Limit::HandshakeBytes.count(), logged + 1);
    });
}

#[test]
fn a_changed_client_hello_never_causes_a_panic() {
    for seed in seeds(200) {
        let case = move || async move {
            let mut config = configs(if seed % 2 == 0 { &TLS12 } else { &TLS13 }).0;
            config.max_fragment_size = Some(32 + rt::random_below(300) as usize);
            let mut tls = ClientConnection::new(Arc::new(config), "b".try_into().expect("a host")).expect("a client");
            let mut hello = Vec::new();
            tls.write_tls(&mut hello).expect("memory");
            hello = hello.repeat(2);
            for _ in 0..rt::random_below(4) {
                let at = rt::random_below(hello.len() as u64) as usize;
                hello[at] = rt::random_u64() as u8;
            }
            refusal_of(hello).await;
        };
        Sim::new(seed, SimConfig::default()).run(case).finished();
    }
}

#[test]
fn a_client_with_tls_learns_that_a_port_has_none() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let refuse = async move { _ = server.split().0.read(4).await };
        let connected = both(client.connect_tls(Arc::new(configs(&TLS13).0), "broker"), refuse).await.0;
        let error = connected.err().expect("no handshake");
        assert!(error.to_string().contains("a port without TLS"), "{error}");
    });
}

#[test]
fn a_handshake_that_is_dropped_closes_its_connection() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let handshake = server.accept_tls(configs(&TLS13).1);
        assert!(rt::timeout(std::time::Duration::from_millis(5), handshake).await.is_err());
        let (mut rx, _tx) = client.split();
        while let Ok(Some(_)) = rx.read(1).await {}
    });
}

/// Returns the errors of a client and of a server that cannot agree.
fn disagreement(client: ClientConfig, server: Arc<ServerConfig>, host: &'static str) -> (String, String) {
    let case = move || async move {
        let (opened, accepted) = pair().await;
        let connect = async {
            let (mut rx, _tx) = opened.connect_tls(Arc::new(client), host).await?.0.split();
            Ok::<_, TlsError>(rx.read(1).await?)
        };
        let (client, server) = both(connect, accepted.accept_tls(server)).await;
        (client.expect_err("no data").to_string(), server.err().expect("no handshake").to_string())
    };
    Sim::new(1, SimConfig::default()).run(case).finished()
}

#[test]
#[allow(deprecated, reason = "ring is the only provider of cryptography")]
fn both_ends_explain_a_failed_handshake() {
    let ((client, server), (stranger, _)) = (configs(&TLS13), configs(&TLS13));
    let with = |version, verifier| {
        let builder = ServerConfig::builder_with_protocol_versions(&[version]).with_client_cert_verifier(verifier);
        Arc::new(builder.with_cert_resolver(server.cert_resolver.clone()))
    };
    let old = with(&TLS12, WebPkiClientVerifier::no_client_auth());
    let strict = with(&TLS13, WebPkiClientVerifier::builder(self_signed().0.into()).build().expect("a CA"));
    let mut unknown = client.clone();
    unknown.client_auth_cert_resolver = self_signed().1;
    let cases = [
        (disagreement(stranger, server.clone(), "broker"), "not from a trusted CA", "does not trust the certificate"),
        (disagreement(client.clone(), server.clone(), "other"), "is for another host", "must name the host"),
        (disagreement(client.clone(), old, "broker"), "no TLS version in common", "no TLS version in common"),
        (disagreement(client, strict.clone(), "broker"), "requires a client certificate", "sent no certificate"),
        (disagreement(unknown, strict, "broker"), "does not trust the certificate", "not from a trusted CA"),
    ];
    for ((of_client, of_server), client_says, server_says) in cases {
        assert!(of_client.contains(client_says) && of_server.contains(server_says), "{of_client}\n{of_server}");
    }
}
