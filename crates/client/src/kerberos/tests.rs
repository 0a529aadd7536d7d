//! Tests of the supply in simulation, with a KDC that checks nothing.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_security::kerberos::client::{KerberosFile, KerberosIdentity};
use ailurus_security::kerberos::crypto::{EncryptionKey, EncryptionType};
use ailurus_security::kerberos::keytab::{Keytab, KeytabEntry};
use ailurus_security::kerberos::messages::EncryptedData;
use ailurus_security::kerberos::name::KerberosName;
use bytes::Buf;

use super::{KerberosEnvironment, TicketSupply};

const LIFETIME: Duration = Duration::from_secs(60);
const AS_REQUEST: u8 = 0x6a;
const TGS_REQUEST: u8 = 0x6c;
const SEQUENCE: u8 = 0x30;
const SESSION_KEY: u8 = 0;

thread_local! {
    static IS_DOWN: Cell<bool> = const { Cell::new(false) };
    static REFUSES_KEY: Cell<bool> = const { Cell::new(false) };
    /// The byte of which the client's key at the KDC consists.
    static CLIENT_KEY: Cell<u8> = const { Cell::new(1) };
    /// The first byte of each request.
    static REQUESTS: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static WARNINGS: Cell<u32> = const { Cell::new(0) };
}

fn key(byte: u8) -> EncryptionKey {
    EncryptionKey::from_random(EncryptionType::Aes128Sha1, [byte; 32])
}

fn encode(tag: u8, content: &[u8]) -> Vec<u8> {
    match (content.len() as u16).to_be_bytes() {
        [0, low @ ..0x80] => [&[tag, low], content].concat(),
        [0, low] => [&[tag, 0x81, low], content].concat(),
        [high, low] => [&[tag, 0x82, high, low], content].concat(),
    }
}

fn sequence(fields: &[(u8, &[u8])]) -> Vec<u8> {
    encode(SEQUENCE, &Vec::from_iter(fields.iter().flat_map(|(number, value)| encode(0xa0 + number, value))))
}

/// Returns the content of the nested values with these tags.
fn find<'a>(mut bytes: &'a [u8], tags: &[u8]) -> &'a [u8] {
    let [wanted, inner @ ..] = tags else { return bytes };
    let (tag, short) = (bytes.get_u8(), usize::from(bytes.get_u8()));
    let len = if short < 0x80 { short } else { bytes.get_uint(short - 0x80) as usize };
    if tag == *wanted { find(&bytes[..len], inner) } else { find(&bytes[len..], tags) }
}

/// Returns the time that is `from_now` in the future.
fn time(from_now: Duration) -> Vec<u8> {
    let time = jiff::Timestamp::from_millisecond(rt::unix_ms()).unwrap() + from_now;
    encode(0x18, time.strftime("%Y%m%d%H%M%SZ").to_string().as_bytes())
}

fn reply_to(request: &[u8]) -> Vec<u8> {
    if request[0] == AS_REQUEST && REFUSES_KEY.get() {
        return encode(0x7e, &sequence(&[(6, &[2, 1, 24])]));
    }
    let field = |number: u8| find(request, &[request[0], SEQUENCE, 0xa4, SEQUENCE, 0xa0 + number]);
    let (realm, service, nonce) = (field(2), field(3), field(7));
    let (start, end) = (time(Duration::ZERO), time(LIFETIME).min(field(5).to_vec()));
    let session = sequence(&[(0, &[2, 1, 17]), (1, &encode(4, key(SESSION_KEY).bytes()))]);
    let plain =
        encode(0x79, &sequence(&[(0, &session), (2, nonce), (5, &start), (7, &end), (9, realm), (10, service)]));
    let (byte, usage) = if request[0] == AS_REQUEST { (CLIENT_KEY.get(), 3) } else { (SESSION_KEY, 8) };
    let sealed = EncryptedData::seal(&key(byte), None, usage, &plain, [0; 16]);
    let client = sequence(&[(1, &encode(SEQUENCE, &encode(0x1b, b"app")))]);
    encode(request[0] + 1, &sequence(&[(3, realm), (4, &client), (5, &sequence(&[])), (6, &sealed)]))
}

/// Port 88 has the KDC, port 89 is silent, and port 80 speaks another protocol.
async fn serve(conn: rt::Conn, port: u16) {
    let (mut rx, mut tx) = conn.split();
    while let Ok(Some(mut head)) = rx.read(4).await {
        let request = rx.read(head.get_u32() as usize).await.unwrap().unwrap();
        REQUESTS.with_borrow_mut(|requests| requests.push(request[0]));
        let reply = reply_to(&request);
        match port {
            80 => tx.write(vec!["HTTP/1.1 400".into()]).await.unwrap(),
            88 if IS_DOWN.get() => return,
            88 => tx.write(vec![(reply.len() as u32).to_be_bytes().to_vec().into(), reply.into()]).await.unwrap(),
            _ => {}
        }
    }
}

async fn write_keytab() {
    let entry =
        KeytabEntry { name: KerberosName::parse("app@R", None).unwrap(), version: 1, key: key(CLIENT_KEY.get()) };
    rt::fs::write("/keytab".as_ref(), &Keytab { entries: vec![entry], unusable: Vec::new() }.encode()).await.unwrap();
}

