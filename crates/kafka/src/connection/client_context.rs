//! The client at the other end of a connection.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::net::SocketAddr;
use std::sync::Arc;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Instant};
use ailurus_security::Principal;
use ailurus_security::sasl::SaslSession;
use ailurus_wire::ApiKey;

use crate::audit::pending::PendingAudits;
use crate::connection::affinity::Affinity;
use crate::connection::awaited_offsets::{AwaitedOffsets, is_librdkafka};
use crate::connection::own_producers::OwnProducers;
use crate::connection::refused_fetches::RefusedFetches;
use crate::listener::{ClientListener, HttpListener};
use crate::throttling::throttle::Throttle;

/// The part of a client's name for itself or its software that is kept, in bytes. Telemetry matches
/// these names with regular expressions, and repeats the client id in each series.
const NAME_BYTES_MAX: usize = 255;

/// The progress of a connection's first request, not counting ApiVersions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FirstRequest {
    Expected,
    Running,
    Handled,
}

/// The client of one connection.
#[derive(Clone)]
pub struct ClientContext {
    address: SocketAddr,
    connected_at: Instant,
    listener: Arc<ClientListener>,
    /// Set if the client has connected to an HTTP listener, and not to `listener`.
    relayed_by: Option<HttpListener>,
    principal: RefCell<Principal>,
    /// Set on listeners with SASL.
    session: Option<Box<RefCell<SaslSession>>>,
    /// The name and the version from the latest ApiVersions request (KIP-511).
    software: RefCell<Option<(String, String)>>,
    first_request: Cell<FirstRequest>,
    share_tag: Cell<Option<u64>>,
    /// The id of the session of the latest fetch, or 0.
    fetch_session: Cell<i32>,
    affinity: RefCell<Affinity>,
    awaited_offsets: RefCell<Option<Box<AwaitedOffsets>>>,
    own_producers: OwnProducers,
    refused_fetches: RefCell<RefusedFetches>,
    throttle: Throttle,
    pending_audits: PendingAudits,
}

impl ClientContext {
    pub(crate) fn new(address: SocketAddr, connected_at: Instant, listener: Arc<ClientListener>) -> Self {
        ClientContext {
            address,
            connected_at,
            session: listener.protocol.has_sasl().then(Box::default),
            listener,
            relayed_by: None,
            principal: RefCell::new(Principal::ANONYMOUS),
            software: RefCell::new(None),
            first_request: Cell::new(FirstRequest::Expected),
            share_tag: Cell::new(None),
            fetch_session: Cell::new(0),
            affinity: RefCell::default(),
            awaited_offsets: RefCell::default(),
            own_producers: OwnProducers::default(),
            refused_fetches: RefCell::default(),
            throttle: Throttle::default(),
            pending_audits: PendingAudits::default(),
        }
    }

    /// Returns a client that an HTTP listener has authenticated. Responses name the nodes of
    /// `listener`.
    pub(crate) fn relayed(
        address: SocketAddr,
        principal: Principal,
        by: HttpListener,
        listener: Arc<ClientListener>,
    ) -> Self {
        let connected = ClientContext::new(address, rt::now(), listener);
        ClientContext { relayed_by: Some(by), principal: RefCell::new(principal), session: None, ..connected }
    }

    /// Returns whether the client is a caller of an HTTP listener.
    pub(crate) fn is_relayed(&self) -> bool {
        self.relayed_by.is_some()
    }

    /// Returns the name of the listener that audit records show.
    pub(crate) fn listener_name(&self) -> &str {
        self.relayed_by.map_or(&self.listener.name, |by| by.name())
    }

    /// Notes the arrival of a request, and returns whether only ApiVersions came before it.
    pub(crate) fn on_request(&self, api: Option<ApiKey>) -> bool {
        let is_first = self.first_request.get() == FirstRequest::Expected;
        if is_first && api != Some(ApiKey::ApiVersions) {
            self.first_request.set(FirstRequest::Running);
        }
        is_first
    }

    /// Notes that a request was handled, for which [`ClientContext::on_request`] returned true.
    pub(crate) fn on_first_handled(&self, api: ApiKey) {
        if api != ApiKey::ApiVersions {
            self.first_request.set(FirstRequest::Handled);
        }
    }

