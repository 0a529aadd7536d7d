//! The current ticket for each host, which all connections of a login share.
//!
//! A task for each host obtains the next ticket while the current one is valid. Once that ticket
//! has expired, the task waits for a login, so a removed broker causes no lasting requests.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Watch;
use ailurus_base::text::escaped;
use ailurus_rt as rt;
use ailurus_security::kerberos::client::{KerberosCredential, KerberosIdentity};

use super::files::KerberosEnvironment;
use super::kdc::unix_seconds;
use super::source::{TicketAttempt, TicketSource};
use crate::bearer::AllowedHosts;

/// The shortest and the longest pause after a failure.
const RETRY_PAUSE: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(10));
/// The shortest and the longest pause after a success.
const RENEWAL_PAUSE: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(12 * 3600));
/// The time after an attempt from which a ticket that a broker refuses is replaced.
const REFUSED_AGE_MIN: Duration = Duration::from_secs(2);
/// Time for which a login waits for a ticket. An operation of a mirror may take a second longer.
const WAIT_MAX: Duration = Duration::from_secs(7);
/// The number of hosts whose tickets are kept. Beyond it, the least recently used one is dropped.
const HOSTS_MAX: usize = 1024;

/// A supply of Kerberos tickets. Dropping it ends their renewal.
pub struct TicketSupply {
    source: Rc<TicketSource>,
    allowed: Option<AllowedHosts>,
    hosts: RefCell<BTreeMap<String, RenewedHost>>,
}

struct RenewedHost {
    state: Rc<HostTicket>,
    used_at: rt::Instant,
    _task: rt::Task<()>,
}

struct HostTicket {
    latest: RefCell<Option<Rc<KerberosCredential>>>,
    /// The reason why the last attempt has failed.
    failure: RefCell<Option<String>>,
    attempted_at: Cell<rt::Instant>,
    /// Whether logins wait for the end of an attempt.
    is_wanted: Watch<bool>,
}

/// A ticket for one login.
pub(crate) struct LentTicket {
    pub(crate) credential: Rc<KerberosCredential>,
    /// The origin of the ticket, if the broker may have changed its keys since the last attempt.
    replaceable_in: Option<Rc<HostTicket>>,
}

impl TicketSupply {
    /// Creates a supply. Without `allowed`, every broker gets a ticket.
    pub fn new(
        identity: KerberosIdentity,
        allowed: Option<AllowedHosts>,
        environment: KerberosEnvironment,
    ) -> Rc<Self> {
        let source = Rc::new(TicketSource::new(identity, environment));
        Rc::new(TicketSupply { source, allowed, hosts: RefCell::default() })
    }

    /// Returns the reason why the last attempt to obtain a ticket has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.hosts.borrow().values().find_map(|host| host.state.failure.borrow().clone())
    }

    /// Returns the ticket for a login at this broker, or a sentence for users.
    pub(crate) async fn ticket_for(&self, host: &str, port: u16) -> Result<LentTicket, String> {
        self.allowed.iter().try_for_each(|allowed| allowed.check(host, port))?;
        let state = self.state_of(host.trim_end_matches('.').to_ascii_lowercase());
        if state.valid().is_none() && state.failure.borrow().is_none() {
            state.is_wanted.set(true);
        }
        let _the_state_has_the_outcome = rt::timeout(WAIT_MAX, state.is_wanted.until(|is_wanted| !is_wanted)).await;
        let credential = state.valid().ok_or_else(|| match &*state.failure.borrow() {
            Some(why) => format!("there is no Kerberos ticket: {why}"),
            None => format!("no KDC has issued a Kerberos ticket within {} s", WAIT_MAX.as_secs()),
        })?;
        let is_old = rt::now() - state.attempted_at.get() >= REFUSED_AGE_MIN;
        Ok(LentTicket { credential, replaceable_in: is_old.then_some(state) })
    }

    fn state_of(&self, host: String) -> Rc<HostTicket> {
        let mut hosts = self.hosts.borrow_mut();
        if hosts.len() == HOSTS_MAX && !hosts.contains_key(&host) {
            let oldest = hosts.iter().min_by_key(|(_, it)| it.used_at).map(|(name, _)| name.clone());
            hosts.remove(&oldest.expect("the map is full"));
        }
        let entry = hosts.entry(host).or_insert_with_key(|host| RenewedHost::start(self.source.clone(), host.clone()));
        entry.used_at = rt::now();
        entry.state.clone()
    }
}

impl fmt::Debug for TicketSupply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TicketSupply").finish_non_exhaustive()
    }
}

impl LentTicket {
    /// Reports that the broker has refused the ticket. Returns whether another one is requested.
    pub(crate) fn on_refused(&self) -> bool {
        self.replaceable_in.as_ref().inspect(|state| state.is_wanted.set(true)).is_some()
    }
}

impl RenewedHost {
    fn start(source: Rc<TicketSource>, host: String) -> RenewedHost {
        let state = Rc::new(HostTicket {
            latest: RefCell::default(),
            failure: RefCell::default(),
            attempted_at: Cell::new(rt::now()),
            is_wanted: Watch::new(true),
        });
        let _task = rt::spawn(rt::TaskClass::Cluster, state.clone().keep_fresh(source, host));
        RenewedHost { state, used_at: rt::now(), _task }
    }
}

impl HostTicket {
    fn valid(&self) -> Option<Rc<KerberosCredential>> {
        self.latest.borrow().clone().filter(|ticket| ticket.end() > unix_seconds())
    }

    async fn keep_fresh(self: Rc<Self>, source: Rc<TicketSource>, host: String) {
        let mut failures = 0_u32;
        loop {
            let attempt = Box::pin(source.obtain(&host)).await;
            failures = if attempt.ticket.is_some() { 0 } else { failures.saturating_add(1) };
            self.on_attempt(attempt, source.environment.warn);
            let wanted = || self.is_wanted.until(|is_wanted| is_wanted);
            let _both_end_the_pause = rt::timeout(self.pause(failures), wanted()).await;
            if self.valid().is_none() {
                self.failure.take();
                wanted().await;
            }
        }
    }

    fn on_attempt(&self, attempt: TicketAttempt, warn: fn(&str)) {
        let failure = attempt.failure.map(|why| escaped(&why).into_owned());
        if let (None, Some(why), Some(_)) = (self.failure.replace(failure.clone()), failure, self.valid()) {
            warn(&why);
        }
        if let Some(ticket) = attempt.ticket {
            self.latest.replace(Some(Rc::new(ticket)));
        }
        self.attempted_at.set(rt::now());
        self.is_wanted.set(false);
    }

    /// Returns the time until the next attempt.
    fn pause(&self, failures: u32) -> Duration {
        let rest = self.valid().map(|ticket| Duration::from_millis((ticket.end() * 1000).abs_diff(rt::unix_ms())));
        let pause = match failures.checked_sub(1) {
            None => (rest.unwrap_or_default() / 2).clamp(RENEWAL_PAUSE.0, RENEWAL_PAUSE.1),
            Some(earlier) => {
                let backoff = RETRY_PAUSE.0.saturating_mul(2_u32.saturating_pow(earlier));
                // A KDC that returns shortly before the expiry is asked in time.
                rest.map_or(backoff, |rest| backoff.min(rest / 4)).clamp(RETRY_PAUSE.0, RETRY_PAUSE.1)
            }
        };
        // The pause grows by up to a tenth, so that the shards of a cluster do not ask together.
        pause + pause * rt::random_below(100) as u32 / 1000
    }
}