/// Runs `test` with a supply whose `krb5.conf` lists KDCs on these ports.
fn with_kdcs(ports: &'static [u16], test: impl AsyncFnOnce(Rc<TicketSupply>) + 'static) {
    let main = move || async move {
        let mut servers = Vec::new();
        for port in [80, 88, 89] {
            let listener = rt::Listener::bind(([127, 0, 0, 1], port).into()).await.unwrap();
            let serving = listener.serve(rt::Lane::Kafka, rt::StopRequest::new(), move |conn| serve(conn, port));
            servers.push(rt::spawn(rt::TaskClass::Kafka, serving));
        }
        let kdcs = String::from_iter(ports.iter().map(|port| format!("kdc = 127.0.0.1:{port}\n")));
        let config = format!("[libdefaults]\ndefault_client_keytab_name = FILE:/keytab\n[realms]\nR = {{\n{kdcs}}}");
        rt::fs::write("/krb5.conf".as_ref(), config.as_bytes()).await.unwrap();
        write_keytab().await;
        let keytab = Some(KerberosFile::Default);
        let identity = KerberosIdentity { service: "kafka".into(), principal: None, cache: None, keytab };
        let environment = KerberosEnvironment {
            config: Some("/missing:/krb5.conf".into()),
            variable: |_| None,
            warn: |_| WARNINGS.set(WARNINGS.get() + 1),
        };
        test(TicketSupply::new(identity, None, environment)).await;
    };
    Sim::new(1, SimConfig::default()).run(main).finished();
}

async fn failure_of(supply: &TicketSupply) -> Option<String> {
    supply.ticket_for("a", 9092).await.err()
}

#[test]
fn logins_share_their_tickets() {
    with_kdcs(&[88], async |supply| {
        let logins = ["a", "A.", "b", "a"].map(|host| {
            let supply = supply.clone();
            rt::spawn(rt::TaskClass::Kafka, async move { supply.ticket_for(host, 9092).await.err() })
        });
        for login in logins {
            assert_eq!(login.await, None);
        }
        drop(supply);
        rt::sleep(LIFETIME).await;
        assert_eq!(REQUESTS.take(), [AS_REQUEST, TGS_REQUEST, TGS_REQUEST]);
    });
}

#[test]
fn no_login_waits_during_100_lifetimes_with_outages_and_new_keys() {
    with_kdcs(&[88], async |supply| {
        assert_eq!(failure_of(&supply).await, None);
        for step in 0..1000 {
            IS_DOWN.set(step % 13 < 2);
            CLIENT_KEY.set((step / 100) as u8);
            write_keytab().await;
            rt::sleep(LIFETIME / 10).await;
            let outcome = rt::timeout(Duration::from_micros(1), failure_of(&supply)).await;
            assert_eq!(outcome.ok(), Some(None), "step {step}");
        }
        assert!(WARNINGS.get() > 0 && REQUESTS.take().len() < 1500);
    });
}

#[test]
fn a_long_outage_is_named_once_and_ends_with_the_next_login() {
    with_kdcs(&[88], async |supply| {
        assert_eq!(failure_of(&supply).await, None);
        IS_DOWN.set(true);
        rt::sleep(LIFETIME * 3 / 4).await;
        assert_eq!(supply.failure().unwrap(), "no KDC of R answers: 127.0.0.1:88: the KDC closed the connection");
        rt::sleep(LIFETIME).await;
        REQUESTS.take();
        rt::sleep(LIFETIME).await;
        for _ in 0..100 {
            assert!(failure_of(&supply).await.unwrap().starts_with("there is no Kerberos ticket: no KDC"));
        }
        assert_eq!((REQUESTS.take().len(), WARNINGS.get()), (1, 1));
        IS_DOWN.set(false);
        rt::sleep(Duration::from_secs(11)).await;
        assert_eq!((failure_of(&supply).await, supply.failure()), (None, None));
    });
}

#[test]
fn a_refused_ticket_is_replaced_unless_it_is_new() {
    with_kdcs(&[88], async |supply| {
        let ticket = async || supply.ticket_for("a", 9092).await.unwrap();
        let first = ticket().await;
        rt::sleep(Duration::from_secs(3)).await;
        assert!(!first.on_refused() && ticket().await.on_refused());
        let second = ticket().await;
        assert!(!Rc::ptr_eq(&first.credential, &second.credential) && !second.on_refused());
    });
}

#[test]
fn a_wrong_key_is_tried_once_and_the_valid_ticket_still_serves_new_hosts() {
    with_kdcs(&[88], async |supply| {
        assert_eq!(failure_of(&supply).await, None);
        REFUSES_KEY.set(true);
        REQUESTS.take();
        rt::sleep(LIFETIME * 3 / 4).await;
        assert_eq!((supply.ticket_for("b", 9092).await.err(), WARNINGS.get()), (None, 1));
        rt::sleep(LIFETIME).await;
        assert!(failure_of(&supply).await.unwrap().contains("wrong or outdated"));
        assert_eq!(REQUESTS.take().iter().filter(|kind| **kind == AS_REQUEST).count(), 1);
        REFUSES_KEY.set(false);
        CLIENT_KEY.set(2);
        write_keytab().await;
        rt::sleep(Duration::from_secs(11)).await;
        assert_eq!(failure_of(&supply).await, None);
    });
}

#[test]
fn a_working_kdc_is_found_and_remembered() {
    with_kdcs(&[87, 89, 80, 88], async |supply| {
        assert_eq!(failure_of(&supply).await, None);
        assert_eq!(REQUESTS.take(), [AS_REQUEST, AS_REQUEST, AS_REQUEST, TGS_REQUEST]);
    });
}

#[test]
fn each_useless_kdc_is_named() {
    with_kdcs(&[87, 89, 80], async |supply| {
        let why = failure_of(&supply).await.unwrap();
        assert!([":87: ", ":89: no answer within 5 s", "is this a KDC?"].iter().all(|it| why.contains(it)), "{why}");
    });
}
