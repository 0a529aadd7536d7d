//! The state of Kerberos on one shard.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_base::sync::Semaphore;
use ailurus_model::ShardId;
use ailurus_rt as rt;
use ailurus_security::kerberos::acceptor::ReplayCache;

use super::config::KerberosListenerConfig;
use super::reader::KeytabReader;

/// The shard that has the keytabs and the replay cache of the broker. It is always active.
pub(super) const OWNER: ShardId = ShardId(0);

/// Bytes of the large tickets that may wait for their keys on one shard. They hold a part of the
/// memory for large frames, which other logins need too.
const WAITING_BYTES_MAX: u64 = 256 << 10;

/// The part of a shard's state that checks tickets.
pub(crate) struct KerberosState {
    /// On [`OWNER`]: the keytab of each listener with GSSAPI, by the listener's index.
    pub(super) readers: RefCell<BTreeMap<usize, Rc<KeytabReader>>>,
    /// On [`OWNER`]: the logins of all shards and listeners.
    pub(super) replays: RefCell<ReplayCache>,
    /// Held while a ticket is on the thread pool.
    pub(super) checking: Rc<Semaphore>,
    pub(super) waiting_bytes: Rc<Semaphore>,
}

impl KerberosState {
    pub(crate) fn new() -> Self {
        KerberosState {
            readers: RefCell::default(),
            replays: RefCell::default(),
            checking: Semaphore::new(1),
            waiting_bytes: Semaphore::new(WAITING_BYTES_MAX),
        }
    }

    /// Loads the keytab of a listener. Must be called before its first connection.
    pub(crate) async fn add_listener(&self, index: usize, config: KerberosListenerConfig) {
        assert_eq!(rt::this_shard(), OWNER, "one shard reads the keytabs");
        let reader = KeytabReader::start(config).await;
        self.readers.borrow_mut().insert(index, reader);
    }
}
