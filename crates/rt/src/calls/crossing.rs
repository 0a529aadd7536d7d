//! Calls from one shard to another: their memory, the rules for access to it, and the credits that
//! limit their number.
//!
//! The *sender* is the shard that makes a call. The *owner* is the shard that is called, because it
//! owns the data that the call needs.
//!
//! ```text
//!  sender                                   owner
//!  on(..): one allocation, holds a credit
//!     |-- request queue ------------------> body runs inline, then the credit is free
//!     |                                     (a counter that the sender reads);
//!     |                                     or a future remains, and answers later
//!     | <------------------ return queue -- the same allocation with the answer in it
//!  wakes the caller, frees the allocation
//! ```
//!
//! Invariants:
//! - The sender creates and frees the allocation of a call. Until the allocation has returned, the
//!   sender accesses only its `waker` and `home` cells and its reference count, and the owner
//!   accesses only its `load`.
//! - Requests never overflow their queue, because its capacity is at least the number of credits of
//!   all lanes together.
//! - Returns are never refused. If their queue is full, they wait in a second queue at the sender.
//! - Bodies start in the order of the calls, per (from, to, lane). This includes calls that waited
//!   for a credit.
//! - Of the calls of a [`CallGroup`], only the last one to be answered wakes the sender.
//! - A turn visits only the queues that have messages, so its cost does not grow with the shards.

use crate::calls::hub::Hub;
use crate::calls::lane::{Direction, LANES, Lane};
use crate::calls::ring::{RingConsumer, RingProducer, ring};
use crate::calls::shard_bits::{PendingSenders, ShardBits};
use crate::reactor::shard::Shard;
use crate::task::class::QUOTA_NS;
use ailurus_model::ShardId;
use std::cell::{Cell, RefCell, UnsafeCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Poll, Waker};

/// Maximum number of calls that are served from one peer before the next peer is served.
const SERVE_MAX: usize = 128;

/// The work of a call. `start` runs on the owner and must ensure that the call returns to the
/// sender exactly once.
pub(crate) trait Body<R>: Send + 'static {
    fn start(self, shard: &Rc<Shard>, homeward: Homeward<R>);
}

/// A call on its way between shards: the pointer from `Rc::into_raw` and the operations on it.
///
/// The pointer stays a raw pointer while the call is away from the sender. The sender may free the
/// allocation as soon as the call has returned, even if the owner is still executing the code that
/// returned it.
pub(crate) struct Parcel {
    cell: *const (),
    verbs: &'static Verbs,
}

// SAFETY: the pointer comes from `Rc::into_raw` on the sender and becomes an `Rc` again only there.
// In between, the owner calls `Verbs::start`, which accesses only `load`. The contents of `load`
// are `Send` (bounds of `CallCell`).
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Send for Parcel {}

struct Verbs {
    /// Runs the body. Called once, on the owner, by the code that holds the parcel.
    start: unsafe fn(Parcel, ShardId, &Rc<Shard>),
    /// Completes the call, with or without an answer. Called once, on the sender, and takes back
    /// the reference count that `pack` gave away.
    arrived: unsafe fn(*const ()),
}

/// A message from the sender of a call to its owner.
pub(crate) struct CallRequest {
    parcel: Parcel,
    lane: Lane,
}

/// A message to the shard to which the contained value belongs (its home shard).
pub(crate) enum Return {
    /// A call that was answered, or that will never be.
    Call(Parcel),
    /// A value that may be dropped only on its home shard.
    Value(Box<dyn Send>),
    /// Like `Value`, but nothing waits for its drop, so its home shard is not woken for it.
    Unawaited(Box<dyn Send>),
    /// A buffer that belongs to the slab of its home shard. That shard is not woken for it, because
    /// no task waits for a slab.
    Buffer(crate::memory::dma::slab::PageBlock),
}

struct CallCell<B, R> {
    waker: Cell<Option<Waker>>,
    home: Cell<bool>,
    load: UnsafeCell<Load<B, R>>,
}

struct Load<B, R> {
    body: Option<B>,
    answer: Option<R>,
}

