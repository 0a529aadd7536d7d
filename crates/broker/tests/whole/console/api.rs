//! Requests to the console's router, and the facts with which their answers are compared.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;
use std::time::Duration;

use ailurus_http::{Application, HttpPeer};
use ailurus_rt as rt;
use axum::http::Request;
use serde_json::Value;

/// The console's time limit for a request, and a little time for the way to the shard.
const REQUEST_TIME_MAX: Duration = Duration::from_millis(15_100);
/// Visits at one broker at the same time. None of them has to wait for a place.
const VISITS_MAX: usize = 8;

/// The partition and the offset of a record.
pub(super) type Place = (i64, i64);

/// The faults and requests of a test, and the answers of its cluster.
pub(super) struct Ledger {
    brokers: RefCell<BTreeMap<i32, BrokerFacts>>,
    /// Whether faults may affect an answer. Otherwise each answer must be complete.
    pub(super) has_faults: Cell<bool>,
    /// The number of records that were sent. The value of each one is its number.
    pub(super) sent: Cell<u64>,
    /// The places of the records that were produced with success. An unknown offset is -1.
    pub(super) confirmed: RefCell<BTreeMap<u64, Place>>,
    /// The records that searches have returned.
    pub(super) found: RefCell<BTreeMap<Place, u64>>,
}

/// The faults of one broker.
#[derive(Clone)]
pub(super) struct BrokerFacts {
    pub(super) down_since: Option<rt::Instant>,
    /// The latest pause.
    pub(super) paused: Range<rt::Instant>,
    pub(super) clock_ahead_ms: i64,
    pub(super) clock_set_at: rt::Instant,
}

impl Ledger {
    pub(super) fn new(count: i32) -> Ledger {
        let never = rt::Instant::ZERO;
        let facts = BrokerFacts { down_since: None, paused: never..never, clock_ahead_ms: 0, clock_set_at: never };
        let brokers = RefCell::new((1..=count).map(|id| (id, facts.clone())).collect());
        let (has_faults, sent, confirmed, found) = Default::default();
        Ledger { brokers, has_faults, sent, confirmed, found }
    }

    pub(super) fn brokers(&self) -> RangeInclusive<i32> {
        1..=self.brokers.borrow().len() as i32
    }

    pub(super) fn broker(&self, id: i32) -> BrokerFacts {
        self.brokers.borrow()[&id].clone()
    }

    pub(super) fn change(&self, id: i32, change: impl FnOnce(&mut BrokerFacts)) {
        change(self.brokers.borrow_mut().get_mut(&id).unwrap());
    }

    /// Returns the brokers that have been down or paused all the time since `begun`.
    pub(super) fn silent_since(&self, begun: rt::Instant) -> impl Iterator<Item = i32> {
        self.brokers().filter(move |id| {
            let BrokerFacts { down_since, paused, .. } = self.broker(*id);
            down_since.is_some_and(|since| since <= begun) || (paused.contains(&begun) && paused.contains(&rt::now()))
        })
    }
}

/// The console of one run of a broker. Each visit holds a reference.
pub(super) struct Api {
    pub(super) broker: i32,
    pub(super) ledger: Rc<Ledger>,
    application: Application<String>,
    /// The header of a session that the user without rights has here.
    pub(super) session: RefCell<Option<String>>,
}

impl Api {
    pub(super) fn new(broker: i32, application: Application<String>, ledger: Rc<Ledger>) -> Api {
        Api { broker, ledger, application, session: RefCell::default() }
    }

    pub(super) fn has_room(self: &Rc<Self>) -> bool {
        Rc::strong_count(self) <= VISITS_MAX + 1
    }

    /// Sends a request as a super user. It is a GET if `body` is null, and otherwise a POST.
    /// Returns `None` if faults have made the cluster unavailable.
    pub(super) async fn ask(&self, path: &str, body: &Value) -> Option<Value> {
        let (status, answer) = self.ask_as(None, path, body).await?;
        assert!((200..300).contains(&status), "{path} at broker {}: {status} {answer}", self.broker);
        Some(answer)
    }

    /// Like [`Api::ask`], with a header `Authorization`. Also returns the status.
    pub(super) async fn ask_as(&self, authorization: Option<&str>, path: &str, body: &Value) -> Option<(u16, Value)> {
        let (status, answer) = self.send(authorization, path, body).await;
        let is_complete = status != 503 && answer["notes"].as_array().is_none_or(Vec::is_empty);
        assert!(is_complete || self.ledger.has_faults.get(), "{path} at broker {}: {answer}", self.broker);
        (status != 503).then_some((status, answer))
    }

    /// Like [`Api::ask_as`], and accepts any answer that arrives in time.
    pub(super) async fn send(&self, authorization: Option<&str>, path: &str, body: &Value) -> (u16, Value) {
        self.send_by(if body.is_null() { "GET" } else { "POST" }, authorization, path, body).await
    }

    /// Like [`Api::send`], with any method.
    pub(super) async fn send_by(
        &self,
        method: &str,
        authorization: Option<&str>,
        path: &str,
        body: &Value,
    ) -> (u16, Value) {
        let mut request = Request::builder().method(method).uri(format!("/api/v1{path}")).header("host", "localhost");
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization);
        }
        let request = match body {
            Value::Null => request.body(String::new()),
            body => request.header("content-type", "application/json").body(body.to_string()),
        };
        let peer = HttpPeer::new(Ipv4Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into());
        let (begun, mut responding) = (rt::now(), (self.application)(request.unwrap(), peer));
        let response = loop {
            let deadline = begun.max(self.ledger.broker(self.broker).paused.end) + REQUEST_TIME_MAX;
            assert!(rt::now() < deadline, "{path} at broker {} exceeds its time limit", self.broker);
            if let Ok(response) = rt::timeout(deadline - rt::now(), &mut responding).await {
                break response;
            }
        };
        let answer = if response.body().is_empty() { Ok(Value::Null) } else { serde_json::from_slice(response.body()) };
        (response.status().as_u16(), answer.unwrap())
    }
}
