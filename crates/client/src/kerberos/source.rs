//! Obtains the ticket for one host, with a ticket-granting ticket that all hosts share.
//!
//! Files are read for each use, so other programs may replace them at any time.

use std::cell::RefCell;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_rt as rt;
use ailurus_security::kerberos::client::{
    CredentialCache, InitialExchange, KerberosCredential, KerberosIdentity, Krb5Config, ServiceExchange,
};
use ailurus_security::kerberos::keytab::Keytab;
use ailurus_security::kerberos::name::KerberosName;

use super::files::{KerberosEnvironment, read_keytab};
use super::kdc::{KdcClient, unix_seconds};

/// The time for which an unchanged keytab with a wrong key is not tried again. Many KDCs lock an
/// account after a few failures.
const WRONG_KEY_PAUSE: Duration = Duration::from_secs(300);
/// The time for which KDCs are asked if the cache has a ticket for the broker.
const WAIT_BEFORE_CACHED: Duration = Duration::from_secs(3);

const NO_KEYTAB: &str = "name a keytab with keyTab, sasl.kerberos.keytab or KRB5_CLIENT_KTNAME";

/// The source of the tickets of one login.
pub(super) struct TicketSource {
    identity: KerberosIdentity,
    pub(super) environment: KerberosEnvironment,
    kdcs: KdcClient,
    granting: RefCell<Option<Rc<KerberosCredential>>>,
    /// Held while `granting` is replaced, so that all hosts wait for one request.
    turn: Rc<Semaphore>,
    refused: RefCell<Option<RefusedKeytab>>,
}

struct RefusedKeytab {
    keytab: Keytab,
    at: rt::Instant,
    why: String,
}

/// The outcome of an attempt. It has both parts if an older ticket has made up for a failure.
pub(super) struct TicketAttempt {
    pub(super) ticket: Option<KerberosCredential>,
    pub(super) failure: Option<String>,
}

impl TicketSource {
    pub(super) fn new(identity: KerberosIdentity, environment: KerberosEnvironment) -> TicketSource {
        let (kdcs, granting, turn) = (KdcClient::default(), RefCell::default(), Semaphore::new(1));
        TicketSource { identity, environment, kdcs, granting, turn, refused: RefCell::default() }
    }

    /// Returns a ticket for the broker on `host`. A KDC comes before the cache, whose ticket may be
    /// older than the broker's keys.
    pub(super) async fn obtain(&self, host: &str) -> TicketAttempt {
        let config = match self.environment.read_config().await {
            Ok(config) => config,
            Err(why) => return TicketAttempt { ticket: None, failure: Some(why) },
        };
        // An unreadable cache is reported when its ticket-granting ticket is needed.
        let cache = self.cache(&config).await.unwrap_or_default();
        let cached = cache.and_then(|(_, it)| it.service_ticket(&self.identity.service, host, unix_seconds()).cloned());
        let mut warning = None;
        let request = Box::pin(self.request(&config, host, &mut warning));
        let requested = match cached {
            Some(_) => rt::timeout(WAIT_BEFORE_CACHED, request).await.unwrap_or_else(|_| Err("no KDC answers".into())),
            None => request.await,
        };
        match requested {
            Ok(ticket) => TicketAttempt { ticket: Some(ticket), failure: warning },
            Err(why) => TicketAttempt { ticket: cached, failure: Some(why) },
        }
    }

    /// Asks a KDC. Sets `warning` if a valid ticket-granting ticket cannot be replaced or renewed.
    async fn request(
        &self,
        config: &Krb5Config,
        host: &str,
        warning: &mut Option<String>,
    ) -> Result<KerberosCredential, String> {
        let with = async |granting: &KerberosCredential| {
            self.kdcs.complete(config, &mut ServiceExchange::new(config, granting, &self.identity.service, host)).await
        };
        let known = self.granting.borrow().clone();
        // After a failure, a new ticket-granting ticket is tried. The KDC may have new keys.
        if let Some(granting) = known.as_ref().filter(|it| !it.is_due(unix_seconds()))
            && let Ok(ticket) = with(granting).await
        {
            return Ok(ticket);
        }
        let granting = match (self.replace_granting(config, known.clone(), warning).await, known) {
            (Err(why), Some(known)) if known.end() > unix_seconds() => {
                *warning = Some(why);
                known
            }
            (replaced, _) => replaced?,
        };
        with(&granting).await.map_err(|why| match host.parse::<IpAddr>() {
            Ok(_) => format!("{why}; Kerberos usually needs the broker's host name, not its address"),
            Err(_) => why,
        })
    }