impl<B: Body<R>, R: Send + 'static> CallCell<B, R> {
    const VERBS: Verbs = Verbs { start: Self::start, arrived: Self::arrived };

    #[inline]
    fn new(body: B) -> Rc<Self> {
        Rc::new(CallCell {
            waker: Cell::new(None),
            home: Cell::new(false),
            load: UnsafeCell::new(Load { body: Some(body), answer: None }),
        })
    }

    /// Creates the parcel for this call. The parcel holds one reference count, which `arrived`
    /// takes back.
    fn pack(self: &Rc<Self>) -> Parcel {
        Parcel { cell: Rc::into_raw(self.clone()).cast(), verbs: &Self::VERBS }
    }

    /// # Safety
    /// `parcel` must have been created by `pack` of a cell of this very type, and must not have
    /// been started.
    #[allow(unsafe_code, reason = "the obligation is stated above")]
    unsafe fn start(parcel: Parcel, sender: ShardId, shard: &Rc<Shard>) {
        let cell = parcel.cell.cast::<Self>();
        // SAFETY: the allocation lives until the parcel has returned to the sender. This function
        // holds the parcel, so it has exclusive access to `load`. It creates no reference to the
        // cell, only a short one to the body. `Homeward` uses `answer` once, before the parcel
        // leaves.
        let (body, answer) = unsafe {
            let load = UnsafeCell::raw_get(&raw const (*cell).load);
            ((*load).body.take(), &raw mut (*load).answer)
        };
        let body = body.expect("a call is served once");
        body.start(shard, Homeward { parcel: Some(parcel), answer, sender });
    }

    /// # Safety
    /// `cell` must come from a parcel that `pack` created on this shard and that has returned for
    /// the first time.
    #[allow(unsafe_code, reason = "the obligation is stated above")]
    unsafe fn arrived(cell: *const ()) {
        // SAFETY: this takes back, once, the reference count that `pack` gave away. The owner no
        // longer accesses the cell.
        let call = unsafe { Rc::from_raw(cell.cast::<Self>()) };
        call.home.set(true);
        if let Some(waker) = call.waker.take() {
            waker.wake();
        }
    }
}

/// The sender's view of a call, which is polled for the answer.
pub(crate) trait CallAnswer<R> {
    fn poll(&self, waker: &Waker) -> Poll<R>;

    /// Returns whether the call has returned to its sender.
    fn is_home(&self) -> bool;
}

impl<B: Body<R>, R: Send + 'static> CallAnswer<R> for CallCell<B, R> {
    fn poll(&self, waker: &Waker) -> Poll<R> {
        if self.home.get() {
            // SAFETY: `home` is set on the sender when the parcel has returned, so the owner no
            // longer accesses `load`.
            #[allow(unsafe_code, reason = "see SAFETY")]
            if let Some(answer) = unsafe { (*self.load.get()).answer.take() } {
                return Poll::Ready(answer);
            }
            // No answer will arrive, because the runtime is stopping. The caller stays pending
            // until it is dropped.
        }
        let mut mine = self.waker.take();
        if !mine.as_ref().is_some_and(|mine| mine.will_wake(waker)) {
            mine = Some(waker.clone());
        }
        self.waker.set(mine);
        Poll::Pending
    }

    fn is_home(&self) -> bool {
        self.home.get()
    }
}

/// The obligation to return a call to its sender, with an answer or (if dropped) without one. Lives
/// on the owner.
pub(crate) struct Homeward<R> {
    parcel: Option<Parcel>,
    answer: *mut Option<R>,
    sender: ShardId,
}

/// Calls whose sender needs all answers before it can continue. Each call holds a clone until it is
/// answered, and the sender must drop its own before it sleeps.
#[derive(Clone, Default)]
pub(crate) struct CallGroup(Arc<()>);

