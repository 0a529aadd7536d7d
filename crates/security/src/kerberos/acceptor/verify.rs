//! Checks the first token of a client, which has its ticket (RFC 4120, section 3.2.3).

use super::exchange::AcceptorExchange;
use super::keys::ServiceKeys;
use super::replay::ReplayEntry;
use super::rules::AcceptorRules;
use crate::kerberos::asn1::DerValue;
use crate::kerberos::error::KerberosError::{self, Refused};
use crate::kerberos::gss::{self, GssTokenKind};
use crate::kerberos::keytab::Keytab;
use crate::kerberos::messages::{ApRequest, Authenticator, EncryptedData, usage};
use crate::kerberos::name::KerberosName;
use crate::kerberos::ticket::Ticket;

/// The keys and the rules with which a listener checks tickets.
pub struct TicketAcceptor {
    keys: ServiceKeys,
    rules: AcceptorRules,
    default_realm: String,
}

/// A valid first token. The caller must still ask its `ReplayCache`.
pub struct AcceptedTicket {
    /// The principal of the client.
    pub client: KerberosName,
    /// The name of the user, or the reason why the principal has none.
    pub user: Result<String, KerberosError>,
    /// The identity of the token.
    pub replay: ReplayEntry,
    /// The answer to the token.
    pub challenge: Vec<u8>,
    /// The state that takes the client's next messages.
    pub exchange: AcceptorExchange,
}

impl TicketAcceptor {
    /// Returns an acceptor with the broker's keys from `keytab`.
    ///
    /// # Errors
    /// A message for the operator: the keytab has no such key, or the default realm is ambiguous.
    pub fn new(keytab: Keytab, rules: AcceptorRules) -> Result<Self, String> {
        let keys = ServiceKeys::select(keytab, &rules)?;
        let realm = rules.default_realm.as_deref().or(keys.realm());
        let default_realm = realm.ok_or("the keytab has several realms; set sasl.kerberos.default.realm")?.to_owned();
        Ok(TicketAcceptor { keys, rules, default_realm })
    }

    /// Returns an acceptor with other keys, and with the same rules and default realm.
    ///
    /// # Errors
    /// A message for the operator: the keytab has no key of the broker.
    pub fn with_keytab(&self, keytab: Keytab) -> Result<Self, String> {
        Self::new(keytab, AcceptorRules { default_realm: Some(self.default_realm.clone()), ..self.rules.clone() })
    }

    /// Returns the realm whose principals the rule `DEFAULT` admits.
    pub fn default_realm(&self) -> &str {
        &self.default_realm
    }

    /// Checks a token at `now`, in seconds since 1970. `random` must be unpredictable. The time of
    /// the check grows with the length of the token.
    ///
    /// # Errors
    /// The token does not prove an identity.
    pub fn accept(&self, token: &[u8], now: i64, random: [u8; 48]) -> Result<AcceptedTicket, KerberosError> {
        let (GssTokenKind::Request, message) = gss::unframe(token)? else { return Err(KerberosError::Malformed) };
        let request = ApRequest::decode(message)?;
        let ticket = self.keys.open(&Ticket::decode(request.ticket)?)?;
        let encrypted = EncryptedData::decode(DerValue::parse(request.authenticator)?)?;
        let authenticator = Authenticator::decode(&encrypted.open(&ticket.key, usage::AUTHENTICATOR)?)?;
        if !authenticator.client.eq_ignore_case(&ticket.client) {
            return Err(Refused("the ticket and its authenticator name different clients"));
        }
        if authenticator.time.abs_diff(now) > u64::from(self.rules.clock_skew) {
            return Err(Refused("the clock skew between the client and the broker is too great"));
        }
        ticket.check(now, self.rules.clock_skew)?;
        // The option in the request is not protected, so it cannot overrule the authenticator.
        let (exchange, challenge) = match gss::asks_for_reply(authenticator.checksum.as_ref())? || request.is_mutual {
            true => AcceptorExchange::with_reply(&ticket.key, &authenticator, random),
            false => AcceptorExchange::without_reply(&ticket.key, &authenticator),
        };
        Ok(AcceptedTicket {
            user: self.rules.local_names.apply(&ticket.client, &self.default_realm),
            replay: ReplayEntry::new(&ticket.client, authenticator.time, encrypted.cipher),
            client: ticket.client,
            challenge,
            exchange,
        })
    }
}