    /// Returns whether the client waits for its first response other than that of ApiVersions.
    pub(crate) fn awaits_first_response(&self) -> bool {
        self.first_request.get() == FirstRequest::Running
    }

    /// Returns the listener through which the client has connected.
    pub(crate) fn listener(&self) -> &ClientListener {
        &self.listener
    }

    /// Borrows the client's identity. The borrow must not be held across an await.
    pub fn principal(&self) -> Ref<'_, Principal> {
        self.principal.borrow()
    }

    /// Returns whether the client must authenticate with SASL.
    pub(crate) fn has_sasl(&self) -> bool {
        self.session.is_some()
    }

    /// Borrows the state of SASL. The borrow must not be held across an await.
    ///
    /// # Panics
    /// On a listener without SASL.
    pub(crate) fn session(&self) -> RefMut<'_, SaslSession> {
        self.session.as_ref().expect("the listener has SASL").borrow_mut()
    }

    /// Returns the time at which the SASL session expires, if it does. Call this during the turn of
    /// a request, because a later request may begin another authentication.
    pub(crate) fn session_end(&self) -> Option<Instant> {
        Some(Instant::ZERO + self.session.as_ref()?.borrow().expires_at()?)
    }

    /// Records that the client has authenticated.
    pub(crate) fn set_principal(&self, principal: Principal) {
        self.principal.replace(principal);
        self.own_producers.set_idempotent(None);
    }

    /// Returns the producer ids that the connection is known to own.
    pub(crate) fn own_producers(&self) -> &OwnProducers {
        &self.own_producers
    }

    /// Returns the state of the client's quotas.
    pub(crate) fn throttle(&self) -> &Throttle {
        &self.throttle
    }

    /// Returns the address that the client connects from.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the audit records that the connection's answers wait for.
    pub(crate) fn pending_audits(&self) -> &PendingAudits {
        &self.pending_audits
    }

    /// Returns when the connection was accepted.
    pub(crate) fn connected_at(&self) -> Instant {
        self.connected_at
    }

    /// Returns the name and the version of the client's software. As in Kafka, both are `unknown`
    /// until the client has named them.
    pub(crate) fn software(&self) -> (String, String) {
        self.software.borrow().clone().unwrap_or_else(|| ("unknown".to_owned(), "unknown".to_owned()))
    }

    /// Returns whether the client has named librdkafka as its software.
    pub(crate) fn is_librdkafka(&self) -> bool {
        self.software.borrow().as_ref().is_some_and(|(name, version)| is_librdkafka(name, version))
    }

    /// Borrows the partitions that the client has fetched from the wrong broker. The borrow must
    /// not be held across an await.
    pub(crate) fn refused_fetches(&self) -> RefMut<'_, RefusedFetches> {
        self.refused_fetches.borrow_mut()
    }

    /// Borrows the offsets that the client has announced. The borrow must not be held across an
    /// await.
    pub(crate) fn awaited_offsets(&self) -> RefMut<'_, Option<Box<AwaitedOffsets>>> {
        self.awaited_offsets.borrow_mut()
    }

    /// Returns the number by which share sessions know the connection, if it has opened one.
    pub(crate) fn share_tag(&self) -> Option<u64> {
        self.share_tag.get()
    }

    /// Like [`ClientContext::share_tag`], for a connection that opens a session now.
    pub(crate) fn draw_share_tag(&self) -> u64 {
        let tag = self.share_tag().unwrap_or_else(rt::random_u64);
        self.share_tag.set(Some(tag));
        tag
    }

    /// Returns the id of the session of the latest fetch, or 0.
    pub(crate) fn fetch_session(&self) -> &Cell<i32> {
        &self.fetch_session
    }

    /// Records that a produce or fetch request uses partitions of these shards.
    pub(crate) fn note_owners(&self, owners: impl Iterator<Item = ShardId>) {
        self.affinity().on_request(owners);
    }

    /// Borrows the connection's affinity. The borrow must not be held across an await.
    pub(crate) fn affinity(&self) -> RefMut<'_, Affinity> {
        self.affinity.borrow_mut()
    }

    pub(crate) fn set_software(&self, name: &str, version: &str) {
        self.software.replace(Some((shortened(name), shortened(version))));
    }
}

/// Returns the first [`NAME_BYTES_MAX`] bytes of a name.
pub(crate) fn shortened(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}
