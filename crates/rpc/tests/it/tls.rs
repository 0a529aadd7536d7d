//! Which modes of TLS work together, and which certificates are refused.

use std::time::Duration;

use ailurus_model::{NodeId, ShardId};
use ailurus_rpc::{Protection, RpcConfig};
use ailurus_rt::{self as rt, sim::NetworkFaults};
use ailurus_security::tls::{Context, Peers, Pem, ServerOptions, Tls, TlsIdentity};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, PKCS_ED25519};

use crate::brokers::{SECOND, small_limits, start, world};

/// A CA. Signatures of Ed25519 have a fixed size, so a seed repeats its run.
struct Ca(CertifiedIssuer<'static, KeyPair>);

fn named(name: &str) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    (params, KeyPair::generate_for(&PKCS_ED25519).expect("a key"))
}

impl Ca {
    fn new(name: &str) -> Ca {
        let (mut params, key) = named(name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ca(CertifiedIssuer::self_signed(params, key).expect("a certificate"))
    }

    /// Returns the configuration of `name`, which takes `subjects` of this CA and of `other` for
    /// brokers.
    fn tls(&self, name: &str, subjects: &str, other: &Ca) -> Tls {
        let (params, key) = named(name);
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        let pem = Pem::new(name, (key.serialize_pem() + &certificate.pem()).into());
        let peers = Peers::Brokers { subjects: subjects.into() };
        let options = ServerOptions { peers, protocols: vec!["TLSv1.3".into()], cipher_suites: Vec::new() };
        let (identity, trusted) =
            (TlsIdentity::parse(&pem, &pem).expect("PEM"), [self, other].map(|ca| ca.0.der().clone()));
        Tls::new(Context::new(&options, &identity, &trusted, rt::unix_ms).expect("a broker's certificate"))
    }
}

/// Lets broker 1 connect to the second shard of broker 2. Returns the problem if it cannot.
fn connect(from: Protection, to: Protection) -> Result<(), String> {
    let (mut world, machines) = world(1, 2, NetworkFaults::default());
    world.start(machines[1], move || async move {
        let _running = start(2, 2, RpcConfig { protection: to, ..small_limits() }, |_| {}).await;
        std::future::pending::<()>().await;
    });
    let run = world.start(machines[0], || async {
        rt::sleep(SECOND).await;
        let running = start(1, 2, RpcConfig { protection: from, ..small_limits() }, |_| {}).await;
        let peer = running.shards.local().peer(NodeId(2), ShardId(1));
        while peer.problem().is_some_and(|problem| problem.contains("being opened")) {
            rt::sleep(Duration::from_millis(5)).await;
        }
        let outcome = peer.problem().map_or(Ok(()), |problem| Err(problem.to_string()));
        drop(peer);
        running.stop().await;
        outcome
    });
    let deadline = world.now() + 60 * SECOND;
    assert!(world.run_until(deadline, || !run.is_running()), "the test ends");
    run.outcome().expect("it has ended").finished()
}

#[test]
fn each_mode_works_with_the_modes_beside_it() {
    let ca = Ca::new("ca");
    let tls = || ca.tls("broker", "", &ca);
    let modes = [Protection::Off, Protection::Accept(tls()), Protection::Connect(tls()), Protection::Require(tls())];
    for (from, opening) in modes.iter().enumerate() {
        for (to, listening) in modes.iter().enumerate() {
            match (from, to, connect(opening.clone(), listening.clone())) {
                (0 | 1, 3, outcome) => assert!(outcome.is_err_and(|problem| problem.contains("requires TLS"))),
                (2 | 3, 0, outcome) => assert!(outcome.is_err_and(|problem| problem.contains("must not be off"))),
                (_, _, outcome) => assert_eq!(outcome, Ok(()), "from {opening:?} to {listening:?}"),
            }
        }
    }
}

#[test]
fn both_ends_need_the_certificate_of_a_broker() {
    let (ca, foreign) = (Ca::new("ca"), Ca::new("foreign"));
    let broker = Protection::Require(ca.tls("broker-1", "CN=broker-*", &ca));
    for (stranger, problem) in [
        (ca.tls("alice", "CN=*", &ca), "`CN=alice` is not that of a broker"),
        (foreign.tls("broker-2", "CN=*", &ca), "is not from a trusted CA"),
    ] {
        let stranger = Protection::Require(stranger);
        let refused = connect(stranger.clone(), broker.clone()).expect_err("the broker refuses");
        assert!(refused.contains("does not trust the certificate of this end"), "{refused}");
        let refusal = connect(broker.clone(), stranger).expect_err("the broker refuses");
        assert!(refusal.contains(problem), "{refusal}");
    }
}