impl<R> Homeward<R> {
    pub(crate) fn answer(self, answer: R) {
        // SAFETY: the parcel is still on this shard (`Some` until the drop below), so `load` is
        // alive and this function has exclusive access to it.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            *self.answer = Some(answer);
        }
    }

    /// Like [`Homeward::answer`], but wakes the sender only if no other call of `group` is left.
    pub(crate) fn answer_in(self, group: CallGroup, answer: R) {
        let sender = self.sender;
        // SAFETY: as in `answer`. The parcel leaves in `return_unawaited`.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            *self.answer = Some(answer);
        }
        Shard::with(|shard| {
            self.return_unawaited(shard);
            // Each owner publishes its answer before it leaves the group. So the sender finds all
            // answers when the last owner wakes it.
            if Arc::into_inner(group.0).is_some() {
                shard.crossing.mark(shard.crossing.peer(sender));
            }
        });
    }

    /// Returns the call, and does not wake its sender.
    pub(crate) fn return_unawaited(self, shard: &Shard) {
        let mut this = std::mem::ManuallyDrop::new(self);
        let parcel = this.parcel.take().expect("a call returns to its sender once");
        shard.crossing.push_home(shard, this.sender, Return::Call(parcel), false);
    }
}

impl<R> Drop for Homeward<R> {
    fn drop(&mut self) {
        let parcel = self.parcel.take().expect("a call returns to its sender once");
        Shard::with(|shard| shard.crossing.send_home(shard, self.sender, Return::Call(parcel)));
    }
}

/// A shard's ends of all queues to and from other shards.
pub(crate) struct Crossing {
    peers: Vec<Option<PeerQueues>>,
    /// The peers whose queues to this shard may have messages.
    senders: Arc<PendingSenders>,
    /// The peers that may have to be notified of new messages from this shard.
    dirty: Cell<ShardBits>,
    /// Number of calls that wait for a credit.
    waiting_any: Cell<usize>,
    /// The index of the peer that last used up [`QUOTA_NS`]. It is served after all others.
    last: Cell<usize>,
    credits: u32,
}

struct PeerQueues {
    id: ShardId,
    bit: ShardBits,
    /// The peer's [`Crossing::senders`], and the bit of this shard in it.
    senders: Arc<PendingSenders>,
    own_bit: ShardBits,
    requests_out: RingProducer<CallRequest>,
    returns_out: RingProducer<Return>,
    requests_in: RingConsumer<CallRequest>,
    returns_in: RingConsumer<Return>,
    /// Returns that did not fit into their queue.
    backlog: RefCell<VecDeque<Return>>,
    sent: [Cell<u32>; LANES],
    waiting: [RefCell<VecDeque<CallRequest>>; LANES],
    dirty: Cell<bool>,
}

/// Creates the queues between `shards` shards. Returns one [`Crossing`] per shard.
pub(crate) fn connect(shards: u16, credits: u16) -> Vec<Crossing> {
    let credits = u32::from(credits.max(1));
    let capacity = credits as usize * LANES;
    let mut table: Vec<Vec<Option<PeerQueues>>> = (0..shards).map(|_| (0..shards).map(|_| None).collect()).collect();
    let senders: Vec<Arc<PendingSenders>> = (0..shards).map(|_| Arc::default()).collect();
    for a in 0..shards {
        for b in 0..a {
            let (ab, ab_in) = ring(capacity);
            let (ba, ba_in) = ring(capacity);
            let (ab_home, ab_home_in) = ring(capacity);
            let (ba_home, ba_home_in) = ring(capacity);
            table[usize::from(a)][usize::from(b)] =
                Some(PeerQueues::new((ShardId(a), ShardId(b)), &senders, ab, ab_home, ba_in, ba_home_in));
            table[usize::from(b)][usize::from(a)] =
                Some(PeerQueues::new((ShardId(b), ShardId(a)), &senders, ba, ba_home, ab_in, ab_home_in));
        }
    }
    let crossing = |(peers, senders)| {
        let (dirty, waiting_any, last) = Default::default();
        Crossing { peers, senders, dirty, waiting_any, last, credits }
    };
    table.into_iter().zip(senders).map(crossing).collect()
}

impl PeerQueues {
    fn new(
        (own, id): (ShardId, ShardId),
        senders: &[Arc<PendingSenders>],
        requests_out: RingProducer<CallRequest>,
        returns_out: RingProducer<Return>,
        requests_in: RingConsumer<CallRequest>,
        returns_in: RingConsumer<Return>,
    ) -> Self {
        PeerQueues {
            id,
            bit: ShardBits::of(id),
            senders: senders[usize::from(id.0)].clone(),
            own_bit: ShardBits::of(own),
            requests_out,
            returns_out,
            requests_in,
            returns_in,
            backlog: RefCell::default(),
            sent: Default::default(),
            waiting: Default::default(),
            dirty: Cell::new(false),
        }
    }

