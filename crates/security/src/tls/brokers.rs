//! `cluster.ssl.principals`: the subjects whose certificates belong to brokers.
//!
//! The CA of the brokers often issues the certificates of clients too. A trusted certificate is
//! therefore not enough to connect to the port for brokers.

use regex_lite::Regex;

use super::certificate::Certificate;
use super::error::TlsConfigError;

/// The text that `*` stands for. It cannot leave its value, so a client cannot imitate a broker by
/// adding attributes.
const WILDCARD: &str = r"[^,+=\\]*";

/// The subjects of brokers.
#[derive(Clone, Debug)]
pub(super) struct BrokerSubjects(Regex);

impl BrokerSubjects {
    /// Parses subjects that are separated by semicolons. If there are none, brokers have the
    /// subject `own`.
    pub(super) fn parse(text: &str, own: &str) -> Result<BrokerSubjects, TlsConfigError> {
        let wrong = |reason: String| TlsConfigError::Setting { setting: "cluster.ssl.principals", reason };
        let subjects = text.split(';').map(str::trim).filter(|subject| !subject.is_empty());
        let mut patterns: Vec<String> = subjects.map(pattern).collect();
        if patterns.is_empty() {
            if own.is_empty() {
                return Err(wrong("the certificate of a broker needs a subject".into()));
            }
            patterns.push(regex_lite::escape(own));
        }
        let all = Regex::new(&format!("^(?:{})$", patterns.join("|")));
        all.map(BrokerSubjects).map_err(|error| wrong(error.to_string()))
    }

    /// Checks the subject of a certificate whose chain was verified.
    pub(super) fn check(&self, der: &[u8]) -> Result<(), TlsConfigError> {
        let subject = Certificate::decode(der, "the handshake")?.subject;
        if !subject.is_empty() && self.0.is_match(&subject) { Ok(()) } else { Err(TlsConfigError::NotABroker(subject)) }
    }
}

fn pattern(subject: &str) -> String {
    let subject = subject.strip_prefix("User:").unwrap_or(subject);
    subject.split('*').map(regex_lite::escape).collect::<Vec<_>>().join(WILDCARD)
}
