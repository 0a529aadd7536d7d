//! The current token of a login, which all connections with that login share.
//!
//! A file is read for each login, because it may change at any time. For the other sources, a task
//! obtains the next token while the current one is valid.

use std::cell::{OnceCell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Watch};
use ailurus_base::text::matches_pattern;
use ailurus_rt as rt;
use ailurus_security::login::{BearerSource, BearerToken};

use super::effects::BearerEffects;
use super::sources::{self, BearerFailure};

/// The first and the longest pause after a failure.
const RETRY_PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(10));
/// The shortest pause after a success. Some issuers repeat a token until it expires.
const RENEWAL_PAUSE_MIN: Duration = Duration::from_millis(250);
/// The age from which a token that a broker has refused is replaced.
const REFUSED_AGE_MIN: Duration = Duration::from_secs(10);
/// Time limit of one attempt to obtain a token.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(20);
/// Time for which a login waits for a token. An operation of a mirror may take a second longer.
const WAIT_MAX: Duration = Duration::from_secs(7);
/// The number of failures in a row from which a login does not wait. They take about 6 s.
const FAILURES_BEFORE_ERROR: u32 = 7;

/// A supply of tokens. Dropping it ends their renewal.
pub struct BearerSupply {
    shared: Rc<BearerRenewal>,
    hosts: Option<AllowedHosts>,
    task: OnceCell<rt::Task<()>>,
}

/// The brokers that may get a token or a ticket.
pub struct AllowedHosts {
    /// The name of the setting with the patterns, for errors.
    pub setting: &'static str,
    /// Patterns for `HOST` or `HOST:PORT`, with `*` and `?`.
    pub patterns: Vec<String>,
}

/// The part of a supply that its task uses.
struct BearerRenewal {
    source: BearerSource,
    effects: BearerEffects,
    state: RefCell<BearerState>,
    attempt_ended: Notify,
    /// Whether a broker has refused a login since the last attempt.
    is_refused: Watch<bool>,
}

#[derive(Default)]
struct BearerState {
    /// The latest token, and the time at which it was requested.
    latest: Option<(Rc<BearerToken>, rt::Instant)>,
    /// The number of failures since then, and the reason of the last one.
    failures: Option<(u32, BearerFailure)>,
}

impl BearerSupply {
    /// Creates a supply. Without `hosts`, every broker gets its tokens.
    pub fn new(source: BearerSource, hosts: Option<AllowedHosts>, effects: BearerEffects) -> Rc<BearerSupply> {
        let (state, attempt_ended, is_refused) = (RefCell::default(), Notify::new(), Watch::new(false));
        let shared = Rc::new(BearerRenewal { source, effects, state, attempt_ended, is_refused });
        Rc::new(BearerSupply { shared, hosts, task: OnceCell::new() })
    }

    /// Returns the source of the tokens.
    pub fn source(&self) -> &BearerSource {
        &self.shared.source
    }

    /// Returns the reason why the last attempt to obtain a token has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.shared.state.borrow().failures.as_ref().map(|(_, last)| last.why.clone())
    }

    /// Returns the token for a login at this broker.
    ///
    /// # Errors
    /// A sentence for users.
    pub async fn token_for(&self, host: &str, port: u16) -> Result<Rc<BearerToken>, String> {
        self.hosts.iter().try_for_each(|hosts| hosts.check(host, port))?;
        let token = rt::timeout(WAIT_MAX, Box::pin(self.current(host))).await.ok().flatten();
        token.ok_or_else(|| match self.failure() {
            Some(why) => format!("there is no token: {why}"),
            None => format!("no token was issued within {} s", WAIT_MAX.as_secs()),
        })
    }

    async fn current(&self, host: &str) -> Option<Rc<BearerToken>> {
        let shared = &self.shared;
        if matches!(shared.source, BearerSource::File(_)) {
            shared.attempt(host).await;
        } else {
            self.task.get_or_init(|| rt::spawn(rt::TaskClass::Cluster, shared.clone().keep_fresh(host.to_owned())));
            shared.attempt_ended.until(|| shared.state.borrow().is_settled(rt::now()).then_some(())).await;
        }
        shared.state.borrow().valid(rt::now())
    }

    /// Asks for an early renewal, because a token may have been revoked.
    pub fn on_refused(&self) {
        self.shared.is_refused.set(true);
    }
}

