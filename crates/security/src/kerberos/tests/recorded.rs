//! Repeats logins of MIT's library and of Java, with a keytab and tickets from MIT's KDC.

use base64::prelude::{BASE64_STANDARD, Engine};

use crate::kerberos::acceptor::{AcceptorRules, TicketAcceptor};
use crate::kerberos::error::KerberosError;
use crate::kerberos::keytab::Keytab;

const RECORDING: &str = include_str!("../../../testdata/kerberos-logins.txt");

/// Returns the time and the messages of each line that begins with `label`.
fn recorded(label: &str) -> Vec<(i64, Vec<Vec<u8>>)> {
    let parse = |line: &str| {
        let mut words = line.split(' ').skip(1);
        (words.next().unwrap().parse().unwrap(), words.map(|word| BASE64_STANDARD.decode(word).unwrap()).collect())
    };
    RECORDING.lines().filter(|line| line.starts_with(label)).map(parse).collect()
}

fn keytab() -> Vec<u8> {
    recorded("keytab").remove(0).1.remove(0)
}

fn acceptor() -> TicketAcceptor {
    TicketAcceptor::new(Keytab::parse(&keytab()).unwrap(), AcceptorRules::default()).unwrap()
}

#[test]
fn real_clients_get_the_answers_that_they_have_accepted() {
    let (acceptor, logins) = (acceptor(), recorded("login"));
    assert_eq!(logins.len(), 10);
    for (time, messages) in logins {
        let mut ticket = acceptor.accept(&messages[0], time, [7; 48]).unwrap();
        assert_eq!((ticket.user.as_deref(), &ticket.challenge), (Ok("alice"), &messages[1]));
        for pair in messages[2..].chunks(2) {
            assert_eq!(ticket.exchange.step(&pair[0]).unwrap().as_ref(), pair.get(1));
        }
    }
}

#[test]
fn the_last_message_may_be_rotated_but_not_changed() {
    for (time, messages) in recorded("login,mit,one-way") {
        let exchange = acceptor().accept(&messages[0], time, [7; 48]).unwrap().exchange;
        let (step, last) = (|message: &[u8]| exchange.clone().step(message), &messages[2]);
        // Windows rotates by 12 or 28 bytes.
        for rotation in [12u16, 28, 1000] {
            let mut rotated = last.clone();
            rotated[6..8].copy_from_slice(&rotation.to_be_bytes());
            rotated[16..].rotate_right(usize::from(rotation) % (last.len() - 16));
            assert_eq!(step(&rotated), Ok(None));
        }
        for at in 0..last.len() {
            let mut changed = last.clone();
            changed[at] ^= 1;
            assert!(step(&changed).is_err() && step(&last[..at]).is_err(), "byte {at}");
        }
        assert_eq!(step(&messages[1]), Err(KerberosError::Integrity), "the broker's own offer is no answer");
    }
}

#[test]
fn a_changed_token_is_refused_or_is_a_replay() {
    let (acceptor, (time, messages)) = (acceptor(), recorded("login").remove(0));
    let identity = |token: &[u8]| acceptor.accept(token, time, [7; 48]).ok().map(|it| (it.client, it.replay));
    let (token, original) = (&messages[0], identity(&messages[0]).unwrap());
    for at in 0..token.len() {
        let mut changed = token.clone();
        changed[at] ^= 1 << (at % 8);
        assert!(identity(&changed).is_none_or(|it| it == original) && identity(&token[..at]).is_none(), "byte {at}");
    }
}

#[test]
fn a_client_of_another_realm_needs_a_rule() {
    let (time, messages) = recorded("partner").remove(0);
    let ticket = acceptor().accept(&messages[0], time, [7; 48]).unwrap();
    assert_eq!(ticket.client.to_string(), "alice@PARTNER.TEST");
    assert!(ticket.user.unwrap_err().to_string().starts_with("no rule"));
}

#[test]
fn rc4_is_refused_by_its_name() {
    let (time, messages) = recorded("weak").remove(0);
    assert!(acceptor().accept(&messages[0], time, [7; 48]).err().unwrap().to_string().contains("RC4"));
    let keytab = Keytab::parse(&keytab()).unwrap();
    let rules = AcceptorRules { principal: Some(keytab.unusable[0].0.clone()), ..Default::default() };
    assert!(TicketAcceptor::new(keytab, rules).err().unwrap().contains("RC4"));
}

#[test]
fn a_keytab_may_have_deleted_entries_and_large_versions() {
    let versions = |file: &[u8]| Keytab::parse(file).map(|it| Vec::from_iter(it.entries.iter().map(|it| it.version)));
    let (file, all) = (keytab(), vec![300; 4]);
    assert_eq!(file[2], 0xff, "the first entry is deleted");
    assert_eq!(versions(&Keytab::parse(&file).unwrap().encode()).unwrap(), all);
    assert_eq!(versions(&[&file[..], &[0; 9]].concat()).unwrap(), all);
    let whole = (0..file.len()).filter(|length| versions(&file[..*length]).is_ok());
    assert_eq!(whole.count(), 6, "a file ends only between entries");
}