    #[inline]
    fn push_request(&self, shard: &Shard, request: CallRequest) {
        let sent = &self.sent[request.lane as usize];
        sent.set(sent.get().wrapping_add(1));
        assert!(self.requests_out.push(request).is_ok(), "credits of all lanes fit the queue");
        self.publish(shard, Direction::Request);
    }

    /// Lets the peer find a message that was added to a queue. Does not wake the peer.
    #[inline]
    fn publish(&self, shard: &Shard, direction: Direction) {
        self.senders.add(self.own_bit);
        shard.published(self.id, direction);
    }

    fn free_credits(&self, hub: &Hub, me: ShardId, lane: Lane, credits: u32) -> u32 {
        let served = hub.lanes(me, self.id).served[lane as usize].load(Ordering::Acquire);
        credits - self.sent[lane as usize].get().wrapping_sub(served)
    }
}

impl Crossing {
    fn peer(&self, id: ShardId) -> &PeerQueues {
        self.peers[usize::from(id.0)].as_ref().expect("a shard does not cross to itself")
    }

    /// Sends a call. The call is sent immediately if a credit is free and no earlier call waits for
    /// one. Otherwise it waits, in order.
    pub(crate) fn call<B: Body<R>, R: Send + 'static>(
        &self,
        shard: &Rc<Shard>,
        to: ShardId,
        lane: Lane,
        body: B,
    ) -> Rc<dyn CallAnswer<R>> {
        let cell = CallCell::<B, R>::new(body);
        let request = CallRequest { parcel: cell.pack(), lane };
        shard.stats.crossings[lane as usize].add(1);
        let peer = self.peer(to);
        if self.has_space(shard, to, lane) {
            self.send(shard, peer, request);
        } else {
            shard.stats.credit_waits.add(1);
            peer.waiting[lane as usize].borrow_mut().push_back(request);
            self.waiting_any.set(self.waiting_any.get() + 1);
            shard.hub.lanes(shard.id, to).wanted.store(true, Ordering::SeqCst);
        }
        cell
    }

    /// Sends a call that does not wake its owner, unless it takes the last credit, for which other
    /// calls may have to wait. There must be [space](Crossing::has_space).
    pub(crate) fn post(&self, shard: &Shard, to: ShardId, lane: Lane, body: impl Body<()>) {
        let (peer, cell) = (self.peer(to), CallCell::<_, ()>::new(body));
        shard.stats.crossings[lane as usize].add(1);
        if peer.free_credits(&shard.hub, shard.id, lane, self.credits) == 1 {
            self.mark(peer);
        }
        peer.push_request(shard, CallRequest { parcel: cell.pack(), lane });
    }

    /// Returns true if a call would be sent immediately.
    pub(crate) fn has_space(&self, shard: &Shard, to: ShardId, lane: Lane) -> bool {
        let peer = self.peer(to);
        peer.waiting[lane as usize].borrow().is_empty()
            && peer.free_credits(&shard.hub, shard.id, lane, self.credits) > 0
    }

    fn send(&self, shard: &Shard, peer: &PeerQueues, request: CallRequest) {
        peer.push_request(shard, request);
        self.mark(peer);
    }

    /// Sends a value to its home shard. Never refused.
    pub(crate) fn send_home(&self, shard: &Shard, to: ShardId, value: Return) {
        let is_awaited = !matches!(value, Return::Unawaited(_) | Return::Buffer(_));
        self.push_home(shard, to, value, is_awaited);
    }

    #[inline]
    fn push_home(&self, shard: &Shard, to: ShardId, value: Return, is_awaited: bool) {
        let peer = self.peer(to);
        let mut backlog = peer.backlog.borrow_mut();
        let refused = if backlog.is_empty() { peer.returns_out.push(value).err() } else { Some(value) };
        match refused {
            None => peer.publish(shard, Direction::Return),
            Some(value) => backlog.push_back(value),
        }
        if is_awaited || !backlog.is_empty() {
            self.mark(peer);
        }
    }

    fn mark(&self, peer: &PeerQueues) {
        peer.dirty.set(true);
        self.dirty.set(self.dirty.get().with(peer.bit));
    }

    /// Returns true if a peer may have to be notified, so that [`Crossing::flush`] is due.
    pub(crate) fn is_dirty(&self) -> bool {
        !self.dirty.get().is_empty()
    }

    /// Sends the waiting messages for which there is a credit or a free slot, and wakes each
    /// sleeping peer that has new messages.
    pub(crate) fn flush(&self, shard: &Shard) {
        if self.waiting_any.get() > 0 {
            self.send_waiting(shard);
        }
        let dirty = self.dirty.take();
        if dirty.is_empty() {
            return;
        }
        for at in dirty.after(0, self.peers.len()) {
            let Some(peer) = self.peers[at].as_ref().filter(|peer| peer.dirty.take()) else { continue };
            let mut backlog = peer.backlog.borrow_mut();
            while let Some(value) = backlog.pop_front() {
                match peer.returns_out.push(value) {
                    Ok(()) => peer.publish(shard, Direction::Return),
                    Err(value) => {
                        backlog.push_front(value);
                        break;
                    }
                }
            }
            // If returns are still waiting, the peer first has to empty its full queue. This shard
            // tries again in its next turn.
            if !backlog.is_empty() {
                self.mark(peer);
            }
            drop(backlog);
            shard.hub.inbox(peer.id).wake_if_parked();
        }
    }

    fn send_waiting(&self, shard: &Shard) {
        for peer in self.peers.iter().flatten() {
            let mut left = 0;
            for lane in Lane::ALL {
                let mut waiting = peer.waiting[lane as usize].borrow_mut();
                while !waiting.is_empty() && peer.free_credits(&shard.hub, shard.id, lane, self.credits) > 0 {
                    let request = waiting.pop_front().expect("the queue is not empty");
                    self.waiting_any.set(self.waiting_any.get() - 1);
                    self.send(shard, peer, request);
                }
                left += waiting.len();
            }
            if left == 0 {
                shard.hub.lanes(shard.id, peer.id).wanted.store(false, Ordering::SeqCst);
            }
        }
    }

    /// Receives returned values and runs calls from other shards, for a limited time.
    pub(crate) fn serve_all(&self, shard: &Rc<Shard>) {
        if self.senders.is_empty() {
            return;
        }
        let (senders, shards) = (self.senders.take(), self.peers.len());
        for at in senders.after(0, shards) {
            let Some(peer) = &self.peers[at] else { continue };
            if (0..SERVE_MAX).all(|_| self.take_home(peer)) {
                self.senders.add(peer.bit);
            }
        }
        let mut clock = None;
        for at in senders.after(self.last.get(), shards) {
            let Some(peer) = &self.peers[at] else { continue };
            if !self.serve_peer(shard, peer, &mut clock) {
                self.last.set(at);
                self.senders.add(senders.with(peer.bit));
                return;
            }
        }
    }

    /// Runs calls from `peer`. Returns false if the time for the calls of all peers is used up.
    ///
    /// `clock` holds the time when the first call began and the current time. The clock is not read
    /// if there are no calls.
    fn serve_peer(&self, shard: &Rc<Shard>, peer: &PeerQueues, clock: &mut Option<(u64, u64)>) -> bool {
        for _ in 0..SERVE_MAX {
            if peer.requests_in.is_empty() {
                return true;
            }
            let (begun, now) = *clock.get_or_insert_with(|| {
                let now = shard.now_ns();
                (now, now)
            });
            let after = self.serve(shard, peer, now).unwrap_or(now);
            *clock = Some((begun, after));
            if after - begun >= QUOTA_NS {
                return false;
            }
        }
        self.senders.add(peer.bit);
        true
    }

    /// Processes exactly one message from one peer. For simulation.
    #[cfg(feature = "sim")]
    pub(crate) fn deliver(&self, shard: &Rc<Shard>, from: ShardId, direction: Direction) -> bool {
        let peer = self.peer(from);
        match direction {
            Direction::Request => self.serve(shard, peer, shard.now_ns()).is_some(),
            Direction::Return => self.take_home(peer),
        }
    }

    /// Runs the next call from `peer` and returns the time after it. Returns `None` if there is no
    /// call.
    fn serve(&self, shard: &Rc<Shard>, peer: &PeerQueues, now: u64) -> Option<u64> {
        let CallRequest { parcel, lane } = peer.requests_in.pop()?;
        let after = shard.run_called(lane.class(), now, || {
            // SAFETY: the parcel comes from the request queue, so it has not been started. Its
            // verbs belong to the type of its cell.
            #[allow(unsafe_code, reason = "see SAFETY")]
            unsafe {
                (parcel.verbs.start)(parcel, peer.id, shard);
            }
        });
        let lanes = shard.hub.lanes(peer.id, shard.id);
        let served = &lanes.served[lane as usize];
        // This store and the accesses to `wanted` are SeqCst. Either this shard sees that a credit
        // is wanted, or the waiting shard sees the free credit before it sleeps.
        served.store(served.load(Ordering::Relaxed).wrapping_add(1), Ordering::SeqCst);
        if lanes.wanted.load(Ordering::SeqCst) {
            self.mark(peer);
        }
        Some(after)
    }

    fn take_home(&self, peer: &PeerQueues) -> bool {
        match peer.returns_in.pop() {
            Some(value) => {
                value.arrive();
                true
            }
            None => false,
        }
    }

    /// Returns true if [`Crossing::serve_all`] or [`Crossing::flush`] would have something to do.
    pub(crate) fn has_news(&self, shard: &Shard) -> bool {
        !self.senders.is_empty() || (self.waiting_any.get() > 0 && self.may_send_waiting(shard))
    }

    fn may_send_waiting(&self, shard: &Shard) -> bool {
        self.peers.iter().flatten().any(|peer| {
            Lane::ALL.into_iter().any(|lane| {
                !peer.waiting[lane as usize].borrow().is_empty()
                    && peer.free_credits(&shard.hub, shard.id, lane, self.credits) > 0
            })
        })
    }

    /// Returns true if no return waits for a free slot in its queue.
    #[cfg(feature = "sim")]
    pub(crate) fn is_flushed(&self) -> bool {
        self.peers.iter().flatten().all(|peer| peer.backlog.borrow().is_empty())
    }

    /// Empties the queues while the runtime stops. Calls from other shards are returned without
    /// running, and calls that waited for a credit are dropped. Returns true if any message was
    /// processed.
    pub(crate) fn drain_without_serving(&self, shard: &Rc<Shard>) -> bool {
        let mut any = false;
        for peer in self.peers.iter().flatten() {
            while self.take_home(peer) {
                any = true;
            }
            while let Some(request) = peer.requests_in.pop() {
                self.send_home(shard, peer.id, Return::Call(request.parcel));
                any = true;
            }
            for waiting in &peer.waiting {
                let requests = std::mem::take(&mut *waiting.borrow_mut());
                for request in requests {
                    Return::Call(request.parcel).arrive();
                }
            }
        }
        self.waiting_any.set(0);
        any
    }
}

impl Return {
    /// Processes a returned message on its home shard.
    pub(crate) fn arrive(self) {
        match self {
            Return::Call(parcel) => {
                // SAFETY: this runs on the sender, because returns are sent only there, and a
                // parcel returns only once.
                #[allow(unsafe_code, reason = "see SAFETY")]
                unsafe {
                    (parcel.verbs.arrived)(parcel.cell);
                }
            }
            Return::Value(value) | Return::Unawaited(value) => drop(value),
            Return::Buffer(block) => Shard::with(|shard| shard.slab.give_back(block)),
        }
    }

    /// Releases a message whose home shard has ended. Buffers are freed. A value that may be
    /// dropped only on its home shard is leaked.
    pub(crate) fn home_is_gone(self) {
        match self {
            Return::Buffer(block) => drop(block),
            Return::Value(value) | Return::Unawaited(value) => std::mem::forget(value),
            Return::Call(_) => {}
        }
    }
}
