//! The state of SASL on one shard.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_rt as rt;
use ailurus_security::sasl::Mechanism;

use super::by_address::AddressSemaphores;
use super::config::SaslConfig;
use super::kerberos::state::KerberosState;
use super::keys::Keys;
use super::passwords::Passwords;

/// Bytes that the frames with large tokens may take on one shard before authentication. This is the
/// highest value of `sasl.server.max.receive.size`.
const LARGE_FRAMES_BYTES: u64 = 1 << 20;

/// An event that the metrics count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counted {
    /// An authentication has ended.
    Authentication {
        /// `None` if the client has not chosen an enabled mechanism.
        mechanism: Option<Mechanism>,
        /// Whether the connection had authenticated before.
        is_repeated: bool,
        /// Whether the client was accepted.
        succeeded: bool,
    },
    /// A connection was closed because its session had expired.
    Expiry,
    /// A load of the keys for tokens has ended.
    KeyLoad {
        /// Whether the keys were replaced.
        succeeded: bool,
    },
}

/// The number of events since the broker started, by the index of their listener.
pub type SaslCounts = BTreeMap<(usize, Counted), u64>;

/// The part of [`KafkaShard`](crate::KafkaShard) that authenticates clients.
pub(crate) struct SaslState {
    /// The settings and the keys of each listener, by its index.
    listeners: OnceCell<Vec<(Arc<SaslConfig>, Keys)>>,
    pub(super) passwords: Passwords,
    large_frames: Rc<Semaphore>,
    large_frames_by_address: AddressSemaphores,
    pub(super) kerberos: KerberosState,
    /// Held while the verifiers of a new delegation token are computed.
    pub(super) new_tokens: Rc<Semaphore>,
    counts: RefCell<SaslCounts>,
    /// The tasks that load keys and create the first user.
    tasks: RefCell<Vec<rt::Task<()>>>,
}

impl SaslState {
    pub(crate) fn new() -> Self {
        SaslState {
            listeners: OnceCell::new(),
            passwords: Passwords::default(),
            large_frames: Semaphore::new(LARGE_FRAMES_BYTES),
            large_frames_by_address: AddressSemaphores::new(LARGE_FRAMES_BYTES / 2),
            kerberos: KerberosState::new(),
            new_tokens: Semaphore::new(1),
            counts: RefCell::default(),
            tasks: RefCell::default(),
        }
    }

    /// Sets the settings of all listeners. Must be called once, before the first connection.
    pub(super) fn configure(&self, configs: &[Arc<SaslConfig>]) {
        let listeners = configs.iter().map(|config| (config.clone(), Keys::new())).collect();
        assert!(self.listeners.set(listeners).is_ok(), "a shard is started once");
    }

    pub(crate) fn config(&self, listener: usize) -> &SaslConfig {
        &self.listener(listener).0
    }

    pub(super) fn keys(&self, listener: usize) -> &Keys {
        &self.listener(listener).1
    }

    /// Waits for the memory for a large frame. Stalled frames of one address hold at most half of
    /// that memory, unless a single frame is larger.
    pub(super) async fn reserve_large_frame(&self, address: IpAddr, bytes: u64) -> [Units; 2] {
        [self.large_frames_by_address.acquire(address, bytes).await, self.large_frames.acquire(bytes).await]
    }

    fn listener(&self, index: usize) -> &(Arc<SaslConfig>, Keys) {
        &self.listeners.get().expect("SASL is configured before the first connection")[index]
    }

    pub(super) fn count(&self, listener: usize, event: Counted) {
        *self.counts.borrow_mut().entry((listener, event)).or_default() += 1;
    }

    pub(crate) fn counts(&self) -> SaslCounts {
        self.counts.borrow().clone()
    }

    /// Runs `work` in the background, until [`SaslState::stop`].
    pub(super) fn spawn(&self, work: impl Future<Output = ()> + 'static) {
        self.tasks.borrow_mut().push(rt::spawn(rt::TaskClass::Admin, work));
    }

    pub(crate) async fn stop(&self) {
        for task in self.tasks.take() {
            task.cancel().await;
        }
    }
}