impl fmt::Debug for BearerSupply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BearerSupply").finish_non_exhaustive()
    }
}

impl AllowedHosts {
    pub(crate) fn check(&self, host: &str, port: u16) -> Result<(), String> {
        let host = host.to_ascii_lowercase();
        // A resolver might end a name at another character, before the part that matches.
        let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte));
        let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let mut patterns = self.patterns.iter().map(|pattern| pattern.to_ascii_lowercase());
        match is_plain && patterns.any(|it| matches_pattern(&it, &host) || matches_pattern(&it, &address)) {
            true => Ok(()),
            false => Err(format!("this host is not in {}", self.setting)),
        }
    }
}

impl BearerRenewal {
    async fn keep_fresh(self: Rc<Self>, host: String) {
        loop {
            self.attempt(&host).await;
            self.is_refused.set(false);
            let pause = self.state.borrow().pause(rt::now());
            // Up to a tenth less, so that the shards of a cluster do not ask at the same moment.
            let pause = pause - pause * rt::random_below(100) as u32 / 1000;
            let refusal = async {
                rt::sleep(REFUSED_AGE_MIN).await;
                self.is_refused.until(|is_refused| is_refused).await;
            };
            let _both_lead_to_an_attempt = rt::timeout(pause, refusal).await;
        }
    }

    async fn attempt(&self, host: &str) {
        let began = rt::now();
        let outcome = rt::timeout(ATTEMPT_TIME_MAX, sources::obtain(&self.source, host, &self.effects)).await;
        let outcome =
            outcome.unwrap_or_else(|_| Err(format!("no answer within {} s", ATTEMPT_TIME_MAX.as_secs()).into()));
        self.state.borrow_mut().on_attempt(began, outcome);
        if let BearerState { latest: Some(_), failures: Some((1, first)) } = &*self.state.borrow() {
            (self.effects.warn)(&first.why);
        }
        self.attempt_ended.notify_all();
    }
}

impl BearerState {
    fn on_attempt(&mut self, began: rt::Instant, outcome: Result<BearerToken, BearerFailure>) {
        let failures = self.failures.take().map_or(0, |(count, _)| count);
        match outcome {
            Ok(token) => self.latest = Some((Rc::new(token), began)),
            Err(last) => self.failures = Some((failures.saturating_add(1), last)),
        }
    }

    fn valid(&self, now: rt::Instant) -> Option<Rc<BearerToken>> {
        self.latest.as_ref().filter(|(token, since)| now - *since < token.lifetime).map(|(token, _)| token.clone())
    }

    /// Returns whether a login has nothing to wait for.
    fn is_settled(&self, now: rt::Instant) -> bool {
        self.valid(now).is_some()
            || self.failures.as_ref().is_some_and(|(count, last)| !last.may_pass || *count >= FAILURES_BEFORE_ERROR)
    }

    /// Returns the time until the next attempt.
    fn pause(&self, now: rt::Instant) -> Duration {
        let rest_of = |time: fn(&BearerToken) -> Duration| {
            self.latest.as_ref().and_then(|(token, since)| time(token).checked_sub(now - *since))
        };
        let Some((count, _)) = &self.failures else {
            return rest_of(|token| token.renew_after).unwrap_or_default().max(RENEWAL_PAUSE_MIN);
        };
        let backoff = RETRY_PAUSE.0.saturating_mul(2_u32.saturating_pow(count - 1));
        // An issuer that returns shortly before the expiry is asked in time.
        let in_time = rest_of(|token| token.lifetime).map_or(backoff, |rest| backoff.min(rest / 4));
        in_time.clamp(RETRY_PAUSE.0, RETRY_PAUSE.1)
    }
}