    /// Returns the successor of the ticket-granting ticket `old`.
    async fn replace_granting(
        &self,
        config: &Krb5Config,
        old: Option<Rc<KerberosCredential>>,
        warning: &mut Option<String>,
    ) -> Result<Rc<KerberosCredential>, String> {
        let _turn = self.turn.acquire(1).await;
        let current = self.granting.borrow().clone();
        if let Some(newer) = current.filter(|it| old.as_ref().is_none_or(|old| !Rc::ptr_eq(old, it))) {
            return Ok(newer);
        }
        let new = Rc::new(match self.granting_of_cache(config, old.as_deref(), warning).await {
            Ok(Some(cached)) => cached,
            Ok(None) => self.granting_of_keytab(config).await?.ok_or(NO_KEYTAB)?,
            Err(first) => {
                let both = |second| if second == first { second } else { format!("{second}; also, {first}") };
                self.granting_of_keytab(config).await.map_err(both)?.ok_or(first)?
            }
        });
        self.granting.replace(Some(new.clone()));
        Ok(new)
    }

    /// Returns `None` if the login has no cache. `held` may be a renewal of the cache's ticket.
    async fn granting_of_cache(
        &self,
        config: &Krb5Config,
        held: Option<&KerberosCredential>,
        warning: &mut Option<String>,
    ) -> Result<Option<KerberosCredential>, String> {
        let Some((path, cache)) = self.cache(config).await? else { return Ok(None) };
        let now = unix_seconds();
        let held = held.filter(|it| it.client() == cache.owner() && it.end() > now);
        let found = cache.granting_ticket(now).or_else(|why| held.ok_or(format!("{path} {why}")))?;
        if found.is_due(now) && found.is_renewable() {
            match self.kdcs.complete(config, &mut ServiceExchange::renewal(config, found)).await {
                Ok(renewed) => return Ok(Some(renewed)),
                Err(why) => *warning = Some(why),
            }
        }
        Ok(Some(found.clone()))
    }

    /// Returns `None` if the login has no keytab.
    async fn granting_of_keytab(&self, config: &Krb5Config) -> Result<Option<KerberosCredential>, String> {
        let Some(file) = &self.identity.keytab else { return Ok(None) };
        let Some(path) = self.environment.keytab_path(file, config).await? else { return Ok(None) };
        let keytab = read_keytab(&path).await?;
        if let Some(refused) = &*self.refused.borrow()
            && rt::now() - refused.at < WRONG_KEY_PAUSE
            && refused.keytab.encode() == keytab.encode()
        {
            return Err(refused.why.clone());
        }
        let exchange = InitialExchange::new(&keytab, self.principal(config)?.as_ref());
        let mut exchange = exchange.map_err(|why| format!("{path} {why}"))?;
        let outcome = self.kdcs.complete(config, &mut exchange).await;
        let refusal = outcome.as_ref().err().filter(|_| exchange.has_wrong_key());
        self.refused.replace(refusal.map(|why| RefusedKeytab { keytab, at: rt::now(), why: why.clone() }));
        outcome.map(Some)
    }

    async fn cache(&self, config: &Krb5Config) -> Result<Option<(String, CredentialCache)>, String> {
        let Some(file) = &self.identity.cache else { return Ok(None) };
        self.environment.read_cache(file, config, self.principal(config)?.as_ref()).await.map(Some)
    }

    fn principal(&self, config: &Krb5Config) -> Result<Option<KerberosName>, String> {
        let parse = |text| KerberosName::parse(text, config.libdefault("default_realm"));
        let name = self.identity.principal.as_deref().map(parse).transpose();
        name.map_err(|_| "the principal must be NAME@REALM, or NAME with a default_realm in krb5.conf".to_owned())
    }
}
